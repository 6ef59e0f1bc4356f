package group

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
)

// release deploys each image to the group.
func (w *fixture) release(t *testing.T, images ...string) {
	t.Helper()
	for _, image := range images {
		w.mustRollOut(t, deployStage(applyWeb(image)))
	}
}

// without runs a function while the group skips a disconnected member.
func (w *fixture) without(member string, run func()) {
	w.specs[0].SkipDisconnected = true
	w.setConnected(member, false)
	defer w.setConnected(member, true)
	run()
}

// undoStage returns a stage that goes back a number of revisions. Like Clouddriver, it counts in each member.
func (w *fixture) undoStage(revisionsBack int) *stage {
	s := newStage("UndoRollout")
	s.planFor = func(member string) ([]command, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		revisions := w.clusters[member].revisions[webKey]
		if len(revisions) <= revisionsBack {
			return nil, errors.New("too few revisions")
		}
		return []command{undoWebTo(revisions[len(revisions)-1-revisionsBack].number)}, nil
	}
	return s
}

func undoWebTo(revision int64) command {
	return inNamespace(fmt.Sprint("rollout undo deployment/web --to-revision=", revision))
}

// expireHistory removes all rollouts from the journal.
func (w *fixture) expireHistory() { w.withLock(func() { clear(w.journal) }) }

func TestUndo_ReturnsToPreviousRelease(t *testing.T) {
	for name, c := range map[string]struct {
		before        func(*testing.T, *fixture)
		revisionsBack int
		want          string
	}{
		"a failed release in between": {func(t *testing.T, w *fixture) {
			w.failStageIn(t, "shop-00", deployStage(applyWeb("bad")))
			w.release(t, "3")
		}, 1, "2 2 2"},
		"a withdrawn release, and a repeated deploy": {func(t *testing.T, w *fixture) {
			w.release(t, "bad")
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
			w.release(t, "2")
		}, 1, "1 1 1"},
		"a repeated deploy, and a rollback of the first": {func(t *testing.T, w *fixture) {
			w.release(t, "bad", "bad")
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
			w.expect(t, webKey, "2 2 2", imageField)
			w.release(t, "3")
		}, 1, "2 2 2"},
		"an undone release in between": {func(t *testing.T, w *fixture) {
			w.release(t, "bad")
			w.mustRollOut(t, w.undoStage(1))
			w.release(t, "3")
		}, 2, "1 1 1"},
		"two releases, of which an undo has withdrawn one": {func(t *testing.T, w *fixture) {
			w.release(t, "3")
			w.mustRollOut(t, w.undoStage(1))
		}, 2, "1 1 1"},
		"an undo that skipped a member": {func(t *testing.T, w *fixture) {
			w.release(t, "3")
			w.without("shop-02", func() { w.mustRollOut(t, newStage("UndoRollout", undoWeb())) })
		}, 1, "2 2 2"},
		"a member missed the latest release": {func(t *testing.T, w *fixture) {
			w.without("shop-02", func() { w.release(t, "3") })
		}, 1, "2 2 2"},
		"a restart": {func(t *testing.T, w *fixture) {
			w.mustRollOut(t, newStage("RollingRestart", restartWeb()))
		}, 1, "1 1 1"},
		"a release to a smaller group": {func(t *testing.T, w *fixture) {
			w.specs = append(w.specs, groupspec.Spec{Name: "staging", Accounts: []string{"shop-00"}})
			s := deployStage(applyWeb("preview"))
			s.group = "staging"
			w.mustRollOut(t, s)
			w.release(t, "3")
		}, 1, "2 2 2"},
		"an expired previous release": {func(t *testing.T, w *fixture) {
			w.expireHistory()
			w.release(t, "3")
		}, 1, "2 2 2"},
		"a new member without the workload": {func(_ *testing.T, w *fixture) { w.addMember() }, 1, "1 1 1 -"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1", "2")
			c.before(t, w)
			w.mustRollOut(t, w.undoStage(c.revisionsBack))
			w.expect(t, webKey, c.want, imageField)
		})
	}
}

