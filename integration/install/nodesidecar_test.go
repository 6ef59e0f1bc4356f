package install

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// TestQuickstart_FailedSidecarKeepsPodReady breaks the bridges of two Clouddriver pods on a real node. Clouddriver is a
// fake.
func TestQuickstart_FailedSidecarKeepsPodReady(t *testing.T) {
	n := newNodeInstall(t)
	n.clouddriver = testenv.ClouddriverArtifacts{}
	n.pushTestImages()
	n.editBase("base/clouddriver/deployment.yml", "replicas: 1", "replicas: 2")
	n.applySpinnaker()
	n.shell(installAndApply + " --output-dir ../first")
	n.awaitRollout("clouddriver")
	n.shell("fairlead agent join --account " + guideAccount + " --enroll-within 1h --export | kubectl apply -f -")
	n.awaitAgents("fairlead", guideAccount)

	run := func(name string, test func()) {
		t.Run(name, func(sub *testing.T) {
			defer func() { n.t = t }()
			n.t = sub
			test()
		})
	}
	run("crash and hang", n.testCrashAndHang)
	run("wrong key", n.testWrongKey)
	run("out of memory", n.testOutOfMemory)
	run("invalid setting with earlier probes", n.testInvalidSettingWithProbes)
}

const installAndApply = `fairlead install --registry "$REGISTRY" --base ../spinnaker-kustomize --apply`

// pushTestImages pushes images of the programs that other tests have built, which is faster than a release. The plugin
// image copies nothing.
func (n *nodeInstall) pushTestImages() {
	built, err := buildPrograms()
	must.NoError(n.t, err)
	node, tag := n.cluster.Node, release.Current().Tag()
	node.PushAgentImage(n.t, tag, built[testenv.AgentProgram][0])
	node.PushProgramImage(n.t, release.BridgeImage, tag, built[testenv.BridgeProgram][0])
	node.PushProgramImage(n.t, release.PluginImage, tag, built["clouddriver-plugin"][0], "-version")
	tools := n.t.TempDir()
	n.shell(fmt.Sprintf("ln -s %q %q", built[testenv.CLIProgram][0], filepath.Join(tools, "fairlead")))
	n.env = append(n.env, "REGISTRY="+node.Registry, n.shell(`printf %s "PATH=`+tools+`:$PATH"`))
}

// newestClouddriverPod returns the name of the pod that was created last.
func (n *nodeInstall) newestClouddriverPod() string {
	return n.shell("kubectl get pods -l app.kubernetes.io/name=clouddriver --sort-by=.metadata.creationTimestamp " +
		"-o jsonpath='{.items[-1].metadata.name}'")
}

// watchReadiness returns a function that checks that a pod has stayed ready, and that no container has restarted.
func (n *nodeInstall) watchReadiness(pod string) (check func()) {
	script := "kubectl get pod " + pod + ` -o jsonpath='{.status.conditions[?(@.type=="Ready")]['"'status', ` +
		`'lastTransitionTime'"']} {.status.containerStatuses[*].restartCount}'`
	before := n.shell(script)
	return func() {
		n.t.Helper()
		after := n.shell(script)
		if after != before || !strings.HasPrefix(after, "True") || !strings.HasSuffix(after, " 0 0") {
			n.t.Errorf("the readiness and restarts of pod %s changed from %q to %q", pod, before, after)
		}
	}
}

func (n *nodeInstall) awaitBridgeLog(pod, pattern string) {
	n.t.Helper()
	n.awaitOutput("kubectl logs -c fairlead-bridge "+pod, pattern)
}

func (n *nodeInstall) awaitBridgeStarted(pod string) {
	n.t.Helper()
	n.awaitOutput("fairlead account list --bridge-pod "+pod, guideAccount+" .*Healthy")
}

