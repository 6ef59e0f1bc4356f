package replay

import (
	"encoding/json"
	"slices"
	"sync"
	"testing"

	"connectrpc.com/connect"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// TestReplay runs all cases at the same time, whatever -parallel is, because they mostly wait.
func TestReplay(t *testing.T) {
	s := newSuite(t)
	var cases sync.WaitGroup
	for name, run := range map[string]func(*testCase){
		"versioned-config-map": choosesOneVersion,
		"rejected-manifest":    rejectionChangesNothing,
		"unhealthy-recreate":   recreateStaysInCanary,
		"failed-job":           jobFailsInLastWave,
		"disable":              disablesEachMembersPods,
		"cancel":               cancelPausesAndFixSupersedes,
		"undo":                 undoRestoresOnlyCanary,
		"bridge-crash":         resumesAfterBridgeCrash,
	} {
		cases.Go(func() {
			t.Run(name, func(t *testing.T) {
				s.bridgeUp.RLock()
				defer s.bridgeUp.RUnlock()
				run(s.newCase(t, name))
			})
		})
	}
	cases.Wait()
}

// The third member already has v000 with other content, so all members must start with v001.
func choosesOneVersion(c *testCase) {
	c.run("deploy to one member", "deploy red")
	var created []string
	for _, output := range c.awaitSuccess(c.start("deploy blue")) {
		var object metav1.PartialObjectMetadata
		must.NoError(c.t, json.Unmarshal(output.GetStdout(), &object))
		if object.UID != "" { // Only a live object has one.
			created = append(created, object.Name)
		}
	}
	if slices.Sort(created); !slices.Equal(created, []string{"front", "settings-v002", "web"}) {
		c.t.Errorf("want the live Service, ConfigMap and Deployment as outputs, got %q", created)
	}
	want := []string{
		"ConfigMap settings-v001 red", "ConfigMap settings-v002 blue", "Deployment web web:1 mounts=settings-v002",
		"Service front",
	}
	c.expectIn(canary, want...)
	c.expectIn(second, want...)
	c.expectIn(third, append(want, "ConfigMap settings-v000 green")...)
}

// The stage has a ConfigMap and a Deployment. The third member has that Deployment with another selector.
func rejectionChangesNothing(c *testCase) {
	c.run("deploy to one member")
	expectUntouched := c.snapshot(canary, second, third)
	c.awaitFailure(c.start("deploy"), c.memberPattern(third), "immutable")
	expectUntouched()
}

func recreateStaysInCanary(c *testCase) {
	c.run("deploy")
	expectUntouched := c.snapshot(second, third)
	c.awaitFailure(c.start("recreate"), c.memberPattern(canary), "progress ?deadline")
	expectUntouched()
	c.expectIn(canary, "Deployment web web:unready")
	c.awaitPods(canary, 2, "web:unready") // A rolling update would have kept the old pods.
}

func jobFailsInLastWave(c *testCase) {
	c.openGate(canary, second)
	e := c.start("run job")
	c.awaitRollout(e, "", "healthy", "healthy", "progressing")
	pod := c.awaitPods(third, 1, "task:1")[0]
	_, err := c.clusters[third].CoreV1().Pods(c.namespace).Patch(c.ctx, pod.Name, types.MergePatchType,
		[]byte(`{"status":{"phase":"Failed"}}`), metav1.PatchOptions{}, "status")
	must.NoError(c.t, err)
	c.awaitFailure(e, c.memberPattern(third), "backoff ?limit")
	job := "Job " + pod.OwnerReferences[0].Name
	c.expectIn(canary, job+" succeeded=1 failed=0")
	c.expectIn(second, job+" succeeded=1 failed=0")
	c.expectIn(third, job+" succeeded=0 failed=1")
}

// Cluster n has n+1 pods.
func disablesEachMembersPods(c *testCase) {
	c.run("deploy service", "deploy", "scale members")
	for n := range c.clusters {
		c.awaitPods(n, n+1, "web:1 traffic")
	}
	c.run("disable")
	c.expect("Service front", "ReplicaSet web-v000 web:1")
	for n := range c.clusters {
		c.awaitPods(n, n+1, "web:1")
	}
}

func cancelPausesAndFixSupersedes(c *testCase) {
	c.run("deploy")
	c.openGate(second, third)
	expectUntouched := c.snapshot(second, third)
	bad := c.start("deploy bad")
	c.awaitRollout(bad, "^$", "progressing", "pending", "pending")
	bad.cancel()
	// The pause takes ten seconds, in which the bridge may crash for another case.
	c.allowRestart(func() { c.awaitRollout(bad, "^paused", "progressing", "pending", "pending") })
	c.openGate(canary)
	c.awaitRollout(bad, "^paused", "healthy", "pending", "pending")
	expectUntouched()

	c.run("deploy fix")
	c.awaitFailure(bad, "superseded")
	c.expect("Deployment web web:fixed")
	c.expectNoRevision("web:bad", second, third)
}

// With two good revisions, an undo in the later wave would succeed and be wrong.
func undoRestoresOnlyCanary(c *testCase) {
	c.run("deploy 1", "deploy 2")
	expectUntouched := c.snapshot(second, third)
	bad := c.start("deploy bad")
	id := c.awaitRollout(bad, "", "progressing", "pending", "pending")
	_, err := c.admin.AbortRollouts(c.ctx, connect.NewRequest(&adminv1.AbortRolloutsRequest{Group: group, Id: id}))
	must.NoError(c.t, err)
	c.awaitFailure(bad, "abort")
	c.expectIn(canary, "Deployment web web:unready")
	c.run("undo")
	c.expect("Deployment web web:2")
	expectUntouched()
}

// The stage uses the recreate strategy, so a second change of the canary would give its Deployment a new UID.
func resumesAfterBridgeCrash(c *testCase) {
	invariant.AtMostOnce(c.t)
	c.openGate(second, third)
	e := c.start("recreate")
	c.awaitRollout(e, "", "progressing", "pending", "pending")
	expectCanaryUntouched, expectLaterWaveUntouched := c.snapshot(canary), c.snapshot(second, third)
	c.crashBridge()
	expectLaterWaveUntouched()

	c.openGate(canary)
	c.awaitSuccess(e)
	c.awaitRollout(e, "", "healthy", "healthy", "healthy")
	c.expect("Deployment web web:1")
	expectCanaryUntouched()
}
