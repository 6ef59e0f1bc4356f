package group

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file tests that a rollback never makes a cluster worse, and never reports more than it did.

// runWithAutoRollback runs a subtest in a group with autoRollback whose members have version 1 of the Deployment.
func runWithAutoRollback(t *testing.T, name string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	runWithFixture(t, name, func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		w.mustRollOut(t, deployStage(applyWeb("1")))
		test(t, w)
	})
}

// pollTask records Orca's polls of a stage for a time, or until the test ends.
func (w *fixture) pollTask(t *testing.T, s *stage, d time.Duration) {
	go func() {
		for end := time.Now().Add(d); time.Now().Before(end); {
			w.withLock(func() { w.polls["task-"+s.id] = time.Now() })
			select {
			case <-time.After(5 * time.Second):
			case <-t.Context().Done():
				return
			}
		}
	}()
}

func TestAutoRollback_AgreesWithStageResult(t *testing.T) {
	runWithAutoRollback(t, "the result cannot be saved", func(t *testing.T, w *fixture) {
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-02" && op.GetApply() != nil {
				w.failQueries(10*time.Minute, rejectQuery)
			}
			return nil, "", nil
		}
		expectText(t, w.rollOut(t, deployStage(applyWeb("2"))), "cannot be recorded", "a bridge will resume it")
		w.intercept = nil
		w.runRollbacks(t, 12*time.Minute)
		w.expect(t, webKey, "1 1 1", imageField)
	})
	runWithAutoRollback(t, "a failed undo", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.setBehavior("shop-02", crashingImage)
		expectText(t, w.rollOut(t, newStage("UndoRollout", undoWeb())), "rollout stopped")
		w.runRollbacks(t, time.Minute)
		w.expect(t, webKey, "1 1 1", imageField)
	})
	for _, canceledAfter := range []time.Duration{20 * time.Second, 58 * time.Second} {
		runWithAutoRollback(t, fmt.Sprint("canceled after ", canceledAfter), func(t *testing.T, w *fixture) {
			w.specs[0].Waves = []groupspec.Wave{{Share: 1, Soak: time.Minute}}
			s := deployStage(applyWeb("2"))
			w.pollTask(t, s, canceledAfter)
			expectText(t, w.rollOut(t, s), "the pipeline was canceled", "rolled back 3 of 3")
			w.expect(t, webKey, "1 1 1", imageField)
		})
	}
	runWithAutoRollback(t, "an old plugin's last wave", func(t *testing.T, w *fixture) {
		w.setBehavior("shop-02", crashingImage)
		_, problem := runWithOptions(t.Context(), w.groups(), applyWeb("2").op(), fromOldPlugin)
		expectText(t, problem, "rolled back 3 of 3", "earlier commands of this stage were not rolled back")
		w.expect(t, webKey, "1 1 1", imageField)
	})
	runWithAutoRollback(t, "slow planning", func(t *testing.T, w *fixture) {
		s := deployStage()
		s.planFor = func(member string) ([]command, error) {
			if member == "shop-01" && len(s.planRequests) == 2 {
				w.runRollbacks(t, supervise.AbandonedRolloutTimeout+2*supervise.CleanupInterval)
			}
			return []command{applyWeb("2")}, nil
		}
		w.pollTask(t, s, time.Hour)
		w.mustRollOut(t, s)
		w.expect(t, webKey, "2 2 2", imageField)
	})
}

func TestAutoRollback_NamesEarlierFailedRollout(t *testing.T) {
	for name, c := range map[string]struct {
		image string
		delay time.Duration
	}{
		"the rerun fails first":  {crashingImage, 0},
		"the rerun fails last":   {crashingImage, supervise.AbandonedRolloutTimeout + 30*time.Second},
		"a different bad change": {failingImage, 0},
	} {
		runWithAutoRollback(t, name, func(t *testing.T, w *fixture) {
			first := deployStage(applyWeb(crashingImage))
			crash := w.startCrashable(t, first)
			time.Sleep(10 * time.Second)
			crash()
			time.Sleep(c.delay)
			ended := w.start(t, deployStage(applyWeb(c.image)))
			w.runRollbacks(t, 30*time.Second)
			expectText(t, <-ended, "rollback incomplete: 0 of 1", `run "fairlead group rollback shops `+first.id)
			expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: first.id}), "rolled back 1 of 1")
			w.expect(t, webKey, "1 1 1", imageField)
			if n := w.desired[[2]string{"shops", webKey}].UntrackedChangeCount; n != 0 {
				t.Errorf("the desired state has %d untracked changes", n)
			}
		})
	}
	runWithFixture(t, "a failure that was repaired by hand", func(t *testing.T, w *fixture) {
		expectText(t, w.rollOut(t, deployStage(applyWeb(crashingImage))), "rollout stopped")
		w.kubectl("*", applyWeb("1"))
		w.specs[0].AutoRollback = true
		expectText(t, w.rollOut(t, deployStage(applyWeb(crashingImage))), "rolled back 1 of 1")
	})
}

