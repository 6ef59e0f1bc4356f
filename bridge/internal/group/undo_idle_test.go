package group

import (
	"strings"
	"testing"
)

// This file tests the undos that find no member to change.

const nothingToUndo = "there is nothing to undo"

// failAndRollBack runs a deploy of the pipeline "release" that fails in the canary, and is rolled back.
func (w *fixture) failAndRollBack(t *testing.T) {
	t.Helper()
	w.specs[0].AutoRollback = true
	s := deployStage(applyWeb(crashingImage)).inPipeline("release:deploy:1")
	expectText(t, w.rollOut(t, s), "rolled back 1 of 1")
}

func TestUndo_SucceedsWithoutChangeOnlyAfterOwnFailure(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*testing.T, *fixture)
		want   string
	}{
		"recorded releases": {func(*testing.T, *fixture) {}, "2 2 2"},
		"expired releases":  {func(_ *testing.T, w *fixture) { w.expireHistory() }, "2 2 2"},
		"a hotfix":          {func(_ *testing.T, w *fixture) { w.kubectl("*", applyWeb("fix")) }, "fix fix fix"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1", "2")
			c.before(t, w)
			w.failAndRollBack(t)

			_, problem := w.run(t, undoWeb().op(), true)
			expectText(t, problem, nothingToUndo, "nothing was changed")
			// A child pipeline has an execution of its own, like any other pipeline.
			expectText(t, w.rollOut(t, w.undoStage(1).inPipeline("other:undo:1")), nothingToUndo)
			for range 2 { // The second run is a restart of the stage.
				s := w.undoStage(1).inPipeline("release:undo:1")
				w.mustRollOut(t, s)
				expectText(t, s.log(), "Warning: group shops: nothing was rolled back")
			}
			w.expect(t, webKey, c.want, imageField)
		})
	}
}

func TestUndo_KeepsExpiredReleaseAfterOwnRejectedDeploy(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1", "2")
		w.expireHistory()
		w.freeze("shops")
		expectText(t, w.rollOut(t, deployStage(applyWeb("3")).inPipeline("release:deploy:1")), "nothing was changed")
		w.withLock(func() { clear(w.frozen) })

		w.mustRollOut(t, w.undoStage(1).inPipeline("release:undo:1"))
		w.expect(t, webKey, "2 2 2", imageField)
	})
}

func TestUndo_ExplainsHowToWithdrawReleaseBeforeFailedFix(t *testing.T) {
	for name, advised := range map[string]func(*fixture) *stage{
		"two revisions":     func(w *fixture) *stage { return w.undoStage(2) },
		"a revision number": func(*fixture) *stage { return newStage("UndoRollout", undoWebTo(1)) },
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1", "bad")
			w.failAndRollBack(t)

			expectText(t, w.rollOut(t, w.undoStage(1)), nothingToUndo, "increase the number of revisions",
				"--to-revision")
			w.mustRollOut(t, advised(w))
			w.expect(t, webKey, "1 1 1", imageField)
		})
	}
}

// A rollback of the first release would delete the workload.
func TestUndo_DoesNotAdviseWithdrawingFirstRelease(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1")
		w.failAndRollBack(t)

		problem := w.rollOut(t, newStage("UndoRollout", undoWeb()))
		expectText(t, problem, nothingToUndo, "no release to return to")
		if strings.Contains(problem, "group rollback") || strings.Contains(problem, "number of revisions") {
			t.Errorf("the error advises going further back: %s", problem)
		}
	})
}

func TestUndo_ExplainsHowToGoFurtherBackAfterUndo(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1", "2", "3")
		w.mustRollOut(t, w.undoStage(1))
		expectText(t, w.rollOut(t, w.undoStage(1)), nothingToUndo, "--to-revision")
		w.mustRollOut(t, newStage("UndoRollout", undoWebTo(1)))
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestUndo_GoesBackOnlyOnce(t *testing.T) {
	for name, c := range map[string]struct {
		before        func(*fixture)
		revisionsBack int
		want          string
	}{
		"one release":          {func(*fixture) {}, 1, "3 3 3"},
		"two releases":         {func(*fixture) {}, 2, "2 2 2"},
		"one expired release":  {(*fixture).expireHistory, 1, "3 3 3"},
		"two expired releases": {(*fixture).expireHistory, 2, "2 2 2"},
		"a hotfix":             {func(w *fixture) { w.kubectl("*", applyWeb("a")) }, 1, "4 4 4"},
		"one of two hotfixes":  {func(w *fixture) { w.kubectl("*", applyWeb("a"), applyWeb("b")) }, 1, "a a a"},
		"two hotfixes":         {func(w *fixture) { w.kubectl("*", applyWeb("a"), applyWeb("b")) }, 2, "4 4 4"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1", "2", "3", "4")
			c.before(w)
			w.failStageIn(t, "shop-00", w.undoStage(c.revisionsBack))
			for range 2 { // The first run finishes the stopped undo, and the second is a restart of the stage.
				w.mustRollOut(t, w.undoStage(c.revisionsBack).inPipeline("rollback:undo:1"))
			}

			for _, execution := range []string{"", "rollback:second-undo:1", "other:undo:1"} {
				expectText(t, w.rollOut(t, w.undoStage(c.revisionsBack).inPipeline(execution)), nothingToUndo)
			}
			w.expect(t, webKey, c.want, imageField)
		})
	}
}
