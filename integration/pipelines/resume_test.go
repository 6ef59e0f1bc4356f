package pipelines

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// clouddriverPods is two pods, each a Clouddriver with its bridge. A proxy in front of one pod stands in for their
// Service.
type clouddriverPods struct {
	*suite

	service *faultnet.Proxy
}

// interruptedCase is a running pipeline. finish lets the pipeline end, and asserts the result.
type interruptedCase struct {
	*testCase

	name, id string
	finish   func()
}

// TestClouddriverLoss interrupts rollouts in each phase at once. Each step starts with the pods that the last one left.
func TestClouddriverLoss(t *testing.T) {
	invariant.AtMostOnce(t)
	p := startClouddriverPods(t, func(*testenv.Options) {})
	db := p.openDatabase(t)
	for _, step := range []struct {
		name      string
		interrupt func(t *testing.T)
	}{
		{"killed with a second replica", func(t *testing.T) {
			p.stop(t, 0, true)
			p.routeTo(t, 1)
		}},
		{"killed and restarted", func(t *testing.T) {
			p.stop(t, 1, true)
			p.start(t, 1)
			p.routeTo(t, 1)
		}},
	} {
		if !t.Run(step.name, func(t *testing.T) { p.interruptEveryPhase(t, step.interrupt) }) {
			return
		}
	}
	p.start(t, 0)
	t.Run("frozen and thawed", func(t *testing.T) {
		c := startInLastWave(p.newCase(t, "", canary, second))
		must.NoError(t, p.env.Pause("clouddriver", 1))
		p.routeTo(t, 0)
		c.awaitResume(time.Now())
		must.NoError(t, p.env.Resume("clouddriver", 1))
		c.finish()
	})
	t.Run("rolling update", func(t *testing.T) {
		c := startInLastWave(p.newCase(t, "", canary, second))
		p.routeTo(t, 1)
		start := time.Now()
		awaitLogLine(t, p.env.Clouddrivers[0].Log, "Destruction procedure completed", func() { p.stop(t, 0, false) })
		c.awaitResume(start)
		c.finish()
	})
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(ctx context.Context) error {
		var n int
		if err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM fairlead_task_lease").Scan(&n); n == 0 {
			return err
		}
		return fmt.Errorf("%d checkpoints outlive their tasks", n)
	}))
}

func startClouddriverPods(t *testing.T, configure func(*testenv.Options)) *clouddriverPods {
	p := &clouddriverPods{service: faultnet.Start(t)}
	own := &testenv.SharedEnv{Options: sharedEnv.Options}
	own.Options.Clouddrivers, own.Options.Bridges, own.Options.Network = 2, 2, true
	own.Options.ConfigureService = func(name string, config map[string]any) {
		switch name {
		case "orca":
			config["clouddriver"] = map[string]any{"baseUrl": "http://" + p.service.Address()}
		case "fiat": // Fiat must learn of new groups while the first pod is down.
			services, _ := config["services"].(map[string]any)
			clouddriver, _ := services["clouddriver"].(map[string]any)
			address := strings.TrimPrefix(fmt.Sprint(clouddriver["baseUrl"]), "http://")
			clouddriver["baseUrl"] = "http://" + p.service.Intercept(address)
		}
	}
	configure(&own.Options)
	t.Cleanup(func() {
		kept, err := own.Close(t.Failed())
		if kept != "" {
			t.Log("The logs of the environment are in", kept)
		}
		must.NoError(t, err)
	})
	p.suite = newSuiteFor(t, own.Get(t))
	if len(p.env.Clouddrivers) != 2 {
		t.Fatal("this test starts its own environment with two Clouddrivers, so it cannot use an existing one")
	}
	p.labelAccounts(t)
	p.routeTo(t, 0)
	return p
}

