package group

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations"
)

// This file runs the state machine and dispatches its actions.

const (
	// deadlineMargin is how long before its caller's deadline a rollout stops, so that the caller gets the result.
	deadlineMargin = 5 * time.Second
	// suspendTimeout is how long a rollout waits for its running Apply and Save actions when it is suspended.
	suspendTimeout = 10 * time.Second
	// minProgressInterval is the minimum time between two progress lines of one wave. maxProgressInterval is the time
	// after which an unchanged line is repeated. The line is repeated because Orca can restart a task that logs nothing
	// for five minutes.
	minProgressInterval, maxProgressInterval = 5 * time.Second, time.Minute
)

// actionDriver runs the actions of a rollout.Machine. Only the goroutine of runStateMachine accesses the machine.
// Actions run in separate goroutines and send their results back as events.
type actionDriver struct {
	*execution

	machine *rollout.Machine
	// workCtx is the context of running actions. It outlives the caller's context, because canceling a change in flight
	// would make its result unknown.
	workCtx          context.Context
	events           chan func()
	applies          *applyQueue
	actionGoroutines sync.WaitGroup
	// writesInFlight counts the running applies and saves.
	writesInFlight int
	suspended      bool

	lastProgressLine    string
	lastProgressWave    int
	lastSoakWave        int
	lastProgressAt      time.Time
	lastProgressCheckAt time.Time
}

// runStateMachine runs m until the rollout ends or needs new plans. An error means that the rollout was suspended and
// can be resumed.
func (e *execution) runStateMachine(ctx context.Context, m *rollout.Machine) (executionResult, error) {
	ctx = withSharedDecoder(operations.WithDescriptionCache(ctx))
	workCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	d := &actionDriver{execution: e, machine: m, workCtx: workCtx, events: make(chan func(), maxConcurrentMembers)}
	var done func()
	d.applies, done = e.groups.newApplyQueue(workCtx)
	defer done()
	defer d.actionGoroutines.Wait()
	defer cancel()
	ticker := time.NewTicker(rollout.TickInterval)
	defer ticker.Stop()
	for {
		deadline, hasDeadline := ctx.Deadline()
		switch {
		case e.takenOver.Load():
			d.suspend()
			return executionResult{}, errTakenOver
		case errors.Is(ctx.Err(), context.Canceled) && e.resumable:
			d.suspend()
			return executionResult{}, ctx.Err()
		case errors.Is(ctx.Err(), context.Canceled):
			m.Stop("the command was canceled")
		case hasDeadline && time.Until(deadline) < deadlineMargin:
			m.Stop("the command timed out")
		}
		m.SetMaxConcurrent(e.groups.capacity.maxMembersPerRollout())
		for _, action := range m.Next(time.Now()) {
			switch a := action.(type) {
			case rollout.Finish:
				return e.finish(ctx, a.State), nil
			case rollout.Replan:
				return executionResult{replanRequest: &a}, nil
			default:
				d.startAction(ctx, action)
			}
		}
		d.reportProgress()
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
			r := d.dryRun(ctx, a.Member)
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
			r := d.applies.run(workCtx, a.Member, func(ctx context.Context) rollout.Result {
				return d.applyToMember(ctx, a, d.mayChange)
			})
			d.sendEvent(func() {
				d.writesInFlight--
				m.RecordApplyResult(a.Member, r)
			})
		})
	case rollout.HealthCheck:
		d.actionGoroutines.Go(func() {
			r := d.waitUntilHealthy(d.workCtx, a, func(problem rollout.Problem) {
				d.sendEvent(func() { m.RecordHealthProgress(a.Member, problem) })
			})
			d.sendEvent(func() { m.RecordHealthResult(time.Now(), a.Member, r) })
		})
	case rollout.SoakCheck:
		d.actionGoroutines.Go(func() {
			r := d.soakMember(d.workCtx, a)
			d.sendEvent(func() { m.RecordSoakResult(time.Now(), a.Member, r) })
		})
	case rollout.Save:
		if a.State.Stopping {
			d.applies.cancelWaits()
		}
		d.publishDiff(a.State)
		d.writesInFlight++
		d.actionGoroutines.Go(func() {
			signals, err := d.save(d.workCtx, a)
			d.sendEvent(func() {
				d.writesInFlight--
				if d.saveFailed = err != nil; d.saveFailed {
					m.RecordSaveFailure(time.Now(), err.Error())
				} else {
					m.RecordSaveSuccess(signals)
				}
			})
		})
	}
}

// goMemberAction starts a dry run or an apply, and counts it toward the load of the bridge while it runs.
func (d *actionDriver) goMemberAction(action func()) {
	d.groups.capacity.activeMembers.Add(1)
	d.actionGoroutines.Go(func() {
		defer d.groups.capacity.activeMembers.Add(-1)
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
	d.applies.cancelWaits()
	timeout := time.NewTimer(suspendTimeout)
	defer timeout.Stop()
	for d.writesInFlight > 0 {
		select {
		case event := <-d.events:
			event()
		case <-timeout.C:
			return
		}
	}
	if state := d.machine.State(); d.inJournal && !d.takenOver.Load() && state.WaveCount() > 0 {
		if _, err := d.save(d.workCtx, rollout.Save{State: state, StateChanged: true}); err != nil &&
			!d.takenOver.Load() {
			d.groups.Log.Warn("failed to record a suspended rollout", "group", d.spec.Name, "rollout", d.id,
				"error", err.Error())
		}
	}
}

func (d *actionDriver) reportProgress() {
	if d.onProgress == nil {
		return
	}
	if d.lastProgressLine == rollout.PausedReason && d.machine.Reason() == "" {
		d.lastProgressLine = ""
		d.onProgress("group " + d.spec.Name + ": resumed: Orca is polling the task again")
	}
	// Report the start of a wave and the start of its soak immediately.
	wave, soaking := d.machine.CurrentWave()
	since := time.Since(d.lastProgressAt)
	// Otherwise, build the line at most once per tick. That copies the state of every member.
	if wave == d.lastProgressWave && (!soaking || wave == d.lastSoakWave) &&
		(since < minProgressInterval || time.Since(d.lastProgressCheckAt) < rollout.TickInterval) {
		return
	}
	d.lastProgressCheckAt = time.Now()
	state := d.machine.State()
	if state.Outcome != rollout.Running {
		return
	}
	if soaking && wave != d.lastSoakWave && state.Reason == rollout.PausedReason {
		soak := state // A soak continues during a pause, and may end before the pause does.
		soak.Reason = ""
		d.onProgress("group " + d.spec.Name + ": " + soak.Progress())
	}
	if soaking {
		d.lastSoakWave = wave
	}
	if line := state.Progress(); line != "" && (line != d.lastProgressLine || since >= maxProgressInterval) {
		d.lastProgressLine, d.lastProgressWave, d.lastProgressAt = line, state.StartedWaveCount, time.Now()
		d.onProgress("group " + d.spec.Name + ": " + line)
	}
}
