package journal

import (
	"cmp"
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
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
	ref plan.Ref) (history []*Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	rows, err := j.legacyRolloutsOfObject(ctx, ref)
	if err != nil {
		return nil, err
	}
	// Query this group's rollouts in addition to those of all groups. Otherwise, the rollouts of busy groups could fill
	// the limit and hide the rollouts of this group.
	for _, name := range []string{group, ""} {
		more, err := j.RolloutsOfObject(ctx, name, ref.Key(), maxHistoryRollouts)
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

// UndoableChange is a change of a pod template in one member. A change of release 0.2.0 has no fingerprints.
type UndoableChange struct {
	TrackedObject

	// IsUncertain is true if neither the journal nor the live object can show whether the change took effect.
	IsUncertain bool
}

// MayHaveTemplate reports whether the change may have produced the pod template with the given hash.
func (c UndoableChange) MayHaveTemplate(hash string) bool {
	if c.FingerprintAfter != nil {
		return hash == c.FingerprintAfter.PodTemplateHash
	}
	return c.FingerprintBefore == nil || hash != c.FingerprintBefore.PodTemplateHash
}

// HasVersion reports whether a live object runs a version that the change introduced, even after a restart.
func (c UndoableChange) HasVersion(live plan.Fingerprint) bool {
	return c.FingerprintBefore != nil && c.FingerprintAfter != nil && c.FingerprintAfter.HasSameVersion(live) &&
		!c.FingerprintBefore.HasSameVersion(live) && c.FingerprintBefore.PodTemplateHash != live.PodTemplateHash
}

// CreatedRevision reports whether the rollout may have changed the pod template of an object in any member.
func (r *Record) CreatedRevision(key string) bool {
	return slices.ContainsFunc(r.State.Members, func(m rollout.Member) bool {
		t, _ := r.Detail.Members[m.Name].FindObject(key)
		return m.Changed && mayHaveNewTemplate(t)
	})
}

func mayHaveNewTemplate(t TrackedObject) bool {
	return t.FingerprintBefore != nil &&
		(t.FingerprintAfter == nil || t.FingerprintAfter.PodTemplateHash != t.FingerprintBefore.PodTemplateHash)
}

// UndoableChanges returns the pod template changes that an undo can roll back, by member. These are the changes made by
// incomplete rollouts since the member's last successful rollout. It returns nil if there is no incomplete rollout.
func UndoableChanges(history []*Record, members []string, ref plan.Ref) (changes map[string][]UndoableChange) {
	// undone has what the oldest partial undo so far found in each member. It identifies a change of release 0.2.0.
	key, undone := ref.Key(), map[string]*plan.Fingerprint{}
	searching := map[string]bool{}
	for _, name := range members {
		searching[name] = true
	}
	for _, r := range history {
		createsNoRevision := slices.Contains([]string{"scale", "resize server group", "delete", "rollout pause",
			"pause rollout", "rollout resume", "resume rollout"}, r.Row.Verb)
		for _, m := range r.State.Members {
			if t, found := r.Detail.Members[m.Name].FindObject(key); found && m.Changed && r.Detail.IsPartialUndo {
				undone[m.Name] = t.FingerprintBefore
			}
		}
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
				changes = map[string][]UndoableChange{}
			}
			switch t, _ := r.Detail.Members[m.Name].FindObject(key); {
			case !m.Changed:
			case r.Summary.State == nil:
				changes[m.Name] = append(changes[m.Name], UndoableChange{
					TrackedObject: TrackedObject{Ref: ref, FingerprintAfter: undone[m.Name]},
					IsUncertain:   m.Phase == rollout.Applying || m.Phase == rollout.Failed})
			case mayHaveNewTemplate(t):
				changes[m.Name] = append(changes[m.Name], UndoableChange{TrackedObject: t})
			}
		}
	}
	return changes
}
