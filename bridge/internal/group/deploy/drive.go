package deploy

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/group/check"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file runs the state machine and dispatches its actions.

const (
	// lateSaveTimeout is the least time that a save gets, because an Apply can last until the deadline of the caller.
	lateSaveTimeout = 2 * time.Second
	// applyQueueTimeout is how long an Apply waits for capacity before it returns to the state machine, which may have
	// to verify the earlier waves again.
	applyQueueTimeout = 5 * time.Second
)

// actionDriver runs the actions of a rollout.Machine. Only the goroutine of runStateMachine accesses the machine.
// Actions run in separate goroutines and send their results back as events.
type actionDriver struct {
	*coordinator

	machine *rollout.Machine
	// workCtx is the context of running actions. It outlives the caller's context, because canceling a change in flight
	// would make its result unknown.
	workCtx context.Context
	events  chan func()
	// applyWaitCtx ends the waits of all Apply actions for capacity and agents when the rollout stops or is suspended.
	applyWaitCtx     context.Context
	cancelApplyWaits context.CancelFunc
	// startProbes closes probeStart. From then on, an Apply does not wait for a member that has stopped responding.
	probeStart       <-chan struct{}
	startProbes      func()
	actionGoroutines sync.WaitGroup
	// writesInFlight counts the running applies and saves.
	writesInFlight int
	suspended      bool
	// stageQueriedFor identifies the last wait for which the plugin was asked to query Orca.
	stageQueriedFor time.Time

	progress            job.Progress
	lastProgressCode    reasoncode.Code
	lastProgressWave    int
	lastSoakWave        int
	lastVerifyWave      int
	lastProgressCheckAt time.Time
}

// runStateMachine runs m until the rollout ends or needs new plans. An error means that the rollout was suspended and
// can be resumed.
func (c *coordinator) runStateMachine(ctx context.Context, m *rollout.Machine) (executionResult, error) {
	ctx = operations.WithDescriptionCache(ctx)
	workCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	d := &actionDriver{coordinator: c, machine: m, workCtx: workCtx, events: make(chan func(), member.MaxConcurrent)}
	d.applyWaitCtx, d.cancelApplyWaits = context.WithCancel(workCtx)
	probeStart := make(chan struct{})
	d.probeStart, d.startProbes = probeStart, sync.OnceFunc(func() { close(probeStart) })
	d.progress = job.Progress{Group: c.Spec.Name, Send: c.onProgress}
	c.load.addRollouts(1)
	defer c.load.addRollouts(-1)
	defer d.actionGoroutines.Wait()
	defer cancel()
	ticker := time.NewTicker(rollout.TickInterval)
	defer ticker.Stop()
	for {
		deadline, hasDeadline := ctx.Deadline()
		switch {
		case c.lease.IsLost():
			d.suspend()
			return executionResult{}, journal.ErrTakenOver
		case errors.Is(ctx.Err(), context.Canceled) && c.resumable:
			d.suspend()
			return executionResult{}, ctx.Err()
		case errors.Is(ctx.Err(), context.Canceled):
			m.Stop(rollout.Problemf(reasoncode.Canceled, "the command was canceled"))
		case hasDeadline && time.Until(deadline) < rollout.DeadlineMargin:
			m.StopAtDeadline()
		}
		m.SetMaxConcurrent(c.load.maxMembersPerRollout())
		for _, action := range m.Next(time.Now()) {
			switch a := action.(type) {
			case rollout.Finish:
				return c.finish(ctx, a.State), nil
			case rollout.Replan:
				return executionResult{replanRequest: &a}, nil
			default:
				d.startAction(ctx, action)
			}
		}
		d.reportProgress()
		d.notifyPlugin()
		select {
		case event := <-d.events:
			event()
			for range len(d.events) {
				(<-d.events)()
			}
		case <-ticker.C:
		}
	}
}

