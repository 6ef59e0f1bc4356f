package console

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/internal/humantime"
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

// marksJSON is also bundled into the Deck plugin, so run "make generate" after you change the file.
//
//go:embed rollout_marks.json
var marksJSON []byte

var markRules = func() (rules struct {
	ProgressOrder             []markShape
	Rollout, Member, Rollback []markRule
}) {
	if err := json.Unmarshal(marksJSON, &rules); err != nil {
		panic(err)
	}
	return rules
}()

// markRule applies if all fields in When have the given values. Its label defaults to the state.
type markRule struct {
	stateMark

	When map[string]any
}

// findMark returns the mark of the first rule that applies. Without one, it returns a warning.
func findMark(rules []markRule, state string, fields map[string]any) stateMark {
	fields["state"] = state
	for _, rule := range rules {
		applies := true
		for name, value := range rule.When {
			applies = applies && fields[name] == value
		}
		if applies {
			return stateMark{rule.Shape, cmp.Or(rule.Label, stateLabel(state))}
		}
	}
	return stateMark{shapeWarning, stateLabel(state)}
}

func isInProgress(r *adminv1.Rollout) bool { return r.GetState() == string(rollout.Running) }

func rolloutMark(r *adminv1.Rollout) stateMark {
	return findMark(markRules.Rollout, r.GetState(), map[string]any{
		"reasonCode": r.GetReasonCode(), "abortEffect": r.GetAbortEffect(),
		"hasRollback": r.GetRollback() != nil, "rollback": r.GetRollback().GetState(),
		"allRestored": !slices.ContainsFunc(r.GetRollback().GetMembers(), func(m *adminv1.Rollback_Member) bool {
			return m.GetState() != string(rollback.MemberRestored)
		}),
	})
}

func memberMark(r *adminv1.Rollout, m *adminv1.Rollout_Member) stateMark {
	return findMark(markRules.Member, m.GetState(),
		map[string]any{"reasonCode": m.GetReasonCode(), "degraded": m.GetDegraded(), "ended": !isInProgress(r)})
}

// rollbackMark returns the mark of a member or a resource in a rollback.
func rollbackMark(state string) stateMark {
	return findMark(markRules.Rollback, state, map[string]any{})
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
		marks[m.GetAccount()] = rollbackMark(m.GetState())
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
		return slices.Index(markRules.ProgressOrder, a.Shape) - slices.Index(markRules.ProgressOrder, b.Shape)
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
		Change: strings.TrimSpace(stateLabel(r.GetVerb()) + " " + targetLabel(r.GetTarget()))}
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
