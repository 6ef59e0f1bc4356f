package pipelines

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// badImage is healthy wherever its gate is open. Cases keep the gate closed in the canary and open in later waves.
const badImage = "web:bad"

type groupCase struct {
	name, group string
	run         func(*testCase)
}

// TestGroupFaults runs pipelines on groups whose members fail or differ, and pipelines that are stopped.
func TestGroupFaults(t *testing.T) {
	s := newSuite(t)
	table := newResultTable(t, "group")
	slots := make(chan struct{}, *maxConcurrentCases)
	var cases sync.WaitGroup
	for _, gc := range []groupCase{
		{"cancel_stops_waves", defaultGroup, cancelStopsWaves},
		{"cancel_then_undo_in_canary", defaultGroup, cancelThenUndoInCanary},
		{"cancel_then_deploy_fix", defaultGroup, cancelThenDeployFix},
		{"stage_timeout_stops_waves", defaultGroup, stageTimeoutStopsWaves},
		{"freeze_stops_waves", freezableGroup, freezeStopsWaves},
		{"undo_after_stopped_rollout", quickGroup, undoAfterStoppedRollout},

		{"second_manifest_lacks_namespace", defaultGroup, secondManifestLacksNamespace},
		{"second_manifest_changes_immutable_field", defaultGroup, secondManifestChangesImmutableField},
		{"namespace_and_crd_pass_preflight", defaultGroup, namespaceAndCRDPassPreflight},

		{"config_map_stays_in_canary", quickGroup, configMapStaysInCanary},
		{"recreate_stays_in_canary", quickGroup, recreateStaysInCanary},
		{"crashing_replica_set_stays_in_canary", quickGroup, crashingReplicaSetStaysInCanary},
		{"failing_job_stays_in_canary", defaultGroup, failingJobStaysInCanary},

		{"job_fails_in_last_wave", defaultGroup, jobFailsInLastWave},
		{"generated_job_fails_in_last_wave", defaultGroup, generatedJobFailsInLastWave},
		{"replica_set_unready_in_last_wave", quickGroup, replicaSetUnreadyInLastWave},
		{"blue_green_unready_in_last_wave", quickGroup, blueGreenUnreadyInLastWave},
		{"failure_names_member", defaultGroup, failureNamesMember},
		{"maximum_failures_in_last_wave", tolerantGroup, maximumFailuresInLastWave},
		{"blue_green_leaves_out_failed_member", quickTolerantGroup, blueGreenLeavesOutFailedMember},

		{"stateful_set_partition", quickGroup, statefulSetPartition},
		{"stateful_set_on_delete", quickGroup, statefulSetOnDelete},

		{"blue_green_with_different_pods", defaultGroup, blueGreenWithDifferentPods},
		{"blue_green_with_different_versions", defaultGroup, blueGreenWithDifferentVersions},
		{"source_capacity_per_member", defaultGroup, sourceCapacityPerMember},
		{"different_config_map_versions", defaultGroup, differentConfigMapVersions},

		{"target_after_missed_release", defaultGroup, targetAfterMissedRelease},
		{"target_in_new_member", defaultGroup, targetInNewMember},
		{"target_after_partial_release", defaultGroup, targetAfterPartialRelease},
		{"target_by_size", defaultGroup, targetBySize},
		{"target_after_stopped_scale", defaultGroup, targetAfterStoppedScale},
		{"target_after_stopped_delete", defaultGroup, targetAfterStoppedDelete},
		{"target_after_failed_canary", defaultGroup, targetAfterFailedCanary},

		{"undo_with_different_revisions", defaultGroup, undoWithDifferentRevisions},
		{"undo_skips_failed_release", defaultGroup, undoSkipsFailedRelease},
		{"undo_skips_withdrawn_release", defaultGroup, undoSkipsWithdrawnRelease},
		{"undo_after_failed_fix", defaultGroup, undoAfterFailedFix},
		{"undo_in_child_pipeline", defaultGroup, undoInChildPipeline},
		{"undo_without_recorded_rollouts", defaultGroup, undoWithoutRecordedRollouts},
		{"undo_of_hotfix", defaultGroup, undoOfHotfix},
		{"undo_skips_new_member", defaultGroup, undoSkipsNewMember},
		{"undo_of_stateful_set", defaultGroup, undoOfStatefulSet},

		{"failed_job_keeps_log", defaultGroup, failedJobKeepsLog},
		{"failed_job_without_wait", defaultGroup, failedJobWithoutWait},
		{"failed_job_is_deleted", defaultGroup, failedJobIsDeleted},
		{"job_with_zero_ttl", defaultGroup, jobWithZeroTTL},
	} {
		cases.Go(func() {
			t.Run(gc.name, func(t *testing.T) {
				slots <- struct{}{}
				defer func() { <-slots }()
				table.record(t, gc.name, "group")
				gc.run(s.newCase(t, gc.group, canary, second, third))
			})
		})
	}
	cases.Wait()
}

