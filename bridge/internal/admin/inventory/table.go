package inventory

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/proto/cats"
)

// textID identifies a string in a table.
type textID uint32

// none is the position of a record that does not exist.
const none = -1

// record is a Resource without pointers, so that the garbage collector does not scan the index.
type record struct {
	hash                                  uint64
	namespace, name, application, cluster textID
	ownerKind, ownerName, phase           textID
	containers, reason, failAfter         textID
	created, since                        uint32 // Unix seconds
	ready, desired                        uint32
	// owner is the position of the controller. cause is the position of the pod that best explains why a workload is
	// not healthy, or of a CronJob's newest finished Job.
	owner, cause int32
	// nextJob links a CronJob and its unfinished Jobs in a list.
	nextJob   int32
	kindIndex uint8
	state     uint8 // health.State
	flags     flags
}

func (r *record) kind() cats.Type            { return kinds[r.kindIndex] }
func (r *record) has(flag flags) bool        { return r.flags&flag != 0 }
func (r *record) is(state health.State) bool { return health.State(r.state) == state }

// table holds the resources of one account. It never changes, so readers need no lock.
type table struct {
	// records is sorted by the order of kinds, then by namespace and name. An owner precedes its dependents.
	records []record
	// texts has each distinct string once. The string with ID i is texts[offsets[i]:offsets[i+1]].
	texts   string
	offsets []uint32
	// workloads holds the positions of the records that decide the health and versions of applications.
	workloads []int32
}

func compareResources(a, b Resource) int {
	if a.Kind != b.Kind {
		return slices.Index(kinds[:], a.Kind) - slices.Index(kinds[:], b.Kind)
	}
	return cmp.Or(strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name))
}

// newTable returns a table of the resources, and reorders the slice. Of two resources with the same key, which
// different caching agents wrote, it keeps the first.
func newTable(resources []Resource) *table {
	slices.SortStableFunc(resources, compareResources)
	resources = slices.CompactFunc(resources, func(a, b Resource) bool { return compareResources(a, b) == 0 })
	var texts []byte
	offsets, ids := []uint32{0}, make(map[string]textID, 2*len(resources))
	intern := func(text string) textID {
		id, found := ids[text]
		if !found {
			id, texts = textID(len(ids)), append(texts, text...)
			ids[text], offsets = id, append(offsets, uint32(len(texts)))
		}
		return id
	}
	t := &table{records: make([]record, len(resources))}
	for i, r := range resources {
		t.records[i] = record{
			hash: r.hash, namespace: intern(r.Namespace), name: intern(r.Name), application: intern(r.Application),
			cluster: intern(r.Cluster), ownerKind: intern(string(r.OwnerKind)), ownerName: intern(r.OwnerName),
			phase: intern(r.Phase), containers: intern(r.containers), reason: intern(r.status.Reason),
			failAfter: intern(r.failAfter), created: toSeconds(r.Created), since: toSeconds(r.since),
			ready: r.Ready, desired: r.Desired, owner: none, cause: none, nextJob: none,
			kindIndex: uint8(slices.Index(kinds[:], r.Kind)), state: uint8(r.status.State), flags: r.flags,
		}
	}
	t.texts, t.offsets = string(texts), slices.Clone(offsets)
	t.linkOwners()
	t.linkCauses()
	t.selectWorkloads()
	return t
}

func toSeconds(t time.Time) uint32 { return uint32(min(max(t.Unix(), 0), math.MaxUint32)) }

func fromSeconds(seconds uint32) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(int64(seconds), 0)
}

func (t *table) text(id textID) string { return t.texts[t.offsets[id]:t.offsets[id+1]] }

// size returns the memory that the table uses, in bytes.
func (t *table) size() int {
	return int(unsafe.Sizeof(*t)) + len(t.records)*int(unsafe.Sizeof(record{})) + len(t.texts) +
		4*(cap(t.offsets)+cap(t.workloads))
}

// resource returns the resource at a position.
func (t *table) resource(i int32) Resource {
	r := &t.records[i]
	return Resource{
		Kind: r.kind(), Namespace: t.text(r.namespace), Name: t.text(r.name), Application: t.text(r.application),
		Cluster: t.text(r.cluster), OwnerKind: cats.Type(t.text(r.ownerKind)), OwnerName: t.text(r.ownerName),
		Phase: t.text(r.phase), Ready: r.ready, Desired: r.desired, Created: fromSeconds(r.created),
		hash: r.hash, containers: t.text(r.containers), failAfter: t.text(r.failAfter), since: fromSeconds(r.since),
		status: health.Status{State: health.State(r.state), Reason: t.text(r.reason)}, flags: r.flags,
	}
}

