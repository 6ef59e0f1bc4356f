package group

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/check"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// runWithSoak runs a subtest in which the canary shop-00 soaks for 40 seconds.
func runWithSoak(t *testing.T, name string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	runWithFixture(t, name, func(t *testing.T, w *fixture) {
		w.specs[0].Waves = []groupspec.Wave{{Accounts: 1, Soak: 40 * time.Second}}
		test(t, w)
	})
}

// expectSoakEndsIn checks that the second wave starts after the given time, within one check.
func (w *fixture) expectSoakEndsIn(t *testing.T, d time.Duration) {
	t.Helper()
	time.Sleep(d - time.Second)
	w.expect(t, webKey, "1 - -", imageField)
	time.Sleep(8 * time.Second)
	w.expect(t, webKey, "1 1 1", imageField)
}

func TestSoak_DelaysNextWave(t *testing.T) {
	runWithSoak(t, "healthy", func(t *testing.T, w *fixture) {
		s := deployStage(applyWeb("1"))
		ended := w.start(t, s)
		if status := w.newestRollout(t); status.Members[0].Phase != rollout.Soaking ||
			status.Waves[0].SoakLeft != 35*time.Second {
			t.Errorf("status = %+v", status)
		}
		w.expectSoakEndsIn(t, 30*time.Second)
		expectText(t, <-ended, "")
		expectText(t, s.log(), "wave 1 of 2: 1 of 1 clusters soaking, 40s of 40s left", "20s of 40s left")
	})
	runWithSoak(t, "agent disconnected", func(t *testing.T, w *fixture) {
		s := deployStage(applyWeb("1"))
		ended := w.start(t, s)
		time.Sleep(time.Second)
		w.setConnected("shop-00", false)
		time.Sleep(50 * time.Second)
		expectText(t, w.newestRollout(t).Members[0].Reason, "soak paused: deployment web: ",
			"its agent is not connected")
		w.setConnected("shop-00", true)
		w.expectSoakEndsIn(t, 30*time.Second)
		expectText(t, <-ended, "")
		expectText(t, s.log(), "shop-00: Disconnected")
	})
	runWithSoak(t, "bridge down", func(t *testing.T, w *fixture) {
		s := deployStage(applyWeb("1"))
		crash := w.startCrashable(t, s)
		time.Sleep(12 * time.Second)
		crash()
		time.Sleep(2 * time.Minute)
		w.specs[0].Waves = nil
		ended := w.start(t, s)
		w.expectSoakEndsIn(t, 20*time.Second)
		expectText(t, <-ended, "")
	})
	runWithSoak(t, "new plans after the soak", func(t *testing.T, w *fixture) {
		s := deployStage()
		s.planFor = func(string) ([]command, error) { return []command{applyWeb("1")}, nil }
		ended := w.start(t, s)
		w.expectSoakEndsIn(t, 30*time.Second)
		expectText(t, <-ended, "")
	})
}

func TestSoak_FailsMemberThatIsBrieflyUnhealthy(t *testing.T) {
	for name, c := range map[string]struct {
		waves          []groupspec.Wave
		member, images string
	}{
		"first wave": {[]groupspec.Wave{{Accounts: 1, Soak: time.Minute}}, "shop-00", "1 - -"},
		"last wave":  {[]groupspec.Wave{{Accounts: 1}, {Share: 1, Soak: time.Minute}}, "shop-02", "1 1 1"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Waves = c.waves
			time.AfterFunc(22*time.Second, func() { w.setBehavior(c.member, crashingImage) })
			time.AfterFunc(22*time.Second+time.Millisecond, func() { w.setBehavior(c.member, "") })
			metrics := prometheus.NewRegistry()
			g := (&fakeBridge{fixture: w}).groupsWithMetrics(metrics)
			result, err := deployStage(applyWeb("1")).call(t.Context(), g)
			must.NoError(t, err)
			expectText(t, result.GetError(), c.member+": failed during the soak: deployment web: 0 of 2 pods are")
			w.expect(t, webKey, c.images, imageField)
			families, err := metrics.Gather()
			must.NoError(t, err)
			i := slices.IndexFunc(families, func(f *dto.MetricFamily) bool {
				return f.GetName() == "fairlead_bridge_group_soak_failures_total"
			})
			if got := families[i].GetMetric()[0].GetCounter().GetValue(); got != 1 {
				t.Errorf("counted %v soak failures, want 1", got)
			}
		})
	}
}

func TestSoak_FailsMemberThatStaysDisconnected(t *testing.T) {
	runWithSoak(t, "canary", func(t *testing.T, w *fixture) {
		ended := w.start(t, deployStage(applyWeb("1")))
		w.setConnected("shop-00", false)
		expectText(t, <-ended, "shop-00: health was unknown for 1m0s during the soak", "its agent is not connected")
		w.expect(t, webKey, "1 - -", imageField)
	})
}

