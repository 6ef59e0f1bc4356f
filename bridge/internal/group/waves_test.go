package group

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func chosenWave(accounts ...string) groupspec.Wave {
	return groupspec.Wave{Selector: &groupspec.WaveSelector{Accounts: accounts}}
}

func regionWave(region string) groupspec.Wave {
	return groupspec.Wave{Selector: &groupspec.WaveSelector{Labels: map[string]string{"region": region}}}
}

// expectChanged compares the members that received a change, in order.
func (w *fixture) expectChanged(t *testing.T, want string) {
	t.Helper()
	w.withLock(func() {
		if got := strings.Join(w.changed, " "); got != want {
			t.Errorf("changed %q, want %q", got, want)
		}
	})
}

// newestRollout returns the group's newest rollout as the admin API sees it.
func (w *fixture) newestRollout(t *testing.T) rolloutstatus.Status {
	t.Helper()
	list, err := w.groups().Statuses.Rollouts(t.Context(), "shops", "", 1)
	must.NoError(t, err)
	return list[0]
}

// startCrashable runs a stage in the background. The returned function crashes its bridge.
func (w *fixture) startCrashable(t *testing.T, s *stage) (crash func()) {
	bridge, ctx := w.newCrashableBridge(t)
	ended := make(chan error)
	go func() {
		_, err := s.call(ctx, bridge.groups())
		ended <- err
	}()
	return func() {
		w.withLock(bridge.crash)
		if err := <-ended; err == nil {
			t.Fatal("the stage ended before the crash")
		}
	}
}

func TestRollout_FollowsChosenWaves(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.accounts[1].Labels = map[string]string{"region": "eu"}
		w.specs[0].Waves = []groupspec.Wave{chosenWave("shop-02"), regionWave("eu")}
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.expectChanged(t, "shop-02 shop-01 shop-00")
	})
}

func TestRollout_RejectsInvalidSelectors(t *testing.T) {
	for want, waves := range map[string][]groupspec.Wave{
		"waves[1] (label region=mars) matches no member": {chosenWave("shop-02"), regionWave("mars")},
		`both match account "shop-01"`:                   {chosenWave("shop-01"), regionWave("eu")},
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			w.accounts[1].Labels, w.specs[0].Waves = map[string]string{"region": "eu"}, waves
			expectText(t, w.groups().Directory.States()[0].WaveProblem.Reason, want)
			expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), want, "nothing was changed")
			w.expectChanged(t, "")
		})
	}
}

func TestRollout_DoesNotBypassChosenCanary(t *testing.T) {
	runWithFixture(t, "disconnected", func(t *testing.T, w *fixture) {
		w.specs[0].Waves, w.specs[0].SkipDisconnected = []groupspec.Wave{chosenWave("shop-02")}, true
		w.setConnected("shop-02", false)
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "no member of waves[0] (accounts shop-02) is available",
			"its agent is not connected", "nothing was changed")
		w.expectChanged(t, "")
	})
	runWithFixture(t, "failed within maximumFailures", func(t *testing.T, w *fixture) {
		w.specs[0].Waves, w.specs[0].MaxFailures = []groupspec.Wave{{Accounts: 1}, chosenWave("shop-02")}, 2
		w.setBehavior("shop-02", crashingImage)
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "all members that were chosen for wave 2 failed",
			"shop-02: not healthy")
		w.expectChanged(t, "shop-00 shop-02")
	})
	runWithFixture(t, "excluded by an earlier stage", func(t *testing.T, w *fixture) {
		w.specs[0].SkipDisconnected = true
		w.setConnected("shop-02", false)
		w.mustRollOut(t, deployStage(applyWeb("1")).inPipeline("p:1:1"))
		w.setConnected("shop-02", true)
		w.specs[0].Waves = []groupspec.Wave{chosenWave("shop-02")}
		expectText(t, w.rollOut(t, deployStage(applyWeb("2")).inPipeline("p:2:1")), "no member of waves[0]",
			"shop-02: skipped earlier in this pipeline")
		w.expect(t, webKey, "1 1 -", imageField)
	})
}

func TestRollout_SkipsDisconnectedMemberOfChosenWave(t *testing.T) {
	for name, waves := range map[string][]groupspec.Wave{
		"another canary is connected": {chosenWave("shop-01", "shop-02")},
		"no wave follows":             {{Share: 1}, chosenWave("shop-02")},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Waves, w.specs[0].SkipDisconnected = waves, true
			w.setConnected("shop-02", false)
			w.mustRollOut(t, deployStage(applyWeb("1")))
			w.expect(t, webKey, "1 1 -", imageField)
		})
	}
}

