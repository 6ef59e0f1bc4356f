package syncer

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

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
	inUse, a := map[string]bool{}, s.Monitor.newAdvisor(spec, restoredAt)
	for _, o := range objects {
		inUse[o.Key] = true
	}
	ready := slices.DeleteFunc(s.Directory.Members(spec), func(account call.Account) bool {
		return a.findDelay(account).Code != ""
	})
	a.connected() // The update must not wait for the locks of other packages.
	err = s.Comparer.DesiredState.UpdateDeliveries(ctx, group, func(r *delivery.Record) {
		clear(a.hasPeer)
		if c = (claim{}); r.Claim.RolloutID != "" || time.Now().Before(r.Claim.ExpiresAt) {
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

// endAbandonedClaim ends a claim whose bridge has not recorded a result. It allows a retry unless the journal shows
// that the sync failed or was aborted.
func (s *AutoSyncer) endAbandonedClaim(ctx context.Context, group string, c delivery.Claim) error {
	r, err := s.Journal.FindRecord(ctx, c.RolloutID)
	switch {
	case err != nil:
		return err
	case r == nil && time.Now().Before(c.ExpiresAt):
		return nil
	case r != nil && r.Row.State != journal.StateInterrupted &&
		(r.Row.State == string(rollout.Running) || r.Row.HeartbeatAge < claimTTL): // The bridge may still be working.
		return nil
	case r == nil || r.State.Outcome.Succeeded() || journal.IsInterruptedSync(r.Row):
		return s.endClaim(ctx, group, c.RolloutID, reasoncode.Interrupted, true)
	}
	return s.endClaim(ctx, group, c.RolloutID,
		cmp.Or(journal.StopRequest(r.Row.StopCode, r.Row.StopReason).ReasonCode, reasoncode.Failed), false)
}

func (s *AutoSyncer) endClaim(ctx context.Context, group, rolloutID string, code reasoncode.Code, mayRetry bool) error {
	return s.Comparer.DesiredState.UpdateDeliveries(context.WithoutCancel(ctx), group, func(r *delivery.Record) {
		if r.Claim.RolloutID == rolloutID && r.EndClaim(code, mayRetry) {
			r.Claim.ExpiresAt = time.Now().Add(retryDelay)
		}
	})
}

// selectGaps returns the gaps without an obstacle that belong to the deployer whose objects must be applied first.
func (a advisor) selectGaps(r *delivery.Record, members []call.Account, inUse map[string]bool) claim {
	c, byKey := claim{rolloutID: rand.Text(), gaps: map[string]map[string]delivery.Gap{}}, map[string]delivery.Gap{}
	for _, account := range members {
		gaps := map[string]delivery.Gap{}
		for _, gap := range r.Gaps(desired.ClusterOf(account), inUse) {
			if a.findObstacle(r, account, gap).Code == "" {
				gaps[gap.Key], byKey[gap.Key] = gap, gap
			}
		}
		c.gaps[account.Declaration.GetName()] = gaps
	}
	if len(byKey) == 0 {
		return claim{}
	}
	rank := func(gap delivery.Gap) int {
		ref := desired.RefOf(gap.Key)
		return slices.Index([]bool{ref.HasKind("namespace", "customResourceDefinition"),
			ref.HasKind("configMap", "secret", "serviceAccount"), true}, true)
	}
	id := slices.MinFunc(slices.Collect(maps.Values(byKey)), func(x, y delivery.Gap) int {
		return cmp.Or(rank(x)-rank(y), cmp.Compare(x.DeployedAt, y.DeployedAt))
	}).DeployerID
	c.deployer = r.Deployers[id]
	maps.DeleteFunc(c.gaps, func(_ string, gaps map[string]delivery.Gap) bool {
		maps.DeleteFunc(gaps, func(_ string, gap delivery.Gap) bool { return gap.DeployerID != id })
		return len(gaps) == 0
	})
	return c
}
