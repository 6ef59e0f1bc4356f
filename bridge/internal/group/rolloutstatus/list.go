package rolloutstatus

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file lists rollouts for the admin API.

// HistoryStore lists the rollouts in the journal. It is implemented by store.Store.
type HistoryStore interface {
	RolloutHistory(ctx context.Context, f store.RolloutFilter, limit int) ([]store.Rollout, error)
}

// Query selects rollouts.
type Query struct {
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
func (s *Reader) ListRollouts(ctx context.Context, visible registry.Visibility,
	q Query) (list []Status, hasMore bool, err error) {
	if spec := s.Directory.FindSpec(q.Group); !q.AllGroups && (spec == nil || !s.Directory.IsVisible(visible, spec)) {
		return nil, false, fmt.Errorf("group %q: %w", q.Group, registry.ErrNoGroup)
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	if q.ID != "" {
		row, err := s.requireRolloutRow(ctx, visible, q.Group, q.ID)
		if err != nil {
			return nil, false, err
		}
		list, err = s.decodeStatuses(ctx, []store.Rollout{*row})
		return list, false, err
	}
	filter := store.RolloutFilter{Group: q.Group, State: q.State}
	if q.BeforeID != "" {
		if filter.Before, err = s.requireRolloutRow(ctx, visible, "", q.BeforeID); err != nil {
			return nil, false, err
		}
	}
	rows, err := s.listVisibleRollouts(ctx, visible, filter, q.Limit+1)
	if err != nil {
		return nil, false, err
	}
	list, err = s.decodeStatuses(ctx, rows[:min(len(rows), q.Limit)])
	return list, len(rows) > q.Limit, err
}

// requireRolloutRow returns the rollout with the given ID, or journal.ErrNoRollout. If group is empty, any group
// matches.
func (s *Reader) requireRolloutRow(ctx context.Context, visible registry.Visibility, group,
	id string) (*store.Rollout, error) {
	switch rows, err := s.findRolloutRow(ctx, id); {
	case err != nil:
		return nil, err
	case len(rows) == 1 && rows[0].Verb != store.RollbackVerb && (group == "" || rows[0].Group == group) &&
		s.isRolloutVisible(ctx, visible, rows[0]):
		return &rows[0], nil
	case group != "":
		return nil, fmt.Errorf("group %q has %w %q", group, journal.ErrNoRollout, id)
	}
	return nil, fmt.Errorf("%w has the ID %.64q; rollouts expire after 7 days", journal.ErrNoRollout, id)
}

// isRolloutVisible reports whether the caller can see a rollout's group and members.
func (s *Reader) isRolloutVisible(ctx context.Context, visible registry.Visibility, row store.Rollout) bool {
	if !visible.IsLimited() {
		return true
	}
	spec := s.Directory.FindSpec(row.Group)
	if spec == nil || !s.Directory.IsVisible(visible, spec) {
		return false
	}
	row.EncryptedDetail = nil
	r, err := s.Journal.DecodeRecord(ctx, row)
	return err == nil && registry.CanViewMembers(visible, r.State.Members)
}

// listVisibleRollouts is like HistoryStore.RolloutHistory, but skips the rollouts that the caller cannot see.
func (s *Reader) listVisibleRollouts(ctx context.Context, visible registry.Visibility, filter store.RolloutFilter,
	limit int) (list []store.Rollout, err error) {
	filter.Groups = s.Directory.VisibleGroups(visible)
	for {
		rows, err := s.History.RolloutHistory(ctx, filter, limit)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			if filter.Before = &row; s.isRolloutVisible(ctx, visible, row) {
				list = append(list, row)
			}
		}
		if len(list) >= limit || len(rows) < limit {
			return list[:min(len(list), limit)], nil
		}
	}
}
