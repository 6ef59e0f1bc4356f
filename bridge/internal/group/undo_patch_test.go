package group

import "testing"

func patchWebArgs(value string) *stage {
	patch := `{"spec":{"template":{"args":["` + value + `"]}}}`
	return newStage("Patch", inNamespace("patch deployment web --type merge --patch "+patch))
}

// A patch keeps the rest of each member's pod template, so its results can be different releases.
func TestUndo_RefusesPatchOfDifferentReleases(t *testing.T) {
	const refusal = "shop-00: the member ran another release than the others"
	for name, c := range map[string]struct {
		beforePatch   func(*testing.T, *fixture)
		problem, want string
	}{
		"a failed release": {func(t *testing.T, w *fixture) {
			w.failStageIn(t, "shop-00", deployStage(applyWeb("bad")))
		}, refusal, "3 3 3"},
		"an edit": {func(_ *testing.T, w *fixture) { w.kubectl("shop-00", applyWeb("edit")) }, refusal, "3 3 3"},
		"a missed release, and another patch": {func(t *testing.T, w *fixture) {
			w.without("shop-00", func() { w.release(t, "2") })
			w.mustRollOut(t, patchWebArgs("first"))
		}, refusal, "3 3 3"},
		"the same release": {func(*testing.T, *fixture) {}, "", "1 1 1"},
		"a failed patch": {func(t *testing.T, w *fixture) {
			w.failStageIn(t, "shop-00", patchWebArgs("first"))
		}, "", "1 1 1"},
		"a missed patch": {func(t *testing.T, w *fixture) {
			w.without("shop-00", func() { w.mustRollOut(t, patchWebArgs("first")) })
		}, "", "1 1 1"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1")
			c.beforePatch(t, w)
			w.mustRollOut(t, patchWebArgs("last"))
			w.release(t, "3")
			expectText(t, w.rollOut(t, w.undoStage(1)), c.problem)
			w.expect(t, webKey, c.want, imageField)
		})
	}
}

func TestUndo_CountsRejectedPatchOnlyIfItIsRelease(t *testing.T) {
	for patch, want := range map[string]string{
		`merge --patch {"spec":{"replicas":-1}}`:                              "1 1 1",
		`json --patch [{"op":"replace","path":"/spec/replicas","value":-1}]`:  "1 1 1",
		`merge --patch {"spec":{"replicas":-1,"template":{"args":["a"]}}}`:    "2 2 2",
		`json --patch [{"op":"add","path":"/spec/template/args","value":[]}]`: "2 2 2",
	} {
		runWithFixture(t, patch, func(t *testing.T, w *fixture) {
			w.release(t, "1", "2")
			w.rejectDryRuns("shop-02")
			s := newStage("Patch", inNamespace("patch deployment web --type "+patch)).inPipeline("release:patch:1")
			expectText(t, w.rollOut(t, s), "exceeded quota", "nothing was changed")
			w.intercept = nil

			w.mustRollOut(t, w.undoStage(1).inPipeline("release:undo:1"))
			w.expect(t, webKey, want, imageField)
		})
	}
}
