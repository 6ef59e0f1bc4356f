package groupspec

import (
	"slices"
	"strings"
	"testing"
)

func TestUnnamedOwners(t *testing.T) {
	// Spaces separate owners, and commas separate patterns.
	for name, c := range map[string]struct{ accounts, except, owners, want string }{
		"two patterns":                  {accounts: "*", owners: "edge-* lab-*", want: "edge-* lab-*"},
		"tokens for one account":        {accounts: "*", owners: "prod-eu lab-1", want: "prod-eu lab-1"},
		"a token for all accounts":      {accounts: "*", owners: "* lab-*", want: "* lab-*"},
		"only separators":               {accounts: "*-*", owners: "edge-* lab-*", want: "edge-* lab-*"},
		"a suffix that any owner has":   {accounts: "*-prod", owners: "edge-* lab-*", want: "edge-* lab-*"},
		"one of two is named":           {accounts: "*,edge-*", owners: "edge-* lab-*", want: "lab-*"},
		"only one account is named":     {accounts: "*,edge-*,lab-1", owners: "edge-* lab-*", want: "lab-*"},
		"only one account is excluded":  {accounts: "*", except: "lab-1", owners: "e-* lab-*", want: "e-* lab-*"},
		"a second pattern of one owner": {accounts: "shop-*", owners: "shop-1 shop-2,*-lab", want: "shop-2,*-lab"},

		"one owner":                     {accounts: "*", owners: "edge-*"},
		"a rotated token":               {accounts: "*", owners: "a-*,b-* b-*,a-*"},
		"each owner is named":           {accounts: "edge-*,lab-*", owners: "edge-* lab-*"},
		"the other owner cannot join":   {accounts: "edge-*", owners: "edge-* lab-*"},
		"the other owner is excluded":   {accounts: "*", except: "lab-*", owners: "edge-* lab-*"},
		"joined accounts of one prefix": {accounts: "shop-*", owners: "shop-1 shop-2 lab-1"},
		"a part of an owner's names":    {accounts: "shop-eu-*", owners: "shop-* *"},
	} {
		var owners []Owner
		for patterns := range strings.FieldsSeq(c.owners) {
			owners = append(owners, Owner{Identity: patterns, Patterns: strings.Split(patterns, ",")})
		}
		byName := Spec{Accounts: strings.Split(c.accounts, ","), Except: strings.Fields(c.except)}
		if got := byName.UnnamedOwners(owners); got != nil {
			t.Errorf("%s: got %v for a group that selects only by name", name, got)
		}

		byLabel, byZone := byName, byName
		byLabel.Labels = map[string]string{"env": "prod"}
		byZone.Zones = []string{"eu"}
		for _, spec := range []Spec{byLabel, byZone} {
			var got []string
			for _, owner := range spec.UnnamedOwners(owners) {
				got = append(got, owner.Identity)
			}
			if !slices.Equal(got, strings.Fields(c.want)) {
				t.Errorf("%s: got %v for %s, want %s", name, got, spec.DescribeSelector(), c.want)
			}
		}
	}
}
