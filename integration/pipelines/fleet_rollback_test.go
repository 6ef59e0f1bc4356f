package pipelines

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// The rollback cases choose one cluster for each wave, in the reverse order of the clusters' names.
const (
	inWave1 = third
	inWave2 = second
	inWave3 = canary
)

// badRelease is a running pipeline whose rollout has passed wave 1 and waits for a node in wave 2.
type badRelease struct {
	*testCase

	id string
	// previous has each cluster's Deployment before the pipeline, and lastWave is a snapshot of wave 3.
	previous []*appsv1.Deployment
	lastWave map[int][]string
}

// startBadRelease deploys a good release, and then starts one that also creates a Service and a volume claim. The new
// pods need a Secret that wave 2 does not have. They wait there for an autoscaler, which is not a failure, so the
// rollout fails only after failWave2.
func startBadRelease(c *testCase) *badRelease {
	c.t.Helper()
	c.useOwnGroup(c.valueSettings(memberValues[canary].host).with(object{"autoRollback": true, "waves": []object{
		{"accounts": c.accounts(inWave1), "soak": "3s"}, {"labels": object{"region": "eu"}},
	}}))
	c.runToSuccess(c.deploy(c.shop("web:1")...))
	r := &badRelease{testCase: c}
	for _, n := range c.members {
		if n != inWave2 {
			c.runKubectl(n, "create", "secret", "generic", "license", "--from-literal=value=valid")
			c.labelNode(n, c.namespace, "autoscaled")
		}
		c.expectIn(n, r.previousState(n)...)
		r.previous = append(r.previous, c.getDeployment(n))
	}
	r.lastWave = c.snapshot(inWave3)
	c.logStates("before the rollout")

	claim := c.manifest("v1", "PersistentVolumeClaim", "uploads").with(object{
		"accessModes": []string{"ReadWriteOnce"}, "resources": object{"requests": object{"storage": "1Gi"}},
	}, "spec")
	web := c.shop("web:2")[1].failingAfter(failAfter).
		withPodSpec("nodeSelector", object{c.namespace: "autoscaled"}).
		withContainer(object{"envFrom": []object{{"secretRef": object{"name": "license"}}}})
	r.id = c.start(c.deploy(c.configMap("https://((fairlead.values.host))/v2"), web, c.service(), claim))
	for _, n := range []int{inWave1, inWave2} {
		c.awaitState(n, "Service front", "PersistentVolumeClaim uploads",
			fmt.Sprintf("Deployment web web:2 mounts=settings-v001 x%d", memberValues[n].replicas))
	}
	c.awaitState(inWave1, "Pods web:2 ready x1")
	c.awaitState(inWave2, "Pods web:2 unready x1")
	c.logStates("in wave 2")
	return r
}

func (r *badRelease) previousState(n int) []string {
	if n == inWave2 {
		return r.healthyShop(n, "web:1")
	}
	return append(r.healthyShop(n, "web:1"), "Secret license valid")
}

func (r *badRelease) failWave2() { r.labelNode(inWave2, r.namespace, "autoscaled") }

// expectRolledBack waits for the stage to fail, and asserts its message and the state of every cluster.
func (r *badRelease) expectRolledBack() {
	r.t.Helper()
	e := r.awaitStatus(r.id, orca.Terminal)
	r.t.Logf("task log:\n%s\n\nresult: %s", e.TaskLog(), e)
	for _, n := range []int{inWave1, inWave2} {
		r.expectIn(n, append(r.previousState(n), "PersistentVolumeClaim uploads")...)
		old, now := r.previous[n], r.getDeployment(n)
		if now.UID != old.UID || !equality.Semantic.DeepEqual(now.Spec, old.Spec) ||
			!equality.Semantic.DeepEqual(now.Labels, old.Labels) ||
			!equality.Semantic.DeepEqual(userAnnotations(now), userAnnotations(old)) {
			r.t.Errorf("cluster %s does not have its previous Deployment:\n got %v\nwant %v", r.clusters[n].account,
				now, old)
		}
	}
	r.expectUntouched(r.lastWave)
	r.expectNoRevision("web:2", inWave3)
	r.logStates("after the rollback")
	r.expectMemberNamed(e, inWave2)
	for _, pattern := range []string{
		`stopped in wave 2 of 3`, `secret "license"`, `rolled back 2 of 2 changed clusters`, `restored deployment web`,
		`removed .*service front`, `removed .*configmap settings-v001`, `kept persistentVolumeClaim uploads`,
	} {
		r.expectError(e, pattern)
	}
}

// userAnnotations returns the annotations of a Deployment without the revision, which its controller increases.
func userAnnotations(d *appsv1.Deployment) map[string]string {
	annotations := d.DeepCopy().Annotations
	delete(annotations, "deployment.kubernetes.io/revision")
	return annotations
}

func rollbackInSecondWave(c *testCase) {
	r := startBadRelease(c)
	r.failWave2()
	r.expectRolledBack()
}

// bridgeKilledDuringRollback suspends the canary's agent, so that the rollback cannot finish before the bridge is
// killed.
func bridgeKilledDuringRollback(c *testCase) {
	invariant.AtMostOnce(c.t)
	c.labelAccounts(c.t)
	r := startBadRelease(c)
	must.NoError(c.t, c.env.Pause("agent", inWave1))
	resumeAgent := sync.OnceFunc(func() { must.NoError(c.t, c.env.Resume("agent", inWave1)) })
	defer resumeAgent()
	r.failWave2()
	c.awaitState(inWave2, r.previousState(inWave2)...)
	awaitRollout(c, &orca.Execution{ID: r.id}, "is being rolled back", func(r *adminv1.Rollout) bool {
		return r.GetRollback().GetState() == "running"
	})

	must.NoError(c.t, c.env.Stop(c.ctx, "bridge", 0, true))
	startBridge := sync.OnceFunc(func() { must.NoError(c.t, c.env.Start(context.Background(), "bridge", 0)) })
	defer startBridge()
	c.logStates("when the bridge is killed")
	if image := c.getDeployment(inWave1).Spec.Template.Spec.Containers[0].Image; image != "web:2" {
		c.t.Fatalf("the canary has image %s, so the rollback ended before the bridge was killed", image)
	}
	resumeAgent()
	startBridge()
	r.expectRolledBack()
}

// logStates logs a table with the namespace of the case in every cluster.
func (c *testCase) logStates(when string) {
	c.t.Helper()
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "CLUSTER\tKIND\tSTATE")
	for _, n := range c.members {
		state, err := c.readState(c.ctx, n)
		must.NoError(c.t, err)
		for _, line := range slices.Concat(state.resources, state.pods) {
			_, _ = fmt.Fprintf(w, "%s\t%s\n", c.clusters[n].account, strings.Replace(line, " ", "\t", 1))
		}
	}
	_ = w.Flush() // A strings.Builder never fails.
	c.t.Logf("%s:\n%s", when, &text)
}
