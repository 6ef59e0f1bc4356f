package syncer

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file acquires and ends the lease that lets one bridge run an automatic sync.

// syncLeaseTTL exceeds the timeouts of the two comparisons that precede a sync's rollout.
const syncLeaseTTL = 25 * time.Minute

// leasedSync is what one automatic sync may apply. All objects have the same deployer, whom agents may impersonate.
type leasedSync struct {
	rolloutID string
	deployer  delivery.Deployer
	// gaps is indexed by member and key.
	gaps map[string]map[string]delivery.Gap

	// skipReason is the first reason why the sync must not copy an application.
	skipReason string
	// isRecorded is true once the gaps have the result of the sync.
	isRecorded bool
}

// acquireLease leases the next automatic sync of a group for this bridge. The result has no gaps if none is due.
func (s *AutoSyncer) acquireLease(ctx context.Context, group string) (c leasedSync, err error) {
	spec, _, err := s.Directory.RequireMembers(group, nil)
	if err != nil {
		return c, err
	}
	objects, err := s.Comparer.LoadDeployedObjects(ctx, fullVisibility{}, spec)
	if err != nil {
		return c, err
	}
	restoredAt, err := s.Comparer.DesiredState.RestoredAt(ctx)
	if err != nil {
		return c, err
	}

	inUse := keysOf(objects)
	a := s.Monitor.newAdvisor(spec, restoredAt)
	ready := slices.DeleteFunc(s.Directory.Members(spec), func(account call.Account) bool {
		return a.findDelay(account).Code != ""
	})
	a.connected() // The update must not wait for the locks of other packages.

	err = s.Comparer.DesiredState.UpdateDeliveries(ctx, group, func(r *delivery.Record) {
		// The update can run again, with another record.
		clear(a.hasRecipient)
		c = leasedSync{}
		if r.Lease.RolloutID != "" || time.Now().Before(r.Lease.ExpiresAt) {
			return
		}

		c = a.selectGaps(r, ready, inUse)
		for account, gaps := range c.gaps {
			r.Lease = delivery.SyncLease{RolloutID: c.rolloutID, ExpiresAt: time.Now().Add(syncLeaseTTL)}
			for _, gap := range gaps {
				r.LeaseGap(account, gap)
			}
		}
	})
	return c, err
}

// selectGaps returns the gaps without an obstacle that belong to the deployer whose objects must be applied first.
func (a advisor) selectGaps(r *delivery.Record, members []call.Account, inUse map[string]bool) leasedSync {
	byMember := map[string]map[string]delivery.Gap{}
	byKey := map[string]delivery.Gap{}
	for _, account := range members {
		gaps := map[string]delivery.Gap{}
		for _, gap := range r.Gaps(desired.ClusterOf(account), inUse) {
			if a.findObstacle(r, account, gap).Code == "" {
				gaps[gap.Key] = gap
				byKey[gap.Key] = gap
			}
		}
		byMember[account.Declaration.GetName()] = gaps
	}
	if len(byKey) == 0 {
		return leasedSync{}
	}

	first := slices.MinFunc(slices.Collect(maps.Values(byKey)), func(x, y delivery.Gap) int {
		return cmp.Or(applyRank(x)-applyRank(y), cmp.Compare(x.DeployedAt, y.DeployedAt))
	})
	for name, gaps := range byMember {
		maps.DeleteFunc(gaps, func(_ string, gap delivery.Gap) bool { return gap.DeployerID != first.DeployerID })
		if len(gaps) == 0 {
			delete(byMember, name)
		}
	}
	return leasedSync{rolloutID: rand.Text(), deployer: r.Deployers[first.DeployerID], gaps: byMember}
}

// applyRank is lower for an object that others may need.
func applyRank(gap delivery.Gap) int {
	ref := history.RefOf(gap.Key)
	switch {
	case ref.HasKind("namespace", "customResourceDefinition"):
		return 0
	case ref.HasKind("configMap", "secret", "serviceAccount"):
		return 1
	}
	return 2
}

// endAbandonedLease ends a lease whose bridge has not recorded a result. It allows a retry unless the journal shows
// that the sync failed or was aborted.
func (s *AutoSyncer) endAbandonedLease(ctx context.Context, group string, c delivery.SyncLease) error {
	r, err := s.Journal.FindRecord(ctx, c.RolloutID)
	if err != nil {
		return err
	}
	if !isAbandoned(c, r) {
		return nil
	}

	mayRetry := r == nil || r.State.Outcome.Succeeded() || journal.IsInterruptedSync(r.Row)
	if mayRetry {
		return s.endLease(ctx, group, c.RolloutID, reasoncode.Interrupted, true)
	}
	code := cmp.Or(journal.StopRequest(r.Row.StopCode, r.Row.StopReason).ReasonCode, reasoncode.Failed)
	return s.endLease(ctx, group, c.RolloutID, code, false)
}

// isAbandoned reports whether the bridge that acquired a lease has stopped working on it. r is the lease's rollout, or
// nil if that has not started.
func isAbandoned(c delivery.SyncLease, r *journal.Record) bool {
	switch {
	case r == nil:
		return !time.Now().Before(c.ExpiresAt)
	case r.Row.State == journal.StateInterrupted:
		return true
	case r.Row.State == string(rollout.Running):
		return false
	}
	return r.Row.HeartbeatAge >= syncLeaseTTL // The bridge compares the members again after the rollout.
}

// endLease ends a lease if it is still the group's, and delays the next sync if some of its gaps have no result.
func (s *AutoSyncer) endLease(ctx context.Context, group, rolloutID string, code reasoncode.Code, mayRetry bool) error {
	return s.Comparer.DesiredState.UpdateDeliveries(context.WithoutCancel(ctx), group, func(r *delivery.Record) {
		if r.Lease.RolloutID != rolloutID {
			return
		}
		hadGaps := r.EndLease(code, mayRetry)
		if hadGaps {
			r.Lease.ExpiresAt = time.Now().Add(retryDelay)
		}
	})
}
