package dynamic

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

func newAgent(name, zone string, patterns ...string) store.Agent {
	return store.Agent{Session: name, Agent: name, Zone: zone, Placement: "zone " + zone, Patterns: patterns}
}

func TestNext_ChoosesPlacementByIdentityAndZone(t *testing.T) {
	agents := []store.Agent{newAgent("one", "b", "prod-*"), newAgent("two", "a", "*"), newAgent("three", "a", "stage")}
	for _, c := range []struct {
		name    string
		account Account
		agents  []store.Agent
		want    string
	}{
		{"ties are broken by name", Account{Name: "prod-eu"}, append(agents, newAgent("x", "0", "*"),
			newAgent("y", "1", "*")), "zone 0"},
		{"fewest accounts per agent", Account{Name: "prod-us"}, append(agents, newAgent("four", "a", "*")),
			"zone b"},
		{"previous placement", Account{Name: "prod-eu", Placement: "zone b"}, agents, "zone b"},
		{"skips a failed placement", Account{Name: "prod-eu", Placement: "zone b",
			FailedPlacements: []string{"zone b"}},
			agents, "zone a"},
		{"all placements failed", Account{Name: "prod-eu", FailedPlacements: []string{"zone a", "zone b"}}, agents, ""},
		{"requested zone", Account{Name: "prod-eu", Zone: "b"}, agents, "zone b"},
		{"a zone without agents", Account{Name: "prod-eu", Zone: "x"}, agents,
			`no agent is connected in zone "x"; the agents authorized for account "prod-eu" are in zone "a", "b"`},
		{"no authorized agent", Account{Name: "dev"}, agents[:1], `none of the 1 connected agents`},
		{"no connected agent", Account{Name: "dev"}, nil, "no agent is connected"},
	} {
		c.account.State = ToMigrate
		e, ok := Next(c.account, Observation{Agents: c.agents, Load: func() map[string]int {
			return map[string]int{"zone a": 7, "zone b": 2}
		}})
		got := e.Reason
		if e.Kind == PlacementChosen {
			got = e.Placement
		}
		if !ok || !strings.Contains(got, c.want) || c.want == "" && e.Kind != NoAgent {
			t.Errorf("%s: %+v, want %q", c.name, e, c.want)
		}
	}
}

func withPendingChange(a Account) Account { a.PreviousRevision = 2; return a }

func inZone(a Account, zone string) Account { a.Zone = zone; return a }

