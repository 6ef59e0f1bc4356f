package group

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

// This file runs one rollback, and keeps its row in the journal up to date.

const (
	// rollbackHeartbeatInterval is how often a rollback writes to the journal and checks for a stop request.
	rollbackHeartbeatInterval = time.Second
	// orphanedRollbackTimeout is how long a rollback may go without a heartbeat before another bridge takes it over. It
	// is shorter than for a rollout, because a late write of the previous owner fails its preconditions.
	orphanedRollbackTimeout = rollout.LeaseTTL + 2*time.Second
	// maxRollbackHealthTimeout limits how long a rollback waits for restored workloads.
	maxRollbackHealthTimeout = 10 * time.Minute
	// maxReportBytes limits a report in the journal. A larger report is stored without the results of its objects.
	maxReportBytes = 4 << 20
)

// rollbackRun is the in-memory state of a rollback while this bridge runs it.
type rollbackRun struct {
	rollbackRequest

	groups *Groups
	// target is the rollout to roll back. existing is the rollback's earlier row, or nil.
	target, existing *journalRecord
	startedAt        time.Time
	row              store.Rollout
	detail           rolloutDetail
	desired          previousDesiredState
	laterDesired     laterDesiredChanges
	// isChanged is the set of members that the target changed.
	isChanged map[string]bool
	// interrupted is the set of members in which an earlier attempt may have stopped between two writes.
	interrupted map[string]bool
	// newerChanges maps a member and the key of an object to the reason why another rollout keeps the object.
	newerChanges map[[2]string]string
	// laterStages maps a member to the reason why a later stage of the pipeline may depend on the target.
	laterStages map[string]string
	// writeCtx is the context of writes. It outlives a stop, because canceling a write would make its result unknown.
	writeCtx context.Context

	mu     sync.Mutex
	report rollback.Report
	// isSaved is true if the journal has the current report.
	isSaved bool
	// leaseStartedAt is when the last journal write was sent that found no stop request.
	leaseStartedAt time.Time
}

func (g *Groups) newRollbackRun(ctx context.Context, req rollbackRequest, target,
	existing *journalRecord) *rollbackRun {
	r := &rollbackRun{rollbackRequest: req, groups: g, target: target, existing: existing, startedAt: time.Now(),
		interrupted: map[string]bool{}, isChanged: map[string]bool{},
		detail: rolloutDetail{Caller: target.detail.Caller, ClaimedObjects: map[string]string{}},
		report: rollback.Report{RolloutID: target.row.ID, State: rollback.Running, IsAutomatic: !req.isManual}}
	isTakeover := existing != nil && existing.isUnfinished()
	switch {
	case req.isManual:
		r.detail.Caller = call.CallerOf(ctx)
	case isTakeover:
		r.detail.Caller, r.report.IsAutomatic = existing.detail.Caller, existing.summary.Rollback.IsAutomatic
	}
	r.report.User = r.detail.Caller.Actor()
	// Leave the pipeline's ID empty, so that later stages do not mistake the rollback for a stage.
	r.row = store.Rollout{
		ID: rollbackID(target.row.ID), Owner: rand.Text(), Group: target.row.Group, Verb: store.RollbackVerb,
		Target: target.row.Target, User: r.report.User, ExecutionHeader: r.detail.Caller.Execution,
		Bridge: g.BridgeName, StartedWaveCount: 1, EncryptedCommand: []byte{},
	}
	earlier := map[string]rollback.MemberResult{}
	if existing != nil {
		for _, m := range existing.summary.Rollback.Members {
			earlier[m.Name] = m
		}
	}
	for _, name := range target.changedMembers() {
		r.isChanged[name] = true
		m, attempted := earlier[name]
		if !attempted || m.State == rollback.MemberPending || !isTakeover && m.State != rollback.MemberRestored {
			r.interrupted[name] = attempted && (m.State == rollback.MemberPending || m.Reason != "" ||
				slices.ContainsFunc(m.Objects, func(o rollback.ObjectResult) bool {
					return o.State == rollback.Failed
				}))
			// Keep the objects that are done, so that a later deploy of the same content is not rolled back too.
			done := slices.DeleteFunc(m.Objects, func(o rollback.ObjectResult) bool {
				return o.State != rollback.Restored && o.State != rollback.Removed
			})
			m = rollback.MemberResult{Name: name, State: rollback.MemberPending, Objects: done}
		}
		r.report.Members = append(r.report.Members, m)
	}
	return r
}

