package identity

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestVisibility_FollowsFiat(t *testing.T) {
	type permissions = map[string]*linkv1.Roles
	dev, ops := &linkv1.Roles{Roles: []string{"other", " DEV "}}, &linkv1.Roles{Roles: []string{"ops"}}
	user := Identity{Role: RoleTeamViewer}
	user.ReadAccess.addRoles([]string{"Dev", "*"})
	for name, test := range map[string]struct {
		permissions permissions
		required    []string
		want        bool
	}{
		"unrestricted":                {want: true},
		"empty lists":                 {permissions{"READ": {}}, nil, true},
		"case and spaces":             {permissions{"read": dev}, nil, true},
		"another role":                {permissions{"READ": ops, "WRITE": dev}, nil, false},
		"only WRITE":                  {permissions{"WRITE": dev}, nil, false},
		"required group":              {nil, []string{"ops", "dev"}, true},
		"another required group":      {nil, []string{"ops"}, false},
		"permissions take precedence": {permissions{"WRITE": ops}, []string{"dev"}, false},
	} {
		fleet := Fleet{
			Accounts: func() ([]*linkv1.Account, bool) {
				return []*linkv1.Account{
					{Name: "a", Permissions: test.permissions, RequiredGroupMembership: test.required}}, true
			},
			Groups: func(func(string) bool) map[string]bool { return map[string]bool{"built-in": true} },
		}
		if v, _ := user.Visibility(fleet); v.Includes("a") != test.want || v.Includes("built-in") {
			t.Errorf("%s: got %+v, want the account to be visible: %t", name, v, test.want)
		}
		if v, _ := (Identity{Role: "future-role"}).Visibility(fleet); v.Includes("a") {
			t.Errorf("%s: an unknown role sees the account", name)
		}
	}
	if _, isKnown := user.Visibility(Fleet{Accounts: func() ([]*linkv1.Account, bool) { return nil, false }}); isKnown {
		t.Error("the visibility is known before the accounts are loaded")
	}
}

func TestVisibility_HidesOtherAccountsAndNamespaces(t *testing.T) {
	user := Identity{Role: RoleTeamManager, Patterns: []string{"shop-*"}}
	user.ReadAccess.addRoles([]string{"dev"})
	v, _ := user.Visibility(Fleet{
		Accounts: func() ([]*linkv1.Account, bool) {
			return []*linkv1.Account{{Name: "shop-eu", Namespaces: []string{"web"}}, {Name: "open"},
				{Name: "bank", RequiredGroupMembership: []string{"ops"}}}, true
		},
		Groups: func(func(string) bool) map[string]bool { return map[string]bool{"shops": true, "shop-all": false} },
	})
	visible, _ := v.FilterAgent([]string{"bank", "open"})
	_, isAgentVisible := v.FilterAgent([]string{"bank"})
	for name, c := range map[string]struct{ got, want bool }{
		"is limited":             {v.IsLimited(), true},
		"hidden group":           {v.Includes("shop-all"), false},
		"own namespace":          {v.IncludesTarget("shop-eu", "delete web/pod a"), true},
		"other namespace":        {v.IncludesTarget("shop-eu", "delete db/pod a"), false},
		"no namespace":           {v.IncludesTarget("shop-eu", "web"), false},
		"unlimited account":      {v.IncludesTarget("open", "db/pod a"), true},
		"group, own namespace":   {v.IncludesTarget("shops", "web/pod a"), true},
		"group, other namespace": {v.IncludesTarget("shops", "db/pod a"), false},
		"all visible":            {v.IncludesAll([]string{"open", "shop-*"}), true},
		"one hidden":             {v.IncludesAll([]string{"open", "bank"}), false},
		"whole installation":     {v.IncludesAll(nil), false},
		"overlaps an account":    {v.Overlaps("o*"), true},
		"overlaps a hidden one":  {v.Overlaps("b*"), false},
		"agent's accounts":       {slices.Equal(visible, []string{"open"}), true},
		"agent of hidden ones":   {isAgentVisible, false},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %t", name, c.got)
		}
	}
	want := &store.AccountSet{Patterns: user.Patterns, Names: []string{"open"}, Except: []string{"shop-all"}}
	if got := v.AccountSet(); !reflect.DeepEqual(got, want) {
		t.Errorf("got the query %+v, want %+v", got, want)
	}
}

func TestTokenRule_RejectsIneffectiveLimits(t *testing.T) {
	for want, rule := range map[string]TokenRule{
		"rolesClaim: must be omitted": {Role: RoleAccountManager, Accounts: []string{"a"}, RolesClaim: "groups"},
		"use the team-viewer":         {Role: RoleViewer, Accounts: []string{"a"}},
		"accounts, rolesClaim":        {Role: RoleTeamViewer},
		"at least one pattern":        {Role: RoleTeamManager, RolesClaim: "groups"},
	} {
		rule.Issuer, rule.Audience, rule.Values = "https://login.invalid", "fairlead", []string{"*"}
		if err := rule.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
