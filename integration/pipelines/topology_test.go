package pipelines

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// TestProductionTopology runs in the installation of configureTopology. Its cases create groups, which the user can use
// in time only if role syncs reach Fiat.
func TestProductionTopology(t *testing.T) {
	// configureTopology runs keytool before the environment can skip the test.
	testenv.RequireClouddriver(t, testenv.DefaultClouddriver)
	replica := startFakeOrcaReplica(t)
	p := startClouddriverPods(t, func(o *testenv.Options) { configureTopology(t, o, replica) })
	t.Run("Fiat with mutual TLS", func(t *testing.T) {
		c := p.newCase(t, "", canary, second)
		c.useGroupWithRollback("0s")
		p.awaitFinding(t, "clouddriver-fiat", "ok", "")
		c.runToSuccess(c.deploy(c.deployment("web:1")))
		c.expect(healthyWeb("web:1")...)
	})
	t.Run("forced retry", func(t *testing.T) {
		c := startInLastWave(p.newCase(t, "", canary, second))
		must.Eventually(t, *caseTimeout, "Orca has attempted a retry", func() bool {
			return strings.Contains(string(c.readExecution(c.id)), "kato.task.forcedRetryAttempts")
		})
		if strings.Contains(string(c.readExecution(c.id)), "kato.task.forcedRetries") {
			t.Error("Orca has restarted the task")
		}
		if log, err := os.ReadFile(p.env.Orca.Log); !strings.Contains(string(log), "cannot be retried") {
			t.Errorf("Orca's log lacks the plugin's rejection (error: %v)", err)
		}
		c.finish()
	})
	t.Run("lagging Orca replica", func(t *testing.T) {
		c := newCancelCase(p.newCase(t, "", canary, second, third))
		c.id = c.startBlocked(c.release, badImage)
		c.awaitTaskLog(c.id, "planning")
		replica.outdated.Store("/pipelines/"+c.id, c.readExecution(c.id))
		must.NoError(t, c.orca.Cancel(c.ctx, c.id))
		c.awaitStatus(c.id, orca.Canceled)
		c.openGate(canary)
		c.await("is paused or has ended", func(r *adminv1.Rollout) bool {
			return r.GetReasonCode() == string(reasoncode.Paused) || r.GetState() != "running"
		})
		c.expectUntouched(c.laterWave)
		replica.outdated.Clear()
		c.expectRollback(reasoncode.PipelineCanceled, "canceled")
	})
	t.Run("current Orca replica", func(t *testing.T) {
		newCancelCase(p.newCase(t, "", canary, second, third)).pollRarely()
	})
	t.Run("problems", p.reportPluginProblems)
	// Clouddriver must also restart with the invalid account that the previous case has added.
	t.Run("handover skips the read-only service", p.handOverToReadWriteService)
}

func (c *testCase) readExecution(id string) []byte {
	var execution json.RawMessage
	must.NoError(c.t, c.orca.REST.Get(c.ctx, "/pipelines/"+id, &execution))
	return execution
}

func (p *clouddriverPods) awaitFinding(t *testing.T, check, level, want string) {
	t.Helper()
	start := time.Now()
	text, err := scenario.AwaitFinding(must.Context(t, 2*time.Minute), p.env, check, level)
	t.Logf("%s is %s after %.0fs: %s", check, level, time.Since(start).Seconds(), text)
	if err != nil || !strings.Contains(text, want) {
		t.Errorf("got %q, %v, want %q", text, err, want)
	}
}

func (p *clouddriverPods) handOverToReadWriteService(t *testing.T) {
	c := startInLastWave(p.newCase(t, "", canary, second))
	c.ctx = must.Context(t, 3**caseTimeout)
	p.routeTo(t, readOnly)
	must.NoError(t, p.env.Restart(c.ctx, "clouddriver", readWrite, false))
	c.awaitResume(time.Now())
	p.routeTo(t, readWrite)
	c.finish()
	for n, clouddriver := range p.env.Clouddrivers {
		log, err := os.ReadFile(clouddriver.Log)
		must.NoError(t, err)
		for _, line := range []string{"Fairlead: releasing task", "Fairlead: resuming task"} {
			if got := strings.Contains(string(log), line); got != (n == readWrite) {
				t.Errorf("Clouddriver %d has logged %q: %t", n, line, got)
			}
		}
	}
}

func (p *clouddriverPods) reportPluginProblems(t *testing.T) {
	p.awaitFinding(t, "plugin-settings", "warning", `fastReads is "maybe"`)
	_, err := p.env.JoinConfiguredAgent(t.Context(), func(config map[string]any) {
		config["kubernetes"].(map[string]any)["accounts"] = []any{map[string]any{"name": "misnamed",
			"kubeconfigFile": p.env.Clusters[canary].Kubeconfig, "namingStrategy": "unknownStrategy"}}
	})
	must.NoError(t, err)
	p.awaitFinding(t, "clouddriver-accounts", "fault", "unknownStrategy")
	must.NoError(t, p.env.Pause("fiat", 0))
	p.awaitFinding(t, "clouddriver-authorization", "fault", "users cannot deploy")
	must.NoError(t, p.env.Resume("fiat", 0))
	p.awaitFinding(t, "clouddriver-authorization", "ok", "")
}