// loadPreviousStates verifies that the previous states are available, and claims the objects to restore. It keeps no
// member's state, because all states together may not fit in memory.
func (r *rollbackRun) loadPreviousStates(ctx context.Context) error {
	// The group's row is deleted first, so its presence proves that no row of a member has expired.
	found, err := r.groups.previous.get(ctx, r.target.row.ID, "", &r.desired)
	unavailable := ""
	switch {
	case errors.Is(err, errStateUnreadable):
		unavailable = err.Error()
	case err != nil:
		return err
	case !found:
		unavailable = "its previous state has expired or was never stored; deploy the previous version instead"
	}
	if unavailable != "" && r.isManual {
		return r.target.rejectRollback(unavailable)
	}
	var missing []rollout.Member
	r.forEachPendingMember(func(m *rollback.MemberResult) {
		changes, reason, loadErr := r.loadChanges(ctx, m.Name)
		r.mu.Lock()
		defer r.mu.Unlock()
		if err = cmp.Or(err, loadErr); cmp.Or(unavailable, reason) != "" {
			m.State, m.Reason = rollback.MemberNotRestored, cmp.Or(unavailable, reason)
			missing = append(missing, rollout.Member{Name: m.Name,
				Problem: rollout.Problem{Reason: m.Reason, Summary: m.Reason}})
		}
		for _, c := range changes {
			if !c.IsAlwaysKept() && !c.Intent.IsTrafficPatch {
				r.detail.ClaimedObjects[c.Ref.Key()], r.detail.ClaimedObjects[c.PlanKey] = "", ""
			}
		}
	})
	if err != nil && !errors.Is(err, errStateUnreadable) {
		return err
	}
	if len(missing) > 0 && r.isManual && !r.AllowPartial {
		slices.SortFunc(missing, func(a, b rollout.Member) int { return cmp.Compare(a.Name, b.Name) })
		return r.target.rejectRollback(rollout.SummarizeReasons(missing)[0] +
			"; add --allow-partial to roll back the other clusters")
	}
	return nil
}

// loadChanges returns the objects that the rollout changed in a member, or the reason why they are not known.
func (r *rollbackRun) loadChanges(ctx context.Context, member string) (_ []rollback.Change, reason string, err error) {
	if detail := r.target.detail.Members[member]; detail != nil && detail.AppliedByEarlierAttempt {
		return nil, "an earlier attempt of the change has the previous state", nil
	}
	var entries []rollback.Entry
	var outcomes []rollback.Outcome
	switch found, err := r.groups.previous.get(ctx, r.target.row.ID, member, &entries, &outcomes); {
	case errors.Is(err, errStateUnreadable):
		return nil, err.Error(), nil
	case err != nil:
		return nil, "", err
	case !found && !r.target.detail.AutoRollback: // With autoRollback, a member without a state was not changed.
		return nil, "the previous state was not stored", nil
	}
	return rollback.Changes(entries, outcomes), "", nil
}

// forEachPendingMember calls fn concurrently with a copy of each pending member's result, and then stores the copy.
func (r *rollbackRun) forEachPendingMember(fn func(m *rollback.MemberResult)) {
	forEachMember(r.target.changedMembers(), func(i int, _ string) {
		r.mu.Lock()
		m := r.report.Members[i]
		r.mu.Unlock()
		if m.State != rollback.MemberPending {
			return
		}
		m.Objects = slices.Clone(m.Objects)
		fn(&m)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.report.Members[i], r.isSaved = m, false
	})
}

