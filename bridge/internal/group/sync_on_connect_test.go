package group

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// syncAutomatically sets syncOnConnect, and runs three new bridges for a time. w.changed then has only their changes.
func (w *fixture) syncAutomatically(t *testing.T, d time.Duration) {
	w.withLock(func() { w.specs[0].SyncOnConnect, w.changed = true, nil })
	ctx, cancel := context.WithTimeout(t.Context(), d+time.Second)
	defer cancel()
	var bridges sync.WaitGroup
	for range 3 {
		bridges.Go(func() { _ = w.groups().AutoSyncer.Run(ctx) })
	}
	bridges.Wait()
}

func (w *fixture) expectAuditCount(t *testing.T, want int) {
	t.Helper()
	if len(w.audit) != want {
		t.Fatalf("got the audit entries %+v, want %d", w.audit, want)
	}
}

func TestSyncOnConnect_RunsOnceOnOneBridge(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.addMember()
		must.NoError(t, w.groups().AutoSyncer.Run(must.Context(t, time.Minute)))
		w.expectBehind(t, "- Behind - Behind")
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetApply() != nil && op.GetCaller().GetUser() != "ada" {
				t.Errorf("the agent would impersonate %q instead of the deployer", op.GetCaller().GetUser())
			}
			return nil, "", nil
		}
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "2 2 2 2", imageField)
		w.expectBehind(t, "- - - -")
		w.expectAuditCount(t, 1)
		r := w.newestRollout(t)
		if r.User != journal.AutoSyncActor || r.ID != w.audit[0].RolloutID || len(w.changed) != 2 {
			t.Errorf("changed %v in %+v, audited as %+v", w.changed, r, w.audit)
		}
		_, err := w.groups().Reverter.RollBack(t.Context(), allVisible, "shops", revert.RollbackOptions{})
		expectText(t, fmt.Sprint(err), "automatic sync "+r.ID)
	})
}

func TestSyncOnConnect_WaitsAndThenRuns(t *testing.T) {
	for name, block := range map[string]func(*testing.T, *fixture){
		"agent":           func(_ *testing.T, w *fixture) { w.clusters["shop-01"].process = "" },
		"group freeze":    func(_ *testing.T, w *fixture) { w.freeze("shops") },
		"member freeze":   func(_ *testing.T, w *fixture) { w.freeze("shop-01") },
		"circuit breaker": func(_ *testing.T, w *fixture) { w.changedAccounts, w.failingAccounts = 10, 10 },
		"rollout": func(t *testing.T, w *fixture) {
			w.start(t, deployStage(applyCommand(workload("Deployment", "other", crashingImage))))
		},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.leaveBehind(t)
			block(t, w)
			w.syncAutomatically(t, 40*time.Second)
			w.expectAuditCount(t, 0)
			w.withLock(func() { w.frozen, w.failingAccounts, w.clusters["shop-01"].process = nil, 0, "2" })
			w.syncAutomatically(t, 2*time.Minute)
			w.expect(t, webKey, "2 2 2", imageField)
		})
	}
}

func TestSyncOnConnect_ResumesAfterFreezeDuringPreflight(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployWithout(t, "shop-02", applyWeb("1"))
		w.duringDryRun(func() { w.frozen["shops"] = "frozen" })
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - Frozen", "starts when the freeze ends")
		w.frozen, w.intercept = nil, nil
		w.syncAutomatically(t, time.Minute)
		w.expectBehind(t, "- - -")
	})
}

func TestSyncOnConnect_ContinuesAfterShutdown(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.addMember()
		w.specs[0].SyncOnConnect, w.specs[0].CanarySoak = true, time.Minute
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(30*time.Second, cancel)
		must.NoError(t, w.groups().AutoSyncer.Run(ctx))
		w.expect(t, webKey, "2 2 2 -", imageField)
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "2 2 2 2", imageField)
		w.expectBehind(t, "- - - -")
	})
}

