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

// rollingUpdateLimits returns maxSurge, rounded up, and maxUnavailable, rounded down, as pod counts. If both are zero,
// one pod may be unavailable, because the rollout could not progress otherwise.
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

// resolveIntOrPercent resolves a number or a percentage of total. It returns 0 for an invalid value.
func resolveIntOrPercent(value *intstr.IntOrString, total int32, roundUp bool) int32 {
	n, _ := intstr.GetScaledValueFromIntOrPercent(value, int(total), roundUp)
	return int32(n)
}

func replicasOf(set *appsv1.ReplicaSet) int32 { return ptr.Deref(set.Spec.Replicas, 1) }

// allReplicaSets returns all ReplicaSets, with the current one last. The caller may modify the slice.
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

// desiredSizes returns the desired replica count of each ReplicaSet, by name.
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

// hasOldPods reports whether any pod of an old template exists, including terminating pods.
func (r rollout) hasOldPods(hasPods func(*appsv1.ReplicaSet) bool) bool {
	return slices.ContainsFunc(r.old, func(set *appsv1.ReplicaSet) bool {
		return set.Status.Replicas > 0 || hasPods(set)
	})
}

// maxCurrentSize returns the replica count to which the current ReplicaSet may grow from size.
func (r rollout) maxCurrentSize(size int32) int32 {
	if r.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType {
		return r.replicas
	}
	free := r.replicas + r.maxSurge - r.sum(replicasOf)
	return size + max(0, min(free, r.replicas-size))
}

// stepRollingUpdate scales up the current ReplicaSet as far as maxSurge allows. If that is not possible, it scales down
// the old ReplicaSets as far as maxUnavailable allows.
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
	for _, set := range r.old { // Removing unavailable pods does not reduce availability.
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

// wasScaled reports whether the Deployment's replica count has changed since its ReplicaSets were sized.
func (r rollout) wasScaled() bool {
	return slices.ContainsFunc(r.allReplicaSets(), func(set *appsv1.ReplicaSet) bool {
		desired, err := strconv.Atoi(set.Annotations[desiredReplicasAnnotation])
		return replicasOf(set) > 0 && err == nil && int32(desired) != r.replicas
	})
}

// scaleProportionally distributes a new replica count over the non-empty ReplicaSets, so that scaling neither advances
// nor reverses a rollout in progress.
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

// hasStaleSizeAnnotations reports whether a non-empty ReplicaSet was sized for a different Deployment replica count.
func (r rollout) hasStaleSizeAnnotations(set *appsv1.ReplicaSet) bool {
	desired, maximum := set.Annotations[desiredReplicasAnnotation], set.Annotations[maxReplicasAnnotation]
	return replicasOf(set) > 0 && (desired != formatInt32(r.replicas) || maximum != formatInt32(r.replicas+r.maxSurge))
}

// setSize sets the replica count of set, and records the Deployment's desired and maximum counts in annotations.
func (r rollout) setSize(set *appsv1.ReplicaSet, size int32) *appsv1.ReplicaSet {
	set.Spec.Replicas = &size
	set.Annotations = withEntry(set.Annotations, desiredReplicasAnnotation, formatInt32(r.replicas))
	set.Annotations[maxReplicasAnnotation] = formatInt32(r.replicas + r.maxSurge)
	return set
}

func formatInt32(n int32) string { return strconv.Itoa(int(n)) }
