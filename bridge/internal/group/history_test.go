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
