package console

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/internal/humantime"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file chooses the symbols and labels for the states of rollouts and their members.

// markShape is the CSS class of a symbol. Each shape has its own outline, so that no state depends on color alone.
type markShape string

const (
	shapeHealthy  markShape = "ok"
	shapeApplied  markShape = "applied"
	shapeRestored markShape = "undo"
	shapeSoaking  markShape = "soak"
	shapeActive   markShape = "active"
	shapeWarning  markShape = "warn"
	shapeFailed   markShape = "fail"
	shapeSkipped  markShape = "skip"
	shapeWaiting  markShape = "wait"
)

// stateMark is the symbol and the label of a state.
type stateMark struct {
	Shape markShape
	Label string
}

func isInProgress(r *adminv1.Rollout) bool { return r.GetState() == string(rollout.Running) }

// rolloutMark returns the mark of a rollout. Only a complete rollout without a rollback is green.
func rolloutMark(r *adminv1.Rollout) stateMark {
	mark := stateMark{shapeFailed, stateLabel(rolloutview.DescribeState(r))}
	switch code := reasoncode.Code(r.GetReasonCode()); {
	case rolloutview.IsRollingBack(r):
		mark.Shape = shapeActive
	case r.GetRollback().GetState() == string(rollback.Complete):
		mark.Shape = shapeRestored
	case r.GetRollback() != nil:
	case r.GetState() == string(rollout.Complete):
		mark.Shape = shapeHealthy
	case r.GetState() == string(rollout.Partial):
		mark.Shape = shapeWarning
	case !isInProgress(r):
	case code == reasoncode.Paused:
		return stateMark{shapeWarning, "Paused"}
	case code == reasoncode.Stopping:
		return stateMark{shapeWarning, "Stopping"}
	case code == reasoncode.Stalled:
		return stateMark{shapeWarning, "Stalled"}
	default:
		mark.Shape = shapeActive
	}
	return mark
}

// memberMark returns the mark of a member's state. A rollout that has ended no longer waits for its members.
func memberMark(r *adminv1.Rollout, m *adminv1.Rollout_Member) stateMark {
	mark := stateMark{shapeWarning, stateLabel(m.GetState())}
	switch phase := rollout.Phase(m.GetState()); {
	case m.GetReasonCode() == string(reasoncode.Verified):
		return stateMark{shapeHealthy, "Verified"}
	case m.GetReasonCode() == string(reasoncode.NotVerified):
		mark.Label = "Not verified"
	case phase == rollout.Healthy:
		mark.Shape = shapeHealthy
	case phase == rollout.Applied:
		mark.Shape = shapeApplied
	case phase == rollout.Failed:
		mark.Shape = shapeFailed
	case phase == rollout.Skipped:
		mark.Shape = shapeSkipped
	case phase == rollout.Pending && isInProgress(r):
		mark.Shape = shapeWaiting
	case phase == rollout.Pending:
		return stateMark{shapeWaiting, "Not started"}
	case phase == rollout.Progressing && !isInProgress(r):
		mark.Label = "Not healthy"
	case !isInProgress(r):
		mark.Label = "Outcome unknown"
	case m.GetDegraded():
		mark.Label = "Degraded"
	case phase == rollout.Soaking:
		mark.Shape = shapeSoaking
	case phase == rollout.Applying || phase == rollout.Progressing || phase == rollout.Verifying:
		mark.Shape = shapeActive
	}
	return mark
}

// rollbackShape returns the shape for the state of a member or a resource in a rollback.
func rollbackShape(state string) markShape {
	switch state {
	case string(rollback.Restored), string(rollback.Removed):
		return shapeRestored
	case string(rollback.MemberPending):
		return shapeActive
	case string(rollback.Kept):
		return shapeSkipped
	case string(rollback.MemberNotRestored), string(rollback.Failed):
		return shapeFailed
	}
	return shapeWarning
}

