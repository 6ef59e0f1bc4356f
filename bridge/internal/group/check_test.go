package group

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/check"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/query"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollout_StopsAtUnhealthyWorkload(t *testing.T) {
	for _, c := range []struct{ kind, behavior, want string }{
		{"Job", failingImage, "Job failed"},
		{"Pod", failingImage, "Pod failed"},
		{"Pod", crashingImage, "Pod is pending"},
		{"ReplicaSet", crashingImage, "0 of 2 pods are ready"},
	} {
		for member, images := range map[string]string{"shop-00": "1 - -", "shop-01": "1 1 -", "shop-02": "1 1 1"} {
			runWithFixture(t, c.kind+"/"+c.behavior+"/"+member, func(t *testing.T, w *fixture) {
				w.setBehavior(member, c.behavior)
				expectText(t, w.rollOut(t, deployStage(applyCommand(workload(c.kind, "a", "1")))), member+": ", c.want)
				w.expect(t, objectKey(c.kind, "n", "a"), images, imageField)
			})
		}
	}
}

func TestRollout_WaitsForJobBeyondGroupTimeout(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setBehavior("shop-00", crashingImage)
		s := newStage("RunJob", applyCommand(workload("Job", "a", "1")))
		ended := w.start(t, s)
		time.Sleep(2 * w.specs[0].ReadinessTimeout)
		w.expect(t, "job/n/a", "1 - -", imageField)
		expectText(t, w.newestRollout(t).Members[0].Reason, "job a: 0 of 1 pods have succeeded")
		w.setBehavior("shop-00", "")
		expectText(t, <-ended, "")
		expectText(t, s.log(), "waiting for shop-00: NotReady", "succeeded in 3 of 3")
	})
}

func TestRollout_FailsJobDeletedBeforeItsResult(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		ended := w.start(t, deployStage(applyCommand(workload("Job", "a", crashingImage))))
		w.kubectl("shop-00", inNamespace("delete job/a"))
		expectText(t, <-ended, "deleted before its result was known")
	})
}

func TestRollout_AllowsFinishedJobToBeDeleted(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setBehavior("shop-01", crashingImage)
		ended := w.start(t, deployStage(applyCommand(workload("Job", "a", "1"))))
		w.kubectl("shop-00", inNamespace("delete job/a"))
		w.setBehavior("shop-01", "")
		expectText(t, <-ended, "")
		w.expect(t, "job/n/a", "- 1 1", imageField)
	})
}

func TestRollout_GeneratesOneNameForAllMembers(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		job := strings.Replace(workload("Job", "migrate-", "1"), `"name"`, `"generateName"`, 1)
		result, err := newStage("RunJob", command{"create -o json -f -", job}).call(t.Context(), w.groups())
		if err != nil || len(result.GetOutputs()) != 1 {
			t.Fatalf("got %v, %v", result, err)
		}
		w.expect(t, fromJSON(string(result.GetOutputs()[0].GetStdout())).Ref().Key(), "1 1 1", imageField)
	})
}

func TestRead_ShowsLeastHealthyMember(t *testing.T) {
	for _, kind := range []string{"Job", "Pod", "ReplicaSet"} {
		runWithFixture(t, kind, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyCommand(workload(kind, "a", "1")))
			expectShown := func(member string) {
				t.Helper()
				output, _ := w.run(t, inNamespace("-o json get "+kind+" a").op(), false)
				expectText(t, output, fmt.Sprintf("%q: %q", query.MemberAnnotation, member))
			}
			w.setBehavior("shop-01", crashingImage)
			expectShown("shop-01")
			if kind != "ReplicaSet" { // A ReplicaSet never fails.
				w.setBehavior("shop-02", failingImage)
				expectShown("shop-02")
			}
		})
	}
}