func TestRollBack_KeepsServingVersion(t *testing.T) {
	const blue, green = "deployment/n/blue", "deployment/n/green"
	deployGreen := func() *stage {
		return deployStage(applyCommand(workload("Deployment", "green", "2"))).inPipeline("p:deploy:1")
	}
	run := func(name string, test func(t *testing.T, w *fixture, first, second *stage)) {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyCommand(workload("Deployment", "blue", "1"))))
			first := deployGreen()
			w.mustRollOut(t, first)
			test(t, w, first, newStage("Delete", inNamespace("delete deployment/blue")).inPipeline("p:delete:1"))
		})
	}
	run("between two stages", func(t *testing.T, w *fixture, first, second *stage) {
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "removed deployment green")
		expectText(t, w.rollOut(t, second), first.id, "was rolled back", "nothing was changed")
		w.expect(t, blue, "1 1 1", imageField)
		w.mustRollOut(t, deployGreen())
		w.mustRollOut(t, newStage("Delete", second.commands...).inPipeline(second.execution))
		w.expect(t, green, "2 2 2", imageField)
	})
	run("during the preflight", func(t *testing.T, w *fixture, first, second *stage) {
		var started atomic.Bool
		w.intercept = func(string, *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if started.CompareAndSwap(false, true) {
				expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: first.id}), "removed deployment green")
			}
			return nil, "", nil
		}
		expectText(t, w.rollOut(t, second), "was rolled back")
		w.expect(t, blue, "1 1 1", imageField)
	})
	run("before the first wave", func(t *testing.T, w *fixture, first, second *stage) {
		w.polls["task-"+second.id] = time.Now().Add(-time.Minute)
		ended := w.start(t, second)
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: first.id}),
			"roll back the later rollout "+second.id)
		w.pollTask(t, second, time.Hour)
		expectText(t, <-ended, "")
		w.expect(t, green, "2 2 2", imageField)
	})
	run("after the last stage", func(t *testing.T, w *fixture, first, second *stage) {
		w.mustRollOut(t, second)
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: first.id}),
			"roll back the later rollout "+second.id)
		w.expect(t, green, "2 2 2", imageField)
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: second.id}), "restored deployment blue")
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: first.id}), "removed deployment green")
		w.mustRollOut(t, deployGreen())
	})
}

func TestRollBack_KeepsCustomResourceWithFinalizers(t *testing.T) {
	topic := func(version string) command {
		return applyCommand(`{"apiVersion":"example.com/v1","kind":"Topic","metadata":{"name":"orders",` +
			`"namespace":"n","finalizers":["example.com/data"]},"spec":{"template":{"image":"` + version + `"}}}`)
	}
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(configMap("settings", "1")), topic("1")))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "orders (its finalizers may delete data)")
		w.expect(t, settingsKey, "1 1 1", dataField)
		w.mustRollOut(t, deployStage(inNamespace("delete Topic.example.com/orders --ignore-not-found=true"), topic("2")))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rollback incomplete: 0 of 3",
			"its finalizers may delete data")
	})
}

func TestRollBack_KeepsConfigurationInUse(t *testing.T) {
	runWithFixture(t, "by a workload with a hotfix", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployVersion("1"))
		w.mustRollOut(t, deployVersion("2"))
		w.kubectl("shop-00", applyWeb("hotfix"))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "configMap settings (deployment web was not rolled back")
		w.expect(t, settingsKey, "2 1 1", dataField)
	})
	runWithFixture(t, "by pods", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(configMap("settings", "1"))))
		owners := map[string]string{"shop-01": "Runner", "shop-02": "ReplicaSet"}
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if kinds := op.GetList().GetKinds(); len(kinds) == 0 || kinds[0] != "pod" {
				return nil, "", nil
			}
			// The padding makes the list too large for the first attempt to read it.
			return doneOutcome(), fmt.Sprintf(`{"padding":%q,"items":[{"kind":"Pod","metadata":{"name":"p",`+
				`"ownerReferences":[{"kind":%q,"controller":%t}]},`+
				`"spec":{"volumes":[{"configMap":{"name":"settings"}}]}}]}`,
				strings.Repeat("x", 1<<20), owners[member], owners[member] != ""), nil
		}
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3",
			"kept configMap settings (pod p uses it)")
		w.expect(t, settingsKey, "1 1 -", dataField)
	})
}

