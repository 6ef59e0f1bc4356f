package group

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const settingsKey = "configmap/n/settings"

// rollBack runs a manual rollback and returns its message, or its error.
func (w *fixture) rollBack(t *testing.T, opts revert.RollbackOptions) string {
	t.Helper()
	defer time.Sleep(time.Millisecond) // The journal orders rollouts by the millisecond.
	status, err := w.groups().Reverter.RollBack(call.WithCaller(t.Context(), call.Caller{User: "bob"}), allVisible,
		"shops",
		opts)
	if err != nil {
		return "error: " + err.Error()
	}
	return status.Rollback.Message()
}

// dump returns the objects of all members, without the fields that the API server assigns.
func (w *fixture) dump() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[string]kube.Object{}
	for name, c := range w.clusters {
		for key, stored := range c.objects {
			o := fromJSON(toJSON(stored))
			maps.DeleteFunc(o.NestedObject("metadata"), func(field string, value any) bool {
				return field == "uid" || field == "resourceVersion" || field == "creationTimestamp" ||
					fmt.Sprint(value) == "map[]"
			})
			all[name+" "+key] = o
		}
	}
	return toJSON(all)
}

func (w *fixture) expectDump(t *testing.T, want string) {
	t.Helper()
	if got := w.dump(); got != want {
		t.Errorf("the clusters have\n%s\nwant\n%s", got, want)
	}
}

// failInSecondWave makes shop-01 reject the real apply of the Deployment.
func (w *fixture) failInSecondWave() {
	w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if member == "shop-01" && strings.Contains(string(op.GetApply().GetManifests()), "Deployment") {
			return serverError("Forbidden", "denied"), "", nil
		}
		return nil, "", nil
	}
}

func deployVersion(version string) *stage {
	return deployStage(applyCommand(configMap("settings", version)),
		applyCommand(versioned(configMap("flags", version), "v00"+version)), applyWeb(version))
}

// runRollbacks runs the background tasks of a new bridge for a time.
func (w *fixture) runRollbacks(t *testing.T, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	g := w.groups()
	var tasks sync.WaitGroup
	tasks.Go(func() { must.NoError(t, g.Supervisor.RunCleanup(ctx)) })
	must.NoError(t, g.Reverter.Run(ctx))
	tasks.Wait()
}

func TestAutoRollback_RestoresChangedMembers(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		w.mustRollOut(t, deployVersion("1"))
		before, desired := w.dump(), toJSON(w.desired[[2]string{"shops", webKey}])
		w.failInSecondWave()
		s := deployVersion("2")
		expectText(t, w.rollOut(t, s), "rollout stopped in wave 2 of 3", "\nrolled back 2 of 2 changed clusters:\n",
			"shop-00: restored configMap settings, deployment web", "removed configMap flags-v002 in shop-00 and shop-01")
		w.expectDump(t, before)
		if got := toJSON(w.desired[[2]string{"shops", webKey}]); got != desired {
			t.Errorf("the desired state is %s, want %s", got, desired)
		}
		list, err := w.groups().Statuses.Rollouts(t.Context(), "shops", "", 10)
		must.NoError(t, err)
		if len(list) != 2 || list[0].ID != s.id || list[0].Rollback.State != rollback.Complete ||
			list[0].Rollback.User != "ada" || list[1].Rollback != nil {
			t.Errorf("got %+v", list)
		}
		expectText(t, w.rollOut(t, newStage("UndoRollout", undoWeb())), nothingToUndo)
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 2 of 2")
		w.expectDump(t, before)
	})
}

// A resource that cannot be read must not count as new, because a rollback would then delete it.
func TestAutoRollback_KeepsResourceWhoseDiscoveryFailed(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		w.mustRollOut(t, deployVersion("1"))
		before := w.dump()
		w.failInSecondWave()
		rejectApply, recovered := w.intercept, new(atomic.Bool)
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member != "shop-00" {
				return rejectApply(member, op)
			}
			if op.GetApply() != nil {
				recovered.Store(true)
			}
			if !recovered.Load() && op.GetGet().GetName() == "settings" {
				return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
					Cause: linkv1.Failure_CAUSE_UNKNOWN_KIND, Message: "configMap", DiscoveryFailed: true}}}, "", nil
			}
			return nil, "", nil
		}
		expectText(t, w.rollOut(t, deployVersion("2")), "shop-00")
		w.expectDump(t, before)
	})
}

func TestAutoRollback_SkipsToleratedFailure(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback, w.specs[0].MaxFailures = true, 1
		w.mustRollOut(t, deployVersion("1"))
		w.failInSecondWave()
		w.mustRollOut(t, deployVersion("2"))
		w.runRollbacks(t, time.Minute)
		w.expect(t, webKey, "2 1 2", imageField)
	})
}

