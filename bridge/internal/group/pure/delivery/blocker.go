package delivery

import (
	"slices"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file stores why an object is not synced automatically to a member.

// Blocker is why an object is not synced automatically to a member. RolloutID can be empty.
type Blocker struct {
	Code      reasoncode.Code `json:"code"`
	RolloutID string          `json:"rollout,omitempty"`
	// Jobs identifies a verification stage if that is all that the member has yet to pass. Code can then be empty.
	Jobs string `json:"jobs,omitempty"`
}

type blockedSlots struct {
	Blocker

	Slots []int `json:"slots"`
}

// syncBlocker returns why an object is not synced automatically to a member, or the zero Blocker.
func (r *Record) syncBlocker(e *Entry, slot int) Blocker {
	b := e.blocker(slot)
	if b.Code == reasoncode.ReleaseFailed && !r.hasFailedRelease {
		return Blocker{} // The failed verification of other members blocks a member only while that failure lasts.
	}
	return b
}

func (e *Entry) blocker(slot int) Blocker {
	for _, b := range e.Blockers {
		if slices.Contains(b.Slots, slot) {
			return b.Blocker
		}
	}
	return Blocker{}
}

// setBlocker replaces the blocker of a member. The zero Blocker only removes it.
func (e *Entry) setBlocker(slot int, b Blocker) {
	isPlaced := b == Blocker{}
	for i := range e.Blockers {
		blocked := &e.Blockers[i]
		blocked.Slots = slices.DeleteFunc(blocked.Slots, func(other int) bool { return other == slot })
		if blocked.Blocker == b {
			blocked.Slots = append(blocked.Slots, slot)
			isPlaced = true
		}
	}
	if !isPlaced {
		e.Blockers = append(e.Blockers, blockedSlots{Blocker: b, Slots: []int{slot}})
	}
	e.Blockers = slices.DeleteFunc(e.Blockers, func(blocked blockedSlots) bool { return len(blocked.Slots) == 0 })
}
