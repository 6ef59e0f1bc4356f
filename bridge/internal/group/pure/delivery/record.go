package delivery

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// absentEntryRetention keeps the entry of a new object until its rollout has stored the object.
	absentEntryRetention = time.Hour
	// maxDeletes limits the entries of deleted objects. Those that a member still has are kept first.
	maxDeletes = 1000
	// maxFormerMembers is the number of former members beyond which new members reuse their slots.
	maxFormerMembers = 200
)

// Record is the stored state of one group.
type Record struct {
	// Members lists the current and former members. The index of a member is its slot.
	Members []Member          `json:"members"`
	Entries map[string]*Entry `json:"entries"`
	// Deployers is indexed by Entry.DeployerID.
	Deployers map[string]Deployer `json:"deployers"`
	// Generation counts the assignments of slots.
	Generation int `json:"generation"`
	// Lease keeps the JSON key that releases have stored.
	Lease SyncLease `json:"claim,omitzero"`
	// AcceptedRestore is the time of the last database restore after which a user has synced the whole group.
	AcceptedRestore int64 `json:"acceptedRestore,omitempty"`
	// FailedStages is sorted by time.
	FailedStages []FailedStage `json:"failedStages,omitempty"`

	// objects is the desired state, by key.
	objects map[string]Object
	slots   map[string]int
	// trackedKeys has the sorted keys of all objects and entries, and newerVersions is the result of findNewerVersions.
	trackedKeys   []string
	newerVersions map[string]newerVersion
	// newestKeys has the key of the newest deployed version of each versioned object, by versionedName.
	newestKeys map[string]string
	// hasFailedRelease is true if HasFailedEverywhere was true for an object, other than an earlier version.
	hasFailedRelease bool
}

// Version identifies the desired state of an object.
type Version struct {
	// DeployedAt is when the manifest was stored, in Unix milliseconds.
	DeployedAt int64 `json:"deployedAt,omitempty"`
	IsScaled   bool  `json:"scaled,omitempty"`
	Replicas   int32 `json:"replicas,omitempty"`
}

// NewVersion returns the version of a stored object. replicas is nil unless the object was scaled.
func NewVersion(deployedAt int64, replicas *int32) Version {
	if replicas == nil {
		return Version{DeployedAt: deployedAt}
	}
	return Version{DeployedAt: deployedAt, IsScaled: true, Replicas: *replicas}
}

// Object is an object of the desired state.
type Object struct {
	Version

	// IsOutdated is true if a sync cannot apply the stored manifest.
	IsOutdated bool
}

// Init prepares a new or decoded record for use with the group's desired state. The caller updates objects before it
// records a change.
func (r *Record) Init(objects map[string]Object) {
	if r.Entries == nil || r.Deployers == nil {
		r.Entries = map[string]*Entry{}
		r.Deployers = map[string]Deployer{}
	}
	r.objects = objects

	r.slots = make(map[string]int, len(r.Members))
	for slot, m := range r.Members {
		r.slots[m.Name] = slot
	}

	keys := slices.AppendSeq(slices.Collect(maps.Keys(objects)), maps.Keys(r.Entries))
	slices.Sort(keys)
	r.trackedKeys = slices.Compact(keys)

	r.newerVersions = r.findNewerVersions()
	r.newestKeys = r.findNewestKeys()
	r.hasFailedRelease = slices.ContainsFunc(r.trackedKeys, func(key string) bool {
		return !r.isEarlierVersion(key) && r.HasFailedEverywhere(key)
	})
}

// IsCurrent reports whether a member has received the stored version of an object, and has passed its checks.
func (r *Record) IsCurrent(c Cluster, key string) bool {
	return r.validEntry(key).isCurrent(r.findSlot(c))
}

// Keys returns the keys of all objects, including deleted ones that a member may still have.
func (r *Record) Keys() []string {
	return slices.DeleteFunc(slices.Clone(r.trackedKeys), func(key string) bool {
		_, exists := r.objects[key]
		return !exists && !r.Entries[key].hasAny(stranded)
	})
}

// ReceivedVersion returns the version of an object's last deploy or delete if a member has received it, or else the
// zero Version. The newest version of a versioned object stands for all of them.
func (r *Record) ReceivedVersion(c Cluster, key string) Version {
	key = cmp.Or(r.newestKeys[versionedName(key, r.Entries[key])], key)
	if !r.IsCurrent(c, key) && !r.validEntry(key).has(r.findSlot(c), deleted) {
		return Version{}
	}
	return r.Entries[key].Version
}

// PredatesRestore reports whether a version may come from a backup that was restored at the given time, which can be 0.
func (r *Record) PredatesRestore(v Version, restoredAt int64) bool {
	if r.AcceptedRestore >= restoredAt {
		return false // There was no restore, or a user has confirmed the desired state since.
	}
	return v.DeployedAt <= restoredAt
}

// HasRestoredObject reports whether PredatesRestore is true for an object, other than an earlier version.
func (r *Record) HasRestoredObject(restoredAt int64) bool {
	for key, o := range r.objects {
		if !r.isEarlierVersion(key) && r.PredatesRestore(o.Version, restoredAt) {
			return true
		}
	}
	return false
}

// validEntry returns the entry of an object, or nil if there is none or it describes another version.
func (r *Record) validEntry(key string) *Entry {
	e := r.Entries[key]
	if e == nil {
		return nil
	}
	o, exists := r.objects[key]
	if !exists || o.IsOutdated {
		return e // An outdated object keeps the entry of its last successful deploy.
	}
	if o.Version != e.Version {
		return nil
	}
	return e
}

// adopt returns the valid entry of a stored object. Without one, any member may have had the object.
func (r *Record) adopt(key string) *Entry {
	if r.validEntry(key) == nil {
		r.Entries[key] = &Entry{Version: r.objects[key].Version, Flags: slices.Repeat([]byte{received}, len(r.Members))}
	}
	return r.Entries[key]
}

// Prune removes the entries and deployers that are no longer needed.
func (r *Record) Prune(now time.Time) {
	var missedDeletes, completeDeletes []string
	isUsed := map[string]bool{}
	for key, e := range r.Entries {
		_, exists := r.objects[key]
		switch {
		case exists:
			isUsed[e.DeployerID] = true
		case e.hasAny(stranded):
			missedDeletes = append(missedDeletes, key)
		case e.hasAny(deleted) && e.DeployedAt > 0:
			completeDeletes = append(completeDeletes, key)
		case now.Sub(e.AbsentSince) > absentEntryRetention:
			delete(r.Entries, key)
		}
	}

	newestFirst := func(a, b string) int { return r.Entries[b].AbsentSince.Compare(r.Entries[a].AbsentSince) }
	slices.SortFunc(missedDeletes, newestFirst)
	slices.SortFunc(completeDeletes, newestFirst)
	deletes := slices.Concat(missedDeletes, completeDeletes)
	for _, key := range deletes[min(len(deletes), maxDeletes):] {
		delete(r.Entries, key)
	}

	maps.DeleteFunc(r.Deployers, func(id string, _ Deployer) bool { return !isUsed[id] })
}