func TestRollBack_UndoesEveryKindOfChange(t *testing.T) {
	for name, commands := range map[string][]command{
		"apply":           {applyWeb("2")},
		"create":          {{"create -o json -f -", configMap("other", "1")}},
		"replace":         {{"replace -o json -f -", configMap("settings", "2")}},
		"recreate":        recreate("Deployment", "web", "2"),
		"patch":           {appendArg()},
		"scale":           {inNamespace("scale deployment/web --replicas=5")},
		"restart":         {inNamespace("rollout restart deployment/web")},
		"undo":            {undoWeb()},
		"delete":          {inNamespace("delete deployment/web")},
		"delete by label": {inNamespace("delete configmap -l !keep")},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployVersion("0"))
			w.mustRollOut(t, deployVersion("1"))
			before, desired := w.dump(), fmt.Sprint(w.desired)
			w.mustRollOut(t, deployStage(commands...))
			after := w.dump()
			expectText(t, w.rollBack(t, revert.RollbackOptions{DryRun: true}), "would roll back 3 of 3")
			w.expectDump(t, after)
			for range 2 {
				expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
				w.expectDump(t, before)
			}
			if got := fmt.Sprint(w.desired); got != desired || after == before {
				t.Errorf("the desired state is %s, want %s; the rollout changed something: %t", got, desired, after != before)
			}
		})
	}
}

func TestRollBack_KeepsNewerChanges(t *testing.T) {
	runWithFixture(t, "direct edits", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployVersion("1"))
		w.mustRollOut(t, deployVersion("2"))
		w.kubectl("shop-00", applyWeb("hotfix"))
		w.kubectl("shop-01", inNamespace("scale deployment/web --replicas=7"))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rollback incomplete: 2 of 3",
			"shop-00: did not roll back deployment web (it was changed after the rollout: template.image)",
			"configMap flags-v002 (deployment web was not rolled back and may need it)")
		w.expect(t, webKey, "hotfix 1 1", imageField)
		w.expect(t, webKey, "2 7 2", replicasField)
		w.expect(t, "configmap/n/flags-v002", "2 - -", dataField)
	})
	runWithFixture(t, "a later scale", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployVersion("1"))
		w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=5")))
		w.kubectl("shop-01", inNamespace("scale deployment/web --replicas=7"))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rollback incomplete: 2 of 3")
		w.expect(t, webKey, "2 7 2", replicasField)
	})
	runWithFixture(t, "a superseding rollout", func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		w.mustRollOut(t, deployStage(applyWeb("1")))
		older := w.start(t, deployStage(applyWeb(crashingImage)))
		w.mustRollOut(t, deployStage(applyWeb("3")))
		expectText(t, <-older, "superseded", "rollback incomplete: 0 of 1")
		w.runRollbacks(t, time.Minute)
		w.expect(t, webKey, "3 3 3", imageField)
	})
	runWithFixture(t, "an identical concurrent rollout", func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		shared := applyCommand(configMap("settings", "1"))
		failing := w.start(t, deployStage(shared, applyWeb(crashingImage)))
		w.mustRollOut(t, deployStage(shared, applyCommand(workload("Deployment", "api", "1"))))
		expectText(t, <-failing, "removed deployment web", "also deploys it")
		w.expect(t, settingsKey, "1 1 1", dataField)
	})
	runWithFixture(t, "a blue/green pipeline", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(versioned(workload("ReplicaSet", "web", "1"), "v001"))))
		green := deployStage(applyCommand(versioned(workload("ReplicaSet", "web", "2"), "v002")))
		w.mustRollOut(t, green)
		w.mustRollOut(t, newStage("Delete", inNamespace("delete replicaSet/web-v001")))
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: green.id}), "0 of 3",
			"roll back the later rollout")
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "restored replicaSet web-v001")
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: green.id}), "removed replicaSet web-v002")
	})
}

