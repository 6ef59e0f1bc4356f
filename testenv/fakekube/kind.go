package fakekube

import (
	"cmp"
	"slices"
	"strings"
)

// maxHistoryLength limits the number of changes per kind that are kept for watches.
const maxHistoryLength = 4096

// change is one entry in the history of a kind. before is nil for a create, and after is nil for a delete.
type change struct {
	version       int64
	before, after *object
	// tombstone is the deleted object, with the resource version of the deletion.
	tombstone *object
}

// kind holds the objects of one kind and their recent changes. Cluster.mu guards it.
type kind struct {
	resource Resource
	objects  map[string]*object
	// keys is sorted unless keysDirty is set, in which case it may also contain the keys of deleted objects.
	keys      []string
	keysDirty bool
	// history holds all changes after compactedVersion, oldest first.
	history          []change
	compactedVersion int64
	// changed is closed on the next change.
	changed chan struct{}
	// watchCount is the number of open watches.
	watchCount int
	// served is false after the kind has been removed.
	served bool
	// observer is the function that was passed to Cluster.Observe, or nil.
	observer func(plural, namespace, name string)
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

// set stores a new state of an object.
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
	if k.observer != nil {
		o := cmp.Or(c.after, c.before)
		k.observer(k.resource.Plural, o.namespace, o.name)
	}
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

// changesSince returns the changes after version. It returns false if they have been compacted.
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

// listPage returns up to limit selected objects as of version, starting at the key from, and the number of remaining
// objects. A limit of 0 means no limit. The caller must ensure that version has not been compacted.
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
