package group

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func (b *fakeBridge) MutatingOperations(ctx context.Context, f store.OperationFilter,
	after store.OperationCursor) (list []store.Operation, err error) {
	err = b.query(ctx, "Operations", func() {
		for _, op := range b.operations {
			if op.Account == f.Account && op.Started > after.StartedAt && len(list) < f.Limit {
				list = append(list, op)
			}
		}
	})
	return list, err
}

// deployWithout deploys while a member is disconnected.
func (w *fixture) deployWithout(t *testing.T, absent string, commands ...command) {
	t.Helper()
	w.specs[0].SkipDisconnected = true
	w.setConnected(absent, false)
	w.mustRollOut(t, deployStage(commands...))
	w.setConnected(absent, true)
}

// rollOutToHotfixGroup runs a stage on another group, whose only member is shop-01.
func (w *fixture) rollOutToHotfixGroup(t *testing.T, s *stage) {
	t.Helper()
	w.specs, s.group = append(w.specs[:1], groupspec.Spec{Name: "hotfix", Accounts: []string{"shop-01"}}), "hotfix"
	w.mustRollOut(t, s)
}

// expectSync syncs, and compares each member's result: "-" if it was in sync, or else "ok" or a code for each object.
func (w *fixture) expectSync(t *testing.T, want string, texts ...string) {
	t.Helper()
	result := w.sync(t)
	var got []string
	for _, a := range result.Accounts {
		var codes []string
		for _, o := range a.OutOfSyncObjects {
			codes = append(codes, cmp.Or(string(o.ProblemCode), "ok"))
		}
		got = append(got, cmp.Or(strings.Join(codes, ","), "-"))
	}
	if strings.Join(got, " ") != want {
		t.Errorf("got %v, want [%s]: %+v", got, want, result)
	}
	expectText(t, fmt.Sprint(result), texts...)
}

// setImageManager gives the image of web a field manager, which the fake cluster does not track.
func (w *fixture) setImageManager(member, manager string, written time.Time) {
	w.edit(member, func(c *fakeCluster) {
		c.objects[webKey].NestedObject("metadata")["managedFields"] = []any{map[string]any{
			"manager": manager, "operation": "Update", "time": written.Format(time.RFC3339),
			"fieldsV1": fromJSON(`{"f:spec":{"f:template":{"f:image":{}}}}`),
		}}
	})
}

func TestSync_KeepsLaterRolloutOfOtherGroup(t *testing.T) {
	for want, s := range map[string]*stage{
		"1 2 1 1": deployStage(applyWeb("2")),
		"1 - 1 1": newStage("Delete", inNamespace("delete deployment/web")),
		"1 3 1 1": newStage("Patch",
			inNamespace(`patch deployment web --type merge --patch {"spec":{"template":{"image":"3"}}}`)),
	} {
		runWithFixture(t, s.operation, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			w.rollOutToHotfixGroup(t, s)
			w.addMember()
			w.expectSync(t, "- Superseded - ok", "of group hotfix", "with --overwrite")
			w.expect(t, webKey, want, imageField)
			time.Sleep(time.Second)
			_, err := w.groups().Syncer.Sync(t.Context(), allVisible, syncer.Request{Group: "shops", Overwrite: true})
			must.NoError(t, err)
			w.expect(t, webKey, "1 1 1 1", imageField)
			time.Sleep(time.Second)
			w.kubectl("shop-01", inNamespace("delete deployment/web"))
			w.expectSync(t, "- ok - -") // The overwritten rollout no longer counts.
		})
	}
}

func TestSync_KeepsDeleteThroughAccount(t *testing.T) {
	for _, c := range []struct{ target, outcome, want string }{
		{webKey, "succeeded", "Superseded"}, {"deployment/n/", "running", "Superseded"},
		{webKey, "failed", "ok"}, {"deployment/other/web", "succeeded", "ok"}, {"service/n/web", "succeeded", "ok"},
	} {
		runWithFixture(t, c.target, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			for range 1500 { // The delete is on the second page.
				time.Sleep(time.Millisecond)
				w.operations = append(w.operations, store.Operation{Account: "shop-01", Verb: "delete",
					ObjectKeys: "pod/n/web\n", Outcome: c.outcome, Started: time.Now().UnixMilli()})
			}
			w.operations[1499].ObjectKeys = c.target + "\n"
			w.kubectl("shop-01", inNamespace("delete deployment/web"))
			w.expectSync(t, "- "+c.want+" -")
		})
	}
}

