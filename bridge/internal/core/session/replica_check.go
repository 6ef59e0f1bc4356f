package session

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file asks an account's agent whether the other processes with its key are replicas, or run in a copy of its
// cluster. The registry gets the result with the agent's next declaration.
//
// The original and the copy would each find that the other is missing, so only the session that connected first is
// asked. A new process serves in the meantime. A replica therefore never waits for another replica or for the database.

// replicaCheckInterval is how often the accounts whose sessions have changed are visited.
const replicaCheckInterval = 2 * time.Second

// checkReplicas sends the checks that are due to the sessions of this bridge.
func (s *Service) checkReplicas() {
	checks := replicaChecks{}
	descriptions := map[string]*linkv1.Agent{} // An agent can serve thousands of accounts.
	describe := func(a *store.Agent) *linkv1.Agent {
		if descriptions[a.SessionID] == nil {
			descriptions[a.SessionID] = directory.AgentDescription(*a)
		}
		return descriptions[a.SessionID]
	}
	for _, account := range s.pending.replicas.Take() {
		// A copy may serve an account without a mark, and must not become the session that checks the original.
		sessions := s.cfg.Directory.Sessions(account)
		if len(sessions) > 1 && s.cfg.Accounts.Declaration(account).GetClusterMark() != "" {
			checks.add(sessions, describe)
		}
	}
	if len(checks) == 0 {
		return
	}

	for _, sess := range s.allSessions() {
		if check := checks[sess.id]; check != nil {
			sess.updateStateMachine(func(now time.Time) { sess.stateMachine.CheckReplicas(now, check) })
		}
	}
}

// replicaChecks maps the ID of a session to the check that it must run.
type replicaChecks map[string]*linkv1.ReplicaCheck

// add adds the checks for the sessions of one account. Agents with different keys share no store, so they cannot check
// each other.
func (c replicaChecks) add(sessions []*store.Agent, describe func(*store.Agent) *linkv1.Agent) {
	byAge := slices.SortedFunc(slices.Values(sessions), func(a, b *store.Agent) int {
		return cmp.Or(cmp.Compare(a.ConnectedAt, b.ConnectedAt), cmp.Compare(a.SessionID, b.SessionID))
	})
	oldestByKey := map[string]*store.Agent{}
	for _, a := range byAge {
		agent := describe(a)
		if agent.GetKeyId() == "" {
			continue
		}
		oldest := oldestByKey[agent.GetKeyId()]
		if oldest == nil {
			oldestByKey[agent.GetKeyId()] = a
			continue
		}

		if c[oldest.SessionID] == nil {
			c[oldest.SessionID] = &linkv1.ReplicaCheck{ClusterMarks: map[string]string{}}
		}
		c[oldest.SessionID].ClusterMarks[agent.GetInstance()] = agent.GetClusterMark()
	}
}
