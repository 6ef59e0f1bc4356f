package dynamic

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

func agent(name, zone string, patterns ...string) store.Agent {
	return store.Agent{Session: name, Agent: name, Zone: zone, Placement: "zone " + zone, Patterns: patterns}
}

func TestAgentsAreChosenByIdentityAndZoneOnePlaceAtATime(t *testing.T) {
	agents := []store.Agent{agent("one", "b", "prod-*"), agent("two", "a", "*"), agent("three", "a", "stage")}
	for _, c := range []struct {
		name    string
		account Account
		agents  []store.Agent
		want    string
	}{
		{"the first place by name, of equals", Account{Name: "prod-eu"}, append(agents, agent("x", "0", "*"),
			agent("y", "1", "*")), "zone 0"},
		{"the one with fewer accounts for each agent", Account{Name: "prod-us"}, append(agents, agent("four", "a", "*")),
			"zone b"},
		{"the one that had it", Account{Name: "prod-eu", Placement: "zone b"}, agents, "zone b"},
		{"not one that failed", Account{Name: "prod-eu", Placement: "zone b", FailedPlacements: []string{"zone b"}},
			agents, "zone a"},
		{"none is left", Account{Name: "prod-eu", FailedPlacements: []string{"zone a", "zone b"}}, agents, ""},
		{"the zone that is wanted", Account{Name: "prod-eu", Zone: "b"}, agents, "zone b"},
		{"a zone without agents", Account{Name: "prod-eu", Zone: "x"}, agents,
			`no agent is connected in zone "x"; the agents authorized for account "prod-eu" are in zone "a", "b"`},
		{"nobody allowed", Account{Name: "dev"}, agents[:1], `none of the 1 connected agents`},
		{"nobody there", Account{Name: "dev"}, nil, "no agent is connected"},
	} {
		c.account.State = ToMigrate
		e, any := Next(c.account, Observation{Agents: c.agents, Load: func() map[string]int {
			return map[string]int{"zone a": 7, "zone b": 2}
		}})
		got := e.Reason
		if e.Kind == PlacementChosen {
			got = e.Placement
		}
		if !any || !strings.Contains(got, c.want) || c.want == "" && e.Kind != NoAgent {
			t.Errorf("%s: %+v, want %q", c.name, e, c.want)
		}
	}
}

func changed(a Account) Account { a.PreviousRevision = 2; return a }

func zoned(a Account, zone string) Account { a.Zone = zone; return a }

