package node

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/testenv"
)

// TestCanary_StopsCrashingRelease is the part of this suite that the gate runs.
func TestCanary_StopsCrashingRelease(t *testing.T) {
	testRollouts(t, loadWorkloads(t, func(w workload) bool { return w.isIn("gate") }))
}

func TestGroup_FailsOnlyUnhealthyReleases(t *testing.T) {
	testRollouts(t, loadWorkloads(t, func(w workload) bool { return !w.isIn("gate") }))
}

func testRollouts(t *testing.T, workloads []workload) {
	s := newSuite(t, testenv.Options{Cluster: testenv.NodeCluster, Clusters: 3})
	slices.Reverse(workloads) // The healthy workloads take longest.
	runConcurrently(t, workloads, func(t *testing.T, w workload) {
		c := s.newCase(t, w, s.env.Clusters)
		c.expectRollout(c.deployWithCLI())
	})
}
