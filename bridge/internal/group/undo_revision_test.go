package group

import (
	"io"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// This file tests the undos that depend on the revisions that each member has.

func TestUndo_ReturnsToRevisionOnWhichMembersAgree(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*testing.T, *fixture)
		want   string
	}{
		"expired releases": {func(_ *testing.T, w *fixture) { w.expireHistory() }, "1 1 1"},
		"expired releases, and a restart": {func(t *testing.T, w *fixture) {
			w.expireHistory()
			w.mustRollOut(t, newStage("RollingRestart", restartWeb()))
		}, "1 1 1"},
		"expired releases, and a repeated deploy": {func(t *testing.T, w *fixture) {
			w.expireHistory()
			w.release(t, "2")
		}, "1 1 1"},
		"an expired rollback of the canary": {func(t *testing.T, w *fixture) {
			w.failAndRollBack(t)
			w.expireHistory()
		}, "1 1 1"},
		"expired releases with each member's values": {func(t *testing.T, w *fixture) {
			w.specs[0].Substitute = true
			w.release(t, "a-((fairlead.account))", "b-((fairlead.account))")
			w.expireHistory()
		}, "a-shop-00 a-shop-01 a-shop-02"},
		"a hotfix": {func(_ *testing.T, w *fixture) { w.kubectl("*", applyWeb("fix")) }, "2 2 2"},
		"a hotfix after a failed release": {func(t *testing.T, w *fixture) {
			w.failStageIn(t, "shop-00", deployStage(applyWeb("bad")))
			w.kubectl("*", applyWeb("fix"))
		}, "2 2 2"},
		"a hotfix after an undo": {func(t *testing.T, w *fixture) {
			w.mustRollOut(t, w.undoStage(1))
			w.kubectl("*", applyWeb("fix"))
		}, "1 1 1"},
		"a release after a hotfix": {func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("fix"))
			w.release(t, "3")
		}, "fix fix fix"},
		"a release after different edits": {func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("a"))
			w.kubectl("shop-01", applyWeb("b"))
			w.release(t, "3")
		}, "2 2 2"},
		"a hotfix that a disconnected member may lack": {func(_ *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("fix"))
			w.specs[0].SkipDisconnected = true
			w.setConnected("shop-02", false)
		}, "2 2 fix"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1", "2")
			c.before(t, w)
			_, problem := w.run(t, undoWeb().op(), true)
			expectText(t, problem, "")
			w.expect(t, webKey, c.want, imageField)
		})
	}
}

func TestUndo_SkipsMemberWithoutRevision(t *testing.T) {
	for name, undo := range map[string]func(*fixture) *stage{
		"the previous release": func(w *fixture) *stage { return w.undoStage(1) },
		"an expired release": func(w *fixture) *stage {
			w.expireHistory()
			return w.undoStage(1)
		},
		"a revision number": func(*fixture) *stage { return newStage("UndoRollout", undoWebTo(1)) },
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1", "bad")
			w.addMember()
			w.sync(t)

			s := undo(w)
			w.mustRollOut(t, s)
			w.expect(t, webKey, "1 1 1 bad", imageField)
			expectText(t, s.log(), "1 of 4 clusters were skipped", "shop-03: no revision has the pod template",
				"succeeded in 3 of 4 clusters")
			w.expectBehind(t, "- - - Outdated", "deploy again")

			expectText(t, w.rollOut(t, w.undoStage(1)), "shop-03: no revision has", "nothing was changed")
			w.release(t, "1")
			w.expectBehind(t, "- - - -")
		})
	}
}

func TestUndo_SkipsMemberThatMissedPreviousRelease(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1")
		w.without("shop-00", func() { w.release(t, "2") })
		w.release(t, "3")

		w.mustRollOut(t, w.undoStage(1))
		w.expect(t, webKey, "3 2 2", imageField)
		w.expectBehind(t, "Outdated - -")
	})
}

func TestUndo_CommandNamesMemberWithoutWorkload(t *testing.T) {
	for name, undo := range map[string]command{"the previous release": undoWeb(), "a revision number": undoWebTo(1)} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1", "2")
			w.addMember()

			outcome, err := w.groups().Run(t.Context(), "shops", undo.op(), call.Options{IsMutation: true}, io.Discard)
			must.NoError(t, err)
			expectText(t, strings.Join(outcome.GetWarnings(), "\n"), "shop-03: neither the latest nor the previous")
			w.expect(t, webKey, "1 1 1 -", imageField)
		})
	}
}
