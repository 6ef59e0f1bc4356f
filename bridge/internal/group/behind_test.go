package group

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// expectBehind compares the reason code of each member, as a new bridge reports it. "-" means current.
func (w *fixture) expectBehind(t *testing.T, want string, texts ...string) {
	t.Helper()
	statuses, err := w.groups().Monitor.Check(t.Context(), allVisible)
	must.NoError(t, err)
	codes, lags := map[string]string{}, statuses["shops"].Lags
	for _, lag := range lags {
		for _, account := range lag.Accounts {
			codes[account] = string(lag.Code)
		}
	}
	var got []string
	for _, name := range registry.AccountNames(w.accounts) {
		got = append(got, cmp.Or(codes[name], "-"))
	}
	if strings.Join(got, " ") != want {
		t.Errorf("got %v, want [%s]: %+v", got, want, lags)
	}
	expectText(t, fmt.Sprint(lags), texts...)
	time.Sleep(time.Second) // Managed fields order changes by the second.
}

// leaveBehind deploys version 1 of web to all members, and version 2 to all but shop-01.
func (w *fixture) leaveBehind(t *testing.T) {
	t.Helper()
	w.mustRollOut(t, deployStage(applyWeb("1")))
	w.deployWithout(t, "shop-01", applyWeb("2"))
}

func (w *fixture) rollOutWithout(t *testing.T, absent string, s *stage) {
	t.Helper()
	w.specs[0].SkipDisconnected = true
	w.setConnected(absent, false)
	w.mustRollOut(t, s)
	w.setConnected(absent, true)
}

func TestBehind_LastsUntilSyncOrDeployOfSameResource(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.addMember()
		w.mustRollOut(t, deployStage(applyCommand(configMap("other", "1"))))
		w.mustRollOut(t, newStage("Delete", inNamespace("delete configMap/other")))
		_, err := w.groups().Syncer.Sync(t.Context(), allVisible, syncer.Request{Group: "shops", DryRun: true})
		must.NoError(t, err)
		clear(w.journal)
		w.setConnected("shop-01", false)
		w.expectBehind(t, "- Behind - Behind", "missed deployment/n/web", `run "fairlead group sync shops"`)
		w.sync(t)
		w.expectBehind(t, "- Behind - -")
		w.setConnected("shop-01", true)
		w.mustRollOut(t, deployStage(applyWeb("3")))
		w.expectBehind(t, "- - - -")
	})
}

func TestBehind_IgnoresRunningRolloutAndFailedCanary(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		ended := w.start(t, deployStage(applyCommand(configMap("new", "1")), applyWeb(crashingImage)))
		w.expectBehind(t, "- Outdated -")
		expectText(t, <-ended, "stopped in wave 1")
		w.expectBehind(t, "- Outdated -")
		w.rollBack(t, revert.RollbackOptions{})
		w.expectBehind(t, "- Behind -")
	})
}

func TestBehind_FollowsRollbacks(t *testing.T) {
	runWithFixture(t, "of the missed deploy", func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.rollBack(t, revert.RollbackOptions{})
		w.expectBehind(t, "- - -")
	})
	runWithFixture(t, "of a later deploy", func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.mustRollOut(t, deployStage(applyWeb("3")))
		w.rollBack(t, revert.RollbackOptions{})
		w.expectBehind(t, "- Behind -")
	})
	runWithFixture(t, "of a delete", func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.rollOutWithout(t, "shop-02", newStage("Delete", inNamespace("delete deployment/web")))
		w.rollBack(t, revert.RollbackOptions{})
		w.expectBehind(t, "- Behind -")
	})
	runWithFixture(t, "of a sync", func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.sync(t)
		w.rollBack(t, revert.RollbackOptions{RolloutID: w.newestRollout(t).ID})
		w.syncAutomatically(t, time.Minute)
		w.expectBehind(t, "- RolledBack -")
	})
	runWithFixture(t, "of a deploy that a sync has spread", func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		id := w.newestRollout(t).ID
		w.sync(t)
		w.rollBack(t, revert.RollbackOptions{RolloutID: id})
		w.expect(t, webKey, "1 2 1", imageField)
		w.expectBehind(t, "- RollbackIncomplete -")
		w.sync(t)
		w.expectBehind(t, "- - -")
	})
}

func TestBehind_CountsMissedScalePatchAndDelete(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.rollOutWithout(t, "shop-02", newStage("Scale", inNamespace("scale deployment/web --replicas=4")))
		w.expectBehind(t, "- Behind Behind")
		w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=5")))
		w.expectBehind(t, "- Behind -")
		w.sync(t)
		w.rollOutWithout(t, "shop-02", patchLiveObject("x"))
		w.expectBehind(t, "- - Outdated", "missed a change to")
		w.rollOutWithout(t, "shop-01", newStage("Delete", inNamespace("delete deployment/web")))
		w.addMember()
		time.Sleep(24 * time.Hour)
		w.expectSync(t, "- NotDeleted - -", "repeat the Delete stage")
		w.expectBehind(t, "- NotDeleted - -")
		report, err := w.groups().Comparer.Drift(t.Context(), allVisible, "shops", nil)
		if must.NoError(t, err); !report.HasChanges || report.Incomplete {
			t.Errorf("got %+v, want the resource that was not deleted", report)
		}
		w.kubectl("shop-01", inNamespace("delete deployment/web"))
		w.expectSync(t, "- - - -")
		w.expectBehind(t, "- - - -")
	})
}

