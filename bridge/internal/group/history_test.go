package group

import (
	"testing"

	"github.com/fairlead/fairlead/internal/testing/invariant"
)

func TestRetry_PatchesEachMemberOnce(t *testing.T) {
	invariant.AtMostOnce(t)
	// Each function makes one attempt fail after the first attempt has stopped in the second wave.
	for name, obstruct := range map[string]func(*fixture){
		"one retry":                      nil,
		"a retry stops in the same wave": func(w *fixture) { w.setBehavior("shop-01", crashingImage) },
		"a retry stops earlier":          func(w *fixture) { w.setBehavior("shop-00", crashingImage) },
		"a retry is rejected":            func(w *fixture) { w.setConnected("shop-02", false) },
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			attempt := func() string {
				defer func() {
					for member := range w.clusters {
						w.edit(member, func(c *fakeCluster) { c.behavior, c.disconnected = "", false })
					}
				}()
				return w.rollOut(t, newStage("Patch", appendArg()).inPipeline("release:patch:1"))
			}
			w.kubectl("*", applyWeb("1"))
			w.setBehavior("shop-01", crashingImage)
			expectText(t, attempt(), "stopped in wave 2")
			if obstruct != nil {
				obstruct(w)
				expectText(t, attempt(), "group shops: ")
			}
			expectText(t, attempt(), "")
			w.expect(t, webKey, "[a x] [a x] [a x]", argsField)
			expectText(t, attempt(), "") // After a success, the same patch is a new change.
			w.expect(t, webKey, "[a x x] [a x x] [a x x]", argsField)
		})
	}
}

func TestUndo_RollsBackOnlyWhatStoppedRolloutsChanged(t *testing.T) {
	stopIn := func(t *testing.T, w *fixture, member, image string) {
		t.Helper()
		w.setBehavior(member, crashingImage)
		expectText(t, w.rollOut(t, deployStage(applyWeb(image))), member+": not healthy")
		w.setBehavior(member, "")
	}
	reject := func(execution string) func(*testing.T, *fixture) {
		return func(t *testing.T, w *fixture) {
			w.rejectDryRuns("shop-02")
			expectText(t, w.rollOut(t, deployStage(applyWeb("3")).inPipeline(execution)), "nothing was changed")
			w.intercept = nil
		}
	}
	for name, c := range map[string]struct {
		before func(*testing.T, *fixture)
		want   string
	}{
		"complete rollout":    {func(*testing.T, *fixture) {}, "1 1 1"},
		"one stopped rollout": {func(t *testing.T, w *fixture) { stopIn(t, w, "shop-01", "3") }, "2 2 2"},
		"two stopped rollouts": {func(t *testing.T, w *fixture) {
			stopIn(t, w, "shop-01", "3")
			stopIn(t, w, "shop-00", "4")
		}, "3 2 2"}, // Each changed member goes back by one revision.
		"repaired canary": {func(t *testing.T, w *fixture) {
			stopIn(t, w, "shop-01", "3")
			w.kubectl("shop-00", undoWeb())
		}, "2 2 2"},
		"all changed members repaired": {func(t *testing.T, w *fixture) {
			stopIn(t, w, "shop-00", "3")
			w.kubectl("shop-00", applyWeb("fixed"))
		}, "fixed 2 2"},
		"scale after a stopped rollout": {func(t *testing.T, w *fixture) {
			stopIn(t, w, "shop-00", "3")
			w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=4")))
		}, "2 2 2"},
		"stopped undo": {func(t *testing.T, w *fixture) {
			w.setBehavior("shop-00", crashingImage)
			expectText(t, w.rollOut(t, newStage("UndoRollout", undoWeb())), "stopped in wave 1")
			w.setBehavior("shop-00", "")
		}, "1 1 1"},
		"second undo": {func(t *testing.T, w *fixture) {
			stopIn(t, w, "shop-00", "3")
			w.mustRollOut(t, newStage("UndoRollout", undoWeb()))
		}, "2 2 2"},
		"stopped through another group": {func(t *testing.T, w *fixture) {
			stopIn(t, w, "shop-00", "3")
			moveToGroup(w, "other")
		}, "2 2 2"},
		"stopped through another group, then redeployed": {func(t *testing.T, w *fixture) {
			stopIn(t, w, "shop-00", "3")
			moveToGroup(w, "other")
			w.mustRollOut(t, deployStage(applyWeb("4")))
		}, "3 2 2"},
		"rejected deploy in the same pipeline": {reject("release:deploy:1"), "2 2 2"},
		"rejected deploy in another pipeline":  {reject("other:deploy:1"), "1 1 1"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			w.mustRollOut(t, deployStage(applyWeb("2")))
			c.before(t, w)
			w.mustRollOut(t, newStage("UndoRollout", undoWeb()).inPipeline("release:undo:1"))
			w.expect(t, webKey, c.want, imageField)
		})
	}
}

// moveToGroup makes all rollouts so far rollouts of another group with the same members.
func moveToGroup(w *fixture, group string) {
	w.withLock(func() {
		for _, row := range w.journal {
			row.Group = group
		}
	})
}

func TestRetry_PatchesOnceThroughAnotherGroup(t *testing.T) {
	invariant.AtMostOnce(t)
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"))
		w.setBehavior("shop-01", crashingImage)
		expectText(t, w.rollOut(t, newStage("Patch", appendArg())), "stopped in wave 2")
		w.setBehavior("shop-01", "")
		moveToGroup(w, "other")
		w.mustRollOut(t, newStage("Patch", appendArg()))
		w.expect(t, webKey, "[a x] [a x] [a x]", argsField)
	})
}

func TestUndo_SupersedesRunningDeploy(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, deployStage(applyWeb("2")))
		ended := w.start(t, deployStage(applyWeb(crashingImage)))
		expectText(t, w.rollOut(t, newStage("UndoRollout", undoWeb())), "")
		expectText(t, <-ended, "superseded")
		w.expect(t, webKey, "2 2 2", imageField)
	})
}
