package delivery

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file gives each member a slot, which is its index in the flags of every entry.

// Cluster identifies a member. An account whose name now belongs to another cluster is a new member.
type Cluster struct {
	Name string `json:"name"`
	// UID is empty if the agent has not reported it.
	UID string `json:"uid,omitempty"`
}

// Member is the owner of a slot.
type Member struct {
	Cluster

	// Generation is Record.Generation when the member got its slot.
	Generation int `json:"generation"`
	// Postponements counts the consecutive automatic syncs that did not reach a result in the member.
	Postponements int `json:"postponements,omitempty"`
	// PostponedBy is the cause of the last postponement. Release 0.4.0 did not store it.
	PostponedBy reasoncode.Code `json:"postponedBy,omitempty"`
}

// findSlot returns the slot of a member, or -1.
func (r *Record) findSlot(c Cluster) int {
	slot, found := r.slots[c.Name]
	if !found {
		return -1
	}
	uid := r.Members[slot].UID
	isOtherCluster := c.UID != "" && uid != "" && c.UID != uid
	if isOtherCluster {
		return -1
	}
	return slot
}

// HasMember reports whether a cluster is or was a member.
func (r *Record) HasMember(c Cluster) bool { return r.findSlot(c) >= 0 }

// AddMembers gives each current member a slot. Changes are recorded only for members that have one.
func (r *Record) AddMembers(current []Cluster) {
	reusable := r.formerSlots(current)
	for _, c := range current {
		slot, hasName := r.slots[c.Name]
		switch {
		case r.findSlot(c) >= 0:
			r.Members[slot].UID = cmp.Or(c.UID, r.Members[slot].UID)
		case hasName: // The name now belongs to another cluster.
			r.assignSlot(slot, c)
		case len(reusable) > maxFormerMembers:
			delete(r.slots, r.Members[reusable[0]].Name)
			r.assignSlot(reusable[0], c)
			reusable = reusable[1:]
		default:
			r.Members = append(r.Members, Member{})
			r.assignSlot(len(r.Members)-1, c)
		}
	}
}

// formerSlots returns the slots of the members that have left, starting with the one that was assigned first.
func (r *Record) formerSlots(current []Cluster) []int {
	former := maps.Clone(r.slots)
	for _, c := range current {
		delete(former, c.Name)
	}
	return slices.SortedFunc(maps.Values(former), func(a, b int) int {
		return r.Members[a].Generation - r.Members[b].Generation
	})
}

// assignSlot gives a slot to a new member, which has received nothing.
func (r *Record) assignSlot(slot int, c Cluster) {
	r.Generation++
	r.Members[slot] = Member{Cluster: c, Generation: r.Generation}
	r.slots[c.Name] = slot
	for _, e := range r.Entries {
		e.forget(slot)
	}
}
