package session

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file repairs the cache after it has lost rows, or the database has lost writes. Each affected account is
// attached again. The store does not resume an account that needs a repair, so agents of every release compare all row
// groups. Operations do not depend on an attach, and continue.

const (
	repairInterval = 500 * time.Millisecond
	// maxActiveRepairs keeps the queue for database connections short while thousands of accounts need a repair. A
	// repair stops counting after repairSlotTimeout, so that unreachable clusters cannot block the others.
	maxActiveRepairs  = 100
	repairSlotTimeout = 30 * time.Second
	// repairWriteTimeout limits the write that completes one repair.
	repairWriteTimeout = 10 * time.Second
	// repairConfirmations is the number of extra comparisons that end a repair. Only an agent's digest reveals a row
	// group that the backup lacks. The agent sends such digests along with its first response, so they precede the
	// second.
	repairConfirmations = 2
)

// cacheRepair is the repair state of an account during one attach. The session lock guards it.
type cacheRepair struct {
	epoch uint64
	// restore is the last restore that the database had recorded at the attach.
	restore   int64
	isPending bool
	// hasLostRows is true if the fence has recorded a loss since the attach.
	hasLostRows bool
	// customResources lets expectsMissingRows recognize moved rows.
	customResources []*linkv1.CustomResource
	// hasOnlyOwnRows is true if the attach found no rows and no built-in account, and no row group has differed since.
	hasOnlyOwnRows bool
	// storedGroups lists the row groups that had rows after the attach. It is valid once hasStoredGroups is set.
	storedGroups    []*linkv1.Group
	hasStoredGroups bool
	// confirmations counts the extra comparisons since a row group last differed. confirmingGroup is the subject of
	// the one in progress, or zero.
	confirmations   int
	confirmingGroup cats.Group
}

// beginRepair creates the repair state of an attach that took effect. The caller holds the session lock.
func (sess *session) beginRepair(account string, result store.AttachResult) {
	epoch := sess.accounts.get(account).epoch
	if epoch == 0 || epoch != result.Epoch {
		return
	}
	r := &cacheRepair{epoch: epoch, restore: result.LastRestore, isPending: result.NeedsRepair,
		customResources: sess.service.cfg.Accounts.Declaration(account).GetCustomResources()}
	if sess.service.repairsCache() && sess.service.cfg.Accounts.BuiltIn().MayReplace(account) {
		sess.service.handovers.recordAttach(account, result)
	}
	sess.accounts.ensure(account).repair = r
	if sess.service.repairsCache() {
		sess.service.pending.repairs.Add(account)
	}
}

func (r *cacheRepair) needsAttach(restore int64) bool { return r.hasLostRows || r.restore < restore }

// isWaitingForRepair reports whether an account has lost rows and waits for its turn. The caller holds the
// session lock.
func (sess *session) isWaitingForRepair(account string) bool {
	r := sess.accounts.get(account).repair
	return r != nil && r.hasLostRows
}

func (s *Service) repairsCache() bool { return s.cfg.DatabaseMarks != nil && !s.cfg.IsPolling }

// takeSessionsToRepair returns the sessions with an account that was just attached, or whose repair is unfinished.
func (s *Service) takeSessionsToRepair() []*session {
	sessions := map[*session]bool{}
	for _, account := range s.pending.repairs.Take() {
		for _, d := range s.declarers.find(account) {
			sessions[d.session] = true
		}
	}
	return slices.Collect(maps.Keys(sessions))
}

// runRepairs starts and completes repairs until ctx is canceled.
func (s *Service) runRepairs(ctx context.Context) {
	if !s.repairsCache() {
		return
	}
	startedAt := map[string]time.Time{}
	var previousRestore int64
	for range wake.Every(ctx, repairInterval) {
		if err := s.losses.recordLosses(ctx); err != nil {
			s.cfg.Log.Debug("failed to record lost cache rows", "error", err)
		}

		restore := s.cfg.DatabaseMarks.LastRestore()
		sessions := s.takeSessionsToRepair()
		if restore != previousRestore {
			sessions = s.allSessions()
			previousRestore = restore
		}
		maps.DeleteFunc(startedAt, func(_ string, at time.Time) bool { return time.Since(at) > repairSlotTimeout })
		for _, sess := range sessions {
			for account, r := range sess.advanceRepairs(restore, startedAt) {
				delete(startedAt, account)
				if err := sess.completeRepair(ctx, account, r); err != nil {
					sess.log.Debug("failed to record a cache repair; will retry", "error", err)
					break
				}
			}
		}
	}
}

