package stagetest

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const undoVerb = "UndoRollout"

func undoStep(s *sequence) { undo(s, noFault) }

func partialUndoStep(s *sequence) { undo(s, s.anyFault()) }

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

func undo(s *sequence, f fault) {
	h := &s.deployment
	target, isObvious := h.obviousUndoTarget()
	a := s.run(stage{verb: undoVerb, description: "undo one revision", plan: planUndo}, f)
	latest := h.latest()
	checkRepeatedUndo(s, a, latest)
	if a.err == nil || a.wasAborted {
		h.lastDeploy = nil
		if !latest.isDoubtful {
			h.withdrawLatest()
		}
	}
	checkUndoneMembers(s, a)

	if a.err == nil && !latest.isDoubtful {
		requireReleaseGone(s, a, latest)
	}
	// An undo may fail if only a disconnected member has to change.
	needsChange := slices.ContainsFunc(a.connected, func(n int) bool { return a.before[n].template() != target })
	mayFail := a.hasSkipped && !needsChange
	if isObvious && !mayFail {
		s.requireSuccess(unambiguousStageSucceeds, a)
		requireTemplate(s, a, target)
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
		if gotRelease && !repeatsGoodRelease && a.after[n].template() == t {
			s.fail(undoRemovesLatestRelease, "cluster %d still runs %s", n, t)
		}
	}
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
	checkUndoneMembers(s, a)
	if a.err != nil {
		return
	}

	for _, n := range a.connected {
		if got, want := a.after[n].template().image, a.after[first].template().image; got != want {
			s.fail(undoKeepsGroupTogether, "cluster %d runs %s, and cluster %d runs %s", n, got, first, want)
		}
	}
	s.deployment.latest().isDoubtful = true
	s.deployment.lastDeploy = nil
	s.noteOutsideChange()
}