func TestSyncOnConnect_KeepsManualChanges(t *testing.T) {
	for _, c := range []struct {
		name, manager, want, code string
		change                    command
	}{
		{"delete", "", "2 - 2", "Missing", inNamespace("delete deployment/web")},
		{"edit", "kubectl-edit", "2 fix 2", "ConcurrentChange", applyWeb("fix")},
		{"apply", "kubectl-client-side-apply", "2 fix 2", "ConcurrentChange", applyWeb("fix")},
	} {
		runWithFixture(t, c.name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1"), applyCommand(configMap("a", "1"))))
			w.kubectl("shop-01", c.change, inNamespace("delete configMap/a"))
			if c.manager != "" {
				w.setImageManager("shop-01", c.manager, time.Now())
			}
			time.Sleep(time.Minute)
			w.deployWithout(t, "shop-01", applyWeb("2"))
			w.syncAutomatically(t, time.Hour)
			w.expect(t, webKey, c.want, imageField)
			w.expect(t, "configmap/n/a", "1 - 1", dataField)
			w.expectBehind(t, "- "+c.code+" -")
			w.expectAuditCount(t, 1)
			w.sync(t)
			w.expect(t, webKey, strings.Replace(c.want, "-", "2", 1), imageField)
		})
	}
}

func TestSyncOnConnect_TellsManualApplyFromDeployWithoutJournal(t *testing.T) {
	for image, want := range map[string]string{"": "4 4 4", "fix": "4 fix 4"} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			const manager = "kubectl-client-side-apply"
			w.leaveBehind(t)
			time.Sleep(time.Hour)
			w.sync(t)
			w.setImageManager("shop-01", manager, time.Now())
			if time.Sleep(time.Hour); image != "" {
				w.kubectl("shop-01", applyWeb(image))
				w.setImageManager("shop-01", manager, time.Now())
			}
			time.Sleep(time.Hour)
			w.deployWithout(t, "shop-01", applyWeb("3"))
			w.deployWithout(t, "shop-01", applyWeb("4"))
			clear(w.journal)
			w.syncAutomatically(t, time.Hour)
			w.expect(t, webKey, want, imageField)
		})
	}
}

func TestSyncOnConnect_StartsNoVersionNextToAnEarlierOne(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		version := func(suffix string) command {
			return applyCommand(versioned(workload("ReplicaSet", "web", suffix), suffix))
		}
		disable := func() *stage {
			return newStage("Disable", inNamespace(`patch replicaSet web-v000 --type merge --patch `+
				`{"metadata":{"labels":{"traffic":"off"}}}`))
		}
		w.mustRollOut(t, deployStage(version("v000")))
		time.Sleep(time.Minute)
		w.deployWithout(t, "shop-01", version("v001"))
		w.rollOutWithout(t, "shop-01", disable())
		w.addMember()
		w.syncAutomatically(t, time.Hour)
		w.expectAuditCount(t, 1)
		w.sync(t)
		w.expect(t, "replicaset/n/web-v001", "v001 - v001 v001", imageField)
		w.expectBehind(t, "- VersionConflict - -", "deploy the version that you want")
		w.specs[0].Except = []string{"shop-03"}
		w.mustRollOut(t, deployStage(version("v002")))
		w.mustRollOut(t, disable())
		w.expectBehind(t, "- - - -")
	})
}

func TestSyncOnConnect_DoesNotRepeatFailure(t *testing.T) {
	runWithFixture(t, "of its canary", func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.addMember()
		w.setBehavior("shop-01", crashingImage)
		w.syncAutomatically(t, time.Hour)
		w.setBehavior("shop-01", "")
		w.edit("shop-01", (*fakeCluster).restartAgent)
		w.syncAutomatically(t, time.Hour)
		w.expectAuditCount(t, 1)
		w.expectBehind(t, "- NotReady - NotStarted", "--rollout "+w.audit[0].RolloutID)
		w.deployWithout(t, "shop-01", applyWeb("3"))
		w.syncAutomatically(t, time.Minute)
		w.expectBehind(t, "- - - -")
	})
	runWithFixture(t, "of one dry run", func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.addMember()
		w.rejectDryRuns("shop-03")
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - - Forbidden")
		w.expectAuditCount(t, 2)
	})
	runWithFixture(t, "of the deploy", func(t *testing.T, w *fixture) {
		w.specs[0].MaxFailures = 1
		w.setBehavior("shop-02", crashingImage)
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - NotReady")
		w.expectAuditCount(t, 0)
		w.sync(t)
		w.expectBehind(t, "- - NotReady")
		w.setBehavior("shop-02", "")
		w.sync(t)
		w.expectBehind(t, "- - -")
	})
	runWithFixture(t, "of an agent that keeps disconnecting", func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.setConnected("shop-01", false)
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- Interrupted -")
		w.expectAuditCount(t, 5)
	})
}

