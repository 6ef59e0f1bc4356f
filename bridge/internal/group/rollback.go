package group

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/shell"
)

// This file starts rollbacks, on request or when a rollout stops. A rollback has its own row in the journal, so that it
// is ordered, stopped and taken over like a rollout.

// maxRollbackCandidates limits the rollouts that are searched for the newest one that changed something.
const maxRollbackCandidates = 100

// rollbackRetryTimeout is how long the caller of a rollback waits for an unavailable database.
const rollbackRetryTimeout = time.Minute

// ErrNoRollout means that a group has no rollout that matches a request.
var ErrNoRollout = errors.New("no rollout")

// ErrCannotRollBack means that a rollback was rejected before it changed anything.
var ErrCannotRollBack = errors.New("nothing was changed")

// restorerOptions configures a Restorer.
type restorerOptions struct {
	Directory    *Directory
	Guard        *Guard
	Pool         *Pool
	Journal      *Journal
	DesiredState *DesiredState
	Supervisor   *Supervisor
	Statuses     *StatusReader
	HealthPolicy readiness.PolicyFunc
	Log          *slog.Logger
}

// Restorer runs the rollbacks of all groups.
type Restorer struct {
	restorerOptions

	jobs               *jobRunner
	rollbacksByOutcome *prometheus.CounterVec
}

// NewRestorer returns a Restorer. Call RunRollbacks to run the rollbacks that no caller waits for.
func NewRestorer(opts restorerOptions, metrics prometheus.Registerer) *Restorer {
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead", Subsystem: "bridge", Name: "group_rollbacks_total",
		Help: "Finished rollbacks, by outcome: complete, or incomplete (a resource was not restored).",
	}, []string{"outcome"})
	for _, outcome := range []rollback.State{rollback.Complete, rollback.Incomplete} {
		counter.WithLabelValues(string(outcome)) // Initialize to 0, so that the first increase is visible.
	}
	metrics.MustRegister(counter)
	return &Restorer{restorerOptions: opts, jobs: newJobRunner(), rollbacksByOutcome: counter}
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
}

// rollbackRequest describes a rollback to run or to wait for.
type rollbackRequest struct {
	RollbackOptions

	// isManual is true if a user requested the rollback. Only a manual rollback starts an ended rollback again.
	isManual bool
	progress Progress
	// onRecorded is called whenever the rollback is found running in the journal. It may be nil.
	onRecorded func()
}

// rollbackID returns the ID of a rollout's rollback in the journal. A rollout therefore has at most one rollback.
func rollbackID(rolloutID string) string {
	sum := sha256.Sum256([]byte(store.RollbackVerb + "/" + rolloutID))
	return hex.EncodeToString(sum[:16])
}

// RollbackCommand returns the CLI command that rolls back a rollout.
func RollbackCommand(group, rolloutID string) string {
	return "fairlead group rollback " + shell.Quote(group) + " " + rolloutID + " --yes"
}

// RollBack returns the members that a rollout changed to their previous state, and waits for the result. If ctx ends
// first, any bridge resumes the rollback.
func (rs *Restorer) RollBack(ctx context.Context, canView Visibility, group string,
	opts RollbackOptions) (RolloutStatus, error) {
	if !rs.Directory.IsComplete() {
		return RolloutStatus{}, fmt.Errorf("group %q: the bridge has not loaded all accounts yet", group)
	}
	if rs.Directory.findSpec(group) == nil {
		return RolloutStatus{}, fmt.Errorf("group %q: %w", group, ErrNoGroup)
	}
	target, err := rs.findRollbackTarget(ctx, canView, group, opts.RolloutID)
	if err != nil {
		return RolloutStatus{}, err
	}
	opts.RolloutID = target.row.ID
	switch freeze := rs.Guard.DescribeFreeze(group); {
	case freeze != "":
		return RolloutStatus{}, rejectRollback(target, "the group is "+freeze)
	case target.isRunning():
		return RolloutStatus{}, rejectRollback(target, fmt.Sprintf(
			`it is still running; stop it first with "fairlead group abort %s"`, shell.Quote(group)))
	case len(target.changedMembers()) == 0:
		return RolloutStatus{}, rejectRollback(target, "it did not change any cluster")
	}
	if opts.NoWait && !opts.DryRun {
		return rs.startRollback(ctx, target, opts)
	}
	earlier, err := rs.Journal.findRecord(ctx, rollbackID(target.row.ID))
	if err != nil {
		return RolloutStatus{}, err
	}
	report, err := rs.awaitRollback(ctx, rollbackRequest{RollbackOptions: opts, isManual: true})
	if err != nil {
		return RolloutStatus{}, err
	}
	if earlier != nil {
		report.MarkEarlierResults(earlier.summary.Rollback)
	}
	target.rollback = report
	return statusOf(target), nil
}

// rollBackIfStopped runs or awaits the automatic rollback of a rollout that has ended, and adds the result to the
// rollout's error. It returns an error only if the caller has disconnected and will resume the rollout.
func (c *coordinator) rollBackIfStopped(ctx context.Context, res executionResult) (executionResult, error) {
	if res.state.Outcome != rollout.Stopped || !c.rollsBackAutomatically() ||
		!slices.ContainsFunc(res.state.Members, func(m rollout.Member) bool { return m.Changed }) {
		return res, nil
	}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-deadlineMargin))
		defer cancel()
	}
	report, err := c.Restorer.rollBackAutomatically(ctx, c.id, Progress{Group: c.spec.Name, Send: c.onProgress})
	switch group := shell.Quote(c.spec.Name); {
	case errors.Is(ctx.Err(), context.Canceled) && c.resumable:
		return executionResult{}, ctx.Err()
	case err != nil:
		res.errorMessage += fmt.Sprintf("\nthe rollback has not finished (%s); a bridge will resume it; "+
			`see "fairlead group status %s --rollout %s"`, err, group, c.id)
	case !report.HasUndoneRollout():
		res.errorMessage += "\n" + report.Message() + "\n" + report.NextStep(RollbackCommand(c.spec.Name, c.id))
	default:
		res.errorMessage += "\n" + report.Message()
	}
	if c.skipLastWaveHealthCheck { // Only a plugin that sends single commands sets this field.
		res.errorMessage += fmt.Sprintf("\nearlier commands of this stage were not rolled back, such as the "+
			`delete of a recreated resource; see "fairlead group show %s", and upgrade the plugin to roll back `+
			"whole stages", shell.Quote(c.spec.Name))
	}
	return res, nil
}
