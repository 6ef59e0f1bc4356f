package revert

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/internal/shell"
)

// This file validates and starts the rollback that a user requests.

// RollBack returns the members that a rollout changed to their previous state, and waits for the result. If ctx ends
// first, any bridge resumes the rollback.
func (rv *Reverter) RollBack(ctx context.Context, visible registry.Visibility, group string,
	opts RollbackOptions) (rolloutstatus.Status, error) {
	if !rv.Directory.Accounts.IsComplete() {
		return rolloutstatus.Status{}, fmt.Errorf("group %q: the bridge has not loaded all accounts yet", group)
	}
	if rv.Directory.FindSpec(group) == nil {
		return rolloutstatus.Status{}, fmt.Errorf("group %q: %w", group, registry.ErrNoGroup)
	}
	target, err := rv.findRollbackTarget(ctx, visible, group, opts.RolloutID)
	if err != nil {
		return rolloutstatus.Status{}, err
	}
	if err := rv.validateTarget(group, target, opts); err != nil {
		return rolloutstatus.Status{}, err
	}

	opts.RolloutID = target.Row.ID
	if opts.NoWait && !opts.DryRun {
		return rv.startRollback(ctx, target, opts)
	}

	earlier, err := rv.Journal.FindRecord(ctx, journal.RollbackID(target.Row.ID))
	if err != nil {
		return rolloutstatus.Status{}, err
	}
	report, err := rv.awaitRollback(ctx, rollbackRequest{RollbackOptions: opts, isManual: true})
	if err != nil {
		return rolloutstatus.Status{}, err
	}
	if earlier != nil {
		report.MarkEarlierResults(earlier.Summary.Rollback)
	}
	target.Rollback = report
	return rolloutstatus.FromRecord(target), nil
}

// validateTarget returns why the user cannot roll back a rollout now, or nil.
func (rv *Reverter) validateTarget(group string, target *journal.Record, opts RollbackOptions) error {
	if freeze := rv.Guard.DescribeFreeze(group); freeze != "" {
		return rejectRollback(target, "the group is "+freeze)
	}
	if target.IsRunning() {
		return rejectRollback(target, fmt.Sprintf(
			`it is still running; stop it with "fairlead group abort %s %s", and wait for it to end with `+
				`"fairlead group status %[1]s %[2]s --watch"`, shell.Quote(group), target.Row.ID))
	}
	if len(target.ChangedMembers()) == 0 {
		return rejectRollback(target, "it did not change any cluster")
	}
	for _, account := range target.ChangedMembers() {
		if opts.CanManage != nil && !opts.CanManage(account) {
			return rejectRollback(target, fmt.Sprintf(
				"it changed the account %q, which you may not manage; ask an operator to roll it back", account))
		}
	}
	return nil
}

func rejectRollback(r *journal.Record, reason string) error {
	return fmt.Errorf("cannot roll back %s: %s; %w", journal.Describe(r.Row), reason, ErrCannotRollBack)
}

// findRollbackTarget returns the rollout with the given ID, or else the group's newest rollout that changed something.
func (rv *Reverter) findRollbackTarget(ctx context.Context, visible registry.Visibility, group,
	id string) (*journal.Record, error) {
	if id == "" {
		return rv.findNewestTarget(ctx, visible, group)
	}
	r, err := rv.Journal.FindRecord(ctx, id)
	if err != nil {
		return nil, err
	}

	isRolloutOfGroup := r != nil && r.Row.Group == group && r.Row.Verb != store.RollbackVerb
	if !isRolloutOfGroup || !registry.CanViewMembers(visible, r.State.Members) {
		return nil, fmt.Errorf("group %q has %w %q; rollouts expire after 7 days", group, journal.ErrNoRollout, id)
	}
	return r, nil
}

