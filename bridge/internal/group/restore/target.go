package restore

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file selects the rollout to roll back.

func rejectRollback(r *journal.Record, reason string) error {
	return fmt.Errorf("cannot roll back %s: %s; %w", journal.Describe(r.Row), reason, ErrCannotRollBack)
}

// findRollbackTarget returns the rollout with the given ID, or else the group's newest rollout that changed something.
// That rollout may already be rolled back, so that repeating a rollback never goes further back.
func (rs *Restorer) findRollbackTarget(ctx context.Context, visible registry.Visibility, group,
	id string) (*journal.Record, error) {
	if id != "" {
		r, err := rs.Journal.FindRecord(ctx, id)
		if err == nil && (r == nil || r.Row.Group != group || r.Row.Verb == store.RollbackVerb ||
			!registry.CanViewMembers(visible, r.State.Members)) {
			err = fmt.Errorf("group %q has %w %q; rollouts expire after 7 days", group, journal.ErrNoRollout, id)
		}
		return r, err
	}
	timeoutCtx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := rs.Journal.RecentRollouts(timeoutCtx, group, journal.MaxRollbackCandidates)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		if row.Verb == store.RollbackVerb || row.State == string(rollout.Rejected) {
			continue
		}
		switch r, err := rs.Journal.FindRecord(ctx, row.ID); {
		case err != nil:
			return nil, err
		case r == nil || !r.IsRunning() && !r.ChangedAnything():
		case !registry.CanViewMembers(visible, r.State.Members):
			return nil, fmt.Errorf("the last rollout of group %q included accounts that you cannot see; "+
				"ask an operator to roll it back; %w", group, ErrCannotRollBack)
		case r.Row.Verb == history.SyncVerb && r.Row.User == journal.AutoSyncActor:
			// The user may not know of that sync, and expect to roll back the release before it.
			return nil, fmt.Errorf("the last rollout of group %q is the automatic sync %s; specify that ID, or the "+
				`ID of a release from "fairlead group show"; %w`, group, r.Row.ID, ErrCannotRollBack)
		default:
			return r, nil
		}
	}
	return nil, fmt.Errorf("group %q has %w that changed something; rollouts expire after 7 days", group, journal.ErrNoRollout)
}