func rollbackMemberMark(m *adminv1.Rollback_Member) stateMark {
	mark := stateMark{rollbackShape(m.GetState()), stateLabel(m.GetState())}
	switch rollback.MemberState(m.GetState()) {
	case rollback.MemberPending:
		mark.Label = "Restoring"
	case rollback.MemberUnhealthy:
		mark.Label = "Restored, not healthy"
	}
	return mark
}

// allMembers returns the members of a rollout: first those in no wave, and then those of each wave.
func allMembers(r *adminv1.Rollout) []*adminv1.Rollout_Member {
	members := slices.Clone(r.GetWithoutWave())
	for _, wave := range r.GetWaves() {
		members = append(members, wave.GetMembers()...)
	}
	return members
}

// latestMarks returns the latest state of each member by name, which is its state in the rollback if it has one.
func latestMarks(r *adminv1.Rollout) map[string]stateMark {
	marks := map[string]stateMark{}
	for _, m := range allMembers(r) {
		marks[m.GetAccount()] = memberMark(r, m)
	}
	for _, m := range r.GetRollback().GetMembers() {
		marks[m.GetAccount()] = rollbackMemberMark(m)
	}
	return marks
}

// markCount is the number of members with one mark. Offset is the number of members before them in a progress bar.
type markCount struct {
	stateMark

	Count, Offset int
}

// countMarks counts the members with each mark, from the most advanced state to the least advanced one.
func countMarks(marks map[string]stateMark) (counts []markCount) {
	order := []markShape{shapeHealthy, shapeApplied, shapeRestored, shapeSoaking, shapeActive, shapeWarning,
		shapeFailed, shapeSkipped, shapeWaiting}
	byMark := map[stateMark]int{}
	for _, mark := range marks {
		byMark[mark]++
	}
	for mark, count := range byMark {
		counts = append(counts, markCount{stateMark: mark, Count: count})
	}
	slices.SortFunc(counts, func(a, b markCount) int {
		if a.Shape == b.Shape {
			return strings.Compare(b.Label, a.Label)
		}
		return slices.Index(order, a.Shape) - slices.Index(order, b.Shape)
	})
	for i := 1; i < len(counts); i++ {
		counts[i].Offset = counts[i-1].Offset + counts[i-1].Count
	}
	return counts
}

// rolloutSummary is the template data that every view of a rollout needs.
type rolloutSummary struct {
	*adminv1.Rollout

	Mark   stateMark
	Counts []markCount
	// Change is what the rollout does, such as "Deploy shop/Deployment web".
	Change string
	// Image is the first image change. Failure is the most common reason why members failed. Both may be empty.
	Image, Failure            string
	Duration                  string
	ChangedCount, MemberCount int
}

func summarizeRollout(r *adminv1.Rollout) rolloutSummary {
	s := rolloutSummary{Rollout: r, Mark: rolloutMark(r), Counts: countMarks(latestMarks(r)),
		Change: strings.TrimSpace(stateLabel(r.GetVerb()) + " " + r.GetTarget())}
	s.ChangedCount, s.MemberCount = rolloutview.CountChangedMembers(r)
	s.Image = describeImageChange(r.GetDiff())
	if rows := memberReasons(r, allMembers(r)); len(rows) > 0 && rows[0].Shape == shapeFailed {
		s.Failure = abbreviateList(rows[0].Names) + ": " + rows[0].Reason
	}
	end := r.GetUpdated().AsTime()
	if isInProgress(r) {
		end = time.Now()
	}
	s.Duration = humantime.FormatShort(end.Sub(r.GetStarted().AsTime()))
	return s
}

func summarizeRollouts(rollouts []*adminv1.Rollout) (summaries []rolloutSummary) {
	for _, r := range rollouts {
		summaries = append(summaries, summarizeRollout(r))
	}
	return summaries
}

// URL returns the address of the rollout's page.
func (s rolloutSummary) URL() string { return pagePath("rollouts", s.GetId()) }
