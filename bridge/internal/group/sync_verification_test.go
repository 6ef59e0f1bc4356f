package group

import (
	"context"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// failVerificationIn returns a stage whose verification Job fails only in one member, because of an override.
func (w *fixture) failVerificationIn(member string) *stage {
	w.specs[0].Substitute, w.specs[0].Values = true, groupspec.Values{"tag": "1"}
	w.specs[0].Overrides = []groupspec.Override{
		{Accounts: []string{member}, Values: groupspec.Values{"tag": failingImage}},
	}
	return verifiedStage(tagPlaceholder)
}

// failJobsIn makes every Job in one member fail.
func (w *fixture) failJobsIn(failing string) {
	w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, output string, _ error) {
		w.withLock(func() {
			if get := op.GetGet(); member == failing && w.clusters[member].objects["job/n/"+get.GetName()] != nil {
				outcome, output = doneOutcome(), `{"kind":"Job","status":{"conditions":[{"type":"Failed","status":"True"}]}}`
			}
		})
		return outcome, output, nil
	}
}

func TestSync_KeepsFailedVerificationUntilOnePasses(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].MaxFailures = 1
		s := w.failVerificationIn("shop-02")
		w.mustRollOut(t, s)
		for range 2 {
			w.expectBehind(t, "- - VerificationFailed")
			w.expectSync(t, "- - VerificationFailed")
			w.syncAutomatically(t, time.Minute)
		}
		w.specs[0].Overrides = nil
		w.expectSync(t, "- - ok")
		w.expectBehind(t, "- - -")
		w.expectSync(t, "- - -")
		w.rollBack(t, revert.RollbackOptions{RolloutID: s.id})
		w.expect(t, webKey, "- - -", imageField)
	})
}

func TestBehind_KeepsFailedVerificationAfterDeployOfOtherGroup(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].MaxFailures = 1
		w.mustRollOut(t, w.failVerificationIn("shop-02"))
		w.rollOutToOtherGroup(t, deployStage(applyWeb("2")), "shop-02")
		w.expectBehind(t, "- - VerificationFailed")

		// Only a sync can tell that the member now runs another release.
		w.rollOutToOtherGroup(t, deployStage(applyWeb("3")), "shop-02")
		w.expectSync(t, "- - Superseded")
		w.expectBehind(t, "- - -")
	})
}

func TestSync_RunsJobsOfSameNameForEachWorkload(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.rollOutWithout(t, "shop-02", w.failVerificationIn("shop-02"))
		w.deployWithout(t, "shop-02", applyCommand(workload("Deployment", "worker", "1")),
			applyCommand(verificationJob("smoke", "1")))
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - VerificationFailed")
	})
}

func TestSync_KeepsFailedVerificationOfOlderRelease(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].MaxFailures = 1
		w.mustRollOut(t, w.failVerificationIn("shop-02"))
		w.dropReleases(t)
		for range 2 {
			w.expectSync(t, "- - VerificationFailed", "deploy again")
			w.expectBehind(t, "- - VerificationFailed")
		}
	})
}

func TestSync_VerifiesMemberThatGetsReleaseLater(t *testing.T) {
	runWithFixture(t, "passes", func(t *testing.T, w *fixture) {
		w.rollOutWithout(t, "shop-02", verifiedStage("1"))
		w.deployWithout(t, "shop-01", applyCommand(configMap("a", "1")))
		w.syncAutomatically(t, time.Hour)
		const createMap = ", create configmap/n/a"
		w.expectJobWrites(t, verifiedWrites+createMap, verifiedWrites+createMap,
			"create configmap/n/a, "+verifiedWrites)
		w.expectBehind(t, "- - -")
	})
	runWithFixture(t, "fails", func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		w.rollOutWithout(t, "shop-02", w.failVerificationIn("shop-02"))
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "2 2 -", imageField)
		w.expectBehind(t, "- - VerificationFailed")
		w.expectAuditCount(t, 1)
	})
	runWithFixture(t, "fails after a repair of drift", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, verifiedStage("1"))
		w.kubectl("shop-02", inNamespace("delete deployment/web"))
		w.failJobsIn("shop-02")
		for range 2 {
			w.expectSync(t, "- - VerificationFailed")
			w.expectBehind(t, "- - VerificationFailed")
		}
	})
	runWithFixture(t, "omits the replaced Job of a ConfigMap", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(verificationJob("smoke", "1")), applyCommand(configMap("a", "1"))))
		w.mustRollOut(t, verifiedStage("2"))
		w.addMember()
		w.expectSync(t, "- - - ok,ok")
		const all = "create configmap/n/a, " + smokeWrites + ", " + verifiedWrites
		w.expectJobWrites(t, all, all, all, "create configmap/n/a, "+verifiedWrites)
	})
}

