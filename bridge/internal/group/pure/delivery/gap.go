package delivery

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

// GapKind is how a member differs from the desired state of an object.
type GapKind int

const (
	// Missed means that the member missed a deploy or a scale, or joined after it.
	Missed GapKind = iota
	// MissedPatch and MissedDelete cannot be repaired by a sync.
	MissedPatch
	MissedDelete
	// Unknown means that the last deploy was not recorded.
	Unknown
)

// Gap is an object for which a member is not known to be current.
type Gap struct {
	Object

	Key        string
	Kind       GapKind
	Blocker    Blocker
	DeployerID string
	// WasTargeted is false if the member joined after the deploy.
	WasTargeted bool
	// WasReceived is true if the member may have had the object. If it is missing now, someone has deleted it.
	WasReceived bool
	// WrittenAt is when the group last wrote the object in the member, in Unix milliseconds, or 0.
	WrittenAt int64
	// HasOtherVersion is true if the object is a version of a workload, and the member has only other versions.
	HasOtherVersion bool
}

// Gaps returns the gaps of a member, sorted by key. It omits the earlier versions of an object, except for those in the
// set inUse, which can be nil.
func (r *Record) Gaps(c Cluster, inUse map[string]bool) (gaps []Gap) {
	slot, workloads := r.findSlot(c), map[string]bool{}
	for _, key := range r.trackedKeys {
		e := r.validEntry(key)
		if name := versionedName(key, e); name != "" && !isConfig(key) && (e == nil || e.has(slot, received)) {
			workloads[name] = true
		}
		if e.isCurrent(slot) && !e.has(slot, stranded) {
			continue
		}
		o, exists := r.objects[key]
		gap := Gap{Object: o, Key: key, WasTargeted: e.has(slot, targeted), WasReceived: e.has(slot, received)}
		switch isAbsent := !exists || e.isAbsent(); {
		case e.has(slot, stranded) && isAbsent:
			gap.Kind, gap.DeployedAt = MissedDelete, e.DeployedAt
		case e.has(slot, stranded):
			gap.Kind = MissedPatch
		case isAbsent, r.newerVersions[key] == deployedVersion && !inUse[key]:
			continue
		case e == nil, e.DeployerID == "" && !e.has(slot, lacksManifest|missedScale):
			gap.Kind = Unknown
		case e.HasSeveralAuthors:
			gap.Blocker, gap.WrittenAt = r.syncBlocker(e, slot), e.writtenAt(slot)
		default:
			gap.Blocker, gap.DeployerID, gap.WrittenAt = r.syncBlocker(e, slot), e.DeployerID, e.writtenAt(slot)
		}
		// A sync applies only the newest version, even if its rollout has not succeeded.
		gap.IsOutdated = gap.IsOutdated || r.newerVersions[key] == attemptedVersion && !inUse[key]
		gaps = append(gaps, gap)
	}
	for i, gap := range gaps {
		gaps[i].HasOtherVersion = !gap.WasReceived && workloads[versionedName(gap.Key, r.Entries[gap.Key])]
	}
	return gaps
}

// newerVersion describes the versions that follow one version of an object. It is zero if there are none.
type newerVersion int

const (
	attemptedVersion newerVersion = iota + 1
	deployedVersion
)

// versionedName returns the key of a versioned object without its version, or else "". e can be nil.
func versionedName(key string, e *Entry) string {
	if name := history.WithoutVersion(key); name != key && (e == nil || !e.IsUnversioned) {
		return name
	}
	return ""
}

// isConfigVersion reports whether an object is a version of a ConfigMap or Secret, which has no effect once unused.
func isConfigVersion(key string, e *Entry) bool { return isConfig(key) && versionedName(key, e) != "" }

func isConfig(key string) bool {
	return strings.HasPrefix(key, "configmap/") || strings.HasPrefix(key, "secret/")
}

func (r *Record) findNewerVersions() map[string]newerVersion {
	keys := slices.Clone(r.trackedKeys)
	slices.SortStableFunc(keys, func(a, b string) int {
		return cmp.Compare(r.objects[a].DeployedAt, r.objects[b].DeployedAt)
	})
	byKey, byName := map[string]newerVersion{}, map[string]newerVersion{}
	for _, key := range slices.Backward(keys) {
		e := r.validEntry(key)
		name := versionedName(key, e)
		if name == "" {
			continue
		}
		byKey[key], byName[name] = byName[name], deployedVersion
		if e.isAbsent() {
			byName[name] = max(byKey[key], attemptedVersion)
		}
	}
	return byKey
}
