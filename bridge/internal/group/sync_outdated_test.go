package group

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestSync_NamesCauseOfOutdatedState(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.kubectl("shop-01", applyWeb("hotfix"))
		w.rollBack(t, revert.RollbackOptions{})
		for _, dryRun := range []bool{true, false} {
			result, err := w.groups().Syncer.Sync(t.Context(), allVisible,
				syncer.Request{Group: "shops", DryRun: dryRun})
			must.NoError(t, err)
			if len(result.OutdatedKeys) != 1 {
				t.Fatalf("got the outdated keys %q, want one", result.OutdatedKeys)
			}
			expectText(t, result.OutdatedCauses[result.OutdatedKeys[0]], "its last rollback is incomplete in shop-01",
				"fairlead group rollback shops ")
		}
	})
}

func TestSync_FailsForOutdatedResourceOnlyIfClustersDiffer(t *testing.T) {
	patch := func() *stage { return patchLiveObject("x") }
	for name, c := range map[string]struct {
		want   string
		change func(*testing.T, *fixture)
	}{
		"patched": {"- - -", func(t *testing.T, w *fixture) { w.mustRollOut(t, patch()) }},
		"patched, without records": {"- - -", func(t *testing.T, w *fixture) {
			w.mustRollOut(t, patch())
			clear(w.journal)
			clear(w.deliveries)
		}},
		"patched with values": {"- - -", func(t *testing.T, w *fixture) {
			w.setValues("small", "big")
			w.mustRollOut(t, patchLiveObject(tagPlaceholder))
		}},
		"missed the patch": {"- Outdated -", func(t *testing.T, w *fixture) { w.rollOutWithout(t, "shop-01", patch()) }},
		"joined later": {"- - - Outdated", func(t *testing.T, w *fixture) {
			w.mustRollOut(t, patch())
			w.addMember()
		}},
		"edited later": {"Outdated Outdated Outdated", func(t *testing.T, w *fixture) {
			w.mustRollOut(t, patch())
			w.kubectl("shop-01", appendArg())
		}},
		"failed in the last wave": {"Outdated Outdated Outdated", func(t *testing.T, w *fixture) {
			w.failJobsIn("shop-02")
			expectText(t, w.rollOut(t, verifiedStage("1")), "verification")
			w.expect(t, webKey, "2 2 2", imageField)
		}},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			c.change(t, w)
			w.expectSync(t, c.want)
			w.expectIdleSync(t, webKey)
		})
	}
}

func TestSync_ResolvesUnknownMembersOfPatchedResource(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, patchLiveObject("x"))
		clear(w.deliveries)
		w.expectBehind(t, "Unknown Unknown Unknown")
		_, err := w.groups().Syncer.Sync(t.Context(), allVisible,
			syncer.Request{Group: "shops", Accounts: []string{"shop-00"}})
		must.NoError(t, err)
		w.expectBehind(t, "Unknown Unknown Unknown")
		w.sync(t)
		w.expectBehind(t, "- - -")
	})
}
