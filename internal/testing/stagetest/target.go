package stagetest

import (
	"fmt"
	"maps"
	"strconv"
)

// action is what a stage does to its dynamic target.
type action struct {
	verb, description string
	// replicas is set for a Scale stage.
	replicas *int
	plan     func(planner) ([]*command, error)
	// change updates a version as the action would. It is nil for a delete.
	change func(*workload)
}

func (a action) deletes() bool { return a.change == nil }

// result returns the state after the action has changed one version.
func (a action) result(before cluster, name string) cluster {
	after := maps.Clone(before)
	if a.deletes() {
		delete(after, name)
		return after
	}
	w := before[name]
	a.change(&w)
	after[name] = w
	return after
}

// planCommand returns a plan with one command. format has a verb for the name of the target.
func planCommand(format string) func(planner) ([]*command, error) {
	return func(p planner) ([]*command, error) { return []*command{p.command(fmt.Sprintf(format, p.target))}, nil }
}

func deleteAction() action {
	return action{verb: "Delete", description: "delete", plan: planCommand("delete replicaSet/%s --ignore-not-found=true")}
}

func scaleAction(replicas int) action {
	return action{verb: "Scale", description: fmt.Sprint("scale to ", replicas), replicas: &replicas,
		plan:   planCommand("scale replicaSet/%s --replicas=" + strconv.Itoa(replicas)),
		change: func(w *workload) { w.replicas = replicas }}
}

func patchAction(note string) action {
	patch := fmt.Sprintf(`{"metadata":{"labels":{%q:%q}}}`, noteLabel, note)
	return action{verb: "Patch", description: "add " + note + " to",
		plan:   planCommand("patch replicaSet %s --type strategic --patch " + patch),
		change: func(w *workload) { w.note = note }}
}

func trafficAction(enables bool) action {
	a := action{verb: "Disable", description: "disable",
		plan:   func(p planner) ([]*command, error) { return planTraffic(p, enables) },
		change: func(w *workload) { w.isEnabled = enables }}
	if enables {
		a.verb = "Enable"
		a.description = "enable"
	}
	return a
}

func (s *sequence) anyAction() action {
	return pick(s, deleteAction(), scaleAction(0), scaleAction(pick(s, 1, 2, 4)), patchAction(s.uniqueValue("note")),
		trafficAction(true), trafficAction(false))
}

func (s *sequence) anyCriteria() criteria {
	return pick(s, newest, secondNewest, secondNewest, oldest, largest, smallest)
}

func targetStep(s *sequence) { runTargetStage(s, s.anyAction(), s.anyCriteria(), s.rareFault()) }

func rerunStep(s *sequence) { runTwice(s, s.anyAction(), s.anyCriteria()) }

// laterRerunStep runs another step between two attempts of a stage.
func laterRerunStep(s *sequence) {
	act, c := s.anyAction(), s.anyCriteria()
	runTargetStage(s, act, c, s.anyFault())
	pick(s, targetStep, resizeStep, versionStep, rollbackStep, addAllMembersStep)(s)
	runTargetStage(s, act, c, noFault)
}

// runTwice finishes a partial rollout. Together, the attempts of an unambiguous stage have the effect of a single one.
func runTwice(s *sequence, act action, c criteria) {
	first := runTargetStage(s, act, c, s.anyFault())
	if first.isComplete() {
		return
	}
	second := runTargetStage(s, act, c, noFault)
	if first.obviousTarget == "" {
		return
	}
	s.requireSuccess(unambiguousStageSucceeds, second.attempt)
	for _, n := range second.connected {
		if want := act.result(first.before[n], first.obviousTarget); !maps.Equal(second.after[n], want) {
			s.fail(unambiguousStageSucceeds, "after the rerun, cluster %d has %v, want %v", n, second.after[n], want)
		}
	}
}

func runTargetStage(s *sequence, act action, c criteria, f fault) targetAttempt {
	st := stage{verb: act.verb, description: fmt.Sprintf("%s the %s version", act.description, c), plan: act.plan,
		selection: &selection{criteria: c, replicas: act.replicas}}
	a := targetAttempt{attempt: s.run(st, f), action: act, criteria: c}
	s.logDetail("the stage shows %q", a.shownTarget)

	earlier := s.versions.partial[st.description]
	if earlier == nil {
		a.obviousTarget = findObviousTarget(s, a)
		checkFirstAttempt(s, a)
	} else {
		checkRerun(s, a, earlier)
	}
	checkLastRunningVersion(s, a)
	checkPreviousVersion(s, a)
	s.versions.record(st.description, a)
	if act.deletes() && a.wasAborted && s.group.AutoRollback {
		s.versions.wasRecreated = true
	}
	return a
}
