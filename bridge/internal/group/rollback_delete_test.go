package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file tests that a rollback deletes only what the rollout created. The tests act as the canary's controllers.

const (
	canaryMember  = "shop-00"
	replicaSetKey = "replicaset/n/web-h"
	webPodKey     = "pod/n/web-h-1"
)

// addObject creates an object in the canary, and returns its key. owner is a key, or "".
func (w *fixture) addObject(kind, name, owner string) string {
	key := objectKey(kind, "n", name)
	w.withLock(func() {
		w.clusters[canaryMember].store(key, fromJSON(fmt.Sprintf(`{"kind":%q,"metadata":{"name":%q,"namespace":"n",`+
			`"generateName":%q,"labels":{"pod-template-hash":"h"}}}`, kind, name, name[:strings.LastIndex(name, "-")+1])))
	})
	if owner != "" {
		w.addOwner(key, owner)
	}
	return key
}

func (w *fixture) addOwner(key, ownerKey string) {
	w.withLock(func() {
		objects := w.clusters[canaryMember].objects
		metadata, owner := objects[key].NestedObject("metadata"), objects[ownerKey]
		owners, _ := metadata["ownerReferences"].([]any)
		metadata["ownerReferences"] = append(owners, map[string]any{"kind": owner["kind"], "name": owner.Ref().Name,
			"uid": owner.NestedObject("metadata")["uid"]})
	})
}

// deployWithPod creates the Deployment with a rollout, and gives it a ReplicaSet and a pod in the same second.
func (w *fixture) deployWithPod(t *testing.T) {
	t.Helper()
	w.mustRollOut(t, deployStage(applyWeb("1")))
	w.addObject("Pod", "web-h-1", w.addObject("ReplicaSet", "web-h", webKey))
	w.copyCreationTime(webKey, replicaSetKey, webPodKey)
}

func (w *fixture) copyCreationTime(from string, keys ...string) {
	const field = "creationTimestamp"
	objects := w.clusters[canaryMember].objects
	for _, key := range keys {
		objects[key].NestedObject("metadata")[field] = objects[from].NestedObject("metadata")[field]
	}
}

func (w *fixture) expectCanaryObjects(t *testing.T, want ...string) {
	t.Helper()
	slices.Sort(want)
	if got := slices.Sorted(maps.Keys(w.clusters[canaryMember].objects)); !slices.Equal(got, want) {
		t.Errorf("the canary has %v, want %v", got, want)
	}
}

// interceptCanary calls fn before each operation in the canary. An outcome replaces the operation, and comes with the
// output of an empty list.
func (w *fixture) interceptCanary(fn func(op *linkv1.Operation) *linkv1.Outcome) {
	w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if member != canaryMember {
			return nil, "", nil
		}
		return fn(op), `{"items":[]}`, nil
	}
}

func (w *fixture) failLists(kind string, outcome *linkv1.Outcome) {
	w.interceptCanary(func(op *linkv1.Operation) *linkv1.Outcome {
		if slices.Contains(op.GetList().GetKinds(), kind) {
			return outcome
		}
		return nil
	})
}

func (w *fixture) forbidDeletes(kind string) {
	w.interceptCanary(func(op *linkv1.Operation) *linkv1.Outcome {
		if op.GetDelete().GetKind() == kind || op.GetRehearsal().GetOperation().GetDelete().GetKind() == kind {
			return serverError("Forbidden", "denied")
		}
		return nil
	})
}

// beforeDelete calls fn just before the first delete of an object in the canary.
func (w *fixture) beforeDelete(name string, fn func()) {
	called := false
	w.interceptCanary(func(op *linkv1.Operation) *linkv1.Outcome {
		if op.GetDelete().GetName() == name && !called {
			called = true
			fn()
		}
		return nil
	})
}

func undiscoveredKind() *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE,
		Failures: []*linkv1.Failure{{Cause: linkv1.Failure_CAUSE_UNKNOWN_KIND}}}
}

func TestRollBack_ListsEveryDeletion(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployWithPod(t)
		for _, dryRun := range []bool{true, false} {
			w.expectCanaryObjects(t, webKey, replicaSetKey, webPodKey)
			status, err := w.groups().Reverter.RollBack(t.Context(), allVisible, "shops",
				revert.RollbackOptions{DryRun: dryRun})
			must.NoError(t, err)
			results := ""
			for _, o := range status.Rollback.Members[0].Objects {
				results += fmt.Sprintf("%s %s;", o.State, o.Ref)
			}
			expectText(t, results, "removed replicaSet web-h;removed pod web-h-1;removed deployment web;")
			expectText(t, status.Rollback.Message(), "removed deployment web, 2 dependents")
		}
		w.expectCanaryObjects(t)
	})
}

