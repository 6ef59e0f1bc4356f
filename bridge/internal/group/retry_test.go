package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// failStageIn runs a stage that stops because a member does not become healthy.
func (w *fixture) failStageIn(t *testing.T, member string, s *stage) {
	t.Helper()
	w.setBehavior(member, crashingImage)
	expectText(t, w.rollOut(t, s), member+": not healthy")
	w.setBehavior(member, "")
}

func mergeIntoWeb(patch string) command {
	return inNamespace("patch deployment web --type merge --patch " + patch)
}

func TestRetry_PatchesReplicasAfterRollback(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		w.kubectl("*", applyWeb("1"))
		patch := inNamespace(`patch deployment web --type json --patch [{"op":"add","path":"/spec/replicas","value":4}]`)
		w.failStageIn(t, "shop-00", newStage("Patch", patch))
		w.mustRollOut(t, newStage("Patch", patch))
		w.expect(t, webKey, "4 4 4", replicasField)
	})
}

func TestRetry_PatchesOnceAfterOtherEvents(t *testing.T) {
	invariant.AtMostOnce(t)
	direct := func(c command) func(*testing.T, *fixture) {
		return func(_ *testing.T, w *fixture) { w.kubectl("shop-00", c) }
	}
	inGroup := func(operation string, c command) func(*testing.T, *fixture) {
		return func(t *testing.T, w *fixture) { w.mustRollOut(t, newStage(operation, c)) }
	}
	const once = "[a x] [a x] [a x]"
	for name, c := range map[string]struct {
		between       func(*testing.T, *fixture)
		args, problem string
	}{
		"annotation":  {direct(mergeIntoWeb(`{"metadata":{"annotations":{"a":"b"}}}`)), once, ""},
		"new image":   {direct(mergeIntoWeb(`{"spec":{"template":{"image":"2"}}}`)), once, ""},
		"manual undo": {direct(undoWeb()), once, ""},
		"edited list": {direct(mergeIntoWeb(`{"spec":{"template":{"args":["b"]}}}`)), "[b] [a x] [a]",
			"may already have applied"},
		"scale":   {inGroup("Scale", inNamespace("scale deployment/web --replicas=4")), once, ""},
		"restart": {inGroup("RollingRestart", inNamespace("rollout restart deployment/web")), once, ""},
		"another patch": {inGroup("Patch", command{args: strings.Replace(appendArg().args, `"x"`, `"y"`, 1)}),
			"[a x y] [a x y] [a y x]", ""},
		"deploy": {inGroup("Deploy", applyCommand(strings.Replace(applyWeb("2").stdin, `"a"`, `"b"`, 1))),
			"[b x] [b x] [b x]", ""},
		"no stored state": {func(_ *testing.T, w *fixture) { clear(w.previous) }, once, ""},
		"partial rollback": {func(t *testing.T, w *fixture) {
			w.setConnected("shop-01", false)
			expectText(t, w.rollBack(t, revert.RollbackOptions{AllowPartial: true}), "1 of 2")
			w.setConnected("shop-01", true)
		}, once, ""},
		"attempt that skips a member": {func(t *testing.T, w *fixture) {
			w.specs[0].SkipDisconnected = true
			w.setConnected("shop-01", false)
			w.failStageIn(t, "shop-00", newStage("Patch", appendArg()))
			w.setConnected("shop-01", true)
		}, once, ""},
		"rollback during the dry run": {func(t *testing.T, w *fixture) {
			w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if member == "shop-02" && op.GetRehearsal() != nil {
					time.Sleep(time.Second)
					expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 2 of 2")
				}
				return nil, "", nil
			}
		}, once, ""},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("1"))
			w.failStageIn(t, "shop-01", newStage("Patch", appendArg()))
			c.between(t, w)
			expectText(t, w.rollOut(t, newStage("Patch", appendArg())), c.problem)
			w.expect(t, webKey, c.args, argsField)
		})
	}
}