// routeTo sends the requests of Orca, Fiat and the test to one pod.
func (p *clouddriverPods) routeTo(t *testing.T, n int) {
	admin, err := p.env.Bridges[n].AdminClient()
	must.NoError(t, err)
	p.admin, p.clouddriver = admin, p.newClient()
	p.clouddriver.URL = p.env.Clouddrivers[n].URL
	p.service.SetTargets(strings.TrimPrefix(p.clouddriver.URL, "http://"))
	p.service.Reset()
}

func (p *clouddriverPods) stop(t *testing.T, n int, kill bool) {
	if kill { // Neither process may notice the end of the other.
		must.NoError(t, p.env.Pause("bridge", n))
	}
	must.NoError(t, p.env.Stop(t.Context(), "clouddriver", n, kill))
	must.NoError(t, p.env.Stop(t.Context(), "bridge", n, kill))
	must.NoError(t, p.env.Resume("agent", third))
}

func (p *clouddriverPods) start(t *testing.T, n int) {
	must.NoError(t, p.env.Start(t.Context(), "bridge", n))
	must.NoError(t, p.env.Start(t.Context(), "clouddriver", n))
}

func (p *clouddriverPods) interruptEveryPhase(t *testing.T, interrupt func(*testing.T)) {
	newCase := func(members ...int) *testCase {
		c := p.newCase(t, "", members...)
		c.ctx = must.Context(t, 3**caseTimeout)
		return c
	}
	planning, preflight := newCase(canary, second, third), newCase(canary, second, third)
	planning.useGroupWithRollback("0s")
	preflight.useGroupWithRollback("0s")
	bad := startBadRelease(newCase(canary, second, third))
	cases := []interruptedCase{
		startInLastWave(newCase(canary, second)), startWithLostCheckpoint(newCase(canary, second)),
		startInSoak(newCase(canary, second)), {bad.testCase, "rollback", bad.id, bad.expectRolledBack},
	}

	// The rollback, the planning reads and the dry runs all wait for the third cluster.
	must.NoError(t, p.env.Pause("agent", third))
	bad.failWave2()
	awaitRollout(bad.testCase, &orca.Execution{ID: bad.id}, "is being rolled back", func(r *adminv1.Rollout) bool {
		return r.GetRollback().GetState() == "running"
	})
	cases = append(cases, startBeforeFirstWave(planning, "planning", planning.configMap("a"),
		"ConfigMap settings-v000 a"),
		startBeforeFirstWave(preflight, "preflight", preflight.deployment("web:1"), healthyWeb("web:1")...))
	interrupt(t)
	availableAt := time.Now()
	for _, c := range cases {
		c.awaitResume(availableAt)
	}
	for _, c := range cases {
		c.finish()
	}
}

func (c *testCase) useGroupWithRollback(soak string) {
	c.useOwnGroup(object{"accounts": c.accounts(c.members...), "autoRollback": true,
		"waves": []object{{"size": 1, "soak": soak}}})
}

// awaitTaskLog waits until Orca has seen a line of the task's log.
func (c *testCase) awaitTaskLog(id, text string) *orca.Execution {
	c.t.Helper()
	e, err := c.orca.Wait(c.ctx, id, func(e *orca.Execution) bool {
		return e.Finished() || strings.Contains(e.TaskLog(), text)
	})
	must.NoError(c.t, err)
	if !strings.Contains(e.TaskLog(), text) {
		c.t.Fatalf("the task's log lacks %q: %s\n%s", text, e, e.TaskLog())
	}
	return e
}

func (c interruptedCase) awaitResume(since time.Time) {
	c.t.Helper()
	c.awaitTaskLog(c.id, "resuming the rollout")
	c.t.Logf("%s: Orca saw the resumed task within %s", c.name, time.Since(since).Round(100*time.Millisecond))
}

