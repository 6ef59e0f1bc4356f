package stagetest

import (
	"maps"
	"slices"
)

// release is a deploy, a patch or a hotfix that gave a member a new pod template.
type release struct {
	// templates has the result in each member that got the release, as far as the oracle saw it.
	templates map[int]template
	// period is deploymentHistory.period at the time of the release.
	period int

	hasSucceeded, isComplete, isWithdrawn bool
	// isDoubtful is true if an undo may or may not withdraw the release, such as after an undo to a revision number.
	isDoubtful bool
	// isHotfix is true if no stage has made the release.
	isHotfix bool
	// undone has the template that an undo of the release has left in each member that it changed.
	undone map[int]template
}

func (r *release) isGood() bool { return r.hasSucceeded && !r.isWithdrawn }

func (r *release) has(t template) bool {
	return slices.Contains(slices.Collect(maps.Values(r.templates)), t)
}

func (r *release) sharesTemplateWith(other *release) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r.templates)), other.has)
}

// onlyTemplate returns the template of a release, and reports whether all members got the same one.
func (r *release) onlyTemplate() (_ template, isUniform bool) {
	templates := slices.Compact(slices.Collect(maps.Values(r.templates)))
	if len(templates) != 1 {
		return template{}, false
	}
	return templates[0], true
}

// deploymentHistory is what a user knows about the stages that have changed the Deployment.
type deploymentHistory struct {
	autoscaler autoscaler
	// releases starts with the oldest release.
	releases []*release
	// images lists the healthy images that were deployed.
	images []string
	// period increases with every change that is not a stage on the group.
	period int

	// mayUndoNothing has the executions whose stage has failed or was an undo, since the last successful release.
	mayUndoNothing []string
	// hasIncompleteUndo is true if an undo has failed after a change, and no later undo or release has succeeded.
	hasIncompleteUndo bool

	// lastDeploy is the latest deploy if it has succeeded, and if no patch, undo or rollback has followed.
	lastDeploy *attempt
	// goodSetting is the value of the latest patch if it has succeeded, and was not rolled back.
	goodSetting string
	// hasUnstoredPatch is true once a patch has failed or has not directly followed a successful deploy. The group may
	// then be unable to store its result, so that a sync refuses the Deployment.
	hasUnstoredPatch bool
}

func (h *deploymentHistory) latest() *release { return h.releases[len(h.releases)-1] }

// startPeriod records a change that is not a stage on the group. A hotfix may then no longer be in every member.
func (h *deploymentHistory) startPeriod() {
	h.period++
	if len(h.releases) > 0 && h.latest().isHotfix {
		h.latest().isDoubtful = true
	}
}

// recordHotfix records what some members run as a good release.
func (h *deploymentHistory) recordHotfix(state snapshot, members []int) {
	r := &release{templates: map[int]template{}, undone: map[int]template{}, period: h.period, hasSucceeded: true,
		isComplete: true, isHotfix: true}
	for _, n := range members {
		r.templates[n] = state[n].template()
	}
	h.releases = append(h.releases, r)
	h.lastDeploy = nil
}

// recordEdits runs before the record of a stage. If the stage has found only edited members, it may take the edits for
// a hotfix. If it has reached only one member, it may take a hotfix for an edit.
func (h *deploymentHistory) recordEdits(a *attempt) {
	deployed := slices.DeleteFunc(slices.Clone(a.connected), func(n int) bool { return len(a.before[n]) == 0 })
	if len(deployed) == 0 {
		return
	}
	isReleased := func(n int) bool {
		return slices.ContainsFunc(h.releases, func(r *release) bool { return r.has(a.before[n].template()) })
	}
	if !slices.ContainsFunc(deployed, isReleased) {
		h.recordHotfix(a.before, deployed)
		h.startPeriod()
	} else if h.latest().isHotfix && len(a.connected) == 1 {
		h.startPeriod()
	}
}

