package revert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/wake"
)

// This file resumes incomplete rollbacks. A waiting rollback has ended, so it has no owner and blocks no rollout. Each
// write of its row replaces the owner that was read, so only one of a resume, a retry and an abort takes effect.

const (
	// waitingPollInterval is how often a bridge checks whether a waiting rollback can be resumed.
	waitingPollInterval = 5 * time.Second
	// failedPollDivisor reduces that rate for a failed rollback, which can only become obsolete.
	failedPollDivisor = 6
	// waitingState and failedState are the label values of the gauge of incomplete rollbacks.
	waitingState, failedState = "waiting", "failed"
)

// watchUnresolved counts and reviews the unresolved rollbacks of all bridges, until ctx is done.
func (rv *Reverter) watchUnresolved(ctx context.Context) error {
	var workers errgroup.Group
	workers.SetLimit(job.MaxJobs)
	var active sync.Map // The keys are the IDs of the rollouts that have a worker.
	polls := 0
	for range wake.Every(ctx, waitingPollInterval) {
		polls++
		for _, id := range rv.pollUnresolved(ctx, polls%failedPollDivisor == 0) {
			if _, found := active.LoadOrStore(id, true); found {
				continue
			}
			workers.Go(func() error {
				defer active.Delete(id)
				if err := rv.review(ctx, id); err != nil && ctx.Err() == nil && !errors.Is(err, journal.ErrTakenOver) {
					rv.Log.Warn("cannot resume a rollback", "rollout", id, "error", err.Error())
					_ = backoff.Sleep(ctx, rollbackRetryTimeout) // The error may be permanent.
				}
				return nil
			})
		}
	}
	return workers.Wait()
}

// pollUnresolved updates the gauge, and returns the IDs of the rollouts to review. After an error, the gauge stays.
func (rv *Reverter) pollUnresolved(ctx context.Context, includeFailed bool) (ids []string) {
	if !rv.Directory.IsComplete() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := rv.Journal.UnresolvedRollbacks(ctx)
	if err != nil {
		rv.Log.Debug("failed to look for incomplete rollbacks", "error", err.Error())
		return nil
	}
	counts := map[string]float64{waitingState: 0, failedState: 0}
	for _, row := range rows {
		report, state := journal.DecodeRollback(row), failedState
		if report == nil || rv.Directory.FindSpec(row.Group) == nil {
			continue
		}
		if report.State == rollback.Running || report.CountWaiting() > 0 {
			state = waitingState
		}
		if report.NeedsAttention() {
			counts[state]++
		}
		if report.State == rollback.Incomplete && (state == waitingState || includeFailed) {
			ids = append(ids, report.RolloutID)
		}
	}
	for state, count := range counts {
		rv.incompleteRollbacks.WithLabelValues(state).Set(count)
	}
	return ids
}

// review records which members of a rollback are obsolete or have waited too long, or else resumes the available ones.
func (rv *Reverter) review(ctx context.Context, id string) error {
	existing, err := rv.Journal.FindRecord(ctx, journal.RollbackID(id))
	if err != nil || existing == nil || existing.IsUnfinished() || !existing.Summary.Rollback.IsUnresolved {
		return err
	}
	target, err := rv.Journal.FindRecord(ctx, id)
	if err != nil || target == nil {
		return err
	}
	ctx = call.WithCaller(ctx, existing.Detail.Caller)
	req := &rollbackRequest{RollbackOptions: RollbackOptions{RolloutID: id}, resumed: map[string]bool{}}
	r := rv.newRollbackRun(ctx, req, target, existing)
	available := r.findAvailableMembers(ctx)
	report := existing.Summary.Rollback
	var others []store.Rollout // The rollouts whose rollback a member needs in addition to this one.
	for _, m := range report.Members {
		if m.OtherRolloutID != "" {
			others = append(others, store.Rollout{ID: m.OtherRolloutID, StartedWaveCount: 1})
		}
	}
	otherRollbacks, err := rv.Journal.FindRollbacks(ctx, others)
	if err = errors.Join(err, r.loadLaterChanges(ctx, available...)); err != nil {
		return err
	}
	// Read this last, because the agent of an available member may have revealed a database restore.
	restoredAt, err := rv.DesiredState.RestoredAt(ctx)
	if err != nil {
		return err
	}
	if r.revise(report, otherRollbacks, available, restoredAt) {
		rv.Log.Warn("incomplete rollback updated", "group", target.Row.Group, "rollout", id, "result", report.Message())
		return rv.Journal.ReviseReport(ctx, existing.Row, report)
	}
	for _, name := range available {
		if !r.later.IsBusy(name) {
			req.resumed[name] = true
		}
	}
	if len(req.resumed) == 0 {
		return nil
	}
	run := rv.newRollbackRun(ctx, req, target, existing)
	if err := run.loadPreviousStates(ctx); err != nil {
		return err
	}
	_, err = run.execute(ctx)
	return err
}

