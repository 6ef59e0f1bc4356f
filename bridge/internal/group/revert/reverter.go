package revert

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
	"github.com/fairlead/fairlead/internal/backoff"
)

// This file waits for the result of a rollback, and runs the rollback if it has no owner. A rollback has its own row in
// the journal, so that it is ordered, stopped and taken over like a rollout.

// rollbackRetryTimeout is how long the caller of a rollback waits for an unavailable database.
const rollbackRetryTimeout = time.Minute

// ErrCannotRollBack means that a rollback was rejected before it changed anything.
var ErrCannotRollBack = errors.New("nothing was changed")

// Options configures a Reverter.
type Options struct {
	Directory    *registry.Directory
	Guard        *registry.Guard
	Pool         *member.Pool
	Journal      *journal.Journal
	DesiredState *desired.State
	Supervisor   *supervise.Supervisor
	Statuses     *rolloutstatus.Reader
	HealthPolicy readiness.PolicyFunc
	Log          *slog.Logger
}

// Reverter runs the rollbacks of all groups.
type Reverter struct {
	Options

	jobs                *job.Runner
	rollbacksByOutcome  *prometheus.CounterVec
	incompleteRollbacks *prometheus.GaugeVec
}

// New returns a Reverter. Call Run to run the rollbacks that no caller waits for.
func New(opts Options, metrics prometheus.Registerer) *Reverter {
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead", Subsystem: "bridge", Name: "group_rollbacks_total",
		Help: "Finished rollbacks, by outcome: complete, or incomplete (a resource was not restored).",
	}, []string{"outcome"})
	for _, outcome := range []rollback.State{rollback.Complete, rollback.Incomplete} {
		counter.WithLabelValues(string(outcome)) // Initialize to 0, so that the first increase is visible.
	}
	gauge := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: "fairlead", Subsystem: "bridge", Name: "group_rollbacks_incomplete",
		Help: "Incomplete rollbacks of all bridges that are neither obsolete nor aborted, by state: " +
			"waiting (resumes automatically), or failed.",
	}, []string{"state"})
	gauge.WithLabelValues(waitingState)
	gauge.WithLabelValues(failedState)
	metrics.MustRegister(counter, gauge)
	return &Reverter{Options: opts, jobs: job.NewRunner(), rollbacksByOutcome: counter, incompleteRollbacks: gauge}
}

// RollbackOptions selects a rollout and how it is rolled back.
type RollbackOptions struct {
	// RolloutID is empty for the group's newest rollout that changed something.
	RolloutID string
	// DryRun only validates the changes with a server-side dry run.
	DryRun bool
	// AllowPartial rolls back the other members if the previous state of some members is missing.
	AllowPartial bool
	// NoWait returns as soon as the rollback is in the journal. A dry run ignores it.
	NoWait bool
	// CanManage reports whether the caller may change an account, which may have left the group. nil allows all.
	CanManage func(account string) bool
}

// rollbackRequest describes a rollback to run or to wait for.
type rollbackRequest struct {
	RollbackOptions

	// isManual is true if a user requested the rollback. It then retries every member that is not rolled back.
	isManual bool
	// resumed is the set of waiting members to retry. It is nil unless an ended rollback resumes automatically.
	resumed  map[string]bool
	progress job.Progress
	// onRecorded is called whenever the rollback is found running in the journal. It may be nil.
	onRecorded func()
}

// ErrDatabaseRestored means that no automatic rollback starts. A rollout that was running during a backup looks
// unfinished after the restore, even if it succeeded.
var ErrDatabaseRestored = errors.New(
	"not rolled back, because the database was restored after the rollout started; " +
		"roll back, or deploy the version that you want")

// RollBackAutomatically returns the result of the automatic rollback of a rollout that has stopped.
func (rv *Reverter) RollBackAutomatically(ctx context.Context, rolloutID string,
	progress job.Progress) (*rollback.Report, error) {
	return rv.awaitRollback(ctx,
		rollbackRequest{RollbackOptions: RollbackOptions{RolloutID: rolloutID}, progress: progress})
}

