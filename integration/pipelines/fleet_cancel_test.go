package pipelines

import (
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// TestFleetCancel ends, pauses and slows stages whose rollout waits for its canary, in groups with autoRollback.
func TestFleetCancel(t *testing.T) {
	s := newSuite(t)
	_, err := scenario.AwaitFinding(must.Context(t, *caseTimeout), s.env, "groups-orca", "ok")
	if err != nil {
		t.Error(err)
	}
	var cases sync.WaitGroup
	for name, run := range map[string]func(*cancelCase){
		"cancel":              (*cancelCase).cancelPipeline,
		"cancel_in_last_wave": (*cancelCase).cancelInLastWave,
		"cancel_ad_hoc_task":  (*cancelCase).cancelAdHocTask,
		"cancel_while_paused": (*cancelCase).cancelWhilePaused,
		"timeout":             func(c *cancelCase) { c.timeOut(object{}) },
		"timeout_continues": func(c *cancelCase) {
			c.timeOut(object{"failPipeline": false, "continuePipeline": true})
		},
		"restart":            (*cancelCase).restartStage,
		"other_branch_fails": (*cancelCase).failOtherBranch,
		"pause":              (*cancelCase).pauseAndResume,
	} {
		cases.Go(func() {
			t.Run(name, func(t *testing.T) {
				run(newCancelCase(s.newCase(t, defaultGroup, canary, second, third)))
			})
		})
	}
	cases.Wait()
}

type cancelCase struct {
	*testCase

	// release is a stage that is blocked in the canary, and id is its execution.
	release   object
	id        string
	laterWave map[int][]string
}

func newCancelCase(c *testCase) *cancelCase {
	c.useOwnGroup(object{"autoRollback": true})
	release, laterWave := prepareBadRollout(c)
	return &cancelCase{testCase: c, release: release, laterWave: laterWave}
}

// callOrca sends a request, and returns the ID of the execution that a POST has started.
func (c *cancelCase) callOrca(method, endpoint string, body any) string {
	c.t.Helper()
	var started struct{ Ref string }
	var response any
	if method == http.MethodPost {
		response = &started
	}
	client := c.env.Orca.REST(testenv.DeveloperUser)
	if endpoint == "/ops" {
		client.Header.Set("Content-Type", "application/context+json")
	}
	must.NoError(c.t, client.Do(c.ctx, method, endpoint, body, response))
	return path.Base(started.Ref)
}

func (c *cancelCase) stageEndpoint(index int) string {
	e, err := c.orca.Get(c.ctx, c.id)
	must.NoError(c.t, err)
	return "/pipelines/" + c.id + "/stages/" + e.Stage(index).ID
}

func (c *cancelCase) await(what string, cond func(*adminv1.Rollout) bool) *adminv1.Rollout {
	c.t.Helper()
	return awaitRollout(c.testCase, &orca.Execution{ID: c.id}, what, cond)
}

// expectRollback must be called as soon as the stage has ended, because it logs the delay of the rollback.
func (c *cancelCase) expectRollback(code reasoncode.Code, reason string) {
	c.t.Helper()
	start := time.Now()
	r := c.await("has a rollback", func(r *adminv1.Rollout) bool { return r.GetRollback().GetState() != "" })
	c.t.Logf("the rollback was %s after %.1fs: %s", r.GetRollback().GetState(), time.Since(start).Seconds(),
		r.GetReason())
	c.expectMatches("reason", r.GetReasonCode()+" "+r.GetReason(), string(code), reason)
	c.awaitState(canary, healthyWeb("web:1")...)
	c.expectUntouched(c.laterWave)
}

func (c *cancelCase) expectRelease() {
	c.t.Helper()
	c.awaitStatus(c.id, orca.Succeeded)
	c.expect(healthyWeb(badImage)...)
}

func (c *cancelCase) cancelPipeline() {
	c.id = c.startBlocked(c.release, badImage)
	c.callOrca(http.MethodPut, "/pipelines/"+c.id+"/cancel", nil)
	c.expectRollback(reasoncode.PipelineCanceled, "canceled by developer")
}

// The wave ends right after the cancellation, so the rollout asks Orca before a poll is overdue.
func (c *cancelCase) cancelInLastWave() {
	must.NoError(c.t, c.setOwnGroup(object{"autoRollback": true, "waves": []object{{"size": 3, "soak": "0s"}}}))
	c.id = c.startBlocked(c.release, badImage)
	c.callOrca(http.MethodPut, "/pipelines/"+c.id+"/cancel", nil)
	c.openGate(canary)
	r := c.await("has a rollback", func(r *adminv1.Rollout) bool { return r.GetRollback().GetState() != "" })
	c.expectMatches("reason", r.GetReasonCode(), string(reasoncode.PipelineCanceled))
	c.awaitStatus(c.id, orca.Canceled)
	c.awaitState(canary, healthyWeb("web:1")...)
}

func (c *cancelCase) cancelWhileClouddriverIsDown() {
	c.id = c.startBlocked(c.release, badImage)
	must.NoError(c.t, c.env.Stop(c.ctx, "clouddriver", 0, true))
	err := c.orca.Cancel(c.ctx, c.id)
	must.NoError(c.t, c.env.Start(c.t.Context(), "clouddriver", 0)) // Later cases need Clouddriver.
	must.NoError(c.t, err)
	c.expectRollback(reasoncode.PipelineCanceled, "canceled by")
}

func (c *cancelCase) cancelAdHocTask() {
	c.id = c.callOrca(http.MethodPost, "/ops",
		object{"application": application, "description": "Deploy", "job": []object{c.release}})
	c.awaitState(canary, "Deployment web "+badImage+" x2")
	c.callOrca(http.MethodPut, "/tasks/"+c.id+"/cancel", nil)
	c.expectRollback(reasoncode.PipelineCanceled, "canceled by developer")
}

func (c *cancelCase) timeOut(options object) {
	c.id = c.start(c.release.withTimeout(stageTimeout).with(options), object{"type": "wait", "waitTime": 3600})
	_, err := c.orca.Wait(c.ctx, c.id, func(e *orca.Execution) bool { return e.ErrorText() != "" })
	must.NoError(c.t, err)
	c.expectRollback(reasoncode.StageTimedOut, "timed out")
}

// The rollback of the first run must not undo the second run.
func (c *cancelCase) restartStage() {
	c.id = c.startBlocked(c.release, badImage)
	first := c.await("exists", func(*adminv1.Rollout) bool { return true })
	canceled := c.cancel(c.id)
	c.callOrca(http.MethodPut, c.stageEndpoint(0)+"/restart", object{})
	c.await("is new", func(r *adminv1.Rollout) bool { return r.GetId() != first.GetId() })
	c.t.Log(c.awaitTask(canceled).Status.Status)
	c.openGate(canary)
	c.expectRelease()
}

func (c *cancelCase) failOtherBranch() {
	c.id = c.callOrca(http.MethodPost, "/orchestrate", object{
		"application": application, "name": c.namespace, "id": c.namespace, "stages": []object{
			c.release.with(object{"refId": "0"}),
			{"refId": "1", "type": "wait", "waitTime": 3600},
			{"refId": "2", "requisiteStageRefIds": []string{"1"}, "type": "checkPreconditions",
				"preconditions": []object{{"type": "expression", "context": object{"expression": "false"}}}},
		}})
	c.awaitState(canary, "Deployment web "+badImage+" x2")
	c.callOrca(http.MethodPatch, c.stageEndpoint(1), object{"skipRemainingWait": true})
	c.awaitStatus(c.id, orca.Terminal)
	c.expectRollback(reasoncode.StageEnded, "another branch")
}

func isPaused(r *adminv1.Rollout) bool { return r.GetReason() == "paused: the pipeline is paused" }

func (c *cancelCase) startPaused() {
	c.id = c.startBlocked(c.release, badImage)
	c.callOrca(http.MethodPut, "/pipelines/"+c.id+"/pause", nil)
	start := time.Now()
	c.await("is paused", isPaused)
	c.t.Logf("the rollout paused after %.1fs", time.Since(start).Seconds())
	// Orca loses a resume that arrives while it is pausing the stage.
	_, err := c.orca.Wait(c.ctx, c.id, func(e *orca.Execution) bool { return e.Stage(0).Status == "PAUSED" })
	must.NoError(c.t, err)
}

func (c *cancelCase) cancelWhilePaused() {
	c.startPaused()
	c.callOrca(http.MethodPut, "/pipelines/"+c.id+"/cancel", nil)
	c.expectRollback(reasoncode.PipelineCanceled, "canceled by developer")
}

func (c *cancelCase) pauseAndResume() {
	c.startPaused()
	c.openGate(canary)
	c.await("is paused after a healthy canary", func(r *adminv1.Rollout) bool {
		return isPaused(r) && r.GetWaves()[0].GetMembers()[0].GetState() == "healthy"
	})
	c.expectUntouched(c.laterWave)
	c.callOrca(http.MethodPut, "/pipelines/"+c.id+"/resume", nil)
	c.expectRelease()
}

// This test needs backoffPeriodMs, which Orca ignores in Spinnaker 1.28.
func TestFleet_CompletesDuringLongBackoff(t *testing.T) {
	newCancelCase(newSuite(t).newCase(t, defaultGroup, canary, second, third)).pollRarely()
}

// The soak outlasts Orca's first poll, and the rollout must complete without a second poll.
func (c *cancelCase) pollRarely() {
	must.NoError(c.t, c.setOwnGroup(object{"autoRollback": true, "waves": []object{{"size": 1, "soak": "20s"}}}))
	c.id = c.startBlocked(c.release.with(object{"backoffPeriodMs": time.Hour.Milliseconds()}), badImage)
	c.openGate(canary)
	c.await("is complete", func(r *adminv1.Rollout) bool { return r.GetState() == "complete" })
	c.expect(healthyWeb(badImage)...)
	e, err := c.orca.Get(c.ctx, c.id)
	must.NoError(c.t, err)
	if strings.Contains(e.TaskLog(), "wave 2") {
		c.t.Errorf("Orca polled the task again:\n%s", e.TaskLog())
	}
}