func TestSyncOnConnect_ConvergesAfterCrash(t *testing.T) {
	for calls, hasCrashed := 1, true; hasCrashed; calls++ {
		runWithFixture(t, fmt.Sprint(calls), func(t *testing.T, w *fixture) {
			w.leaveBehind(t)
			w.specs[0].SyncOnConnect, w.changed = true, nil
			b, ctx := w.newCrashableBridge(t)
			b.crashAfter = calls
			defer time.AfterFunc(15*time.Second, b.cancel).Stop()
			must.NoError(t, b.groups().AutoSyncer.Run(ctx))
			before := len(w.changed)
			hasCrashed = b.dead
			time.Sleep(time.Hour)
			must.NoError(t, w.groups().Supervisor.CleanUpJournal(t.Context()))
			w.syncAutomatically(t, 2*time.Minute)
			w.expect(t, webKey, "2 2 2", imageField)
			w.expectBehind(t, "- - -")
			if n := before + len(w.changed); n > 2 || n > len(w.audit) {
				t.Errorf("%d changes with %d audit entries", n, len(w.audit))
			}
		})
	}
}

func TestSyncOnConnect_UsesPermissionsOfEachDeployer(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setPermissions(0, "dev ops", "dev ops")
		for _, role := range []string{"dev", "ops"} {
			ctx := asUser(t.Context(), withRoles(role))
			_, err := deployStage(applyCommand(configMap(role, "1"))).call(ctx, w.groups())
			must.NoError(t, err)
		}
		w.mustRollOut(t, deployStage(applyWeb("1"))) // The deployer had one of the two roles.
		w.addMember()
		w.addMember()
		w.setPermissions(3, "dev ops", "ops")
		w.setPermissions(4, "dev ops", "dev ops")
		w.syncAutomatically(t, time.Hour)
		w.expect(t, "configmap/n/ops", "1 1 1 1 1", dataField)
		w.expect(t, "configmap/n/dev", "1 1 1 - 1", dataField)
		w.expect(t, webKey, "1 1 1 - 1", imageField)
		w.expectBehind(t, "- - - PermissionDenied -")
	})
}

func TestSyncOnConnect_KeepsNamespaceLimitOfTeam(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		ctx := call.WithCaller(t.Context(), call.Caller{User: "team", IsTeam: true})
		_, problem := runOn(ctx, w.groups(),
			applyCommand(manifestJSON("rbac.authorization.k8s.io/v1", "ClusterRole", "")).op(), true)
		expectText(t, problem, "")
		w.addMember()
		w.restrict(3, &linkv1.Account{Namespaces: []string{"n"}})
		w.syncAutomatically(t, time.Minute)
		w.expectBehind(t, "- - - OutOfScope")
	})
}

func TestSyncOnConnect_DoesNotTrustLabelsAlone(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		labels := map[string]string{"env": "prod"}
		w.specs[0].Labels, w.accounts[0].Labels, w.accounts[1].Labels = labels, labels, labels
		w.specs[0].Accounts = []string{"*"}
		w.leaveBehind(t)
		w.addMember()
		w.accounts[2].Labels, w.accounts[3].Labels, w.accounts[3].Declaration.Dynamic = labels, labels, 1
		w.mustRollOut(t, deployStage(applyCommand(configMap("other", "1"))))
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-02" {
				t.Errorf("sent %v", op)
			}
			return nil, "", nil
		}
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - NotApproved NotApproved")
		w.specs[0].Accounts = []string{"shop-*"}
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - NotApproved NotApproved")
		w.specs[0].Accounts = []string{"shop-*", "shop-03"}
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - NotApproved -")
		w.specs[0].Accounts, w.specs[0].Labels = []string{"*"}, nil
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - NotApproved -")
		w.specs[0].Accounts, w.intercept = []string{"shop-*"}, nil
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - - -")
	})
}

func TestSyncOnConnect_LimitsFiftyMembers(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Waves = []groupspec.Wave{}
		w.mustRollOut(t, deployStage(applyWeb("1")))
		for i := range 50 {
			w.addMember()
			w.setBehavior(fmt.Sprintf("shop-%02d", i+3), crashingImage)
		}
		time.AfterFunc(30*time.Second, func() {
			w.withLock(func() {
				if len(w.changed) != 10 {
					t.Errorf("%d members are changed but not healthy, want 10", len(w.changed))
				}
			})
			for name := range w.clusters {
				w.setBehavior(name, "")
			}
		})
		w.syncAutomatically(t, 5*time.Minute)
		w.expectBehind(t, "-"+strings.Repeat(" -", 52))
		w.expectAuditCount(t, 1)
	})
}
