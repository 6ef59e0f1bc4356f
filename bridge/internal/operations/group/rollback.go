package group

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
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
}

// rollbackRequest describes a rollback to run or to wait for.
type rollbackRequest struct {
	RollbackOptions

	// isManual is true if a user requested the rollback. Only a manual rollback starts an ended rollback again.
	isManual bool
	// onProgress may be nil.
	onProgress func(line string)
}

// rollbackID returns the ID of a rollout's rollback in the journal. A rollout therefore has at most one rollback.
func rollbackID(rolloutID string) string {
	sum := sha256.Sum256([]byte(store.RollbackVerb + "/" + rolloutID))
	return hex.EncodeToString(sum[:16])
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
	report, err := g.awaitRollback(ctx, rollbackRequest{RollbackOptions: opts, isManual: true})
	if err != nil {
		return RolloutStatus{}, err
	}
	target.rollback = report
	return target.status(), nil
}

func (r *journalRecord) rejectRollback(reason string) error {
	return fmt.Errorf("cannot roll back rollout %s (%s %s): %s; %w", r.row.ID, r.row.Verb, r.row.Target, reason,
		ErrCannotRollBack)
}

// isRunning reports whether the rollout's owner may still change members.
func (r *journalRecord) isRunning() bool {
	return r.row.State == string(rollout.Running) && r.row.HeartbeatAge < rollout.OwnerHeartbeatTimeout
}

// changedMembers returns the members that have, or may have, at least a part of the rollout's change.
func (r *journalRecord) changedMembers() (names []string) {
	for _, m := range r.state.Members {
		if m.Changed {
			names = append(names, m.Name)
		}
	}
	return names
}

// changedAnything reports whether the rollout may have changed an object. A repeated deploy changes none.
func (r *journalRecord) changedAnything() bool {
	return slices.ContainsFunc(r.changedMembers(), func(name string) bool {
		return r.detail.Members[name] == nil || !r.detail.Members[name].LeftUnchanged
	})
}

// findRollbackTarget returns the rollout with the given ID, or else the group's newest rollout that changed something.
// That rollout may already be rolled back, so that repeating a rollback never goes further back.
func (g *Groups) findRollbackTarget(ctx context.Context, group, id string) (*journalRecord, error) {
	if id != "" {
		r, err := g.findRecord(ctx, id)
		if err == nil && (r == nil || r.row.Group != group || r.row.Verb == store.RollbackVerb) {
			err = fmt.Errorf("group %q has %w %q; rollouts expire after 7 days", group, ErrNoRollout, id)
		}
		return r, err
	}
	timeoutCtx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	rows, err := g.Journal.RecentRollouts(timeoutCtx, group, maxRollbackCandidates)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		if row.Verb == store.RollbackVerb || row.State == string(rollout.Rejected) {
			continue
		}
		if r, err := g.findRecord(ctx, row.ID); err != nil || r != nil && (r.isRunning() || r.changedAnything()) {
			return r, err
		}
	}
	return nil, fmt.Errorf("group %q has %w that changed something; rollouts expire after 7 days", group, ErrNoRollout)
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
		res.errorMessage += fmt.Sprintf("\n%s\nto retry, run \"fairlead group rollback %s %s\"", report.Message(),
			group, e.id)
	default:
		res.errorMessage += "\n" + report.Message()
	}
	if e.skipLastWaveHealthCheck { // Only a plugin that sends single commands sets this field.
		res.errorMessage += fmt.Sprintf("\nearlier commands of this stage were not rolled back, such as the delete of a "+
			`recreated resource; see "fairlead group show %s", and upgrade the plugin to roll back whole stages`,
			shell.Quote(e.spec.Name))
	}
	return res, nil
}

// awaitRollback returns the result of a rollout's rollback. It starts the rollback, takes it over if its owner has
// stopped, or waits for its owner.
func (g *Groups) awaitRollback(ctx context.Context, req rollbackRequest) (*rollback.Report, error) {
	progress := &rollbackProgress{onProgress: req.onProgress}
	for lastSuccess := time.Now(); ; {
		report, err := g.advanceRollback(ctx, &req, progress)
		switch {
		case report != nil && err == nil:
			return report, nil
		case err == nil || errors.Is(err, errTakenOver):
			lastSuccess = time.Now()
		case errors.Is(err, ErrCannotRollBack) || req.DryRun || time.Since(lastSuccess) > rollbackRetryTimeout:
			return nil, err
		}
		if err := backoff.Sleep(ctx, retryInterval); err != nil {
			return nil, err
		}
	}
}

