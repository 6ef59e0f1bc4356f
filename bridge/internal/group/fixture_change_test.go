package group

import (
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file changes the fixture's clusters, connections and database without Fairlead.

// edit changes a member's cluster directly.
func (w *fixture) edit(member string, change func(*fakeCluster)) {
	w.withLock(func() {
		change(w.clusters[member])
		w.clusters[member].bumpVersion()
	})
}

func (w *fixture) freeze(name string) { w.withLock(func() { w.frozen[name] = "frozen" }) }

func (w *fixture) setBehavior(member, image string) {
	w.edit(member, func(c *fakeCluster) { c.behavior = image })
}

func (w *fixture) setConnected(member string, connected bool) {
	w.edit(member, func(c *fakeCluster) { c.disconnected = !connected })
}

// kubectl runs commands on a member's own account, or on every member for "*".
func (w *fixture) kubectl(member string, commands ...command) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, c := range w.clusters {
		if member != "*" && member != name {
			continue
		}
		writes := c.writes
		for _, command := range commands {
			if outcome, _ := c.run(command.op()); len(outcome.GetFailures()) > 0 {
				panic(outcome.String())
			}
		}
		c.writes = writes
	}
}

// rejectDryRuns makes a member reject every dry run.
func (w *fixture) rejectDryRuns(rejecting string) {
	w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if member == rejecting && op.GetRehearsal() != nil {
			return serverError("Forbidden", "exceeded quota"), "", nil
		}
		return nil, "", nil
	}
}

// failQueries makes the named queries, or all queries, fail for a time.
func (w *fixture) failQueries(outage time.Duration, f fault, queries ...string) {
	until := time.Now().Add(outage)
	w.withLock(func() {
		w.fault = func(query string) fault {
			isSelected := len(queries) == 0 || slices.Contains(queries, query)
			if isSelected && time.Now().Before(until) {
				return f
			}
			return noFault
		}
	})
}