// find returns the position of a resource, or none.
func (t *table) find(key cats.Key) int32 {
	kindIndex := slices.Index(kinds[:], key.Type)
	i, found := slices.BinarySearchFunc(t.records, key, func(r record, key cats.Key) int {
		return cmp.Or(int(r.kindIndex)-kindIndex, strings.Compare(t.text(r.namespace), key.Scope),
			strings.Compare(t.text(r.name), key.Name))
	})
	if !found {
		return none
	}
	return int32(i)
}

// root returns the position of a record's topmost owner, or of the record itself.
func (t *table) root(i int32) int32 {
	for t.records[i].owner != none {
		i = t.records[i].owner
	}
	return i
}

// linkOwners sets the owner of each record. Only a workload of an earlier kind can be an owner, which rules out cycles.
func (t *table) linkOwners() {
	for i := range t.records {
		r := &t.records[i]
		owner := t.find(cats.Key{Type: cats.Type(t.text(r.ownerKind)), Scope: t.text(r.namespace),
			Name: t.text(r.ownerName)})
		if owner != none && t.records[owner].kindIndex < r.kindIndex {
			r.owner = owner
		}
	}
}

// linkCauses sets the cause of each workload. It ignores pods that have ended or are being deleted, because their
// controller has replaced them.
func (t *table) linkCauses() {
	for i := len(t.records) - 1; i >= 0; i-- {
		r := &t.records[i]
		if r.owner == none {
			continue
		}
		owner, candidate := &t.records[r.owner], r.cause
		if owner.kind() == kindCronJob {
			if r.is(health.Progressing) {
				r.nextJob, owner.nextJob = owner.nextJob, int32(i)
			} else if owner.cause == none || r.created > t.records[owner.cause].created {
				owner.cause = int32(i)
			}
			continue
		}
		if r.kind() == kindPod && r.is(health.Progressing) && !r.has(flagDeleting) {
			candidate = int32(i)
		}
		if candidate != none && (owner.cause == none || isWorse(&t.records[candidate], &t.records[owner.cause])) {
			owner.cause = candidate
		}
	}
}

// isWorse reports whether pod a explains a problem at least as well as pod b: blocked pods first, then the oldest.
func isWorse(a, b *record) bool {
	if a.has(flagBlocked) != b.has(flagBlocked) {
		return a.has(flagBlocked)
	}
	return a.since <= b.since
}

// selectWorkloads finds the workloads and pods without an indexed owner. It omits history: ReplicaSets that were scaled
// down, finished pods, and all but the newest Job of each Spinnaker cluster. As in Spinnaker, a standalone pod does not
// create an application, so it counts only if the account has another workload of its application.
func (t *table) selectWorkloads() {
	newestJobs := map[[3]textID]int{}
	applications := map[string]bool{}
	for i := range t.records {
		if r := &t.records[i]; r.owner == none && r.kind() != kindNamespace && !t.isStandalonePod(r) {
			applications[strings.ToLower(t.text(r.application))] = true
		}
	}
	for i := range t.records {
		r := &t.records[i]
		if r.owner != none || t.isFinishedPod(r) || r.kind() == kindNamespace || r.has(flagScaledDown) ||
			t.text(r.application) == "" || !applications[strings.ToLower(t.text(r.application))] {
			continue
		}
		if r.kind() == kindJob {
			key := [3]textID{r.namespace, r.application, r.cluster}
			if n, found := newestJobs[key]; found {
				if r.created >= t.records[t.workloads[n]].created {
					t.workloads[n] = int32(i)
				}
				continue
			}
			newestJobs[key] = len(t.workloads)
		}
		t.workloads = append(t.workloads, int32(i))
	}
}

// isFinishedPod reports whether r is a pod that has ended or is being deleted.
func (t *table) isFinishedPod(r *record) bool {
	phase := t.text(r.phase)
	return r.kind() == kindPod && (phase == "Succeeded" || phase == "Failed" || r.has(flagDeleting))
}

// isStandalonePod reports whether r is a static pod, whose controller is its node, or a pod without a controller.
func (t *table) isStandalonePod(r *record) bool {
	controller := t.text(r.ownerKind)
	return r.kind() == kindPod && (controller == "" || strings.EqualFold(controller, "node"))
}
