package session

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/cachecheck"
	"github.com/fairlead/fairlead/internal/catslink"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file connects the sessions to the scheduler of the cache checks.

// checkedSessions implements cachecheck.Sessions.
type checkedSessions struct{ service *Service }

func (c checkedSessions) CachedAccounts() []string { return c.service.holders.accounts() }

func (c checkedSessions) CachingSession(account string) cachecheck.Session {
	if sess := c.service.holders.find(account); sess != nil {
		return sess
	}
	return nil
}

// digestPeriod implements link.BridgeConfig.AuditInterval.
func (sess *session) digestPeriod() time.Duration {
	if sess.service.cfg.IsPolling {
		return 0
	}
	return sess.service.CacheChecks.DigestPeriod()
}

// reportDifference passes on an event that suggests that another program has changed the cache.
func (sess *session) reportDifference(n link.Note) {
	if n.IsUnexpected || n.IsLoss {
		sess.service.CacheChecks.ObserveDifference(n.Account, catslink.RowGroupFromProto(n.Group), n.IsLoss)
	}
}

// GroupsToCheck implements cachecheck.Session.
func (sess *session) GroupsToCheck(account string) []link.GroupSize {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.accounts.get(account).repair.IsWaiting() {
		return nil
	}
	return sess.stateMachine.GroupSizes(account)
}

// LastComparedDigest implements cachecheck.Session.
func (sess *session) LastComparedDigest(account string, group *linkv1.Group) *link.Rows {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.stateMachine.LastComparedDigest(account, group)
}

// DeletePolledRows implements cachecheck.Session. It first compares a row group that is not known to be in sync.
func (sess *session) DeletePolledRows(account string, groups []*linkv1.Group) {
	sess.updateStateMachine(func(now time.Time) {
		for _, g := range groups {
			state := sess.accounts.get(account)
			if !state.rowGroups.isInSync(catslink.RowGroupFromProto(g)) {
				sess.stateMachine.RequestComparison(now, account, g)
				continue
			}
			sess.pendingActions = append(sess.pendingActions,
				link.Note{What: link.NoteAgreed, Account: account, Epoch: state.epoch, Group: g})
		}
	})
}
