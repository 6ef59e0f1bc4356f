package delivery

import (
	"maps"
	"slices"
	"time"
)

// The flags of one member for one object. They are stored, so their values never change.
const (
	// hasManifest means that the member got the entry's manifest, and lacksManifest that it is known not to have it.
	hasManifest byte = 1 << iota
	lacksManifest
	missedScale
	// stranded means that the member has the object, and missed a change that no sync can repeat, such as a delete.
	stranded
	// received means that the member may have had some version of the object.
	received
	// targeted means that a deploy or a sync has sent the manifest to the member, or would have.
	targeted
	// unverified means that a member that is behind may have the manifest, but has not passed its checks.
	unverified
	// deleted means that the member got the delete of an absent object, at the time DeployedAt.
	deleted
)

// Entry describes one object in all members.
type Entry struct {
	Version

	// AbsentSince is set if the object was deleted, or if its first deploy has not succeeded.
	AbsentSince time.Time `json:"absentSince,omitzero"`
	// DeployerID is empty if the deploy was not recorded. A member without flags is then unknown instead of new.
	DeployerID string `json:"deployer,omitempty"`
	// HasSeveralAuthors is true after a patch by another user. No automatic sync may then act as either user.
	HasSeveralAuthors bool `json:"severalAuthors,omitempty"`
	// IsUnversioned is true if the object is known not to be one of Spinnaker's versions, whatever its name.
	IsUnversioned bool `json:"unversioned,omitempty"`
	// Flags is indexed by slot, and can be shorter than Record.Members.
	Flags    []byte         `json:"flags,omitempty"`
	Blockers []blockedSlots `json:"holds,omitempty"`
	// WrittenAt is when the group last wrote the object in a member, by slot, if that time is not DeployedAt.
	WrittenAt map[int]int64 `json:"writtenAt,omitempty"`
	// MissedUndo is the set of slots that are stranded only because they missed an undo, which another run completes.
	MissedUndo map[int]bool `json:"missedUndo,omitempty"`
}

func (e *Entry) isAbsent() bool { return e != nil && !e.AbsentSince.IsZero() }

// has reports whether a member has any of the flags. e can be nil, and slot can be -1.
func (e *Entry) has(slot int, flags byte) bool {
	if e == nil || slot < 0 || slot >= len(e.Flags) {
		return false
	}
	return e.Flags[slot]&flags != 0
}

// hasAny reports whether any member has any of the flags. e can be nil.
func (e *Entry) hasAny(flags byte) bool {
	return e != nil && slices.ContainsFunc(e.Flags, func(own byte) bool { return own&flags != 0 })
}

func (e *Entry) isCurrent(slot int) bool {
	return e.has(slot, hasManifest) && !e.has(slot, missedScale)
}

// isUnknown reports whether nothing shows if a member that is not current lacks the object. e can be nil.
func (e *Entry) isUnknown(slot int) bool {
	if e == nil {
		return true
	}
	return e.DeployerID == "" && !e.has(slot, lacksManifest|missedScale)
}

// mayHaveReceived reports whether a member may have had some version of the object. Without an entry, any member may.
func (e *Entry) mayHaveReceived(slot int) bool { return e == nil || e.has(slot, received) }

func (e *Entry) set(slot int, flags byte, value bool) {
	if value {
		e.Flags = append(e.Flags, make([]byte, max(0, slot+1-len(e.Flags)))...)
		e.Flags[slot] |= flags
	} else if slot < len(e.Flags) {
		e.Flags[slot] &^= flags
	}
}

// writtenAt returns when the group last wrote the object in a member, in Unix milliseconds, or 0 if it never did.
func (e *Entry) writtenAt(slot int) int64 {
	if !e.has(slot, received) {
		return 0
	}
	if at, found := e.WrittenAt[slot]; found {
		return at
	}
	return e.DeployedAt
}

func (e *Entry) setWrittenAt(slot int, at int64) {
	if e.WrittenAt == nil {
		e.WrittenAt = map[int]int64{}
	}
	e.WrittenAt[slot] = at
}

func (e *Entry) markCurrent(slot int) {
	e.forget(slot)
	e.set(slot, hasManifest|received|targeted, true)
}

func (e *Entry) markBehind(slot int, b Blocker) {
	e.set(slot, hasManifest|unverified, false)
	e.set(slot, lacksManifest, true)
	e.setBlocker(slot, b)
}

func (e *Entry) forget(slot int) {
	e.set(slot, ^byte(0), false)
	delete(e.WrittenAt, slot)
	delete(e.MissedUndo, slot)
	e.setBlocker(slot, Blocker{})
}

func (e *Entry) clone() *Entry {
	c := *e
	c.Flags = slices.Clone(e.Flags)
	c.WrittenAt = maps.Clone(e.WrittenAt)
	c.MissedUndo = maps.Clone(e.MissedUndo)
	c.Blockers = slices.Clone(e.Blockers)
	for i := range c.Blockers {
		c.Blockers[i].Slots = slices.Clone(c.Blockers[i].Slots)
	}
	return &c
}