func TestRollBack_YieldsToNewerRollout(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.setBehavior("shop-02", crashingImage)
		result := make(chan string)
		go func() { result <- w.rollBack(t, revert.RollbackOptions{}) }()
		time.Sleep(10 * time.Second)
		newer := w.start(t, deployStage(applyWeb("3")))
		expectText(t, <-result, "the rollback was stopped: superseded by the newer rollout")
		w.setBehavior("shop-02", "")
		expectText(t, <-newer, "")
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestRollBack_ReportsWhatItLeaves(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, deployStage(applyCommand(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"new"}}`),
			applyCommand(workload("Job", "migrate", "1")), applyWeb("2")))
		w.setBehavior("shop-00", crashingImage)
		w.setConnected("shop-01", false)
		w.freeze("shop-02")
		w.withLock(func() { w.changedAccounts, w.failingAccounts = 10, 10 })
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rollback incomplete: 1 of 3 changed clusters restored, 1 not healthy",
			"shop-00: restored, but not healthy after 1m0s: deployment web", "kept namespace new (it can hold data)",
			"kept job migrate", "shop-01: not restored (the agent is not connected)",
			"shop-02: not restored (the account is frozen)")
		w.expect(t, webKey, "1 2 2", imageField)
		w.setBehavior("shop-00", "")
		w.setConnected("shop-01", true)
		w.withLock(func() { clear(w.frozen) })
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3 changed clusters, 6 resources kept:")
		w.expect(t, webKey, "1 1 1", imageField)
		w.expect(t, "job/n/migrate", "1 1 1", imageField)
	})
}

func TestRollBack_DecidesAgainAfterConflict(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, deployStage(applyWeb("2")))
		var raced sync.Map
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetPatch() == nil {
				return nil, "", nil
			}
			if _, again := raced.LoadOrStore(member, true); again {
				return nil, "", nil
			}
			if member == "shop-01" { // In the other members, only the status has changed.
				w.kubectl(member, applyWeb("hotfix"))
			}
			// The conflict of a server-side apply has no reason.
			reason := map[string]string{"shop-00": "Conflict", "shop-01": "Conflict"}[member]
			return serverError(reason, "the object has been modified"), "", nil
		}
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "2 of 3", "shop-01: did not roll back deployment web")
		w.expect(t, webKey, "1 hotfix 1", imageField)
	})
}

func TestRollBack_DoesNotQuoteSecrets(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		for _, value := range []string{"1", "2"} {
			w.mustRollOut(t, deployStage(applyCommand(strings.Replace(configMap("login", value), "ConfigMap", "Secret",
				1))))
		}
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetPatch() != nil {
				return serverError("Invalid", "invalid value "+secretValue), "", nil
			}
			return nil, "", nil
		}
		if message := w.rollBack(t, revert.RollbackOptions{}); !strings.Contains(message,
			"did not roll back secret login") ||
			strings.Contains(message, secretValue) {
			t.Errorf("got %q", message)
		}
	})
}

func TestRollBack_PreventsUndoToRolledBackVersion(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, deployStage(applyWeb("2")))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
		expectText(t, w.rollOut(t, newStage("UndoRollout", undoWeb())), nothingToUndo)
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestAutoRollback_RetryAppliesPatchOnce(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.setBehavior("shop-01", crashingImage)
		expectText(t, w.rollOut(t, newStage("Patch", appendArg())), "rolled back 2 of 2")
		w.setBehavior("shop-01", "")
		w.mustRollOut(t, newStage("Patch", appendArg()))
		w.expect(t, webKey, "[a x] [a x] [a x]", argsField)
	})
}

func TestRollBack_RejectsMissingState(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		if _, err := w.groups().Reverter.RollBack(t.Context(), allVisible, "shops",
			revert.RollbackOptions{}); !errors.Is(err, journal.ErrNoRollout) {
			t.Errorf("got %v, want ErrNoRollout", err)
		}
		first, second := deployStage(applyWeb("1")), deployStage(applyWeb("2"))
		w.mustRollOut(t, first)
		w.mustRollOut(t, second)
		delete(w.previous, store.PreviousState{RolloutID: first.id}.SecretName())
		delete(w.previous, store.PreviousState{RolloutID: second.id, Account: "shop-01"}.SecretName())
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: first.id}), "has expired", "nothing was changed")
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "shop-01: the previous state was not stored", "nothing was changed")
		w.expect(t, webKey, "2 2 2", imageField)
		expectText(t, w.rollBack(t, revert.RollbackOptions{AllowPartial: true}), "2 of 3")
		w.expect(t, webKey, "1 2 1", imageField)
	})
}

func TestRollout_RequiresPreviousStateOnlyWithAutoRollback(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-02" && op.GetGet() != nil {
				return serverError("Forbidden", "cannot get services"), "", nil
			}
			return nil, "", nil
		}
		w.specs[0].AutoRollback, w.specs[0].ReadinessTimeout = true, 0
		create := command{"create -o json -f -", `{"apiVersion":"v1","kind":"Service","metadata":{"name":"web"}}`}
		expectText(t, w.rollOut(t, deployStage(create)), "nothing was changed", "shop-02: cannot store the previous state")
		w.specs[0].AutoRollback = false
		w.mustRollOut(t, deployStage(create))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "shop-02: the previous state was not stored")
	})
}

// The bridge crashes after each of its calls in turn. Either the plugin calls another bridge, or Clouddriver has died
// too, and another bridge finds the rollout by itself.
func TestAutoRollback_SurvivesCrashAtEveryCall(t *testing.T) {
	for _, pluginSurvives := range []bool{true, false} {
		for call, crashed := 1, true; crashed && !t.Failed(); call++ {
			withFixture(t, func(t *testing.T, w *fixture) {
				w.specs[0].AutoRollback = true
				w.kubectl("*", applyCommand(configMap("settings", "1")), applyWeb("1"))
				before := w.dump()
				w.failInSecondWave()
				bridge, ctx := w.newCrashableBridge(t)
				bridge.crashAfter = call
				s := deployVersion("2")
				_, _ = s.call(ctx, bridge.groups()) // The call fails if the bridge crashes.
				if crashed = bridge.dead; pluginSurvives {
					expectText(t, w.rollOut(t, s), "rolled back 2 of 2")
				} else {
					w.runRollbacks(t, supervise.AbandonedRolloutTimeout+2*supervise.CleanupInterval)
				}
				if w.expectDump(t, before); t.Failed() {
					t.Errorf("crash after call %d; the plugin survives: %t", call, pluginSurvives)
				}
			})
		}
	}
}
