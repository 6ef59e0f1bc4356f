package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

// This file orders rollouts that change the same object in the same member. No lock is needed. Each rollout first
// commits its write set (the objects that it changes) and then reads the write sets of other rollouts, so at least one
// of two conflicting rollouts detects the conflict. If the newer rollout detects it, the newer rollout requests a stop
// of the older rollout and waits. If the older rollout detects it, the older rollout stops before it changes anything.
//
// A scale or a restart does not stop an older rollout, which autoRollback would revert. It cannot run next to that
// rollout either, whose later waves would replace the replicas. It therefore waits until that rollout has ended.

// sequencer orders a rollout relative to other rollouts and rollbacks.
type sequencer struct {
	*rolloutRequest
	tracker *tracker
	journal *journal.Journal
	row     *store.Rollout
}

// checkConcurrentRollouts looks for conflicts between this rollout, which must be in the journal, and other rollouts.
// It returns either the reason why this rollout must stop, or the ID of an older rollout to wait for.
func (s sequencer) checkConcurrentRollouts(ctx context.Context, state rollout.State) (stop rollout.Problem,
	blockedBy string, err error) {
	members := state.ParticipantNames()
	writeSet := s.tracker.writeSet()
	rows, err := s.journal.ConcurrentRollouts(ctx, slices.Sorted(maps.Keys(writeSet)), time.Since(s.requestedAt))
	ownIndex := slices.IndexFunc(rows, func(row store.Rollout) bool { return row.ID == s.id })
	if err != nil || ownIndex < 0 { // A rollout that changes no named object is not in rows, and cannot conflict.
		return stop, "", err
	}
	var older []store.Rollout
	for _, row := range rows {
		if row.ID == s.id {
			continue
		}
		changed, conflicts := s.findConflict(ctx, row, members, writeSet)
		s.tracker.recordConflictingMembers(changed)
		newer := cmp.Or(cmp.Compare(row.StartedAt, rows[ownIndex].StartedAt), cmp.Compare(row.ID, s.id)) > 0
		switch action := history.ActionOf(row.Verb); {
		case !conflicts:
		case s.isSync && blocksSync(row):
			return syncConflictProblem(row), "", nil
		case !newer && s.waitsFor(row):
			blockedBy = row.ID
		// A scale that ran during the preflight supersedes this rollout instead, which would replace its replicas.
		case newer && action.WaitsFor(s.action()) &&
			(action != history.Scale || row.StartedWaveCount == 0 || state.StartedWaveCount > 0):
			if state.StartedWaveCount == 0 && hasOvertaken(row) {
				blockedBy = row.ID
			}
		case newer && action != history.Sync && action != history.Rollback: // These two never supersede a rollout.
			return rollout.Problemf(reasoncode.Superseded, "%s", supersededReason(row)), "", nil
		case mayChangeMembers(row):
			older, blockedBy = append(older, row), row.ID
		}
	}
	return stop, blockedBy, s.requestStops(ctx, older)
}

// waitsFor reports whether this rollout lets an older one finish. A scale to zero takes a workload out of service, so
// the older rollout must not spread it further.
func (s sequencer) waitsFor(older store.Rollout) bool {
	return older.State == string(rollout.Running) && older.StopReason == "" &&
		s.action().WaitsFor(history.ActionOf(older.Verb)) && !s.HasStep(func(_ string, step plan.Step) bool {
		return step.Op.GetScale() != nil && step.Op.GetScale().GetReplicas() == 0
	})
}

// hasOvertaken reports whether a newer rollout is running without waiting, because it has committed its write set
// first.
func hasOvertaken(newer store.Rollout) bool {
	var summary journal.Summary
	return (&journal.Record{Row: newer}).IsRunning() && json.Unmarshal([]byte(newer.Plan), &summary) == nil &&
		summary.OutcomeCode != reasoncode.WaitingForRollout
}

// blocksSync reports whether a sync must yield to a conflicting row. A rollback that resumed by itself yields instead.
func blocksSync(row store.Rollout) bool {
	report := journal.DecodeRollback(row)
	return row.State != journal.StateInterrupted && (report == nil || !report.IsResumed)
}

func syncConflictProblem(row store.Rollout) rollout.Problem {
	advice := ""
	if row.State == string(rollout.Running) && row.StopReason == "" {
		advice = fmt.Sprintf(` (wait for it, or see "fairlead group status %s" and abort it)`, shell.Quote(row.Group))
	}
	return rollout.Problemf(reasoncode.Superseded, "%s changes the same resources%s", journal.Describe(row), advice)
}

