package group

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
)

// runWithDefaults runs a subtest with a group that sets no keys. Its waves are shop-00, and then the other members.
func runWithDefaults(t *testing.T, name string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	runWithFixture(t, name, func(t *testing.T, w *fixture) {
		w.specs[0] = groupspec.Default()
		w.specs[0].Name, w.specs[0].Accounts = "shops", []string{"shop-*"}
		test(t, w)
	})
}

func (w *fixture) crashAfter(delay time.Duration, member string) {
	time.AfterFunc(delay, func() { w.setBehavior(member, crashingImage) })
}

func TestDefaultSoak_CatchesCrashInFirstMinute(t *testing.T) {
	for name, change := range map[string]func(*groupspec.Spec){
		"default waves":   func(*groupspec.Spec) {},
		"group of one":    func(s *groupspec.Spec) { s.Accounts = []string{"shop-00"} },
		"no waves":        func(s *groupspec.Spec) { s.Accounts, s.Waves = []string{"shop-00"}, nil },
		"later wave only": func(s *groupspec.Spec) { s.Waves[1].Soak = time.Second },
	} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			change(&w.specs[0])
			w.crashAfter(59*time.Second, "shop-00")
			expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "shop-00: failed during the soak")
			w.expect(t, webKey, "1 - -", imageField)
		})
	}
	runWithDefaults(t, "rerun between two crashes", func(t *testing.T, w *fixture) {
		w.specs[0].Accounts = []string{"shop-00"}
		for range 2 {
			w.setBehavior("shop-00", "")
			w.crashAfter(50*time.Second, "shop-00")
			expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "failed during the soak")
		}
	})
}

func TestDefaultSoak_FollowsUnprovenTemplate(t *testing.T) {
	runWithDefaults(t, "only a later member changes", func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"))
		for _, image := range []string{"2", "3"} {
			s := deployStage()
			s.planFor = func(member string) ([]command, error) {
				if member == "shop-01" {
					return []command{applyWeb(image)}, nil
				}
				return []command{applyWeb("1")}, nil
			}
			w.setBehavior("shop-01", "")
			w.crashAfter(30*time.Second, "shop-01")
			expectText(t, w.rollOut(t, s), "shop-01: failed during the soak")
		}
	})
	runWithDefaults(t, "canary already has the template", func(t *testing.T, w *fixture) {
		w.kubectl("shop-00", applyWeb("1"))
		w.crashAfter(30*time.Second, "shop-00")
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "shop-00: failed during the soak")
	})
	runWithDefaults(t, "rerun after a scale", func(t *testing.T, w *fixture) {
		w.specs[0].Accounts = []string{"shop-00"}
		for range 2 {
			w.crashAfter(50*time.Second, "shop-00")
			expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "failed during the soak")
			w.setBehavior("shop-00", "")
			w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=4")))
		}
	})
	runWithDefaults(t, "rerun after a tolerated failure", func(t *testing.T, w *fixture) {
		w.specs[0].MaxFailures, w.specs[0].Waves = 1, nil
		for range 2 {
			w.setBehavior("shop-00", "")
			w.crashAfter(50*time.Second, "shop-00")
			w.mustRollOut(t, deployStage(applyWeb("1")))
			expectText(t, w.newestRollout(t).State, "partial")
		}
	})
	runWithDefaults(t, "scale from zero", func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"), inNamespace("scale deployment/web --replicas=0"))
		w.crashAfter(30*time.Second, "shop-00")
		expectText(t, w.rollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=4"))),
			"shop-00: failed during the soak")
	})
	runWithDefaults(t, "same manifest after a rejection", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.setConnected("shop-01", false)
		expectText(t, w.rollOut(t, deployStage(applyWeb("2"))), "nothing was changed")
		w.setConnected("shop-01", true)
		s := deployStage(applyWeb("1"))
		if w.mustRollOut(t, s); strings.Contains(s.log(), "soaking") {
			t.Errorf("got a soak, with the log:\n%s", s.log())
		}
	})
}

func TestDefaultSoak_AppliesOnlyToNewPodTemplates(t *testing.T) {
	moreReplicas := applyCommand(strings.Replace(applyWeb("2").stdin, `"replicas":2`, `"replicas":3`, 1))
	for name, c := range map[string]struct {
		stage *stage
		soaks bool
	}{
		"new image":      {deployStage(applyWeb("3")), true},
		"new workload":   {deployStage(applyCommand(workload("ReplicaSet", "a", "1"))), true},
		"recreate":       {deployStage(recreate("Deployment", "web", "2")...), true},
		"restart":        {newStage("RollingRestart", inNamespace("rollout restart deployment/web")), true},
		"template patch": {newStage("Patch", appendArg()), true},
		"same manifest":  {deployStage(applyWeb("2"), applyCommand(configMap("a", "1"))), false},
		"more replicas":  {deployStage(moreReplicas), false},
		"scale":          {newStage("Scale", inNamespace("scale deployment/web --replicas=4")), false},
		"undo":           {newStage("UndoRollout", undoWeb()), false},
		"delete":         {newStage("Delete", inNamespace("delete deployment/web")), false},
		"Job":            {newStage("RunJob", applyCommand(workload("Job", "a", "1"))), false},
		"label patch": {newStage("Patch",
			inNamespace(`patch deployment web --type merge --patch {"metadata":{"labels":{"a":"b"}}}`)), false},
	} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1", "2")
			start := time.Now()
			w.mustRollOut(t, c.stage)
			want := map[bool]time.Duration{true: time.Minute}[c.soaks]
			if got := time.Since(start).Truncate(10 * time.Second); got != want {
				t.Errorf("took %s, want %s, with the log:\n%s", got, want, c.stage.log())
			}
		})
	}
}

func TestDefaultSoak_YieldsToSettings(t *testing.T) {
	for name, change := range map[string]func(*groupspec.Spec){
		"soak: 0s":   func(s *groupspec.Spec) { s.Waves[0].SkipSoak = true },
		"soak: 5s":   func(s *groupspec.Spec) { s.Waves[0].Soak = 5 * time.Second },
		"settle: 0s": func(s *groupspec.Spec) { s.ReadinessTimeout, s.LastWaveReadinessTimeout = 0, 0 },
	} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			change(&w.specs[0])
			ended := w.start(t, deployStage(applyWeb("1")))
			expectText(t, w.newestRollout(t).State, "complete")
			expectText(t, <-ended, "")
		})
	}
}

func TestDefaultSoak_CoversUpdatedConfiguration(t *testing.T) {
	web := applyCommand(strings.Replace(applyWeb("1").stdin, `"image"`,
		`"spec":{"volumes":[{"name":"a","configMap":{"name":"used"}}]},"image"`, 1))
	for name, c := range map[string]struct{ configMap, value, want string }{
		"updated":   {"used", "2", "shop-00: failed during the soak"},
		"unchanged": {"used", "1", ""},
		"unused":    {"other", "2", ""},
	} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyCommand(configMap(c.configMap, "1")), web))
			w.crashAfter(30*time.Second, "shop-00")
			expectText(t, w.rollOut(t, deployStage(applyCommand(configMap(c.configMap, c.value)), web)), c.want)
		})
	}
}
