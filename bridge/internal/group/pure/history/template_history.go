package history

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// TemplateHistory has the releases of one workload's pod template in a group. It defines "previous" for an undo.
//
//   - A release is a deploy, or a patch of the pod template. A restart, a scale and a sync are not releases.
//   - An annotation or a variable that someone else adds to the pod template is no release, whoever adds it.
//   - What all members run without a recorded rollout, such as a hotfix or an expired deploy, is an outside release.
//   - A release stands if it has succeeded. It is withdrawn if it has failed, was rolled back, or was undone.
//   - An undo goes one step back from the latest release. An earlier undo has already taken that step, so repeating an
//     undo has the same target.
//   - A failed rollout has taken that step too, even a restart. An undo after a failed stage thus keeps a good release.
type TemplateHistory struct {
	// standing is oldest first. It starts with a release without templates, which is the workload's absence.
	standing, withdrawn []*templateRelease
	// stepsTaken counts the releases that were withdrawn since the last successful one. All failures count as one.
	stepsTaken int
	// stepsTakenBy has the pipelines of those failures, and the stages of those undos. It also has the IDs of
	// the rollouts that have stopped a release.
	stepsTakenBy map[string]bool

	// hadWorkload has an entry for each current member. It is true once a rollout other than a sync has found or
	// created the workload there.
	hadWorkload map[string]bool
	// lastReceived is the release that each member has, unless someone has changed the member outside the group.
	lastReceived map[string]*templateRelease
	// isUnverified has the members that the latest undo has changed, but in which that undo has not succeeded.
	isUnverified map[string]bool
}

// TemplateHistory returns the releases that concern a group with the given members.
func (t Timeline) TemplateHistory(group string, members []string) *TemplateHistory {
	h := newTemplateHistory(members)
	for _, e := range slices.Backward(t.Events) {
		switch {
		case e.Action.createsNoRevision(), e.isSuccessOfSmallerGroup(group, members):
		case e.KeepsPodTemplates && !e.isStanding(): // Like a failed scale, such a patch is no failed release.
		case e.Details == nil:
			h = newTemplateHistory(members) // The event's templates are unknown, so nothing before it is reliable.
		default:
			h.add(e, e.Changes(t.Object))
		}
	}
	return h
}

func newTemplateHistory(members []string) *TemplateHistory {
	h := &TemplateHistory{
		standing:     []*templateRelease{newTemplateRelease("an earlier release")},
		stepsTakenBy: map[string]bool{},
		hadWorkload:  map[string]bool{},
		lastReceived: map[string]*templateRelease{},
		isUnverified: map[string]bool{},
	}
	for _, member := range members {
		h.hadWorkload[member] = false
	}
	return h
}

// isSuccessOfSmallerGroup reports whether the event is another group's release to only some of the members, such as to
// the staging clusters. That is no release of this group.
func (e *Event) isSuccessOfSmallerGroup(group string, members []string) bool {
	if e.Group == group || e.Action == Sync || !e.isStanding() {
		return false
	}
	e.buildIndex()
	return slices.ContainsFunc(members, func(name string) bool {
		_, isMember := e.members[name]
		return !isMember
	})
}

// isStanding reports whether the event has succeeded, and no rollback has reverted any part of it.
func (s *Source) isStanding() bool {
	return s.Outcome.Succeeded() && !s.Rollback.MayHaveChangedMembers()
}

// add adds the next newer event.
func (h *TemplateHistory) add(e *Event, changes []Change) {
	if e.Action == Sync {
		h.addSync(changes)
		return
	}
	h.addPreviousState(changes)

	isRelease := slices.ContainsFunc(changes, Change.IsRelease)
	written := slices.DeleteFunc(changes, func(c Change) bool { return !c.IsWritten })
	h.addRestarts(written)
	switch {
	case e.Action == Undo:
		h.addUndo(e, written)
	case !e.isStanding(), h.repeatsRolledBackRelease(written):
		h.addFailure(e, written)
		if isRelease && e.SupersededBy != "" {
			h.stepsTakenBy[e.SupersededBy] = true
		}
	case e.Action == Deploy, slices.ContainsFunc(written, Change.changesVersion):
		h.addSuccess(e, written)
	}
}

// changesVersion reports whether a written change may have replaced the pod template, other than by a restart.
func (c Change) changesVersion() bool {
	return c.Action != Restart && !hasEqualTemplate(c.FingerprintBefore, c.FingerprintAfter)
}

// IsRelease reports whether a change has, or would have, replaced the pod template, other than by a restart.
func (c Change) IsRelease() bool {
	if !c.IsWritten && c.result() == nil {
		return false // Only the write of a patch shows its result.
	}
	return c.Action != Restart && !hasEqualTemplate(c.FingerprintBefore, c.result())
}

// result returns the fingerprint after the change, or the prediction of its dry run, or nil.
func (c Change) result() *kube.Fingerprint { return cmp.Or(c.FingerprintAfter, c.ExpectedFingerprint) }

