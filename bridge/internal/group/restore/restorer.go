package restore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
	"github.com/fairlead/fairlead/internal/shell"
)

// This file starts rollbacks, on request or when a rollout stops. A rollback has its own row in the journal, so that it
// is ordered, stopped and taken over like a rollout.

// rollbackRetryTimeout is how long the caller of a rollback waits for an unavailable database.
const rollbackRetryTimeout = time.Minute

// ErrCannotRollBack means that a rollback was rejected before it changed anything.
var ErrCannotRollBack = errors.New("nothing was changed")

// Options configures a Restorer.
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

// Restorer runs the rollbacks of all groups.
type Restorer struct {
	Options

	jobs                *job.Runner
	rollbacksByOutcome  *prometheus.CounterVec
	incompleteRollbacks *prometheus.GaugeVec
}

// New returns a Restorer. Call Run to run the rollbacks that no caller waits for.
func New(opts Options, metrics prometheus.Registerer) *Restorer {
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
	return &Restorer{Options: opts, jobs: job.NewRunner(), rollbacksByOutcome: counter, incompleteRollbacks: gauge}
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

	// isManual is true if a user requested the rollback. It then retries every member that is not restored.
	isManual bool
	// resumed is the set of waiting members to retry. It is nil unless an ended rollback resumes automatically.
	resumed  map[string]bool
	progress job.Progress
	// onRecorded is called whenever the rollback is found running in the journal. It may be nil.
	onRecorded func()
}

// RollBack returns the members that a rollout changed to their previous state, and waits for the result. If ctx ends
// first, any bridge resumes the rollback.
func (rs *Restorer) RollBack(ctx context.Context, visible registry.Visibility, group string,
	opts RollbackOptions) (rolloutstatus.Status, error) {
	if !rs.Directory.IsComplete() {
		return rolloutstatus.Status{}, fmt.Errorf("group %q: the bridge has not loaded all accounts yet", group)
	}
	if rs.Directory.FindSpec(group) == nil {
		return rolloutstatus.Status{}, fmt.Errorf("group %q: %w", group, registry.ErrNoGroup)
	}
	target, err := rs.findRollbackTarget(ctx, visible, group, opts.RolloutID)
	if err != nil {
		return rolloutstatus.Status{}, err
	}
	opts.RolloutID = target.Row.ID
	switch freeze := rs.Guard.DescribeFreeze(group); {
	case freeze != "":
		return rolloutstatus.Status{}, rejectRollback(target, "the group is "+freeze)
	case target.IsRunning():
		return rolloutstatus.Status{}, rejectRollback(target, fmt.Sprintf(
			`it is still running; stop it with "fairlead group abort %s", and wait for it to end with `+
				`"fairlead group status %[1]s --watch"`, shell.Quote(group)))
	case len(target.ChangedMembers()) == 0:
		return rolloutstatus.Status{}, rejectRollback(target, "it did not change any cluster")
	}
	for _, account := range target.ChangedMembers() {
		if opts.CanManage != nil && !opts.CanManage(account) {
			return rolloutstatus.Status{}, rejectRollback(target, fmt.Sprintf(
				"it changed the account %q, which you may not manage; ask an operator to roll it back", account))
		}
	}
	if opts.NoWait && !opts.DryRun {
		return rs.startRollback(ctx, target, opts)
	}
	earlier, err := rs.Journal.FindRecord(ctx, journal.RollbackID(target.Row.ID))
	if err != nil {
		return rolloutstatus.Status{}, err
	}
	report, err := rs.awaitRollback(ctx, rollbackRequest{RollbackOptions: opts, isManual: true})
	if err != nil {
		return rolloutstatus.Status{}, err
	}
	if earlier != nil {
		report.MarkEarlierResults(earlier.Summary.Rollback)
	}
	target.Rollback = report
	return rolloutstatus.FromRecord(target), nil
}
