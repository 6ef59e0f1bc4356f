package group

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func roles(names ...string) *linkv1.Roles { return &linkv1.Roles{Roles: names} }

func TestGroupAccount_IntersectsPermissions(t *testing.T) {
	type permissions = map[string]*linkv1.Roles
	for name, c := range map[string]struct {
		members []permissions
		want    map[string][]string
		problem string
	}{
		"all open": {members: []permissions{nil, nil}},
		"one restricted": {members: []permissions{nil, {"READ": roles("ops", "dev"), "WRITE": roles("ops")}},
			want: map[string][]string{"READ": {"ops", "dev"}, "WRITE": {"ops"}}},
		"two restricted": {members: []permissions{{"READ": roles("ops", "dev"), "WRITE": roles("ops", "dev")},
			{"READ": roles("Dev", "qa"), "WRITE": roles("qa")}}, want: map[string][]string{"READ": {"dev"}}},
		"nobody": {members: []permissions{{"READ": roles("ops")}, {"READ": roles("qa")}, nil},
			problem: "no role has permission to use all member accounts"},
	} {
		w := newFixture(len(c.members))
		for i, p := range c.members {
			w.accounts[i].Declaration.Permissions = p
		}
		list, _ := dispatcherOf(w.groups()).List()
		problems := strings.Join(w.groups().Directory.Problems(), "")
		if c.problem != "" {
			if len(list) != len(c.members) || !strings.Contains(problems, c.problem) {
				t.Errorf("%s: Clouddriver has %d accounts; %s", name, len(list), problems)
			}
			continue
		}
		var got map[string][]string
		for authorization, r := range list[len(list)-1].Declaration.GetPermissions() {
			if got == nil {
				got = map[string][]string{}
			}
			got[authorization] = r.GetRoles()
		}
		if diff := cmp.Diff(c.want, got); diff != "" || problems != "" {
			t.Errorf("%s: %s%s", name, diff, problems)
		}
	}
}

func TestGroupAccount_HiddenOnNameCollision(t *testing.T) {
	w := newFixture(2)
	w.specs = append(w.specs, groupspec.Spec{Name: "shop-00", Accounts: []string{"*"}}, groupspec.Spec{Name: "empty",
		Accounts: []string{"x-*"}})
	list, complete := dispatcherOf(w.groups()).List()
	if len(list) != 3 || !complete || list[2].Declaration.GetName() != "shops" {
		t.Errorf("%v", list)
	}
	problems := strings.Join(w.groups().Directory.Problems(), "\n")
	for _, want := range []string{`group "shop-00": an account has the same name`, `group "empty": no account matches x-*`} {
		if !strings.Contains(problems, want) {
			t.Errorf("%s is not in\n%s", want, problems)
		}
	}
	if _, found := dispatcherOf(w.groups()).Find(t.Context(), "shops"); !found {
		t.Error("the group is not found")
	}
	if a, found := dispatcherOf(w.groups()).Find(t.Context(), "shop-00"); !found || a.ClusterInfo != nil {
		t.Errorf("%v", a)
	}
}

func TestGroups_SelectMembersByZoneAndLabels(t *testing.T) {
	w := newFixture(4)
	for i, labels := range []map[string]string{{"env": "prod"}, {"env": "prod", "old": ""}, {"env": "test"}, nil} {
		w.accounts[i].Labels = labels
		w.accounts[i].Declaration.Zone = []string{"eu-1", "us", "eu-1", "eu-2"}[i]
	}
	for _, c := range []struct {
		zones   []string
		labels  map[string]string
		members string
	}{
		{members: "shop-00 shop-01 shop-02 shop-03"},
		{zones: []string{"eu-*"}, members: "shop-00 shop-02 shop-03"},
		{labels: map[string]string{"env": "*"}, members: "shop-00 shop-01 shop-02"},
		{zones: []string{"us", "eu-1"}, labels: map[string]string{"env": "prod"}, members: "shop-00 shop-01"},
		{zones: []string{"asia"}, labels: map[string]string{"env": "prod"}},
	} {
		w.specs[0].Zones, w.specs[0].Labels, w.specs[0].Waves = c.zones, c.labels, nil
		state := w.groups().Directory.States()[0]
		var members []string
		for _, wave := range state.Waves {
			members = append(members, wave.GetAccounts()...)
		}
		if got := strings.Join(members, " "); got != c.members {
			t.Errorf("zones %v and labels %v: %s", c.zones, c.labels, got)
		}
		if c.members == "" && state.HiddenProblem.Reason != "no account matches shop-* in zone asia with env=prod" {
			t.Error(state.HiddenProblem)
		}
	}
}
