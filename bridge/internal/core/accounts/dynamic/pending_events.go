package dynamic

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
)

type pendingEvent struct {
	row   store.DynamicAccount
	event Event
}

// pendingEvents returns up to maxEventsPerReconcile events to apply now, sorted by account name.
func (s *Service) pendingEvents() []pendingEvent {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := s.unsettledAccounts()
	if len(names) == 0 {
		return nil
	}

	s.refreshAgents()
	hasNewAgents := s.hasNewAgents
	s.hasNewAgents = false
	now := time.Now()
	var list []pendingEvent
	load := sync.OnceValue(s.countAccountsByPlacement) // Count lazily: there can be thousands of accounts.
	for _, name := range names {
		row := s.rows[name]
		obs := s.observe(row, now)
		obs.CountByPlacement = load
		// When new agents connect, retry a failed account immediately if it is eligible for a placement that has not
		// failed yet.
		if a := accountFromRow(row); hasNewAgents && a.State == Failed &&
			slices.ContainsFunc(eligiblePlacements(a, s.agents), func(p string) bool { return !a.hasFailedAt(p) }) {
			obs.TimerExpired = true
		}
		e, ok := NextEvent(accountFromRow(row), obs)
		if !ok {
			continue
		}
		if r, err := Step(accountFromRow(row), e); err == nil && !r.Changed {
			continue // Skip no-op events, which would count toward the limit in every reconcile.
		}
		if e.Kind == PlacementChosen {
			load()[row.Placement]--
			load()[e.Placement]++
		}
		if list = append(list, pendingEvent{row, e}); len(list) == maxEventsPerReconcile {
			s.hasNewAgents = hasNewAgents // Keep the flag, so that the next reconcile retries the remaining accounts.
			break
		}
	}
	return list
}

// unsettledAccounts returns the sorted names of the accounts that can have an event. The caller must hold s.mu.
func (s *Service) unsettledAccounts() (names []string) {
	for name, row := range s.rows {
		if s.isSettled(row) {
			delete(s.unservedSince, name)
		} else {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// isSettled reports whether an account has no event, whichever other agents are connected.
func (s *Service) isSettled(row store.DynamicAccount) bool {
	registered, _ := s.opts.Registry.Get(row.Name)
	if State(row.State) == Inactive {
		return !registered.IsConnected() && row.DueAt == 0
	}
	hasPendingChange := row.PreviousRevision != 0 || row.Reason != "" || !isStable(row)
	if State(row.State) != Active || hasPendingChange {
		return false
	}
	isCurrent := registered.Declaration.GetDynamic() == row.Revision && registered.DeclaringAgent == row.Agent
	return isCurrent && registered.IsConnected()
}

// countAccountsByPlacement counts the accounts in each placement. It includes dynamic accounts and the accounts in the
// agents' own configurations. The caller must hold s.mu.
func (s *Service) countAccountsByPlacement() map[string]int {
	count := map[string]int{}
	for _, row := range s.rows {
		if !State(row.State).IsBeingRemoved() {
			count[row.Placement]++
		}
	}
	static := map[string]string{}
	for _, agent := range s.agents {
		for _, account := range agent.Accounts {
			if _, isDynamic := s.rows[account]; !isDynamic {
				static[account] = agent.Placement // Count each account once, even if several replicas serve it.
			}
		}
	}
	for _, placement := range static {
		count[placement]++
	}
	return count
}

// observe returns the Observation for an account. The caller must hold s.mu.
func (s *Service) observe(row store.DynamicAccount, now time.Time) Observation {
	obs := Observation{Agents: s.agents, TimerExpired: row.DueAt > 0 &&
		now.UnixMilli()+s.clockOffsetMillis >= row.DueAt}
	obs.RejectionCode, obs.RejectionReason = s.rejectionReason(row)
	if registered, exists := s.opts.Registry.Get(row.Name); exists {
		obs.Connected, obs.DeclaredRevision, obs.DeclaringAgent = registered.IsConnected(),
			registered.Declaration.GetDynamic(), registered.DeclaringAgent
	}
	obs.Returned = s.opts.Registry.IsReturned(row.Name)
	if obs.Connected || State(row.State) != Active {
		delete(s.unservedSince, row.Name)
		return obs
	}
	if s.unservedSince[row.Name].IsZero() {
		s.unservedSince[row.Name] = now
	}
	obs.DisconnectedFor = now.Sub(s.unservedSince[row.Name])
	return obs
}

// rejectionReason joins the errors from the agents of an account's placement. It returns "" until all of them have
// rejected the current attempt. The caller must hold s.mu.
func (s *Service) rejectionReason(row store.DynamicAccount) (code reasoncode.Code, reason string) {
	if len(s.assignmentResults[row.Name]) == 0 {
		return "", ""
	}
	for _, agent := range s.agents {
		if agent.Placement != row.Placement || !isEligible(accountFromRow(row), agent) {
			continue
		}
		result := s.assignmentResults[row.Name][agent.SessionID]
		if result.ErrorMessage == "" || result.Revision != row.Revision || result.Attempt != row.Attempt {
			return "", ""
		}
		code = cmp.Or(code, reasoncode.OfMessage(result.ErrorCode, result.ErrorMessage))
		reason = appendReason(reason, agent.Name+": "+result.ErrorMessage)
	}
	return code, truncate.Message(reason, maxRejectionLength)
}

const (
	// maxReasonLength is the size of the reason column, in characters. maxRejectionLength limits the agents' errors
	// within a reason, so that the whole reason fits. A truncated reason would look changed in every reconcile.
	maxReasonLength    = 2048
	maxRejectionLength = 1500
)
