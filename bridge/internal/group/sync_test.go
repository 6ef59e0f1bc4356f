package group

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// applyConfigMapOp returns an operation that applies a ConfigMap.
func applyConfigMapOp(name, value string) *linkv1.Operation {
	return applyCommand(configMap(name, value)).op()
}

// sync syncs all members. w.changed then has only the changes of the sync.
func (w *fixture) sync(t *testing.T) syncer.Result {
	t.Helper()
	w.withLock(func() { w.changed = nil })
	result, err := w.groups().Syncer.Sync(t.Context(), allVisible, syncer.Request{Group: "shops"})
	must.NoError(t, err)
	return result
}

// expectIdleSync checks that a sync changes nothing and reports the given objects as outdated.
func (w *fixture) expectIdleSync(t *testing.T, outdated ...string) {
	t.Helper()
	if result := w.sync(t); len(w.changed) > 0 || !slices.Equal(result.OutdatedKeys, outdated) || result.Error != "" {
		t.Errorf("changed %v and got %+v, want no change and the outdated %v", w.changed, result, outdated)
	}
}

func TestSync_RestoresDesiredState(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		for _, c := range []command{
			applyWeb("1"), applyCommand(configMap("b", "1")), applyCommand(configMap("c", "1")),
			applyCommand(configMap("d", "1")), inNamespace("scale deployment/web --replicas=4"),
			inNamespace("delete configMap/c"),
			inNamespace(`patch configMap d --type json --patch [{"op":"remove","path":"/metadata/uid"}]`),
		} {
			_, problem := w.run(t, c.op(), true)
			expectText(t, problem, "")
		}
		w.deployWithout(t, "shop-00", applyCommand(configMap("b", "2")))
		w.kubectl("shop-01", inNamespace("delete deployment/web"))
		w.setConnected("shop-02", false)
		w.changed, w.specs[0].SkipDisconnected = nil, true
		want := syncer.Result{ObjectCount: 3, OutdatedKeys: []string{"configmap/n/d"}, Accounts: []syncer.AccountResult{
			{Account: "shop-00", OutOfSyncObjects: []syncer.OutOfSyncObject{{Key: "configmap/n/b", Differs: true}}},
			{Account: "shop-01", OutOfSyncObjects: []syncer.OutOfSyncObject{{Key: webKey, Missing: true}}},
			{Account: "shop-02", OutOfSyncObjects: []syncer.OutOfSyncObject{{Key: webKey,
				ProblemCode: reasoncode.Disconnected, Problem: "its agent is not connected"}}},
		}}
		// Only the disconnected member is not known to have the patch.
		want.Accounts[2].OutOfSyncObjects = append(want.Accounts[2].OutOfSyncObjects, syncer.OutOfSyncObject{
			Key: "configmap/n/d", ProblemCode: reasoncode.Outdated, Problem: "skipped: its stored state is outdated"})
		for _, dryRun := range []bool{true, false} {
			result, err := w.groups().Syncer.Sync(t.Context(), allVisible,
				syncer.Request{Group: "shops", DryRun: dryRun})
			expectText(t, result.OutdatedCauses["configmap/n/d"], ") changed it without a manifest")
			want.OutdatedCauses = map[string]string{"configmap/n/d": result.OutdatedCauses["configmap/n/d"]}
			if diff := cmp.Diff(want, result); diff != "" || err != nil || dryRun && len(w.changed) > 0 {
				t.Errorf("dry run %t: changed %v, %v: %s", dryRun, w.changed, err, diff)
			}
		}
		if want := []string{"shop-00", "shop-01", "shop-01"}; !slices.Equal(w.changed, want) { // The last one scales.
			t.Errorf("changed %v, want %v", w.changed, want)
		}
		w.expect(t, webKey, "4 4 4", replicasField)
		w.expect(t, "configmap/n/b", "2 2 2", dataField)
		result, err := w.groups().Syncer.Sync(t.Context(), allVisible,
			syncer.Request{Group: "shops", Accounts: []string{"shop-01"}, DryRun: true})
		if len(result.Accounts) != 1 || err != nil {
			t.Errorf("%+v, %v", result, err)
		}
		for _, c := range []struct {
			group, account string
			want           error
		}{{"x", "shop-01", registry.ErrNoGroup}, {"shops", "x", registry.ErrNoMember}} {
			if _, err := w.groups().Syncer.Sync(t.Context(), allVisible,
				syncer.Request{Group: c.group, Accounts: []string{c.account}, DryRun: true}); !errors.Is(err, c.want) {
				t.Error(err)
			}
		}
	})
}

