package controllers

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

// margins are how many pods a rollout may have too many, and how many too few. Surge is rounded up and unavailability
// down; if both were none, nothing could move.
func rollingUpdateLimits(strategy *appsv1.DeploymentStrategy, replicas int32) (surge, unavailable int32) {
	if strategy.Type == appsv1.RecreateDeploymentStrategyType {
		return 0, 0
	}
	quarter := intstr.FromString("25%")
	maxSurge, maxUnavailable := &quarter, &quarter
	if rolling := strategy.RollingUpdate; rolling != nil {
		maxSurge, maxUnavailable = cmp.Or(rolling.MaxSurge, maxSurge),
			cmp.Or(rolling.MaxUnavailable, maxUnavailable)
	}
	surge, unavailable = resolveIntOrPercent(maxSurge, replicas, true), resolveIntOrPercent(maxUnavailable, replicas,
		false)
	if surge == 0 && unavailable == 0 {
		unavailable = 1
	}
	return surge, min(unavailable, replicas)
}

// scaled is a number or a share of whole; 0 for what the API server should have refused.
func resolveIntOrPercent(value *intstr.IntOrString, total int32, roundUp bool) int32 {
	n, _ := intstr.GetScaledValueFromIntOrPercent(value, int(total), roundUp)
	return int32(n)
}

func replicasOf(set *appsv1.ReplicaSet) int32 { return ptr.Deref(set.Spec.Replicas, 1) }

// all are all replica sets, the current one last. The caller may change the list.
func (r rollout) allReplicaSets() []*appsv1.ReplicaSet {
	all := slices.Clone(r.old)
	if r.current != nil {
		all = append(all, r.current)
	}
	return all
}

func (r rollout) sum(count func(*appsv1.ReplicaSet) int32) (sum int32) {
	for _, set := range r.allReplicaSets() {
		sum += count(set)
	}
	return sum
}

// sizes are how many replicas each replica set should have now, by its name.
func (r rollout) desiredSizes(hasPods func(*appsv1.ReplicaSet) bool) map[string]int32 {
	sizes := map[string]int32{}
	for _, set := range r.allReplicaSets() {
		sizes[set.Name] = replicasOf(set)
	}
	switch {
	case r.Spec.Paused || r.wasScaled():
		r.scaleProportionally(sizes)
	case r.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType:
		for _, set := range r.old {
			sizes[set.Name] = 0
		}
		if r.current != nil && !r.hasOldPods(hasPods) {
			sizes[r.current.Name] = r.replicas
		}
	case r.current != nil:
		r.stepRollingUpdate(sizes)
	}
	return sizes
}

// oldPods tells whether pods of an old template are there, be it on their way out.
func (r rollout) hasOldPods(hasPods func(*appsv1.ReplicaSet) bool) bool {
	return slices.ContainsFunc(r.old, func(set *appsv1.ReplicaSet) bool {
		return set.Status.Replicas > 0 || hasPods(set)
	})
}

// room is how many replicas the current replica set may have when it has size now.
func (r rollout) maxCurrentSize(size int32) int32 {
	if r.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType {
		return r.replicas
	}
	free := r.replicas + r.maxSurge - r.sum(replicasOf)
	return size + max(0, min(free, r.replicas-size))
}

// roll first makes the current replica set larger, as far as the surge allows, and else the old ones smaller, as far
// as enough pods are available.
func (r rollout) stepRollingUpdate(sizes map[string]int32) {
	size := replicasOf(r.current)
	if desired := min(r.replicas, r.maxCurrentSize(size)); desired != size {
		sizes[r.current.Name] = desired
		return
	}
	available := func(set *appsv1.ReplicaSet) int32 { return set.Status.AvailableReplicas }
	minAvailable := r.replicas - r.maxUnavailable
	spare := r.sum(replicasOf) - minAvailable - (size - available(r.current))
	if spare <= 0 {
		return
	}
	for _, set := range r.old { // what is not available is no loss
		down := max(0, min(spare, sizes[set.Name]-available(set)))
		sizes[set.Name] -= down
		spare -= down
	}
	spare = min(spare, r.sum(available)-minAvailable)
	for _, set := range r.old {
		down := max(0, min(spare, sizes[set.Name]))
		sizes[set.Name] -= down
		spare -= down
	}
}

// wasScaled tells whether the deployment was given another number of replicas since its replica sets had theirs.
func (r rollout) wasScaled() bool {
	return slices.ContainsFunc(r.allReplicaSets(), func(set *appsv1.ReplicaSet) bool {
		desired, err := strconv.Atoi(set.Annotations[desiredReplicasAnnotation])
		return replicasOf(set) > 0 && err == nil && int32(desired) != r.replicas
	})
}

// scale spreads a new number of replicas over all replica sets that have some, so that a rollout under way is neither
// hastened nor undone.
func (r rollout) scaleProportionally(sizes map[string]int32) {
	active := slices.DeleteFunc(r.allReplicaSets(), func(set *appsv1.ReplicaSet) bool { return replicasOf(set) == 0 })
	switch {
	case len(active) == 0 && r.current != nil:
		sizes[r.current.Name] = r.replicas
		return
	case len(active) == 0 && len(r.old) > 0:
		sizes[r.old[len(r.old)-1].Name] = r.replicas
		return
	case len(active) == 1:
		sizes[active[0].Name] = r.replicas
		return
	case len(active) == 0 || r.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType:
		return
	}
	maxReplicas := int32(0)
	if r.replicas > 0 {
		maxReplicas = r.replicas + r.maxSurge
	}
	missing := maxReplicas - r.sum(replicasOf)
	if missing == 0 {
		return
	}
	slices.SortStableFunc(active, func(a, b *appsv1.ReplicaSet) int {
		return cmp.Compare(replicasOf(b), replicasOf(a))
	})
	left := missing
	for _, set := range active {
		before, err := strconv.Atoi(set.Annotations[maxReplicasAnnotation])
		if err != nil || before == 0 {
			before = int(max(1, r.Status.Replicas))
		}
		size := replicasOf(set)
		share := int32(math.Round(float64(size)*float64(maxReplicas)/float64(before))) - size
		if missing > 0 {
			share = max(0, min(share, left))
		} else {
			share = min(0, max(share, left))
		}
		sizes[set.Name] += share
		left -= share
	}
	sizes[active[0].Name] = max(0, sizes[active[0].Name]+left)
}

// resized tells whether a replica set with pods was sized for another number of replicas of the deployment.
func (r rollout) hasStaleSizeAnnotations(set *appsv1.ReplicaSet) bool {
	desired, maximum := set.Annotations[desiredReplicasAnnotation], set.Annotations[maxReplicasAnnotation]
	return replicasOf(set) > 0 && (desired != formatInt32(r.replicas) || maximum != formatInt32(r.replicas+r.maxSurge))
}

// sized gives a replica set its size, and notes what it was made of.
func (r rollout) setSize(set *appsv1.ReplicaSet, size int32) *appsv1.ReplicaSet {
	set.Spec.Replicas = &size
	set.Annotations = withEntry(set.Annotations, desiredReplicasAnnotation, formatInt32(r.replicas))
	set.Annotations[maxReplicasAnnotation] = formatInt32(r.replicas + r.maxSurge)
	return set
}

func formatInt32(n int32) string { return strconv.Itoa(int(n)) }
