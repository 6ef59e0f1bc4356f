package install

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const clouddriverResources = `{requests: {cpu: 1, memory: 1Gi}, limits: {cpu: 4, memory: 2Gi}}`

// baseWithLimits returns a kustomization whose Clouddriver has requests and limits.
func baseWithLimits(t *testing.T, namespace string) string {
	return overlayBase(t, "namespace: "+namespace+`
patches:
- target: {kind: Deployment, name: clouddriver}
  patch: |
    - {op: add, path: /spec/template/spec/containers/0/resources, value: `+clouddriverResources+"}\n")
}

func TestBridge_HasACPULimitOnlyIfAQuotaMayRequireIt(t *testing.T) {
	base := baseWithLimits(t, "spinnaker")
	deployed := buildObjects(t, base)
	for name, test := range map[string]struct {
		options detect.Options
		want    string
	}{
		"offline":                 {detect.Options{BasePath: base}, "2"},
		"offline, no other limit": {detect.Options{BasePath: releasedBase}, "0"},
		"no quota": {detect.Options{BasePath: base,
			Cluster: fakeCluster{objects: deployed}.start(t)}, "0"},
		"unreadable quotas": {detect.Options{BasePath: base,
			Cluster: fakeCluster{objects: deployed, forbidden: "resourcequotas"}.start(t)}, "2"},
	} {
		out := run(t, test.options)
		_, bridge := bridgeOf(t, out.build(), "clouddriver")
		expectEqual(t, name+": CPU limit", bridge.Resources.Limits.Cpu().String(), test.want)
		out.expectSameFilesOffline()
	}
}

// quotaNamespace is a namespace of a real API server, with a quota on the requests and limits of CPU and memory.
type quotaNamespace struct {
	t                *testing.T
	kubeconfig, name string
}

func newQuotaNamespace(t *testing.T, name string, objects objectSet) quotaNamespace {
	n := quotaNamespace{t, testenv.Kube(t).Kubeconfig, name}
	tools := t.TempDir()
	must.NoError(t, os.Symlink(testenv.ImageKubectlProgram(t), filepath.Join(tools, "kubectl")))
	t.Setenv("PATH", tools+string(os.PathListSeparator)+os.Getenv("PATH"))

	n.kubectl("", "create", "namespace", name)
	for _, object := range objects {
		n.kubectl(toYAML(t, object.Object), "apply", "-f", "-")
	}
	n.kubectl("", "create", "quota", "q",
		"--hard=requests.cpu=64,limits.cpu=64,requests.memory=64Gi,limits.memory=64Gi")
	// Admission ignores a quota until its controller has written the status.
	for deadline := time.Now().Add(time.Minute); n.kubectl("", "get", "quota/q", "-o=jsonpath={.status.used}") == ""; {
		if time.Now().After(deadline) {
			t.Fatal("the quota has no status")
		}
	}
	return n
}

func (n quotaNamespace) kubectl(in string, args ...string) string {
	n.t.Helper()
	cmd := exec.CommandContext(n.t.Context(), "kubectl",
		append([]string{"--kubeconfig", n.kubeconfig, "-n", n.name}, args...)...)
	cmd.Stdin = strings.NewReader(in)
	out, err := cmd.CombinedOutput()
	if err != nil {
		n.t.Fatalf("kubectl %v: %v\n%s", args, err, out)
	}
	return string(out)
}

func (n quotaNamespace) install(options detect.Options) output {
	config, err := clientcmd.BuildConfigFromFlags("", n.kubeconfig)
	must.NoError(n.t, err)
	options.Cluster = &discovery.Cluster{Config: config, Context: "test", Namespace: n.name}
	options.ClusterSelection = discovery.ClusterSelection{KubeconfigPath: n.kubeconfig, Namespace: n.name}
	return run(n.t, options)
}

func (n quotaNamespace) expectAdmitted(options detect.Options, pods int) {
	n.t.Helper()
	var log strings.Builder
	must.NoError(n.t, applier{n.install(options).Result, "", &log}.dryRunPods(n.t.Context()))
	expectEqual(n.t, "admitted pods", strings.Count(log.String(), "admits"), pods)
}

// expectRejected checks that --apply fails before its first change.
func (n quotaNamespace) expectRejected(options detect.Options, want ...string) {
	n.t.Helper()
	list := func() string {
		return n.kubectl("", "get", "deployments,services,secrets,configmaps", "-o",
			"jsonpath={range .items[*]}{.metadata.name}={.metadata.generation} {end}")
	}
	before := list()
	err := n.install(options).Apply(must.Context(n.t, time.Minute), "", io.Discard)
	expectContains(n.t, fmt.Sprint(err), append(want, "nothing was applied")...)
	expectEqual(n.t, "resources", list(), before)
}

