package group

import (
	"testing"

	"github.com/fairlead/fairlead/internal/testing/invariant"
)

func TestRetry_PatchesEachMemberOnce(t *testing.T) {
	invariant.AtMostOnce(t)
	// Each function makes one attempt fail after the first attempt has stopped in the second wave.
	for name, obstruct := range map[string]func(*world){
		"one retry":                      nil,
		"a retry stops in the same wave": func(w *world) { w.setBehavior("shop-01", crashing) },
		"a retry stops earlier":          func(w *world) { w.setBehavior("shop-00", crashing) },
		"a retry is rejected":            func(w *world) { w.setConnected("shop-02", false) },
	} {
		runInWorld(t, name, func(t *testing.T, w *world) {
			attempt := func() string {
				defer func() {
					for member := range w.clusters {
						w.edit(member, func(c *cluster) { c.behavior, c.disconnected = "", false })
					}
				}()
				return w.rollOut(t, newStage("Patch", appendArg()).in("release:patch:1"))
			}
			w.kubectl("*", web("1"))
			w.setBehavior("shop-01", crashing)
			expectText(t, attempt(), "stopped in wave 2")
			if obstruct != nil {
				obstruct(w)
				expectText(t, attempt(), "group shops: ")
			}
			expectText(t, attempt(), "")
			w.expect(t, webKey, "[a x] [a x] [a x]", args)
			expectText(t, attempt(), "") // After a success, the same patch is a new change.
			w.expect(t, webKey, "[a x x] [a x x] [a x x]", args)
		})
	}
}

func TestUndo_RollsBackOnlyWhatStoppedRolloutsChanged(t *testing.T) {
	stopIn := func(t *testing.T, w *world, member, image string) {
		t.Helper()
		w.setBehavior(member, crashing)
		expectText(t, w.rollOut(t, deploy(web(image))), member+": not healthy")
		w.setBehavior(member, "")
	}
	reject := func(execution string) func(*testing.T, *world) {
		return func(t *testing.T, w *world) {
			w.rejectDryRuns("shop-02")
			expectText(t, w.rollOut(t, deploy(web("3")).in(execution)), "nothing was changed")
			w.answers = nil
		}
	}
	for name, c := range map[string]struct {
		before func(*testing.T, *world)
		want   string
	}{
		"complete rollout":    {func(*testing.T, *world) {}, "1 1 1"},
		"one stopped rollout": {func(t *testing.T, w *world) { stopIn(t, w, "shop-01", "3") }, "2 2 2"},
		"two stopped rollouts": {func(t *testing.T, w *world) {
			stopIn(t, w, "shop-01", "3")
			stopIn(t, w, "shop-00", "4")
		}, "3 2 2"}, // Each changed member goes back by one revision.
		"repaired canary": {func(t *testing.T, w *world) {
			stopIn(t, w, "shop-01", "3")
			w.kubectl("shop-00", undoWeb())
		}, "2 2 2"},
		"all changed members repaired": {func(t *testing.T, w *world) {
			stopIn(t, w, "shop-00", "3")
			w.kubectl("shop-00", web("fixed"))
		}, "fixed 2 2"},
		"scale after a stopped rollout": {func(t *testing.T, w *world) {
			stopIn(t, w, "shop-00", "3")
			w.succeed(t, newStage("Scale", inNamespace("scale deployment/web --replicas=4")))
		}, "2 2 2"},
		"stopped undo": {func(t *testing.T, w *world) {
			w.setBehavior("shop-00", crashing)
			expectText(t, w.rollOut(t, newStage("UndoRollout", undoWeb())), "stopped in wave 1")
			w.setBehavior("shop-00", "")
		}, "1 1 1"},
		"second undo": {func(t *testing.T, w *world) {
			stopIn(t, w, "shop-00", "3")
			w.succeed(t, newStage("UndoRollout", undoWeb()))
		}, "2 2 2"},
		"stopped through another group": {func(t *testing.T, w *world) {
			stopIn(t, w, "shop-00", "3")
			moveToGroup(w, "other")
		}, "2 2 2"},
		"stopped through another group, then redeployed": {func(t *testing.T, w *world) {
			stopIn(t, w, "shop-00", "3")
			moveToGroup(w, "other")
			w.succeed(t, deploy(web("4")))
		}, "3 2 2"},
		"rejected deploy in the same pipeline": {reject("release:deploy:1"), "2 2 2"},
		"rejected deploy in another pipeline":  {reject("other:deploy:1"), "1 1 1"},
	} {
		runInWorld(t, name, func(t *testing.T, w *world) {
			w.succeed(t, deploy(web("1")))
			w.succeed(t, deploy(web("2")))
			c.before(t, w)
			w.succeed(t, newStage("UndoRollout", undoWeb()).in("release:undo:1"))
			w.expect(t, webKey, c.want, image)
		})
	}
}

// moveToGroup makes all rollouts so far rollouts of another group with the same members.
func moveToGroup(w *world, group string) {
	w.locked(func() {
		for _, row := range w.journal {
			row.Group = group
		}
	})
}

func TestRetry_PatchesOnceThroughAnotherGroup(t *testing.T) {
	invariant.AtMostOnce(t)
	inWorld(t, func(t *testing.T, w *world) {
		w.kubectl("*", web("1"))
		w.setBehavior("shop-01", crashing)
		expectText(t, w.rollOut(t, newStage("Patch", appendArg())), "stopped in wave 2")
		w.setBehavior("shop-01", "")
		moveToGroup(w, "other")
		w.succeed(t, newStage("Patch", appendArg()))
		w.expect(t, webKey, "[a x] [a x] [a x]", args)
	})
}

func TestUndo_SupersedesRunningDeploy(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.succeed(t, deploy(web("1")))
		w.succeed(t, deploy(web("2")))
		ended := w.start(t, deploy(web(crashing)))
		expectText(t, w.rollOut(t, newStage("UndoRollout", undoWeb())), "")
		expectText(t, <-ended, "superseded")
		w.expect(t, webKey, "2 2 2", image)
	})
}
