package journal

import (
	"cmp"
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// maxHistoryRollouts limits the earlier rollouts of an object that one query returns.
const maxHistoryRollouts = 50

// ObjectHistory returns the earlier rollouts of an object that include any of the members, newest first. The rollouts
// may belong to any group. A rollback is not listed itself, but is attached to its rollout.
//
// A rejected rollout is included only if it belongs to the caller's pipeline. The pipeline's rollback stage then sees
// that its deploy changed nothing, and does not undo an earlier, successful deploy.
func (j *Journal) ObjectHistory(ctx context.Context, group string, members []string,
	key string) (history []*Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	// Query this group's rollouts in addition to those of all groups. Otherwise, the rollouts of busy groups could fill
	// the limit and hide the rollouts of this group.
	var rows []store.Rollout
	for _, name := range []string{group, ""} {
		more, err := j.RolloutsOfObject(ctx, name, key, maxHistoryRollouts)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	slices.SortFunc(rows, func(a, b store.Rollout) int {
		return cmp.Or(cmp.Compare(b.StartedAt, a.StartedAt), cmp.Compare(a.ID, b.ID))
	})
	rollbacks, err := j.FindRollbacks(ctx, rows)
	if err != nil {
		return nil, err
	}
	pipeline := PipelineID(call.CallerOf(ctx).Execution)
	for _, row := range slices.CompactFunc(rows, func(a, b store.Rollout) bool { return a.ID == b.ID }) {
		if row.Verb == store.RollbackVerb ||
			row.State == string(rollout.Rejected) && (pipeline == "" || row.PipelineExecutionID != pipeline) {
			continue
		}
		r, err := j.DecodeRecord(ctx, row)
		if err != nil {
			// Decode the row again without its detail, whose encryption key may have been retired. No member of this
			// rollout can then be undone.
			row.EncryptedDetail = nil
			if r, err = j.DecodeRecord(ctx, row); err != nil {
				return nil, err
			}
		}
		r.Rollback = rollbacks[row.ID]
		isMember := func(m rollout.Member) bool { return slices.Contains(members, m.Name) }
		if slices.ContainsFunc(r.State.Members, isMember) {
			history = append(history, r)
		}
	}
	return history, nil
}

// UndoableChanges returns the pod template changes that an undo can roll back, by member. These are the changes made by
// incomplete rollouts since the member's last successful rollout. It returns nil if there is no incomplete rollout.
func UndoableChanges(history []*Record, members []string, key string) (changes map[string][]TrackedObject) {
	searching := map[string]bool{}
	for _, name := range members {
		searching[name] = true
	}
	for _, r := range history {
		createsNoRevision := slices.Contains([]string{"scale", "resize server group", "delete", "rollout pause",
			"pause rollout", "rollout resume", "resume rollout"}, r.Row.Verb)
		// Skip rollouts that create no revision. Also skip an undo that was restricted to the members of an incomplete
		// rollout, because undoing that undo would reapply the change that it rolled back.
		if createsNoRevision || r.Detail.IsPartialUndo {
			continue
		}
		for _, m := range r.State.Members {
			if !searching[m.Name] {
				continue
			}
			// A rollout that was rolled back counts as incomplete. Its template is now the previous revision, which
			// an undo must not restore.
			succeeded := r.State.Outcome.Succeeded() && r.Rollback == nil
			if searching[m.Name] = !succeeded; succeeded && r.State.Outcome == rollout.Complete {
				continue
			}
			if changes == nil {
				changes = map[string][]TrackedObject{}
			}
			t, found := r.Detail.Members[m.Name].FindObject(key)
			if found && m.Changed && t.FingerprintBefore != nil && (t.FingerprintAfter == nil ||
				t.FingerprintAfter.PodTemplateHash != t.FingerprintBefore.PodTemplateHash) {
				changes[m.Name] = append(changes[m.Name], t)
			}
		}
	}
	return changes
}