func TestRetry_SupersedesRunningAttempt(t *testing.T) {
	invariant.AtMostOnce(t)
	for name, autoRollback := range map[string]bool{"autoRollback": true, "no autoRollback": false} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].AutoRollback = autoRollback
			w.kubectl("*", applyWeb("1"))
			w.specs[0].Waves[0].Soak = time.Minute
			ended := w.start(t, newStage("Patch", appendArg()))
			expectText(t, w.rollOut(t, newStage("Patch", appendArg())), "")
			expectText(t, <-ended, "superseded")
			w.expect(t, webKey, "[a x] [a x] [a x]", argsField)
		})
	}
}

func TestRetry_RollbackIncludesEarlierAttempts(t *testing.T) {
	for want, succeeds := range map[string]bool{"rolled back 3 of 3": true, "rolled back 2 of 2": false} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("1"))
			w.failStageIn(t, "shop-01", newStage("Patch", appendArg()))
			w.failStageIn(t, "shop-00", newStage("Patch", appendArg()))
			if succeeds {
				w.mustRollOut(t, newStage("Patch", appendArg()))
			}
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), want)
			w.expect(t, webKey, "[a] [a] [a]", argsField)
			w.mustRollOut(t, newStage("Patch", appendArg()))
			w.expect(t, webKey, "[a x] [a x] [a x]", argsField)
		})
	}
}

// addConvertedRollout stores a rollout that stopped after its first wave. Like those that the migration converts, it
// has no recorded operations.
func (w *fixture) addConvertedRollout(verb string) {
	const plan = `{"waves":[["shop-00"],["shop-01","shop-02"]],"outcomeCode":"MembersFailed",
"rollout":{"started":1,"outcome":"stopped","members":[
{"name":"shop-00","wave":1,"phase":"applied","changed":true},
{"name":"shop-01","wave":2,"phase":"pending"},{"name":"shop-02","wave":2,"phase":"pending"}]}}`
	w.journal["old"] = &journalRow{updatedAt: time.Now(), objects: []string{webKey}, Rollout: store.Rollout{
		ID: "old", Group: "shops", Verb: verb, Target: "n/deployment web", TargetKey: webKey,
		State: "stopped", StartedWaveCount: 1, StartedAt: time.Now().UnixMilli(), Plan: plan,
	}}
	time.Sleep(time.Minute)
}

func TestRetry_RejectsPatchAfterAttemptWithoutOperations(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"))
		w.kubectl("shop-00", appendArg())
		w.addConvertedRollout("patch")
		expectText(t, w.rollOut(t, newStage("Patch", appendArg())), "rollout old may already have applied")
		w.expect(t, webKey, "[a x] [a] [a]", argsField)
	})
}

func TestRetry_SkipsMemberThatWasRestartedAgain(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.failStageIn(t, "shop-01", newStage("RollingRestart", restartWeb()))
		w.kubectl("shop-00", restartWeb())
		w.changed = nil
		w.mustRollOut(t, newStage("RollingRestart", restartWeb()))
		expectText(t, fmt.Sprint(w.changed), "[shop-01 shop-02]")
	})
}

func TestRetry_PatchesEachMembersOwnTargetOnce(t *testing.T) {
	invariant.AtMostOnce(t)
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"), applyCommand(workload("Deployment", "old", "1")))
		patch := func() *stage {
			s := newStage("Patch")
			s.planFor = func(member string) ([]command, error) {
				if member == "shop-01" {
					return []command{{args: strings.Replace(appendArg().args, "web", "old", 1)}}, nil
				}
				return []command{appendArg()}, nil
			}
			return s
		}
		w.failStageIn(t, "shop-02", patch())
		w.mustRollOut(t, patch())
		w.expect(t, webKey, "[a x] [a] [a x]", argsField)
		w.expect(t, "deployment/n/old", "[a] [a x] [a]", argsField)
	})
}