// awaitRollback returns the result of a rollout's rollback. It starts the rollback, takes it over if its owner has
// stopped, or waits for its owner.
func (rv *Reverter) awaitRollback(ctx context.Context, req rollbackRequest) (*rollback.Report, error) {
	lastSuccess := time.Now()
	for {
		report, err := rv.advanceRollback(ctx, &req)
		switch {
		case report != nil && err == nil:
			return report, nil
		case err == nil || errors.Is(err, journal.ErrTakenOver):
			lastSuccess = time.Now()
		case IsRejection(err) || req.DryRun:
			return nil, err
		case time.Since(lastSuccess) > rollbackRetryTimeout:
			return nil, err
		}

		if err := backoff.Sleep(ctx, member.RetryInterval); err != nil {
			return nil, err
		}
	}
}

// IsRejection reports whether an error means that the rollback must not run, so that a retry cannot succeed.
func IsRejection(err error) bool {
	return errors.Is(err, ErrCannotRollBack) || errors.Is(err, ErrDatabaseRestored)
}

// advanceRollback runs a rollback to its end. It returns no report if another owner is running the rollback.
func (rv *Reverter) advanceRollback(ctx context.Context, req *rollbackRequest) (*rollback.Report, error) {
	existing, err := rv.Journal.FindRecord(ctx, journal.RollbackID(req.RolloutID))
	if err != nil {
		return nil, err
	}
	if existing == nil {
		return rv.runRollback(ctx, req, nil)
	}

	report := existing.Summary.Rollback
	if report == nil {
		return nil, fmt.Errorf("the journal has no valid rollback of rollout %s; %w", req.RolloutID, ErrCannotRollBack)
	}
	if !existing.IsUnfinished() {
		isDone := report.CountMembers(rollback.MemberRestored) == len(report.Members)
		if req.isManual && !isDone {
			return rv.runRollback(ctx, req, existing) // Only a user retries a rollback that has ended.
		}
		return report, nil
	}

	if req.DryRun {
		return report, nil
	}
	if isAbandoned(existing) {
		return rv.runRollback(ctx, req, existing)
	}
	req.isManual = false // Return the result of the running rollback instead of starting it again.
	req.reportRecorded()
	req.reportProgress(report.Summary())
	return nil, nil
}

// isAbandoned reports whether the owner of an unfinished rollback has stopped.
func isAbandoned(r *journal.Record) bool {
	return r.Row.State == journal.StateInterrupted || r.Row.HeartbeatAge >= abandonedRollbackTimeout
}

// runRollback starts a rollback, or continues an existing one. It returns no report if the caller must start over.
func (rv *Reverter) runRollback(ctx context.Context, req *rollbackRequest,
	existing *journal.Record) (*rollback.Report, error) {
	target, err := rv.Journal.FindRecord(ctx, req.RolloutID)
	switch {
	case err != nil:
		return nil, err
	case target == nil:
		return nil, fmt.Errorf("rollout %s is no longer in the journal; %w", req.RolloutID, ErrCannotRollBack)
	case target.IsRunning():
		return nil, errors.New("the end of the rollout is not recorded in the database")
	}

	startsAutomatically := existing == nil && !req.isManual
	if startsAutomatically {
		restoredAt, err := rv.DesiredState.RestoredAt(ctx)
		if err != nil {
			return nil, err
		}
		if restoredAt >= target.Row.StartedAt {
			return nil, ErrDatabaseRestored
		}
	}

	run := rv.newRollbackRun(ctx, req, target, existing)
	ctx = call.WithCaller(ctx, run.detail.Caller)
	if err := run.loadPreviousStates(ctx); err != nil {
		return nil, err
	}
	if target.IsUnfinished() && !req.DryRun {
		// Start over after ending the rollout, because its owner may have changed more members just before it stopped.
		return nil, rv.Supervisor.EndAbandonedRollout(ctx, target)
	}
	return run.execute(ctx)
}

func (r *rollbackRequest) reportProgress(line string) {
	if r.progress.IsDue() {
		r.progress.Report(line)
	}
}

func (r *rollbackRequest) reportRecorded() {
	if r.onRecorded != nil {
		r.onRecorded()
	}
}