func TestRollBack_KeepsWorkloadWithForeignDependent(t *testing.T) {
	expectKept := func(t *testing.T, w *fixture, reason string, others ...string) {
		t.Helper()
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rollback incomplete: 2 of 3", "1 resource kept",
			"kept deployment web (", reason)
		w.expectCanaryObjects(t, append(others, webKey, replicaSetKey, webPodKey)...)
	}
	runWithFixture(t, "older within the same second", func(t *testing.T, w *fixture) {
		pod := w.addObject("Pod", "web-h-0", "")
		w.deployWithPod(t)
		w.copyCreationTime(webKey, pod)
		w.addOwner(pod, replicaSetKey)
		expectKept(t, w, "pod web-h-0 depends on it and existed before the rollout", pod)
	})
	runWithFixture(t, "no stored list", func(t *testing.T, w *fixture) {
		w.failLists("pod", serverError("Forbidden", "denied"))
		w.deployWithPod(t)
		w.intercept = nil
		expectKept(t, w, "may have existed before the rollout")
	})
	runWithFixture(t, "newer", func(t *testing.T, w *fixture) {
		w.deployWithPod(t)
		expectKept(t, w, "was not created by the rollout", w.addObject("Pod", "debug", replicaSetKey))
	})
	runWithFixture(t, "shared", func(t *testing.T, w *fixture) {
		w.deployWithPod(t)
		w.addOwner(webPodKey, w.addObject("ConfigMap", "settings", ""))
		expectKept(t, w, "has another owner", settingsKey)
	})
	runWithFixture(t, "finalizer", func(t *testing.T, w *fixture) {
		w.deployWithPod(t)
		w.clusters[canaryMember].objects[webPodKey].NestedObject("metadata")["finalizers"] = []any{"example.com/disk"}
		expectKept(t, w, "has finalizers")
	})
}

func TestRollBack_KeepsUnverifiedResourceUntilRetry(t *testing.T) {
	for name, breakCheck := range map[string]func(*fixture){
		"denied list":      func(w *fixture) { w.failLists("pod", serverError("Forbidden", "denied")) },
		"partial list":     func(w *fixture) { w.failLists("pod", serverError("Expired", "the token is too old")) },
		"failed discovery": func(w *fixture) { w.failLists("replicaSet", undiscoveredKind()) },
		"denied delete":    func(w *fixture) { w.forbidDeletes("Pod") },
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.deployWithPod(t)
			breakCheck(w)
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rollback incomplete: 2 of 3",
				"shop-00: kept deployment web (")
			w.expectCanaryObjects(t, webKey, replicaSetKey, webPodKey)
			w.intercept = nil
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3 changed clusters:")
			w.expectCanaryObjects(t)
		})
	}
	runWithFixture(t, "unknown users", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(configMap("settings", "1"))))
		w.failLists("cronJob", serverError("Forbidden", "denied"))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "incomplete", "cannot check whether a cronJob uses it")
		w.expectCanaryObjects(t, settingsKey)
	})
}

func TestRollBack_HandlesChangesAfterCheck(t *testing.T) {
	runWithFixture(t, "adoption and a new pod", func(t *testing.T, w *fixture) {
		pod, claim := w.addObject("Pod", "web-h-0", ""), w.addObject("PersistentVolumeClaim", "data", "")
		w.deployWithPod(t)
		w.beforeDelete("web-h", func() {
			w.addOwner(pod, replicaSetKey)
			w.addOwner(claim, webPodKey)
			w.addObject("Pod", "web-h-2", replicaSetKey)
		})
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "removed deployment web, 3 dependents")
		w.expectCanaryObjects(t, pod, claim)
	})
	runWithFixture(t, "recreation", func(t *testing.T, w *fixture) {
		w.deployWithPod(t)
		w.beforeDelete("web", func() { w.kubectl(canaryMember, recreate("Deployment", "web", "1")...) })
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "shop-00: did not roll back deployment web")
		w.expectCanaryObjects(t, webKey)
	})
	runWithFixture(t, "orphaning by a user", func(t *testing.T, w *fixture) {
		w.deployWithPod(t)
		w.kubectl(canaryMember, inNamespace("delete deployment/web --cascade=orphan"))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "kept replicaSet web-h")
		w.expectCanaryObjects(t, replicaSetKey, webPodKey)
	})
}

func TestRollBack_RetriesFailedDeleteOfDependent(t *testing.T) {
	failAndRetry := func(t *testing.T, w *fixture) {
		w.interceptCanary(func(op *linkv1.Operation) *linkv1.Outcome {
			return map[string]*linkv1.Outcome{"Pod": serverError("InternalError", "timeout")}[op.GetDelete().GetKind()]
		})
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "incomplete", "its pod dependents may remain")
		w.intercept = nil
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
	}
	runWithFixture(t, "created", func(t *testing.T, w *fixture) {
		w.deployWithPod(t)
		failAndRetry(t, w)
		w.expectCanaryObjects(t)
	})
	runWithAutoRollback(t, "recreated", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(recreate("Deployment", "web", "2")...))
		w.addObject("Pod", "web-h-1", w.addObject("ReplicaSet", "web-h", webKey))
		time.Sleep(time.Minute)
		failAndRetry(t, w)
		w.expectCanaryObjects(t, webKey)
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestRollBack_DeletesDependentsAfterCrashAtEveryCall(t *testing.T) {
	for call, crashed := 1, true; crashed && !t.Failed(); call++ {
		withFixture(t, func(t *testing.T, w *fixture) {
			older := w.addObject("Pod", "web-h-0", "")
			w.deployWithPod(t)
			bridge, ctx := w.newCrashableBridge(t)
			bridge.crashAfter = call
			// The call fails if the bridge crashes.
			_, _ = bridge.groups().Reverter.RollBack(ctx, allVisible, "shops", revert.RollbackOptions{})
			w.runRollbacks(t, 10*time.Minute)
			w.withLock(func() { crashed = bridge.dead })
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
			w.expectCanaryObjects(t, older)
		})
	}
}

