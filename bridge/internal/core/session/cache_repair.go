package session

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacherepair"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/link"
)

// This file connects the sessions to the repair of the cache.

// repairedSessions implements cacherepair.Sessions.
type repairedSessions struct{ service *Service }

func (r repairedSessions) All() (sessions []cacherepair.Session) {
	for _, sess := range r.service.allSessions() {
		sessions = append(sessions, sess)
	}
	return sessions
}

func (r repairedSessions) Declaring(account string) (sessions []cacherepair.Session) {
	for _, d := range r.service.declarers.find(account) {
		sessions = append(sessions, d.session)
	}
	return sessions
}

func (r repairedSessions) Caching(account string) cacherepair.Session {
	if sess := r.service.holders.find(account); sess != nil {
		return sess
	}
	return nil
}

// beginRepair creates the repair state of an attach, if it took effect. The caller holds the session lock.
func (sess *session) beginRepair(account string, result store.AttachResult) {
	epoch := sess.accounts.get(account).epoch
	if epoch != 0 && epoch == result.Epoch {
		sess.accounts.ensure(account).repair = sess.service.repairer.Begin(account, result)
	}
}

// UpdateAttach implements cacherepair.Session.
func (sess *session) UpdateAttach(account string, update func(*cacherepair.Attach)) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if a := sess.accounts.get(account).repair; a != nil {
		update(a)
	}
}

// UpdateAttaches implements cacherepair.Session.
func (sess *session) UpdateAttaches(update func(time.Time, *link.Bridge, *cacherepair.Attach, cacherepair.Progress)) {
	sess.updateStateMachine(func(now time.Time) {
		for _, state := range sess.accounts {
			if state.repair == nil {
				continue
			}
			progress := cacherepair.Progress{InSync: state.rowGroups}
			if state.health != nil {
				progress.ListFailures = state.health.listFailures
			}
			update(now, sess.stateMachine, state.repair, progress)
		}
	})
}
