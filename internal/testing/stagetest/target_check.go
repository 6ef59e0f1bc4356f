package stagetest

import (
	"maps"
	"slices"
)

// targetAttempt is one run of a stage with a dynamic target.
type targetAttempt struct {
	*attempt

	action   action
	criteria criteria
	// obviousTarget is the version that the stage means in every member, or "" if that is not certain.
	obviousTarget string
}

// versionHistory is what a user knows about the stages that have changed the versions.
type versionHistory struct {
	// failedImages has the images whose deploy failed or was rolled back.
	failedImages map[string]bool
	// partial has the stages that have not reached all members, by description.
	partial map[string]*partialStage
	// wasRecreated is true after the rollback of a delete. Clouddriver orders versions by their creation time, so the
	// recreated version then counts as the newest.
	wasRecreated bool
}

// partialStage is a stage with a dynamic target that a rerun would finish.
type partialStage struct {
	// finished has the state that the stage has left in each member that it changed.
	finished map[int]cluster
}

// doubtPartialStages records an event after which a stage may either continue or start again.
func (h *versionHistory) doubtPartialStages() {
	for _, p := range h.partial {
		clear(p.finished)
	}
}

func (h *versionHistory) record(description string, a targetAttempt) {
	if h.partial[description] == nil { // The rollback of a rerun can include the earlier attempts.
		a.onRollback = func() {
			h.doubtPartialStages()
			if a.action.deletes() {
				h.wasRecreated = true
			}
		}
	}
	if a.isComplete() {
		delete(h.partial, description)
		return
	}
	wasRefused := a.err != nil && !a.wasAborted && !a.failsInCrashingMember()
	if wasRefused {
		return
	}

	if h.partial[description] == nil {
		h.partial[description] = &partialStage{finished: map[int]cluster{}}
	}
	for _, n := range a.changed() {
		h.partial[description].finished[n] = a.after[n]
	}
}

// findObviousTarget returns the target of a stage if all members have the same good versions, or "".
func findObviousTarget(s *sequence, a targetAttempt) string {
	versions := a.before[s.group.Members[0]]
	for _, n := range s.group.Members {
		if !maps.Equal(a.before[n], versions) {
			return ""
		}
	}
	if versions.has(func(w workload) bool { return s.versions.failedImages[w.image] }) {
		return ""
	}
	byAge, isOrdered := s.versions.versionsByAge(a)
	if !isOrdered || a.criteria.choose(versions, byAge) != a.shownTarget {
		return ""
	}
	return a.shownTarget
}

// versionsByAge returns the names in the connected members, and reports whether their order is certain. A deploy reuses
// a name that only a former or disconnected member has.
func (h *versionHistory) versionsByAge(a targetAttempt) (names []string, isOrdered bool) {
	if h.wasRecreated {
		return nil, false
	}
	images := map[string]string{}
	for _, n := range a.connected {
		for name, w := range a.before[n] {
			if other, exists := images[name]; exists && other != w.image {
				return nil, false
			}
			images[name] = w.image
		}
	}
	names = slices.Sorted(maps.Keys(images))
	for i := 1; i < len(names); i++ {
		if images[names[i]] < images[names[i-1]] {
			return nil, false
		}
	}
	return names, true
}

// checkFirstAttempt checks that a stage has changed the right version, wherever that is certain.
func checkFirstAttempt(s *sequence, a targetAttempt) {
	if a.obviousTarget != "" {
		s.requireSuccess(unambiguousStageSucceeds, a.attempt)
	}
	byAge, isOrdered := s.versions.versionsByAge(a)
	if a.err != nil || !isOrdered {
		return
	}

	for _, n := range a.connected {
		own := a.before[n]
		target := a.obviousTarget
		if _, hasNewest := own[byAge[len(byAge)-1]]; hasNewest && len(own) > 1 {
			target = a.criteria.choose(own, own.names())
		}
		if target == "" {
			continue
		}
		if want := a.action.result(own, target); !maps.Equal(a.after[n], want) {
			s.fail(targetIsReached, "cluster %d has %v, want %v", n, a.after[n], want)
		}
	}
}

func checkRerun(s *sequence, a targetAttempt, earlier *partialStage) {
	for _, n := range a.changed() {
		if left, isFinished := earlier.finished[n]; isFinished && maps.Equal(left, a.before[n]) {
			s.fail(rerunKeepsFinishedMembers, "cluster %d had %v", n, left)
		}
	}
}

func checkLastRunningVersion(s *sequence, a targetAttempt) {
	if a.err != nil { // The members that keep a version may be those that the stage has not reached.
		return
	}
	if !slices.ContainsFunc(a.connected, func(n int) bool { return a.after[n].isRunning() }) {
		return
	}
	for _, n := range a.connected {
		if a.before[n].isRunning() && !a.after[n].isRunning() {
			s.fail(lastRunningVersionSurvives, "cluster %d had %v", n, a.before[n])
		}
	}
}

// checkPreviousVersion checks the stages with which a pipeline goes back to the second newest version.
func checkPreviousVersion(s *sequence, a targetAttempt) {
	if a.criteria != secondNewest {
		return
	}
	first := ""
	for _, n := range a.changed() {
		for name, w := range a.after[n] {
			if !isPromoted(a.before[n][name], w) {
				continue
			}
			if s.versions.failedImages[w.image] {
				s.fail(previousVersionIsGood, "cluster %d went back to %s, whose deploy failed", n, w.image)
			}
			if first == "" {
				first = w.image
			}
			if w.image != first {
				s.fail(previousVersionIsGood, "one member went back to %s, and another to %s", first, w.image)
			}
		}
	}
}

// isPromoted reports whether a version was enabled, patched or scaled up.
func isPromoted(before, after workload) bool {
	if after.isEnabled && !before.isEnabled {
		return true
	}
	return after.note != before.note || after.replicas > before.replicas
}
