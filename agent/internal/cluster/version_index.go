package cluster

import (
	"hash/maphash"
	"maps"
	"strconv"
	"sync"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubemeta"
)

// versionIndex records the version of every resource that one list and its watch have delivered, including the
// resources that the account does not cache. It holds two hashes for each resource.
type versionIndex struct {
	seed maphash.Seed

	mu sync.Mutex
	// versions maps the hash of a resource's namespace and name to the hash of its UID and resource version.
	versions map[uint64]uint64
	activity watchActivity
	// comparison is the comparison in progress, or nil.
	comparison *comparison
}

// watchActivity describes the progress of a watch.
type watchActivity struct {
	// revision is the last resource version that the watch delivered, in an event or in a bookmark.
	revision string
	// eventCount is the number of events that the sink has accepted. blocked is set while an event waits for the sink.
	eventCount uint64
	blocked    bool
}

// comparison finds the resources on which a list and a versionIndex disagree. The index's lock guards its fields.
//
// A busy cluster changes while it is being listed, so a difference alone proves nothing. However, the list is at least
// as recent as the index was when the comparison began. A working watch must therefore deliver an event for every
// resource that differs, and each event removes its resource from the comparison.
type comparison struct {
	// unexplained starts as a copy of the index. After the list, it holds the resources that differ and have had no
	// event.
	unexplained map[uint64]uint64
	// updated holds the resources that had an event during the list. It is nil after the list.
	updated map[uint64]bool
	// resolved is closed when the list is complete and unexplained is empty.
	resolved chan struct{}
}

func newVersionIndex() *versionIndex {
	return &versionIndex{seed: maphash.MakeSeed(), versions: map[uint64]uint64{}}
}

func (x *versionIndex) hash(item kubemeta.Item) (key, version uint64) {
	return maphash.Comparable(x.seed, [2]string{item.Namespace, item.Name}),
		maphash.Comparable(x.seed, [2]string{item.UID, item.ResourceVersion})
}

// reset empties the index at the start of a list.
func (x *versionIndex) reset() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.versions, x.comparison = map[uint64]uint64{}, nil
}

// record applies a list item or a watch event.
func (x *versionIndex) record(item kubemeta.Item, deleted bool) {
	key, version := x.hash(item)
	x.mu.Lock()
	defer x.mu.Unlock()
	if deleted {
		delete(x.versions, key)
	} else {
		x.versions[key] = version
	}
	c := x.comparison
	if c == nil {
		return
	}
	delete(c.unexplained, key)
	if c.updated != nil {
		c.updated[key] = true
	} else if len(c.unexplained) == 0 {
		close(c.resolved)
		x.comparison = nil
	}
}

func (x *versionIndex) isEmpty() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.versions) == 0
}

// setRevision records that the watch has delivered every change up to revision.
func (x *versionIndex) setRevision(revision string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.activity.revision = revision
}

// beginEvent and endEvent enclose the handling of a watch event, which blocks while the sink is full.
func (x *versionIndex) beginEvent() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.activity.blocked = true
}

func (x *versionIndex) endEvent() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.activity.blocked = false
	x.activity.eventCount++
}

func (x *versionIndex) currentActivity() watchActivity {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.activity
}

// beginComparison starts a comparison. The caller must request the list afterward, and must call endComparison.
func (x *versionIndex) beginComparison() *comparison {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.comparison = &comparison{unexplained: maps.Clone(x.versions), updated: map[uint64]bool{},
		resolved: make(chan struct{})}
	return x.comparison
}

// compareItem adds one listed resource to the comparison.
func (x *versionIndex) compareItem(c *comparison, item kubemeta.Item) {
	key, version := x.hash(item)
	x.mu.Lock()
	defer x.mu.Unlock()
	switch known, ok := c.unexplained[key]; {
	case c.updated[key]:
	case ok && known == version:
		delete(c.unexplained, key)
	default:
		c.unexplained[key] = version
	}
}

// completeList records that compareItem has received every listed resource.
func (x *versionIndex) completeList(c *comparison) {
	x.mu.Lock()
	defer x.mu.Unlock()
	// Copy the remaining entries, because a map keeps the memory of its deleted entries.
	c.unexplained, c.updated = maps.Collect(maps.All(c.unexplained)), nil
	if len(c.unexplained) == 0 && x.comparison == c {
		close(c.resolved)
		x.comparison = nil
	}
}

// differences returns the number of resources that differ and have had no event, and the watch's activity at the same
// instant.
func (x *versionIndex) differences(c *comparison) (int, watchActivity) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(c.unexplained), x.activity
}

func (x *versionIndex) endComparison(c *comparison) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.comparison == c {
		x.comparison = nil
	}
}

// isRevisionBefore reports whether resource version a precedes b. known is false if either version is not a number,
// which an aggregated API server is free to choose.
func isRevisionBefore(a, b string) (before, known bool) {
	first, errA := strconv.ParseUint(a, 10, 64)
	second, errB := strconv.ParseUint(b, 10, 64)
	known = errA == nil && errB == nil
	return known && first < second, known
}

// recordVersion adds a list item or a watch event to the index of its namespace. object is nil if the resource could
// not be decoded. Such a resource is recorded too, because every check would otherwise report it as missed.
func (w *kindWatch) recordVersion(e watchEvent, object map[string]any) {
	var item kubemeta.Item
	if object == nil {
		item, _ = kubemeta.DecodeJSONItem(e.raw) // Without metadata, the resource cannot be listed by a check either.
	} else {
		metadata, _ := object["metadata"].(map[string]any)
		item.Namespace, _ = metadata["namespace"].(string)
		item.Name, _ = metadata["name"].(string)
		item.UID, _ = metadata["uid"].(string)
		item.ResourceVersion, _ = metadata["resourceVersion"].(string)
	}
	index := w.versionIndexes[""]
	if index == nil {
		index = w.versionIndexes[item.Namespace]
	}
	if index != nil {
		index.record(item, e.deleted)
	}
}

// newVersionIndexes returns an empty index for each namespace.
func newVersionIndexes(namespaces []string) map[string]*versionIndex {
	indexes := make(map[string]*versionIndex, len(namespaces))
	for _, namespace := range namespaces {
		indexes[namespace] = newVersionIndex()
	}
	return indexes
}
