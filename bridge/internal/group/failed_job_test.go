package group

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/query"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func runJobStage() *stage { return newStage("RunJob", applyCommand(workload("Job", "a", "1"))) }

func TestRunJob_FailedStageReadsFailedMember(t *testing.T) {
	for name, autoRollback := range map[string]bool{"default": false, "autoRollback": true} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].AutoRollback = autoRollback
			w.setBehavior("shop-01", failingImage)
			s := runJobStage().inPipeline("pipeline:stage:1")
			for range 2 { // The second call resumes the finished rollout.
				result, err := s.call(t.Context(), w.groups())
				must.NoError(t, err)
				if result.GetError() == "" || !result.GetFailsJobStatus() || len(result.GetOutputs()) != 1 {
					t.Fatalf("want an error with the Job's output, got %v", result)
				}
			}
			w.setBehavior("shop-01", "") // Not even a Job that succeeds later lets the stage succeed.
			ctx := call.WithCaller(t.Context(), call.Caller{Execution: waitTask})
			var job strings.Builder
			_, health, err := w.groups().Reader.CheckHealth(ctx, "shops", inNamespace("-o json get job a").op(), 0,
				&job)
			must.NoError(t, err)
			expectText(t, health.String(), "STATE_FAILED", "stopped in wave 2")
			expectText(t, fromJSON(job.String()).Annotation(query.MemberAnnotation), "shop-01")

			w.kubectl("shop-01", inNamespace("delete job/a"))
			expectText(t, w.pollAs(t, waitTask, "job a").String(), "STATE_FAILED", "shop-01")

			w.intercept = respondWith(map[string]string{"shop-00": "done", "shop-01": "error"})
			log, problem := runOn(ctx, w.groups(), inNamespace("logs job/a -c=main").op(), false)
			if log != "==> shop-01 <==\nerror\n" {
				t.Errorf("got the log %q and the error %q", log, problem)
			}
		})
	}
}

func TestRunJob_TaskFailsUnlessStageCanReadJob(t *testing.T) {
	job := workload("Job", "a", "1")
	for name, s := range map[string]*stage{
		"no pipeline": runJobStage(),
		"rejected":    newStage("RunJob", applyCommand(withInvalidField(job))).inPipeline("pipeline:stage:1"),
		"deploy":      deployStage(applyCommand(job)).inPipeline("pipeline:stage:1"),
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.setBehavior("shop-00", failingImage)
			result, err := s.call(t.Context(), w.groups())
			must.NoError(t, err)
			if result.GetError() == "" || result.GetFailsJobStatus() {
				t.Errorf("want only an error, got %v", result)
			}
		})
	}
}
