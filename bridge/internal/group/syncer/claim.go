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

// This file reserves an automatic sync for one bridge, and ends that reservation.

// claimTTL exceeds the timeouts of the two comparisons that precede a sync's rollout.
const claimTTL = 25 * time.Minute

// claim is what one automatic sync may apply. All objects have the same deployer, whom agents may impersonate.
type claim struct {
	rolloutID string
	deployer  delivery.Deployer
	// gaps is indexed by member and key.
	gaps map[string]map[string]delivery.Gap

	// skipReason is the first reason why the sync must not copy an application.
	skipReason string
	// isRecorded is true once the gaps have the result of the sync.
	isRecorded bool
}

// claimGaps reserves the next automatic sync of a group for this bridge. The claim has no gaps if none is due.
func (s *AutoSyncer) claimGaps(ctx context.Context, group string) (c claim, err error) {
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
		c = claim{}
		if r.Claim.RolloutID != "" || time.Now().Before(r.Claim.ExpiresAt) {
			return
		}

		c = a.selectGaps(r, ready, inUse)
		for account, gaps := range c.gaps {
			r.Claim = delivery.Claim{RolloutID: c.rolloutID, ExpiresAt: time.Now().Add(claimTTL)}
			for _, gap := range gaps {
				r.ClaimGap(account, gap)
			}
		}
	})
	return c, err
}

// selectGaps returns the gaps without an obstacle that belong to the deployer whose objects must be applied first.
func (a advisor) selectGaps(r *delivery.Record, members []call.Account, inUse map[string]bool) claim {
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
		return claim{}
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
	return claim{rolloutID: rand.Text(), deployer: r.Deployers[first.DeployerID], gaps: byMember}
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

// endAbandonedClaim ends a claim whose bridge has not recorded a result. It allows a retry unless the journal shows
// that the sync failed or was aborted.
func (s *AutoSyncer) endAbandonedClaim(ctx context.Context, group string, c delivery.Claim) error {
	r, err := s.Journal.FindRecord(ctx, c.RolloutID)
	if err != nil {
		return err
	}
	if !isAbandoned(c, r) {
		return nil
	}

	mayRetry := r == nil || r.State.Outcome.Succeeded() || journal.IsInterruptedSync(r.Row)
	if mayRetry {
		return s.endClaim(ctx, group, c.RolloutID, reasoncode.Interrupted, true)
	}
	code := cmp.Or(journal.StopRequest(r.Row.StopCode, r.Row.StopReason).ReasonCode, reasoncode.Failed)
	return s.endClaim(ctx, group, c.RolloutID, code, false)
}

// isAbandoned reports whether the bridge that made a claim has stopped working on it. r is the claim's rollout, or nil
// if that has not started.
func isAbandoned(c delivery.Claim, r *journal.Record) bool {
	switch {
	case r == nil:
		return !time.Now().Before(c.ExpiresAt)
	case r.Row.State == journal.StateInterrupted:
		return true
	case r.Row.State == string(rollout.Running):
		return false
	}
	return r.Row.HeartbeatAge >= claimTTL // The bridge compares the members again after the rollout.
}

// endClaim ends a claim if it is still the group's, and delays the next sync if some of its gaps have no result.
func (s *AutoSyncer) endClaim(ctx context.Context, group, rolloutID string, code reasoncode.Code, mayRetry bool) error {
	return s.Comparer.DesiredState.UpdateDeliveries(context.WithoutCancel(ctx), group, func(r *delivery.Record) {
		if r.Claim.RolloutID != rolloutID {
			return
		}
		hadGaps := r.EndClaim(code, mayRetry)
		if hadGaps {
			r.Claim.ExpiresAt = time.Now().Add(retryDelay)
		}
	})
}
