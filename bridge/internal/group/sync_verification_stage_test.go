package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// jobStage returns a stage that only runs a verification Job.
func jobStage(name, image string) *stage {
	return deployStage(applyCommand(verificationJob(name, image)))
}

func TestVerificationStage_FailureKeepsReleaseFromOtherMembers(t *testing.T) {
	for _, failing := range []string{"shop-00", "shop-01"} {
		runWithFixture(t, failing, func(t *testing.T, w *fixture) {
			w.deployWithout(t, "shop-02", applyCommand(configMap("a", "1")), applyWeb("1"))
			w.setConnected("shop-02", false)
			w.failJobsIn(failing)
			expectText(t, w.rollOut(t, jobStage("smoke", "1")), "verification job smoke-")
			w.setConnected("shop-02", true)
			w.addMember()
			w.syncAutomatically(t, time.Hour)
			if len(w.changed) > 0 {
				t.Errorf("changed %v, want no part of the release to be copied", w.changed)
			}
			want := map[string]string{
				"shop-00": "VerificationFailed NotVerified", "shop-01": "NotVerified VerificationFailed",
			}
			w.expectBehind(t, want[failing]+" ReleaseFailed ReleaseFailed", "has not passed the verification of")
			expectText(t, w.sync(t).Error, "verification job smoke-")
			w.intercept = nil
			w.sync(t)
			w.expectBehind(t, "- - - -")
		})
	}
}

func TestVerificationStage_FailureLastsUntilSameJobsPass(t *testing.T) {
	deployAndFail := func(t *testing.T, w *fixture) {
		t.Helper()
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.deployWithout(t, "shop-02", applyWeb("2"))
		expectText(t, w.rollOut(t, jobStage("smoke", failingImage)), "verification job smoke-")
	}
	const failed = "VerificationFailed NotVerified ReleaseFailed"
	runWithFixture(t, "another Job passes", func(t *testing.T, w *fixture) {
		deployAndFail(t, w)
		w.mustRollOut(t, jobStage("load", "1"))
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, failed)
	})
	runWithFixture(t, "one of two failed Jobs passes", func(t *testing.T, w *fixture) {
		deployAndFail(t, w)
		expectText(t, w.rollOut(t, jobStage("load", failingImage)), "verification job load-")
		w.mustRollOut(t, jobStage("load", "1"))
		w.expectBehind(t, failed)
	})
	runWithFixture(t, "the same Job passes", func(t *testing.T, w *fixture) {
		deployAndFail(t, w)
		w.rollOutWithout(t, "shop-02", jobStage("smoke", "1"))
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "2 2 2", imageField)
		w.expectBehind(t, "- - -")
	})
	runWithFixture(t, "the pipeline runs again", func(t *testing.T, w *fixture) {
		deployAndFail(t, w)
		for range 2 {
			w.deployWithout(t, "shop-02", applyWeb("2"))
			w.syncAutomatically(t, time.Hour)
			w.expectBehind(t, "NotVerified NotVerified ReleaseFailed")
		}
		w.rollOutWithout(t, "shop-02", jobStage("smoke", "1"))
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - -")
	})
	runWithFixture(t, "a sync follows the same deploy", func(t *testing.T, w *fixture) {
		deployAndFail(t, w)
		w.mustRollOut(t, deployStage(applyWeb("2")))
		expectText(t, w.sync(t).Error, "verification job smoke-")
	})
	for name, s := range map[string]*stage{
		"another manifest": deployStage(applyWeb("3")), "the Job passes with the deploy": verifiedStage("1"),
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			deployAndFail(t, w)
			w.mustRollOut(t, s)
			w.expectBehind(t, "- - -")
		})
	}
	runWithFixture(t, "a patch follows", func(t *testing.T, w *fixture) {
		deployAndFail(t, w)
		w.mustRollOut(t, newStage("Patch", appendArg()))
		w.expectBehind(t, "VerificationFailed NotVerified ReleaseFailed")
		w.mustRollOut(t, patchLiveObject("y"))
		w.expectBehind(t, "Outdated Outdated Outdated", "VerificationFailed")
	})
	runWithFixture(t, "the deploy is rolled back", func(t *testing.T, w *fixture) {
		deployAndFail(t, w)
		w.rollBack(t, revert.RollbackOptions{})
		w.addMember()
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "1 1 1 1", imageField)
		w.expectBehind(t, "- - - -")
	})
}

