package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file plans an undo whose target each member selects among its own revisions. Each cluster numbers its revisions
// itself, and can have failed or missed a release, so the selected revisions must be the same release.

// planRevisionNumber returns the plan for a revision number.
func (h *TemplateHistory) planRevisionNumber(u UndoRequest) UndoPlan {
	selected := map[string]kube.Revision{}
	for name, live := range u.Members {
		revision, found := live.findRevision(func(r kube.Revision) bool { return r.Number == u.Revision })
		if found && len(live.Revisions) > 1 { // The only revision of a new member is not one to return to.
			selected[name] = revision
		}
	}
	if len(selected) == 0 {
		return refuseAll(u.Members, rollout.Problemf(reasoncode.PreviousStateMissing,
			"revision %d does not exist, or is the only revision (%s)", u.Revision, deployInstead))
	}
	return h.planRevisions(u, fmt.Sprint("revision ", u.Revision), selected)
}

// planPreviousRevision returns the plan for going back a number of releases in each member's revisions.
func (h *TemplateHistory) planPreviousRevision(u UndoRequest, steps int) UndoPlan {
	selected := map[string]kube.Revision{}
	rolledBackCount := 0
	for name, live := range u.Members {
		revision, hasPassedRollback := h.countBack(name, live, steps)
		if revision.Number == 0 {
			continue
		}
		selected[name] = revision
		if hasPassedRollback {
			rolledBackCount++
		}
	}

	if len(selected) == 0 {
		return refuseAll(u.Members, noEarlierRelease())
	}
	// A return in only some members was the rollback of a failure. In all members, it can also have been a deploy.
	if rolledBackCount == len(selected) {
		return refuseAll(u.Members, rollout.Problemf(reasoncode.RolledBack,
			"the workload has returned to an earlier revision, so the previous one may have been withdrawn "+
				"(set a revision number, or %s)", deployInstead))
	}
	return h.planRevisions(u, "the previous revision", selected)
}

// countBack returns the revision that is a number of releases behind a member's newest one, or the zero value. It does
// not count restarts, withdrawn releases, or revisions that were rolled back, and reports whether it met the last kind.
func (h *TemplateHistory) countBack(member string, live LiveWorkload, steps int) (kube.Revision, bool) {
	isPassed := map[string]bool{}
	for _, r := range live.Revisions {
		if slices.Contains(h.withdrawn, h.releaseOf(member, r)) {
			isPassed[r.VersionHash] = true
		}
	}

	hasPassedRollback := false
	newestFirst := func(a, b kube.Revision) int { return cmp.Compare(b.Number, a.Number) }
	for _, r := range slices.SortedFunc(slices.Values(live.Revisions), newestFirst) {
		switch {
		case isPassed[r.VersionHash]:
		case live.wasRolledBack(r):
			hasPassedRollback = true
		case steps == 0:
			return r, hasPassedRollback
		default:
			steps--
		}
		isPassed[r.VersionHash] = true
	}
	return kube.Revision{}, hasPassedRollback
}

// wasRolledBack reports whether the workload has returned to an older template after a revision.
func (w LiveWorkload) wasRolledBack(r kube.Revision) bool {
	return slices.ContainsFunc(w.Revisions, func(later kube.Revision) bool {
		return later.Number > r.Number && later.CreatedAt.Before(r.CreatedAt)
	})
}