func TestUndo_RefusesAmbiguousTarget(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*testing.T, *fixture)
		// revision is 0 for the previous release.
		revision int64
		want     string
	}{
		"a member missed the previous release, which has expired": {func(t *testing.T, w *fixture) {
			w.without("shop-02", func() { w.release(t, "3") })
			w.release(t, "4")
			w.expireHistory()
		}, 0, "shop-02: the previous revision is not the same release in all members"},
		"a failed release in the canary has expired": {func(t *testing.T, w *fixture) {
			w.failStageIn(t, "shop-00", deployStage(applyWeb("bad")))
			w.release(t, "3")
			w.expireHistory()
		}, 0, "shop-00: the previous revision is not the same release in all members"},
		"a failed release with each member's values has expired": {func(t *testing.T, w *fixture) {
			w.specs[0].Substitute = true
			w.release(t, "a-((fairlead.account))")
			w.failStageIn(t, "shop-00", deployStage(applyWeb("bad-((fairlead.account))")))
			w.release(t, "b-((fairlead.account))")
			w.expireHistory()
		}, 0, "shop-00: the previous revision is not the same release in all members"},
		"a member was edited": {func(_ *testing.T, w *fixture) { w.kubectl("shop-01", applyWeb("hotfix")) },
			0, "shop-01: the workload was changed outside the group"},
		"a rollback has expired": {func(t *testing.T, w *fixture) {
			w.release(t, "bad")
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
			w.expireHistory()
		}, 0, "may have been withdrawn"},
		"a failed release has expired": {func(t *testing.T, w *fixture) {
			w.failStageIn(t, "shop-00", deployStage(applyWeb("bad")))
			w.expireHistory()
			w.release(t, "3")
		}, 0, "shop-00: the members ran different pod templates"},
		"a rollout has no recorded templates": {func(_ *testing.T, w *fixture) {
			w.kubectl("shop-00", applyWeb("3"))
			w.addConvertedRollout("apply")
		}, 0, "shop-00: the previous revision is not the same release in all members"},
		"a number names different releases": {func(t *testing.T, w *fixture) {
			w.failStageIn(t, "shop-00", deployStage(applyWeb("bad")))
			w.release(t, "3", "4")
		}, 3, "shop-00: revision 3 is not the same release in all members"},
		"a number names a withdrawn release": {func(t *testing.T, w *fixture) {
			w.release(t, "bad")
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
		}, 3, "has failed or was withdrawn"},
		"a number names the current release": {func(*testing.T, *fixture) {}, 2, nothingToUndo},
		"no member has the number":           {func(*testing.T, *fixture) {}, 9, "revision 9 does not exist"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "1", "2")
			c.before(t, w)
			s := w.undoStage(1)
			if c.revision > 0 {
				s = newStage("UndoRollout", undoWebTo(c.revision))
			}
			before := w.dump()
			expectText(t, w.rollOut(t, s), "nothing was changed", c.want)
			w.expectDump(t, before)
		})
	}
}

func TestUndo_FinishesRevisionNumberAfterRenumbering(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1", "2", "3")
		w.failStageIn(t, "shop-00", newStage("UndoRollout", undoWebTo(1)))
		w.mustRollOut(t, newStage("UndoRollout", undoWebTo(1)))
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestUndo_ChecksFailedCanaryAgain(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1", "2")
		for range 2 {
			w.failStageIn(t, "shop-00", w.undoStage(1))
			w.expect(t, webKey, "1 2 2", imageField)
		}
	})
}

func TestUndo_ReturnsEachMemberToItsOwnValues(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Substitute = true
		w.release(t, "a-((fairlead.account))")
		w.expireHistory()
		w.release(t, "b-((fairlead.account))")
		w.mustRollOut(t, w.undoStage(1))
		w.expect(t, webKey, "a-shop-00 a-shop-01 a-shop-02", imageField)
	})
}

func TestUndo_KeepsTargetWhenResumed(t *testing.T) {
	for calls, crashed := 1, true; crashed; calls++ {
		withFixture(t, func(t *testing.T, w *fixture) {
			w.release(t, "1")
			w.failStageIn(t, "shop-00", deployStage(applyWeb("bad")))
			w.release(t, "2")
			s := w.undoStage(1).inPipeline("rollback:undo:1")
			b, ctx := w.newCrashableBridge(t)
			b.crashAfter = calls
			_, _ = s.call(ctx, b.groups()) // The stage is repeated below.
			crashed = b.dead
			if problem := w.rollOut(t, s); problem != "" && !strings.Contains(problem, "outcome unknown") {
				t.Errorf("after a crash at call %d: %s", calls, problem)
			}
			w.mustRollOut(t, w.undoStage(1).inPipeline(s.execution))
			w.expect(t, webKey, "1 1 1", imageField)
		})
	}
}

func TestUndo_RollsBackOnlyWhatStoppedRolloutsChanged(t *testing.T) {
	stopIn := func(t *testing.T, w *fixture, member, image string) {
		t.Helper()
		w.failStageIn(t, member, deployStage(applyWeb(image)).inPipeline("release:deploy:1"))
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
		}, "2 2 2"},
		"repaired canary": {func(t *testing.T, w *fixture) {
			stopIn(t, w, "shop-01", "3")
			w.kubectl("shop-00", undoWeb())
		}, "2 2 2"},
		"restarted canary": {func(t *testing.T, w *fixture) {
			stopIn(t, w, "shop-00", "3")
			w.kubectl("shop-00", restartWeb())
		}, "2 2 2"},
		"stopped restart": {func(t *testing.T, w *fixture) {
			w.failStageIn(t, "shop-00", newStage("RollingRestart", restartWeb()).inPipeline("release:restart:1"))
		}, "2 2 2"},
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
		}, "2 2 2"},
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

func TestUndo_RunsOnceAfterScale(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1", "2")
		w.failStageIn(t, "shop-00", newStage("UndoRollout", undoWeb()))
		w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=4")))
		w.mustRollOut(t, newStage("UndoRollout", undoWeb()))
		w.expect(t, webKey, "1 1 1", imageField)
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

func TestUndo_RerunCatchesUpSkippedMember(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1", "2")
		w.without("shop-02", func() { w.mustRollOut(t, w.undoStage(1)) })
		w.expectBehind(t, "- - Outdated", "run the Undo Rollout stage again")
		w.mustRollOut(t, w.undoStage(1))
		w.expectBehind(t, "- - -")
	})
}

func TestUndo_RefusesZeroRevisions(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1", "2")
		expectText(t, w.rollOut(t, w.undoStage(0)), nothingToUndo)
		w.expect(t, webKey, "2 2 2", imageField)
	})
}

func TestUndo_RefusesFirstRelease(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.release(t, "1")
		expectText(t, w.rollOut(t, newStage("UndoRollout", undoWeb())), "no release to return to")
	})
}