func TestVerificationStage_RunsInMemberThatMissedIt(t *testing.T) {
	runWithFixture(t, "with the deploy", func(t *testing.T, w *fixture) {
		w.rollOutWithout(t, "shop-02", verifiedStage("1"))
		w.rollOutWithout(t, "shop-02", jobStage("load", "1"))
		w.syncAutomatically(t, time.Hour)
		const load = "create job/n/load, delete job/n/load"
		w.expectJobWrites(t, verifiedWrites+", "+load, verifiedWrites+", "+load,
			"create "+webKey+", create job/n/smoke, create job/n/load, delete job/n/smoke, delete job/n/load")
		w.expectBehind(t, "- - -")
	})
	runWithFixture(t, "with the values of that stage", func(t *testing.T, w *fixture) {
		w.failVerificationIn("shop-02")
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.rollOutWithout(t, "shop-02", jobStage("smoke", tagPlaceholder))
		w.expectBehind(t, "- - Behind")
		w.specs[0].Overrides = nil
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - VerificationFailed")
		w.expectSync(t, "- - ok")
	})
}

func TestVerificationStage_BelongsToLastDeployOfItsApplication(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		of := func(application, manifest string) *stage {
			return deployStage(applyCommand(annotated(manifest, "moniker.spinnaker.io/application", application)))
		}
		w.mustRollOut(t, of("web", workload("Deployment", "worker", "1")))
		w.mustRollOut(t, of("web", workload("Deployment", "web", "1")))
		w.mustRollOut(t, of("api", workload("Deployment", "api", "1")))
		expectText(t, w.rollOut(t, of("web", verificationJob("smoke", failingImage))), "verification job smoke-")
		w.addMember()
		w.syncAutomatically(t, time.Hour)
		w.expect(t, "deployment/n/api", "1 1 1 1", imageField)
		w.expect(t, "deployment/n/worker", "1 1 1 -", imageField)
		w.expectBehind(t, "VerificationFailed NotVerified NotVerified ReleaseFailed",
			"verification of deployment/n/web;")
	})
}

func TestBehind_KeepsRolledBackReleaseOfFailedSync(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		s := verifiedStage("1")
		w.rollOutWithout(t, "shop-02", s)
		w.failJobsIn("shop-02")
		w.expectSync(t, "- - VerificationFailed")
		w.rollBack(t, revert.RollbackOptions{RolloutID: s.id})
		w.expect(t, webKey, "1 1 2", imageField)
		w.expectBehind(t, "- - RollbackIncomplete")
	})
}

func TestVerificationStage_PassingRerunReleasesConnectedMember(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployWithout(t, "shop-02", applyCommand(configMap("a", "1")), applyWeb("1"))
		expectText(t, w.rollOut(t, jobStage("smoke", failingImage)), "verification job smoke-")
		failed := w.newestRollout(t).Target
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "1 1 -", imageField)
		w.mustRollOut(t, jobStage("smoke", "1"))
		if passed := w.newestRollout(t).Target; passed != failed {
			t.Errorf("got the targets %q and %q, want the same, so that the rerun resolves the warning", failed, passed)
		}
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "1 1 1", imageField)
		w.expectBehind(t, "- - -")
	})
}

func TestSyncOnConnect_SkipsReleaseThatFailedVerificationInOtherGroup(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployWithout(t, "shop-02", applyWeb("1"))
		w.rollOutToOtherGroup(t, deployStage(applyWeb("1")), "shop-00")
		s := jobStage("smoke", failingImage)
		s.group = "other"
		expectText(t, w.rollOut(t, s), "verification job smoke-")
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "1 1 -", imageField)
		w.expectBehind(t, "- - FailedInOtherGroup", "another group")
		w.expectAuditCount(t, 1)

		w.deployWithout(t, "shop-02", applyWeb("2"))
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "2 2 2", imageField)
	})
}

