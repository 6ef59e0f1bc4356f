package session

import (
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Summary describes a session for display.
type Summary struct {
	SessionID, RemoteAddr string
	Agent                 *linkv1.Agent
	StartedAt             time.Time
	Accounts              []string
}

// Sessions returns the sessions that have received a Hello, oldest first.
func (s *Service) Sessions() []Summary {
	var list []Summary
	for _, sess := range s.allSessions() {
		if i, ok := sess.summary(); ok {
			list = append(list, i)
		}
	}
	slices.SortFunc(list, func(a, b Summary) int { return a.StartedAt.Compare(b.StartedAt) })
	return list
}

func (sess *session) summary() (Summary, bool) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	// Omit an agent that is too old. It is about to be disconnected, and UnsupportedAgents lists it instead.
	if sess.agent == nil || sess.isTooOld {
		return Summary{}, false
	}
	i := Summary{SessionID: sess.id, RemoteAddr: sess.remoteAddr, Agent: sess.agent, StartedAt: sess.startedAt}
	i.Accounts = sess.accounts.listAccepted()
	return i, true
}