// execute runs the rollback to its end. An error means that the rollback can be resumed.
func (r *rollbackRun) execute(ctx context.Context, progress *rollbackProgress) (*rollback.Report, error) {
	// Look for other rollouts before the claims are committed too, so that a running rollout does not stop the whole
	// rollback because of the members that the rollback leaves to it.
	if err := r.yieldToOtherRollouts(ctx); err != nil {
		return nil, err
	}
	if r.DryRun {
		r.writeCtx = ctx
		r.restoreMembers(ctx)
		err := r.reportEarlierFailures(ctx)
		r.report.Finish()
		return &r.report, cmp.Or(err, ctx.Err())
	}
	if err := r.acquireRow(ctx); err != nil {
		return nil, err
	}
	if err := r.yieldToOtherRollouts(ctx); err != nil {
		return nil, err
	}
	if err := r.markDesiredStateOutdated(ctx); err != nil {
		return nil, err
	}
	writeCtx, cancelWrites := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelWrites()
	workCtx, stop := context.WithCancelCause(writeCtx)
	defer stop(nil)
	r.writeCtx = writeCtx
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.restoreMembers(workCtx)
	}()
	if err := r.keepLease(ctx, done, stop, progress); err != nil {
		stop(err)
		timer := time.AfterFunc(suspendTimeout, cancelWrites)
		defer timer.Stop()
		<-done
		if !errors.Is(err, errTakenOver) {
			_, _ = r.save(context.WithoutCancel(ctx)) // If the progress is lost, the next owner repeats the decisions.
		}
		return nil, err
	}
	return r.finish(writeCtx, context.Cause(workCtx))
}

// acquireRow makes this run the owner of the rollback's row. It returns errTakenOver if another run was faster.
func (r *rollbackRun) acquireRow(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	if err := r.encodeRow(); err != nil {
		return err
	}
	// Ignore whether the row was acquired. The save that follows verifies the ownership.
	switch journal := r.groups.Journal; {
	case r.existing == nil:
		err = journal.CreateRollout(ctx, r.row, slices.Sorted(maps.Keys(r.detail.ClaimedObjects))...)
	case r.existing.isUnfinished():
		r.row.SaveSequence = r.existing.row.SaveSequence + 1 // Skip a save that the previous owner may have made since.
		r.groups.Log.Warn("resuming a rollback that was interrupted", "group", r.row.Group, "rollout", r.RolloutID)
		_, err = journal.TakeOverRollout(ctx, r.row.ID, r.existing.row.Owner, r.row.Owner, r.row.Bridge, r.row.State)
	default:
		_, err = r.groups.Rollbacks.ReopenRollback(ctx, r.row, r.existing.row.Owner)
	}
	if err != nil {
		return err
	}
	r.isSaved = false
	if _, err := r.save(ctx); err != nil {
		return err
	}
	return r.groups.Rollbacks.ClearPendingRollback(ctx, r.RolloutID)
}

// keepLease saves the progress until done is closed, and calls stop if someone requests a stop. It returns an error if
// the rollback must be suspended.
func (r *rollbackRun) keepLease(ctx context.Context, done <-chan struct{}, stop context.CancelCauseFunc,
	progress *rollbackProgress) error {
	ticker := time.NewTicker(rollbackHeartbeatInterval)
	defer ticker.Stop()
	for savedAt := time.Now(); ; {
		r.mu.Lock()
		line := r.report.Summary()
		r.mu.Unlock()
		progress.report(line)
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
		switch stopReason, err := r.save(ctx); {
		case errors.Is(err, errTakenOver) || err != nil && time.Since(savedAt) > rollout.JournalOutageTimeout:
			return err
		case err == nil:
			if savedAt = time.Now(); stopReason != "" {
				stop(errors.New(stopReason))
			}
		}
	}
}

// save writes the report or a heartbeat to the journal. It renews the lease, or returns why the rollback must stop.
func (r *rollbackRun) save(ctx context.Context) (stopReason string, err error) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	sentAt, owned := time.Now(), false
	r.mu.Lock()
	wasSaved := r.isSaved
	r.isSaved = true
	r.mu.Unlock()
	if wasSaved {
		owned, err = r.groups.Journal.HeartbeatRollout(ctx, r.row.ID, r.row.Owner)
	} else if err = r.encodeRow(); err == nil {
		r.row.SaveSequence++
		owned, err = r.groups.Journal.SaveRollout(ctx, r.row)
	}
	if err == nil && !owned {
		return "", errTakenOver
	}
	var signals store.RolloutSignals
	if err == nil {
		signals, err = r.groups.Journal.RolloutSignals(ctx, r.row.ID)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isSaved = r.isSaved && err == nil; err == nil && signals.StopReason == "" {
		r.leaseStartedAt = sentAt
	}
	return signals.StopReason, err
}

