package session

import (
	"context"
	"slices"
	"time"
	"unique"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file tracks which kinds of an account are live. The session that caches the account keeps the pending kinds in
// the account's facts, so that every bridge knows without a query whether the cache is complete.

const (
	// maxReportedKinds and maxKindLength bound what an agent can add to a session.
	maxReportedKinds, maxKindLength = 2000, 320
	// maxStoredKinds bounds the list in the facts. It exceeds the number of list failures, which can explain the kinds.
	maxStoredKinds = 200
)

// KindStatus returns the cache status of an account on this bridge. synced lists the types whose rows and links match
// the cluster. pending lists the types that are being listed, differ or have not been compared. Both are empty if this
// bridge does not know the status.
func (s *Service) KindStatus(account string) (synced, pending []string) {
	sess := s.holders.find(account)
	if sess == nil || s.cfg.IsPolling {
		return nil, nil
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	pending = sess.pendingKinds(account)
	for group := range sess.accounts.get(account).rowGroups {
		t := string(group.Value().Type)
		if _, isPending := slices.BinarySearch(pending, t); !isPending {
			synced = append(synced, t)
		}
	}
	slices.Sort(synced)
	return s.cfg.Cache.FilterCachedTypes(account, slices.Compact(synced)), pending
}

// pendingKinds returns the sorted types that are not live. The caller holds the session lock.
func (sess *session) pendingKinds(account string) (pending []string) {
	state := sess.accounts.get(account)
	if state.rowGroups == nil {
		return nil
	}
	for group, inSync := range state.rowGroups {
		if !inSync {
			pending = append(pending, string(group.Value().Type))
		}
	}
	if len(pending) > 0 {
		// If cache.policies was changed to exclude a type, the session still has the type's last status.
		pending = sess.service.cfg.Cache.FilterCachedTypes(account, pending)
	}

	pending = append(pending, state.reportedKinds...)
	if !state.hasReportedKinds {
		// An agent compares these two types only after it has listed all built-in kinds.
		for _, t := range []cats.Type{cats.Applications, cats.Clusters} {
			if !state.rowGroups[unique.Make(cats.Group{Type: t})] {
				pending = append(pending, string(t))
			}
		}
	}
	slices.Sort(pending)
	return slices.Compact(pending)
}

// setReportedKinds records the types that the agent reports as pending.
func (a *accountState) setReportedKinds(types []string) {
	a.reportedKinds = nil
	for _, t := range types[:min(len(types), maxReportedKinds)] {
		a.reportedKinds = append(a.reportedKinds, truncate.Text(t, maxKindLength))
	}
	a.hasReportedKinds = true
	if a.rowGroups == nil {
		a.rowGroups = rowGroupStates{}
	}
}

// kindsToStore returns the value for the account's facts, or nil unless the session caches the account and knows its
// kinds. The caller holds the session lock.
func (sess *session) kindsToStore(account string) *linkv1.PendingKinds {
	state := sess.accounts.get(account)
	if sess.service.cfg.IsPolling || sess.hangup != nil || state.epoch == 0 || state.rowGroups == nil {
		return nil
	}
	pending := sess.pendingKinds(account)
	return &linkv1.PendingKinds{Types: pending[:min(len(pending), maxStoredKinds)]}
}

// reconcileKinds queues a write if the stored kinds differ from the session's. Unless includesProgress is true, it
// ignores a difference that does not change whether the cache is complete. The caller holds the session lock.
func (sess *session) reconcileKinds(account string, includesProgress bool) {
	current := sess.kindsToStore(account)
	if current == nil || sess.accounts.get(account).isStoringKinds {
		return
	}
	registered, found := sess.service.cfg.Accounts.Get(account)
	stored := registered.Facts.GetPendingKinds()
	isCurrent := (len(stored.GetTypes()) == 0) == (len(current.GetTypes()) == 0)
	if includesProgress {
		isCurrent = slices.Equal(stored.GetTypes(), current.GetTypes())
	}
	isAlreadyStored := stored != nil && isCurrent
	if !found || isAlreadyStored {
		return
	}
	sess.accounts.ensure(account).isStoringKinds = true
	sess.pendingActions = append(sess.pendingActions, link.Note{What: link.NoteProgress, Account: account})
}

// storeKinds writes an account's pending kinds. After a failure, a tick queues the write again.
func (a *actionRunner) storeKinds(ctx context.Context, account string) {
	sess := a.session
	var written *linkv1.PendingKinds
	err := sess.service.cfg.Accounts.SetPendingKinds(ctx, account, func() *linkv1.PendingKinds {
		sess.mu.Lock()
		defer sess.mu.Unlock()
		written = sess.kindsToStore(account)
		return written
	})
	if err != nil {
		sess.log.Debug("failed to store the pending kinds; retrying", "account", account, "error", err.Error())
	}
	sess.updateStateMachine(func(time.Time) {
		if state := sess.accounts[account]; state != nil {
			state.isStoringKinds = false
		}
		if err == nil && written != nil && !proto.Equal(written, sess.kindsToStore(account)) {
			sess.reconcileKinds(account, false)
		}
	})
}