// findNewestTarget returns the group's newest rollout that is running or has changed something. That rollout may
// already be rolled back, so that repeating a rollback never goes further back.
func (rv *Reverter) findNewestTarget(ctx context.Context, visible registry.Visibility,
	group string) (*journal.Record, error) {
	timeoutCtx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := rv.Journal.RecentRollouts(timeoutCtx, group, journal.MaxRollbackCandidates)
	if err != nil {
		return nil, err
	}

	for _, row := range rows {
		if row.Verb == store.RollbackVerb || row.State == string(rollout.Rejected) {
			continue
		}
		r, err := rv.Journal.FindRecord(ctx, row.ID)
		if err != nil {
			return nil, err
		}
		if r == nil {
			continue
		}
		if !r.IsRunning() && !r.ChangedAnything() {
			continue
		}

		if !registry.CanViewMembers(visible, r.State.Members) {
			return nil, fmt.Errorf("the last rollout of group %q included accounts that you cannot see; "+
				"ask an operator to roll it back; %w", group, ErrCannotRollBack)
		}
		if r.Row.Verb == history.SyncVerb && r.Row.User == journal.AutoSyncActor {
			// The user may not know of that sync, and expect to roll back the release before it.
			return nil, fmt.Errorf("the last rollout of group %q is the automatic sync %s; specify that ID, or the "+
				`ID of a release from "fairlead group show"; %w`, group, r.Row.ID, ErrCannotRollBack)
		}
		return r, nil
	}
	return nil, fmt.Errorf("group %q has %w that changed something; rollouts expire after 7 days", group,
		journal.ErrNoRollout)
}

// rollbackStartTimeout limits how long a caller waits until its rollback is in the journal.
const rollbackStartTimeout = 45 * time.Second

// startRollback returns when the rollback of target is in the journal, has ended or was rejected.
//
// It passes the rollback to Run, so that the rollback outlives its request.
func (rv *Reverter) startRollback(ctx context.Context, target *journal.Record,
	opts RollbackOptions) (rolloutstatus.Status, error) {
	// The rollback continues if the caller disconnects, so the audit log must not record that as a failure.
	ctx = context.WithoutCancel(ctx)
	waitCtx, cancel := context.WithTimeout(ctx, rollbackStartTimeout)
	defer cancel()

	recorded := make(chan struct{})
	result := make(chan error, 1)
	caller := call.CallerOf(ctx)
	req := rollbackRequest{RollbackOptions: opts, isManual: true, onRecorded: sync.OnceFunc(func() { close(recorded) })}
	err := rv.jobs.Submit(waitCtx, func(ctx context.Context) {
		_, err := rv.awaitRollback(call.WithCaller(ctx, caller), req)
		if err != nil && ctx.Err() == nil && !errors.Is(err, ErrCannotRollBack) {
			rv.Log.Warn("cannot run a rollback", "rollout", opts.RolloutID, "error", err.Error())
		}
		result <- err
	})
	switch {
	case errors.Is(err, job.ErrTooManyJobs):
		return rolloutstatus.Status{}, fmt.Errorf("the bridge is already running %d rollbacks; try again later; %w",
			job.MaxJobs, ErrCannotRollBack)
	case err != nil:
		return rolloutstatus.Status{}, fmt.Errorf("the rollback was not started: %w", err)
	}

	select {
	case <-recorded:
	case err := <-result:
		if err != nil {
			return rolloutstatus.Status{}, err
		}
	case <-waitCtx.Done():
		return rolloutstatus.Status{}, fmt.Errorf("the rollback has not started yet, but may still start: %w",
			waitCtx.Err())
	}

	list, err := rv.Statuses.Rollouts(ctx, target.Row.Group, target.Row.ID, 1)
	if err == nil && len(list) == 0 {
		err = journal.ErrNotRecorded
	}
	if err != nil {
		return rolloutstatus.Status{}, fmt.Errorf("the rollback has started, but its progress cannot be read: %w", err)
	}
	return list[0], nil
}
