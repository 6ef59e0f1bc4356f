package fakekube

import (
	"slices"
	"strings"
)

// historyLength is how many changes of a kind can be watched afterwards, unless Compact forgets them.
const maxHistoryLength = 4096

// change is a step in a kind's history: what was there before and after it; nil: nothing.
type change struct {
	version       int64
	before, after *object
	// last is a removed object with the version of its removal.
	tombstone *object
}

// kind holds the objects of a kind, and what happened to them lately. Its cluster's lock guards it.
type kind struct {
	resource Resource
	objects  map[string]*object
	// keys, sorted unless stale; those of removed objects may be among them then.
	keys      []string
	keysDirty bool
	// history, oldest first, is complete for all versions above compacted.
	history          []change
	compactedVersion int64
	// changed is closed with the next change.
	changed chan struct{}
	// watches that are open.
	watchCount int
	// served is false once the kind was taken away.
	served bool
}

func newKind(resource Resource, version int64) *kind {
	return &kind{
		resource:         resource,
		objects:          map[string]*object{},
		compactedVersion: version,
		changed:          make(chan struct{}),
		served:           true,
	}
}

// set stores a state of an object.
func (k *kind) set(o *object) {
	key := o.key()
	old := k.objects[key]
	k.objects[key] = o
	if old == nil {
		k.keys, k.keysDirty = append(k.keys, key), true
	}
	k.recordChange(change{version: o.version, before: old, after: o})
}

func (k *kind) remove(key string, version int64) *object {
	old := k.objects[key]
	delete(k.objects, key)
	k.keysDirty = true
	last := old.withVersion(version, 0)
	k.recordChange(change{version: version, before: old, tombstone: last})
	return last
}

func (k *kind) recordChange(c change) {
	if len(k.history) >= maxHistoryLength {
		half := len(k.history) / 2
		k.compactedVersion = k.history[half-1].version
		k.history = slices.Clone(k.history[half:])
	}
	k.history = append(k.history, c)
	k.notifyWatches()
}

func (k *kind) notifyWatches() {
	close(k.changed)
	k.changed = make(chan struct{})
}

func (k *kind) compact(version int64) {
	k.history = nil
	k.compactedVersion = version
}

func (k *kind) sortedKeys() []string {
	if k.keysDirty {
		k.keys = slices.DeleteFunc(k.keys, func(key string) bool { return k.objects[key] == nil })
		slices.Sort(k.keys)
		k.keys = slices.Compact(k.keys)
		k.keysDirty = false
	}
	return k.keys
}

// after are the changes since a version; false: they are not known any more.
func (k *kind) changesSince(version int64) ([]change, bool) {
	if version < k.compactedVersion {
		return nil, false
	}
	first, _ := slices.BinarySearchFunc(k.history, version, func(c change, v int64) int {
		if c.version <= v {
			return -1
		}
		return 1
	})
	return k.history[first:], true
}

// page returns up to limit (0: all) objects of a selection from a key on, as they were at a version, and whether there
// are more and how many. The caller has made sure that the version is known.
func (k *kind) listPage(version int64, from string, s selection, limit int) (objects []*object, remaining int) {
	keys := k.sortedKeys()
	later, _ := k.changesSince(version)
	atVersion := map[string]*object{}
	for _, c := range slices.Backward(later) {
		if c.before != nil {
			atVersion[c.before.key()] = c.before
		} else {
			atVersion[c.after.key()] = nil
		}
	}
	deletedKeys := []string{}
	for key, o := range atVersion {
		if o != nil && k.objects[key] == nil {
			deletedKeys = append(deletedKeys, key)
		}
	}
	if len(deletedKeys) > 0 {
		keys = slices.Concat(keys, deletedKeys)
		slices.Sort(keys)
	}
	if s.namespace != "" && from < s.namespace+"/" {
		from = s.namespace + "/"
	}
	first, _ := slices.BinarySearch(keys, from)
	for _, key := range keys[first:] {
		if s.namespace != "" && !strings.HasPrefix(key, s.namespace+"/") {
			break
		}
		o, ok := atVersion[key]
		if !ok {
			o = k.objects[key]
		}
		switch {
		case !s.matches(o):
		case limit > 0 && len(objects) == limit:
			remaining++
		default:
			objects = append(objects, o)
		}
	}
	return objects, remaining
}
