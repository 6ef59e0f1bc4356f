package pipelines

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// crashLogLine is the last log line of a container with crashingImage.
const crashLogLine = "fatal: exit code 1"

// failureCause is a Deployment that never becomes ready.
type failureCause struct {
	name     string
	manifest func(*testCase) object
	// prepare, if set, makes the Deployment fail in one cluster and succeed in the others. Without it, the Deployment
	// fails in every cluster.
	prepare func(c *testCase, n int, fails bool)
	// want has the patterns that the stage's error must match.
	want []string
}

func failureCauses() []failureCause {
	const container = `container "?main\b`
	image := func(name string, fields object) func(*testCase) object {
		return func(c *testCase) object { return c.deployment(name).withContainer(fields) }
	}
	probe := object{"httpGet": object{"path": "/healthz", "port": 80}, "periodSeconds": 1}
	lateProbe := object{"httpGet": probe["httpGet"], "initialDelaySeconds": 30}
	keyReference := object{"name": "settings", "key": "value"}
	return []failureCause{
		{"image_pull", image(missingImage, nil), nil, []string{webPod, container, missingImage, "not found"}},
		{"crash_loop", image(crashingImage, nil), nil, []string{webPod, container, "crash", `exit code 1\b`}},
		{"out_of_memory", image("web:oom", nil), nil, []string{webPod, container, "out of memory|OOMKilled"}},
		{"readiness_probe", image(unreadyImage, object{"readinessProbe": probe}), nil,
			[]string{webPod, container, "readiness probe", "/healthz"}},
		{"liveness_probe", image(unreadyImage, object{"livenessProbe": probe, "readinessProbe": lateProbe}), nil,
			[]string{webPod, container, "liveness probe"}},
		{"config_map_in_env", image("web:1", object{"envFrom": []object{{"configMapRef": object{"name": "settings"}}}}),
			createConfigUnlessFailing, []string{webPod, container, `configmap "settings"`}},
		{"secret_key_in_env",
			image("web:1", object{"env": []object{{"name": "A", "valueFrom": object{"secretKeyRef": keyReference}}}}),
			createConfigWithoutKeyIfFailing, []string{webPod, container, `key "value" not found in Secret`}},
		{"secret_in_volume", func(c *testCase) object { return c.deployment("web:1").mountingSecret("settings") },
			createConfigUnlessFailing, []string{webPod, `secret "settings"`}},
		{"unschedulable", func(c *testCase) object { return c.gated(c.deployment("web:1")) },
			openGateUnlessFailing, []string{webPod, "node affinity/selector"}},
		{"quota", image("web:1", nil), limitPodsIfFailing, []string{"exceeded quota: small"}},
		{"admission", image("web:1", object{"securityContext": object{"privileged": true}}),
			enforceBaselineIfFailing, []string{"violates PodSecurity", container}},
		{"unbound_claim", func(c *testCase) object {
			return c.deployment("web:1").withPodSpec("volumes",
				[]object{{"name": "data", "persistentVolumeClaim": object{"claimName": "uploads"}}})
		}, createClaimWithoutClassIfFailing, []string{webPod, "claim", "uploads"}},
	}
}

func (cause failureCause) run(c *testCase) {
	failing := c.members[0]
	if cause.prepare != nil {
		failing = c.lastMember()
		for _, n := range c.members {
			cause.prepare(c, n, n == failing)
		}
	}
	e := c.runToFailure(c.deploy(cause.manifest(c).failingAfter(failAfter)))
	c.t.Log(e)
	for _, pattern := range cause.want {
		c.expectError(e, pattern)
	}
	c.expectMemberNamed(e, failing)
	if strings.Contains(e.ErrorText(), crashLogLine) {
		c.t.Errorf("the error has log lines although the account did not opt in: %s", e)
	}
	if cause.prepare == nil {
		for _, n := range c.members[1:] {
			c.expectIn(n)
		}
	}
}

// createConfig creates the ConfigMap and the Secret "settings" with one key.
func (c *testCase) createConfig(n int, key string) {
	c.t.Helper()
	core, meta := c.clusters[n].kube.CoreV1(), metav1.ObjectMeta{Name: "settings"}
	_, err := core.ConfigMaps(c.namespace).Create(c.ctx,
		&corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{key: "red"}}, metav1.CreateOptions{})
	must.NoError(c.t, err)
	_, err = core.Secrets(c.namespace).Create(c.ctx,
		&corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{key: []byte("red")}}, metav1.CreateOptions{})
	must.NoError(c.t, err)
}

