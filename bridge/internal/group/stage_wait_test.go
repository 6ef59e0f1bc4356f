package group

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// waitTask is the execution header of Orca's wait for stable manifests, in the stage that runAfterRollout deploys.
const waitTask = "pipeline:stage:10"

// runAfterRollout runs a subtest after a stage has updated "web" from image 0 to image 1 with autoRollback.
func runAfterRollout(t *testing.T, name string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	runWithFixture(t, name, func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = w.groups().Reverter.Run(ctx) }()
		go func() { _ = w.groups().Supervisor.RunCleanup(ctx) }()
		w.kubectl("*", applyWeb("0"))
		s := deployStage(inApplication("shop", applyCommand(configMap("a", "1"))), inApplication("shop", applyWeb("1")))
		s.execution = "pipeline:stage:3"
		w.mustRollOut(t, s)
		time.Sleep(10 * time.Second)
		test(t, w)
	})
}

// pollAs reads the status of an object for a task of Orca.
func (w *fixture) pollAs(t *testing.T, execution, object string) *clouddriverv1.Health {
	t.Helper()
	_, health, err := w.groups().Reader.CheckHealth(call.WithCaller(t.Context(), call.Caller{Execution: execution}),
		"shops", inNamespace("-o json get "+object).op(), 0, io.Discard)
	must.NoError(t, err)
	return health
}

// reportRestart makes the agent of a member report a restart in a healthy workload.
func (w *fixture) reportRestart(restarted string) {
	w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, output string, _ error) {
		if member == restarted && op.GetGet().GetDiagnose() {
			w.withLock(func() { outcome, output = w.clusters[member].run(op) })
			outcome.RestartCount = new(uint64(1))
		}
		return outcome, output, nil
	}
}

func TestStageWait_RollsBackWhenStageFails(t *testing.T) {
	for want, fail := range map[string]func(*testing.T, *fixture){
		"Orca stopped waiting": func(t *testing.T, w *fixture) {
			w.setBehavior("shop-01", crashingImage)
			w.pollAs(t, waitTask, "deployment web")
			w.pollAs(t, waitTask, "configMap a")
			time.Sleep(7 * time.Minute)
		},
		"was not healthy": func(t *testing.T, w *fixture) {
			w.setConnected("shop-01", false)
			w.pollAs(t, waitTask, "deployment web")
			w.setConnected("shop-01", true)
			time.Sleep(7 * time.Minute)
		},
		"aborted by ada": func(t *testing.T, w *fixture) {
			w.setBehavior("shop-01", crashingImage)
			w.pollAs(t, waitTask, "deployment web")
			_, err := w.groups().Supervisor.Abort(t.Context(), "shops", "", "ada")
			must.NoError(t, err)
		},
		"shop-01: deployment web: a container restarted": func(t *testing.T, w *fixture) {
			w.reportRestart("shop-01")
			expectText(t, w.pollAs(t, waitTask, "deployment web").GetState().String(), "FAILED")
		},
	} {
		runAfterRollout(t, want, func(t *testing.T, w *fixture) {
			fail(t, w)
			w.setBehavior("shop-01", "")
			time.Sleep(time.Minute)
			w.expect(t, webKey, "0 0 0", imageField)
			// Neither the restored Deployment nor the removed ConfigMap may let the stage succeed or keep it waiting.
			for _, object := range []string{"deployment web", "configMap a"} {
				health := w.pollAs(t, waitTask, object)
				expectText(t, health.GetState().String()+health.GetReason(), "FAILED", want, "autoRollback")
			}
		})
	}
}

func TestStageWait_KeepsReleaseOfSuccessfulStage(t *testing.T) {
	runAfterRollout(t, "recovers", func(t *testing.T, w *fixture) {
		w.setBehavior("shop-01", crashingImage)
		for range 100 {
			expectText(t, w.pollAs(t, waitTask, "deployment web").GetState().String(), "PROGRESSING")
			time.Sleep(5 * time.Second)
		}
		expectText(t, w.newestRollout(t).State, "running")
		w.setBehavior("shop-01", "")
		expectText(t, w.pollAs(t, waitTask, "deployment web").GetReason(), "")
		time.Sleep(time.Hour)
		expectText(t, w.newestRollout(t).State, "complete")
		w.expect(t, webKey, "1 1 1", imageField)
	})
	runAfterRollout(t, "other callers", func(t *testing.T, w *fixture) {
		w.setBehavior("shop-01", crashingImage)
		for _, execution := range []string{"", "pipeline", "pipeline:later:10", "pipeline:stage:1", "other:stage:10"} {
			w.pollAs(t, execution, "deployment web")
		}
		expectText(t, w.newestRollout(t).State, "complete")
	})
	runAfterRollout(t, "someone else's change", func(t *testing.T, w *fixture) {
		w.kubectl("shop-01", applyWeb(crashingImage))
		w.pollAs(t, waitTask, "deployment web")
		expectText(t, w.newestRollout(t).State, "complete")
	})
}

func TestStageWait_ReportsMissingPolls(t *testing.T) {
	runAfterRollout(t, "stage timeout", func(t *testing.T, w *fixture) {
		w.setBehavior("shop-01", crashingImage)
		w.pollAs(t, waitTask, "deployment web")
		expectText(t, w.newestRollout(t).Reason, "the stage is waiting")
		time.Sleep(2 * time.Minute)
		status := w.newestRollout(t)
		expectText(t, status.Reason, "Orca stopped waiting", `"fairlead group abort shops `+status.ID+`"`)
	})
}

func TestStageWait_ReadsDefaultNamespaceOfEachMember(t *testing.T) {
	runWithFixture(t, "canary has another namespace", func(t *testing.T, w *fixture) {
		// The default namespace is "n" in shop-00, and "other" in the other members.
		w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, output string, _ error) {
			namespace := map[bool]string{true: "n", false: "other"}[member == "shop-00"]
			if get := op.GetGet(); get.GetNamespace() == namespace {
				op = command{args: "-o json get deployment web"}.op()
			}
			w.withLock(func() { outcome, output = w.clusters[member].run(op) })
			if strings.Contains(output, `"Deployment"`) {
				o := fromJSON(output)
				o.NestedObject("metadata")["namespace"] = namespace
				output = toJSON(o)
			}
			return outcome, output, nil
		}
		manifest := strings.Replace(applyWeb("1").stdin, `,"namespace":"n"`, "", 1)
		w.mustRollOut(t, deployStage(applyCommand(manifest)).inPipeline("pipeline:stage:3"))
		w.setBehavior("shop-01", crashingImage)
		ctx := call.WithCaller(t.Context(), call.Caller{Execution: waitTask})
		_, health, err := w.groups().Reader.CheckHealth(ctx, "shops", inNamespace("-o json get deployment web").op(),
			5*time.Second, io.Discard)
		must.NoError(t, err)
		expectText(t, health.GetReason(), "shop-01")
		expectText(t, w.newestRollout(t).State, "running")
	})
}
