package syncer

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// This file reads the recorded changes of the objects that are out of sync.

// object returns the identity of the item's object in its member.
func (it *item) object() history.Object {
	return history.Object{Ref: it.Step.Ref, LiveNamespace: it.LiveRef.Namespace}
}

// loadHistory sets the changes and the release of each item.
func (p *planner) loadHistory(ctx context.Context, items []*item) error {
	var objects []history.Object
	byMember, releases := map[string][]*item{}, map[*compare.DeployedObject]*history.Release{}
	for _, it := range items {
		if releases[it.Object] == nil {
			releases[it.Object] = &history.Release{Group: p.spec.Name, Object: history.Object{Ref: it.Object.Step.Ref},
				StoredAt: it.Object.DeployedAt}
		}
		it.stored = releases[it.Object]
		objects, byMember[it.account] = append(objects, it.object()), append(byMember[it.account], it)
	}
	addChanges := func(e *history.Event) {
		for _, m := range e.State.Members {
			for _, it := range byMember[m.Name] {
				if c, _ := e.Change(m.Name, it.object()); c.IsWritten {
					// Keep only the last repetition of an operation, such as a scheduled scale.
					it.changes = append(slices.DeleteFunc(it.changes, func(older history.Change) bool {
						return c.Group == "" && older.Action == c.Action && older.Key == c.Key
					}), c)
				}
			}
		}
	}
	for account, own := range byMember {
		oldest := slices.MinFunc(own, func(a, b *item) int { return a.Object.DeployedAt.Compare(b.Object.DeployedAt) })
		// Include the second of the deploy, within which managed fields show no order.
		since := oldest.Object.DeployedAt.Add(-time.Second)
		if err := p.Journal.VisitOperations(ctx, account, since, addChanges); err != nil {
			return err
		}
	}
	err := p.Journal.VisitRollouts(ctx, p.spec.Name, objects, func(e *history.Event) {
		if e.Description += " of group " + e.Group; !registry.CanViewMembers(p.visible, e.State.Members) {
			e.Description = "another rollout"
		}
		for _, r := range releases {
			r.Add(e)
		}
		addChanges(e)
	})
	for _, it := range items {
		// A patch does not make an earlier hotfix of other fields part of the desired state.
		it.changes = slices.DeleteFunc(it.stored.ChangesInEffect(it.changes), func(c history.Change) bool {
			return !it.lacksOnlyPatch && it.stored.IsDesired(c) &&
				slices.Contains([]history.Action{history.Modify, history.Enable, history.Disable}, c.Action)
		})
	}
	return err
}

// findInterrupted returns the last sync that changed each member that is behind, if that sync was interrupted.
func (p *planner) findInterrupted(ctx context.Context) (map[string]capture.Attempt, error) {
	syncs, err := p.Journal.ListSources(ctx, p.spec.Name, "")
	syncs = slices.DeleteFunc(syncs, func(s *history.Source) bool { return s.Action != history.Sync })
	if err != nil || !slices.ContainsFunc(syncs, func(s *history.Source) bool { return s.IsInterruptedSync }) {
		return nil, err
	}
	attempts, isDecided := map[string]capture.Attempt{}, map[string]bool{}
	return attempts, p.Journal.VisitSources(ctx, syncs, func(e *history.Event) bool {
		for _, name := range e.State.ChangedNames() {
			if e.IsInterruptedSync && !isDecided[name] {
				attempts[name] = capture.Attempt{RolloutID: e.ID, Keys: map[string]bool{}}
				for key, gap := range p.gaps[name] {
					attempts[name].Keys[key] = gap.DeployedAt <= e.StartedAt.UnixMilli()
				}
			}
			isDecided[name] = true
		}
		return true
	})
}
