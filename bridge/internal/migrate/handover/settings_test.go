package handover

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func unsetExcept(explicit ...string) []string {
	return slices.DeleteFunc(inherit.Names(), func(name string) bool { return slices.Contains(explicit, name) })
}

func fixesBySubject(c *Comparison) map[string]string {
	fixes := map[string]string{}
	for _, d := range c.Differences {
		fixes[d.Subject] = d.Fix
	}
	return fixes
}

func TestCompare_ShowsOnlyExplicitSettingsAsDifferences(t *testing.T) {
	const removeOmissions = "remove omitNamespaces from the agent's account to inherit the value"
	for name, c := range map[string]struct {
		declared *linkv1.Account
		want     map[string]string
	}{
		"nothing is set": {
			declared: &linkv1.Account{DefaultNamespace: "fairlead", UnsetSettings: unsetExcept()},
			want:     map[string]string{},
		},
		"an equal value": {
			declared: &linkv1.Account{DefaultNamespace: "shop", UnsetSettings: unsetExcept("defaultNamespace")},
			want:     map[string]string{},
		},
		"other values": {
			declared: &linkv1.Account{DefaultNamespace: "default",
				UnsetSettings: unsetExcept("defaultNamespace", "permissions")},
			want: map[string]string{
				"defaultNamespace": "remove defaultNamespace from the agent's account to inherit the value",
				"permissions": "remove permissions or requiredGroupMembership from the agent's account " +
					"to inherit the value",
			},
		},
		"the alternative": {
			declared: &linkv1.Account{OmitNamespaces: []string{"pay"}, UnsetSettings: unsetExcept("omitNamespaces")},
			want:     map[string]string{"namespaces": removeOmissions, "omitNamespaces": removeOmissions},
		},
		"the namespaces of the chart's Roles": {
			declared: &linkv1.Account{Namespaces: []string{"default", "shop"},
				UnsetSettings: unsetExcept("namespaces")},
			want: map[string]string{"namespaces": `set namespaces: ["shop"] in the agent's account`},
		},
		"an agent of 0.6.0": {
			declared: &linkv1.Account{DefaultNamespace: "shop", RequiredGroupMembership: []string{"ops"}},
			want:     map[string]string{"namespaces": `set namespaces: ["shop"] in the agent's account`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			owner := newFakeSide()
			owner.account.RequiredGroupMembership = []string{"ops"}
			agent := newFakeSide()
			agent.account = c.declared
			agent.account.Name = "prod"
			agent.account.Cluster = owner.account.GetCluster()

			got := compareFakes(t, owner, nil, agent)

			if diff := cmp.Diff(c.want, fixesBySubject(got)); diff != "" {
				t.Errorf("fixes (-want +got):\n%s", diff)
			}
			if agent.gotInherited.GetDefaultNamespace() != "shop" || len(agent.gotInherited.GetCluster()) > 0 {
				t.Errorf("the agent validated %v, want only the owner's settings", agent.gotInherited)
			}
		})
	}
}

func TestCompareSettings_NamesPolicyForValueThatAgentLeavesUnset(t *testing.T) {
	owner := &linkv1.Account{}
	declared := &linkv1.Account{OnlySpinnakerManaged: true, UnsetSettings: unsetExcept(), Inherited: owner}
	changes := inherit.Changes(owner, declared)
	if len(changes) != 1 {
		t.Fatalf("got %+v", changes)
	}
	if fix := settingFix(changes[0], declared); fix != policyFix {
		t.Errorf("got %q", fix)
	}
}

func TestCompareSettings_AsksForValueThatChangedAfterTheMove(t *testing.T) {
	atMove := &linkv1.Account{Environment: "test"}
	for _, unset := range [][]string{unsetExcept(), unsetExcept("environment")} {
		declared := inherit.Apply(&linkv1.Account{Environment: "mine", UnsetSettings: unset}, atMove)
		c := &Comparison{}

		c.compareSettings(newFakeSide(), &linkv1.Account{Environment: "live"}, declared)

		const want = `set environment: "live" in the agent's account`
		if got := fixesBySubject(c)["environment"]; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
