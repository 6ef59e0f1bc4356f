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
func (s *StatusReader) ListRollouts(ctx context.Context, canView Visibility,
	q RolloutQuery) (list []RolloutStatus, hasMore bool, err error) {
	if spec := s.Directory.findSpec(q.Group); !q.AllGroups && (spec == nil || !s.Directory.IsVisible(canView, spec)) {
		return nil, false, fmt.Errorf("group %q: %w", q.Group, ErrNoGroup)
	}
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	if q.ID != "" {
		row, err := s.requireRolloutRow(ctx, canView, q.Group, q.ID)
		if err != nil {
			return nil, false, err
		}
		list, err = s.decodeStatuses(ctx, []store.Rollout{*row})
		return list, false, err
	}
	filter := store.RolloutFilter{Group: q.Group, State: q.State}
	if q.BeforeID != "" {
		if filter.Before, err = s.requireRolloutRow(ctx, canView, "", q.BeforeID); err != nil {
			return nil, false, err
		}
	}
	rows, err := s.listVisibleRollouts(ctx, canView, filter, q.Limit+1)
	if err != nil {
		return nil, false, err
	}
	list, err = s.decodeStatuses(ctx, rows[:min(len(rows), q.Limit)])
	return list, len(rows) > q.Limit, err
}

// requireRolloutRow returns the rollout with the given ID, or ErrNoRollout. If group is empty, any group matches.
func (s *StatusReader) requireRolloutRow(ctx context.Context, canView Visibility, group,
	id string) (*store.Rollout, error) {
	switch rows, err := s.findRolloutRow(ctx, id); {
	case err != nil:
		return nil, err
	case len(rows) == 1 && rows[0].Verb != store.RollbackVerb && (group == "" || rows[0].Group == group) &&
		s.isRolloutVisible(ctx, canView, rows[0]):
		return &rows[0], nil
	case group != "":
		return nil, fmt.Errorf("group %q has %w %q", group, ErrNoRollout, id)
	}
	return nil, fmt.Errorf("%w has the ID %.64q; rollouts expire after 7 days", ErrNoRollout, id)
}