func (d *actionDriver) startAction(ctx context.Context, action rollout.Action) {
	m := d.machine
	switch a := action.(type) {
	case rollout.DryRun:
		d.goMemberAction(func() {
			r := d.preflight.dryRun(ctx, a.Member)
			d.sendEvent(func() { m.RecordDryRunResult(a.Member, r) })
		})
	case rollout.Apply:
		d.writesInFlight++
		d.goMemberAction(func() {
			workCtx, cancel := d.workCtx, func() {}
			if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
				workCtx, cancel = context.WithDeadline(workCtx, deadline)
			}
			defer cancel()
			r := d.apply(workCtx, a)
			d.sendEvent(func() {
				d.writesInFlight--
				m.RecordApplyResult(a.Member, r)
			})
		})
	case rollout.HealthCheck:
		d.actionGoroutines.Go(func() {
			checker := d.newChecker(a.Member)
			r := checker.WaitUntilHealthy(d.workCtx, a, func(problem rollout.Problem) {
				d.sendEvent(func() { m.RecordHealthProgress(a.Member, problem) })
			})
			d.tracker.setMemberDetail(a.Member, checker.Detail)
			d.sendEvent(func() { m.RecordHealthResult(time.Now(), a.Member, r) })
		})
	case rollout.SoakCheck:
		d.actionGoroutines.Go(func() {
			checker := d.newChecker(a.Member)
			r := checker.Soak(d.workCtx, a)
			d.tracker.setMemberDetail(a.Member, checker.Detail)
			d.sendEvent(func() { m.RecordSoakResult(time.Now(), a.Member, r) })
		})
	case rollout.Verify:
		d.verifier.start(d, a)
	case rollout.Save:
		if a.State.Stopping {
			d.cancelApplyWaits()
		}
		// A newer rollout must keep waiting, because a late change could overwrite its own.
		if a.State.Stopping && a.State.ReasonCode != reasoncode.Superseded {
			d.startProbes()
		}
		d.preflight.diff.fold(a.State)
		d.writesInFlight++
		d.actionGoroutines.Go(func() {
			signals, err := d.save(ctx, a)
			d.sendEvent(func() {
				d.writesInFlight--
				if d.saveFailed = err != nil; d.saveFailed {
					m.RecordSaveFailure(time.Now(), err.Error())
				} else {
					m.RecordSaveSuccess(signals)
				}
				if err == nil && a.StateChanged {
					d.verifier.cleanUp(ctx, a.State)
				}
			})
		})
	}
}

// save runs a Save, which outlasts the cancellation of ctx, but hardly its deadline.
func (d *actionDriver) save(ctx context.Context, a rollout.Save) (rollout.Signals, error) {
	saveCtx, cancel := d.workCtx, func() {}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		saveCtx, cancel = context.WithTimeout(saveCtx, max(time.Until(deadline), lateSaveTimeout))
	}
	defer cancel()
	signals, err := d.saver.save(saveCtx, a)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf(`no response, as with a lock or a full disk (see "fairlead doctor"): %w`, err)
	}
	return signals, err
}

// apply runs an Apply when its member has capacity. The action is admitted as a whole, before it asks whether it may
// change the member. Otherwise, the rollout could be aborted or lose its lease while the change waits for capacity.
func (d *actionDriver) apply(ctx context.Context, a rollout.Apply) rollout.Result {
	if d.admitChange != nil {
		if problem := d.admitChange(d.applyWaitCtx, a.Member); d.applyWaitCtx.Err() != nil {
			return rollout.Result{Code: rollout.Deferred}
		} else if problem.ReasonCode != "" {
			return rollout.Result{Code: rollout.Skip, Problem: problem, NothingChanged: true}
		}
	}
	waitCtx, cancel := context.WithTimeout(d.applyWaitCtx, applyQueueTimeout)
	defer cancel()
	client, release, err := d.client.WithLivenessProbe(d.probeStart).AdmitApply(waitCtx, a.Member)
	if err != nil {
		return rollout.Result{Code: rollout.Deferred}
	}
	defer release()
	// The reads before and after a change repeat the read of the dry run, which the history already has.
	client = client.WithRepeatedReads().AwaitingExpectedAgents(d.applyWaitCtx)
	return applier{Set: d.Set, tracker: d.tracker, pool: d.Pool, lease: d.lease, rolloutID: d.id, client: client,
		recorder: d.newStateRecorder(client, a.Member, a.Resumed), admitMember: d.admitMember, waitCtx: d.applyWaitCtx}.
		applyToMember(ctx, a, d.mayChange)
}

func (d *actionDriver) newChecker(account string) *check.Checker {
	return &check.Checker{Client: d.client, MemberName: account, Policy: d.HealthPolicy, Plan: d.Plans[account],
		Detail: d.tracker.memberDetail(account), IsNewRevision: d.tracker.isNewRevision,
		OnEarlyFailure: d.Checker.CountRolloutFailure, OnSoakFailure: d.soakFailures.Inc,
		HasStageTimeout:       d.hasStageTimeout,
		ProgressResetsTimeout: d.Spec.LastWaveReadinessTimeout > 0} // A user's timeout limits the total time.
}

// goMemberAction starts a dry run or an apply, and counts it toward the load of the bridge while it runs.
func (d *actionDriver) goMemberAction(action func()) {
	d.load.activeMembers.Add(1)
	d.actionGoroutines.Go(func() {
		defer d.load.activeMembers.Add(-1)
		action()
	})
}

