package group

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/shell"
)

// This file starts rollbacks, on request or when a rollout stops. A rollback has its own row in the journal, so that it
// is ordered, stopped and taken over like a rollout.

const (
	// maxRollbackCandidates limits the rollouts that are searched for the newest one that changed something.
	maxRollbackCandidates = 100
	// rollbackRetryTimeout is how long the caller of a rollback waits for an unavailable database.
	rollbackRetryTimeout = time.Minute
)

var (
	// ErrNoRollout means that a group has no rollout that matches a request.
	ErrNoRollout = errors.New("no rollout")
	// ErrCannotRollBack means that a rollback was rejected before it changed anything.
	ErrCannotRollBack = errors.New("nothing was changed")
)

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
	// onProgress and onRecorded may be nil. onRecorded is called whenever the rollback is found running in the journal.
	onProgress func(line string)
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
func (g *Groups) RollBack(ctx context.Context, group string, opts RollbackOptions) (RolloutStatus, error) {
	if !g.Accounts.IsComplete() {
		return RolloutStatus{}, fmt.Errorf("group %q: the bridge has not loaded all accounts yet", group)
	}
	if g.findSpec(group) == nil {
		return RolloutStatus{}, fmt.Errorf("group %q: %w", group, ErrNoGroup)
	}
	target, err := g.findRollbackTarget(ctx, group, opts.RolloutID)
	if err != nil {
		return RolloutStatus{}, err
	}
	opts.RolloutID = target.row.ID
	switch freeze := g.DescribeFreeze(group); {
	case freeze != "":
		return RolloutStatus{}, target.rejectRollback("the group is " + freeze)
	case target.isRunning():
		return RolloutStatus{}, target.rejectRollback(fmt.Sprintf(
			`it is still running; stop it first with "fairlead group abort %s"`, shell.Quote(group)))
	case len(target.changedMembers()) == 0:
		return RolloutStatus{}, target.rejectRollback("it did not change any cluster")
	}
	if opts.NoWait && !opts.DryRun {
		return g.startRollback(ctx, target, opts)
	}
	earlier, err := g.findRecord(ctx, rollbackID(target.row.ID))
	if err != nil {
		return RolloutStatus{}, err
	}
	report, err := g.awaitRollback(ctx, rollbackRequest{RollbackOptions: opts, isManual: true})
	if err != nil {
		return RolloutStatus{}, err
	}
	if earlier != nil {
		report.MarkEarlierResults(earlier.summary.Rollback)
	}
	target.rollback = report
	return target.status(), nil
}

// rollBackIfStopped runs or awaits the automatic rollback of a rollout that has ended, and adds the result to the
// rollout's error. It returns an error only if the caller has disconnected and will resume the rollout.
func (e *execution) rollBackIfStopped(ctx context.Context, res executionResult) (executionResult, error) {
	if res.state.Outcome != rollout.Stopped || !e.rollsBackAutomatically() ||
		!slices.ContainsFunc(res.state.Members, func(m rollout.Member) bool { return m.Changed }) {
		return res, nil
	}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-deadlineMargin))
		defer cancel()
	}
	report, err := e.groups.awaitRollback(ctx, rollbackRequest{RollbackOptions: RollbackOptions{RolloutID: e.id},
		onProgress: func(line string) { e.reportProgressLine("group " + e.spec.Name + ": " + line) }})
	switch group := shell.Quote(e.spec.Name); {
	case errors.Is(ctx.Err(), context.Canceled) && e.resumable:
		return executionResult{}, ctx.Err()
	case err != nil:
		res.errorMessage += fmt.Sprintf("\nthe rollback has not finished (%s); a bridge will resume it; "+
			`see "fairlead group status %s --rollout %s"`, err, group, e.id)
	case !report.HasUndoneRollout():
		res.errorMessage += "\n" + report.Message() + "\n" + report.NextStep(RollbackCommand(e.spec.Name, e.id))
	default:
		res.errorMessage += "\n" + report.Message()
	}
	if e.skipLastWaveHealthCheck { // Only a plugin that sends single commands sets this field.
		res.errorMessage += fmt.Sprintf("\nearlier commands of this stage were not rolled back, such as the "+
			`delete of a recreated resource; see "fairlead group show %s", and upgrade the plugin to roll back `+
			"whole stages", shell.Quote(e.spec.Name))
	}
	return res, nil
}