func (n *nodeInstall) testCrashAndHang() {
	pod := n.newestClouddriverPod()
	defer n.watchReadiness(pod)()
	// The debug container sees only the bridge container's processes. Process 1 is the supervisor.
	n.shell("kubectl debug " + pod + " --profile=restricted --container=tools --target=fairlead-bridge --image=" +
		n.cluster.Clusters[0].Image + " -- sh -c 'trap exit TERM; sleep 3600 & wait'")
	inContainer := "kubectl exec " + pod + " -c tools -- sh -c "
	n.awaitOutput(inContainer+"'grep RssAnon /proc/1/status'", "RssAnon:")

	for signal, want := range map[string]string{
		"ABRT": `it crashed \(exit status 2\)`, // The Go runtime exits as after a panic.
		"STOP": "it was killed because it did not respond for 2m0s",
	} {
		n.shell(inContainer + "'kill -" + signal + " $(pidof fairlead-bridge | xargs -n 1 | grep -vx 1)'")
		n.awaitBridgeLog(pod, want)
		n.awaitBridgeStarted(pod)
	}
}

func (n *nodeInstall) testWrongKey() {
	setKey := func(encoded string) {
		n.shell(`kubectl patch secret fairlead-keys -p "{\"data\": {\"key\": \"` + encoded + `\"}}"`)
	}
	original := n.shell("kubectl get secret fairlead-keys -o jsonpath={.data.key}")
	setKey("$(head -c 32 /dev/urandom | base64 | base64)")
	n.shell("kubectl delete pod " + n.newestClouddriverPod())
	n.awaitRollout("clouddriver")
	pod := n.newestClouddriverPod()
	defer n.watchReadiness(pod)()

	for _, command := range []string{"status", "doctor"} {
		n.awaitOutput("fairlead "+command+" --bridge-pod "+pod, "the bridge is not running.*a different key")
	}
	// The agents' Service includes the broken pod.
	for range 3 {
		n.shell("kubectl rollout restart deployment -n fairlead")
		n.awaitAgents("fairlead", guideAccount)
	}
	if out := n.shell(installAndApply + " --output-dir ../second || true"); !strings.Contains(out,
		"the installation is incomplete") || !strings.Contains(out, pod) {
		n.t.Errorf("the installation does not report the bridge in pod %s:\n%s", pod, out)
	}

	setKey(original)
	n.awaitBridgeStarted(pod)
}

func (n *nodeInstall) testOutOfMemory() {
	if n.cluster.Node.IsProvided() {
		n.t.Log("not tested, because with cgroup v2 the kernel kills all of the container's processes")
		return
	}
	// Without garbage collection, each request brings the bridge closer to its limit.
	n.shell("kubectl set env deployment/clouddriver -c fairlead-bridge GOGC=off GOMEMLIMIT=8GiB\n" +
		"kubectl set resources deployment/clouddriver -c fairlead-bridge --limits=memory=128Mi")
	n.awaitRollout("clouddriver")
	pod := n.newestClouddriverPod()
	defer n.watchReadiness(pod)()
	n.awaitOutput("kubectl exec "+pod+" -c clouddriver -- sh -c 'for i in $(seq 100); do "+
		"wget -qO /dev/null http://127.0.0.1:9094/metrics || break; done'; kubectl logs -c fairlead-bridge "+pod,
		`it crashed \(signal: killed\)`)
	n.awaitBridgeStarted(pod)
}

// testInvalidSettingWithProbes adds the probes of release 0.6.0.
func (n *nodeInstall) testInvalidSettingWithProbes() {
	setConfig := func(content string) {
		n.shell(`kubectl patch configmap fairlead-bridge-config -p '{"data": {"fairlead-bridge.yml": "` + content + `"}}'`)
	}
	setConfig("accounts: {groups: [{name: all, accounts: [a], autoRolback: true}]}")
	n.shell(`kubectl patch deployment clouddriver -p '
spec:
  template:
    spec:
      containers:
        - name: fairlead-bridge
          env: [{name: GOGC, value: "100"}]
          readinessProbe: {httpGet: {path: /readyz, port: bridge-health}, periodSeconds: 5, timeoutSeconds: 2}
          livenessProbe: {httpGet: {path: /livez, port: bridge-health}, periodSeconds: 20, failureThreshold: 6}'`)
	n.awaitRollout("clouddriver")
	pod := n.newestClouddriverPod()
	defer n.watchReadiness(pod)()
	n.awaitOutput("fairlead status", "the bridge is not running.*autoRolback")
	n.shell("! fairlead doctor")

	setConfig("")
	n.awaitBridgeStarted(pod)
	n.expectServed(guideAccount)
}