func TestSyncOnConnect_MatchesFailureWithoutApplicationByNamespace(t *testing.T) {
	applyIn := func(namespace, manifest string) *stage {
		return deployStage(applyCommand(strings.Replace(manifest, `"namespace":"n"`, `"namespace":"`+namespace+`"`, 1)))
	}
	for name, c := range map[string]struct{ workload, job, want string }{
		"unrelated":       {"m", "m", "-"},
		"tested workload": {"n", "m", "FailedInOtherGroup"},
		"Job":             {"m", "n", "FailedInOtherGroup"},
		"unknown release": {"", "m", "FailedInOtherGroup"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.deployWithout(t, "shop-02", applyWeb("1"))
			w.rollOutToOtherGroup(t, applyIn(c.job, verificationJob("smoke", "1")), "shop-00")
			if c.workload != "" {
				w.rollOutToOtherGroup(t, applyIn(c.workload, workload("Deployment", "api", "1")), "shop-00")
			}
			s := applyIn(c.job, verificationJob("smoke", failingImage))
			s.group = "other"
			expectText(t, w.rollOut(t, s), "verification job smoke-")
			w.syncAutomatically(t, time.Hour)
			w.expectBehind(t, "- - "+c.want)
		})
	}
}

func TestVerificationStage_TestsEveryWorkloadOfLastPipeline(t *testing.T) {
	worker := func(image string) *stage { return deployStage(applyCommand(workload("Deployment", "worker", image))) }
	config := func(data string) *stage { return deployStage(applyCommand(configMap("a", data))) }
	withScript := deployStage(applyCommand(configMap("a", "1")), applyCommand(verificationJob("smoke", failingImage)))
	for name, c := range map[string]struct{ second, verify, later *stage }{
		"two workloads":           {worker("1").inPipeline("p:2:1"), jobStage("smoke", failingImage), worker("2")},
		"a later ConfigMap":       {config("1"), jobStage("smoke", failingImage), config("2")},
		"a ConfigMap for the Job": {config("0"), withScript.inPipeline("p:3:1"), config("2")},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")).inPipeline("p:1:1"))
			w.mustRollOut(t, c.second)
			expectText(t, w.rollOut(t, c.verify), "verification job smoke-")
			w.mustRollOut(t, c.later)
			w.addMember()
			w.syncAutomatically(t, time.Hour)
			w.expect(t, webKey, "1 1 1 -", imageField)
			w.expectBehind(t, "VerificationFailed NotVerified NotVerified ReleaseFailed")
		})
	}
}

func TestVerification_OfConfigMapLeavesEarlierPipelineCurrent(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")).inPipeline("p:1:1"))
		s := deployStage(applyCommand(configMap("a", "1")), applyCommand(verificationJob("smoke", failingImage)))
		expectText(t, w.rollOut(t, s.inPipeline("q:1:1")), "verification job smoke-")
		w.expectBehind(t, "- - -")
	})
}

func TestSyncOnConnect_SkipsReleaseThatOtherGroupOnlyVerified(t *testing.T) {
	for rerun, want := range map[string]string{"load": "1 1 -", "smoke": "1 1 1"} {
		runWithFixture(t, rerun+" passes later", func(t *testing.T, w *fixture) {
			w.deployWithout(t, "shop-02", applyWeb("1"))
			w.rollOutToOtherGroup(t, jobStage("smoke", "1"), "shop-00")
			s := jobStage("smoke", failingImage)
			s.group = "other"
			expectText(t, w.rollOut(t, s), "verification job smoke-")
			w.rollOutToOtherGroup(t, jobStage(rerun, "1"), "shop-00")
			w.syncAutomatically(t, time.Hour)
			w.expect(t, webKey, want, imageField)
		})
	}
}

func TestVerificationStage_IsRepairedByPassingSync(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.failJobsIn("shop-02")
		s := jobStage("smoke", "1")
		expectText(t, w.rollOut(t, s), "verification job smoke-")
		for _, want := range []string{"[]", "[" + s.id + "]"} {
			w.sync(t)
			statuses, err := w.groups().Monitor.Check(t.Context(), allVisible)
			must.NoError(t, err)
			expectText(t, fmt.Sprint(statuses["shops"].RepairedStages), want)
			w.intercept = nil
		}
	})
}