func TestRollBack_RequiresEvidenceOfCreation(t *testing.T) {
	settings := applyCommand(configMap("settings", "1"))
	runWithFixture(t, "created between the read and the apply", func(t *testing.T, w *fixture) {
		w.interceptCanary(func(op *linkv1.Operation) *linkv1.Outcome {
			if op.GetApply() != nil {
				w.kubectl(canaryMember, settings)
			}
			return nil
		})
		w.mustRollOut(t, deployStage(settings))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "incomplete", "someone else created it")
		w.expect(t, settingsKey, "1 - -", dataField)
	})
	runWithFixture(t, "reported as absent by an old agent", func(t *testing.T, w *fixture) {
		w.kubectl(canaryMember, settings)
		time.Sleep(time.Minute)
		for _, c := range w.clusters {
			c.omitsCreatedCount = true
		}
		applied := false
		w.interceptCanary(func(op *linkv1.Operation) *linkv1.Outcome {
			if applied = applied || op.GetApply() != nil; !applied && op.GetGet() != nil {
				return undiscoveredKind()
			}
			return nil
		})
		w.mustRollOut(t, deployStage(settings))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rollback incomplete: 2 of 3",
			"kept configMap settings (its creation time is outside")
		w.expect(t, settingsKey, "1 - -", dataField)
	})
	runWithFixture(t, "created after a lost apply", func(t *testing.T, w *fixture) {
		w.interceptCanary(func(op *linkv1.Operation) *linkv1.Outcome {
			if op.GetApply() != nil {
				return &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN}
			}
			return nil
		})
		expectText(t, w.rollOut(t, deployStage(settings)), "rollout stopped")
		time.Sleep(time.Minute)
		w.kubectl(canaryMember, settings)
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "kept configMap settings (its creation time is outside")
		w.expectCanaryObjects(t, settingsKey)
	})
}

func TestRollBack_KeepsResourceWithUnknownEffects(t *testing.T) {
	const metadata = `"metadata":{"name":"web","namespace":"n"`
	for reason, manifest := range map[string]string{
		"deleting this kind": `{"apiVersion":"example.com/v1","kind":"Service",` + metadata + `}}`,
		"its finalizers":     `{"apiVersion":"v1","kind":"ConfigMap",` + metadata + `,"finalizers":["example.com/a"]}}`,
		"its volume claims":  `{"apiVersion":"v1","kind":"Pod",` + metadata + `},"spec":{"volumes":[{"ephemeral":{}}]}}`,
		"Endpoints web":      `{"apiVersion":"v1","kind":"Service",` + metadata + `}}`,
	} {
		runWithFixture(t, reason, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyCommand(manifest)))
			endpoints := w.addObject("Endpoints", "web", "")
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "kept", reason)
			w.expectCanaryObjects(t, endpoints, fromJSON(manifest).Ref().Key())
		})
	}
}

func TestRollBack_ReportsDependentsThatStay(t *testing.T) {
	for owner, kind := range map[string]string{"CronJob": "Job", "StatefulSet": "ControllerRevision"} {
		runWithFixture(t, kind, func(t *testing.T, w *fixture) {
			w.specs[0].ReadinessTimeout = 0
			w.mustRollOut(t, deployStage(applyCommand(workload(owner, "web", "1"))))
			key := w.addObject(kind, "web-1", objectKey(owner, "n", "web"))
			w.forbidDeletes("ControllerRevision")
			for _, dryRun := range []bool{true, false} {
				expectText(t, w.rollBack(t, revert.RollbackOptions{DryRun: dryRun}), "back 3 of 3",
					"kept "+kube.NormalizeKind(kind)+" web-1")
			}
			w.expectCanaryObjects(t, key)
		})
	}
}

func TestRollBack_DoesNotRestoreDeletedOwner(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.addObject("ConfigMap", "settings", w.addObject("Secret", "owner", ""))
		w.mustRollOut(t, deployStage(applyCommand(configMap("settings", "2"))))
		w.kubectl(canaryMember, inNamespace("delete secret/owner"))
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "its previous owner, secret owner, was deleted")
		w.expect(t, settingsKey, "2 - -", dataField)
	})
}
