package dynamic

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

func agent(name, zone string, patterns ...string) store.Agent {
	return store.Agent{Session: name, Agent: name, Zone: zone, Place: "zone " + zone, Patterns: patterns}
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
		{"the one that had it", Account{Name: "prod-eu", Place: "zone b"}, agents, "zone b"},
		{"not one that failed", Account{Name: "prod-eu", Place: "zone b", Tried: []string{"zone b"}}, agents, "zone a"},
		{"none is left", Account{Name: "prod-eu", Tried: []string{"zone a", "zone b"}}, agents, ""},
		{"the zone that is wanted", Account{Name: "prod-eu", Zone: "b"}, agents, "zone b"},
		{"a zone without agents", Account{Name: "prod-eu", Zone: "x"}, agents,
			`no agent is connected in zone "x"; the agents authorized for account "prod-eu" are in zone "a", "b"`},
		{"nobody allowed", Account{Name: "dev"}, agents[:1], `none of the 1 connected agents`},
		{"nobody there", Account{Name: "dev"}, nil, "no agent is connected"},
	} {
		c.account.State = ToMigrate
		e, any := Next(c.account, World{Agents: c.agents, Load: func() map[string]int {
			return map[string]int{"zone a": 7, "zone b": 2}
		}})
		got := e.Reason
		if e.Kind == Chosen {
			got = e.Place
		}
		if !any || !strings.Contains(got, c.want) || c.want == "" && e.Kind != NoAgent {
			t.Errorf("%s: %+v, want %q", c.name, e, c.want)
		}
	}
}

func changed(a Account) Account { a.Former = 2; return a }

func zoned(a Account, zone string) Account { a.Zone = zone; return a }

func TestWhatServesAnAccountDecidesWhatHappens(t *testing.T) {
	a := Account{Name: "prod", State: Active, Place: "zone a", Agent: "one", Revision: 3}
	served := World{Connected: true, Revision: 3, Agent: "one"}
	with := func(state State) Account { b := a; b.State = state; return b }
	for _, c := range []struct {
		name    string
		account Account
		world   World
		want    Kind
	}{
		{"all is well", a, served, ""},
		{"another agent has it", a, World{Connected: true, Revision: 3, Agent: "two"}, Served},
		{"its zone is another now", zoned(a, "b"), World{Connected: true, Revision: 3, Agent: "one",
			Agents: []store.Agent{agent("one", "a", "*"), agent("two", "b", "*")}}, Chosen},
		{"given to another zone, and not let go yet", zoned(with(Activating), "a"),
			World{Connected: true, Revision: 3, Agent: "two", Agents: []store.Agent{agent("one", "a", "*"),
				agent("two", "b", "*")}}, ""},
		{"its zone is another now, in which nobody is", zoned(a, "b"), served, ""},
		{"away for a moment", a, World{Unserved: UnservedTime - 1}, ""},
		{"away", a, World{Unserved: UnservedTime}, Unserved},
		{"its agent came back by another identity", a, World{Agents: []store.Agent{agent("one", "b", "*")}}, Chosen},
		{"its agent came back by an identity that does not allow it", a,
			World{Agents: []store.Agent{agent("one", "b", "other")}}, ""},
		{"another one of its place is there", a,
			World{Agents: []store.Agent{agent("one", "b", "*"), agent("two", "a", "*")}}, ""},
		{"away, and those who are there refuse it", a, World{Unserved: UnservedTime, Refused: "one: timeout"},
			Unserved},
		{"refused by all while one serves it", a, World{Connected: true, Revision: 3, Agent: "one",
			Refused: "one: timeout"}, ""},
		{"a change that all refuse", a, World{Connected: true, Revision: 2, Agent: "one", Refused: "one: timeout"},
			Refused},
		{"a change that one has taken", changed(a), served, Served},
		{"an orphan that is served as it was before a change", changed(with(Orphaned)),
			World{Connected: true, Revision: 2, Agent: "one", Refused: "one: timeout"}, Served},
		{"refused by all", with(Activating), World{Refused: "one: timeout"}, Refused},
		{"an orphan whose agents refuse it", with(Orphaned), World{Refused: "one: timeout"}, Refused},
		{"still at the former revision", with(Activating), World{Connected: true, Revision: 2, Agent: "one"}, ""},
		{"declared", with(Activating), served, Served},
		{"not in time", with(Activating), World{Due: true}, Due},
		{"an orphan that is served", with(Orphaned), served, Served},
		{"an orphan that waits", with(Orphaned), World{}, ""},
		{"an orphan for whom others are looked for", with(Orphaned),
			World{Due: true, Agents: []store.Agent{agent("x", "b", "*")}}, Chosen},
		{"an orphan for whom there is nobody", with(Orphaned), World{Due: true}, NoAgent},
		{"on its way out, and still served", with(Deleting), served, ""},
		{"taken up by another bridge", with(Deleting), World{Due: true}, Due},
		{"inactive", with(Inactive), World{Due: true}, ""},
		{"tried again", with(Failed), World{Due: true}, Due},
	} {
		e, any := Next(c.account, c.world)
		if any != (c.want != "") || e.Kind != c.want && any {
			t.Errorf("%s: %+v %v, want %q", c.name, e, any, c.want)
		}
	}
}

func TestAnAccountThatWasReleasedSaysSoAndNotThatItsAgentIsAway(t *testing.T) {
	a := Account{Name: "prod", State: Active, Place: "zone eu", Agent: "agent", Revision: 4}
	gone := World{Released: true, Unserved: UnservedTime}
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
	if e, _ := Next(a, World{}); e.Kind != Refused || !strings.Contains(e.Reason, "no agent is connected for zone eu") {
		t.Errorf("%+v", e)
	}
}

func TestAChangeOfAnAccountThatNobodyServesSaysSo(t *testing.T) {
	a := Account{Name: "prod", State: Orphaned, Place: "zone eu", Agent: "agent", Revision: 4, Former: 3}
	e, any := Next(a, World{})
	if !any || e.Kind != Refused || !strings.Contains(e.Reason, "no agent is connected for zone eu") {
		t.Errorf("%+v", e)
	}
	if e, any := Next(a, World{Agents: []store.Agent{agent("agent", "eu", "*")}}); any {
		t.Errorf("its agent may take the change still: %+v", e)
	}
	a.Reason = e.Reason
	if e, any := Next(a, World{}); any {
		t.Errorf("it is said again and again: %+v", e)
	}
}
