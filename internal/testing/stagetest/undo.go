package stagetest

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const undoVerb = "UndoRollout"

func undoStep(s *sequence) { undo(s, noFault, "") }

func partialUndoStep(s *sequence) { undo(s, s.anyFault(), "") }

// undoInSamePipelineStep is a conditional stage after a deploy, or the restart of an undo.
func undoInSamePipelineStep(s *sequence) {
	if s.last != nil {
		undo(s, noFault, s.last.execution)
	}
}

func undoArguments(revision int) string {
	return fmt.Sprintf("rollout undo deployment/%s --to-revision=%d", deploymentName, revision)
}

// planUndo goes back one revision in a member's own history, as Clouddriver does.
func planUndo(p planner) ([]*command, error) {
	output, err := p.read("rollout history deployment/" + deploymentName)
	if err != nil {
		return nil, err
	}
	var revisions []int
	for line := range strings.Lines(string(output)) {
		first, _, _ := strings.Cut(line, " ")
		if revision, err := strconv.Atoi(first); err == nil {
			revisions = append(revisions, revision)
		}
	}
	if len(revisions) < 2 {
		return nil, errors.New("there are too few revisions to roll back")
	}
	return []*command{p.command(undoArguments(revisions[len(revisions)-2]))}, nil
}

func undo(s *sequence, f fault, execution string) {
	h := &s.deployment
	description := "undo one revision"
	if execution != "" {
		description += " in the same pipeline"
	}
	a := s.run(stage{verb: undoVerb, description: description, plan: planUndo, execution: execution}, f)
	h.recordEdits(a)
	target, isObvious := h.obviousUndoTarget()
	latest := h.latest()
	mayUndoNothing := slices.Contains(h.mayUndoNothing, a.execution)

	checkIdleUndo(s, a)
	checkRepeatedUndo(s, a, latest)
	if a.err == nil || len(a.changed()) > 0 {
		h.lastDeploy = nil
		if !latest.isDoubtful {
			h.withdrawLatest()
		}
	}
	checkUndoneMembers(s, a)
	if a.err == nil && !latest.isDoubtful {
		requireReleaseGone(s, a, latest)
	}

	needsChange := slices.ContainsFunc(a.connected, func(n int) bool { return a.before[n].template() != target })
	isPermitted := needsChange || mayUndoNothing
	if isObvious && isPermitted {
		s.requireSuccess(unambiguousStageSucceeds, a)
		requireTemplate(s, a, target)
	}
}

// checkIdleUndo checks that an undo without a change fails, and records the undo for the next such check.
func checkIdleUndo(s *sequence, a *attempt) {
	h := &s.deployment
	hasChanged := len(a.changed()) > 0
	maySucceed := hasChanged || h.hasIncompleteUndo || slices.Contains(h.mayUndoNothing, a.execution)
	if a.err == nil && !maySucceed {
		s.fail(idleUndoFails, "the undo succeeded, and changed nothing")
	}

	if a.err == nil || hasChanged {
		h.mayUndoNothing = append(h.mayUndoNothing, a.execution)
	}
	if a.isComplete() {
		h.hasIncompleteUndo = false
	} else if a.err != nil && hasChanged {
		h.hasIncompleteUndo = true
	}
}

// checkRepeatedUndo checks and records that each member changes only once, however often a release is undone.
func checkRepeatedUndo(s *sequence, a *attempt, latest *release) {
	for _, n := range a.changed() {
		left, wasUndone := latest.undone[n]
		if wasUndone && left == a.before[n].template() && !latest.isDoubtful {
			s.fail(rerunKeepsFinishedMembers, "a second undo changed cluster %d", n)
		}
		latest.undone[n] = a.after[n].template()
	}
}

// checkUndoneMembers checks that the members with a new template have good ones with the same image. Their settings can
// differ, because a release keeps the patch that only some members have.
func checkUndoneMembers(s *sequence, a *attempt) {
	var first template
	for _, n := range a.changed() {
		t := a.after[n].template()
		if t == a.before[n].template() {
			continue
		}
		if !s.deployment.isGood(t) {
			s.fail(withdrawnReleaseStaysOut, "the undo gave %s to cluster %d", t, n)
		}
		if first == (template{}) {
			first = t
		}
		if t.image != first.image {
			s.fail(undoKeepsGroupTogether, "the undo gave %s to one member, and %s to another", first, t)
		}
	}
}

// requireReleaseGone fails if a member keeps a withdrawn release, unless that release repeated a good one and stopped.
func requireReleaseGone(s *sequence, a *attempt, r *release) {
	for _, n := range a.connected {
		t, gotRelease := r.templates[n]
		repeatsGoodRelease := !r.hasSucceeded && s.deployment.isGood(t)
		if gotRelease && !repeatsGoodRelease && a.after[n].template() == t && !isSkipped(s, a, n) {
			s.fail(undoRemovesLatestRelease, "cluster %d still runs %s", n, t)
		}
	}
}

// isSkipped reports whether an undo has returned other members to a template that a member lacks, and has named that
// member in a warning.
func isSkipped(s *sequence, a *attempt, n int) bool {
	lacksResultOf := func(other int) bool { return !s.hasRevision(n, a.after[other].template()) }
	return slices.ContainsFunc(a.changed(), lacksResultOf) && strings.Contains(a.warnings, s.accounts[n])
}

// requireTemplate fails if a stage has succeeded, and a connected member has another template.
func requireTemplate(s *sequence, a *attempt, want template) {
	for _, n := range a.connected {
		if got := a.after[n].template(); a.err == nil && got != want {
			s.fail(unambiguousStageSucceeds, "cluster %d runs %s, want %s", n, got, want)
		}
	}
}

// revisionUndoStep goes back to a revision number that a user has read in the first member.
func revisionUndoStep(s *sequence) {
	first := s.group.Members[0]
	revisions := s.readRevisions(first)
	if len(revisions) < 2 {
		return
	}
	arguments := undoArguments(pick(s, revisions[:len(revisions)-1]...))
	a := s.run(newFixedStage(undoVerb, arguments, namespacedCommand(s.name, arguments)), noFault)
	s.deployment.recordEdits(a)
	checkIdleUndo(s, a)
	checkUndoneMembers(s, a)
	if a.err != nil {
		return
	}

	for _, n := range a.connected {
		got, want := a.after[n].template().image, a.after[first].template().image
		if got != want && !isSkipped(s, a, n) {
			s.fail(undoKeepsGroupTogether, "cluster %d runs %s, and cluster %d runs %s", n, got, first, want)
		}
	}
	s.deployment.latest().isDoubtful = true
	s.deployment.lastDeploy = nil
	s.noteOutsideChange()
}