// encodeRow encodes the report into row. The row also gets the state of a rollout with one wave, from which other
// rollouts learn which members the rollback changes.
func (r *rollbackRun) encodeRow() (err error) {
	r.mu.Lock()
	report := r.report
	report.Members = slices.Clone(report.Members)
	r.mu.Unlock()
	state := rollout.State{StartedWaveCount: 1, Outcome: rollout.Running}
	switch report.State {
	case rollback.Complete:
		state.Outcome = rollout.Complete
	case rollback.Incomplete:
		state.Outcome = rollout.Stopped
	}
	for _, m := range report.Members {
		if m.State != rollback.MemberNotRestored || len(m.Objects) > 0 {
			state.Members = append(state.Members, rollout.Member{Name: m.Name, Wave: 1, Phase: rollout.Applied,
				Changed: true})
		}
	}
	summary := rolloutSummary{State: &state, Rollback: &report}
	content, err := json.Marshal(summary)
	if len(content) > maxReportBytes {
		for i, m := range report.Members {
			if report.Members[i].Objects = nil; m.State == rollback.MemberNotRestored {
				report.Members[i].Reason = cmp.Or(m.Reason, "not every resource was restored")
			}
		}
		content, err = json.Marshal(summary)
	}
	if err != nil {
		return err
	}
	r.row.State, r.row.Plan = string(state.Outcome), string(content)
	r.row.EncryptedDetail, err = r.groups.encryptJSON(r.row.ID, r.detail)
	return err
}

// awaitLease waits until the journal allows a write. It returns an error if the rollback has been stopped.
func (r *rollbackRun) awaitLease(ctx context.Context) error {
	for ctx.Err() == nil {
		r.mu.Lock()
		hasLease := r.DryRun || time.Since(r.leaseStartedAt) <= rollout.LeaseTTL
		r.mu.Unlock()
		if hasLease {
			return nil
		}
		_ = backoff.Sleep(ctx, rollout.TickInterval) // The loop checks ctx.
	}
	return ctx.Err()
}

// restoreMembers restores all members before it waits for any of them, so that an unhealthy member delays no other
// member. A member stays pending if ctx ends first.
func (r *rollbackRun) restoreMembers(ctx context.Context) {
	var timeout time.Duration
	if spec := r.groups.findSpec(r.row.Group); spec != nil {
		timeout = min(spec.Settle, maxRollbackHealthTimeout)
	}
	r.forEachPendingMember(func(m *rollback.MemberResult) { r.newRestorer(m).restoreExisting(ctx) })
	startedAt := time.Now()
	r.forEachPendingMember(func(m *rollback.MemberResult) { r.newRestorer(m).complete(ctx, startedAt, timeout) })
}

// finish restores the desired state after a complete rollback, and saves the result. stopped is why the rollback was
// stopped, or nil.
func (r *rollbackRun) finish(ctx context.Context, stopped error) (*rollback.Report, error) {
	r.forEachPendingMember(func(m *rollback.MemberResult) {
		m.State, m.Reason = rollback.MemberNotRestored, fmt.Sprintf("the rollback was stopped: %v", stopped)
	})
	if r.report.CountMembers(rollback.MemberNotRestored) == 0 && !r.hasRestoredDesiredState() {
		// Save first, so that a newer rollout keeps waiting until the desired state is restored.
		if _, err := r.save(ctx); err != nil {
			return nil, err
		}
		if err := r.restoreDesiredState(ctx); err != nil {
			return nil, err
		}
	}
	if err := r.reportEarlierFailures(ctx); err != nil {
		return nil, err
	}
	r.report.Finish()
	r.isSaved = false
	if _, err := r.save(ctx); err != nil {
		return nil, err
	}
	r.groups.previous.rollbacksByOutcome.WithLabelValues(string(r.report.State)).Inc()
	level := slog.LevelWarn
	if r.report.State == rollback.Complete {
		level = slog.LevelInfo
	}
	r.groups.Log.Log(ctx, level, "rollback ended", "group", r.row.Group, "rollout", r.RolloutID,
		"outcome", r.report.State, "automatic", r.report.IsAutomatic, "user", r.report.User, "result",
		r.report.Message())
	return &r.report, nil
}