// prepareBadRollout deploys a good version. It returns a stage that is blocked only in the canary, and a snapshot of
// the later wave.
func prepareBadRollout(c *testCase) (stage object, laterWave map[int][]string) {
	c.t.Helper()
	c.runToSuccess(c.deploy(c.deployment("web:1")))
	c.openGate(second, third)
	return c.deploy(c.gated(c.deployment(badImage))), c.snapshot(second, third)
}

// awaitRollout waits until the rollout of a pipeline satisfies a condition.
func awaitRollout(
	c *testCase, e *orca.Execution, what string, cond func(*adminv1.Rollout) bool,
) (found *adminv1.Rollout) {
	c.t.Helper()
	must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
		list, err := c.admin.ListRollouts(ctx,
			connect.NewRequest(&adminv1.ListRolloutsRequest{Group: c.account, Limit: 100}))
		if err != nil {
			return err
		}
		for _, r := range list.Msg.GetRollouts() {
			if r.GetExecution() == e.ID {
				found = r
				break
			}
		}
		if found == nil || !cond(found) {
			return fmt.Errorf("want a rollout that %s, got %v", what, found)
		}
		return nil
	}))
	return found
}

// awaitStopped waits until the rollout of a pipeline has stopped for a reason, and its task has failed.
func awaitStopped(c *testCase, e *orca.Execution, code reasoncode.Code) {
	c.t.Helper()
	awaitRollout(c, e, "has the reason "+string(code), func(r *adminv1.Rollout) bool {
		return r.GetReasonCode() == string(code)
	})
	if task := c.awaitTask(e); !task.Status.Failed {
		c.t.Errorf("want a failed Clouddriver task, got %q", task.Status.Status)
	}
}

// expectStopped asserts that the rollout of a stopped pipeline ends, and that it does not continue when the canary
// becomes healthy.
func expectStopped(c *testCase, e *orca.Execution, code reasoncode.Code, laterWave map[int][]string) {
	c.t.Helper()
	awaitStopped(c, e, code)
	c.openGate(canary)
	c.awaitState(canary, healthyWeb(badImage)...)
	c.expectIn(canary, healthyWeb(badImage)...)
	c.expectUntouched(laterWave)
}

func cancelStopsWaves(c *testCase) {
	stage, laterWave := prepareBadRollout(c)
	expectStopped(c, c.cancel(c.startBlocked(stage, badImage)), reasoncode.PipelineCanceled, laterWave)
}

func stageTimeoutStopsWaves(c *testCase) {
	stage, laterWave := prepareBadRollout(c)
	e := c.runToFailure(stage.withTimeout(stageTimeout))
	c.expectError(e, "timed out")
	expectStopped(c, e, reasoncode.StageTimedOut, laterWave)
}

// The canary is healthy again after the undo, but not with the change of the canceled pipeline.
func cancelThenUndoInCanary(c *testCase) {
	stage, laterWave := prepareBadRollout(c)
	e := c.cancel(c.startBlocked(stage, badImage))
	c.runToSuccess(c.undo().on(c.clusters[canary].account))
	c.awaitTask(e)
	c.expectUntouched(laterWave)
	c.expectIn(canary, healthyWeb("web:1")...)
}

func cancelThenDeployFix(c *testCase) {
	stage, _ := prepareBadRollout(c)
	e := c.cancel(c.startBlocked(stage, badImage))
	c.runToSuccess(c.deploy(c.deployment("web:fixed")))
	c.awaitTask(e)
	c.expect(healthyWeb("web:fixed")...)
	c.expectNoRevision(badImage, second, third)
}

