package pipelines

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// stageTimeout ends stages that can never succeed. It leaves enough time to reach the first wave on a busy machine.
const stageTimeout = 30 * time.Second

// TestPipelines runs each pipeline on each kind of account. The expected state is the same for all of them, except
// that a group stops a failing change in its first wave.
func TestPipelines(t *testing.T) {
	s := newSuite(t)
	targets := []struct {
		kind, account string
		members       []int
	}{
		{"stock", s.env.Clusters[second].StockAccount, []int{second}},
		{"agent", s.clusters[third].account, []int{third}},
		{"group", defaultGroup, []int{canary, second, third}},
	}
	table := newResultTable(t, "stock", "agent", "group")
	slots := make(chan struct{}, *maxConcurrentCases)
	var pipelines sync.WaitGroup
	for name, run := range map[string]func(*testCase){
		"deploy": deployHealthy, "never_ready": deployNeverReady, "progress_deadline": deployPastDeadline,
		"versioned_config_map": versionConfigMap, "versioned_secret": versionSecret, "version_history": limitHistory,
		"blue_green": blueGreen, "highlander": highlander, "disable_enable": disableAndEnable,
		"scale": scale, "patch": patch, "undo": undoRollout, "rolling_restart": rollingRestart,
		"delete_by_name": deleteByName, "delete_by_label": deleteByLabel,
		"dynamic_target": selectDynamicTargets, "find_artifacts": findArtifacts,
		"job_properties": runJobWithProperties, "job_generate_name": runGeneratedJob, "job_failure": runFailingJob,
		"crd": deployCRD, "new_namespace": deployNamespace,
		"replace": replace, "recreate": recreate, "invalid_manifest": deployInvalid,
	} {
		pipelines.Go(func() {
			t.Run(name, func(t *testing.T) {
				var cases sync.WaitGroup
				for _, target := range targets {
					cases.Go(func() {
						t.Run(target.kind, func(t *testing.T) {
							slots <- struct{}{}
							defer func() { <-slots }()
							table.record(t, name, target.kind)
							run(s.newCase(t, target.account, target.members...))
						})
					})
				}
				cases.Wait()
			})
		})
	}
	pipelines.Wait()
}

// healthyWeb returns the state of the Deployment "web" with two ready pods, and more lines.
func healthyWeb(image string, more ...string) []string {
	return append(more, "Deployment web "+image+" x2", "Pods "+image+" ready x2")
}

func deployHealthy(c *testCase) {
	c.runToSuccess(c.deploy(c.deployment("web:1"), c.service()))
	c.expect(healthyWeb("web:1", "Service front")...)
}

func deployNeverReady(c *testCase) {
	e := c.runToFailure(c.deploy(c.deployment(unreadyImage)).withTimeout(stageTimeout))
	c.expectError(e, "timed out")
	if c.isGroup() {
		awaitStopped(c, e, reasoncode.StageTimedOut)
	}
	c.expectOnlyInFirstWave("Deployment web web:unready x2", "Pods web:unready unready x2")
}

func deployPastDeadline(c *testCase) {
	e := c.runToFailure(c.deploy(c.deployment(unreadyImage).withSpec("progressDeadlineSeconds", 5)))
	c.expectError(e, "progress ?deadline")
	c.expectMemberNamed(e, canary)
	c.expectOnlyInFirstWave("Deployment web web:unready x2", "Pods web:unready unready x2")
}

func versionConfigMap(c *testCase) {
	deploy := func(value string) object {
		return c.deploy(c.configMap(value), c.deployment("web:1").mountingConfigMap("settings"))
	}
	// Unchanged content reuses its version.
	c.runToSuccess(deploy("red"), deploy("blue"), deploy("blue"))
	c.expect("ConfigMap settings-v000 red", "ConfigMap settings-v001 blue",
		"Deployment web web:1 mounts=settings-v001 x2", "Pods web:1 ready x2")
}

func versionSecret(c *testCase) {
	deploy := func(value string) object {
		return c.deploy(c.secret([]byte(value)), c.deployment("web:1").mountingSecret("credentials"))
	}
	c.runToSuccess(deploy("old"), deploy("new"))
	c.expect("Secret credentials-v000 old", "Secret credentials-v001 new",
		"Deployment web web:1 mounts=credentials-v001 x2", "Pods web:1 ready x2")
}

