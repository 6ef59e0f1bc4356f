package history

import "slices"

// EarlierFailures finds the members whose previous state is itself the change of a failed rollout, as when a failed
// stage is run again. Such a member must not be reported as rolled back.
type EarlierFailures struct {
	// Target is the rollout with its rollback.
	Target   *Event
	ByMember map[string]*Source

	// open has the target's changes in each rolled back member for which no successful predecessor has been found yet.
	open map[string][]Change
}

// Select returns the sources that matter, of a list that starts with the newest. The result ends with the oldest
// failed rollout that is not rolled back.
func (f *EarlierFailures) Select(sources []*Source) (selected []*Source) {
	count := 0
	for _, s := range sources {
		if s.ID != f.Target.ID && !s.StartedAt.After(f.Target.StartedAt) && s.HasStarted && s.Action != Restart {
			if selected = append(selected, s); !s.Outcome.Succeeded() && !s.Rollback.HasUndoneRollout() {
				count = len(selected)
			}
		}
	}
	return selected[:count]
}

// Add adds the next older event, and reports whether even older events matter.
func (f *EarlierFailures) Add(e *Event) bool {
	if f.open == nil {
		f.ByMember, f.open = map[string]*Source{}, map[string][]Change{}
		for name := range f.Target.Rollback.RestoredMembers() {
			f.open[name] = f.Target.ChangesIn(name)
		}
	}
	hasFailed := !e.Outcome.Succeeded() && e.Action != Sync // A sync copies a success.
	for name, changes := range f.open {
		f.open[name] = slices.DeleteFunc(changes, func(ours Change) bool {
			theirs, _ := e.Change(name, f.Target.objectOf(name, ours.Key))
			if hasFailed && theirs.IsInEffect() && !e.detail(name).LeftUnchanged && ours.mayFollow(theirs) {
				f.ByMember[name] = e.Source
			}
			return !hasFailed && theirs.IsInEffect() && e.Action.Replaces(f.Target.Action)
		})
		if len(f.open[name]) == 0 || f.ByMember[name] != nil {
			delete(f.open, name)
		}
	}
	return len(f.open) > 0
}

// mayFollow reports whether the object may have had an earlier change when c was made.
func (c Change) mayFollow(earlier Change) bool {
	before, after, found := earlier.FingerprintBefore, earlier.FingerprintAfter, c.FingerprintBefore
	hadNoEffect := before != nil && (after != nil && *before == *after || found != nil && *before == *found)
	return !hadNoEffect && (after == nil || found == nil || after.HasSameVersion(*found))
}
