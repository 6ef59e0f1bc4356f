package group

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file tests the undos that stop a running rollout in a group with autoRollback.

// delayWrites makes each later change of a member take some time.
func (w *fixture) delayWrites(delay time.Duration) {
	w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if op.GetRehearsal() == nil && op.GetGet() == nil {
			time.Sleep(delay)
		}
		return nil, "", nil
	}
}

func TestUndo_WithdrawsReleaseThatItStops(t *testing.T) {
	for name, c := range map[string]struct {
		undo func(*fixture) *stage
		want string
	}{
		"a command":     {func(*fixture) *stage { return newStage("UndoRollout", undoWeb()) }, "2 2 2"},
		"a stage":       {func(w *fixture) *stage { return w.undoStage(1).inPipeline("other:undo:1") }, "2 2 2"},
		"two revisions": {func(w *fixture) *stage { return w.undoStage(2) }, "1 1 1"},
	} {
		for _, delay := range []time.Duration{0, 3 * time.Second} {
			runWithFixture(t, name+" "+delay.String(), func(t *testing.T, w *fixture) {
				w.specs[0].AutoRollback = true
				w.release(t, "0", "1", "2")
				w.delayWrites(delay)
				ended := w.start(t, deployStage(applyWeb(crashingImage)))

				s := c.undo(w)
				w.mustRollOut(t, s)
				w.expect(t, webKey, c.want, imageField)
				expectText(t, <-ended, "superseded", "rolled back 1 of 1")
				if strings.Contains(s.log(), "nothing was rolled back") {
					t.Errorf("the undo denies its effect: %s", s.log())
				}
			})
		}
	}
}

func TestUndo_FailsIfStoppedRolloutIsNoRelease(t *testing.T) {
	for name, running := range map[string]func() *stage{
		"a restart":         func() *stage { return newStage("RollingRestart", restartWeb()) },
		"a repeated deploy": func() *stage { return deployStage(applyWeb("2")) },
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].AutoRollback = true
			w.release(t, "1", "2")
			w.setBehavior("shop-00", crashingImage)
			ended := w.start(t, running())

			expectText(t, w.rollOut(t, newStage("UndoRollout", undoWeb())), nothingToUndo)
			expectText(t, <-ended, "superseded")
		})
	}
}

func TestUndo_WithdrawsReleaseThatItStopsBeforeAnyChange(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1", "2")
		s := deployStage(applyWeb("3"))
		var isDelayed atomic.Bool
		w.intercept = func(string, *linkv1.Operation) (*linkv1.Outcome, string, error) {
			isRecorded := false
			w.withLock(func() { _, isRecorded = w.journal[s.id] })
			if isRecorded && !isDelayed.Swap(true) {
				time.Sleep(15 * time.Second) // Delay the read that precedes the change of the canary.
			}
			return nil, "", nil
		}
		ended := w.start(t, s)

		w.mustRollOut(t, newStage("UndoRollout", undoWeb()))
		expectText(t, <-ended, "superseded", "nothing was changed")
		w.expect(t, webKey, "2 2 2", imageField)
	})
}
