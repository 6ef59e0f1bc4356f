package group

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file lists rollouts for the admin API.

// HistoryStore lists the rollouts in the journal. It is implemented by store.Store.
type HistoryStore interface {
	RolloutHistory(ctx context.Context, f store.RolloutFilter, limit int) ([]store.Rollout, error)
}

// RolloutQuery selects rollouts.
type RolloutQuery struct {
	// Group must exist, unless AllGroups is true. AllGroups includes the rollouts of deleted groups.
	Group     string
	AllGroups bool
	// ID selects one rollout. The remaining fields are then ignored.
	ID string
	// State and BeforeID are optional. BeforeID selects the rollouts that started before that rollout.
	State, BeforeID string
	Limit           int
}

// ListRollouts returns the rollouts that match a query, newest first, and reports whether older rollouts match too.
func (g *Groups) ListRollouts(ctx context.Context, q RolloutQuery) (list []RolloutStatus, hasMore bool, err error) {
	if spec := g.findSpec(q.Group); !q.AllGroups && (spec == nil || !g.IsVisible(ctx, spec)) {
		return nil, false, fmt.Errorf("group %q: %w", q.Group, ErrNoGroup)
	}
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	if q.ID != "" {
		row, err := g.requireRolloutRow(ctx, q.Group, q.ID)
		if err != nil {
			return nil, false, err
		}
		list, err = g.decodeStatuses(ctx, []store.Rollout{*row})
		return list, false, err
	}
	filter := store.RolloutFilter{Group: q.Group, State: q.State}
	if q.BeforeID != "" {
		if filter.Before, err = g.requireRolloutRow(ctx, "", q.BeforeID); err != nil {
			return nil, false, err
		}
	}
	rows, err := g.listVisibleRollouts(ctx, filter, q.Limit+1)
	if err != nil {
		return nil, false, err
	}
	list, err = g.decodeStatuses(ctx, rows[:min(len(rows), q.Limit)])
	return list, len(rows) > q.Limit, err
}

// requireRolloutRow returns the rollout with the given ID, or ErrNoRollout. If group is empty, any group matches.
func (g *Groups) requireRolloutRow(ctx context.Context, group, id string) (*store.Rollout, error) {
	switch rows, err := g.findRolloutRow(ctx, id); {
	case err != nil:
		return nil, err
	case len(rows) == 1 && rows[0].Verb != store.RollbackVerb && (group == "" || rows[0].Group == group) &&
		g.isRolloutVisible(ctx, rows[0]):
		return &rows[0], nil
	case group != "":
		return nil, fmt.Errorf("group %q has %w %q", group, ErrNoRollout, id)
	}
	return nil, fmt.Errorf("%w has the ID %.64q; rollouts expire after 7 days", ErrNoRollout, id)
}
