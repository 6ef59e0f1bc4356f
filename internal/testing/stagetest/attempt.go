package stagetest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// fault is what keeps a stage from reaching all members.
type fault int

const (
	noFault fault = iota
	// abortFault aborts the rollout between two waves.
	abortFault
	// disconnectFault disconnects the agent of one member for the duration of the stage.
	disconnectFault
)

func (s *sequence) anyFault() fault { return pick(s, abortFault, disconnectFault) }

func (s *sequence) rareFault() fault { return pick(s, noFault, noFault, noFault, s.anyFault()) }

// attempt is one run of a stage, with the states that the oracle read around it.
type attempt struct {
	id, execution string
	err           error
	warnings      string
	// shownTarget is the dynamic target that the stage shows.
	shownTarget string
	// connected lists the members that the stage could reach.
	connected []int
	// before and after surround the stage and its automatic rollback. After an abort, peak precedes the rollback.
	before, peak, after snapshot

	wasAborted, hasSkipped bool
	// onRollback, if set, updates the oracle's memory after a manual rollback. Other stages are not rolled back.
	onRollback func()
}

func (a *attempt) isComplete() bool { return a.err == nil && !a.hasSkipped }

func (a *attempt) changed() []int { return a.after.changedSince(a.before) }

// run runs a stage, and checks what holds for all stages.
func (s *sequence) run(st stage, f fault) *attempt { return s.runDuring(st, f, func() {}) }

// runDuring is like run, but calls wait before it reads the result.
func (s *sequence) runDuring(st stage, f fault, wait func()) *attempt {
	s.logStep("%s", st.description)
	t := newTask(s.env, st)
	a := &attempt{id: t.request.GetId(), execution: t.request.GetExecution(), connected: s.group.Members,
		before: s.live}
	if f == abortFault {
		s.prepareAbort(t, a)
	}
	if f == disconnectFault {
		defer s.disconnectMember(t, a)()
	}

	a.err = t.run()
	wait()
	if a.err != nil && t.request.GetRecorded() {
		s.env.AwaitRollback(a.id)
	}
	s.refresh()
	s.logResult(a.err)
	a.after = s.live
	a.shownTarget = t.shownTarget()
	a.warnings = strings.Join(t.warnings, "\n")
	if !a.wasAborted {
		a.peak = a.after
	}
	s.last = a

	s.requireOnlyChanged(a.before, a.connected)
	if st.verb != deployVerb { // checkDeploy knows which deploys must fail.
		s.checkFailure(a)
	}
	return a
}

func (s *sequence) prepareAbort(t *task, a *attempt) {
	if len(a.connected) == 1 {
		return
	}
	firstAbortedWave := 2 + s.random.IntN(len(a.connected)-1)
	t.beforeWave = func(wave int) {
		if wave < firstAbortedWave || a.wasAborted {
			return
		}
		s.logDetail("abort before wave %d", wave)
		s.refresh()
		a.peak = s.live
		a.wasAborted = true
		s.env.Abort(a.id)
	}
}

func (s *sequence) disconnectMember(t *task, a *attempt) (reconnect func()) {
	candidates := slices.DeleteFunc(slices.Clone(a.connected), func(n int) bool { return !s.env.CanDisconnect(n) })
	if len(a.connected) == 1 || len(candidates) == 0 {
		return func() {}
	}
	n := pick(s, candidates...)
	s.logDetail("cluster %d is disconnected", n)
	s.env.SetConnected(n, false)
	t.disconnected = s.accounts[n]
	a.connected = without(a.connected, n)
	a.hasSkipped = true
	return func() { s.env.SetConnected(n, true) }
}

// checkFailure fails if a stage has failed halfway without a reason.
func (s *sequence) checkFailure(a *attempt) {
	if a.err == nil || a.wasAborted {
		return
	}
	if a.failsInCrashingMember() {
		return
	}
	if changed := a.changed(); len(changed) > 0 {
		s.fail(refusalChangesNothing, "the stage failed, but changed the clusters %v", changed)
	}
}

// failsInCrashingMember reports whether a member's workload crashed before the stage, which its health check can find.
func (a *attempt) failsInCrashingMember() bool {
	return slices.ContainsFunc(a.connected, func(n int) bool { return a.before[n].crashes() })
}

// requireSuccess fails if a stage has failed for another reason than an abort.
func (s *sequence) requireSuccess(p property, a *attempt) {
	if a.err != nil && !a.wasAborted {
		s.fail(p, "the stage failed: %v", a.err)
	}
}

// checkDeploy checks that a deploy succeeds everywhere, unless its image crashes. failure is the property that the
// failure of a good release violates.
func (s *sequence) checkDeploy(a *attempt, image string, failure property) {
	if isCrashing(image) {
		if a.err == nil {
			s.fail(badReleaseFails, "the deploy of %s succeeded", image)
		}
		return
	}
	s.requireSuccess(failure, a)
	if a.err != nil {
		return
	}
	for _, n := range a.connected {
		if !a.after[n].has(func(w workload) bool { return w.image == image }) {
			s.fail(unambiguousStageSucceeds, "cluster %d lacks %s", n, image)
		}
	}
}

// rollbackStep rolls back the stage of the previous step.
func rollbackStep(s *sequence) {
	a := s.last
	if a == nil || a.onRollback == nil || len(a.changed()) == 0 {
		return
	}
	s.logStep("roll back the last rollout")
	err := s.env.RollBack(a.id)
	s.requireOnlyChanged(s.refresh(), a.connected)
	s.logResult(err)
	s.last = nil

	isRestored := slices.EqualFunc(s.live, a.before, func(live, before cluster) bool {
		return maps.EqualFunc(live, before, func(x, y workload) bool { return x.template == y.template })
	})
	if err == nil && !isRestored {
		s.fail(rollbackRestores, "the earlier state was %v", a.before)
	}
	if isRestored {
		a.onRollback()
	}
	if err != nil {
		s.noteOutsideChange()
	}
}

// patchDirectly changes a workload without Fairlead.
func (s *sequence) patchDirectly(n int, patch Patch) {
	s.logStep("%s", describePatch(n, patch))
	must.NoError(s.t, s.env.Patch(n, patch))
	s.refresh()
}

func describePatch(n int, patch Patch) string {
	return fmt.Sprintf("%s patches %s in cluster %d: %s", patch.Manager, patch.Name, n, patch.Body)
}