func startBeforeFirstWave(c *testCase, name string, manifest object, want ...string) interruptedCase {
	id := c.start(c.deploy(manifest))
	must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
		e, err := c.orca.Get(ctx, id)
		if err == nil && e.Stage(0).Context.LastTask.ID == "" {
			err = fmt.Errorf("the stage has no task: %s", e)
		}
		return err
	}))
	return interruptedCase{c, name, id, func() {
		c.awaitStatus(id, orca.Succeeded)
		c.expect(want...)
	}}
}

// startInSoak deploys a second version. The last wave is planned after the interruption, and the next stage binds the
// ConfigMap from the outputs of the first.
func startInSoak(c *testCase) interruptedCase {
	release := func(image string) object {
		return c.deploy(c.configMap(image),
			c.deployment(image).mountingConfigMap("settings").withStrategy("use-source-capacity", "true"))
	}
	c.useGroupWithRollback("0s")
	c.runToSuccess(release("web:1"))
	c.runKubectl(second, "scale", "deployment/web", "--replicas=3")
	c.useGroupWithRollback("45s")
	id := c.start(release("web:2"),
		c.deploy(c.workload("Deployment", "worker", "worker:1").mountingConfigMap("settings")))
	c.awaitTaskLog(id, "soaking")
	c.useGroupWithRollback("0s") // The running rollout keeps its soak.
	return interruptedCase{c, "soak", id, func() {
		c.t.Logf("task log:\n%s", c.awaitStatus(id, orca.Succeeded).TaskLog())
		versions := []string{"ConfigMap settings-v000 web:1", "ConfigMap settings-v001 web:2",
			"Deployment worker worker:1 mounts=settings-v001 x2", "Pods worker:1 ready x2"}
		c.expectIn(canary, append(versions, "Deployment web web:2 mounts=settings-v001 x2", "Pods web:2 ready x2")...)
		c.expectIn(second, append(versions, "Deployment web web:2 mounts=settings-v001 x3", "Pods web:2 ready x3")...)
	}}
}

// startInLastWave uses the recreate strategy, so a member that is changed twice gets a new UID.
func startInLastWave(c *testCase) interruptedCase {
	c.useGroupWithRollback("0s")
	c.openGate(canary)
	id := c.start(c.deploy(c.gated(c.deployment("web:1")).withStrategy("recreate", "true")))
	c.awaitState(second, "Pods web:1 unready x2")
	readUIDs := func() []string {
		return []string{string(c.getDeployment(canary).UID), string(c.getDeployment(second).UID)}
	}
	before := readUIDs()
	return interruptedCase{c, "last wave", id, func() {
		c.openGate(second)
		e := c.awaitStatus(id, orca.Succeeded)
		c.expect(healthyWeb("web:1")...)
		if after := readUIDs(); !slices.Equal(before, after) {
			c.t.Errorf("a cluster was changed twice: the UIDs were %v and are %v", before, after)
		}
		if n := strings.Count(e.TaskLog(), "succeeded in 2 of 2 clusters"); n != 1 {
			c.t.Errorf("%d processes reported the result:\n%s", n, e.TaskLog())
		}
	}}
}

func startWithLostCheckpoint(c *testCase) interruptedCase {
	c.useGroupWithRollback("0s")
	id := c.startBlocked(c.deploy(c.gated(c.deployment("web:1"))), "web:1")
	task := c.awaitTaskLog(id, "planning").Stage(0).Context.LastTask.ID
	_, err := c.openDatabase(c.t).ExecContext(c.ctx,
		"UPDATE fairlead_task_lease SET sealed = 'damaged' WHERE task = ?", task)
	must.NoError(c.t, err)
	return interruptedCase{c, "lost checkpoint", id, func() {
		e := c.awaitStatus(id, orca.Terminal)
		c.t.Log(e)
		c.expectError(e, `(?s)cannot be resumed.*1 of 2 clusters changed.*autoRollback`)
		c.expectMemberNamed(e, canary)
		awaitRollout(c, e, "is rolled back", func(r *adminv1.Rollout) bool {
			return r.GetRollback().GetState() == "complete"
		})
		c.expect()
	}}
}
