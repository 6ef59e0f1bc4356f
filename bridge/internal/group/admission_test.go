package group

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// admissionObstacles maps a part of an error to a function that causes it for shop-02 or its group.
func admissionObstacles() map[string]func(*fixture) {
	return map[string]func(*fixture){
		"exceeded quota":            func(w *fixture) { w.rejectDryRuns("shop-02") },
		"the group is frozen":       func(w *fixture) { w.freeze("shops") },
		"account shop-02 is frozen": func(w *fixture) { w.freeze("shop-02") },
		"clusters is disconnected":  func(w *fixture) { w.setConnected("shop-02", false) },
		"circuit breaker": func(w *fixture) {
			w.withLock(func() { w.changedAccounts, w.failingAccounts = 9, 9 })
		},
		"waves[0]": func(w *fixture) { w.specs[0].Waves = []groupspec.Wave{chosenWave("unknown")} },
	}
}

// startInOtherGroup starts a rollout in shop-00. The returned function checks that the rollout still succeeds.
func (w *fixture) startInOtherGroup(t *testing.T) (expectSuccess func()) {
	w.specs = append(w.specs, groupspec.Spec{Name: "other", Accounts: []string{"shop-00"}, ReadinessTimeout: time.Hour,
		AutoRollback: true})
	w.setBehavior("shop-00", crashingImage)
	s := deployStage(applyWeb("2"))
	s.group = "other"
	ended := w.start(t, s)
	return func() {
		t.Helper()
		w.setBehavior("shop-00", "")
		expectText(t, <-ended, "")
	}
}

func TestAdmission_RejectedRequestDoesNotStopOlderRollout(t *testing.T) {
	obstacles := admissionObstacles()
	obstacles["no WRITE permission"] = func(w *fixture) { w.setPermissions(2, "dev", "ops") }
	obstacles["is not allowed"] = func(w *fixture) {
		w.accounts[2].Declaration.OmitNamespaces = []string{"n"}
	}
	obstacles["an earlier stage of this pipeline"] = nil
	for operation, c := range map[string]command{
		"Deploy": applyWeb("3"), "Patch": appendArg(), "UndoRollout": undoWeb(),
		"RollingRestart": inNamespace("rollout restart deployment/web"),
	} {
		for want, obstruct := range obstacles {
			if operation == "UndoRollout" && (obstruct == nil || want == "waves[0]") {
				continue // Neither prevents an undo.
			}
			runWithFixture(t, operation+"/"+want, func(t *testing.T, w *fixture) {
				w.kubectl("*", applyWeb("0"))
				// An undo includes only the members that an incomplete rollout changed.
				w.setBehavior("shop-02", crashingImage)
				expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "stopped in wave 3")
				if obstruct == nil {
					w.mustRollOut(t, deployStage(applyCommand(configMap("a", "1"))).inPipeline("p:1:1"))
					expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 3 of 3")
				} else if want != "circuit breaker" {
					obstruct(w)
				}
				expectSuccess := w.startInOtherGroup(t)
				if want == "circuit breaker" { // It would also have rejected the older rollout.
					obstruct(w)
				}
				s := newStage(operation, c).inPipeline("p:2:1")
				result, err := s.call(asUser(t.Context(), withRoles("dev")), w.groups())
				must.NoError(t, err)
				expectText(t, result.GetError(), want, "nothing was changed")
				expectSuccess()
				w.expect(t, webKey, "2 1 1", imageField)
			})
		}
	}
}

func TestAdmission_FreezeDuringDryRunDoesNotStopOlderRollout(t *testing.T) {
	for operation, c := range map[string]command{"Deploy": applyWeb("3"), "Patch": appendArg()} {
		runWithFixture(t, operation, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("1"))
			w.duringDryRun(func() { w.frozen["shops"] = "frozen" })
			defer w.startInOtherGroup(t)()
			expectText(t, w.rollOut(t, newStage(operation, c)), "the group is frozen; nothing was changed")
		})
	}
}

// duringDryRun calls change, with the fixture locked, when shop-02 receives a dry run.
func (w *fixture) duringDryRun(change func()) {
	w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if member == "shop-02" && op.GetRehearsal() != nil {
			w.withLock(change)
		}
		return nil, "", nil
	}
}

func TestAdmission_SyncDryRunPredictsRejection(t *testing.T) {
	for want, obstruct := range admissionObstacles() {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			w.kubectl("shop-01", inNamespace("delete deployment web"))
			w.kubectl("shop-02", inNamespace("delete deployment web"))
			obstruct(w)
			predicted, err := w.groups().Syncer.Sync(t.Context(), allVisible,
				syncer.Request{Group: "shops", DryRun: true})
			must.NoError(t, err)
			expectText(t, predicted.Error, want)
			if len(w.journal) != 1 {
				t.Errorf("the journal has %d rollouts, want only the deploy", len(w.journal))
			}
			expectText(t, cmp.Diff(w.sync(t).Accounts, predicted.Accounts), "")
		})
	}
}

func TestAdmission_SkipsRemovedMember(t *testing.T) {
	for _, variant := range []string{"shared plan", "plans for each batch", "frozen"} {
		runWithFixture(t, variant, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("1"))
			s := deployStage(applyWeb("2"))
			if variant == "plans for each batch" {
				w.specs[0].Waves, w.specs[0].MaxConcurrent = w.specs[0].Waves[:1], 1
				s.planFor = func(string) ([]command, error) { return s.commands, nil }
			}
			w.specs[0].Waves[0].Soak = time.Minute
			ended := w.start(t, s)
			w.withLock(func() { w.specs[0].Accounts = []string{"shop-00", "shop-02"} })
			if variant == "frozen" {
				w.freeze("shop-01")
			}
			expectText(t, <-ended, "")
			w.expect(t, webKey, "2 1 2", imageField)
			expectText(t, s.log(), "shop-01: the account is no longer a member")
			list, err := w.groups().Statuses.Rollouts(t.Context(), "shops", "", 1)
			must.NoError(t, err)
			if m := list[0].Members[1]; m.Phase != rollout.Skipped || m.ReasonCode != reasoncode.MemberNotFound {
				t.Errorf("got %+v, want a skipped member", m)
			}
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "rolled back 2 of 2")
		})
	}
}

func TestAdmission_RemovedMemberIsNoCanary(t *testing.T) {
	for name, c := range map[string]struct {
		waves        []groupspec.Wave
		kept, images string
	}{
		"first wave":  {[]groupspec.Wave{{Accounts: 1}}, "shop-01", "- - -"},
		"chosen wave": {[]groupspec.Wave{chosenWave("shop-00"), chosenWave("shop-01")}, "shop-00", "1 - -"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Waves = c.waves
			w.duringDryRun(func() { w.specs[0].Accounts = []string{c.kept, "shop-02"} })
			expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "no longer a member")
			w.expect(t, webKey, c.images, imageField)
		})
	}
}