// An older plugin sends single commands and leaves the last wave to Orca's reads.
func TestRead_FailsForDisconnectedMemberThatHasUnconfirmedChange(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].SkipDisconnected = true
		w.setBehavior("shop-02", crashingImage)
		ctx := call.WithCaller(t.Context(), call.Caller{Execution: "release"})
		_, problem := runWithOptions(ctx, w.groups(), applyWeb("1").op(),
			resumable(call.Resumption{SendToken: func(string) {}}))
		expectText(t, problem, "")
		w.setConnected("shop-02", false)
		get := inNamespace("-o json get deployment web").op()
		_, problem = runOn(ctx, w.groups(), get, false)
		expectText(t, problem, "shop-02: its agent is not connected")
		_, problem = w.run(t, get, false) // Outside the pipeline, skipAbsent applies.
		expectText(t, problem, "")
		w.failQueries(time.Hour, rejectQuery)
		_, problem = runOn(ctx, w.groups(), get, false)
		expectText(t, problem, "shop-02: its agent is not connected")
	})
}

func TestRollout_FailsMemberThatDisconnectsBeforeItIsHealthy(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].SkipDisconnected = true
		w.setBehavior("shop-02", crashingImage)
		ended := w.start(t, deployStage(applyWeb("1")))
		w.setConnected("shop-02", false)
		expectText(t, <-ended, "shop-02: not healthy", "not connected")
	})
}

func TestRollout_StopsWhenCanaryIsRepairedDirectly(t *testing.T) {
	for name, c := range map[string]struct {
		repair command
		want   string
	}{
		"undo":          {undoWeb(), "deployment web no longer has this change"},
		"fix":           {applyWeb("fixed"), "deployment web no longer has this change"},
		"scale to zero": {inNamespace("scale deployment/web --replicas=0"), "scaled down to 0"},
		"delete":        {inNamespace("delete deployment/web"), "deployment web was deleted"},
		"ConfigMap":     {applyCommand(configMap("a", "fixed")), "configMap a no longer has this change"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].MaxFailures = 2 // A conflict is not a tolerated failure.
			w.kubectl("*", applyWeb("1"), applyCommand(configMap("a", "1")))
			w.setBehavior("shop-00", crashingImage)
			ended := w.start(t, deployStage(applyCommand(configMap("a", "bad")), applyWeb("bad")))
			w.kubectl("shop-00", c.repair)
			w.setBehavior("shop-00", "")
			expectText(t, <-ended, "changed by someone else", c.want)
			if got := strings.Join(w.changed, " "); got != "shop-00 shop-00" {
				t.Errorf("changed %s, want only the canary", got)
			}
		})
	}
}

func TestRollout_RechecksEarlierWaves(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setBehavior("shop-01", crashingImage)
		ended := w.start(t, deployStage(applyWeb("1")))
		w.setBehavior("shop-00", crashingImage)
		w.setBehavior("shop-01", "")
		expectText(t, <-ended, "shop-00: not healthy")
		w.expect(t, webKey, "1 1 -", imageField)
	})
}

func TestRollout_ContinuesWhileAutoscalerChangesReplicas(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"))
		w.setBehavior("shop-00", crashingImage)
		ended := w.start(t, deployStage(applyWeb("2")))
		for _, replicas := range []string{"9", "1"} {
			w.kubectl("*", inNamespace("scale deployment/web --replicas="+replicas))
			time.Sleep(check.WatchTimeout)
		}
		w.setBehavior("shop-00", "")
		expectText(t, <-ended, "")
		w.expect(t, webKey, "2 2 2", imageField)
	})
}

func TestRollout_ChecksHealthWhenOutputDoesNotFit(t *testing.T) {
	for _, name := range []string{"shared buffer is full", "response is too large", "response is empty"} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			g, output := w.groups(), ""
			g.Reader.BufferedBytes.Store(limits.GroupOutputBytes)
			if name == "response is too large" {
				output = strings.Repeat("x", limits.ObjectBytes+1)
			}
			w.intercept = func(account string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if op.GetApply() == nil || name == "shared buffer is full" {
					return nil, "", nil
				}
				w.kubectl(account, applyWeb(crashingImage))
				return doneOutcome(), output, nil
			}
			outcome, err := g.Run(t.Context(), "shops", applyWeb(crashingImage).op(), call.Options{IsMutation: true},
				io.Discard)
			expectText(t, (&member.Result{Outcome: outcome, Err: err}).ErrorMessage(nil), "shop-00: not healthy")
			w.expect(t, webKey, "crash - -", imageField)
		})
	}
}