func limitHistory(c *testCase) {
	deploy := func(image string) object {
		return c.deploy(c.replicaSet(image).withStrategy("max-version-history", "2"))
	}
	c.runToSuccess(deploy("web:1"), deploy("web:2"), deploy("web:3"))
	c.expect("ReplicaSet web-v001 web:2 x2", "Pods web:2 ready x2",
		"ReplicaSet web-v002 web:3 x2", "Pods web:3 ready x2")
}

// blueGreen uses the original name of the strategy, because Orca in Spinnaker 1.28 rejects "bluegreen".
func blueGreen(c *testCase) {
	c.runToSuccess(c.deploy(c.service()),
		c.deployWithTraffic("redblack", c.replicaSet("web:1")),
		c.deployWithTraffic("redblack", c.replicaSet("web:2")))
	c.expect("Service front", "ReplicaSet web-v000 web:1 x2", "Pods web:1 ready x2",
		"ReplicaSet web-v001 web:2 traffic x2", "Pods web:2 ready traffic x2")
}

func highlander(c *testCase) {
	c.runToSuccess(c.deploy(c.service()),
		c.deployWithTraffic("highlander", c.replicaSet("web:1")),
		c.deployWithTraffic("highlander", c.replicaSet("web:2")))
	c.expect("Service front", "ReplicaSet web-v001 web:2 traffic x2", "Pods web:2 ready traffic x2")
}

func disableAndEnable(c *testCase) {
	c.runToSuccess(c.deploy(c.service()), c.deployWithTraffic("none", c.replicaSet("web:1")),
		c.onManifest("disableManifest", "replicaSet web-v000"))
	c.expect("Service front", "ReplicaSet web-v000 web:1 x2", "Pods web:1 ready x2")
	c.runToSuccess(c.onManifest("enableManifest", "replicaSet web-v000"))
	c.expect("Service front", "ReplicaSet web-v000 web:1 traffic x2", "Pods web:1 ready traffic x2")
}

func scale(c *testCase) {
	c.runToSuccess(c.deploy(c.deployment("web:1")),
		c.onManifest("scaleManifest", "deployment web").with(object{"replicas": 3}))
	c.expect("Deployment web web:1 x3", "Pods web:1 ready x3")
}

func patch(c *testCase) {
	c.runToSuccess(c.deploy(c.deployment("web:1")), c.onManifest("patchManifest", "deployment web").with(object{
		"source": "text", "options": object{"mergeStrategy": "strategic", "record": true},
		"patchBody": []object{{"spec": object{"template": podTemplate("web", "web:2")}}},
	}))
	c.expect(healthyWeb("web:2")...)
}

func undoRollout(c *testCase) {
	c.runToSuccess(c.deploy(c.deployment("web:1")), c.deploy(c.deployment("web:2")), c.undo())
	c.expect(healthyWeb("web:1")...)
}

func rollingRestart(c *testCase) {
	c.runToSuccess(c.deploy(c.deployment("web:1")), c.onManifest("rollingRestartManifest", "deployment web"))
	c.expect("Deployment web web:1 restarted x2", "Pods web:1 ready restarted x2")
}

func deleteByName(c *testCase) {
	c.runToSuccess(c.deploy(c.deployment("web:1"), c.service()),
		c.onManifest("deleteManifest", "deployment web").with(object{"cascading": true}, "options"))
	c.expect("Service front")
}

func deleteByLabel(c *testCase) {
	label := object{"tier": "old"}
	c.runToSuccess(
		c.deploy(c.deployment("web:1"), c.service().with(label, "metadata", "labels"),
			c.workload("Deployment", "legacy", "legacy:1").with(label, "metadata", "labels")),
		c.stage("deleteManifest", object{
			"app": application, "location": c.namespace, "mode": "label", "kinds": []string{"deployment", "service"},
			"labelSelectors": object{
				"selectors": []object{{"key": "tier", "kind": "EQUALS", "values": []string{"old"}}},
			},
			"options": object{"cascading": true},
		}))
	c.expect(healthyWeb("web:1")...)
}