func createConfigUnlessFailing(c *testCase, n int, fails bool) {
	if !fails {
		c.createConfig(n, "value")
	}
}

func createConfigWithoutKeyIfFailing(c *testCase, n int, fails bool) {
	if fails {
		c.createConfig(n, "other")
	} else {
		c.createConfig(n, "value")
	}
}

func openGateUnlessFailing(c *testCase, n int, fails bool) {
	if !fails {
		c.openGate(n)
	}
}

func limitPodsIfFailing(c *testCase, n int, fails bool) {
	if fails {
		_, err := c.clusters[n].kube.CoreV1().ResourceQuotas(c.namespace).Create(c.ctx, &corev1.ResourceQuota{
			ObjectMeta: metav1.ObjectMeta{Name: "small"},
			Spec:       corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{"pods": resource.MustParse("1")}},
		}, metav1.CreateOptions{})
		must.NoError(c.t, err)
	}
}

func enforceBaselineIfFailing(c *testCase, n int, fails bool) {
	if fails {
		_, err := c.clusters[n].kube.CoreV1().Namespaces().Patch(c.ctx, c.namespace, types.MergePatchType,
			[]byte(`{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"baseline"}}}`), metav1.PatchOptions{})
		must.NoError(c.t, err)
	}
}

func createClaimWithoutClassIfFailing(c *testCase, n int, fails bool) {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "uploads"}}
	claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
	claim.Spec.Resources.Requests = corev1.ResourceList{"storage": resource.MustParse("1Gi")}
	if fails {
		claim.Spec.StorageClassName = new("absent")
	} else if c.env.ClusterKind == testenv.FullCluster { // A real control plane has no provisioner.
		volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: c.namespace}}
		volume.Spec.AccessModes, volume.Spec.Capacity = claim.Spec.AccessModes, claim.Spec.Resources.Requests
		volume.Spec.HostPath = &corev1.HostPathVolumeSource{Path: "/uploads"}
		_, err := c.clusters[n].kube.CoreV1().PersistentVolumes().Create(c.ctx, volume, metav1.CreateOptions{})
		must.NoError(c.t, err)
		claim.Spec.VolumeName = volume.Name
	}
	_, err := c.clusters[n].kube.CoreV1().PersistentVolumeClaims(c.namespace).
		Create(c.ctx, claim, metav1.CreateOptions{})
	must.NoError(c.t, err)
}

// Without the annotation, the stage shows the reason and keeps waiting.
func reasonWhileWaiting(c *testCase) {
	for _, n := range c.earlierMembers() {
		c.createConfig(n, "value")
	}
	id := c.start(c.deploy(c.deployment("web:1").mountingConfigMap("settings")))
	const reason = `(?i)` + webPod + `.*configmap \\?"settings\\?"`
	c.awaitDetails(id, reason)
	must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
		status, err := c.readStatus(ctx, c.newClient(), c.account, "deployment web")
		if err == nil && (status.Stable.State || status.Failed.State ||
			!regexp.MustCompile(reason).MatchString(status.Stable.Message) ||
			c.isGroup() && !strings.Contains(status.Stable.Message, c.clusters[third].account)) {
			err = fmt.Errorf("want an unstable status with the reason, got %+v", status)
		}
		return err
	}))
	c.createConfig(c.lastMember(), "value")
	c.awaitStatus(id, orca.Succeeded)
}

func equalReasonsAreFolded(c *testCase) {
	c.createConfig(canary, "value")
	// The longer limit gives both members time to report the reason on a busy machine.
	e := c.runToFailure(c.deploy(c.deployment("web:1").mountingConfigMap("settings").failingAfter("10s")))
	c.t.Log(e)
	// Orca repeats an error in several fields, so each line is checked on its own.
	reason := regexp.MustCompile(`(?i)configmap "settings"`)
	lines := slices.DeleteFunc(strings.Split(e.ErrorText(), "\n"), func(s string) bool {
		return !reason.MatchString(s)
	})
	if len(lines) == 0 || slices.ContainsFunc(lines, func(line string) bool {
		return len(reason.FindAllString(line, -1)) > 1 ||
			!strings.Contains(line, c.clusters[second].account) || !strings.Contains(line, c.clusters[third].account)
	}) {
		c.t.Errorf("want one reason that names both clusters, got %s", e)
	}
}