func TestSoak_WatchesWholeWaveUntilItEnds(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Waves = []groupspec.Wave{{Accounts: 2, Soak: 20 * time.Second}}
		ended := w.start(t, deployStage(applyWeb("1")))
		w.setConnected("shop-01", false)
		time.Sleep(30 * time.Second)
		w.setBehavior("shop-00", crashingImage)
		expectText(t, <-ended, "shop-00: failed during the soak")
	})
}

// putPod stores a pod of the given ReplicaSet in the canary.
func (w *fixture) putPod(replicaSet string, restarts int) {
	w.withLock(func() {
		w.clusters["shop-00"].objects["pod/n/"+replicaSet+"-x"] = fromJSON(fmt.Sprintf(`{"kind":"Pod","metadata":{
			"name":"%[1]s-x","uid":"%[1]s","labels":{"app":"web","pod-template-hash":"abc"},
			"ownerReferences":[{"name":%[1]q}]},"status":{"containerStatuses":[
			{"name":"app","restartCount":%d,"lastState":{"terminated":{"exitCode":137}}}]}}`, replicaSet, restarts))
	})
}

// servePods makes the members list their stored pods, whose status the fake cluster would otherwise replace.
func (w *fixture) servePods() {
	w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if op.GetList() == nil {
			return nil, "", nil
		}
		var pods []any
		w.withLock(func() {
			c := w.clusters[member]
			for _, key := range c.selectKeys("pod", op.GetList().GetNamespace(), op.GetList().GetLabelSelector()) {
				pods = append(pods, c.objects[key])
			}
		})
		return doneOutcome(), toJSON(map[string]any{"items": pods}), nil
	}
}

func deployWebWithSelector() *stage {
	return deployStage(applyCommand(strings.Replace(workload("Deployment", "web", "1"), `"spec":{`,
		`"spec":{"selector":{"matchLabels":{"app":"web"}},`, 1)))
}

func TestSoak_FindsContainerRestarts(t *testing.T) {
	const want = `shop-00: failed during the soak: deployment web: pod "web-abc-x", container "app" restarted, ` +
		"last exit code 137"
	runWithSoak(t, "just before the end", func(t *testing.T, w *fixture) {
		w.servePods()
		w.putPod("web-abc", 0)
		time.AfterFunc(38*time.Second, func() { w.putPod("web-abc", 1) })
		expectText(t, w.rollOut(t, deployWebWithSelector()), want)
	})
	runWithSoak(t, "while the bridge is down", func(t *testing.T, w *fixture) {
		w.servePods()
		w.putPod("web-abc", 0)
		s := deployWebWithSelector()
		crash := w.startCrashable(t, s)
		time.Sleep(12 * time.Second)
		crash()
		w.putPod("web-abc", 1)
		expectText(t, w.rollOut(t, s), want)
	})
	runWithSoak(t, "not before the soak or in another workload", func(t *testing.T, w *fixture) {
		w.servePods()
		w.putPod("web-abc", 3)
		time.AfterFunc(20*time.Second, func() { w.putPod("web-admin-abc", 1) })
		w.mustRollOut(t, deployWebWithSelector())
	})
}

func TestRollout_FailsMemberWhosePodsCannotBeListed(t *testing.T) {
	for want, list := range map[string]struct {
		outcome *linkv1.Outcome
		output  string
	}{
		"no pods today": {serverError("Forbidden", "no pods today"), ""},
		"too large":     {doneOutcome(), strings.Repeat(" ", 2*limits.ObjectBytes+1)},
	} {
		for _, delay := range []time.Duration{0, 10 * time.Second} { // Before and during the soak.
			runWithSoak(t, fmt.Sprint(want, " after ", delay), func(t *testing.T, w *fixture) {
				failsAt := time.Now().Add(delay)
				w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
					if slices.Contains(op.GetList().GetKinds(), "pod") && !time.Now().Before(failsAt) {
						return list.outcome, list.output, nil
					}
					return nil, "", nil
				}
				expectText(t, w.rollOut(t, deployWebWithSelector()), "shop-00", "cannot list pods", want)
				w.expect(t, webKey, "1 - -", imageField)
			})
		}
	}
}

func TestSoak_PausesWhileAutoscalerAddsPods(t *testing.T) {
	runWithSoak(t, "scale up", func(t *testing.T, w *fixture) {
		scalesAt := time.Now().Add(12 * time.Second)
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if since := time.Since(scalesAt); op.GetGet() == nil || member != "shop-00" || since < 0 ||
				since > 30*time.Second {
				return nil, "", nil
			}
			var output string
			w.withLock(func() {
				c := w.clusters[member]
				output = toJSON(c.withStatus(c.objects[webKey]).WithReplicas(5))
			})
			return doneOutcome(), output, nil
		}
		ended := w.start(t, deployStage(applyWeb("1")))
		w.expectSoakEndsIn(t, 57*time.Second)
		expectText(t, <-ended, "")
	})
}