// findConflict reports whether another rollout conflicts with this rollout in any of its members. If so, it also
// returns the members that the other rollout may have changed so far. A rollout that cannot be read counts as a
// conflict.
func (s sequencer) findConflict(ctx context.Context, row store.Rollout, members []string,
	writeSet map[string]string) (changed []string, conflicts bool) {
	if row.Verb == store.RollbackVerb && s.action().IsRoutine() { // They write different fields.
		return nil, false
	}
	other, err := s.journal.DecodeSharedRecord(ctx, row)
	if err != nil {
		return members, true
	}
	if !plan.WriteSetsConflict(writeSet, other.Detail.WriteSet) {
		return nil, false
	}
	own := sets.New(members...)
	for _, m := range other.State.Members {
		if m.IsParticipant() && own.Has(m.Name) {
			if conflicts = true; m.Changed {
				changed = append(changed, m.Name)
			}
		}
	}
	return changed, conflicts
}

// mayChangeMembers reports whether a rollout may still change members. An old heartbeat proves the opposite only
// together with a stop request, because the rollout could otherwise be resumed.
func mayChangeMembers(row store.Rollout) bool {
	r := journal.Record{Row: row}
	return r.IsRunning() || r.IsUnfinished() && row.StopReason == ""
}

// requestStops asks older rollouts to stop. This rollout must have passed every admission check.
func (s sequencer) requestStops(ctx context.Context, older []store.Rollout) error {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	for _, row := range older {
		if row.StopReason != "" {
			continue
		}
		if err := s.journal.SupersedeRollout(ctx, row.ID, s.id, supersededReason(*s.row)); err != nil {
			return err
		}
	}
	return nil
}

func supersededReason(row store.Rollout) string {
	reason := fmt.Sprintf("superseded by the newer rollout %s (%s %s", row.ID, row.Verb, row.Target)
	if row.User != "" {
		reason += " by " + row.User
	}
	return reason + ")"
}

// findOlderRollouts returns the older rollouts that conflict with the write set and may still change one of the
// members. This rollout need not be in the journal.
func (s sequencer) findOlderRollouts(ctx context.Context, members []string,
	writeSet map[string]string) ([]store.Rollout, error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := s.journal.ConcurrentRollouts(ctx, slices.Sorted(maps.Keys(writeSet)), 0)
	return slices.DeleteFunc(rows, func(row store.Rollout) bool {
		_, conflicts := s.findConflict(ctx, row, members, writeSet)
		return !conflicts || row.ID == s.id || row.Age < time.Since(s.requestedAt) || !mayChangeMembers(row)
	}), err
}

// findHistoryWriters returns the older rollouts that may still add to the history on which this rollout depends.
func (s sequencer) findHistoryWriters(ctx context.Context) ([]store.Rollout, error) {
	writeSet := map[string]string{}
	for ref := range s.nonIdempotentTargets() {
		writeSet[ref.Key()] = ""
	}
	if s.undo != nil {
		writeSet[s.undo.workload.Key()] = ""
	}
	if len(writeSet) == 0 {
		return nil, nil
	}
	older, err := s.findOlderRollouts(ctx, s.Members, writeSet)
	return slices.DeleteFunc(older, s.waitsFor), err
}

// stopHistoryWriters stops the rollouts of findHistoryWriters, and waits until they can no longer change members.
func (s sequencer) stopHistoryWriters(ctx context.Context) error {
	for {
		older, err := s.findHistoryWriters(ctx)
		if err != nil || len(older) == 0 {
			return err
		}
		if err := cmp.Or(s.requestStops(ctx, older), backoff.Sleep(ctx, rollout.TickInterval)); err != nil {
			return err
		}
	}
}

// checkEarlierStages returns why this rollout must stop if a successful earlier stage of its pipeline has a rollback.
// The result is final only once the rollout is in the journal, where a rollback finds it.
func (s sequencer) checkEarlierStages(ctx context.Context) (stop rollout.Problem, err error) {
	pipeline, header := s.row.PipelineExecutionID, store.TruncateExecutionHeader(s.row.ExecutionHeader)
	if pipeline == "" || s.isUndo() {
		return stop, nil
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := s.journal.PipelineRollouts(ctx, s.Spec.Name, pipeline)
	if err != nil {
		return stop, err
	}
	// A stage is earlier if it first ran before this stage first ran. Only its latest run counts.
	var earlier []store.Rollout
	isEarlier := map[string]bool{}
	for _, row := range slices.Backward(rows) {
		if row.ID == s.id || row.ExecutionHeader == header && strings.Contains(header, ":") {
			break
		}
		isEarlier[row.ExecutionHeader] = true
	}
	for _, row := range rows {
		if isEarlier[row.ExecutionHeader] && rollout.Outcome(row.State).Succeeded() {
			earlier = append(earlier, row)
			// Without its rollout feature, the plugin has no task, and sends each command as a separate rollout.
			isEarlier[row.ExecutionHeader] = row.TaskID == "" || !strings.Contains(row.ExecutionHeader, ":")
		}
	}
	rollbacks, err := s.journal.FindRollbacks(ctx, earlier)
	for _, row := range earlier {
		if rollbacks[row.ID].MayHaveChangedMembers() {
			return rollout.Problemf(reasoncode.EarlierStageRolledBack,
				"%s, an earlier stage of this pipeline, was rolled back; run the pipeline again",
				journal.Describe(row)), nil
		}
	}
	return stop, err
}
