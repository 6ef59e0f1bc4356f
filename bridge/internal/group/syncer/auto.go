package syncer

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
)

const (
	checkInterval = 10 * time.Second
	// retryDelay follows a sync that ended without a result in some members.
	retryDelay = time.Minute
	// autoSyncTimeout allows for the comparisons before and after the longest rollout.
	autoSyncTimeout = 90 * time.Minute
	// maxAutoSyncs limits the groups that one bridge syncs at the same time.
	maxAutoSyncs = 4
	// maxAutoSyncMembers is the concurrency of each sync, unless its group sets one.
	maxAutoSyncMembers = 10
)

// AuditStore is the audit log. It is implemented by store.Store.
type AuditStore interface {
	AddAuditEntry(ctx context.Context, a store.AuditEntry) error
}

// AutoSyncer syncs the connected members that are behind in the groups that set syncOnConnect. It acts on the stored
// state instead of on connection events, so a sync that must wait survives a restart.
type AutoSyncer struct {
	*Syncer

	Monitor    *Monitor
	Audit      AuditStore
	BridgeName string
}

type fullVisibility struct{}

func (fullVisibility) IsLimited() bool { return false }

func (fullVisibility) Includes(string) bool { return true }

// Run updates the monitor's gauge and starts the syncs that are due, until ctx is done.
func (s *AutoSyncer) Run(ctx context.Context) error {
	var workers errgroup.Group
	workers.SetLimit(maxAutoSyncs)
	for backoff.Sleep(ctx, checkInterval) == nil {
		statuses, err := s.Monitor.Check(ctx, fullVisibility{})
		if err != nil { // The gauge keeps its value.
			s.Log.Debug("cannot check which members are behind", "error", err)
			continue
		}
		s.Monitor.setGauge(statuses)

		for group, status := range statuses {
			work := s.findWork(ctx, group, status)
			if work == nil {
				continue
			}
			workers.TryGo(func() error {
				err := work()
				if err != nil && ctx.Err() == nil {
					s.Log.Warn("an automatic sync failed", "group", group, "error", err)
				}
				return nil
			})
		}
	}
	return workers.Wait()
}

// findWork returns what the bridge must do for a group now, or nil.
func (s *AutoSyncer) findWork(ctx context.Context, group string, status GroupStatus) func() error {
	if status.claim.RolloutID != "" {
		return func() error { return s.endAbandonedClaim(ctx, group, status.claim) }
	}
	isDelayed := time.Now().Before(status.claim.ExpiresAt)
	if status.isDue && !isDelayed && s.isIdle(ctx, group) {
		return func() error { return s.syncGroup(ctx, group) }
	}
	return nil
}

// isIdle reports whether a group is known to accept a rollout, and to run none.
func (s *AutoSyncer) isIdle(ctx context.Context, group string) bool {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	running, err := s.Journal.RunningRollouts(ctx, group)
	return err == nil && len(running) == 0 && s.Monitor.guard.StopReason(ctx, group, nil, true).ReasonCode == ""
}

// syncGroup runs one sync as the user who deployed its objects, unless another bridge claims it first.
func (s *AutoSyncer) syncGroup(ctx context.Context, group string) error {
	ctx, cancel := context.WithTimeout(ctx, autoSyncTimeout)
	defer cancel()
	c, err := s.claimGaps(ctx, group)
	if err != nil || len(c.gaps) == 0 {
		return err
	}

	ctx = call.WithCaller(ctx, call.Caller{User: c.deployer.User, DisplayName: journal.AutoSyncActor,
		Access: c.deployer.PossibleAccess()[0], IsTeam: c.deployer.IsTeam})
	request := Request{Group: group, Accounts: slices.Sorted(maps.Keys(c.gaps)), claim: &c}
	hasStarted := false
	result, err := s.sync(ctx, fullVisibility{}, request, func(id string) {
		// Audit the sync before its first change, so that a crash cannot hide it. The journal has the result.
		hasStarted = true
		s.audit(ctx, request, id, "")
	})

	if !hasStarted {
		problem := findFirstProblem(result, err)
		s.audit(ctx, request, "", problem.Reason)
		code := reasoncode.NotStarted
		if problem.ReasonCode == reasoncode.NoMemberAvailable {
			code = problem.ReasonCode
		}
		return cmp.Or(err, s.endClaim(ctx, group, c.rolloutID, code, true))
	}
	if err != nil && !c.isRecorded {
		return err // Only the journal shows whether the sync may be retried, so endAbandonedClaim ends the claim.
	}
	return cmp.Or(err, s.endClaim(ctx, group, c.rolloutID, reasoncode.Interrupted, true))
}

// findFirstProblem returns the first problem of a sync, or the zero Problem.
func findFirstProblem(result Result, err error) rollout.Problem {
	if err != nil {
		return rollout.ProblemOf(err)
	}
	for _, a := range result.Accounts {
		for _, o := range a.OutOfSyncObjects {
			if o.ProblemCode != "" {
				return rollout.Problemf(o.ProblemCode, "%s: %s: %s", a.Account, formatKey(o.Key), o.ProblemCode)
			}
		}
	}
	return rollout.Problem{ReasonCode: result.ErrorCode, Reason: result.Error}
}

func (s *AutoSyncer) audit(ctx context.Context, r Request, rolloutID, failure string) {
	detail := fmt.Sprintf("deployer=%q accounts=%s", r.claim.deployer.User, strings.Join(r.Accounts, ","))
	if r.claim.skipReason != "" {
		detail = fmt.Sprintf("skipped=%q %s", r.claim.skipReason, detail)
	}
	entry := store.AuditEntry{Actor: journal.AutoSyncActor, Bridge: truncate.Text(s.BridgeName, 190),
		Action: "group.sync", Target: r.Group, Detail: truncate.Text(detail, 2048), Outcome: "ok",
		OutcomeCode: reasoncode.Succeeded, NoWait: true, RolloutID: rolloutID}
	if failure != "" {
		entry.Outcome = truncate.Text(failure, 1024)
		entry.OutcomeCode = reasoncode.Failed
	}

	s.Log.Info("audit", "actor", entry.Actor, "action", entry.Action, "target", entry.Target, "detail", entry.Detail,
		"outcome", entry.Outcome)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), journal.QueryTimeout)
	defer cancel()
	if err := s.Audit.AddAuditEntry(ctx, entry); err != nil {
		s.Log.Warn("failed to write to the audit trail; the entry is recorded only in this log", "action", entry.Action,
			"error", err)
	}
}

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
