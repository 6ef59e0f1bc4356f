package history

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/kube"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file resolves the target of an undo once for a group, and finds that target among each member's revisions.

const deployInstead = "deploy the version that you want"

// LiveWorkload is a workload as it was read from one member. It does not exist if the fingerprint is the zero value.
type LiveWorkload struct {
	Fingerprint kube.Fingerprint
	Revisions   []kube.Revision
	// ReadProblem is set if the member cannot be read.
	ReadProblem rollout.Problem
}

// UndoStep is the revision to which an undo returns one member, or the reason why it cannot.
type UndoStep struct {
	Revision int64
	Problem  rollout.Problem
}

// UndoPlan is what an undo does in a group.
type UndoPlan struct {
	// Target describes the release to which the members return.
	Target string
	// Steps has the members that take part.
	Steps map[string]UndoStep
	// Others lists the members that run neither the target nor a release that the undo withdraws.
	Others []string
}

// PlanUndo returns the plan for going back a number of releases. Only members with a withdrawn release change.
func (h *TemplateHistory) PlanUndo(releasesBack int, members map[string]LiveWorkload) UndoPlan {
	stepsLeft := max(0, releasesBack-h.stepsTaken)
	index := len(h.standing) - 1 - stepsLeft
	wasCreatedByRelease := index == 0 && stepsLeft > 0 && h.startsWithCreation()
	if index < 0 || wasCreatedByRelease {
		return refuseAll(members, rollout.Problemf(reasoncode.PreviousStateMissing,
			"the group's rollouts of the last seven days show no release to return to (set a revision number, or %s)",
			deployInstead))
	}

	target := h.standing[index]
	withdrawn := slices.Concat(h.withdrawn, h.standing[index+1:])
	plan := UndoPlan{Target: target.name, Steps: map[string]UndoStep{}}
	for name, live := range members {
		received := h.lastReceived[name]
		hasReceivedWithdrawn := slices.Contains(withdrawn, received)
		running := h.findRelease(name, &live.Fingerprint)
		switch {
		case live.ReadProblem.ReasonCode != "":
			if hasReceivedWithdrawn || received == nil {
				plan.Steps[name] = UndoStep{Problem: live.ReadProblem}
			}
		case target.includes(name, &live.Fingerprint):
			h.verifyAgain(plan, name, live)
		case slices.Contains(withdrawn, running), hasReceivedWithdrawn && received.includes(name, &live.Fingerprint):
			plan.Steps[name] = h.returnTo(target, name, live)
		case running == nil && hasReceivedWithdrawn:
			plan.Steps[name] = refuse(reasoncode.ConcurrentChange,
				"the workload was changed outside the group after %s, so it may still have that release (%s)",
				received.name, deployInstead)
		default:
			plan.Others = append(plan.Others, name)
		}
	}
	slices.Sort(plan.Others)
	return plan
}

// verifyAgain includes a member that already has the target if an earlier undo has not succeeded there. The step
// changes nothing, but the member's health decides whether the next wave starts.
func (h *TemplateHistory) verifyAgain(plan UndoPlan, member string, live LiveWorkload) {
	if !h.isUnverified[member] {
		return
	}
	isCurrent := func(r kube.Revision) bool { return r.PodTemplateHash == live.Fingerprint.PodTemplateHash }
	if current, found := live.findRevision(isCurrent); found {
		plan.Steps[member] = UndoStep{Revision: current.Number}
	}
}

func (h *TemplateHistory) returnTo(target *templateRelease, member string, live LiveWorkload) UndoStep {
	if target == h.origin && h.isDisputed[member] {
		return refuse(reasoncode.MembersDisagree,
			`the members ran different pod templates before the release (use "fairlead group rollback", or %s)`,
			deployInstead)
	}
	if target.hasOtherBaseIn(member) {
		return refuse(reasoncode.MembersDisagree, "the member ran another release than the others before %s (%s)",
			target.name, deployInstead)
	}
	revision, found := live.findRevision(func(r kube.Revision) bool { return target.hasRevision(member, r) })
	if !found {
		return refuse(reasoncode.PreviousStateMissing, "no revision has the pod template of %s (%s)", target.name,
			deployInstead)
	}
	return UndoStep{Revision: revision.Number}
}

// PlanUndoToRevision returns the plan for a revision number. Each cluster numbers its revisions itself, so the number
// must name the same release in all members that have it. Without substitution, that requires equal templates.
func (h *TemplateHistory) PlanUndoToRevision(number int64, members map[string]LiveWorkload,
	isSubstituted bool) UndoPlan {
	revisions := map[string]kube.Revision{}
	releases := map[string]*templateRelease{} // A release is nil if it is older than the history.
	versions := map[string]string{}
	var target *templateRelease
	for name, live := range members {
		if revision, found := live.findRevision(func(r kube.Revision) bool { return r.Number == number }); found {
			revisions[name] = revision
			releases[name] = h.find(func(r *templateRelease) bool { return r.hasRevision(name, revision) })
			versions[name] = revision.VersionHash
			target = cmp.Or(target, releases[name])
		}
	}

	outliers := findOutliers(versions)
	if isSubstituted {
		outliers = findOutliers(releases)
	}
	if len(outliers) > 0 {
		plan := UndoPlan{Steps: map[string]UndoStep{}}
		for _, name := range outliers {
			plan.Steps[name] = refuse(reasoncode.MembersDisagree,
				"revision %d is not the same release in all members (go back by a number of revisions, or %s)", number,
				deployInstead)
		}
		return plan
	}
	if slices.Contains(h.withdrawn, target) {
		return refuseAll(members, rollout.Problemf(reasoncode.RolledBack,
			"revision %d is %s, which has failed or was withdrawn (%s)", number, target.name, deployInstead))
	}
	return h.planRevisions(number, revisions, target, members)
}

// planRevisions returns each member to its revision with the given number, or else to its revision of the target, which
// may be nil. An undo renumbers a revision, so a member that an earlier attempt has changed lacks the number.
func (h *TemplateHistory) planRevisions(number int64, revisions map[string]kube.Revision, target *templateRelease,
	members map[string]LiveWorkload) UndoPlan {
	plan := UndoPlan{Steps: map[string]UndoStep{}}
	for name, live := range members {
		_, hasNumber := revisions[name]
		switch {
		case live.ReadProblem.ReasonCode != "":
			plan.Steps[name] = UndoStep{Problem: live.ReadProblem}
		case hasNumber:
			plan.Steps[name] = UndoStep{Revision: number}
		case target != nil:
			plan.Steps[name] = h.returnTo(target, name, live)
		default:
			plan.Steps[name] = refuse(reasoncode.PreviousStateMissing, "revision %d does not exist (%s)", number,
				deployInstead)
		}
	}
	return plan
}

// findRevision returns the matching revision with the highest number.
func (w LiveWorkload) findRevision(matches func(kube.Revision) bool) (highest kube.Revision, found bool) {
	for _, r := range w.Revisions {
		if matches(r) && r.Number > highest.Number {
			highest = r
		}
	}
	return highest, highest.Number > 0
}

func refuse(code reasoncode.Code, format string, args ...any) UndoStep {
	return UndoStep{Problem: rollout.Problemf(code, format, args...)}
}

func refuseAll(members map[string]LiveWorkload, problem rollout.Problem) UndoPlan {
	plan := UndoPlan{Steps: map[string]UndoStep{}}
	for name := range members {
		plan.Steps[name] = UndoStep{Problem: problem}
	}
	return plan
}
