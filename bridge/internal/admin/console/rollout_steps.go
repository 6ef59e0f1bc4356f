package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/internal/humantime"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file builds the steps of a rollout's page: the preflight, each wave, and the rollback.

const preflightStepID, rollbackStepID = "preflight", "rollback"

// rolloutStep is a band with one cell for each of its clusters.
type rolloutStep struct {
	ID, Title, Summary string
	Shape              markShape
	// Settings describes the concurrency limit, and the soak unless it is in progress.
	Settings string
	Soak     *soakProgress
	Cells    cellList
	// Admitted has the clusters that the preflight has not rejected, which includes inconclusive dry runs. The page
	// folds a long list, because the waves repeat it.
	Admitted cellList
	Reasons  reasonList
	NextStep string
	// Selected is the cluster that the user selected in this step, or nil.
	Selected *clusterDetails
}

// soakProgress is a soak in progress. rollout.js counts LeftMs down between refreshes.
type soakProgress struct {
	Text, Total                string
	LeftMs, ElapsedMs, TotalMs uint32
	// IsPaused is true if the health of a member is unknown, so that its time does not count.
	IsPaused bool
}

// IsAdmittedFolded reports whether the list of the admitted clusters is closed initially.
func (s rolloutStep) IsAdmittedFolded() bool { return len(s.Admitted.Cells) > 2*maxNamedCells }

func waveStepID(index int) string { return fmt.Sprint("wave-", index+1) }

func preflightStep(r *adminv1.Rollout, links rolloutLinks) rolloutStep {
	step := rolloutStep{ID: preflightStepID, Title: "Preflight", Shape: shapeHealthy}
	var others, admitted []clusterCell
	for _, m := range r.GetWithoutWave() {
		others = append(others, links.cell(step.ID, m.GetAccount(), memberMark(r, m)))
	}
	for _, wave := range r.GetWaves() {
		for _, m := range wave.GetMembers() {
			admitted = append(admitted, links.cell(step.ID, m.GetAccount(), stateMark{shapeHealthy, "No rejection"}))
		}
	}
	step.Cells = newCellList("Clusters in no wave", others)
	step.Admitted = newCellList("Clusters without a rejection", admitted)
	if step.Admitted.Size = "named"; len(admitted) > maxDetailedCells {
		step.Admitted.Size = "compact"
	}
	step.Summary = fmt.Sprintf("No rejection in %s of %s", formatNumber(len(admitted)),
		pluralize(len(admitted)+len(others), "cluster"))
	switch {
	case len(admitted) == 0 && isInProgress(r):
		step.Shape, step.Summary = shapeActive, "Running a dry run in "+pluralize(len(others), "cluster")
	case len(admitted) == 0:
		step.Shape, step.Summary = shapeFailed, "No wave was started"
	case len(others) > 0:
		step.Shape = shapeWarning
	}
	return step
}

func waveStep(r *adminv1.Rollout, index int, links rolloutLinks) rolloutStep {
	wave := r.GetWaves()[index]
	step := rolloutStep{ID: waveStepID(index), Title: fmt.Sprint("Wave ", index+1)}
	var cells []clusterCell
	var waiting []*adminv1.Rollout_Member
	marks := map[string]stateMark{}
	for _, m := range wave.GetMembers() {
		marks[m.GetAccount()] = memberMark(r, m)
		cells = append(cells, links.cell(step.ID, m.GetAccount(), marks[m.GetAccount()]))
		if isAwaited(r, m) && m.GetReason() != "" {
			waiting = append(waiting, m)
		}
	}
	step.Cells = newCellList("Clusters in "+strings.ToLower(step.Title), cells)
	step.Shape, step.Summary = summarizeMarks(r, countMarks(marks))
	step.Reasons = links.newReasonList(step.ID, memberReasons(r, waiting), func(string) string { return step.ID })
	settings := describeConcurrency(wave.GetMaxConcurrent(), len(cells))
	if total, left := wave.GetSoakMs(), wave.GetSoakLeftMs(); isInProgress(r) && rolloutview.IsSoaking(wave) {
		step.Soak = &soakProgress{Text: rolloutview.DescribeSoak(r, wave), LeftMs: left, TotalMs: total,
			ElapsedMs: total - min(left, total), Total: humantime.Format(rolloutview.Milliseconds(total)),
			IsPaused: len(waiting) > 0 || r.GetReasonCode() == string(reasoncode.Stalled)}
	} else if total > 0 {
		settings = append(settings, "soak "+rolloutview.DescribeSoak(r, wave))
		if left > 0 && !isInProgress(r) && step.Shape == shapeHealthy { // The wave has not passed its soak.
			step.Shape = shapeWarning
		}
	}
	step.Settings = strings.Join(settings, " · ")
	return step
}

// describeConcurrency returns a text such as "10 at a time", or nothing if the limit does not restrict the wave.
func describeConcurrency(limit uint32, memberCount int) []string {
	if limit == 0 || int(limit) >= memberCount {
		return nil
	}
	return []string{fmt.Sprintf("%d at a time", limit)}
}

// isAwaited reports whether a running rollout is waiting for a member that it has started to change.
func isAwaited(r *adminv1.Rollout, m *adminv1.Rollout_Member) bool {
	return isInProgress(r) && slices.Contains(
		[]rollout.Phase{rollout.Applying, rollout.Progressing, rollout.Soaking, rollout.Verifying},
		rollout.Phase(m.GetState()))
}

// summarizeMarks returns the shape of a wave and a text such as "9 healthy, 1 failed". A wave is green only if all of
// its members are.
func summarizeMarks(r *adminv1.Rollout, counts []markCount) (markShape, string) {
	var parts []string
	has := map[markShape]bool{}
	for _, c := range counts {
		parts, has[c.Shape] = append(parts, formatNumber(c.Count)+" "+strings.ToLower(c.Label)), true
	}
	summary := strings.Join(parts, ", ")
	for _, shape := range []markShape{shapeFailed, shapeWarning, shapeActive, shapeSoaking} {
		if has[shape] {
			return shape, summary
		}
	}
	switch {
	case len(counts) == 0:
		return shapeWaiting, summary
	case len(counts) == 1:
		return counts[0].Shape, summary
	case has[shapeWaiting] && isInProgress(r):
		return shapeActive, summary
	case has[shapeWaiting] || has[shapeSkipped]:
		return shapeWarning, summary
	}
	return shapeApplied, summary
}

// rollbackStep returns the step of a rollout's rollback, or nil if there is no rollback.
func rollbackStep(r *adminv1.Rollout, links rolloutLinks) *rolloutStep {
	report := r.GetRollback()
	if report == nil {
		return nil
	}
	step := &rolloutStep{ID: rollbackStepID, Title: "Rollback", Shape: rolloutMark(r).Shape,
		Summary: rolloutview.DescribeRollback(report, false), NextStep: report.GetNextStep()}
	var cells []clusterCell
	finished := &adminv1.Rollback{}
	for _, m := range report.GetMembers() {
		cells = append(cells, links.cell(step.ID, m.GetAccount(), rollbackMark(m.GetState())))
		if m.GetState() != string(rollback.MemberPending) {
			finished.Members = append(finished.Members, m)
		}
	}
	step.Cells = newCellList("Clusters in the rollback", cells)
	step.Reasons = links.newReasonList(step.ID, rollbackReasons(finished, false),
		func(string) string { return step.ID })
	return step
}