// mayChange calls Machine.MayChange on behalf of an action's goroutine.
func (d *actionDriver) mayChange() bool {
	reply := make(chan bool, 1)
	d.sendEvent(func() { reply <- !d.suspended && d.machine.MayChange(time.Now()) })
	select {
	case allowed := <-reply:
		return allowed
	case <-d.workCtx.Done():
		return false
	}
}

func (d *actionDriver) sendEvent(event func()) {
	select {
	case d.events <- event:
	case <-d.workCtx.Done():
	}
}

// suspend prepares the rollout to be resumed by another owner. It waits for the running Apply and Save actions, and
// saves their results in the journal.
func (d *actionDriver) suspend() {
	d.suspended = true
	d.cancelApplyWaits()
	timeout := time.NewTimer(journal.SuspendTimeout)
	defer timeout.Stop()
	for d.writesInFlight > 0 {
		select {
		case event := <-d.events:
			event()
		case <-timeout.C:
			return
		}
	}
	if state := d.machine.State(); d.saver.inJournal && !d.lease.IsLost() && state.WaveCount() > 0 {
		if _, err := d.saver.save(d.workCtx, rollout.Save{State: state, StateChanged: true}); err != nil &&
			!d.lease.IsLost() {
			d.Log.Warn("failed to record a suspended rollout", "group", d.Spec.Name, "rollout", d.id,
				"error", err.Error())
		}
	}
}

func (d *actionDriver) reportProgress() {
	if d.onProgress == nil {
		return
	}
	if d.lastProgressCode == reasoncode.Paused && d.machine.ReasonCode() == "" {
		d.progress.LastLine, d.lastProgressCode = "", ""
		d.onProgress("group " + d.Spec.Name + ": resumed: Orca is polling the task again")
	}
	// Report the start of a wave, of its soak and of its verification immediately.
	wave, soaking := d.machine.CurrentWave()
	startsVerifying := wave != d.lastVerifyWave && d.machine.IsVerifying()
	// Otherwise, build the line at most once per tick. That copies the state of every member.
	if wave == d.lastProgressWave && (!soaking || wave == d.lastSoakWave) && !startsVerifying &&
		(!d.progress.IsDue() || time.Since(d.lastProgressCheckAt) < rollout.TickInterval) {
		return
	}
	d.lastProgressCheckAt = time.Now()
	state := d.machine.State()
	if state.Outcome != rollout.Running {
		return
	}
	if soaking && wave != d.lastSoakWave && state.ReasonCode == reasoncode.Paused {
		soak := state // A soak continues during a pause, and may end before the pause does.
		soak.Reason = ""
		d.onProgress("group " + d.Spec.Name + ": " + soak.Progress())
	}
	if startsVerifying {
		d.lastVerifyWave = wave
	}
	if soaking {
		d.lastSoakWave = wave
	}
	if d.progress.Report(state.Progress()) {
		d.lastProgressWave, d.lastProgressCode = state.StartedWaveCount, state.ReasonCode
	}
}

// The interval between the reads that wait for a stage report grows from the minimum to the maximum. After that, the
// rollout's heartbeats find the report.
const minReportInterval, maxReportInterval = 10 * time.Millisecond, 250 * time.Millisecond

// notifyPlugin asks for the status of the stage once for each wait of the machine, and announces the end of the soaks.
//
// This keeps a rollout and Orca from waiting for each other.
func (d *actionDriver) notifyPlugin() {
	if d.onFinishing != nil && d.machine.IsFinishing() {
		d.onFinishing()
		d.onFinishing = nil
	}
	since := d.machine.AwaitsPollSince()
	if d.onStageQuery == nil || since.Equal(d.stageQueriedFor) {
		return
	}
	d.stageQueriedFor = since
	d.onStageQuery()
	d.actionGoroutines.Go(func() {
		if d.awaitStageReport(d.workCtx, since) {
			d.sendEvent(d.machine.RefreshSignals)
		}
	})
}

// awaitStageReport reports whether the journal has received news of the stage since the given time. It polls, because
// the plugin's report can reach another bridge.
func (d *actionDriver) awaitStageReport(ctx context.Context, since time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, rollout.StageCheckDelay)
	defer cancel()
	for delay := minReportInterval; delay < maxReportInterval && backoff.Sleep(ctx, delay) == nil; delay += delay / 2 {
		waited := time.Since(since)
		signals, err := d.Journal.RolloutSignals(ctx, d.id)
		if err != nil || signals.StopReason != "" || signals.TimeSinceLastPoll <= waited {
			return err == nil
		}
	}
	return false
}