func TestNext_ReturnsEventForObservation(t *testing.T) {
	a := Account{Name: "prod", State: Active, Placement: "zone a", Agent: "one", Revision: 3}
	served := Observation{Connected: true, Revision: 3, Agent: "one"}
	inState := func(state State) Account { b := a; b.State = state; return b }
	for _, c := range []struct {
		name    string
		account Account
		obs     Observation
		want    EventKind
	}{
		{"served and unchanged", a, served, ""},
		{"served by another agent", a, Observation{Connected: true, Revision: 3, Agent: "two"}, Served},
		{"zone changed", inZone(a, "b"), Observation{Connected: true, Revision: 3, Agent: "one",
			Agents: []store.Agent{newAgent("one", "a", "*"), newAgent("two", "b", "*")}}, PlacementChosen},
		{"moved, but still served in the previous zone", inZone(inState(Activating), "a"),
			Observation{Connected: true, Revision: 3, Agent: "two", Agents: []store.Agent{newAgent("one", "a", "*"),
				newAgent("two", "b", "*")}}, ""},
		{"changed to a zone without agents", inZone(a, "b"), served, ""},
		{"briefly disconnected", a, Observation{UnservedFor: UnservedTimeout - 1}, ""},
		{"disconnected", a, Observation{UnservedFor: UnservedTimeout}, Unserved},
		{"agent reconnected with another identity", a, Observation{Agents: []store.Agent{newAgent("one", "b", "*")}}, PlacementChosen},
		{"agent reconnected with an unauthorized identity", a,
			Observation{Agents: []store.Agent{newAgent("one", "b", "other")}}, ""},
		{"placement has another agent", a,
			Observation{Agents: []store.Agent{newAgent("one", "b", "*"), newAgent("two", "a", "*")}}, ""},
		{"disconnected and rejected by the remaining agents", a, Observation{UnservedFor: UnservedTimeout, Rejection: "one: timeout"},
			Unserved},
		{"rejected while still served", a, Observation{Connected: true, Revision: 3, Agent: "one",
			Rejection: "one: timeout"}, ""},
		{"change rejected by all agents", a, Observation{Connected: true, Revision: 2, Agent: "one", Rejection: "one: timeout"},
			Rejected},
		{"change accepted by one agent", withPendingChange(a), served, Served},
		{"orphan served at the previous revision", withPendingChange(inState(Orphaned)),
			Observation{Connected: true, Revision: 2, Agent: "one", Rejection: "one: timeout"}, Served},
		{"rejected by all agents", inState(Activating), Observation{Rejection: "one: timeout"}, Rejected},
		{"orphan rejected by its agents", inState(Orphaned), Observation{Rejection: "one: timeout"}, Rejected},
		{"still at the previous revision", inState(Activating), Observation{Connected: true, Revision: 2, Agent: "one"}, ""},
		{"declared", inState(Activating), served, Served},
		{"activation timed out", inState(Activating), Observation{Due: true}, Due},
		{"an orphan that is served", inState(Orphaned), served, Served},
		{"an orphan that waits", inState(Orphaned), Observation{}, ""},
		{"orphan with another eligible placement", inState(Orphaned),
			Observation{Due: true, Agents: []store.Agent{newAgent("x", "b", "*")}}, PlacementChosen},
		{"orphan without an eligible placement", inState(Orphaned), Observation{Due: true}, NoAgent},
		{"deleting and still served", inState(Deleting), served, ""},
		{"deletion taken over by another bridge", inState(Deleting), Observation{Due: true}, Due},
		{"inactive", inState(Inactive), Observation{Due: true}, ""},
		{"failed and due for a retry", inState(Failed), Observation{Due: true}, Due},
	} {
		e, ok := Next(c.account, c.obs)
		if ok != (c.want != "") || e.Kind != c.want && ok {
			t.Errorf("%s: %+v %v, want %q", c.name, e, ok, c.want)
		}
	}
}

func TestNext_ReportsReleaseInsteadOfDisconnect(t *testing.T) {
	a := Account{Name: "prod", State: Active, Placement: "zone eu", Agent: "agent", Revision: 4}
	released := Observation{Released: true, UnservedFor: UnservedTimeout}
	e, _ := Next(a, released)
	if e.Kind != Unserved || !strings.Contains(e.Reason, "released") ||
		!strings.Contains(e.Reason, "account resume prod") {
		t.Errorf("%+v", e)
	}
	a.State, a.Reason = Orphaned, e.Reason
	if e, ok := Next(a, released); ok {
		t.Errorf("unexpected repeated event: %+v", e)
	}
	// The account is resumed while its agent is disconnected.
	if e, _ := Next(a, Observation{}); e.Kind != Rejected ||
		!strings.Contains(e.Reason, "no agent is connected for zone eu") {
		t.Errorf("%+v", e)
	}
}

func TestNext_ReportsChangeOfUnservedAccount(t *testing.T) {
	a := Account{Name: "prod", State: Orphaned, Placement: "zone eu", Agent: "agent", Revision: 4, PreviousRevision: 3}
	e, ok := Next(a, Observation{})
	if !ok || e.Kind != Rejected || !strings.Contains(e.Reason, "no agent is connected for zone eu") {
		t.Errorf("%+v", e)
	}
	if e, ok := Next(a, Observation{Agents: []store.Agent{newAgent("agent", "eu", "*")}}); ok {
		t.Errorf("event while the agent can still accept the change: %+v", e)
	}
	a.Reason = e.Reason
	if e, ok := Next(a, Observation{}); ok {
		t.Errorf("unexpected repeated event: %+v", e)
	}
}