func selectDynamicTargets(c *testCase) {
	// Creation timestamps have a resolution of one second, so the first version is selected by its size.
	c.runToSuccess(c.deploy(c.replicaSet("web:1").withSpec("replicas", 3)), c.deploy(c.replicaSet("web:2")),
		c.onReplicaSet("deleteManifest", "largest").with(object{"cascading": true}, "options"),
		c.onReplicaSet("scaleManifest", "newest").with(object{"replicas": 1}))
	c.expect("ReplicaSet web-v001 web:2 x1", "Pods web:2 ready x1")
}

func findArtifacts(c *testCase) {
	e := c.runToSuccess(c.deploy(c.deployment("web:1")), c.onManifest("findArtifactsFromResource", "deployment web"))
	artifacts, _ := e.Stage(1).Outputs["artifacts"].([]any)
	if !slices.ContainsFunc(artifacts, func(artifact any) bool {
		fields, _ := artifact.(map[string]any)
		return fields["type"] == "docker/image" && fields["reference"] == "web:1"
	}) {
		c.t.Errorf("got artifacts %v, want the image web:1", artifacts)
	}
	c.expect(healthyWeb("web:1")...)
}

func expectProperties(c *testCase, e *orca.Execution) {
	c.t.Helper()
	if outputs := e.Stage(0).Outputs; fmt.Sprint(outputs["answer"]) != "42" || outputs["color"] != "red" {
		c.t.Errorf("got answer=%v and color=%v, want 42 and red", outputs["answer"], outputs["color"])
	}
}

func runJobWithProperties(c *testCase) {
	expectProperties(c, c.runToSuccess(c.runJob(c.job(propertiesImage)).withProperties()))
	c.expect("Job task Complete")
}

func runGeneratedJob(c *testCase) {
	e := c.runToSuccess(c.runJob(c.generatedJob(propertiesImage)).withProperties())
	expectProperties(c, e)
	name := c.jobName(e)
	if !strings.HasPrefix(name, "task-") {
		c.t.Errorf("got Job %q, want the prefix task-", name)
	}
	c.expect("Job " + name + " Complete")
}

func runFailingJob(c *testCase) {
	e := c.runToFailure(c.runJob(c.job(crashingImage)))
	c.expectError(e, "backoff ?limit")
	c.expectMemberNamed(e, canary)
	c.expectOnlyInFirstWave("Job task Failed")
}

func deployCRD(c *testCase) {
	c.runToSuccess(c.deploy(c.widgetCRD(), c.widget("red")))
	c.expectWidget("red")
}

func deployNamespace(c *testCase) {
	c.useNewNamespace()
	c.runToSuccess(c.deploy(c.namespaceManifest(), c.deployment("web:1")))
	c.expect(healthyWeb("web:1")...)
}

// redeployWithStrategy deploys two versions of a Deployment with a strategy, and asserts whether the second one is a
// new object.
func redeployWithStrategy(c *testCase, strategy string, wantNewObject bool) {
	c.t.Helper()
	c.runToSuccess(c.deploy(c.deployment("web:1").withStrategy(strategy, "true")))
	uids := map[int]types.UID{}
	for _, n := range c.members {
		uids[n] = c.getDeployment(n).UID
	}
	c.runToSuccess(c.deploy(c.deployment("web:2").withStrategy(strategy, "true")))
	c.expect(healthyWeb("web:2")...)
	for n, uid := range uids {
		if isNew := c.getDeployment(n).UID != uid; isNew != wantNewObject {
			c.t.Errorf("cluster %s: Deployment is a new object: %t, want %t", c.clusters[n].account, isNew,
				wantNewObject)
		}
	}
}

func replace(c *testCase) { redeployWithStrategy(c, "replace", false) }

func recreate(c *testCase) { redeployWithStrategy(c, "recreate", true) }

func deployInvalid(c *testCase) {
	e := c.runToFailure(c.deploy(c.deployment("web:1").withSpec("replicas", -1)))
	c.expectError(e, `spec\.replicas`)
	c.expect()
}