// addPreviousState adds what a rollout has found in the members, if that is an outside release.
func (h *TemplateHistory) addPreviousState(changes []Change) {
	found := map[string]*kube.Fingerprint{}
	for _, c := range changes {
		found[c.Member.Name] = c.FingerprintBefore
	}
	if r := h.findOutsideRelease(found); r != nil {
		r.markDisputed(changes)
		// Different edits are no release. The oldest known state has to serve, because nothing precedes it.
		if len(r.isDisputed) == 0 || !h.hasRelease() {
			h.addOutsideRelease(r)
		}
	}

	for _, c := range changes {
		_, isMember := h.hadWorkload[c.Member.Name]
		existed := c.FingerprintBefore != nil && c.FingerprintBefore.Exists
		hasWorkload := existed || c.IsInEffect()
		if isMember && hasWorkload {
			h.hadWorkload[c.Member.Name] = true
		}
	}
}

// findOutsideRelease returns the templates that no rollout explains as a release, or nil. Every member that had the
// workload must run such a template, apart from a minority whose fingerprints are nil or missing.
func (h *TemplateHistory) findOutsideRelease(running map[string]*kube.Fingerprint) *templateRelease {
	r := newOutsideRelease("a release without a recorded rollout")
	for member, f := range running {
		if h.findRelease(member, f) == nil {
			r.add(member, f)
		} else if h.hadWorkload[member] {
			return nil
		}
	}

	expected, changed := 0, 0
	for member, hadWorkload := range h.hadWorkload {
		if hadWorkload {
			expected++
		}
		if hadWorkload && r.byMember[member] != nil {
			changed++
		}
	}
	hasMajority := expected == 0 || 2*changed > expected
	if len(r.byMember) == 0 || !hasMajority {
		return nil
	}
	return r
}

// markDisputed finds the members that ran another template than comparable members before a rollout. Members are
// comparable if that rollout has the same result in them, so their own values make no difference.
func (r *templateRelease) markDisputed(changes []Change) {
	versionsByResult := map[string]map[string]string{}
	for _, c := range changes {
		if c.result() == nil || r.byMember[c.Member.Name] == nil {
			continue
		}
		result := versionOf(c.result())
		if versionsByResult[result] == nil {
			versionsByResult[result] = map[string]string{}
		}
		versionsByResult[result][c.Member.Name] = versionOf(c.FingerprintBefore)
	}

	for _, versions := range versionsByResult {
		for _, member := range findOutliers(versions) {
			r.isDisputed[member] = true
		}
	}
}

func (h *TemplateHistory) addOutsideRelease(r *templateRelease) {
	for member := range r.byMember {
		h.lastReceived[member] = r
		if r.isDisputed[member] {
			delete(r.byMember, member)
		}
	}
	r.updateCommon()
	h.standing = append(h.standing, r)
	h.resetSteps()
}

// resetSteps makes the latest standing release the one that the next undo withdraws.
func (h *TemplateHistory) resetSteps() {
	h.stepsTaken = 0
	clear(h.stepsTakenBy)
	clear(h.isUnverified)
}

// addRestarts attributes the templates that keep a member's version to the release that the member ran.
func (h *TemplateHistory) addRestarts(written []Change) {
	for _, c := range written {
		if r := h.findRelease(c.Member.Name, c.FingerprintBefore); r != nil && !c.changesVersion() {
			r.add(c.Member.Name, c.FingerprintAfter)
		}
	}
}

// addSync attributes the templates of a sync to the release that it has copied. A template that no release has was
// rendered from the latest one with the member's own values.
func (h *TemplateHistory) addSync(changes []Change) {
	if !h.hasRelease() {
		return
	}
	for _, c := range changes {
		if !c.IsInEffect() {
			continue
		}
		delete(h.lastReceived, c.Member.Name) // The sync's result says nothing about the release that it has replaced.
		r := cmp.Or(h.findRelease(c.Member.Name, c.result()), h.latest())
		r.add(c.Member.Name, c.result())
		h.lastReceived[c.Member.Name] = r
	}
}

// findBases returns what a patch has modified in each member. A patch keeps the rest of a pod template, so its results
// are one release only if the members ran one release before.
func (h *TemplateHistory) findBases(e *Event, written []Change) map[string]templateBase {
	bases := map[string]templateBase{}
	if e.Action != Modify {
		return bases
	}
	for _, c := range written {
		if !c.changesVersion() || c.FingerprintBefore == nil {
			continue
		}
		member := c.Member.Name
		if r := h.findRelease(member, c.FingerprintBefore); r != nil {
			bases[member] = r.baseIn(member)
		} else {
			bases[member] = templateBase{version: versionOf(c.FingerprintBefore)}
		}
	}
	return bases
}

func (h *TemplateHistory) addSuccess(e *Event, written []Change) {
	bases := h.findBases(e, written)
	if !h.latest().isRepeatedBy(written, h.latest().mayBeResultOf) {
		h.standing = append(h.standing, newTemplateRelease(e.Description))
	}
	h.latest().addBases(bases)
	h.deliver(h.latest(), written)
	h.resetSteps()
}

