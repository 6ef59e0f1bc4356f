package pipelines

import (
	"flag"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/integration/replay/recording"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

var record = flag.Bool("record", false, "with -run TestRecord, write the recordings of integration/replay")

// recordedCase is a case whose pipelines have names, by which integration/replay plays them.
type recordedCase struct {
	*testCase

	names, executions []string
}

// TestRecord records the scenarios of integration/replay, which asserts their results.
func TestRecord(t *testing.T) {
	if !*record {
		t.Skip("needs -record: this test overwrites the recordings of integration/replay")
	}
	s, proxy := newRecordingSuite(t)
	var cases sync.WaitGroup
	for name, run := range map[string]func(*recordedCase){
		"versioned-config-map": recordVersionedConfigMap, "rejected-manifest": recordRejectedManifest,
		"unhealthy-recreate": recordUnhealthyRecreate, "failed-job": recordFailedJob, "disable": recordDisable,
		"cancel": recordCancel, "undo": recordUndo, "bridge-crash": recordGatedRecreate,
	} {
		cases.Go(func() {
			t.Run(name, func(t *testing.T) {
				c := &recordedCase{testCase: &testCase{
					suite: s, t: t, ctx: must.Context(t, *caseTimeout), account: defaultGroup, namespace: name,
					members: []int{canary, second, third},
				}}
				c.createNamespace(name, c.members...)
				run(c)
				c.save(proxy)
			})
		})
	}
	cases.Wait()
}

// newRecordingSuite starts the environment with a proxy between the plugin and the bridge.
func newRecordingSuite(t *testing.T) (*suite, *recording.Proxy) {
	t.Helper()
	bridge := &url.URL{Scheme: "http"}
	proxy := recording.NewProxy(bridge)
	server := httptest.NewServer(proxy)
	t.Cleanup(func() {
		// Close would wait for the plugin's stream of accounts, which never ends.
		must.NoError(t, server.Config.Close())
	})
	sharedEnv.Options.Fiat = false // The player has no users.
	configure := sharedEnv.Options.Configure
	sharedEnv.Options.Configure = func(config map[string]any) {
		configure(config)
		for _, key := range []string{"spinnaker", "extensibility", "plugins", "Fairlead.Bridge", "config"} {
			config = config[key].(map[string]any)
		}
		bridge.Host, config["bridge"] = strings.TrimPrefix(config["bridge"].(string), "http://"), server.URL
	}
	s := newSuite(t)
	if bridge.Host == "" {
		t.Fatalf("recording needs its own environment: pass -run TestRecord, and unset %s", testenv.RunningEnvVariable)
	}
	return s, proxy
}

// nameExecution sets the name of an execution in the recording, and returns its ID.
func (c *recordedCase) nameExecution(name, id string) string {
	c.names, c.executions = append(c.names, name), append(c.executions, id)
	return id
}

func (c *recordedCase) run(name, wantStatus string, stages ...object) {
	c.t.Helper()
	c.awaitStatus(c.nameExecution(name, c.start(stages...)), wantStatus)
}

func (c *recordedCase) save(proxy *recording.Proxy) {
	c.t.Helper()
	scenario := recording.Scenario{
		Clouddriver: c.env.Clouddriver.Version, Orca: c.env.Orca.Version, Namespace: c.namespace,
	}
	for i, id := range c.executions {
		operations, err := proxy.Operations(id)
		must.NoError(c.t, err)
		scenario.Pipelines = append(scenario.Pipelines, recording.Pipeline{Name: c.names[i], Operations: operations})
	}
	must.NoError(c.t, scenario.Save(filepath.Join("..", "replay", "testdata", c.namespace+".yaml")))
}

func recordVersionedConfigMap(c *recordedCase) {
	deploy := func(value string) object {
		return c.deploy(c.configMap(value), c.deployment("web:1").mountingConfigMap("settings"), c.service())
	}
	c.run("deploy to one member", orca.Succeeded, c.deploy(c.configMap("green")).on(c.clusters[third].account))
	c.run("deploy red", orca.Succeeded, deploy("red"))
	c.run("deploy blue", orca.Succeeded, deploy("blue"))
}

func recordRejectedManifest(c *recordedCase) {
	otherSelector := c.workload("Deployment", "other", "web:1").with(object{"name": "web"}, "metadata")
	c.run("deploy to one member", orca.Succeeded, c.deploy(otherSelector).on(c.clusters[third].account))
	c.run("deploy", orca.Terminal, c.deploy(c.configMap("red"), c.deployment("web:2")))
}

func recordUnhealthyRecreate(c *recordedCase) {
	c.run("deploy", orca.Succeeded, c.deploy(c.deployment("web:1")))
	// This change fails by itself, so the group needs no short timeout that a healthy change could exceed.
	failing := c.deployment(unreadyImage).withSpec("progressDeadlineSeconds", 1)
	c.run("recreate", orca.Terminal, c.deploy(failing.withStrategy("recreate", "true")))
}

func recordFailedJob(c *recordedCase) {
	c.openGate(canary, second)
	id := c.nameExecution("run job", c.start(c.runJob(c.gated(c.generatedJob("task:1")))))
	pods := c.clusters[third].kube.CoreV1().Pods(c.namespace)
	var pending []corev1.Pod
	must.Eventually(c.t, *caseTimeout, "the Job has a pod in the last wave", func() bool {
		list, err := pods.List(c.ctx, metav1.ListOptions{})
		must.NoError(c.t, err)
		pending = list.Items
		return len(pending) > 0
	})
	_, err := pods.Patch(c.ctx, pending[0].Name, types.MergePatchType, []byte(`{"status":{"phase":"Failed"}}`),
		metav1.PatchOptions{}, "status")
	must.NoError(c.t, err)
	c.awaitStatus(id, orca.Terminal)
}

func recordDisable(c *recordedCase) {
	c.run("deploy service", orca.Succeeded, c.deploy(c.service()))
	c.run("deploy", orca.Succeeded, c.deployWithTraffic("none", c.replicaSet("web:1")))
	c.run("scale members", orca.Succeeded, scaleMembers(c.testCase, "replicaSet web-v000")...)
	c.run("disable", orca.Succeeded, c.onManifest("disableManifest", "replicaSet web-v000"))
}

func recordCancel(c *recordedCase) {
	c.run("deploy", orca.Succeeded, c.deploy(c.deployment("web:1")))
	e := c.cancel(c.nameExecution("deploy bad", c.startBlocked(c.deploy(c.gated(c.deployment(badImage))), badImage)))
	c.run("deploy fix", orca.Succeeded, c.deploy(c.deployment("web:fixed")))
	c.awaitTask(e)
}

func recordUndo(c *recordedCase) {
	c.run("deploy 1", orca.Succeeded, c.deploy(c.deployment("web:1")))
	c.run("deploy 2", orca.Succeeded, c.deploy(c.deployment("web:2")))
	id := c.nameExecution("deploy bad", c.startBlocked(c.deploy(c.deployment(unreadyImage)), unreadyImage))
	r := awaitRollout(c.testCase, &orca.Execution{ID: id}, "exists", func(*adminv1.Rollout) bool { return true })
	_, err := c.admin.AbortRollouts(c.ctx,
		connect.NewRequest(&adminv1.AbortRolloutsRequest{Group: c.account, Id: r.GetId()}))
	must.NoError(c.t, err)
	c.awaitStatus(id, orca.Terminal)
	c.run("undo", orca.Succeeded, c.undo())
}

// The replay kills the bridge. The plugin then sends the same plans again.
func recordGatedRecreate(c *recordedCase) {
	id := c.startBlocked(c.deploy(c.gated(c.deployment("web:1")).withStrategy("recreate", "true")), "web:1")
	c.openGate(c.members...)
	c.awaitStatus(c.nameExecution("recreate", id), orca.Succeeded)
}