func jobWithBadImage(c *testCase) {
	e := c.runToFailure(c.runJob(c.job(missingImage).failingAfter(failAfter)))
	c.t.Log(e)
	c.expectError(e, `\btask-\w{5}\b.*container "?main\b.*`+missingImage)
	c.expectMemberNamed(e, c.members[0])
	c.expectOnlyInFirstWave("Job task Running")
}

// The crashing pods have exceeded the limit, and they remain until the new pods are available.
func olderRevisionDoesNotFail(c *testCase) {
	c.runToFailure(c.deploy(c.deployment(crashingImage).failingAfter(failAfter)))
	id := c.start(c.deploy(c.deployment("web:1").withSpec("minReadySeconds", 6).failingAfter(failAfter)))
	c.awaitState(c.members[0], "Pods web:1 ready x1", "Pods web:crash unready x2")
	c.awaitStatus(id, orca.Succeeded)
	c.expect(healthyWeb("web:1")...)
}

// The rerun changes nothing, so its pods have already been unschedulable for longer than the limit.
func rerunGetsTheFullLimit(c *testCase) {
	stage := c.deploy(c.gated(c.deployment("web:1")).failingAfter("20s"))
	c.runToFailure(stage)
	id := c.start(stage)
	c.awaitDetails(id, "node affinity/selector")
	// A read that gets no events in time cannot rule out an autoscaler, so it does not report the failure.
	must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
		status, err := c.readStatus(ctx, c.newClient(), c.clusters[c.members[0]].account, "deployment web")
		if err == nil && !status.Failed.State {
			return fmt.Errorf("want a failed status outside the pipeline, got %+v", status)
		}
		return err
	}))
	c.openGate(c.members...)
	c.awaitStatus(id, orca.Succeeded)
}

// After its only crash, the container needs longer than the limit to become ready.
func recoveredRestartDoesNotFail(c *testCase) {
	probe := object{"httpGet": object{"path": "/healthz", "port": 80}, "initialDelaySeconds": 12}
	c.runToSuccess(c.deploy(c.deployment("web:flaky").withContainer(object{"readinessProbe": probe}).
		failingAfter("6s")))
	c.expect(healthyWeb("web:flaky")...)
}

func autoscalerWaitDoesNotFail(c *testCase) {
	pool, first := c.namespace+"-pool", c.members[0]
	for _, n := range c.members[1:] {
		c.labelNode(n, pool, "autoscaled")
	}
	waiting := c.deployment("web:1").withPodSpec("nodeSelector", object{pool: "autoscaled"})
	id := c.start(c.deploy(waiting.failingAfter(failAfter)))
	c.awaitState(first, "Pods web:1 unready x2")
	// Pods that are younger and trigger no scale-up exceed a longer limit, so the first limit has long passed.
	stuck := c.gated(c.workload("Deployment", "other", "other:1")).failingAfter("9s")
	c.runToFailure(c.deploy(stuck).on(c.clusters[first].account))
	c.labelNode(first, pool, "autoscaled")
	c.awaitStatus(id, orca.Succeeded)
}

// Clouddriver deploys the ConfigMap and the Service before the Deployment.
func invalidAnnotationDeploysNothing(c *testCase) {
	e := c.runToFailure(c.deploy(c.configMap("red"), c.service(), c.deployment("web:1").failingAfter("soon")))
	c.t.Log(e)
	c.expectError(e, `web.*fairlead\.io/fail-after.*soon.*30s`)
	c.expect()
}

// Only the second cluster's account has a policy. In a group, that member's policy applies.
func accountPolicyFailsStage(c *testCase) {
	if !c.isGroup() {
		c = c.newCase(c.t, c.clusters[second].account, second)
	}
	for _, n := range c.members {
		createConfigUnlessFailing(c, n, n == second)
	}
	e := c.runToFailure(c.deploy(c.deployment("web:1").mountingConfigMap("settings")))
	c.expectError(e, webPod+`.*configmap "settings"`)
	c.expectMemberNamed(e, second)
}
