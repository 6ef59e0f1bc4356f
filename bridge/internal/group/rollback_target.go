package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file selects the rollout to roll back, and ends that rollout if it has no owner.

func rejectRollback(r *journalRecord, reason string) error {
	return fmt.Errorf("cannot roll back rollout %s (%s %s): %s; %w", r.row.ID, r.row.Verb, r.row.Target, reason,
		ErrCannotRollBack)
}

// isRunning reports whether the rollout's owner may still change members.
func (r *journalRecord) isRunning() bool {
	return r.row.State == string(rollout.Running) && r.row.HeartbeatAge < rollout.OwnerHeartbeatTimeout
}

// changedMembers returns the members that have, or may have, at least a part of the rollout's change.
func (r *journalRecord) changedMembers() (names []string) {
	for _, m := range r.state.Members {
		if m.Changed {
			names = append(names, m.Name)
		}
	}
	return names
}

// changedAnything reports whether the rollout may have changed an object. A repeated deploy changes none.
func (r *journalRecord) changedAnything() bool {
	return slices.ContainsFunc(r.changedMembers(), func(name string) bool {
		return r.detail.Members[name] == nil || !r.detail.Members[name].LeftUnchanged
	})
}

// findRollbackTarget returns the rollout with the given ID, or else the group's newest rollout that changed something.
// That rollout may already be rolled back, so that repeating a rollback never goes further back.
func (rs *Restorer) findRollbackTarget(ctx context.Context, canView Visibility, group,
	id string) (*journalRecord, error) {
	if id != "" {
		r, err := rs.Journal.findRecord(ctx, id)
		if err == nil && (r == nil || r.row.Group != group || r.row.Verb == store.RollbackVerb ||
			!CanViewMembers(canView, r.state.Members)) {
			err = fmt.Errorf("group %q has %w %q; rollouts expire after 7 days", group, ErrNoRollout, id)
		}
		return r, err
	}
	timeoutCtx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	rows, err := rs.Journal.RecentRollouts(timeoutCtx, group, maxRollbackCandidates)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		if row.Verb == store.RollbackVerb || row.State == string(rollout.Rejected) {
			continue
		}
		if r, err := rs.Journal.findRecord(ctx, row.ID); err != nil || r != nil &&
			(r.isRunning() || r.changedAnything()) {
			if err == nil && !CanViewMembers(canView, r.state.Members) {
				return nil, fmt.Errorf("the last rollout of group %q included accounts that you cannot see; "+
					"ask an operator to roll it back; %w", group, ErrCannotRollBack)
			}
			return r, err
		}
	}
	return nil, fmt.Errorf("group %q has %w that changed something; rollouts expire after 7 days", group, ErrNoRollout)
}

// endAbandonedRollout marks a rollout without an owner as stopped, so that it cannot be resumed after its rollback.
func (s *Supervisor) endAbandonedRollout(ctx context.Context, r *journalRecord) error {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	lease := s.Journal.NewLease(r.row)
	err := lease.TakeOver(ctx, r.row.Owner, stateInterrupted)
	if lease.IsLost() {
		return nil
	} else if err != nil {
		return err
	}
	if r, err = s.Journal.findRecord(ctx, r.row.ID); err != nil || r == nil {
		return err
	}
	if r.row.Owner = lease.Row.Owner; r.isAwaitedByStage() {
		return s.stopAwaitedRollout(ctx, r, cmp.Or(r.row.StopReason, fmt.Sprintf("Orca stopped waiting while %s was "+
			"not healthy; the stage timed out, or the pipeline was canceled or paused", r.summary.AwaitedObjects[0])))
	}
	r.state.Outcome, r.state.Stopping, r.state.Reason = rollout.Stopped, false, interruptedReason
	for i, m := range r.state.Members {
		if m.Phase == rollout.Applying {
			r.state.Members[i].Phase = rollout.Failed
			r.state.Members[i].Reason = "outcome unknown: the bridge stopped during the change"
		}
	}
	return s.Journal.saveRecord(ctx, r)
}