func TestApply_DryRunsPodsOfAKustomization(t *testing.T) {
	base := baseWithLimits(t, "install-quota")
	n := newQuotaNamespace(t, "install-quota", buildObjects(t, base))
	n.expectAdmitted(detect.Options{BasePath: base}, 1)
	n.expectAdmitted(detect.Options{BasePath: base, Method: spinnaker.Standalone}, 2)
	job := decode[batchv1.Job](t, parseObjects(t, n.install(detect.Options{BasePath: base}).read(render.UninstallFile)),
		"Job", "fairlead-uninstall")
	n.kubectl(toYAML(t, map[string]any{"apiVersion": "v1", "kind": "Pod", "metadata": map[string]string{"name": "job"},
		"spec": job.Spec.Template.Spec}), "create", "--dry-run=server", "-f", "-")

	withNewAccount := writeTree(t, baseWithLimits(t, n.name), map[string]string{
		"account.yml": "{apiVersion: v1, kind: ServiceAccount, metadata: {name: new}}"})
	editFile(t, withNewAccount+"/kustomization.yaml", "[upstream]", "[upstream, account.yml]")
	editFile(t, withNewAccount+"/kustomization.yaml", "    - {op",
		"    - {op: add, path: /spec/template/spec/serviceAccountName, value: new}\n    - {op")
	n.expectAdmitted(detect.Options{BasePath: withNewAccount}, 1)

	extras := writeTree(t, t.TempDir(), map[string]string{
		"partial": "resources: {limits: {memory: 1Gi}}", "large": "resources: {limits: {cpu: 1, memory: 65Gi}}"})
	n.expectRejected(detect.Options{BasePath: base, BridgeExtrasFile: extras + "/partial"},
		"Deployment clouddriver", "must specify limits.cpu")
	n.expectRejected(detect.Options{BasePath: base, BridgeExtrasFile: extras + "/large", Method: spinnaker.Standalone},
		"Deployment fairlead-bridge", "exceeded quota")
}

func TestApply_NeedsRoomForOneMorePod(t *testing.T) {
	base := baseWithLimits(t, "install-full")
	n := newQuotaNamespace(t, "install-full", buildObjects(t, base))
	n.setCPUQuota("1")
	n.expectRejected(detect.Options{BasePath: base}, "exceeded quota")

	n.setCPUQuota("64")
	n.expectAdmitted(detect.Options{BasePath: base}, 1)
}

// setCPUQuota returns when admission uses the new quota.
func (n quotaNamespace) setCPUQuota(cores string) {
	n.kubectl("", "patch", "quota/q", "-p", `{"spec": {"hard": {"limits.cpu": "`+cores+`"}}}`)
	must.Eventually(n.t, time.Minute, "the quota has its new status", func() bool {
		return n.kubectl("", "get", "quota/q", `-o=jsonpath={.status.hard.limits\.cpu}`) == cores
	})
}

func TestApply_SkipsDryRunWithoutPermissionToCreatePods(t *testing.T) {
	base := baseWithLimits(t, "install-deployer")
	n := newQuotaNamespace(t, "install-deployer", buildObjects(t, base))
	n.kubectl("", "create", "role", "deployer", "--verb=*", "--resource=deployments,services,secrets,configmaps")
	n.kubectl("", "create", "rolebinding", "view", "--clusterrole=view", "--user=deployer")
	n.kubectl("", "create", "rolebinding", "deployer", "--role=deployer", "--user=deployer")
	config, err := clientcmd.LoadFromFile(n.kubeconfig)
	must.NoError(t, err)
	for _, user := range config.AuthInfos {
		user.Impersonate = "deployer"
	}
	n.kubeconfig = filepath.Join(t.TempDir(), "kubeconfig")
	must.NoError(t, clientcmd.WriteToFile(*config, n.kubeconfig))

	var log strings.Builder
	must.NoError(t, applier{n.install(detect.Options{BasePath: base}).Result, "", &log}.dryRunPods(t.Context()))
	expectContains(t, log.String(), "were not checked", "permission to create pods")
}

func TestApply_DryRunsPodsOfHalyardAndTheOperator(t *testing.T) {
	deploy := func(namespace, manager string) quotaNamespace {
		text := toYAML(t, halyardService(t, namespace, "clouddriver", sqlProfile)[0].Object)
		text = strings.Replace(text, "managed-by: halyard", "managed-by: "+manager, 1)
		text = strings.Replace(text, "        image:", "        resources: "+clouddriverResources+"\n        image:", 1)
		return newQuotaNamespace(t, namespace,
			append(parseObjects(t, text), halyardService(t, namespace, "clouddriver", sqlProfile)[1]))
	}

	n, service := deploy("install-operator", "spinnaker-operator"), spinnakerServiceFile(t)
	editFile(t, service, "delivery", n.name)
	n.expectAdmitted(detect.Options{BasePath: service}, 1)
	n.expectAdmitted(detect.Options{BasePath: service, Method: spinnaker.Standalone}, 2)

	n, home := deploy("install-halyard", "halyard"), halyardHome(t, false)
	editFile(t, home+"/config", "delivery", n.name)
	n.expectAdmitted(detect.Options{BasePath: home, Method: spinnaker.Standalone}, 2)
	sidecar := n.install(detect.Options{BasePath: home})
	expectContains(t, fmt.Sprint(sidecar.Warnings), "LimitRange")
	err := applier{sidecar.Result, "", io.Discard}.dryRunPods(t.Context())
	expectContains(t, fmt.Sprint(err), "Deployment spin-clouddriver", "must specify", "fairlead-bridge")

	n.kubectl(`{"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "defaults"},
  "spec": {"limits": [{"type": "Container", "default": {"cpu": "1", "memory": "640Mi"}}]}}`, "apply", "-f", "-")
	n.expectAdmitted(detect.Options{BasePath: home}, 1)
	if warnings := fmt.Sprint(n.install(detect.Options{BasePath: home}).Warnings); strings.Contains(warnings, "quota") {
		t.Errorf("unexpected warning: %s", warnings)
	}
}
