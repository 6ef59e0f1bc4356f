package dynamic

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/shell"
)

// UnservedTime is how long nobody may serve an active account before it counts as orphaned: agents restart and change
// bridges.
const UnservedTime = 15 * time.Second

// World is what an account's next event depends on.
type World struct {
	// Agents are all that are connected, at any bridge.
	Agents []store.Agent
	// Connected: an agent serves the account. Revision and Agent are those of what was declared last.
	Connected bool
	Revision  uint64
	Agent     string
	// Refused is what the agents of the account's place said of its present attempt, once all of them said why they do
	// not serve it.
	Refused string
	// Released: it was handed back to Clouddriver's own polling.
	Released bool
	// Unserved is how long nobody has.
	Unserved time.Duration
	// Due: the account's time is over.
	Due bool
	// Load tells how many accounts each place has; nil: none has any.
	Load func() map[string]int
}

// Next returns what happens to an account, if anything does.
func Next(a Account, w World) (Event, bool) {
	if a.State.wanted() && a.Zone != "" && a.Place != directory.ZonePlace(a.Zone) {
		if e, _ := choose(a, w); e.Kind == Chosen { // its zone is another now
			return e, true
		}
	}
	if !w.Connected && (a.State == Active || a.State == Orphaned) {
		if place := renamed(a, w); place != "" {
			return Event{Kind: Chosen, Place: place}, true
		}
	}
	if a.State == Activating && w.Connected && heldElsewhere(a, w) {
		w.Connected = false // who had it before has not let go yet
	}
	if w.Connected && w.Revision == a.Revision && a.State != Active || a.State == Active && w.Connected &&
		w.Revision == a.Revision && (a.Reason != "" || a.Former != 0 || a.Agent != w.Agent) {
		if m := table[a.State][Served]; m.to != "" {
			return Event{Kind: Served, Agent: w.Agent, Revision: w.Revision}, true
		}
	}
	switch a.State {
	case ToMigrate:
		return choose(a, w)
	case Activating:
		if w.Refused != "" {
			return Event{Kind: Refused, Reason: w.Refused, Revision: a.Revision}, true
		}
	case Orphaned:
		if w.Connected && a.Former != 0 && w.Revision == a.Former {
			return Event{Kind: Served, Agent: w.Agent, Revision: w.Revision}, true
		}
		// After a change nobody has said yet why it is not served.
		silent := a.Former != 0 && a.Reason == "" && !slices.ContainsFunc(w.Agents, func(g store.Agent) bool {
			return g.Place == a.Place
		})
		handed := w.Released != strings.HasPrefix(a.Reason, released)
		if reason := unserved(a, w); (w.Refused != "" || silent || handed) && a.Reason != reason {
			return Event{Kind: Refused, Reason: reason, Revision: a.Revision}, true
		}
		if !w.Due {
			return Event{}, false
		}
		a.Tried = []string{a.Place}
		e, _ := choose(a, w)
		if e.Kind == NoAgent {
			e.Reason = cmp.Or(a.Reason, e.Reason)
		}
		return e, true
	case Active:
		switch {
		case w.Connected && w.Refused != "" && w.Revision != a.Revision:
			return Event{Kind: Refused, Reason: w.Refused, Revision: a.Revision}, true
		case w.Connected || w.Unserved < UnservedTime:
			return Event{}, false
		}
		return Event{Kind: Unserved, Reason: unserved(a, w)}, true
	}
	return Event{Kind: Due}, w.Due && table[a.State][Due].to != ""
}

// renamed is the place of the agent that served an account last, if nobody is at the account's own any more: agents
// that tell no zone are of a place by their identity, which is another with another token.
func renamed(a Account, w World) string {
	if slices.ContainsFunc(w.Agents, func(g store.Agent) bool { return g.Place == a.Place }) {
		return ""
	}
	i := slices.IndexFunc(w.Agents, func(g store.Agent) bool {
		return g.Agent == a.Agent && mayHave(a, g)
	})
	if i < 0 {
		return ""
	}
	return w.Agents[i].Place
}

// heldElsewhere tells whether the agent that declared an account last is of another place than the account.
func heldElsewhere(a Account, w World) bool {
	there := func(g store.Agent) bool { return g.Agent == w.Agent && g.Place == a.Place }
	return !slices.ContainsFunc(w.Agents, there) && slices.ContainsFunc(w.Agents, func(g store.Agent) bool {
		return g.Agent == w.Agent
	})
}

// released begins the reason of an account that was handed back.
const released = "it was released to Clouddriver's own polling"

// unserved says why nobody serves an account that is in Clouddriver.
func unserved(a Account, w World) string {
	if w.Released {
		return fmt.Sprintf(`%s; run "fairlead account resume %s" to return it to its agent`, released, shell.Word(a.Name))
	}
	if w.Refused != "" {
		return "no agent serves the account, so operations fail (cached resources are kept): " + w.Refused
	}
	return fmt.Sprintf("no agent is connected for %s; cached resources are kept, but operations fail until an agent reconnects",
		a.Place)
}

func (w World) load(place string) int {
	if w.Load == nil {
		return 0
	}
	return w.Load()[place]
}

// choose looks for a place that has not failed yet: the one that had the account last, else the one whose agents have
// the fewest accounts each, of equals the first by name.
func choose(a Account, w World) (Event, bool) {
	var best string
	least, agents := math.Inf(1), agentsByPlace(w.Agents)
	for _, place := range places(a, w.Agents) {
		if a.tried(place) {
			continue
		}
		if place == a.Place {
			best = place
			break
		}
		if load := float64(w.load(place)) / float64(agents[place]); load < least {
			best, least = place, load
		}
	}
	if best != "" {
		return Event{Kind: Chosen, Place: best}, true
	}
	e := Event{Kind: NoAgent}
	if len(a.Tried) == 0 {
		e.Reason = whyNone(a, w.Agents)
	}
	return e, true
}

// agentsByPlace counts the agents of each place.
func agentsByPlace(agents []store.Agent) map[string]int {
	count := make(map[string]int, len(agents))
	for _, g := range agents {
		count[g.Place]++
	}
	return count
}

// places are those whose agents may have an account, sorted.
func places(a Account, agents []store.Agent) []string {
	var list []string
	for _, g := range agents {
		if mayHave(a, g) {
			list = append(list, g.Place)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// mayHave tells whether an agent's identity and zone allow it an account.
func mayHave(a Account, g store.Agent) bool {
	return (a.Zone == "" || g.Zone == a.Zone) && glob.MatchAny(g.Patterns, a.Name)
}

// whyNone says why no agent may have the account, and what to do.
func whyNone(a Account, agents []store.Agent) string {
	var zones []string
	for _, g := range agents {
		if glob.MatchAny(g.Patterns, a.Name) {
			zones = append(zones, fmt.Sprintf("%q", g.Zone))
		}
	}
	slices.Sort(zones)
	switch {
	case len(agents) == 0:
		return "no agent is connected"
	case len(zones) > 0:
		return fmt.Sprintf("no agent is connected in zone %q; the agents authorized for account %q are in zone %s",
			a.Zone, a.Name, strings.Join(slices.Compact(zones), ", "))
	}
	return fmt.Sprintf("none of the %d connected agents is authorized for account %q; "+
		`create an enrollment token for an agent with "fairlead token create --accounts %s"`, len(agents), a.Name, shell.Word(a.Name))
}
