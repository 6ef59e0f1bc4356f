package deploy

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/kube"
)

// This file handles the two changes that depend on earlier rollouts of the same object: an undo, and the retry of a
// change that must not be applied twice.

// historyLookup finds what the earlier rollouts of an object mean for a new rollout.
type historyLookup struct {
	*rolloutRequest
	tracker *tracker

	earlierAttempts map[string]history.Attempt
	// candidates are the members that may take part.
	candidates []string
	// undoableChanges lists, by member, the changes that incomplete rollouts made. An undo rolls back only the members
	// in this map. If the map is nil, an undo rolls back all members.
	undoableChanges map[string][]history.UndoableChange
	// restartedMembers run such a change and were restarted since, so an undo would revert only the restart.
	restartedMembers []string
}

// nonIdempotentTargets returns the objects of the plans that consist of a single JSON patch, restart or undo, each with
// the plan digests of its members. A dynamic target can be another object in each member.
func (r *rolloutRequest) nonIdempotentTargets() map[kube.Ref]map[string]string {
	targets := map[kube.Ref]map[string]string{}
	for name, p := range r.Plans {
		if r.isSync || p.PlanningFailed() || len(p.Steps) != 1 {
			continue
		}
		if step := p.Steps[0]; step.Manifest == nil && step.Op.GetDelete() == nil && !step.IsIdempotent() {
			if targets[step.Ref] == nil {
				targets[step.Ref] = map[string]string{}
			}
			targets[step.Ref][name] = p.Digest
		}
	}
	return targets
}

// loadHistory looks up the earlier rollouts of the objects that non-idempotent steps change.
func (h *historyLookup) loadHistory(ctx context.Context, j *journal.Journal) error {
	h.earlierAttempts = map[string]history.Attempt{}
	for ref, digests := range h.nonIdempotentTargets() {
		timeline, err := j.LoadTimeline(ctx, h.Spec.Name, h.Members, ref)
		if err != nil {
			return err
		}
		attempts, latest := timeline.FindAttempts(h.action(), digests)
		switch maps.Copy(h.earlierAttempts, attempts); {
		case latest != nil && latest.IsPartialUndo:
			h.tracker.detail.IsPartialUndo = true
			h.candidates = slices.DeleteFunc(slices.Clone(h.Members), func(name string) bool {
				return latest.Details[name] == nil
			})
		case latest == nil && h.IsUndo():
			h.undoableChanges = timeline.UndoableChanges(h.Members)
			h.tracker.detail.IsPartialUndo = h.undoableChanges != nil
		}
	}
	return nil
}

// membersToUndo returns the members that still run a pod template from an incomplete rollout. A member that was already
// repaired is skipped, because an undo would restore the bad template. A member that cannot be read is included, so
// that the dry run reports the error.
func (h *historyLookup) membersToUndo(ctx context.Context, client member.Client) (members []string, err error) {
	keep, restarted := make([]bool, len(h.Members)), make([]bool, len(h.Members))
	member.ForEach(h.Members, func(i int, account string) {
		changes := h.undoableChanges[account]
		if len(changes) == 0 {
			return
		}
		live, a := client.Get(ctx, account, changes[0].Ref)
		keep[i] = !a.OK() || live != nil && slices.ContainsFunc(changes, func(c history.UndoableChange) bool {
			return c.MayHaveTemplate(live.Fingerprint().PodTemplateHash)
		})
		restarted[i] = !keep[i] && slices.ContainsFunc(changes, func(c history.UndoableChange) bool {
			return c.HasVersion(live.Fingerprint())
		})
	})
	for i, account := range h.Members {
		if restarted[i] {
			h.restartedMembers = append(h.restartedMembers, account)
		}
		if keep[i] || restarted[i] {
			members = append(members, account)
		}
	}
	return members, ctx.Err()
}
