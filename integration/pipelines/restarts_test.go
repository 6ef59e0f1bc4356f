package pipelines

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// TestGroupRestarts stops components of the shared environment during a rollout, so its cases run one at a time. It
// runs after the other tests because this file sorts after theirs.
func TestGroupRestarts(t *testing.T) {
	s := newSuite(t)
	table := newResultTable(t, "group")
	for _, gc := range []groupCase{
		{"agent_lost_after_change", skipAbsentGroup, agentLostAfterChange},
		{"bridge", defaultGroup, func(c *testCase) { restartDuringRollout(c, "bridge") }},
		{"bridge_before_group_deploy", defaultGroup, deployWhileBridgeIsDown},
		{"bridge_before_agent_deploy", defaultGroup, func(c *testCase) {
			deployWhileBridgeIsDown(c.newCase(c.t, c.clusters[third].account, third))
		}},
		{"bridge_during_rollback", defaultGroup, bridgeKilledDuringRollback},
		{"clouddriver_and_cancel", defaultGroup, func(c *testCase) { newCancelCase(c).cancelWhileClouddriverIsDown() }},
		{"clouddriver_handover", defaultGroup, handOverDuringRollout},
		{"database", defaultGroup, func(c *testCase) { restartDuringRollout(c, "mysql") }},
		{"orca", defaultGroup, func(c *testCase) { restartDuringRollout(c, "orca") }},
	} {
		t.Run(gc.name, func(t *testing.T) {
			table.record(t, gc.name, "group")
			gc.run(s.newCase(t, gc.group, canary, second, third))
		})
	}
}

// skipAbsent must not hide a member that got the change and never became healthy.
func agentLostAfterChange(c *testCase) {
	c.openGate(canary, second)
	// The stage timeout only ends the case if the group does not detect the lost member.
	id := c.start(c.deploy(c.gated(c.deployment("web:1"))).withTimeout(4 * stageTimeout))
	// Wait for the agent's response too. Without it, the rollout would wait for the result of the apply instead.
	awaitRollout(c, &orca.Execution{ID: id}, "has changed the third cluster", func(r *adminv1.Rollout) bool {
		waves := r.GetWaves()
		return len(waves) == 2 && slices.ContainsFunc(waves[1].GetMembers(), func(m *adminv1.Rollout_Member) bool {
			return m.GetAccount() == c.clusters[third].account && m.GetState() == "progressing"
		})
	})
	must.NoError(c.t, c.env.Stop(c.ctx, "agent", third, true))
	c.t.Cleanup(func() { must.NoError(c.t, c.env.Start(context.Background(), "agent", third)) })
	c.expectMemberNamed(c.awaitStatus(id, orca.Terminal), third)
}

// A Clouddriver that stops gracefully releases its task, so that the next one does not wait for the lease to expire.
func handOverDuringRollout(c *testCase) {
	invariant.AtMostOnce(c.t)
	rollout := startInLastWave(c.newCase(c.t, "", canary, second))
	awaitLogLine(c.t, c.env.Clouddriver.Log, "Fairlead: releasing task", func() {
		must.NoError(c.t, c.env.Restart(c.t.Context(), "clouddriver", 0, false))
	})
	rollout.awaitResume(time.Now())
	rollout.finish()
}

// A deploy that has not started waits for the bridge.
func deployWhileBridgeIsDown(c *testCase) {
	must.NoError(c.t, c.env.Stop(c.ctx, "bridge", 0, true))
	startBridge := sync.OnceFunc(func() { must.NoError(c.t, c.env.Start(context.Background(), "bridge", 0)) })
	defer startBridge()
	var id string
	awaitLogLine(c.t, c.env.Clouddriver.Log, fmt.Sprintf("%q is waiting", c.account), func() {
		id = c.start(c.deploy(c.deployment("web:1")))
	})
	startBridge()
	c.awaitStatus(id, orca.Succeeded)
	c.expect(healthyWeb("web:1")...)
}

// restartDuringRollout restarts a component while the canary is blocked. The stage uses the recreate strategy, so a
// member that is changed twice creates its Deployment twice.
func restartDuringRollout(c *testCase, component string) {
	invariant.AtMostOnce(c.t)
	c.openGate(second, third)
	var watches []watch.Interface
	for _, n := range c.members {
		w, err := c.clusters[n].kube.AppsV1().Deployments(c.namespace).Watch(c.ctx, metav1.ListOptions{})
		must.NoError(c.t, err)
		c.t.Cleanup(w.Stop)
		watches = append(watches, w)
	}
	id := c.startBlocked(c.deploy(c.gated(c.deployment("web:1")).withStrategy("recreate", "true")), "web:1")

	// The restart does not use the context of the case, because later cases need the component even if this case times
	// out.
	must.NoError(c.t, c.env.Restart(c.t.Context(), component, 0, true))
	c.expectOnlyInFirstWave("Deployment web web:1 x2", "Pods web:1 unready x2")

	c.openGate(canary)
	c.awaitStatus(id, orca.Succeeded)
	c.expect(healthyWeb("web:1")...)
	for n, w := range watches {
		event := must.Receive(c.t, time.Minute, "the Deployment is created", w.ResultChan())
		first, ok := event.Object.(*appsv1.Deployment)
		if !ok {
			c.t.Fatalf("cluster %s: unexpected watch event %v", c.clusters[n].account, event)
		}
		if now := c.getDeployment(n); now.UID != first.UID || now.Generation != first.Generation {
			c.t.Errorf("cluster %s was changed more than once: created %s at generation %d, has %s at generation %d",
				c.clusters[n].account, first.UID, first.Generation, now.UID, now.Generation)
		}
	}
}