func (h *deploymentHistory) recordDeploy(a *attempt, image string) {
	crashes := isCrashing(image)
	if !crashes {
		h.images = append(h.images, image)
	}
	h.record(a, crashes)
	if a.err == nil {
		h.lastDeploy = a
	}
}

func (h *deploymentHistory) recordPatch(a *attempt, setting string) {
	if a.err != nil || h.lastDeploy == nil {
		h.hasUnstoredPatch = true
	}
	h.record(a, true)
	h.goodSetting = ""
	if a.err == nil {
		h.goodSetting = setting
	}
}

// record adds the release of a stage, if there is one. isNew is true if no member had the stage's template, so that
// it is a release even if an automatic rollback has hidden it from the oracle.
func (h *deploymentHistory) record(a *attempt, isNew bool) {
	h.recordEdits(a)
	h.lastDeploy = nil
	if a.err == nil {
		h.mayUndoNothing = nil
		h.hasIncompleteUndo = false
	} else {
		h.mayUndoNothing = append(h.mayUndoNothing, a.execution)
	}

	r := &release{templates: map[int]template{}, undone: map[int]template{}, period: h.period,
		hasSucceeded: a.err == nil, isComplete: a.isComplete()}
	isRelease := isNew
	for _, n := range a.connected {
		hasChanged := a.peak[n].template() != a.before[n].template()
		if hasChanged {
			isRelease = true
		}
		if hasChanged || r.hasSucceeded {
			r.templates[n] = a.peak[n].template()
		}
	}
	if !isRelease {
		h.recordRepetition(r)
		return
	}

	h.releases = append(h.releases, r)
	a.onRollback = func() {
		r.isWithdrawn = true
		h.lastDeploy = nil
		if !maps.Equal(a.settings(a.before), a.settings(a.after)) {
			h.goodSetting = ""
		}
	}
}

// recordRepetition records a deploy that has changed no template. Unless it repeats a good latest release and succeeds,
// the next undo may mean either this deploy or that release.
func (h *deploymentHistory) recordRepetition(r *release) {
	repeatsLatest := h.latest().isGood() && h.latest().sharesTemplateWith(r)
	if r.hasSucceeded && repeatsLatest {
		return
	}
	r.isDoubtful = true
	h.startPeriod()
	h.releases = append(h.releases, r)
}

func (a *attempt) settings(state snapshot) map[int]string {
	settings := map[int]string{}
	for _, n := range a.connected {
		settings[n] = state[n].template().setting
	}
	return settings
}

// withdrawLatest records an undo. It also withdraws directly preceding deploys of the same template, such as a partial
// one.
func (h *deploymentHistory) withdrawLatest() {
	latest := h.latest()
	latest.isWithdrawn = true
	if !latest.hasSucceeded {
		return
	}
	for _, r := range slices.Backward(h.releases) {
		if r.isGood() && !r.sharesTemplateWith(latest) {
			return
		}
		r.isWithdrawn = true
	}
}

// isGood reports whether a release with the template has succeeded, and was not withdrawn.
func (h *deploymentHistory) isGood(t template) bool {
	return slices.ContainsFunc(h.releases, func(r *release) bool { return r.isGood() && r.has(t) })
}

func (h *deploymentHistory) isGoodImage(image string) bool {
	for _, r := range h.releases {
		for _, t := range r.templates {
			if r.isGood() && t.image == image {
				return true
			}
		}
	}
	return false
}

// obviousUndoTarget returns the template that every user expects from an undo, and reports whether there is one: all
// members ran the previous good release, and only stages on the group have changed them since.
func (h *deploymentHistory) obviousUndoTarget() (_ template, isObvious bool) {
	latest := h.latest()
	for _, r := range slices.Backward(h.releases[:len(h.releases)-1]) {
		if !r.isGood() {
			continue
		}
		if r.sharesTemplateWith(latest) || !r.isComplete || r.period != h.period {
			return template{}, false
		}
		return r.onlyTemplate()
	}
	return template{}, false
}
