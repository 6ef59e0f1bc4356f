package link

import (
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// outbox is what one account has still to tell its bridge: the latest state of each item, in the order in which its set
// first changed, and what was sent and is not acknowledged.
//
// Invariants:
//   - an unsent item is there once (unless a barrier lies between), with its newest state;
//   - a set is sent whole, after every earlier set that shares an item with it;
//   - what was sent stays until it is acknowledged, and goes back to the front, in order, when the session is another
//     one.
type outbox struct {
	// maximumSet bounds a set beside its largest item, which may be a body as large as bodies may be: what is larger is
	// cut, and sets that would grow above it by sharing items stay apart, in order.
	maxSetBytes int

	head, tail *changeSet
	// index finds unsent items. A map keeps the room of its largest size, so a new one is made when it was large and is
	// empty.
	index      map[itemKey]itemPosition
	largeIndex bool
	unacked    []sentStep
	// pending counts unsent changes, unsent their bytes; bytes and changes count unsent and unacknowledged ones.
	unsentChanges, unsentBytes, bytes, changes int
	lastSetID                                  uint64
}

// keptIndex items take some 30 KiB in the index, which an account may keep.
const maxRetainedIndexItems = 256

// changeSet is changes that commit together.
type changeSet struct {
	items []outboxItem
	bytes int
	// read is when the oldest of its changes was read from a watch; zero: none of them was.
	readAt time.Time
	// born orders sets; a merged set keeps the oldest place.
	id         uint64
	prev, next *changeSet
}

type outboxItem struct {
	key    itemKey
	change *linkv1.Change
	size   int
	group  *group
}

type itemPosition struct {
	set   *changeSet
	index int
}

// flight is one step that was sent and is not acknowledged. Steps other than batches have no sets.
type sentStep struct {
	seq  uint64
	sets []*changeSet
}

// largest is the size of a set's largest item.
func (s *changeSet) largestItemSize() (size int) {
	for i := range s.items {
		size = max(size, s.items[i].size)
	}
	return size
}

// waits says since when the older of two sets waits.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// put adds a set that was read at a time; groups gives the group of a key.
func (o *outbox) put(changes []*linkv1.Change, readAt time.Time, groups func(itemKey) *group) {
	set, largest := changeSet{items: make([]outboxItem, 0, len(changes)), readAt: readAt}, 0
	for _, c := range changes {
		key, ok := itemOf(c)
		if !ok {
			continue
		}
		size := sizeOf(c)
		if set.bytes > 0 && set.bytes+size-max(largest, size) > o.maxSetBytes {
			o.add(&set)
			set, largest = changeSet{readAt: readAt}, 0
		}
		largest = max(largest, size)
		set.items = append(set.items, outboxItem{key: key, change: c, size: size, group: groups(key)})
		set.bytes += size
	}
	if len(set.items) > 0 {
		o.add(&set)
	}
}

// add takes a set that is not in the list, merging it with the unsent sets that share items with it.
func (o *outbox) add(set *changeSet) {
	if o.index == nil {
		o.index = make(map[itemKey]itemPosition)
	}
	target, total := o.findOverlap(set)
	if target != nil && total-set.largestItemSize() > o.maxSetBytes {
		// A barrier: what is unsent stays as it is and goes first.
		clear(o.index)
		target = nil
	}
	if target == nil {
		o.lastSetID++
		target = &changeSet{id: o.lastSetID, items: make([]outboxItem, 0, len(set.items))}
		o.pushBack(target)
	}
	target.readAt = earliest(target.readAt, set.readAt)
	for i := range set.items {
		if p, ok := o.index[set.items[i].key]; ok && p.set != target {
			o.merge(target, p.set)
		}
		o.putItem(target, set.items[i])
	}
}

// touched finds the oldest unsent set that shares an item with set, and the size of all that do.
func (o *outbox) findOverlap(set *changeSet) (oldest *changeSet, total int) {
	var seen []*changeSet
	total = set.bytes
	for i := range set.items {
		p, ok := o.index[set.items[i].key]
		if !ok {
			continue
		}
		total -= p.set.items[p.index].size // the new state takes its place
		if slices.Contains(seen, p.set) {
			continue
		}
		seen = append(seen, p.set)
		total += p.set.bytes
		if oldest == nil || p.set.id < oldest.id {
			oldest = p.set
		}
	}
	return oldest, total
}

// absorb moves the items of a newer set into an older one.
func (o *outbox) merge(target, set *changeSet) {
	o.unlink(set)
	for i := range set.items {
		o.index[set.items[i].key] = itemPosition{target, len(target.items)}
		target.items = append(target.items, set.items[i])
	}
	target.bytes += set.bytes
	target.readAt = earliest(target.readAt, set.readAt)
}

// place puts one item into a set, over its older state if that is unsent.
func (o *outbox) putItem(target *changeSet, it outboxItem) {
	if p, ok := o.index[it.key]; ok {
		old := &p.set.items[p.index]
		p.set.bytes += it.size - old.size
		o.bytes += it.size - old.size
		o.unsentBytes += it.size - old.size
		old.change, old.size = it.change, it.size
		return
	}
	o.index[it.key] = itemPosition{target, len(target.items)}
	o.largeIndex = o.largeIndex || len(o.index) > maxRetainedIndexItems
	target.items = append(target.items, it)
	target.bytes += it.size
	o.bytes += it.size
	o.unsentBytes += it.size
	o.changes++
	o.unsentChanges++
	it.group.unsentChanges++
}

func (o *outbox) pushBack(set *changeSet) {
	set.prev, set.next = o.tail, nil
	if o.tail == nil {
		o.head = set
	} else {
		o.tail.next = set
	}
	o.tail = set
}

func (o *outbox) unlink(set *changeSet) {
	if set.prev == nil {
		o.head = set.next
	} else {
		set.prev.next = set.next
	}
	if set.next == nil {
		o.tail = set.prev
	} else {
		set.next.prev = set.prev
	}
	set.prev, set.next = nil, nil
}

// take removes the sets of the next batch from the unsent ones: at least one, further ones while they fit.
func (o *outbox) takeBatch(maxBytes, maxChanges int) []*changeSet {
	var sets []*changeSet
	bytes, changes := 0, 0
	for set := o.head; set != nil; set = o.head {
		if len(sets) > 0 && (bytes+set.bytes > maxBytes || changes+len(set.items) > maxChanges) {
			break
		}
		o.unlink(set)
		for i := range set.items {
			if o.index[set.items[i].key].set == set {
				delete(o.index, set.items[i].key)
			}
			set.items[i].group.unsentChanges--
		}
		o.unsentChanges -= len(set.items)
		o.unsentBytes -= set.bytes
		bytes += set.bytes
		changes += len(set.items)
		sets = append(sets, set)
	}
	if o.unsentChanges == 0 && o.largeIndex {
		o.index, o.largeIndex = nil, false
	}
	return sets
}

func (o *outbox) recordSent(seq uint64, sets []*changeSet) {
	o.unacked = append(o.unacked, sentStep{seq: seq, sets: sets})
}

// drop takes one item of a taken set out: it will not be sent.
func (o *outbox) dropItem(set *changeSet, index int) {
	o.bytes -= set.items[index].size
	o.changes--
	set.bytes -= set.items[index].size
	set.items = append(set.items[:index], set.items[index+1:]...)
}

// ack forgets what was sent up to seq, and hands out when it had been read.
func (o *outbox) ack(seq uint64, committed func(readAt time.Time)) {
	n := 0
	for n < len(o.unacked) && o.unacked[n].seq <= seq {
		for _, set := range o.unacked[n].sets {
			if !set.readAt.IsZero() && len(set.items) > 0 {
				committed(set.readAt)
			}
			o.bytes -= set.bytes
			o.changes -= len(set.items)
		}
		n++
	}
	left := copy(o.unacked, o.unacked[n:])
	clear(o.unacked[left:])
	o.unacked = o.unacked[:left]
}

// requeue makes everything that is not acknowledged unsent again, oldest first, newer states instead of older ones.
func (o *outbox) requeue() {
	if len(o.unacked) == 0 {
		return
	}
	unacked, pending := o.unacked, o.head
	for set := pending; set != nil; set = set.next {
		for i := range set.items {
			set.items[i].group.unsentChanges--
		}
	}
	*o = outbox{maxSetBytes: o.maxSetBytes}
	for _, f := range unacked {
		for _, set := range f.sets {
			o.add(set)
		}
	}
	for set := pending; set != nil; {
		next := set.next
		o.add(set)
		set = next
	}
}

// reset forgets everything.
func (o *outbox) reset() {
	for set := o.head; set != nil; set = set.next {
		for i := range set.items {
			set.items[i].group.unsentChanges--
		}
	}
	*o = outbox{maxSetBytes: o.maxSetBytes}
}

// each calls f for every item that is unsent or unacknowledged and belongs to the group.
func (o *outbox) forEachItem(g *group, f func(*outboxItem)) {
	for _, step := range o.unacked {
		for _, set := range step.sets {
			forEachItemInSet(set, g, f)
		}
	}
	if g.unsentChanges == 0 {
		return
	}
	for set := o.head; set != nil; set = set.next {
		forEachItemInSet(set, g, f)
	}
}

func forEachItemInSet(set *changeSet, g *group, f func(*outboxItem)) {
	for i := range set.items {
		if set.items[i].group == g {
			f(&set.items[i])
		}
	}
}
