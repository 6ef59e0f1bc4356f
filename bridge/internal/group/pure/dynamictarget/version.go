package dynamictarget

import (
	"cmp"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
)

// noReplicas and noNumber stand for an object without replicas, and for a name without a version.
const noReplicas, noNumber = -1, -1

// Version is one version in one member.
type Version struct {
	Name   string
	Number int
	// CreatedAt is in RFC 3339 format.
	CreatedAt string
	Replicas  int64
	// Services names the Services with which Spinnaker enables the version.
	Services []string
	// IsDisabled is set by CheckTraffic.
	IsDisabled bool

	podLabels map[string]string
}

// VersionOf returns the version that an object is. It reports false if the object has another moniker.
func (s Stage) VersionOf(o kube.Object) (Version, bool) {
	isInCluster := o.Annotation("moniker.spinnaker.io/cluster") == s.Cluster
	isInApplication := o.Annotation("moniker.spinnaker.io/application") == s.Application
	if !isInCluster || !isInApplication {
		return Version{}, false
	}

	v := Version{Name: o.Ref().Name, Number: noNumber, Replicas: noReplicas, Services: diff.TrafficServices(o),
		CreatedAt: o.NestedObject("metadata").StringField("creationTimestamp"),
		podLabels: o.NestedObject("spec", "template").Labels()}
	if replicas, found := o.NestedObject("spec").LookupInt("replicas"); found {
		v.Replicas = replicas
	}
	if _, number, isVersioned := o.Version(); isVersioned {
		v.Number = number
	}
	return v, true
}

// CheckTraffic records whether none of the version's Services selects its pods. services has nil for a missing one.
func (v *Version) CheckTraffic(services map[string]kube.Object) {
	selectsPods := func(name string) bool {
		selector := labels.Set{}
		for key, value := range services[name].NestedObject("spec", "selector") {
			selector[key], _ = value.(string)
		}
		return len(selector) > 0 && selector.AsSelectorPreValidated().Matches(labels.Set(v.podLabels))
	}
	v.IsDisabled = len(v.Services) > 0 && !slices.ContainsFunc(v.Services, selectsPods)
}

func (v Version) hasReplicas() bool { return v.Replicas != 0 }

func (v Version) servesTraffic() bool { return v.hasReplicas() && !v.IsDisabled }

func findVersion(versions []Version, name string) (Version, bool) {
	i := slices.IndexFunc(versions, func(v Version) bool { return v.Name == name })
	if i < 0 {
		return Version{}, false
	}
	return versions[i], true
}

// orderByAge returns the names of all versions, oldest first. A sync or a rollback creates versions out of order, so
// their numbers decide. Without numbers, the first creation in any member does.
func orderByAge(members map[string][]Version) []string {
	first := map[string]Version{}
	for _, versions := range members {
		for _, v := range versions {
			if other, found := first[v.Name]; !found || v.CreatedAt < other.CreatedAt {
				first[v.Name] = v
			}
		}
	}

	isUnnumbered := func(v Version) bool { return v.Number == noNumber }
	hasNumbers := !slices.ContainsFunc(slices.Collect(maps.Values(first)), isUnnumbered)
	return slices.SortedFunc(maps.Keys(first), func(a, b string) int {
		byCreation := cmp.Or(cmp.Compare(first[a].CreatedAt, first[b].CreatedAt), cmp.Compare(a, b))
		if !hasNumbers {
			return byCreation
		}
		return cmp.Or(cmp.Compare(first[a].Number, first[b].Number), byCreation)
	})
}
