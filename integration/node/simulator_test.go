package node

import (
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// behavior is what must be equal on a real node and in the simulator.
type behavior struct {
	green bool
	cause string
	// wasReady is true if a pod was ready at any time. Such a moment can make a failing release look healthy.
	wasReady bool
}

// TestSimulator_MatchesNode covers each failure of testenv/controllers, except for two: the node has no cluster
// autoscaler, and allows no privileged containers. integration/pipelines runs the second on a real API server.
func TestSimulator_MatchesNode(t *testing.T) {
	node := newSuite(t, testenv.Options{Cluster: testenv.NodeCluster})
	simulator := newSuite(t, testenv.Options{Cluster: testenv.EmbeddedCluster})
	runConcurrently(t, loadWorkloads(t, func(w workload) bool { return w.Tag != "" }), func(t *testing.T, w workload) {
		var got, want behavior
		var both sync.WaitGroup
		both.Go(func() { t.Run("node", func(t *testing.T) { want = node.observeBehavior(t, w) }) })
		both.Go(func() { t.Run("simulator", func(t *testing.T) { got = simulator.observeBehavior(t, w) }) })
		if both.Wait(); got != want {
			t.Errorf("\nsimulator: %+v\n     node: %+v", got, want)
		}
	})
}

func (s *suite) observeBehavior(t *testing.T, w workload) (b behavior) {
	w.Alone = true
	c := s.newCase(t, w, s.env.Clusters)
	pods, err := s.kube.CoreV1().Pods(c.id).Watch(c.ctx, metav1.ListOptions{ResourceVersion: "0"})
	must.NoError(t, err)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for event := range pods.ResultChan() {
			// Readiness does not matter to a Job.
			if pod, ok := event.Object.(*corev1.Pod); ok && isReady(pod) && w.Kind != "Job" {
				b.wasReady = true
			}
		}
	})
	v := c.deployWithCLI()
	pods.Stop()
	watcher.Wait()
	c.expectRollout(v)
	b.green, b.cause = v.green, c.cause(v)
	return b
}
