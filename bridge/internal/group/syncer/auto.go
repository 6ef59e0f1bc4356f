package syncer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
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
	if status.lease.RolloutID != "" {
		return func() error { return s.endAbandonedLease(ctx, group, status.lease) }
	}
	isDelayed := time.Now().Before(status.lease.ExpiresAt)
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

// syncGroup runs one sync as the user who deployed its objects, unless another bridge acquires the lease first.
func (s *AutoSyncer) syncGroup(ctx context.Context, group string) error {
	ctx, cancel := context.WithTimeout(ctx, autoSyncTimeout)
	defer cancel()
	c, err := s.acquireLease(ctx, group)
	if err != nil || len(c.gaps) == 0 {
		return err
	}

	ctx = call.WithCaller(ctx, call.Caller{User: c.deployer.User, DisplayName: journal.AutoSyncActor,
		Access: c.deployer.PossibleAccess()[0], IsTeam: c.deployer.IsTeam})
	request := Request{Group: group, Accounts: slices.Sorted(maps.Keys(c.gaps)), lease: &c}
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
		return cmp.Or(err, s.endLease(ctx, group, c.rolloutID, code, true))
	}
	if err != nil && !c.isRecorded {
		return err // Only the journal shows whether the sync may be retried, so endAbandonedLease ends the lease.
	}
	return cmp.Or(err, s.endLease(ctx, group, c.rolloutID, reasoncode.Interrupted, true))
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
	detail := fmt.Sprintf("deployer=%q accounts=%s", r.lease.deployer.User, strings.Join(r.Accounts, ","))
	if r.lease.skipReason != "" {
		detail = fmt.Sprintf("skipped=%q %s", r.lease.skipReason, detail)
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
