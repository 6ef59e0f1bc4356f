package rolloutstatus

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// Reader describes the rollouts in the journal.
type Reader struct {
	Directory *registry.Directory
	Journal   *journal.Journal
	History   HistoryStore
}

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

// Rollouts returns the newest rollouts of a group, newest first. With an ID, it returns only that rollout.
func (s *Reader) Rollouts(ctx context.Context, group, id string, limit int) (list []Status, err error) {
	if s.Directory.FindSpec(group) == nil {
		return nil, fmt.Errorf("group %q: %w", group, registry.ErrNoGroup)
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	var rows []store.Rollout
	if id != "" {
		rows, err = s.findRolloutRow(ctx, id)
	} else {
		rows, err = s.Journal.RecentRollouts(ctx, group, limit)
	}
	if err != nil {
		return nil, err
	}
	return s.decodeStatuses(ctx, slices.DeleteFunc(rows, func(row store.Rollout) bool { return row.Group != group }))
}

// FindStageRollout returns the newest rollout of one of Orca's stages, or nil if there is none. It ignores the removal
// of old versions with which a Deploy stage ends.
func (s *Reader) FindStageRollout(ctx context.Context, group, executionID, stageID string) (*Status, error) {
	rows, err := s.Journal.PipelineRollouts(ctx, group, executionID)
	prefix := executionID + ":" + stageID + ":"
	for _, row := range rows {
		header := row.ExecutionHeader
		if header == store.TruncateExecutionHeader(prefix+header) { // The column is too short to identify the stage.
			record, err := s.Journal.FindRecord(ctx, row.ID)
			if err != nil || record == nil {
				return nil, err
			}
			header = record.Detail.Caller.Execution
		}
		if !strings.HasPrefix(header, prefix) || history.ActionOf(row.Verb) == history.Cleanup {
			continue
		}
		list, err := s.decodeStatuses(ctx, []store.Rollout{row})
		if err != nil || len(list) == 0 {
			return nil, err
		}
		return &list[0], nil
	}
	return nil, err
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

// findRolloutRow returns the rollout with the given ID, or no row. For the ID of a rollback, it returns the rollout,
// because a rollback is shown as a part of its rollout.
func (s *Reader) findRolloutRow(ctx context.Context, id string) ([]store.Rollout, error) {
	rows, err := s.Journal.FindRollout(ctx, id)
	if len(rows) == 1 && journal.DecodeRollback(rows[0]) != nil {
		return s.Journal.FindRollout(ctx, journal.DecodeRollback(rows[0]).RolloutID)
	}
	return rows, err
}

// decodeStatuses returns the status of each rollout in rows, together with its rollback.
func (s *Reader) decodeStatuses(ctx context.Context, rows []store.Rollout) (list []Status, err error) {
	rows = slices.DeleteFunc(rows, func(row store.Rollout) bool { return row.Verb == store.RollbackVerb })
	rollbacks, err := s.findRollbacksOrPending(ctx, rows)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		row.EncryptedDetail = nil
		r, err := s.Journal.DecodeRecord(ctx, row)
		if err != nil {
			return nil, err
		}
		r.Rollback = rollbacks[row.ID]
		list = append(list, FromRecord(r))
	}
	return list, nil
}

// findRollbacksOrPending is like FindRollbacks, but also returns the automatic rollbacks that are about to start.
func (s *Reader) findRollbacksOrPending(ctx context.Context, rows []store.Rollout) (map[string]*rollback.Report,
	error) {
	reports := map[string]*rollback.Report{}
	// Read the pending rollbacks first, so that a rollback that starts between the two queries is not missed.
	if slices.ContainsFunc(rows, journal.NeedsRollback) {
		pending, err := s.Journal.PendingRollbacks(ctx, journal.StageWaitTTL)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			isPending := slices.ContainsFunc(pending, func(p store.Rollout) bool { return p.ID == row.ID })
			if isPending && journal.NeedsRollback(row) {
				reports[row.ID] = &rollback.Report{RolloutID: row.ID, State: rollback.Pending, IsAutomatic: true}
			}
		}
	}
	started, err := s.Journal.FindRollbacks(ctx, rows)
	maps.Copy(reports, started)
	return reports, err
}
