package check

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

// This file measures the progress of a workload, which can reset the timeout of a check.

// recordProgress records when a workload has more updated, available pods than ever before. A pod that becomes ready
// again, or a new pod that crashes, is therefore not progress.
func recordProgress(t *history.TrackedObject, live kube.Object) {
	if live.UnobservedVersion() != "" {
		return // The status describes an earlier generation.
	}
	pods := countUpdatedPods(t.Ref, live)
	if t.MaxUpdatedPods == nil || pods > *t.MaxUpdatedPods {
		t.MaxUpdatedPods = &pods
		t.ProgressedAt = time.Now()
	}
}

// countUpdatedPods returns how many pods are both updated and available. No status has that number, so it assumes that
// all old pods are available.
func countUpdatedPods(ref kube.Ref, live kube.Object) int64 {
	count := live.NestedObject("status").IntField
	switch {
	case ref.HasKind("daemonSet"):
		return count("numberAvailable") - (count("currentNumberScheduled") - count("updatedNumberScheduled"))
	case ref.HasKind("replicaSet", "job"): // They have no old pods.
		return count("availableReplicas") + count("succeeded")
	}
	return count("availableReplicas") - (count("replicas") - count("updatedReplicas"))
}

// lastProgressSince returns when any object last made progress, or the given time if that is later.
func (c *Checker) lastProgressSince(last time.Time) time.Time {
	for _, t := range c.Detail.Objects {
		if t.ProgressedAt.After(last) {
			last = t.ProgressedAt
		}
	}
	return last
}