func TestSync_SkipsObjectOfStoppedRollout(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		expectText(t, w.rollOut(t, deployStage(applyWeb(crashingImage))), "stopped in wave 1")
		w.addMember()
		w.expectIdleSync(t, webKey)
	})
}

func TestSync_NeverRollsBackAfterFailedDesiredStateWrite(t *testing.T) {
	for name, c := range map[string]struct {
		outage   time.Duration
		outdated []string
	}{"the write is retried": {30 * time.Second, nil}, "the write is lost": {time.Hour, []string{webKey}}} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if op.GetApply() != nil {
					w.failQueries(c.outage, rejectQuery, "Put")
				}
				return nil, "", nil
			}
			w.mustRollOut(t, deployStage(applyWeb("2")))
			w.failQueries(0, noFault)
			w.expectIdleSync(t, c.outdated...)
			w.expect(t, webKey, "2 2 2", imageField)
		})
	}
}

func TestSync_NeverRerunsJobsOrPods(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(workload("Job", "migrate", "1")),
			applyCommand(workload("Pod", "check", "1"))))
		w.kubectl("shop-01", inNamespace("delete job/migrate"), inNamespace("delete pod/check"))
		w.expectIdleSync(t)
	})
}

func TestSync_DoesNotRestoreObjectDeletedBySelector(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		labeled := applyCommand(strings.Replace(configMap("a", "1"), `"name"`, `"labels":{"app":"a"},"name"`, 1))
		w.mustRollOut(t, deployStage(labeled))
		w.mustRollOut(t, newStage("Delete", inNamespace("delete configMap -l app=a")))
		w.kubectl("shop-00", labeled) // Even a member that still has it is no reason to restore it.
		w.expectIdleSync(t)
	})
}

// deployAndAddTwoMembers deploys web and then adds shop-03 and shop-04.
func (w *fixture) deployAndAddTwoMembers(t *testing.T) {
	t.Helper()
	w.mustRollOut(t, deployStage(applyWeb("1")))
	w.addMember()
	w.addMember()
}

func TestSync_RunsPreflightOnAllMembersFirst(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployAndAddTwoMembers(t)
		w.rejectDryRuns("shop-04")
		expectText(t, w.sync(t).Error, "nothing was changed", "shop-04: ", "exceeded quota")
		w.expect(t, webKey, "1 1 1 - -", imageField)
	})
}

func TestSync_StopsAtUnhealthyWave(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployAndAddTwoMembers(t)
		w.setBehavior("shop-03", crashingImage)
		result := w.sync(t)
		expectText(t, result.Error, "stopped in wave 1 of 2")
		expectText(t, result.Accounts[3].OutOfSyncObjects[0].Problem, "0 of 2 pods are ready")
		expectText(t, result.Accounts[4].OutOfSyncObjects[0].Problem, "not started")
		w.expect(t, webKey, "1 1 1 1 -", imageField)
	})
}

func TestSync_RespectsFreezeAndCircuitBreaker(t *testing.T) {
	for want, block := range map[string]func(*fixture){
		"the group is frozen":                    func(w *fixture) { w.freeze("shops") },
		"account shop-04 is frozen":              func(w *fixture) { w.freeze("shop-04") },
		"the circuit breaker for groups is open": func(w *fixture) { w.changedAccounts, w.failingAccounts = 10, 10 },
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			w.deployAndAddTwoMembers(t)
			block(w)
			expectText(t, w.sync(t).Error, want)
			w.expect(t, webKey, "1 1 1 - -", imageField)
		})
	}
}

func TestSync_YieldsToNewerDeploy(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployAndAddTwoMembers(t)
		w.setBehavior("shop-03", crashingImage)
		synced := make(chan syncer.Result, 1)
		go func() {
			result, _ := w.groups().Syncer.Sync(t.Context(), allVisible, syncer.Request{Group: "shops"})
			synced <- result
		}()
		time.Sleep(10 * time.Second)
		deployed := w.start(t, deployStage(applyWeb("2")))
		w.setBehavior("shop-03", "")
		expectText(t, (<-synced).Error, "superseded")
		expectText(t, <-deployed, "")
		w.expect(t, webKey, "2 2 2 2 2", imageField)
	})
}

func TestSync_SendsCallerWithEveryOperation(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=4")))
		w.addMember()
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetCaller().GetUser() != "grace" {
				t.Errorf("an operation has the wrong caller: %s", op)
			}
			return nil, "", nil
		}
		_, err := w.groups().Syncer.Sync(call.WithCaller(t.Context(), call.Caller{User: "grace"}), allVisible,
			syncer.Request{Group: "shops"})
		must.NoError(t, err)
		w.expect(t, webKey, "4 4 4 4", replicasField)
	})
}
