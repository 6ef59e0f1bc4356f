package history

import (
	"cmp"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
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

// UndoRequest is an undo on a group.
type UndoRequest struct {
	// ID is the ID of the undo's rollout.
	ID string
	// Revision is the number of the revision to return to. If it is 0, the undo goes back by ReleasesBack.
	Revision     int64
	ReleasesBack int
	// Pipeline and Stage identify the caller as in Source. They are empty outside a pipeline.
	Pipeline, Stage string
	Members         map[string]LiveWorkload
	// IsSubstituted is true if one release can have a different template in each member.
	IsSubstituted bool
}

// UndoStep is the revision to which an undo returns one member, or the reason why it cannot.
type UndoStep struct {
	Revision int64
	Problem  rollout.Problem
	// IsSkipped is true if the problem does not keep the other members from returning.
	IsSkipped bool
	// onlyVerifies is true if the member already runs the revision.
	onlyVerifies bool
}

// UndoPlan is what an undo does in a group.
type UndoPlan struct {
	// Target describes the release to which the members return.
	Target string
	// Steps has the members that take part.
	Steps map[string]UndoStep
	// Others lists the members that run neither the target nor a release that the undo withdraws.
	Others []string
	// Problem is set if no member takes part, and the undo must fail for that reason.
	Problem rollout.Problem
	// HasStoppedRelease is true if the undo has withdrawn a running release by stopping its rollout.
	HasStoppedRelease bool

	// isFirstRelease is true if no release precedes the target.
	isFirstRelease bool
}

// PlanUndo returns the plan for an undo. It can add an outside release to the history.
//
// An undo without a change fails, because its caller may mean the release that still runs. Going further back instead
// would withdraw a good release whenever one pipeline reacts to the failure of another. Only the pipeline that has
// failed, the restart of an undo's stage, and the undo that has stopped a release certainly mean the release that is
// already withdrawn.
func (h *TemplateHistory) PlanUndo(u UndoRequest) (plan UndoPlan) {
	u.Members = h.separateReleases(u.Members)
	hasStoppedRelease := u.ID != "" && h.stepsTakenBy[u.ID]
	hasTakenStep := hasStoppedRelease || h.hasPipelineTakenStep(u)
	if u.Revision > 0 {
		plan = h.planRevisionNumber(u)
	} else {
		if !hasTakenStep {
			h.addLiveState(u.Members)
		}
		plan = h.planPreviousRelease(u)
	}

	plan.HasStoppedRelease = hasStoppedRelease
	slices.Sort(plan.Others)
	plan.skipMembersWithoutRevision()
	if len(plan.Steps) == 0 && !hasTakenStep {
		plan.Problem = plan.describeNothingToUndo()
	}
	return plan
}

// hasPipelineTakenStep reports whether the undo's own pipeline or stage has already withdrawn a release.
func (h *TemplateHistory) hasPipelineTakenStep(u UndoRequest) bool {
	if u.Pipeline == "" {
		return false
	}
	return h.stepsTakenBy[u.Pipeline] || h.stepsTakenBy[u.Stage]
}

// addLiveState adds what the members run now, if that is an outside release.
func (h *TemplateHistory) addLiveState(members map[string]LiveWorkload) {
	running := map[string]*kube.Fingerprint{}
	for name, live := range members {
		running[name] = &live.Fingerprint
	}
	if r := h.findOutsideRelease(running); r != nil {
		h.addOutsideRelease(r)
	}
}

// describeNothingToUndo never suggests a rollback, which deletes the objects that the target's rollout has created.
func (p UndoPlan) describeNothingToUndo() rollout.Problem {
	advice := "To withdraw that release too, increase the number of revisions in the stage, " +
		"or use --to-revision in the CLI"
	if p.isFirstRelease {
		advice = "There is no release to return to before that one (" + deployInstead + ")"
	}
	return rollout.Problemf(reasoncode.RolledBack,
		"there is nothing to undo: the target is %s, and no cluster runs a newer release. %s", p.Target, advice)
}

// skipMembersWithoutRevision lets an undo continue without the members that lack its target, such as a new member, if
// it changes any other member.
func (p UndoPlan) skipMembersWithoutRevision() {
	changesMember := false
	for _, step := range p.Steps {
		if step.Revision > 0 && !step.onlyVerifies {
			changesMember = true
		}
	}
	for name, step := range p.Steps {
		step.IsSkipped = changesMember && step.Problem.ReasonCode == reasoncode.PreviousStateMissing
		p.Steps[name] = step
	}
}

// planPreviousRelease returns the plan for going back a number of releases.
func (h *TemplateHistory) planPreviousRelease(u UndoRequest) UndoPlan {
	stepsLeft := max(0, u.ReleasesBack-h.stepsTaken)
	index := max(0, len(h.standing)-1-stepsLeft)
	if index < h.lastIndex(func(r *templateRelease) bool { return r.isOutside }) {
		return h.planPreviousRevision(u, stepsLeft) // Only the members know what precedes an outside release.
	}
	if index == 0 && stepsLeft > 0 {
		return refuseAll(u.Members, noEarlierRelease())
	}
	return h.planRelease(index, u.Members)
}

// planRelease returns the plan for a standing release. Only members with a newer or a withdrawn release change.
func (h *TemplateHistory) planRelease(index int, members map[string]LiveWorkload) UndoPlan {
	target := h.standing[index]
	withdrawn := slices.Concat(h.withdrawn, h.standing[index+1:])
	plan := UndoPlan{Target: target.name, Steps: map[string]UndoStep{}}
	plan.isFirstRelease = index <= 1 && !target.isOutside // Index 0 is the workload's absence.
	for name, live := range members {
		received := h.lastReceived[name]
		hasReceivedWithdrawn := slices.Contains(withdrawn, received)
		runs := h.isRunBy(name, &live.Fingerprint)
		running := h.find(runs)
		switch {
		case live.ReadProblem.ReasonCode != "":
			if hasReceivedWithdrawn || received == nil {
				plan.Steps[name] = UndoStep{Problem: live.ReadProblem}
			}
		case runs(target):
			h.verifyAgain(plan, name, live)
		case slices.Contains(withdrawn, running), hasReceivedWithdrawn && runs(received):
			plan.Steps[name] = returnTo(target, name, live)
		case running == nil && hasReceivedWithdrawn:
			plan.Steps[name] = refuse(reasoncode.ConcurrentChange,
				"the workload was changed outside the group after %s, so it may still have that release (%s)",
				received.name, deployInstead)
		default:
			plan.Others = append(plan.Others, name)
		}
	}
	return plan
}

// verifyAgain includes a member that already has the target if an earlier undo has not succeeded there. The step
// changes nothing, but the member's health decides whether the next wave starts.
func (h *TemplateHistory) verifyAgain(plan UndoPlan, member string, live LiveWorkload) {
	if !h.isUnverified[member] {
		return
	}
	if current, found := live.findRevision(live.runs); found {
		plan.Steps[member] = UndoStep{Revision: current.Number, onlyVerifies: true}
	}
}

func returnTo(target *templateRelease, member string, live LiveWorkload) UndoStep {
	if target.isDisputed[member] {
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
		return missingRevision(target.name)
	}
	return UndoStep{Revision: revision.Number}
}

// runs reports whether a revision has the workload's current template.
func (w LiveWorkload) runs(r kube.Revision) bool {
	return r.PodTemplateHash == w.Fingerprint.PodTemplateHash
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

func noEarlierRelease() rollout.Problem {
	return rollout.Problemf(reasoncode.PreviousStateMissing, "there is no release to return to (%s)", deployInstead)
}

func missingRevision(target string) UndoStep {
	return refuse(reasoncode.PreviousStateMissing,
		"no revision has the pod template of %s, so the member keeps its current release (%s)", target, deployInstead)
}

func refuse(code reasoncode.Code, format string, args ...any) UndoStep {
	return UndoStep{Problem: rollout.Problemf(code, format, args...)}
}

// refuseAll returns a plan in which every member has a problem. A member that cannot be read keeps its own.
func refuseAll(members map[string]LiveWorkload, problem rollout.Problem) UndoPlan {
	plan := UndoPlan{Steps: map[string]UndoStep{}}
	for name, live := range members {
		plan.Steps[name] = UndoStep{Problem: cmp.Or(live.ReadProblem, problem)}
	}
	return plan
}