// planRevisions returns each member to its selected revision, or else to its revision of the same release. An undo
// renumbers a revision, so a member that an earlier attempt has changed lacks the number. label names the selection.
func (h *TemplateHistory) planRevisions(u UndoRequest, label string, selected map[string]kube.Revision) UndoPlan {
	plan := UndoPlan{Target: label, Steps: map[string]UndoStep{}}
	for _, name := range h.findDisagreeing(selected, u.IsSubstituted) {
		plan.Steps[name] = refuse(reasoncode.MembersDisagree, "%s is not the same release in all members (%s)", label,
			deployInstead)
	}
	if len(plan.Steps) > 0 {
		return plan
	}

	var target *templateRelease // It is nil if the history lacks the release.
	isTargetVersion := map[string]bool{}
	for name, revision := range selected {
		target = cmp.Or(target, h.releaseOf(name, revision))
		isTargetVersion[revision.VersionHash] = true
	}
	if slices.Contains(h.withdrawn, target) {
		return refuseAll(u.Members, rollout.Problemf(reasoncode.RolledBack,
			"%s is %s, which has failed or was withdrawn (%s)", label, target.name, deployInstead))
	}

	for name, live := range u.Members {
		revision, found := selected[name]
		if !found {
			revision, found = live.findRevision(func(r kube.Revision) bool { return isTargetVersion[r.VersionHash] })
		}
		switch {
		case live.ReadProblem.ReasonCode != "":
			plan.Steps[name] = UndoStep{Problem: live.ReadProblem}
		case !live.Fingerprint.Exists:
			plan.Others = append(plan.Others, name)
		case found && live.runs(revision):
			h.verifyAgain(plan, name, live)
		case found:
			plan.Steps[name] = UndoStep{Revision: revision.Number}
		case target == nil:
			plan.Steps[name] = missingRevision(label)
		case h.isRunBy(name, &live.Fingerprint)(target):
			h.verifyAgain(plan, name, live)
		default:
			plan.Steps[name] = returnTo(target, name, live)
		}
	}
	return plan
}

// findDisagreeing returns the members whose revision is another release than that of most members. Revisions with
// different values are the same release if the history has that release, or else if they have the same number.
func (h *TemplateHistory) findDisagreeing(selected map[string]kube.Revision, isSubstituted bool) []string {
	type releaseID struct {
		release *templateRelease
		number  int64
	}
	versions := map[string]string{}
	releases := map[string]releaseID{}
	for name, revision := range selected {
		versions[name] = revision.VersionHash
		id := releaseID{release: h.releaseOf(name, revision)}
		if id.release == nil {
			id.number = revision.Number
		}
		releases[name] = id
	}

	outliers := findOutliers(versions)
	if isSubstituted && len(outliers) > 0 {
		return findOutliers(releases)
	}
	return outliers
}

// releaseOf returns the release of a member's revision, or nil.
func (h *TemplateHistory) releaseOf(member string, revision kube.Revision) *templateRelease {
	return h.find(func(r *templateRelease) bool { return r.hasRevision(member, revision) })
}

// separateReleases returns the members with a different VersionHash for the revisions of different releases. That hash
// ignores the variables and annotations that the manifest lacks, but a rollout's patch can add only such a variable.
// A revision that no rollout has written, such as a restart, belongs to the release from which it was created.
func (h *TemplateHistory) separateReleases(members map[string]LiveWorkload) map[string]LiveWorkload {
	templatesByVersion := map[string]map[*templateRelease]string{}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		for _, r := range members[name].Revisions {
			release := h.releaseOf(name, r)
			if release == nil {
				continue
			}
			if templatesByVersion[r.VersionHash] == nil {
				templatesByVersion[r.VersionHash] = map[*templateRelease]string{}
			}
			templatesByVersion[r.VersionHash][release] = r.PodTemplateHash
		}
	}

	separated := map[string]LiveWorkload{}
	oldestFirst := func(a, b kube.Revision) int {
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.Number, b.Number))
	}
	for name, live := range members {
		live.Revisions = slices.SortedFunc(slices.Values(live.Revisions), oldestFirst)
		lastReleases := map[string]*templateRelease{}
		for i, r := range live.Revisions {
			release := cmp.Or(h.releaseOf(name, r), lastReleases[r.VersionHash])
			lastReleases[r.VersionHash] = release
			if templates := templatesByVersion[r.VersionHash]; len(templates) > 1 {
				live.Revisions[i].VersionHash += templates[release]
			}
		}
		separated[name] = live
	}
	return separated
}