func TestUndo_ContinuesWithoutChosenCanary(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1", "2")
		w.specs[0].Waves, w.specs[0].SkipDisconnected = []groupspec.Wave{chosenWave("shop-02")}, true
		w.setConnected("shop-02", false)
		s := newStage("UndoRollout", undoWeb())
		w.mustRollOut(t, s)
		expectText(t, s.log(), "Warning: group shops: waves[0] (accounts shop-02) was left out")
		w.expect(t, webKey, "1 1 2", imageField)
	})
}

func TestSync_KeepsWaveSettingsWithoutCanary(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.addMember()
		canary := chosenWave("shop-00")
		canary.Soak = 10 * time.Minute
		w.specs[0].Waves = []groupspec.Wave{canary, {Share: 1, Soak: time.Minute}}
		result, err := w.groups().Syncer.Sync(t.Context(), allVisible,
			syncer.Request{Group: "shops", Accounts: []string{"shop-03"}})
		must.NoError(t, err)
		expectText(t, result.Error, "")
		status := w.newestRollout(t)
		expectText(t, strings.Join(status.WaveWarnings, ""), "waves[0] (accounts shop-00) was left out")
		if want := []rollout.Wave{{WaveSettings: rollout.WaveSettings{Soak: time.Minute}}}; !slices.Equal(status.Waves,
			want) {
			t.Errorf("waves = %+v, want %+v", status.Waves, want)
		}
	})
}

// limitConcurrency gives the group five members in one wave, of which two change at a time. No member becomes healthy.
func (w *fixture) limitConcurrency() {
	w.addMember()
	w.addMember()
	w.specs[0].Waves, w.specs[0].MaxConcurrent = nil, 2
	for name := range w.clusters {
		w.setBehavior(name, crashingImage)
	}
}

func TestRollout_LimitsUnhealthyMembers(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.limitConcurrency()
		s := deployStage(applyWeb("1"))
		ended := w.start(t, s)
		w.expect(t, webKey, "1 1 - - -", imageField)
		w.setBehavior("shop-01", "")
		time.Sleep(10 * time.Second)
		w.expect(t, webKey, "1 1 1 - -", imageField)
		expectText(t, <-ended, "(3 of 5 clusters changed, 2 not started)", "shop-00: not healthy")
		w.expect(t, webKey, "1 1 1 - -", imageField)
		expectText(t, s.log(), "wave 1 of 1: 1 of 5 clusters done, 2 queued (maxConcurrent is 2)")
	})
}

func TestRollout_ToleratedFailureFreesItsSlot(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Waves, w.specs[0].MaxFailures = []groupspec.Wave{{Share: 1, MaxConcurrent: 1}}, 1
		w.setBehavior("shop-00", crashingImage)
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.expectChanged(t, "shop-00 shop-01 shop-02")
	})
}

func TestResume_KeepsSettingsOfEditedGroup(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.limitConcurrency()
		s := deployStage(applyWeb("1"))
		crash := w.startCrashable(t, s)
		time.Sleep(10 * time.Second)
		crash()
		w.specs[0].MaxConcurrent, w.specs[0].MaxFailures, w.specs[0].ReadinessTimeout = 0, 5, 0
		w.specs[0].Waves = []groupspec.Wave{regionWave("mars")}
		expectText(t, w.rollOut(t, s), "(2 of 5 clusters changed, 3 not started)", "not healthy after 1m0s")
		w.expect(t, webKey, "1 1 - - -", imageField)
	})
}

func TestRollout_PlansEachBatchAgain(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.addMember()
		w.addMember()
		w.specs[0].Waves, w.specs[0].MaxConcurrent = nil, 2
		s := deployStage()
		s.planFor = func(string) ([]command, error) { return []command{applyWeb("1")}, nil }
		w.mustRollOut(t, s)
		if got := strings.Join(s.planRequests[1:], "|"); got != "shop-02 shop-03|shop-04" {
			t.Errorf("planned %s", got)
		}
		w.expect(t, webKey, "1 1 1 1 1", imageField)
	})
}

func TestRollout_UnmatchedSelectorBlocksAllButRecovery(t *testing.T) {
	for want, breakSpec := range map[string]func(*groupspec.Spec){
		"waves[0]": func(s *groupspec.Spec) {
			s.Waves = []groupspec.Wave{chosenWave("shop-gone")}
		},
		"overrides[0]": func(s *groupspec.Spec) {
			s.Substitute = true
			s.Overrides = []groupspec.Override{{Accounts: []string{"shop-gone"}, Values: groupspec.Values{"a": "b"}}}
		},
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			for _, image := range []string{"1", "2", "3"} {
				w.mustRollOut(t, deployStage(applyWeb(image)))
			}
			breakSpec(&w.specs[0])
			expectText(t, w.groups().Directory.States()[0].WaveProblem.Reason, want, "matches no member")
			w.mustRollOut(t, newStage("UndoRollout", undoWeb()))
			expectText(t, w.rollOut(t, deployStage(applyWeb("4"))), want, "matches no member", "nothing was changed")
			w.expect(t, webKey, "2 2 2", imageField)
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
		})
	}
}