func TestBehind_CountsMissedDeleteOfResourceFromElsewhere(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.rollOutWithout(t, "shop-02", newStage("Delete", inNamespace("delete deployment/web --ignore-not-found")))
		w.expectBehind(t, "- - -")
		w.kubectl("*", applyWeb("1"))
		w.rollOutWithout(t, "shop-02", newStage("Delete", inNamespace("delete deployment/web")))
		w.expectBehind(t, "- - NotDeleted")
		w.expectSync(t, "- - NotDeleted")
		w.rollBack(t, revert.RollbackOptions{})
		w.expect(t, webKey, "1 1 1", imageField)
		w.expectBehind(t, "- - -")
	})
}

func TestBehind_IgnoresEarlierVersions(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployWithout(t, "shop-01", applyCommand(versioned(configMap("a", "1"), "v000")))
		w.deployWithout(t, "shop-02", applyCommand(configMap("api-v100", "1")))
		w.mustRollOut(t, deployStage(applyCommand(versioned(configMap("a", "2"), "v001")),
			applyCommand(configMap("api-v200", "1"))))
		w.expectBehind(t, "- - Behind")
		w.rollOutWithout(t, "shop-00", newStage("Cleanup", inNamespace("delete configMap/a-v000 --ignore-not-found")))
		w.expectBehind(t, "- - Behind")
	})
}

func TestBehind_FollowsMembership(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.accounts[2].Declaration.Cluster = []string{"uid:old"}
		w.leaveBehind(t)
		w.specs[0].Except = []string{"shop-00", "shop-01"}
		w.sync(t)
		w.expectBehind(t, "- - -")
		w.specs[0].Except = nil
		w.accounts[2].Declaration.Cluster, w.clusters["shop-02"] = []string{"uid:new"}, newFakeCluster()
		w.expectBehind(t, "- Behind Behind")
		w.syncAutomatically(t, time.Minute)
		w.expect(t, webKey, "2 2 2", imageField)
	})
}

func TestBehind_IsUnknownWithoutRecord(t *testing.T) {
	for name, replace := range map[string]func(earlier []byte) []byte{
		"older release":          func([]byte) []byte { return nil },
		"deploy by older bridge": func(earlier []byte) []byte { return earlier },
		"damaged":                func(earlier []byte) []byte { return earlier[:20] },
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			earlier := w.deliveries["shops"]
			w.deployWithout(t, "shop-01", applyWeb("2"))
			w.deliveries["shops"] = replace(earlier)
			w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=4")))
			w.syncAutomatically(t, time.Minute)
			w.expectBehind(t, "Unknown Unknown Unknown")
			w.setConnected("shop-02", false)
			w.sync(t)
			w.expectBehind(t, "- - Unknown")
		})
	}
}

type visibleAccounts []string

func (visibleAccounts) IsLimited() bool { return true }

func (v visibleAccounts) Includes(account string) bool { return slices.Contains(v, account) }

func TestMonitor_HidesGroupWithHiddenMemberAndFailsWithoutDatabase(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		monitor := w.groups().Monitor
		for want, visible := range []visibleAccounts{{"shop-01"}, {"shop-00", "shop-01", "shop-02"}} {
			if statuses, err := monitor.Check(t.Context(), visible); len(statuses) != want || err != nil {
				t.Errorf("%v: got %+v, %v", visible, statuses, err)
			}
		}
		w.failQueries(time.Second, rejectQuery, "Deliveries")
		if _, err := monitor.Check(t.Context(), allVisible); err == nil {
			t.Error("the check succeeded without the database")
		}
	})
}

func TestBehind_EndsWithDeleteThroughOtherGroup(t *testing.T) {
	deleteWeb := func() *stage { return newStage("Delete", inNamespace("delete deployment/web")) }
	for _, missed := range []string{"Behind", "NotDeleted"} {
		runWithFixture(t, missed, func(t *testing.T, w *fixture) {
			if w.leaveBehind(t); missed == "NotDeleted" {
				w.rollOutWithout(t, "shop-01", deleteWeb())
			}
			s := deleteWeb()
			w.rollOutToHotfixGroup(t, s)
			time.Sleep(24 * time.Hour)
			w.rollOutToHotfixGroup(t, deployStage(applyCommand(configMap("other", "1"))))
			w.expectBehind(t, "- - -")
			_, err := w.groups().Reverter.RollBack(t.Context(), allVisible, "hotfix",
				revert.RollbackOptions{RolloutID: s.id})
			must.NoError(t, err)
			w.expectBehind(t, "- "+missed+" -")
		})
	}
}
