package delivery

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

// This file relates the versions of an object that Spinnaker deploys under a new name each time.

// newerVersion describes the versions that follow one version of an object. It is zero if there are none.
type newerVersion int

const (
	attemptedVersion newerVersion = iota + 1
	deployedVersion
)

// versionedName returns the key of a versioned object without its version, or else "". e can be nil.
func versionedName(key string, e *Entry) string {
	if e != nil && e.IsUnversioned {
		return ""
	}
	name := history.WithoutVersion(key)
	if name == key {
		return ""
	}
	return name
}

// isConfigVersion reports whether an object is a version of a ConfigMap or Secret, which has no effect once unused.
func isConfigVersion(key string, e *Entry) bool { return isConfig(key) && versionedName(key, e) != "" }

func isConfig(key string) bool {
	return strings.HasPrefix(key, "configmap/") || strings.HasPrefix(key, "secret/")
}

// isEarlierVersion reports whether an object is a version of which a later one has been deployed.
func (r *Record) isEarlierVersion(key string) bool { return r.newerVersions[key] == deployedVersion }

// findNewerVersions returns what follows each versioned object, by key.
func (r *Record) findNewerVersions() map[string]newerVersion {
	keys := slices.Clone(r.trackedKeys)
	slices.SortStableFunc(keys, func(a, b string) int {
		return cmp.Compare(r.objects[a].DeployedAt, r.objects[b].DeployedAt)
	})

	byKey := map[string]newerVersion{}
	byName := map[string]newerVersion{} // Describes the versions visited so far, newest first.
	for _, key := range slices.Backward(keys) {
		e := r.validEntry(key)
		name := versionedName(key, e)
		if name == "" {
			continue
		}

		byKey[key] = byName[name]
		if e.isAbsent() {
			byName[name] = max(byName[name], attemptedVersion)
		} else {
			byName[name] = deployedVersion
		}
	}
	return byKey
}

func (r *Record) findNewestKeys() map[string]string {
	newestKeys := map[string]string{}
	for key := range r.newerVersions {
		e := r.validEntry(key)
		if !r.isEarlierVersion(key) && !e.isAbsent() {
			newestKeys[versionedName(key, e)] = key
		}
	}
	return newestKeys
}

// receivedWorkloads returns the versionedName of each workload of which a member may have some version.
func (r *Record) receivedWorkloads(slot int) map[string]bool {
	names := map[string]bool{}
	for _, key := range r.trackedKeys {
		e := r.validEntry(key)
		name := versionedName(key, e)
		if name == "" || isConfig(key) {
			continue
		}
		if e.mayHaveReceived(slot) {
			names[name] = true
		}
	}
	return names
}