// revise updates the members whose result has changed without another attempt, and reports whether there are any.
func (r *rollbackRun) revise(report *rollback.Report, otherRollbacks map[string]*rollback.Report, available []string,
	restoredAt int64) (hasChanged bool) {
	if row := r.existing.Row; row.StopCode == reasoncode.Aborted { // The abort arrived just before the last save.
		report.Abort(row.StopReason)
		return true
	}
	for i := range report.Members {
		m := &report.Members[i]
		switch other := otherRollbacks[m.OtherRolloutID].FindMember(m.Name); {
		case !m.IsUnresolved():
		case other.IsRestored() && !other.NeedsOtherRollback:
			m.State, m.ReasonCode, m.Reason = other.State, other.ReasonCode, other.Reason
			m.NeedsOtherRollback, m.OtherRolloutID, hasChanged = false, "", true
		case r.later.ReplacedBy(m.Name) != nil:
			m.EndWait(reasoncode.Superseded, describeReplacement(r.later.ReplacedBy(m.Name))+" has replaced the change")
			m.IsObsolete, hasChanged = true, true
		case m.IsWaiting && r.existing.Row.Age > report.WaitLimit:
			m.EndWait(reasoncode.Timeout, fmt.Sprintf("%s; stopped waiting after %.0f hours",
				cmp.Or(m.Reason, "the agent is not connected"), rollback.WaitTimeout.Hours()))
			hasChanged = true
		case m.IsWaiting && restoredAt > 0 && r.requestedAt().UnixMilli() <= restoredAt:
			m.EndWait(reasoncode.DatabaseRestored,
				"the database was restored, so the release may have been deployed again; stopped waiting")
			hasChanged = true
		case m.AwaitsRollout && !r.later.IsBusy(m.Name) && !slices.Contains(available, m.Name):
			m.AwaitsRollout, hasChanged = false, true
			m.ReasonCode, m.Reason = reasoncode.Unreachable, "the newer rollout has ended; waiting for the cluster"
		}
	}
	report.Finish()
	return hasChanged
}

func describeReplacement(s *history.Source) string {
	if s.Group == "" {
		return "a direct deploy (operation " + s.ID + ")"
	}
	return "the newer rollout " + s.ID
}

// findAvailableMembers returns the waiting members in which another attempt is due and can make progress.
func (r *rollbackRun) findAvailableMembers(ctx context.Context) (names []string) {
	member.ForEach(r.target.ChangedMembers(), func(i int, name string) {
		m := r.report.Members[i]
		if m.IsWaiting && r.existing.Row.HeartbeatAge >= m.ResumeDelay() && len(r.Pool.AgentProcessIDs(name)) > 0 &&
			r.Guard.DescribeFreeze(r.target.Row.Group)+r.Guard.DescribeFreeze(name) == "" && r.probe(ctx, m) {
			r.mu.Lock()
			defer r.mu.Unlock()
			names = append(names, name)
		}
	})
	return names
}

// probe reports whether a member responds, and is not only waiting for a late change. It adds nothing to the history.
func (r *rollbackRun) probe(ctx context.Context, m rollback.MemberResult) bool {
	ctx, cancel := context.WithTimeout(ctx, member.ReadTimeout)
	defer cancel()
	changes, _, err := r.loadChanges(ctx, m.Name)
	awaitsChange := m.LateChangeKey != "" && r.rowAge() < m.LateChangeLimit
	i := slices.IndexFunc(changes, func(c rollback.Change) bool {
		return c.Ref.Name != "" && (!awaitsChange || c.PlanKey == m.LateChangeKey)
	})
	if i < 0 {
		return err == nil
	}
	client := r.Pool.RollbackClient(r.target.Row.Group).ForPolling().WithRepeatedReads().
		InVersionOf(changes[i].Stored())
	live, result := client.GetObject(ctx, m.Name, member.NewGet(changes[i].Ref))
	if !result.OK() {
		return !result.IsTemporary()
	}
	return !awaitsChange || !changes[i].MayArriveLate(live)
}
