package dynamic

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

func newAgent(name, zone string, patterns ...string) store.Agent {
	return store.Agent{SessionID: name, Name: name, Zone: zone, Placement: "zone " + zone, AccountPatterns: patterns}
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
		{"no authorized agent", Account{Name: "dev"}, agents[:1], `none of the connected agents`},
		{"no connected agent", Account{Name: "dev"}, nil, "no agent is connected"},
	} {
		c.account.State = ToMigrate
		e, ok := NextEvent(c.account, Observation{Agents: c.agents, CountByPlacement: func() map[string]int {
			return map[string]int{"zone a": 7, "zone b": 2}
		}})
		got := e.Reason
		if e.Kind == PlacementChosen {
			got = e.Placement
		}
		if !ok || !strings.Contains(got, c.want) || c.want == "" && e.Kind != NoEligibleAgent {
			t.Errorf("%s: %+v, want %q", c.name, e, c.want)
		}
	}
}

func withPendingChange(a Account) Account { a.PreviousRevision = 2; return a }

func inZone(a Account, zone string) Account { a.Zone = zone; return a }

func TestNext_ReturnsEventForObservation(t *testing.T) {
	a := Account{Name: "prod", State: Active, Placement: "zone a", Agent: "one", Revision: 3}
	served := Observation{Connected: true, DeclaredRevision: 3, DeclaringAgent: "one"}
	inState := func(state State) Account { b := a; b.State = state; return b }
	for _, c := range []struct {
		name    string
		account Account
		obs     Observation
		want    EventKind
	}{
		{"served and unchanged", a, served, ""},
		{"served by another agent", a, Observation{Connected: true, DeclaredRevision: 3, DeclaringAgent: "two"}, AccountServed},
		{"zone changed", inZone(a, "b"), Observation{Connected: true, DeclaredRevision: 3, DeclaringAgent: "one",
			Agents: []store.Agent{newAgent("one", "a", "*"), newAgent("two", "b", "*")}}, PlacementChosen},
		{"moved, but still served in the previous zone", inZone(inState(Activating), "a"),
			Observation{Connected: true, DeclaredRevision: 3, DeclaringAgent: "two",
				Agents: []store.Agent{newAgent("one", "a", "*"),
					newAgent("two", "b", "*")}}, ""},
		{"changed to a zone without agents", inZone(a, "b"), served, ""},
		{"briefly disconnected", a, Observation{DisconnectedFor: AgentReconnectTimeout - 1}, ""},
		{"disconnected", a, Observation{DisconnectedFor: AgentReconnectTimeout}, AgentsLost},
		{"agent reconnected with another identity", a, Observation{Agents: []store.Agent{newAgent("one", "b", "*")}}, PlacementChosen},
		{"agent reconnected with an unauthorized identity", a,
			Observation{Agents: []store.Agent{newAgent("one", "b", "other")}}, ""},
		{"placement has another agent", a,
			Observation{Agents: []store.Agent{newAgent("one", "b", "*"), newAgent("two", "a", "*")}}, ""},
		{"disconnected and rejected by the remaining agents", a, Observation{DisconnectedFor: AgentReconnectTimeout, RejectionReason: "one: timeout"},
			AgentsLost},
		{"rejected while still served", a, Observation{Connected: true, DeclaredRevision: 3, DeclaringAgent: "one",
			RejectionReason: "one: timeout"}, ""},
		{"change rejected by all agents", a, Observation{Connected: true, DeclaredRevision: 2, DeclaringAgent: "one", RejectionReason: "one: timeout"},
			AssignmentRejected},
		{"change accepted by one agent", withPendingChange(a), served, AccountServed},
		{"orphan served at the previous revision", withPendingChange(inState(Orphaned)),
			Observation{Connected: true, DeclaredRevision: 2, DeclaringAgent: "one", RejectionReason: "one: timeout"},
			AccountServed},
		{"rejected by all agents", inState(Activating), Observation{RejectionReason: "one: timeout"}, AssignmentRejected},
		{"orphan rejected by its agents", inState(Orphaned), Observation{RejectionReason: "one: timeout"}, AssignmentRejected},
		{"still at the previous revision", inState(Activating), Observation{Connected: true, DeclaredRevision: 2, DeclaringAgent: "one"}, ""},
		{"declared", inState(Activating), served, AccountServed},
		{"activation timed out", inState(Activating), Observation{TimerExpired: true}, TimerExpired},
		{"an orphan that is served", inState(Orphaned), served, AccountServed},
		{"an orphan that waits", inState(Orphaned), Observation{}, ""},
		{"orphan with another eligible placement", inState(Orphaned),
			Observation{TimerExpired: true, Agents: []store.Agent{newAgent("x", "b", "*")}}, PlacementChosen},
		{"orphan without an eligible placement", inState(Orphaned), Observation{TimerExpired: true}, NoEligibleAgent},
		{"deleting and still served", inState(Deleting), served, ""},
		{"deletion taken over by another bridge", inState(Deleting), Observation{TimerExpired: true}, TimerExpired},
		{"inactive", inState(Inactive), Observation{TimerExpired: true}, ""},
		{"failed and due for a retry", inState(Failed), Observation{TimerExpired: true}, TimerExpired},
	} {
		e, ok := NextEvent(c.account, c.obs)
		if ok != (c.want != "") || e.Kind != c.want && ok {
			t.Errorf("%s: %+v %v, want %q", c.name, e, ok, c.want)
		}
	}
}

