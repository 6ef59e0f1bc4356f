package group

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
)

// runPartialFirstStage runs the first stage of the pipeline "release", in which shop-01 fails or is skipped and then
// recovers.
func (w *fixture) runPartialFirstStage(t *testing.T, phase string) {
	t.Helper()
	w.specs[0].MaxFailures, w.specs[0].SkipDisconnected = 1, true
	w.mustRollOut(t, deployStage(applyWeb("1")))
	w.setBehavior("shop-01", crashingImage)
	w.setConnected("shop-01", phase == "failed")
	s := deployStage(applyWeb("2")).inPipeline("release:first:1")
	w.mustRollOut(t, s)
	expectText(t, s.log(), "Warning: ", phase, "shop-01: ")
	w.setBehavior("shop-01", "")
	w.setConnected("shop-01", true)
}

func TestPipeline_ExcludesMemberFromLaterStages(t *testing.T) {
	for _, phase := range []string{"failed", "skipped"} {
		for execution, want := range map[string]string{
			"release:second:1": "1 - 1",
			"release:first:1":  "1 1 1", // The stage was restarted.
			"other:second:1":   "1 1 1",
		} {
			runWithFixture(t, phase+"/"+execution, func(t *testing.T, w *fixture) {
				w.runPartialFirstStage(t, phase)
				s := deployStage(applyCommand(configMap("a", "1"))).inPipeline(execution)
				w.mustRollOut(t, s)
				w.expect(t, "configmap/n/a", want, dataField)
				if want == "1 - 1" {
					expectText(t, s.log(), "shop-01: "+phase+" earlier in this pipeline")
				}
			})
		}
	}
}

func TestPipeline_IncludesMemberAfterRestartedStageSucceeds(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.runPartialFirstStage(t, "failed")
		w.mustRollOut(t, deployStage(applyCommand(configMap("a", "1"))).inPipeline("release:second:1"))
		w.mustRollOut(t, deployStage(applyWeb("2")).inPipeline("release:first:1"))
		w.mustRollOut(t, deployStage(applyCommand(configMap("b", "1"))).inPipeline("release:third:1"))
		w.expect(t, "configmap/n/b", "1 1 1", dataField)
	})
}

func TestPipeline_RecognizesRestartedStageWithLongExecutionID(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		const execution = "45efb32d-1445-4332-a8d3-305c1aef1038:01JD4Y8Q2M7V5T0B3N6K9W1XZC:1"
		w.specs[0].SkipDisconnected = true
		w.setConnected("shop-01", false)
		w.mustRollOut(t, deployStage(applyCommand(configMap("a", "1"))).inPipeline(execution))
		w.setConnected("shop-01", true)
		w.mustRollOut(t, deployStage(applyCommand(configMap("a", "1"))).inPipeline(execution))
		w.expect(t, "configmap/n/a", "1 1 1", dataField)
	})
}

func TestPipeline_UndoReachesFailedMemberButNotSkippedOne(t *testing.T) {
	for _, phase := range []string{"failed", "skipped"} {
		runWithFixture(t, phase, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("0"))
			w.runPartialFirstStage(t, phase)
			w.mustRollOut(t, newStage("UndoRollout", undoWeb()).inPipeline("release:undo:1"))
			w.expect(t, webKey, "1 1 1", imageField)
		})
	}
}

func TestPipeline_SharesFailureLimitBetweenStages(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.runPartialFirstStage(t, "failed")
		w.setBehavior("shop-00", crashingImage)
		expectText(t, w.rollOut(t, deployStage(applyWeb("3")).inPipeline("release:second:1")), "stopped in wave 1")
	})
}

func TestPipeline_ReadsExcludeFailedMember(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.runPartialFirstStage(t, "failed")
		w.setBehavior("shop-01", crashingImage)
		for execution, wantMember := range map[string]string{"release:first:2": `"shop-00"`, "other:first:2": `"shop-01"`} {
			ctx := call.WithCaller(t.Context(), call.Caller{Execution: execution})
			output, _ := runOn(ctx, w.groups(), inNamespace("-o json get deployment web").op(), false)
			expectText(t, output, wantMember)
		}
	})
}

func TestPipeline_ResumedCommandKeepsFailureLimit(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.runPartialFirstStage(t, "failed")
		w.setBehavior("shop-00", crashingImage)
		b, ctx := w.newCrashableBridge(t)
		time.AfterFunc(10*time.Second, func() { w.withLock(b.crash) })
		var resumption call.Resumption
		caller := call.Caller{Execution: "release:second:1"}
		runWithOptions(call.WithCaller(ctx, caller), b.groups(), applyWeb("3").op(),
			resumable(call.Resumption{SendToken: func(id string) { resumption.Token = id }}))
		ctx = call.WithCaller(t.Context(), caller)
		_, problem := runWithOptions(ctx, w.groups(), applyWeb("3").op(), resumable(resumption))
		expectText(t, problem, "stopped in wave 1")
		w.expect(t, webKey, "3 2 2", imageField)
	})
}