func TestSync_IgnoresRestartsAndRolledBackChanges(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.deployWithout(t, "shop-01", applyWeb("2"))
		w.mustRollOut(t, deployStage(applyWeb("3")))
		w.rollBack(t, revert.RollbackOptions{})
		time.Sleep(time.Minute)
		w.rollOutToHotfixGroup(t, newStage("RollingRestart", inNamespace("rollout restart deployment/web")))
		w.setImageManager("shop-01", "kubectl-client-side-apply", time.Now())
		w.expectSync(t, "- ok -")
		w.expect(t, webKey, "2 2 2", imageField)
	})
}

func TestSync_UsesManagedFieldsAfterJournalExpires(t *testing.T) {
	for _, c := range []struct {
		manager      string
		delay        time.Duration
		code, images string
	}{
		{"kubectl-client-side-apply", -time.Hour, "ok", "2 2 2 2"},
		{"kubectl-set", -time.Hour, "ok", "2 2 2 2"},
		{"kubectl-client-side-apply", time.Hour, "ConcurrentChange", "2 1 2 2"},
		{"kubectl-set", 0, "ConcurrentChange", "2 1 2 2"},
		{"", 0, "Unverified", "2 1 2 2"},
	} {
		runWithFixture(t, fmt.Sprint(c.manager, c.delay), func(t *testing.T, w *fixture) {
			w.deployWithout(t, "shop-01", applyWeb("2"))
			if w.kubectl("shop-01", applyWeb("1")); c.manager != "" {
				w.setImageManager("shop-01", c.manager, time.Now().Add(c.delay))
			}
			time.Sleep(100 * 24 * time.Hour)
			clear(w.journal)
			w.addMember()
			w.expectSync(t, "- "+c.code+" - ok")
			w.expect(t, webKey, c.images, imageField)
		})
	}
}

func TestSync_KeepsDeployThatRestoredDatabaseLacks(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		objects, rollouts := maps.Clone(w.desired), maps.Clone(w.journal)
		w.deployWithout(t, "shop-02", applyWeb("2"))
		w.desired, w.journal = objects, rollouts
		w.expectSync(t, "ConcurrentChange ConcurrentChange -")
		w.expect(t, webKey, "2 2 1", imageField)
	})
}

func TestSync_KeepsUndoInMember(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.kubectl("shop-01", undoWeb()) // An undo keeps the last applied configuration.
		w.expectSync(t, "- ConcurrentChange -")
		w.expect(t, webKey, "2 1 2", imageField)
	})
}

func TestSync_DoesNotUpdateHalfOfRelease(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(configMap("a", "1")), applyCommand(configMap("b", "1"))))
		w.deployWithout(t, "shop-01", applyCommand(configMap("a", "2")), applyWeb("2"))
		w.deployWithout(t, "shop-01", applyCommand(configMap("b", "2")))
		w.rollOutToHotfixGroup(t, deployStage(applyWeb("1.1")))
		w.expectSync(t, "- Blocked,Superseded,ok -")
		w.expect(t, "configmap/n/a", "2 1 2", dataField)
	})
}

func TestSync_CreatesEarlierVersionOnlyIfUsed(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		for _, value := range []string{"0", "1", "2"} {
			w.deployVersion(t, value)
		}
		w.mustRollOut(t, deployStage(applyWeb("a-v001")))
		w.addMember()
		w.expectSync(t, "- - - ok,ok,ok")
		w.expect(t, "configmap/n/a-v000", "0 0 0 -", dataField)
	})
}

func TestSync_ReportsChangeThatDoesNotLast(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployWithout(t, "shop-01", applyCommand(`{"apiVersion":"v1","kind":"Service","metadata":{"name":"a"},`+
			`"spec":{"type":"NodePort"}}`))
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			w.withLock(func() {
				if o := w.clusters[member].objects["service/default/a"]; member == "shop-01" && o != nil {
					o.NestedObject("spec")["type"] = "ClusterIP"
				}
			})
			return nil, "", nil
		}
		w.expectSync(t, "- Mismatch -")
	})
}

func TestSync_OmitsEmptyNamespaceFromErrors(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.run(t, applyOp, true)
		w.setConnected("shop-01", false)
		expectText(t, w.sync(t).Error, "configmap/a: ")
	})
}

func TestSync_ChangesNothingWithoutHistory(t *testing.T) {
	for _, query := range []string{"Operations", "Object"} {
		runWithFixture(t, query, func(t *testing.T, w *fixture) {
			w.deployWithout(t, "shop-01", applyWeb("1"))
			w.failQueries(time.Hour, rejectQuery, query)
			if _, err := w.groups().Syncer.Sync(t.Context(), allVisible, syncer.Request{Group: "shops"}); err == nil {
				t.Error("the sync succeeded")
			}
			w.expect(t, webKey, "1 - 1", imageField)
		})
	}
}