func TestSyncOnConnect_RetriesInterruptedSync(t *testing.T) {
	for name, interrupt := range map[string]func(*testing.T, *fixture, *fakeBridge){
		"shutdown": func(_ *testing.T, _ *fixture, b *fakeBridge) { b.cancel() },
		"crash":    func(_ *testing.T, w *fixture, b *fakeBridge) { w.withLock(b.crash) },
		"freeze":   func(_ *testing.T, w *fixture, _ *fakeBridge) { w.freeze("shops") },
		"deploy": func(t *testing.T, w *fixture, _ *fakeBridge) {
			w.mustRollOut(t, deployStage(applyCommand(verificationJob("smoke", "1")), applyWeb("3")))
		},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, verifiedStage("1"))
			w.addMember()
			w.specs[0].SyncOnConnect, w.specs[0].AutoRollback, w.specs[0].Waves[0].Soak = true, true, time.Minute
			b, ctx := w.newCrashableBridge(t)
			ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
			defer cancel()
			time.AfterFunc(30*time.Second, func() { interrupt(t, w, b) })
			must.NoError(t, b.groups().AutoSyncer.Run(ctx))
			w.withLock(func() { clear(w.frozen) })
			w.runRollbacks(t, 7*time.Minute)
			w.expectIncomplete(t, 0, 0)
			w.syncAutomatically(t, 3*time.Minute)
			w.expectBehind(t, "- - - -")
			want := []string{verifiedWrites, verifiedWrites, verifiedWrites,
				"create " + webKey + ", update " + webKey + ", " + smokeWrites}
			if name == "deploy" {
				again := verifiedWrites + ", update " + webKey + ", " + smokeWrites
				copy(want, []string{again, again, again})
			}
			w.expectJobWrites(t, want...)
		})
	}
}

func TestSyncOnConnect_DoesNotRetryAbortedSync(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		withFixture(t, func(t *testing.T, w *fixture) {
			w.leaveBehind(t)
			w.specs[0].SyncOnConnect, w.specs[0].AutoRollback, w.specs[0].Waves[0].Soak = true, true, time.Minute
			b, ctx := w.newCrashableBridge(t)
			time.AfterFunc(30*time.Second, func() {
				if crashes {
					w.withLock(b.crash)
				}
				if _, err := w.groups().Supervisor.Abort(t.Context(), "shops", "", "ada"); err != nil {
					t.Error(err)
				}
			})
			time.AfterFunc(5*time.Minute, b.cancel)
			must.NoError(t, b.groups().AutoSyncer.Run(ctx))
			w.runRollbacks(t, 7*time.Minute)
			w.syncAutomatically(t, time.Hour)
			w.expect(t, webKey, "2 1 2", imageField)
			w.expectAuditCount(t, 1)
		})
	}
}

func TestSyncOnConnect_RollsBackInterruptedAttemptWithFailedRetry(t *testing.T) {
	for name, want := range map[string]string{"update": "2 2 1", "creation": "2 2 -"} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			if name == "update" {
				w.mustRollOut(t, deployStage(applyCommand(configMap("a", "1")), applyWeb("1")))
			}
			w.deployWithout(t, "shop-02", applyCommand(configMap("a", "2")), applyWeb("2"),
				applyCommand(verificationJob("smoke", "1")))
			w.specs[0].SyncOnConnect, w.specs[0].AutoRollback, w.specs[0].Waves[0].Soak = true, true, 5*time.Minute
			w.failJobsIn("shop-02")
			for range 2 {
				b, ctx := w.newCrashableBridge(t)
				time.AfterFunc(2*time.Minute, b.cancel)
				must.NoError(t, b.groups().AutoSyncer.Run(ctx))
				w.expect(t, webKey, "2 2 2", imageField)
			}
			w.syncAutomatically(t, time.Hour)
			w.expect(t, webKey, want, imageField)
			w.expect(t, "configmap/n/a", want, dataField)
			w.expectIncomplete(t, 0, 0)
			w.intercept = nil
			w.expectSync(t, "- - ok,ok")
		})
	}
}

func TestBehind_ShowsReleaseThatWasRolledBackDuringSync(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		s := deployStage(applyWeb("1"))
		w.mustRollOut(t, s)
		w.addMember()
		w.specs[0].Waves[0].Soak = 5 * time.Minute
		time.AfterFunc(time.Minute, func() { w.rollBack(t, revert.RollbackOptions{RolloutID: s.id}) })
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "- - - 1", imageField)
		w.expectBehind(t, "- - - NotDeleted")
		w.expectSync(t, "- - - NotDeleted")
	})
}