func TestSoak_ReadsObjectsBeyondWatchLimit(t *testing.T) {
	runWithSoak(t, "last object is deleted", func(t *testing.T, w *fixture) {
		s := deployStage()
		for i := range check.MaxSoakWatches + 1 {
			s.commands = append(s.commands, applyCommand(workload("Deployment", fmt.Sprint("web", i), "1")))
		}
		ended := w.start(t, s)
		w.kubectl("shop-00", inNamespace(fmt.Sprint("delete deployment/web", check.MaxSoakWatches)))
		expectText(t, <-ended, fmt.Sprintf("failed during the soak: deployment web%d was deleted", check.MaxSoakWatches))
	})
}

func TestSoak_CanBeStopped(t *testing.T) {
	for want, stop := range map[string]func(*testing.T, *fixture, *stage){
		"aborted by ada": func(t *testing.T, w *fixture, _ *stage) {
			_, err := w.groups().Supervisor.Abort(t.Context(), "shops", "", "ada")
			must.NoError(t, err)
		},
		"the group is frozen":       func(_ *testing.T, w *fixture, _ *stage) { w.freeze("shops") },
		"account shop-01 is frozen": func(_ *testing.T, w *fixture, _ *stage) { w.freeze("shop-01") },
		"Orca has not polled the task": func(t *testing.T, w *fixture, s *stage) {
			must.NoError(t, w.groups().MarkTasksPolled(t.Context(), []string{"task-" + s.id}))
		},
		"no longer has this change": func(_ *testing.T, w *fixture, _ *stage) { w.kubectl("shop-01", applyWeb("2")) },
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			w.specs[0].Waves = []groupspec.Wave{{Share: 1, Soak: 20 * time.Minute}}
			s := deployStage(applyWeb("1"))
			ended := w.start(t, s)
			stop(t, w, s)
			expectText(t, <-ended, "rollout stopped in wave 1 of 1", want)
			if status := w.newestRollout(t); status.Waves[0].SoakLeft == 0 ||
				status.Members[0].Phase != rollout.Healthy {
				t.Errorf("status = %+v", status)
			}
		})
	}
}

func TestSoak_AppliesOnlyToStagesThatLeaveWorkloadsRunning(t *testing.T) {
	for name, c := range map[string]struct {
		stage *stage
		soaks bool
	}{
		"restart":       {newStage("RollingRestart", inNamespace("rollout restart deployment/web")), true},
		"scale up":      {newStage("Scale", inNamespace("scale deployment/web --replicas=4")), true},
		"scale to zero": {newStage("Scale", inNamespace("scale deployment/web --replicas=0")), false},
		"disable":       {newStage("Disable", appendArg()), false},
		"delete":        {newStage("Delete", inNamespace("delete deployment/web")), false},
		"undo":          {newStage("UndoRollout", undoWeb()), false},
		"Job":           {newStage("RunJob", applyCommand(workload("Job", "a", "1"))), false},
		"ConfigMap":     {deployStage(applyCommand(configMap("a", "1"))), false},
	} {
		runWithSoak(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1", "2")
			start := time.Now()
			w.mustRollOut(t, c.stage)
			if soaked := time.Since(start) >= 40*time.Second; soaked != c.soaks ||
				strings.Contains(c.stage.log(), "no soak") == c.soaks {
				t.Errorf("took %s, with the log:\n%s", time.Since(start), c.stage.log())
			}
		})
	}
}

func TestSoak_RejectsCommandThatWouldTimeOut(t *testing.T) {
	runWithSoak(t, "kubectl", func(t *testing.T, w *fixture) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		_, problem := runOn(ctx, w.groups(), applyWeb("1").op(), true)
		expectText(t, problem, "the soak times add up to 40s, but the command times out after 30s", "nothing was changed")
		w.expectChanged(t, "")
	})
}

// An older plugin usually leaves the health of the last wave to Orca.
func TestSoak_ChecksLastWaveForOlderPlugin(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Waves = []groupspec.Wave{{Share: 1, Soak: time.Minute}}
		time.AfterFunc(20*time.Second, func() { w.setBehavior("shop-02", crashingImage) })
		_, problem := runWithOptions(t.Context(), w.groups(), applyWeb("1").op(), fromOldPlugin)
		expectText(t, problem, "shop-02: failed during the soak")
	})
}

func TestSoak_DoesNotAddUpPauses(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Waves = []groupspec.Wave{{Accounts: 1, Soak: 2 * time.Minute}}
		ended := w.start(t, deployStage(applyWeb("1")))
		for range 3 {
			w.setConnected("shop-00", false)
			time.Sleep(30 * time.Second)
			w.setConnected("shop-00", true)
			time.Sleep(15 * time.Second)
		}
		expectText(t, <-ended, "")
	})
}