// advanceRepairs reattaches accounts whose attach predates a loss, and adds them to startedAt, which holds the
// bridge's active repairs. It returns the repairs that are ready to be recorded.
func (sess *session) advanceRepairs(restore int64, startedAt map[string]time.Time) (finished map[string]*cacheRepair) {
	finished = map[string]*cacheRepair{}
	sess.updateStateMachine(func(now time.Time) {
		for account, state := range sess.accounts {
			r := state.repair
			if r == nil {
				continue
			}
			if r.needsAttach(restore) || r.isPending {
				sess.service.pending.repairs.Add(account)
			}
			switch {
			case r.needsAttach(restore):
				if len(startedAt) < maxActiveRepairs {
					startedAt[account] = now
					sess.stateMachine.Fenced(now, account, r.epoch)
				}
			case r.isPending && sess.confirmRepair(now, account, r):
				finished[account] = r
			}
		}
	})
	return finished
}

// confirmRepair reports whether a repair has finished, and otherwise requests a confirmation that is due. The caller
// holds the session lock.
func (sess *session) confirmRepair(now time.Time, account string, r *cacheRepair) bool {
	state := sess.accounts.get(account)
	if r.confirmingGroup != (cats.Group{}) || !r.isInSync(state) {
		return false
	}
	if r.confirmations >= repairConfirmations {
		return true
	}
	for key := range state.rowGroups {
		if group := key.Value(); group.RelType == "" && state.canCompare(group) {
			r.confirmingGroup = group
			sess.stateMachine.RequestComparison(now, account, &linkv1.Group{Type: string(group.Type)})
			break
		}
	}
	return false
}

// isInSync reports whether every row group that the database or the agent has named matches the cluster. Applications
// are compared only after every kind was listed. An agent with list failures cannot compare all derived rows and links,
// so then only the kinds that it can list are required. The failures are reported on their own.
func (r *cacheRepair) isInSync(state accountState) bool {
	groups := state.rowGroups
	for key, matches := range groups {
		if !matches && state.canCompare(key.Value()) {
			return false
		}
	}
	for _, stored := range r.storedGroups {
		group := catslink.RowGroupFromProto(stored)
		if !groups.isInSync(group) && state.canCompare(group) {
			return false
		}
	}
	return r.hasStoredGroups && (state.hasListFailures() || groups.isInSync(cats.Group{Type: cats.Applications}))
}

// canCompare reports whether a repair can expect a comparison of a row group despite the account's list failures. A
// failure of every kind excuses no kind, because it is usually an outage.
func (a accountState) canCompare(group cats.Group) bool {
	if !a.hasListFailures() {
		return true
	}
	isDerived := group.RelType != "" || group.Type == cats.Applications || group.Type == cats.Clusters
	return !isDerived && !slices.ContainsFunc(a.health.listFailures, func(f *linkv1.ListFailure) bool {
		return group.Type.Equal(cats.Type(f.GetType()))
	})
}

func (sess *session) completeRepair(ctx context.Context, account string, r *cacheRepair) error {
	ctx, cancel := context.WithTimeout(ctx, repairWriteTimeout)
	defer cancel()
	fence := store.Fence{Account: account, HolderInstance: sess.InstanceID(), Epoch: r.epoch}
	if err := sess.service.cfg.Fences.CompleteRepair(ctx, fence, r.restore); err != nil {
		return err
	}
	sess.log.Info("cache repaired", "account", account)
	sess.mu.Lock()
	defer sess.mu.Unlock()
	r.isPending, r.storedGroups = false, nil
	return nil
}

// recordStoredGroups passes the result of link.ReadGroups to the account's repair. The caller holds the session lock.
func (sess *session) recordStoredGroups(act link.ReadGroups, groups []*linkv1.Group) {
	r := sess.accounts.get(act.Account).repair
	if r == nil || r.epoch != act.Epoch {
		return
	}
	r.hasOnlyOwnRows = len(groups) == 0 && !sess.service.cfg.Accounts.BuiltIn().MayReplace(act.Account)
	if r.isPending {
		r.storedGroups = groups
		r.hasStoredGroups = true
	}
}

// mayHavePolledRows reports whether a row group that has come into sync needs deletePolledRows. The periodic scan finds
// rows that appear later. The caller holds the session lock.
func (sess *session) mayHavePolledRows(account string) bool {
	r := sess.accounts.get(account).repair
	return r == nil || !r.hasOnlyOwnRows
}

// updateRepair applies a state machine event to the account's repair. The caller holds the session lock.
func (sess *session) updateRepair(n link.Note) {
	switch r := sess.accounts.get(n.Account).repair; {
	case r == nil:
	case n.What == link.NoteDetached, n.What == link.NoteWithdrawn:
		sess.accounts.ensure(n.Account).repair = nil
	case n.What == link.NoteAgreed && n.IsLoss && !r.isPending:
		sess.service.queueLoss(n)
	case n.What == link.NoteDiffers:
		if n.IsLoss && !r.isPending {
			sess.service.queueLoss(n)
		}
		r.hasOnlyOwnRows = false
		r.confirmations, r.confirmingGroup = 0, cats.Group{}
	case n.What == link.NoteChecked && catslink.RowGroupFromProto(n.Group) == r.confirmingGroup:
		r.confirmations, r.confirmingGroup = r.confirmations+1, cats.Group{}
	}
}
