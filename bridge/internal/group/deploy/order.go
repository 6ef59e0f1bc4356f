package deploy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file orders rollouts that change the same object in the same member. No lock is needed. Each rollout first
// commits its claims (the objects that it changes) and then reads the claims of other rollouts, so at least one of two
// conflicting rollouts detects the conflict. If the newer rollout detects it, the newer rollout requests a stop of the
// older rollout and waits. If the older rollout detects it, the older rollout stops before it changes anything.

// sequencer orders a rollout relative to other rollouts and rollbacks.
type sequencer struct{ *execution }

// checkConcurrentRollouts looks for conflicts between this rollout, which must be in the journal, and other rollouts.
// It returns either the reason why this rollout must stop, or the ID of an older rollout to wait for.
func (s sequencer) checkConcurrentRollouts(ctx context.Context, state rollout.State) (superseded, blockedBy string,
	err error) {
	var members []string
	for _, m := range state.Members {
		if m.Wave > 0 {
			members = append(members, m.Name)
		}
	}
	claims := s.claimedObjects()
	rows, err := s.Journal.ConcurrentRollouts(ctx, slices.Sorted(maps.Keys(claims)), time.Since(s.requestedAt))
	ownIndex := slices.IndexFunc(rows, func(row store.Rollout) bool { return row.ID == s.id })
	if err != nil || ownIndex < 0 { // A rollout that changes no named object is not in rows, and cannot conflict.
		return "", "", err
	}
	for _, row := range rows {
		if row.ID == s.id {
			continue
		}
		changed, conflicts := s.findConflict(ctx, row, members, claims)
		s.recordConflictingMembers(changed)
		newer := cmp.Or(cmp.Compare(row.StartedAt, rows[ownIndex].StartedAt), cmp.Compare(row.ID, s.id)) > 0
		switch {
		case !conflicts:
		case row.Verb == store.RollbackVerb && journal.IsRoutineVerb(s.verb): // They write different fields.
		case s.isSync && row.State != journal.StateInterrupted:
			return fmt.Sprintf("rollout %s (%s %s) changes the same resources", row.ID, row.Verb, row.Target), "", nil
		case newer && row.Verb != journal.SyncVerb &&
			row.Verb != store.RollbackVerb: // These two never supersede a rollout.
			return supersededReason(row), "", nil
		default:
			active, err := s.stopOlderRollout(ctx, row)
			if err != nil {
				return "", "", err
			}
			if active {
				blockedBy = row.ID
			}
		}
	}
	return "", blockedBy, nil
}

// findConflict reports whether another rollout conflicts with this rollout in any of its members. If so, it also
// returns the members that the other rollout may have changed so far. A rollout that cannot be read counts as a
// conflict.
func (s sequencer) findConflict(ctx context.Context, row store.Rollout, members []string,
	claims map[string]string) (changed []string, conflicts bool) {
	other, err := s.Journal.DecodeRecord(ctx, row)
	if err != nil {
		return members, true
	}
	if !plan.ClaimsConflict(claims, other.Detail.ClaimedObjects) {
		return nil, false
	}
	for _, m := range other.State.Members {
		if m.Wave > 0 && slices.Contains(members, m.Name) {
			if conflicts = true; m.Changed {
				changed = append(changed, m.Name)
			}
		}
	}
	return changed, conflicts
}

func (s sequencer) recordConflictingMembers(members []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.detail.ConflictingMembers == nil {
		s.detail.ConflictingMembers = map[string]bool{}
	}
	for _, member := range members {
		s.detail.ConflictingMembers[member] = true
	}
}

// stopOlderRollout requests a stop of an older rollout, and reports whether that rollout may still change members.
func (s sequencer) stopOlderRollout(ctx context.Context, row store.Rollout) (active bool, err error) {
	if row.State != string(rollout.Running) && row.State != journal.StateInterrupted {
		return false, nil
	}
	if row.StopReason == "" {
		// Request the stop, and report that the rollout may still change members. The heartbeat age in row was read
		// before this request, so it does not prove that the rollout has stopped.
		return true, s.Journal.StopRollout(ctx, row.ID, reasoncode.Superseded, supersededReason(s.lease.Row))
	}
	return row.State != journal.StateInterrupted && row.HeartbeatAge < rollout.OwnerHeartbeatTimeout, nil
}

func supersededReason(row store.Rollout) string {
	reason := fmt.Sprintf("superseded by the newer rollout %s (%s %s", row.ID, row.Verb, row.Target)
	if row.User != "" {
		reason += " by " + row.User
	}
	return reason + ")"
}

// stopOlderRolloutsAndWait stops the older rollouts of an object and waits until they can no longer change members. It
// runs before this rollout is in the journal. It reports whether it had to wait.
func (s sequencer) stopOlderRolloutsAndWait(ctx context.Context, key string) (found bool, err error) {
	for {
		timeoutCtx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
		active, err := s.signalOlderRollouts(timeoutCtx, key)
		cancel()
		if err != nil || !active {
			return found, err
		}
		found = true
		if err := backoff.Sleep(ctx, rollout.TickInterval); err != nil {
			return found, err
		}
	}
}

func (s sequencer) signalOlderRollouts(ctx context.Context, key string) (active bool, err error) {
	rows, err := s.Journal.ConcurrentRollouts(ctx, []string{key}, 0)
	if err != nil {
		return false, err
	}
	for _, row := range rows {
		_, conflicts := s.findConflict(ctx, row, s.Members, map[string]string{key: ""})
		if !conflicts || row.ID == s.id || row.Age < time.Since(s.requestedAt) {
			continue
		}
		stillActive, err := s.stopOlderRollout(ctx, row)
		if err != nil {
			return false, err
		}
		active = active || stillActive
	}
	return active, nil
}

// checkEarlierStages returns why this rollout must stop if a successful earlier stage of its pipeline has a rollback.
// The rollout must be in the journal.
func (s sequencer) checkEarlierStages(ctx context.Context) (stopReason string, err error) {
	pipeline, header := s.lease.Row.PipelineExecutionID, store.TruncateExecutionHeader(s.lease.Row.ExecutionHeader)
	if pipeline == "" || s.IsUndo() {
		return "", nil
	}
	rows, err := s.Journal.PipelineRollouts(ctx, s.Spec.Name, pipeline)
	if err != nil {
		return "", err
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
			// An older plugin has no task, and sends each command of a stage as a separate rollout.
			isEarlier[row.ExecutionHeader] = row.TaskID == "" || !strings.Contains(row.ExecutionHeader, ":")
		}
	}
	rollbacks, err := s.Journal.FindRollbacks(ctx, earlier)
	for _, row := range earlier {
		if rollbacks[row.ID].MayHaveChangedMembers() {
			return fmt.Sprintf("%s, an earlier stage of this pipeline, was rolled back; run the pipeline again",
				journal.Describe(row)), nil
		}
	}
	return "", err
}