// deliver records that members have received a standing release.
func (h *TemplateHistory) deliver(r *templateRelease, written []Change) {
	for _, c := range written {
		r.add(c.Member.Name, c.result())
		h.lastReceived[c.Member.Name] = r
	}
	r.updateCommon()
}

func (h *TemplateHistory) addFailure(e *Event, written []Change) {
	r := newTemplateRelease(e.Description)
	r.addBases(h.findBases(e, written))
	for _, c := range written {
		if !c.changesVersion() {
			continue
		}
		r.add(c.Member.Name, c.result())
		if c.IsRolledBack {
			r.isRestored[c.Member.Name] = true
		} else {
			h.lastReceived[c.Member.Name] = r
		}
	}
	h.withdrawn = append(h.withdrawn, r)
	h.stepsTaken = max(h.stepsTaken, 1)
	h.stepsTakenBy[e.Pipeline] = true
	clear(h.isUnverified)
}

// repeatsRolledBackRelease reports whether a deploy found a release in a member in which that release is now rolled
// back, and left it there. The rollback then came after the deploy, and has withdrawn it too.
func (h *TemplateHistory) repeatsRolledBackRelease(written []Change) bool {
	return slices.ContainsFunc(written, func(c Change) bool {
		member := c.Member.Name
		if c.changesVersion() || h.lastReceived[member].includes(member, c.FingerprintBefore) {
			return false
		}
		return slices.ContainsFunc(h.withdrawn, func(r *templateRelease) bool {
			return r.isRestored[member] && r.includes(member, c.FingerprintBefore)
		})
	})
}

// addUndo withdraws the releases that are newer than the target of an undo, even if the undo is incomplete.
func (h *TemplateHistory) addUndo(e *Event, written []Change) {
	applied := slices.DeleteFunc(written, func(c Change) bool { return c.IsRolledBack || c.FingerprintAfter == nil })
	if len(applied) == 0 {
		return
	}

	target := h.lastIndex(func(r *templateRelease) bool { return r.isRepeatedBy(applied, r.isResultOf) })
	if target < 0 {
		target = h.lastIndex(func(r *templateRelease) bool { return r.isRepeatedBy(applied, r.mayBeResultOf) })
	}
	if target >= 0 {
		h.withdrawFrom(target + 1)
	} else { // An unknown target precedes the newest outside release.
		h.withdrawFrom(max(1, h.lastIndex(func(r *templateRelease) bool { return r.isOutside })))
		h.standing = append(h.standing, newOutsideRelease(e.Description))
	}
	h.stepsTaken = max(h.stepsTaken, e.UndoReleasesBack) // The undo may have passed unknown releases.
	h.stepsTakenBy[e.Stage] = true

	h.deliver(h.latest(), applied)
	for _, c := range applied {
		h.isUnverified[c.Member.Name] = !c.HasSucceeded()
	}
}

// withdrawFrom withdraws the standing release with an index, and all newer ones.
func (h *TemplateHistory) withdrawFrom(index int) {
	h.stepsTaken += len(h.standing) - index
	h.withdrawn = append(h.withdrawn, h.standing[index:]...)
	h.standing = h.standing[:index]
}

// lastIndex returns the index of the newest standing release that matches, or -1.
func (h *TemplateHistory) lastIndex(matches func(*templateRelease) bool) int {
	for i, r := range slices.Backward(h.standing) {
		if matches(r) {
			return i
		}
	}
	return -1
}

func (h *TemplateHistory) hasRelease() bool { return len(h.standing) > 1 }

// HasWithdrawn reports whether the last release that a member has received is withdrawn.
func (h *TemplateHistory) HasWithdrawn(member string) bool {
	return slices.Contains(h.withdrawn, h.lastReceived[member])
}

func (h *TemplateHistory) latest() *templateRelease { return h.standing[len(h.standing)-1] }

// find returns the newest standing release that matches, or else the newest withdrawn one, or nil.
func (h *TemplateHistory) find(matches func(*templateRelease) bool) *templateRelease {
	for _, r := range slices.Backward(slices.Concat(h.withdrawn, h.standing)) {
		if matches(r) {
			return r
		}
	}
	return nil
}

func (h *TemplateHistory) findRelease(member string, f *kube.Fingerprint) *templateRelease {
	return h.find(h.isRunBy(member, f))
}

// isRunBy returns a function that reports whether a member's workload runs a release. Additions that no release has are
// someone else's, so they leave the member with the release that it last received.
func (h *TemplateHistory) isRunBy(member string, f *kube.Fingerprint) func(*templateRelease) bool {
	isExact := func(r *templateRelease) bool { return r.includesExactly(member, f) }
	if h.find(isExact) != nil {
		return isExact
	}
	if received := h.lastReceived[member].findTemplate(member, f, isSameTemplate); received != nil {
		return func(r *templateRelease) bool { return r.includesExactly(member, received) }
	}
	return func(r *templateRelease) bool { return r.includes(member, f) }
}
