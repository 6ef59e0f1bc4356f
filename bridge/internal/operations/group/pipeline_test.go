package group

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
)

// leaveBehind runs the first stage of the pipeline "release", in which shop-01 fails or is skipped and then recovers.
func (w *world) leaveBehind(t *testing.T, phase string) {
	t.Helper()
	w.rules[0].MaximumFailures, w.rules[0].SkipAbsent = 1, true
	w.succeed(t, deploy(web("1")))
	w.setBehavior("shop-01", crashing)
	w.setConnected("shop-01", phase == "failed")
	s := deploy(web("2")).in("release:first:1")
	w.succeed(t, s)
	expectText(t, s.log(), "Warning: ", phase, "shop-01: ")
	w.setBehavior("shop-01", "")
	w.setConnected("shop-01", true)
}

func TestPipeline_LeavesOutMemberInLaterStages(t *testing.T) {
	for _, phase := range []string{"failed", "skipped"} {
		for execution, want := range map[string]string{
			"release:second:1": "1 - 1",
			"release:first:1":  "1 1 1", // The stage was restarted.
			"other:second:1":   "1 1 1",
		} {
			runInWorld(t, phase+"/"+execution, func(t *testing.T, w *world) {
				w.leaveBehind(t, phase)
				s := deploy(applyOf(configMap("a", "1"))).in(execution)
				w.succeed(t, s)
				w.expect(t, "configmap/n/a", want, data)
				if want == "1 - 1" {
					expectText(t, s.log(), "shop-01: "+phase+" earlier in this pipeline")
				}
			})
		}
	}
}

func TestPipeline_IncludesMemberAfterRestartedStageSucceeds(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.leaveBehind(t, "failed")
		w.succeed(t, deploy(applyOf(configMap("a", "1"))).in("release:second:1"))
		w.succeed(t, deploy(web("2")).in("release:first:1"))
		w.succeed(t, deploy(applyOf(configMap("b", "1"))).in("release:third:1"))
		w.expect(t, "configmap/n/b", "1 1 1", data)
	})
}

func TestPipeline_UndoReachesFailedMemberButNotSkippedOne(t *testing.T) {
	for _, phase := range []string{"failed", "skipped"} {
		runInWorld(t, phase, func(t *testing.T, w *world) {
			w.kubectl("*", web("0"))
			w.leaveBehind(t, phase)
			w.succeed(t, newStage("UndoRollout", undoWeb()).in("release:undo:1"))
			w.expect(t, webKey, "1 1 1", image)
		})
	}
}

func TestPipeline_SharesFailureLimitBetweenStages(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.leaveBehind(t, "failed")
		w.setBehavior("shop-00", crashing)
		expectText(t, w.rollOut(t, deploy(web("3")).in("release:second:1")), "stopped in wave 1")
	})
}

func TestPipeline_ReadsLeaveOutFailedMember(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.leaveBehind(t, "failed")
		w.setBehavior("shop-01", crashing)
		for execution, shown := range map[string]string{"release:first:2": `"shop-00"`, "other:first:2": `"shop-01"`} {
			ctx := call.WithCaller(t.Context(), call.Caller{Execution: execution})
			output, _ := runOn(ctx, w.groups(), inNamespace("-o json get deployment web").op(), false)
			expectText(t, output, shown)
		}
	})
}

func TestPipeline_ResumedCommandKeepsFailureLimit(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.leaveBehind(t, "failed")
		w.setBehavior("shop-00", crashing)
		b, ctx := w.crashable(t)
		time.AfterFunc(10*time.Second, func() { w.locked(b.crash) })
		var resumption call.Resumption
		caller := call.Caller{Execution: "release:second:1"}
		ctx = call.WithResumption(ctx, call.Resumption{Resumable: func(id string) { resumption.Resume = id }})
		runOn(call.WithCaller(ctx, caller), b.groups(), web("3").op(), true)
		ctx = call.WithResumption(call.WithCaller(t.Context(), caller), resumption)
		_, problem := runOn(ctx, w.groups(), web("3").op(), true)
		expectText(t, problem, "stopped in wave 1")
		w.expect(t, webKey, "3 2 2", image)
	})
}
