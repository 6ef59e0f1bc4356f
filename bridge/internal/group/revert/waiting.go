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

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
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
	waitingState = "waiting"
	failedState  = "failed"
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
			_, hasWorker := active.LoadOrStore(id, true)
			if hasWorker {
				continue
			}
			workers.Go(func() error {
				defer active.Delete(id)
				err := rv.review(ctx, id)
				if err != nil && ctx.Err() == nil && !errors.Is(err, journal.ErrTakenOver) {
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
	if !rv.Directory.Accounts.IsComplete() {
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
		report := journal.DecodeRollback(row)
		if report == nil || rv.Directory.FindSpec(row.Group) == nil {
			continue
		}
		state := failedState
		if report.State == rollback.Running || report.CountWaiting() > 0 {
			state = waitingState
		}
		if report.NeedsAttention() {
			counts[state]++
		}
		isReviewDue := state == waitingState || includeFailed
		if report.State == rollback.Incomplete && isReviewDue {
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
	if err != nil || existing == nil {
		return err
	}
	report := existing.Summary.Rollback
	if existing.IsUnfinished() || !report.IsUnresolved {
		return nil // Someone has resumed, retried or aborted the rollback since the poll.
	}
	target, err := rv.Journal.FindRecord(ctx, id)
	if err != nil || target == nil {
		return err
	}

	ctx = call.WithCaller(ctx, existing.Detail.Caller)
	req := &rollbackRequest{RollbackOptions: RollbackOptions{RolloutID: id}, resumed: map[string]bool{}}
	r := rv.newRollbackRun(ctx, req, target, existing)
	input, err := r.readReviewInput(ctx)
	if err != nil {
		return err
	}
	hasChanged := r.revise(report, input)
	if hasChanged {
		rv.Log.Warn("incomplete rollback updated", "group", target.Row.Group, "rollout", id, "result", report.Message())
		return rv.Journal.ReviseReport(ctx, existing.Row, report)
	}

	for _, name := range input.available {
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

// reviewInput is the current state that decides whether to revise an incomplete rollback, together with
// rollbackRun.later.
type reviewInput struct {
	// available is the result of findAvailableMembers.
	available []string
	// otherRollbacks has the rollbacks that members need in addition to this one, by the ID of their rollout.
	otherRollbacks map[string]*rollback.Report
	// restoredAt is when the database was last restored, or 0.
	restoredAt int64
}

func (r *rollbackRun) readReviewInput(ctx context.Context) (input reviewInput, err error) {
	input.available = r.findAvailableMembers(ctx)

	var others []store.Rollout
	for _, m := range r.existing.Summary.Rollback.Members {
		if m.OtherRolloutID != "" {
			others = append(others, store.Rollout{ID: m.OtherRolloutID, StartedWaveCount: 1})
		}
	}
	input.otherRollbacks, err = r.Journal.FindRollbacks(ctx, others)
	err = errors.Join(err, r.loadLaterChanges(ctx, input.available...))
	if err != nil {
		return input, err
	}

	// Read this last, because the agent of an available member may have revealed a database restore.
	input.restoredAt, err = r.DesiredState.RestoredAt(ctx)
	return input, err
}

// revise updates the members whose result has changed without another attempt, and reports whether there are any.
func (r *rollbackRun) revise(report *rollback.Report, input reviewInput) (hasChanged bool) {
	if row := r.existing.Row; row.StopCode == reasoncode.Aborted { // The abort arrived just before the last save.
		report.Abort(row.StopReason)
		return true
	}
	for i := range report.Members {
		isRevised := r.reviseMember(&report.Members[i], report.WaitLimit, input)
		if isRevised {
			hasChanged = true
		}
	}
	report.Finish()
	return hasChanged
}

// reviseMember applies the first rule that matches an unresolved member, and reports whether there was one.
func (r *rollbackRun) reviseMember(m *rollback.MemberResult, waitLimit time.Duration, input reviewInput) bool {
	if !m.IsUnresolved() {
		return false
	}

	// The member only needed the rollback of another rollout, which has now succeeded there.
	other := input.otherRollbacks[m.OtherRolloutID].FindMember(m.Name)
	if other.IsRestored() && !other.NeedsOtherRollback {
		copyState(m, other)
		m.NeedsOtherRollback = false
		m.OtherRolloutID = ""
		return true
	}

	if replacement := r.later.ReplacedBy(m.Name); replacement != nil {
		m.EndWait(reasoncode.Superseded, describeReplacement(replacement)+" has replaced the change")
		m.IsObsolete = true
		return true
	}

	if m.IsWaiting && r.existing.Row.Age > waitLimit {
		m.EndWait(reasoncode.Timeout, fmt.Sprintf("%s; stopped waiting after %.0f hours",
			cmp.Or(m.Reason, "the agent is not connected"), rollback.WaitTimeout.Hours()))
		return true
	}

	predatesRestore := input.restoredAt > 0 && r.requestedAt().UnixMilli() <= input.restoredAt
	if m.IsWaiting && predatesRestore {
		m.EndWait(reasoncode.DatabaseRestored,
			"the database was restored, so the release may have been deployed again; stopped waiting")
		return true
	}

	if m.AwaitsRollout && !r.later.IsBusy(m.Name) && !slices.Contains(input.available, m.Name) {
		m.AwaitsRollout = false
		m.ReasonCode = reasoncode.Unreachable
		m.Reason = "the newer rollout has ended; waiting for the cluster"
		return true
	}
	return false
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
		if !r.isAttemptDue(m) || !r.probe(ctx, m) {
			return
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		names = append(names, name)
	})
	return names
}

// isAttemptDue reports whether a waiting member has had its delay, is connected and is not frozen.
func (r *rollbackRun) isAttemptDue(m rollback.MemberResult) bool {
	if !m.IsWaiting || r.existing.Row.HeartbeatAge < m.ResumeDelay() {
		return false
	}
	if len(r.Pool.AgentProcessIDs(m.Name)) == 0 {
		return false
	}
	return r.Guard.DescribeFreeze(r.target.Row.Group) == "" && r.Guard.DescribeFreeze(m.Name) == ""
}

// probe reports whether a member responds, and is not only waiting for a late change. It adds nothing to the history.
func (r *rollbackRun) probe(ctx context.Context, m rollback.MemberResult) bool {
	ctx, cancel := context.WithTimeout(ctx, member.ReadTimeout)
	defer cancel()
	changes, _, err := r.loadChanges(ctx, m.Name)
	awaitsChange := m.LateChangeKey != "" && r.rowAge() < m.LateChangeLimit
	i := slices.IndexFunc(changes, func(c rollback.Change) bool {
		if awaitsChange && c.PlanKey != m.LateChangeKey {
			return false
		}
		return c.Ref.Name != ""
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