func freezeStopsWaves(c *testCase) {
	const frozen = "frozen|freeze"
	stage, laterWave := prepareBadRollout(c)
	id := c.startBlocked(stage, badImage)
	_, err := c.admin.FreezeAccounts(c.ctx, connect.NewRequest(&adminv1.FreezeAccountsRequest{
		Patterns: []string{c.account}, Until: timestamppb.New(time.Now().Add(time.Hour)), Reason: "incident",
	}))
	must.NoError(c.t, err)
	c.t.Cleanup(func() {
		_, err := c.admin.UnfreezeAccounts(context.Background(),
			connect.NewRequest(&adminv1.UnfreezeAccountsRequest{Patterns: []string{c.account}}))
		must.NoError(c.t, err)
	})
	// The freeze is in effect once the group rejects an unrelated change.
	probe := testenv.Deploy(c.account, application, c.configMap("probe").
		with(object{"name": c.namespace, "namespace": metav1.NamespaceDefault}, "metadata"))
	must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
		task, _, err := c.newClient().Run(ctx, probe)
		if err == nil && !regexp.MustCompile(frozen).MatchString(fmt.Sprint(task.Status, task.ResultObjects)) {
			err = errors.New("the group is not frozen: " + task.Status.Status)
		}
		return err
	}))
	c.openGate(canary)
	c.expectError(c.awaitStatus(id, orca.Terminal), frozen)
	c.expectUntouched(laterWave)
}

func undoAfterStoppedRollout(c *testCase) {
	// With two good revisions, an undo in the later wave would succeed and be wrong.
	c.runToSuccess(c.deploy(c.deployment("web:1")), c.deploy(c.deployment("web:2")))
	laterWave := c.snapshot(second, third)
	c.runToFailure(c.deploy(c.deployment(unreadyImage)))
	c.runToSuccess(c.undo())
	c.expect(healthyWeb("web:2")...)
	c.expectUntouched(laterWave)
}

func secondManifestLacksNamespace(c *testCase) {
	first := c.configMap("red")
	other := *c
	other.useNewNamespace()
	other.createNamespace(other.namespace, canary, second)
	e := c.runToFailure(c.deploy(first, other.deployment("web:1")))
	c.expectMemberNamed(e, third)
	c.expectError(e, "not found")
	c.expect()
	other.expect()
}

func secondManifestChangesImmutableField(c *testCase) {
	otherSelector := c.workload("Deployment", "other", "web:1").with(object{"name": "web"}, "metadata")
	c.runToSuccess(c.deploy(otherSelector).on(c.clusters[third].account))
	before := c.snapshot(c.members...)
	e := c.runToFailure(c.deploy(c.configMap("red"), c.deployment("web:2")))
	c.expectMemberNamed(e, third)
	c.expectError(e, "immutable")
	c.expectUntouched(before)
}

func namespaceAndCRDPassPreflight(c *testCase) {
	c.useNewNamespace()
	c.runToSuccess(c.deploy(c.widget("red"), c.deployment("web:1").mountingConfigMap("settings"), c.configMap("red"),
		c.widgetCRD(), c.namespaceManifest()))
	c.expect("ConfigMap settings-v000 red", "Deployment web web:1 mounts=settings-v000 x2", "Pods web:1 ready x2")
	c.expectWidget("red")
}

func configMapStaysInCanary(c *testCase) {
	deploy := func(value, image string) object {
		return c.deploy(c.configMap(value).withStrategy("versioned", "false"),
			c.deployment(image).mountingConfigMap("settings"))
	}
	c.runToSuccess(deploy("good", "web:1"))
	laterWave := c.snapshot(second, third)
	c.expectMemberNamed(c.runToFailure(deploy("bad", unreadyImage)), canary)
	c.expectUntouched(laterWave)
	c.expectIn(canary, "ConfigMap settings bad", "Deployment web web:unready mounts=settings x2",
		"Pods web:1 ready x2", "Pods web:unready unready x1")
}

func recreateStaysInCanary(c *testCase) {
	c.runToSuccess(c.deploy(c.deployment("web:1")))
	laterWave := c.snapshot(second, third)
	c.expectMemberNamed(c.runToFailure(c.deploy(c.deployment(missingImage).withStrategy("recreate", "true"))), canary)
	c.expectUntouched(laterWave)
	c.expectIn(canary, "Deployment web web:missing x2", "Pods web:missing unready x2")
}

func crashingReplicaSetStaysInCanary(c *testCase) {
	// The stage timeout only ends the case if the group does not detect the crash.
	e := c.runToFailure(c.deploy(c.replicaSet(crashingImage)).withTimeout(2 * stageTimeout))
	c.expectMemberNamed(e, canary)
	c.expectOnlyInFirstWave("ReplicaSet web-v000 web:crash x2", "Pods web:crash unready x2")
}

// withDeadline makes a gated Job fail wherever the gate is closed.
func withDeadline(job object) object { return job.withSpec("activeDeadlineSeconds", 15) }

func failingJobStaysInCanary(c *testCase) {
	c.openGate(second, third)
	e := c.runToFailure(c.runJob(withDeadline(c.gated(c.job("task:1")))))
	c.expectMemberNamed(e, canary)
	c.expectError(e, "deadline")
	c.expectOnlyInFirstWave("Job task Failed")
}

