package session

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/catslink"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file finds the rows that Clouddriver's polling wrote after an attach. A built-in account's last poll may still
// have been running, or an old Clouddriver may keep polling for a while.

// applicationChecksPerHandoverScan makes the bridge scan recently replaced accounts every 30 seconds, which is how
// often Clouddriver polls.
const applicationChecksPerHandoverScan = 3

// runPolledRowScans scans all accounts rarely, and recently replaced accounts often, until ctx is canceled.
func (s *Service) runPolledRowScans(ctx context.Context) {
	fullScans := time.NewTicker(s.cfg.CacheCheckInterval)
	defer fullScans.Stop()
	handoverScans := time.NewTicker(applicationChecksPerHandoverScan * s.cfg.ApplicationCheckInterval)
	defer handoverScans.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-fullScans.C:
			if s.isOrphanScanDue(time.Now()) {
				s.schedulePolledRowCleanup(ctx, s.allHolders())
			}
		case <-handoverScans.C:
			s.schedulePolledRowCleanup(ctx, s.recentHandoverHolders())
		}
	}
}

// recentHandoverHolders is like allHolders, for the accounts whose last poll may still be running.
func (s *Service) recentHandoverHolders() map[string]*session {
	holders := map[string]*session{}
	for _, account := range s.handovers.polledAccounts() {
		if sess := s.cachingSession(account); sess != nil {
			holders[account] = sess
		}
	}
	return holders
}

// schedulePolledRowCleanup schedules the deletion of the polled rows of some accounts.
func (s *Service) schedulePolledRowCleanup(ctx context.Context, holders map[string]*session) {
	if len(holders) == 0 {
		return
	}
	found, err := s.cfg.Cache.FindOrphanedRows(ctx, slices.Collect(maps.Keys(holders)))
	if err != nil {
		if ctx.Err() == nil {
			s.cfg.Log.Warn("failed to check for rows left by Clouddriver's polling; will retry", "error", err.Error())
		}
		return
	}
	for account, groups := range found {
		holders[account].schedulePolledRowDeletion(account, groups)
	}
}

// schedulePolledRowDeletion first compares a row group with the cluster, unless it is known to be in sync.
func (sess *session) schedulePolledRowDeletion(account string, groups []*linkv1.Group) {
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
