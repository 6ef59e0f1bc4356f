package session_test

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// agentStatements matches transactions and the tables with rows for each agent, but not a bridge's frequent polls.
const agentStatements = `(?i)^(START|BEGIN|COMMIT|ROLLBACK)|INTO fairlead_change|cats_v1_|` +
	`fairlead_(fence|session|agent|account|token|token_use|claim)\b`

// countedHub is several bridges and one agent, whose SQL statements are recorded.
type countedHub struct {
	t       *testing.T
	db      *storetest.DB
	proxy   *storetest.FaultProxy
	bridges []*fixture
	agent   *simulatedAgent
}

func newCountedHub(t *testing.T, bridgeCount int) *countedHub {
	h := &countedHub{t: t, db: storetest.Migrated(t)}
	h.proxy = h.db.NewFaultProxy(t)
	disableChecks := func(c *session.Config) {
		c.CacheCheckInterval = 24 * time.Hour
		c.CacheTickInterval = time.Hour
	}
	for i := range bridgeCount {
		h.bridges = append(h.bridges, newFixtureWith(t, h.proxy.DB, fmt.Sprint("b", i), cache.Options{}, disableChecks))
	}

	h.agent = newSimulatedAgent(h.bridges[0], "a")
	h.bridges[0].waitFor("the agent may list its cluster", h.agent.hasCachePolicy.Load)
	h.agent.put(newWorkload("web", 2)...)
	h.agent.markLive(allKinds()...)
	h.awaitAgentOn(h.bridges[0])
	return h
}

func (h *countedHub) findStatements(pattern string) []string {
	compiled := regexp.MustCompile(pattern)
	return slices.DeleteFunc(h.proxy.Statements(), func(text string) bool { return !compiled.MatchString(text) })
}

func (h *countedHub) awaitAgentOn(bridge *fixture) {
	bridge.waitFor("every row group is in sync", func() bool {
		return bridge.service.CountGroupsInSync("a") >= h.agent.countGroups()
	})
	bridge.waitFor("the token's use is recorded", func() bool { return len(h.findStatements("SET last_used")) > 0 })
	h.awaitSessionsOnAllBridges(1)
}

func (h *countedHub) awaitSessionsOnAllBridges(count int) {
	for _, bridge := range h.bridges {
		bridge.waitFor("the bridge knows the sessions", func() bool {
			must.NoError(h.t, bridge.directory.Refresh(h.t.Context()))
			return len(bridge.directory.Sessions("a")) == count
		})
		bridge.registry.Find(h.t.Context(), "unknown") // This polls the accounts.
	}
}

// awaitTokenPolls returns after every bridge has read the tokens that the fixtures created. A bridge records a token's
// use at the end of a poll.
func (h *countedHub) awaitTokenPolls() {
	for _, bridge := range h.bridges {
		_, err := bridge.tokens.Authenticate(h.t.Context(), bridge.token)
		must.NoError(h.t, err)
	}
	h.bridges[0].waitFor("every bridge has polled the tokens", func() bool {
		return h.db.CountRows(h.t, "fairlead_token", "last_used > 0") == len(h.bridges)
	})
}

// moveAgent returns the statements of a reconnect in which every bridge polls between the two sessions.
func (h *countedHub) moveAgent(from, to *fixture) []string {
	h.db.Exec(h.t, "UPDATE fairlead_session SET since = since - ?", (30 * time.Minute).Milliseconds())
	h.proxy.InjectFault(0, storetest.Fault{})

	h.agent.bridge.Store(nil)
	from.service.Drain(h.t.Context(), "maximum age")
	h.awaitSessionsOnAllBridges(0)
	for i, bridge := range h.bridges {
		if account, _ := bridge.registry.Get("a"); account.LastSeen.IsZero() {
			h.t.Errorf("bridge %d has no last-seen time", i)
		}
	}

	h.agent.bridge.Store(to)
	h.awaitAgentOn(to)
	if !to.log.Contains("continues=true") {
		h.t.Error("the attach was not resumed")
	}
	return h.findStatements(agentStatements)
}

func TestReconnect_StaysWithinStatementBudget(t *testing.T) {
	t.Parallel()
	const bridgeCount, maxStatements = 6, 25 // directory/doc.go lists the statements.
	h := newCountedHub(t, bridgeCount)
	h.awaitTokenPolls()

	// Periodic maintenance can only add statements, so the cheapest reconnect counts.
	for i := range bridgeCount - 1 {
		statements := h.moveAgent(h.bridges[i], h.bridges[i+1])
		t.Logf("the reconnect took %d statements: %.60q", len(statements), statements)
		if len(statements) <= maxStatements {
			return
		}
	}
	t.Errorf("every reconnect took more than %d statements", maxStatements)
}

func TestJoin_ChecksNameOnceAndSweepsNothing(t *testing.T) {
	t.Parallel()
	h := newCountedHub(t, 1)

	if lookups := h.findStatements(`FROM accounts WHERE`); len(lookups) != 1 {
		t.Errorf("got %d lookups of built-in accounts, want 1", len(lookups))
	}
	if sweeps := h.findStatements(`agent (<>|!=)`); len(sweeps) != 0 {
		t.Errorf("got %d searches for polled rows, want none", len(sweeps))
	}
}
