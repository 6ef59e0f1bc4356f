package syncer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// This file reads the recorded changes of the objects that are out of sync.

// object returns the identity of the item's object in its member.
func (it *item) object() history.Object {
	return history.Object{Ref: it.Step.Ref, LiveNamespace: cmp.Or(it.LiveRef.Namespace, it.Object.LiveNamespace())}
}

// objectsToLookUp returns the objects whose rollouts can explain the item. Another group may have deleted a missing
// object only through its Namespace or CRD.
func (it *item) objectsToLookUp() []history.Object {
	objects := []history.Object{it.object()}
	if it.Action == diff.Missing {
		for _, container := range it.object().Containers() {
			objects = append(objects, history.Object{Ref: container})
		}
	}
	return objects
}

// loadHistory sets the changes and the release of each item.
func (p *planner) loadHistory(ctx context.Context, items []*item) error {
	var objects []history.Object
	byMember := map[string][]*item{}
	releases := map[*compare.DeployedObject]*history.Release{}
	for _, it := range items {
		if releases[it.Object] == nil {
			releases[it.Object] = &history.Release{Group: p.spec.Name, Object: history.Object{Ref: it.Object.Step.Ref},
				StoredAt: it.Object.DeployedAt}
		}
		it.stored = releases[it.Object]
		objects = append(objects, it.objectsToLookUp()...)
		byMember[it.account] = append(byMember[it.account], it)
	}
	addChanges := func(e *history.Event) {
		for _, m := range e.State.Members {
			for _, it := range byMember[m.Name] {
				it.addChange(e)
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
		if registry.CanViewMembers(p.visible, e.State.Members) {
			e.Description += " of group " + e.Group
		} else {
			e.Description = "another rollout"
		}
		for _, r := range releases {
			r.Add(e)
		}
		addChanges(e)
	})

	for _, it := range items {
		it.changes = slices.DeleteFunc(it.stored.ChangesInEffect(it.changes), it.isPatchOfOtherFields)
	}
	return err
}

// addChange adds what an event may have written to the item's object.
func (it *item) addChange(e *history.Event) {
	c, _ := e.Change(it.account, it.object())
	if !c.IsWritten {
		return
	}
	if c.Group == "" { // Keep only the last repetition of an operation, such as a scheduled scale.
		it.changes = slices.DeleteFunc(it.changes, func(older history.Change) bool {
			return older.Action == c.Action && older.Key == c.Key
		})
	}
	it.changes = append(it.changes, c)
}

// isPatchOfOtherFields reports whether a change is a patch of the desired state that does not cover the item's
// difference. Such a patch does not make an earlier hotfix of other fields part of the desired state.
func (it *item) isPatchOfOtherFields(c history.Change) bool {
	isPatch := c.Action == history.Modify || c.Action == history.Enable || c.Action == history.Disable
	return isPatch && it.stored.IsDesired(c) && !it.lacksOnlyPatch
}

// findInterrupted returns the last sync that changed each member that is behind, if that sync was interrupted.
func (p *planner) findInterrupted(ctx context.Context) (map[string]capture.Attempt, error) {
	sources, err := p.Journal.ListSources(ctx, p.spec.Name, "")
	if err != nil {
		return nil, err
	}
	syncs := slices.DeleteFunc(sources, func(s *history.Source) bool { return s.Action != history.Sync })
	if !slices.ContainsFunc(syncs, func(s *history.Source) bool { return s.IsInterruptedSync }) {
		return nil, nil
	}

	attempts := map[string]capture.Attempt{}
	isDecided := map[string]bool{}
	err = p.Journal.VisitSources(ctx, syncs, func(e *history.Event) bool {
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
	return attempts, err
}