// advanceRollback runs a rollback to its end. It returns no report if another owner is running the rollback.
func (g *Groups) advanceRollback(ctx context.Context, req *rollbackRequest,
	progress *rollbackProgress) (*rollback.Report, error) {
	existing, err := g.findRecord(ctx, rollbackID(req.RolloutID))
	switch {
	case err != nil:
		return nil, err
	case existing == nil:
	case existing.summary.Rollback == nil:
		return nil, fmt.Errorf("the journal has no valid rollback of rollout %s; %w", req.RolloutID, ErrCannotRollBack)
	case !existing.isUnfinished():
		if report := existing.summary.Rollback; !req.isManual ||
			report.CountMembers(rollback.MemberRestored) == len(report.Members) {
			return report, nil
		}
	case req.DryRun:
		return existing.summary.Rollback, nil
	case existing.row.State != stateInterrupted && existing.row.HeartbeatAge < orphanedRollbackTimeout:
		req.isManual = false // Return the result of the running rollback instead of starting it again.
		progress.report(existing.summary.Rollback.Summary())
		return nil, nil
	}
	target, err := g.findRecord(ctx, req.RolloutID)
	switch {
	case err != nil:
		return nil, err
	case target == nil:
		return nil, fmt.Errorf("rollout %s is no longer in the journal; %w", req.RolloutID, ErrCannotRollBack)
	case target.isRunning():
		return nil, errors.New("the end of the rollout is not recorded in the database")
	}
	run := g.newRollbackRun(ctx, *req, target, existing)
	ctx = withRollbackCapacity(call.WithGroup(call.WithCaller(ctx, run.detail.Caller), target.row.Group))
	if err := run.loadPreviousStates(ctx); err != nil {
		return nil, err
	}
	if target.isUnfinished() && !req.DryRun {
		// Start over after ending the rollout, because its owner may have changed more members just before it stopped.
		return nil, g.endAbandonedRollout(ctx, target)
	}
	return run.execute(ctx, progress)
}

// endAbandonedRollout marks a rollout without an owner as stopped, so that it cannot be resumed after its rollback.
func (g *Groups) endAbandonedRollout(ctx context.Context, r *journalRecord) error {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	owner := rand.Text()
	owned, err := g.Journal.TakeOverRollout(ctx, r.row.ID, r.row.Owner, owner, g.BridgeName, stateInterrupted)
	if err != nil || !owned {
		return err
	}
	if r, err = g.findRecord(ctx, r.row.ID); err != nil || r == nil {
		return err
	}
	r.state.Outcome, r.state.Stopping, r.state.Reason = rollout.Stopped, false, interruptedReason
	for i, m := range r.state.Members {
		if m.Phase == rollout.Applying {
			r.state.Members[i].Phase = rollout.Failed
			r.state.Members[i].Reason = "outcome unknown: the bridge stopped during the change"
		}
	}
	summary := r.summary
	summary.State = &r.state
	summary.Error, summary.Warnings = resultMessages(r.row.Group, r.state, false)
	content, err := json.Marshal(summary)
	if err != nil {
		return err
	}
	r.row.Owner, r.row.State, r.row.Plan, r.row.EncryptedOutput = owner, string(rollout.Stopped), string(content), nil
	r.row.SaveSequence++
	_, err = g.Journal.SaveRollout(ctx, r.row)
	return err
}

// findRollbacks returns the rollbacks of the given rollouts, by the ID of the rollout.
func (g *Groups) findRollbacks(ctx context.Context, rollouts []store.Rollout) (map[string]*rollback.Report, error) {
	var ids []string
	for _, row := range rollouts {
		if row.StartedWaveCount > 0 && row.State != string(rollout.Running) {
			ids = append(ids, rollbackID(row.ID))
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	rows, err := g.Rollbacks.RolloutsByID(ctx, ids)
	reports := map[string]*rollback.Report{}
	for _, row := range rows {
		if report := decodeRollback(row); report != nil {
			reports[report.RolloutID] = report
		}
	}
	return reports, err
}

// decodeRollback returns the report in a row of the journal, or nil if the row is not a rollback.
func decodeRollback(row store.Rollout) *rollback.Report {
	var summary rolloutSummary
	if row.Verb != store.RollbackVerb || json.Unmarshal([]byte(row.Plan), &summary) != nil {
		return nil
	}
	return summary.Rollback
}

// rollbackProgress limits the progress lines of a rollback, like actionDriver.reportProgress.
type rollbackProgress struct {
	onProgress func(line string)
	lastLine   string
	lastAt     time.Time
}

func (p *rollbackProgress) report(line string) {
	since := time.Since(p.lastAt)
	if p.onProgress != nil && (line != p.lastLine && since >= minProgressInterval || since >= maxProgressInterval) {
		p.lastLine, p.lastAt = line, time.Now()
		p.onProgress(line)
	}
}