func TestNext_ReportsReturnInsteadOfDisconnect(t *testing.T) {
	a := Account{Name: "prod", State: Active, Placement: "zone eu", Agent: "agent", Revision: 4}
	returned := Observation{Returned: true, DisconnectedFor: AgentReconnectTimeout}
	e, _ := NextEvent(a, returned)
	if e.Kind != AgentsLost || !strings.Contains(e.Reason, "released") ||
		!strings.Contains(e.Reason, "account resume prod") {
		t.Errorf("%+v", e)
	}
	a.State, a.Reason, a.ReasonCode = Orphaned, e.Reason, e.ReasonCode
	if e, ok := NextEvent(a, returned); ok {
		t.Errorf("unexpected repeated event: %+v", e)
	}
	// The account is resumed while its agent is disconnected.
	if e, _ := NextEvent(a, Observation{}); e.Kind != AssignmentRejected ||
		!strings.Contains(e.Reason, "no agent is connected for zone eu") {
		t.Errorf("%+v", e)
	}
}

func TestNext_ReportsChangeOfUnservedAccount(t *testing.T) {
	a := Account{Name: "prod", State: Orphaned, Placement: "zone eu", Agent: "agent", Revision: 4, PreviousRevision: 3}
	e, ok := NextEvent(a, Observation{})
	if !ok || e.Kind != AssignmentRejected || !strings.Contains(e.Reason, "no agent is connected for zone eu") {
		t.Errorf("%+v", e)
	}
	if e, ok := NextEvent(a, Observation{Agents: []store.Agent{newAgent("agent", "eu", "*")}}); ok {
		t.Errorf("event while the agent can still accept the change: %+v", e)
	}
	a.Reason = e.Reason
	if e, ok := NextEvent(a, Observation{}); ok {
		t.Errorf("unexpected repeated event: %+v", e)
	}
}

func TestNext_ExplainsWhyConnectedAgentIsNotEligible(t *testing.T) {
	teamAgent := newAgent("new", "a", "shop-*")
	teamAgent.IssuerPatterns = []string{"shop-*"}
	for want, agent := range map[string]store.Agent{
		"did not supply its kubeconfig": teamAgent,
		"is authorized for account":     newAgent("new", "a", "other"),
	} {
		account := Account{Name: "shop-1", State: Orphaned, Zone: "a", Placement: "zone a",
			Reason: "no agent", ReasonCode: reasoncode.Disconnected}
		connected := Observation{Agents: []store.Agent{agent}}
		event, _ := NextEvent(account, connected)
		if event.ReasonCode != reasoncode.NoEligibleAgent || !strings.Contains(event.Reason, want) {
			t.Fatalf("got %+v, want %q", event, want)
		}

		account.Reason = event.Reason
		account.ReasonCode = event.ReasonCode
		if event, isDue := NextEvent(account, connected); isDue {
			t.Errorf("got %+v without a change", event)
		}
		if event, _ := NextEvent(account, Observation{}); event.ReasonCode != reasoncode.Disconnected {
			t.Errorf("got %+v after the agent disconnected", event)
		}
	}
}