func TestRollBack_UpdatesDesiredState(t *testing.T) {
	key := [2]string{"shops", webKey}
	runWithAutoRollback(t, "after a later scale", func(t *testing.T, w *fixture) {
		manifest, second := string(w.desired[key].EncryptedManifest), deployStage(applyWeb("2"))
		w.mustRollOut(t, second)
		w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=5")))
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: second.id}), "rolled back 3 of 3")
		if o := w.desired[key]; string(o.EncryptedManifest) != manifest || toJSON(o.Replicas) != "5" ||
			o.UntrackedChangeCount != 0 {
			t.Errorf("the desired state is %s", toJSON(o))
		}
	})
	runWithAutoRollback(t, "after an incomplete rollback", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.freeze("shop-02")
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rollback incomplete: 2 of 3")
		if w.desired[key].UntrackedChangeCount == 0 {
			t.Error("a sync would deploy the version that was rolled back")
		}
	})
}

func TestRollBack_RecreatesSafely(t *testing.T) {
	runWithAutoRollback(t, "two lost results", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(recreate("Deployment", "web", "2")...))
		var creates atomic.Int32
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-00" && op.GetCreate() != nil && creates.Add(1) <= 2 {
				return &linkv1.Outcome{State: linkv1.Outcome_STATE_RESULT_LOST}, "", nil
			}
			return nil, "", nil
		}
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
		w.expect(t, webKey, "1 1 1", imageField)
	})
	runWithFixture(t, "a forbidden Service", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(workload("Service", "web", "1"))))
		w.mustRollOut(t, deployStage(recreate("Service", "web", "2")...))
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetCreate() != nil || op.GetRehearsal().GetOperation().GetCreate() != nil {
				return serverError("Forbidden", "denied"), "", nil
			}
			return nil, "", nil
		}
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rollback incomplete: 0 of 3")
		w.expect(t, "service/n/web", "2 2 2", imageField)
	})
}

func TestRollBack_SkipsRolloutsOfOtherMembers(t *testing.T) {
	runWithAutoRollback(t, "long history", func(t *testing.T, w *fixture) {
		target, later := deployStage(applyWeb("2")), deployStage(applyWeb("3"))
		later.id = "zz" // The rollout is on the last page.
		w.mustRollOut(t, target)
		w.mustRollOut(t, later)
		for i := range 100 {
			id := fmt.Sprint("other-", i)
			w.journal[id] = &journalRow{updatedAt: time.Now(), objects: []string{webKey}, Rollout: store.Rollout{
				ID: id, Group: "others", State: "complete", Plan: `{"rollout":{}}`, StartedAt: time.Now().UnixMilli(),
				EncryptedDetail: []byte("this detail must not be decoded")}}
		}
		w.kubectl("*", applyWeb("2"))
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: target.id}), "rollout zz", "also deploys it")
	})
}

func TestRollBack_DoesNotStartWaitingWriteAfterFreeze(t *testing.T) {
	runWithAutoRollback(t, "no capacity", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("2")))
		g := w.groups()
		var others sync.WaitGroup
		var started atomic.Bool
		// Other rollbacks use up the capacity of shop-00 between the read and the write.
		w.intercept = func(account string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if account != "shop-00" || !started.CompareAndSwap(false, true) {
				return nil, "", nil
			}
			for range member.DefaultAccountOperations / member.RollbackShare {
				others.Go(func() {
					_, release, err := g.pool.RollbackClient("shops").Admit(context.Background(), account)
					must.NoError(t, err)
					time.Sleep(30 * time.Second)
					w.freeze("shops")
					release()
				})
			}
			time.Sleep(time.Second)
			return nil, "", nil
		}
		_, err := g.Reverter.RollBack(t.Context(), allVisible, "shops", revert.RollbackOptions{})
		must.NoError(t, err)
		others.Wait()
		w.expect(t, webKey, "2 1 1", imageField)
	})
}
