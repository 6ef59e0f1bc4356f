package group

import (
	"fmt"
	"slices"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollout_ExcusesOnlyRestartThatResizeCaused(t *testing.T) {
	const resize, minute = "Container app resize requires restart", "2000-01-01T00:00:"
	const probe = "Container app failed liveness probe, will be restarted"
	// The container's previous run lasted from second 10 to second 20.
	for name, test := range map[string]struct {
		message, exitReason string
		second, restarts    int
		succeeds            bool
	}{
		"resize":                      {resize, "Error", 19, 1, true},
		"crash after a resize":        {resize, "Error", 10, 1, false},
		"crash before a resize":       {resize, "Error", 25, 1, false},
		"crash and resize":            {resize, "Error", 19, 2, false},
		"out of memory":               {resize, "OOMKilled", 19, 1, false},
		"liveness probe":              {probe, "Error", 19, 1, false},
		"crash after a probe":         {probe, "Error", 10, 1, false},
		"resize of another container": {"Container proxy resize requires restart", "Error", 19, 1, false},
	} {
		prepare := func(w *fixture) {
			w.servePods()
			listPods := w.intercept
			w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if !slices.Contains(op.GetList().GetKinds(), "event") {
					return listPods(member, op)
				}
				return doneOutcome(), fmt.Sprintf(`{"items":[{"message":%q,"lastTimestamp":"%s%dZ"}]}`, test.message,
					minute, test.second), nil
			}
			w.putPod("web-abc", 0)
		}
		restart := func(w *fixture) {
			w.withLock(func() {
				pod := w.clusters["shop-00"].objects["pod/n/web-abc-x"]
				pod["spec"] = fromJSON(`{"containers":[{"name":"app","resizePolicy":[{"restartPolicy":"RestartContainer"}]}]}`)
				pod["status"] = fromJSON(fmt.Sprintf(`{"containerStatuses":[{"name":"app","restartCount":%d,"lastState":
						{"terminated":{"reason":%q,"startedAt":"%[3]s10Z","finishedAt":"%[3]s20Z"}}}]}`,
					test.restarts, test.exitReason, minute))
			})
		}
		runWithSoak(t, name+" after the last wave", func(t *testing.T, w *fixture) {
			prepare(w)
			w.mustRollOut(t, deployWebWithSelector().inPipeline("pipeline:stage:3"))
			restart(w)
			list := w.intercept
			w.reportRestart("shop-00")
			get := w.intercept
			w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if op.GetGet() != nil {
					return get(member, op)
				}
				return list(member, op)
			}
			if health := w.pollAs(t, waitTask, "deployment web"); (health == nil) != test.succeeds {
				t.Errorf("got the health %v", health)
			}
		})
		runWithSoak(t, name, func(t *testing.T, w *fixture) {
			prepare(w)
			time.AfterFunc(20*time.Second, func() { restart(w) })
			if test.succeeds {
				w.mustRollOut(t, deployWebWithSelector())
				return
			}
			want := `container "app" restarted, last exit code`
			if name == "liveness probe" { // The agent has reported no cause, as if it had read the pods earlier.
				want = `container "app" restarted because its liveness probe failed, last exit code`
			}
			expectText(t, w.rollOut(t, deployWebWithSelector()), want)
		})
	}
}