func expectJobFailsInLastWave(c *testCase, job object) {
	c.t.Helper()
	c.openGate(canary, second)
	e := c.runToFailure(c.runJob(withDeadline(c.gated(job))))
	c.expectMemberNamed(e, third)
	c.expectError(e, "deadline")
	jobs, err := c.clusters[canary].kube.BatchV1().Jobs(c.namespace).List(c.ctx, metav1.ListOptions{})
	must.NoError(c.t, err)
	if len(jobs.Items) != 1 {
		c.t.Fatalf("the canary has %d Jobs, want 1", len(jobs.Items))
	}
	for n, outcome := range []string{canary: "Complete", second: "Complete", third: "Failed"} {
		c.expectIn(n, "Job "+jobs.Items[0].Name+" "+outcome)
	}
}

func jobFailsInLastWave(c *testCase) { expectJobFailsInLastWave(c, c.job("task:1")) }

func generatedJobFailsInLastWave(c *testCase) { expectJobFailsInLastWave(c, c.generatedJob("task:1")) }

func replicaSetUnreadyInLastWave(c *testCase) {
	c.openGate(canary, second)
	c.expectMemberNamed(c.runToFailure(c.deploy(c.gated(c.replicaSet("web:1")))), third)
	for n, readiness := range []string{canary: "ready", second: "ready", third: "unready"} {
		c.expectIn(n, "ReplicaSet web-v000 web:1 x2", "Pods web:1 "+readiness+" x2")
	}
}

// The old pods must keep their traffic, because the new ones are not ready everywhere.
func blueGreenUnreadyInLastWave(c *testCase) {
	c.openGate(canary, second)
	c.runToSuccess(c.deploy(c.service()), c.deployWithTraffic("bluegreen", c.replicaSet("web:1")))
	e := c.runToFailure(c.deployWithTraffic("bluegreen", c.gated(c.replicaSet("web:2"))))
	c.expectMemberNamed(e, third)
	if len(e.Stages) != 1 {
		c.t.Errorf("want no stage that disables the old version, got %s", e)
	}
	for n, readiness := range []string{canary: "ready", second: "ready", third: "unready"} {
		c.expectIn(n, "Service front", "ReplicaSet web-v000 web:1 traffic x2", "Pods web:1 ready traffic x2",
			"ReplicaSet web-v001 web:2 traffic x2", "Pods web:2 "+readiness+" traffic x2")
	}
}

// The pipeline continues without the third member, whose old pods must keep their traffic.
func blueGreenLeavesOutFailedMember(c *testCase) {
	c.openGate(canary, second)
	c.runToSuccess(c.deploy(c.service()), c.deployWithTraffic("bluegreen", c.replicaSet("web:1")))
	c.runToSuccess(c.deployWithTraffic("bluegreen", c.gated(c.replicaSet("web:2"))))
	for _, n := range []int{canary, second} {
		c.expectIn(n, "Service front", "ReplicaSet web-v000 web:1 x2", "Pods web:1 ready x2",
			"ReplicaSet web-v001 web:2 traffic x2", "Pods web:2 ready traffic x2")
	}
	c.expectIn(third, "Service front", "ReplicaSet web-v000 web:1 traffic x2", "Pods web:1 ready traffic x2",
		"ReplicaSet web-v001 web:2 traffic x2", "Pods web:2 unready traffic x2")
}

// deployFailingInLastWave runs a Deployment that exceeds its progress deadline only in the third cluster.
func deployFailingInLastWave(c *testCase, wantStatus string) *orca.Execution {
	c.t.Helper()
	c.openGate(canary, second)
	deployment := c.gated(c.deployment("web:1")).withSpec("progressDeadlineSeconds", 15)
	e := c.awaitStatus(c.start(c.deploy(deployment)), wantStatus)
	for n, readiness := range []string{canary: "ready", second: "ready", third: "unready"} {
		c.expectIn(n, "Deployment web web:1 x2", "Pods web:1 "+readiness+" x2")
	}
	return e
}

func failureNamesMember(c *testCase) {
	e := deployFailingInLastWave(c, orca.Terminal)
	c.expectMemberNamed(e, third)
	c.expectError(e, "progress ?deadline")
}

func maximumFailuresInLastWave(c *testCase) { deployFailingInLastWave(c, orca.Succeeded) }

