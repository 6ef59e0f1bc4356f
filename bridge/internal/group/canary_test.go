package group

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const canaryFailed = "the canary failed, which maxFailures does not allow"

// runTolerant runs a subtest with a group that has the default settings, but allows every member to fail. Its waves are
// shop-00, and then the other members.
func runTolerant(t *testing.T, name string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	runWithDefaults(t, name, func(t *testing.T, w *fixture) {
		w.specs[0].MaxFailures = 3
		test(t, w)
	})
}

func TestCanary_StopsRolloutWithAnyFirstWave(t *testing.T) {
	for name, c := range map[string]struct {
		waves  []groupspec.Wave
		images string
	}{
		"default":          {groupspec.Default().Waves, "1 - -"},
		"count":            {[]groupspec.Wave{{Accounts: 2}}, "1 1 -"},
		"percentage":       {[]groupspec.Wave{{Share: 0.1}}, "1 - -"},
		"names":            {[]groupspec.Wave{chosenWave("shop-00", "shop-02")}, "1 - 1"},
		"labels":           {[]groupspec.Wave{regionWave("eu")}, "1 1 -"},
		"one at a time":    {[]groupspec.Wave{{Accounts: 2, MaxConcurrent: 1}}, "1 - -"},
		"before selectors": {[]groupspec.Wave{{Accounts: 1}, chosenWave("shop-01", "shop-02")}, "1 - -"},
	} {
		runTolerant(t, name, func(t *testing.T, w *fixture) {
			eu := map[string]string{"region": "eu"}
			w.specs[0].Waves, w.accounts[0].Labels, w.accounts[1].Labels = c.waves, eu, eu
			w.setBehavior("shop-00", crashingImage)
			expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "stopped in wave 1", canaryFailed,
				"shop-00: not healthy")
			w.expect(t, webKey, c.images, imageField)
		})
	}
}

func TestCanary_StopsRolloutInAnyPhase(t *testing.T) {
	runTolerant(t, "apply", func(t *testing.T, w *fixture) {
		w.specs[0].ReadinessTimeout, w.specs[0].LastWaveReadinessTimeout = 0, 0
		w.interceptCanary(func(op *linkv1.Operation) *linkv1.Outcome {
			return map[bool]*linkv1.Outcome{true: serverError("Forbidden", "denied")}[op.GetApply() != nil]
		})
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), canaryFailed)
		w.expect(t, webKey, "- - -", imageField)
	})
	runTolerant(t, "soak", func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		w.crashAfter(20*time.Second, "shop-00")
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), canaryFailed, "failed during the soak",
			"rolled back 1 of 1")
		if w.newestRollout(t).Waves[0].SoakLeft == 0 {
			t.Error("the soak of the failed canary is reported as completed")
		}
	})
	runTolerant(t, "verification", func(t *testing.T, w *fixture) {
		expectText(t, w.rollOut(t, verifiedStage(failingImage)), canaryFailed, "shop-00: verification job")
		w.expect(t, webKey, "2 - -", imageField)
	})
	for name, c := range map[string]struct {
		second groupspec.Wave
		images string
	}{
		"before a later wave": {groupspec.Wave{Accounts: 2, Soak: time.Minute}, "1 1 -"},
		"in the last wave":    {groupspec.Wave{Share: 1, Soak: time.Minute}, "1 1 1"},
	} {
		runTolerant(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Waves[1] = c.second
			w.crashAfter(90*time.Second, "shop-00")
			expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "stopped in wave 2", canaryFailed)
			w.expect(t, webKey, c.images, imageField)
		})
	}
	for restarted, want := range map[string]string{"shop-00": "stopped", "shop-01": "complete"} {
		runTolerant(t, "restart in "+restarted+" after the last wave", func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")).inPipeline("pipeline:stage:3"))
			w.reportRestart(restarted)
			w.pollAs(t, waitTask, "deployment web")
			expectText(t, w.newestRollout(t).State, want)
		})
	}
}

func TestCanary_MovesToFirstMemberThatTestsTheChange(t *testing.T) {
	expectSecondIsCanary := func(t *testing.T, w *fixture, s *stage, images string) {
		t.Helper()
		w.specs[0].Waves = []groupspec.Wave{{Accounts: 1}, {Accounts: 2}}
		w.crashAfter(30*time.Second, "shop-01")
		expectText(t, w.rollOut(t, s), canaryFailed, "shop-01: failed during the soak")
		w.expect(t, webKey, images, imageField)
	}
	runTolerant(t, "disconnected", func(t *testing.T, w *fixture) {
		w.specs[0].SkipDisconnected = true
		w.setConnected("shop-00", false)
		expectSecondIsCanary(t, w, deployStage(applyWeb("1")), "- 1 -")
	})
	runTolerant(t, "excluded by an earlier stage", func(t *testing.T, w *fixture) {
		w.specs[0].Waves = []groupspec.Wave{chosenWave("shop-02")}
		w.setBehavior("shop-00", crashingImage)
		w.mustRollOut(t, deployStage(applyWeb("1")).inPipeline("p:1:1"))
		expectSecondIsCanary(t, w, deployStage(applyWeb("2")).inPipeline("p:2:1"), "1 2 1")
	})
	runTolerant(t, "no replicas", func(t *testing.T, w *fixture) {
		s := deployStage()
		s.planFor = func(member string) ([]command, error) {
			c := applyWeb("1")
			if member == "shop-00" {
				c.stdin = strings.Replace(c.stdin, `"replicas":2`, `"replicas":0`, 1)
			}
			return []command{c}, nil
		}
		expectSecondIsCanary(t, w, s, "1 1 -")
	})
}

func TestCanary_StopsRolloutIfItDisconnects(t *testing.T) {
	runTolerant(t, "during the soak", func(t *testing.T, w *fixture) {
		w.specs[0].SkipDisconnected = true
		time.AfterFunc(10*time.Second, func() { w.setConnected("shop-00", false) })
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), canaryFailed, "health was unknown")
		w.expect(t, webKey, "1 - -", imageField)
	})
}

func TestCanary_StopsEveryRetry(t *testing.T) {
	for name, newAttempt := range map[string]func() *stage{
		"apply":   func() *stage { return deployStage(applyWeb("3")) },
		"patch":   func() *stage { return newStage("Patch", appendArg()) },
		"restart": func() *stage { return newStage("RollingRestart", inNamespace("rollout restart deployment/web")) },
	} {
		runTolerant(t, name, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("1"), applyWeb("2"))
			for range 3 {
				w.setBehavior("shop-00", "")
				w.crashAfter(30*time.Second, "shop-00")
				expectText(t, w.rollOut(t, newAttempt()), canaryFailed, "1 of 3 clusters changed")
			}
		})
	}
}

func TestCanary_LeavesOtherFailuresToMaxFailures(t *testing.T) {
	for name, c := range map[string]struct {
		waves  []groupspec.Wave
		failed string
	}{
		"later wave":                  {[]groupspec.Wave{{Accounts: 1}, {Accounts: 2}}, "shop-01"},
		"no waves":                    {nil, "shop-00"},
		"first wave has every member": {[]groupspec.Wave{{Accounts: 3}}, "shop-00"},
	} {
		runTolerant(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Waves = c.waves
			w.setBehavior(c.failed, crashingImage)
			w.mustRollOut(t, deployStage(applyWeb("1")))
			expectText(t, w.newestRollout(t).State, "partial")
			w.expect(t, webKey, "1 1 1", imageField)
		})
	}
}
