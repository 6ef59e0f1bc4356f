package session

import (
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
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

// KindStatus returns the cache status of an account on this bridge. synced lists the types whose rows and links match
// the cluster. pending lists the types that differ or have not been compared.
func (s *Service) KindStatus(account string) (synced, pending []string) {
	sess := s.holders.find(account)
	if sess == nil {
		return nil, nil
	}
	synced, pending = sess.typesBySyncState(account)
	// Omit the types that cache.policies excludes. If the policy was changed to exclude a type, the session still has
	// the type's last status, because the agent no longer reports it.
	return s.cfg.Cache.FilterCachedTypes(account, synced), s.cfg.Cache.FilterCachedTypes(account, pending)
}

func (sess *session) typesBySyncState(account string) (synced, pending []string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	complete := map[string]bool{}
	for group, inSync := range sess.accounts.get(account).rowGroups {
		t := string(group.Value().Type)
		before, known := complete[t]
		complete[t] = inSync && (before || !known)
	}
	for t, all := range complete {
		if all {
			synced = append(synced, t)
		} else {
			pending = append(pending, t)
		}
	}
	slices.Sort(synced)
	slices.Sort(pending)
	return synced, pending
}

func (sess *session) summary() (Summary, bool) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	// Omit an agent that is too old. It is about to be disconnected, and UnsupportedAgents lists it instead.
	if sess.agent == nil || link.Capability(sess.agent.GetCapability()) < link.Oldest {
		return Summary{}, false
	}
	i := Summary{SessionID: sess.id, RemoteAddr: sess.remoteAddr, Agent: sess.agent, StartedAt: sess.startedAt}
	i.Accounts = sess.accounts.listAccepted()
	return i, true
}