func statefulSetPartition(c *testCase) {
	deploy := func(image string, partition int) object {
		return c.deploy(c.statefulSet(image,
			object{"type": "RollingUpdate", "rollingUpdate": object{"partition": partition}}).withSpec("replicas", 3))
	}
	c.runToSuccess(deploy("web:1", 0), deploy("web:2", 2))
	c.expect("StatefulSet web web:2 x3", "Pods web:1 ready x2", "Pods web:2 ready x1")
}

func statefulSetOnDelete(c *testCase) {
	onDelete := object{"type": "OnDelete"}
	c.runToSuccess(c.deploy(c.statefulSet("web:1", onDelete)), c.deploy(c.statefulSet("web:2", onDelete)))
	c.expect("StatefulSet web web:2 x2", "Pods web:1 ready x2")
}

// scaleMembers returns stages that scale a workload to n+1 replicas in cluster n, through the members' own accounts.
func scaleMembers(c *testCase, manifestName string) (stages []object) {
	for _, n := range c.members {
		stages = append(stages,
			c.onManifest("scaleManifest", manifestName).with(object{"replicas": n + 1}).on(c.clusters[n].account))
	}
	return stages
}

func blueGreenWithDifferentPods(c *testCase) {
	c.runToSuccess(c.deploy(c.service()), c.deployWithTraffic("bluegreen", c.replicaSet("web:1")))
	c.runToSuccess(scaleMembers(c, "replicaSet web-v000")...)
	c.runToSuccess(c.deployWithTraffic("bluegreen", c.replicaSet("web:2")))
	for _, n := range c.members {
		c.expectIn(n, "Service front", "ReplicaSet web-v001 web:2 traffic x2", "Pods web:2 ready traffic x2",
			fmt.Sprintf("ReplicaSet web-v000 web:1 x%d", n+1), fmt.Sprintf("Pods web:1 ready x%d", n+1))
	}
}

// Only the second member has v001. Each member keeps the capacity of its own latest version.
func blueGreenWithDifferentVersions(c *testCase) {
	c.runToSuccess(c.deploy(c.service()), c.deployWithTraffic("bluegreen", c.replicaSet("web:1")))
	c.runToSuccess(
		c.deployWithTraffic("bluegreen", c.replicaSet("web:hotfix").withSpec("replicas", 3)).
			on(c.clusters[second].account))
	c.runToSuccess(c.deployWithTraffic("bluegreen",
		c.replicaSet("web:2").withSpec("replicas", 1).withStrategy("use-source-capacity", "true")))
	old := []string{"Service front", "ReplicaSet web-v000 web:1 x2", "Pods web:1 ready x2"}
	for _, n := range []int{canary, third} {
		c.expectIn(n, append(old, "ReplicaSet web-v002 web:2 traffic x2", "Pods web:2 ready traffic x2")...)
	}
	c.expectIn(second, append(old, "ReplicaSet web-v001 web:hotfix x3", "Pods web:hotfix ready x3",
		"ReplicaSet web-v002 web:2 traffic x3", "Pods web:2 ready traffic x3")...)
}

func sourceCapacityPerMember(c *testCase) {
	c.runToSuccess(c.deploy(c.deployment("web:1")))
	c.runToSuccess(scaleMembers(c, "deployment web")...)
	c.runToSuccess(c.deploy(c.deployment("web:2").withStrategy("use-source-capacity", "true")))
	for _, n := range c.members {
		c.expectIn(n, fmt.Sprintf("Deployment web web:2 x%d", n+1), fmt.Sprintf("Pods web:2 ready x%d", n+1))
	}
}

// On its own account, the canary would reuse v000, the second member would choose v001, and the third one v002. Only
// v002 and later do not collide with different content.
func differentConfigMapVersions(c *testCase) {
	existing := [][]string{canary: {"red"}, second: {"blue"}, third: {"green", "yellow"}}
	var stages []object
	for n, values := range existing {
		for _, value := range values {
			stages = append(stages, c.deploy(c.configMap(value)).on(c.clusters[n].account))
		}
	}
	c.runToSuccess(stages...)
	c.runToSuccess(c.deploy(c.configMap("red"), c.deployment("web:1").mountingConfigMap("settings")))
	name := c.getDeployment(canary).Spec.Template.Spec.Volumes[0].ConfigMap.Name
	for n, values := range existing {
		want := []string{"ConfigMap " + name + " red", "Deployment web web:1 mounts=" + name + " x2"}
		for version, value := range values {
			want = append(want, fmt.Sprintf("ConfigMap settings-v%03d %s", version, value))
		}
		c.expectIn(n, append(want, "Pods web:1 ready x2")...)
	}
}
