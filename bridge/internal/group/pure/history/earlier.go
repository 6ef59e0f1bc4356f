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
		if !f.isPredecessor(s) {
			continue
		}
		selected = append(selected, s)
		if !s.Outcome.Succeeded() && !s.Rollback.HasUndoneRollout() {
			count = len(selected)
		}
	}
	return selected[:count]
}

// isPredecessor reports whether an event may have produced the versions that the target found.
func (f *EarlierFailures) isPredecessor(s *Source) bool {
	if s.ID == f.Target.ID || s.StartedAt.After(f.Target.StartedAt) {
		return false
	}
	return s.HasStarted && s.Action != Restart
}

// Add adds the next older event, and reports whether even older events matter.
func (f *EarlierFailures) Add(e *Event) bool {
	if f.open == nil {
		f.ByMember = map[string]*Source{}
		f.open = map[string][]Change{}
		for name := range f.Target.Rollback.RestoredMembers() {
			f.open[name] = f.Target.ChangesIn(name)
		}
	}

	hasFailed := !e.Outcome.Succeeded() && e.Action != Sync // A sync copies a success.
	for name := range f.open {
		if hasFailed {
			f.addFailure(e, name)
		} else {
			f.addSuccess(e, name)
		}
		if len(f.open[name]) == 0 || f.ByMember[name] != nil {
			delete(f.open, name)
		}
	}
	return len(f.open) > 0
}

// addFailure records a failed event if the target may have found its change in a member.
func (f *EarlierFailures) addFailure(e *Event, member string) {
	if e.detail(member).LeftUnchanged {
		return
	}
	for _, ours := range f.open[member] {
		theirs, _ := e.Change(member, f.Target.objectOf(member, ours.Key))
		if theirs.IsInEffect() && ours.mayFollow(theirs) {
			f.ByMember[member] = e.Source
		}
	}
}

// addSuccess ends the search for each object that a successful event has replaced in a member.
func (f *EarlierFailures) addSuccess(e *Event, member string) {
	f.open[member] = slices.DeleteFunc(f.open[member], func(ours Change) bool {
		theirs, _ := e.Change(member, f.Target.objectOf(member, ours.Key))
		return theirs.IsInEffect() && e.Action.Replaces(f.Target.Action)
	})
}

// mayFollow reports whether the object may have had an earlier change when c was made.
func (c Change) mayFollow(earlier Change) bool {
	found := c.FingerprintBefore
	if areKnownEqual(earlier.FingerprintBefore, earlier.FingerprintAfter) {
		return false // The earlier change had no effect.
	}
	if areKnownEqual(earlier.FingerprintBefore, found) {
		return false // Its effect was gone.
	}
	if earlier.FingerprintAfter == nil || found == nil {
		return true // Nothing shows that its effect was gone.
	}
	return earlier.FingerprintAfter.HasSameVersion(*found)
}
