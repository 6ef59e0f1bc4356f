package stagetest

import (
	"maps"
	"slices"
)

// peerTemplate returns what every member should run, and reports whether that is certain: the latest stage that set a
// template is a successful deploy, and it has left the same template in all members that it reached.
func (h *deploymentHistory) peerTemplate() (_ template, isCertain bool) {
	a := h.lastDeploy
	if a == nil {
		return template{}, false
	}
	t := a.after[a.connected[0]].template()
	differs := func(n int) bool { return a.after[n].template() != t }
	if slices.ContainsFunc(a.connected, differs) {
		return template{}, false
	}
	if t.setting != h.goodSetting { // The group has not asked for that value.
		t.setting = ""
	}
	return t, true
}

// lacks reports whether t has another image than want, or lacks its setting.
func (t template) lacks(want template) bool {
	if t.image != want.image {
		return true
	}
	return want.setting != "" && t.setting != want.setting
}

// checkDrift checks that a report of no drift is true.
func checkDrift(s *sequence) {
	want, isCertain := s.deployment.peerTemplate()
	if !isCertain {
		return
	}
	for _, n := range s.group.Members {
		if got := s.live[n].template(); got.lacks(want) && s.env.Drift() == (Drift{}) {
			s.fail(driftIsReported, "there is no drift, but cluster %d runs %q instead of %s", n, got, want)
		}
	}
}

// runSync returns the state before a sync, and the result of the sync.
func runSync(s *sequence) (before snapshot, err error) {
	s.logStep("sync")
	err = s.env.Sync()
	before = s.refresh()
	s.logResult(err)
	s.requireOnlyChanged(before, s.group.Members)
	s.last = nil
	if len(s.live.changedSince(before)) > 0 {
		s.noteOutsideChange()
	}
	return before, err
}

// hasOnlyNewMembers reports whether the members that lack the last deploy are all empty, and some other member has it.
func (s *sequence) hasOnlyNewMembers(state snapshot, want template) bool {
	hasPeer := false
	for _, n := range s.group.Members {
		if len(state[n]) == 0 {
			continue
		}
		if !maps.Equal(state[n], s.deployment.lastDeploy.after[n]) || state[n].template() != want {
			return false
		}
		hasPeer = true
	}
	return hasPeer
}

// syncStep syncs the Deployment. A sync must fill a new member. It may refuse to update others, but must then fail.
func syncStep(s *sequence) {
	checkDrift(s)
	before, err := runSync(s)
	want, isCertain := s.deployment.peerTemplate()
	mustSucceed := isCertain && !s.deployment.hasUnstoredPatch && s.hasOnlyNewMembers(before, want)
	if err != nil && mustSucceed {
		s.fail(syncedMemberMatchesPeers, "the sync failed: %v", err)
	}
	for _, n := range s.group.Members {
		got := s.live[n].template()
		if got.image != before[n].template().image && !s.deployment.isGoodImage(got.image) {
			s.fail(withdrawnReleaseStaysOut, "the sync gave %s to cluster %d", got, n)
		}
		mustMatch := err == nil || got != before[n].template()
		if isCertain && mustMatch && got.lacks(want) {
			s.fail(syncedMemberMatchesPeers, "cluster %d runs %q, and its peers run %s", n, got, want)
		}
	}
}

// syncVersionsStep checks that a sync creates no version that has failed or was rolled back.
func syncVersionsStep(s *sequence) {
	before, _ := runSync(s) // A sync may refuse to create a version next to another.
	for _, n := range s.group.Members {
		for name, w := range s.live[n] {
			if before[n][name].image != w.image && s.versions.failedImages[w.image] {
				s.fail(withdrawnReleaseStaysOut, "the sync gave %s to cluster %d", w.image, n)
			}
		}
	}
}