func TestWhatServesAnAccountDecidesWhatHappens(t *testing.T) {
	a := Account{Name: "prod", State: Active, Placement: "zone a", Agent: "one", Revision: 3}
	served := Observation{Connected: true, Revision: 3, Agent: "one"}
	with := func(state State) Account { b := a; b.State = state; return b }
	for _, c := range []struct {
		name    string
		account Account
		world   Observation
		want    EventKind
	}{
		{"all is well", a, served, ""},
		{"another agent has it", a, Observation{Connected: true, Revision: 3, Agent: "two"}, Served},
		{"its zone is another now", zoned(a, "b"), Observation{Connected: true, Revision: 3, Agent: "one",
			Agents: []store.Agent{agent("one", "a", "*"), agent("two", "b", "*")}}, PlacementChosen},
		{"given to another zone, and not let go yet", zoned(with(Activating), "a"),
			Observation{Connected: true, Revision: 3, Agent: "two", Agents: []store.Agent{agent("one", "a", "*"),
				agent("two", "b", "*")}}, ""},
		{"its zone is another now, in which nobody is", zoned(a, "b"), served, ""},
		{"away for a moment", a, Observation{UnservedFor: UnservedTimeout - 1}, ""},
		{"away", a, Observation{UnservedFor: UnservedTimeout}, Unserved},
		{"its agent came back by another identity", a, Observation{Agents: []store.Agent{agent("one", "b", "*")}}, PlacementChosen},
		{"its agent came back by an identity that does not allow it", a,
			Observation{Agents: []store.Agent{agent("one", "b", "other")}}, ""},
		{"another one of its place is there", a,
			Observation{Agents: []store.Agent{agent("one", "b", "*"), agent("two", "a", "*")}}, ""},
		{"away, and those who are there refuse it", a, Observation{UnservedFor: UnservedTimeout, Rejection: "one: timeout"},
			Unserved},
		{"refused by all while one serves it", a, Observation{Connected: true, Revision: 3, Agent: "one",
			Rejection: "one: timeout"}, ""},
		{"a change that all refuse", a, Observation{Connected: true, Revision: 2, Agent: "one", Rejection: "one: timeout"},
			Rejected},
		{"a change that one has taken", changed(a), served, Served},
		{"an orphan that is served as it was before a change", changed(with(Orphaned)),
			Observation{Connected: true, Revision: 2, Agent: "one", Rejection: "one: timeout"}, Served},
		{"refused by all", with(Activating), Observation{Rejection: "one: timeout"}, Rejected},
		{"an orphan whose agents refuse it", with(Orphaned), Observation{Rejection: "one: timeout"}, Rejected},
		{"still at the former revision", with(Activating), Observation{Connected: true, Revision: 2, Agent: "one"}, ""},
		{"declared", with(Activating), served, Served},
		{"not in time", with(Activating), Observation{Due: true}, Due},
		{"an orphan that is served", with(Orphaned), served, Served},
		{"an orphan that waits", with(Orphaned), Observation{}, ""},
		{"an orphan for whom others are looked for", with(Orphaned),
			Observation{Due: true, Agents: []store.Agent{agent("x", "b", "*")}}, PlacementChosen},
		{"an orphan for whom there is nobody", with(Orphaned), Observation{Due: true}, NoAgent},
		{"on its way out, and still served", with(Deleting), served, ""},
		{"taken up by another bridge", with(Deleting), Observation{Due: true}, Due},
		{"inactive", with(Inactive), Observation{Due: true}, ""},
		{"tried again", with(Failed), Observation{Due: true}, Due},
	} {
		e, any := Next(c.account, c.world)
		if any != (c.want != "") || e.Kind != c.want && any {
			t.Errorf("%s: %+v %v, want %q", c.name, e, any, c.want)
		}
	}
}

func TestAnAccountThatWasReleasedSaysSoAndNotThatItsAgentIsAway(t *testing.T) {
	a := Account{Name: "prod", State: Active, Placement: "zone eu", Agent: "agent", Revision: 4}
	gone := Observation{Released: true, UnservedFor: UnservedTimeout}
	e, _ := Next(a, gone)
	if e.Kind != Unserved || !strings.Contains(e.Reason, "released") ||
		!strings.Contains(e.Reason, "account resume prod") {
		t.Errorf("%+v", e)
	}
	a.State, a.Reason = Orphaned, e.Reason
	if e, any := Next(a, gone); any {
		t.Errorf("it is said again: %+v", e)
	}
	// Taken back, while its agent is away.
	if e, _ := Next(a, Observation{}); e.Kind != Rejected ||
		!strings.Contains(e.Reason, "no agent is connected for zone eu") {
		t.Errorf("%+v", e)
	}
}

func TestAChangeOfAnAccountThatNobodyServesSaysSo(t *testing.T) {
	a := Account{Name: "prod", State: Orphaned, Placement: "zone eu", Agent: "agent", Revision: 4, PreviousRevision: 3}
	e, any := Next(a, Observation{})
	if !any || e.Kind != Rejected || !strings.Contains(e.Reason, "no agent is connected for zone eu") {
		t.Errorf("%+v", e)
	}
	if e, any := Next(a, Observation{Agents: []store.Agent{agent("agent", "eu", "*")}}); any {
		t.Errorf("its agent may take the change still: %+v", e)
	}
	a.Reason = e.Reason
	if e, any := Next(a, Observation{}); any {
		t.Errorf("it is said again and again: %+v", e)
	}
}
