package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	rbacv1client "k8s.io/client-go/kubernetes/typed/rbac/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/internal/testing/fakekubelet"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	podTokenFile  = "/var/run/fairlead/admin-token"
	podConfigFile = "/etc/fairlead-bridge/fairlead-bridge.yml"
)

// clusterFixture is a real API server with a fake kubelet, and two real bridges that have different admin tokens.
type clusterFixture struct {
	admin         string
	kubelet       *fakekubelet.Kubelet
	first, second *bridgetest.Bridge
}

// podOptions describe a pod. The zero value is a sidecar like the one in the shipped manifests.
type podOptions struct {
	namespace, name string
	// env and ports replace the container's environment and the forwarded ports.
	env   []corev1.EnvVar
	ports map[int32]int
	// config is the content of podConfigFile.
	config string
}

func portOf(address string) int {
	return int(netip.MustParseAddrPort(strings.TrimPrefix(address, "http://")).Port())
}

func (f *clusterFixture) runPod(t *testing.T, b *bridgetest.Bridge, o podOptions) *fakekubelet.Pod {
	t.Helper()
	if o.env == nil {
		o.env = []corev1.EnvVar{
			{Name: "FAIRLEAD_ADMIN_ADDRESS", Value: ":8082"}, {Name: "FAIRLEAD_ADMIN_TOKEN_FILE", Value: podTokenFile},
		}
	}
	if o.ports == nil {
		o.ports = map[int32]int{8082: portOf(b.URL)}
	}
	files := map[string]string{podTokenFile: b.Config.Admin.TokenFile, podConfigFile: writeTempFile(t, "config",
		o.config)}
	return f.kubelet.RunPod(t, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: o.namespace, Name: o.name},
		Spec: corev1.PodSpec{Containers: []corev1.Container{
			{Name: "clouddriver", Image: "clouddriver"}, {Name: "fairlead-bridge", Image: "bridge", Env: o.env},
		}},
	}, fakekubelet.Runtime{
		Ports: o.ports,
		// The tests of fairlead-bridge check that the real command prints a file.
		Command: func(ctx context.Context, container string, command []string) (*exec.Cmd, error) {
			file := command[len(command)-1]
			if container != "fairlead-bridge" || !slices.Equal(command, discovery.ReadFileCommand(file)) {
				return nil, fmt.Errorf("unexpected command %q in container %s", command, container)
			}
			return exec.CommandContext(ctx, "cat", files[file]), nil
		},
	})
}

// useContext sets KUBECONFIG to a context "prod" with a default namespace. An empty user is the administrator.
func (f *clusterFixture) useContext(t *testing.T, user, namespace string) {
	t.Helper()
	config, err := clientcmd.LoadFromFile(f.admin)
	must.NoError(t, err)
	must.NoError(t, clientcmd.ResolveLocalPaths(config))
	current := config.Contexts[config.CurrentContext]
	current.Namespace, config.AuthInfos[current.AuthInfo].Impersonate = namespace, user
	config.Contexts["prod"], config.CurrentContext = current, "prod"
	file := filepath.Join(t.TempDir(), "kubeconfig")
	must.NoError(t, clientcmd.WriteToFile(*config, file))
	setEnv(t, "KUBECONFIG", file)
}

// grant gives a user permissions such as "list pods" in a namespace, and waits until they take effect.
func (f *clusterFixture) grant(t *testing.T, user, namespace string, permissions ...string) {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", f.admin)
	must.NoError(t, err)
	httpClient, err := rest.HTTPClientFor(config)
	must.NoError(t, err)
	defer utilnet.CloseIdleConnectionsFor(httpClient.Transport)
	client, err := rbacv1client.NewForConfigAndClient(config, httpClient)
	must.NoError(t, err)
	role := &rbacv1.Role{ObjectMeta: metav1.ObjectMeta{GenerateName: user + "-"}}
	for _, permission := range permissions {
		words := strings.Fields(permission)
		role.Rules = append(role.Rules,
			rbacv1.PolicyRule{APIGroups: []string{""}, Verbs: words[:1], Resources: words[1:]})
	}
	role, err = client.Roles(namespace).Create(t.Context(), role, metav1.CreateOptions{})
	must.NoError(t, err)
	_, err = client.RoleBindings(namespace).Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: role.Name},
		RoleRef:    rbacv1.RoleRef{Kind: "Role", Name: role.Name},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: user}},
	}, metav1.CreateOptions{})
	must.NoError(t, err)
	f.useContext(t, user, "")
	must.Eventually(t, time.Minute, "the role takes effect", func() bool {
		out, _ := runCLI(t, "status --bridge-pod none -n "+namespace)
		return strings.Contains(out, "no bridge found")
	})
}

// backgroundCommand is a command that runs until it is interrupted.
type backgroundCommand struct {
	t     *testing.T
	lines lineWriter
}

// startCommand runs the CLI until the test ends, and then expects it to exit as interrupted.
func startCommand(t *testing.T, args string) *backgroundCommand {
	o := newOptions(t)
	b, c, done := &backgroundCommand{t, make(lineWriter, 1000)}, newRootCommand(o), make(chan error, 1)
	c.SetOut(b.lines)
	c.SetErr(b.lines)
	c.SetArgs(strings.Fields(args))
	go func() {
		err := c.ExecuteContext(t.Context())
		close(b.lines)
		done <- err
	}()
	t.Cleanup(func() {
		if err := must.Receive(t, time.Minute, "the command's exit", done); o.ExitCode(err) != cmdutil.ExitInterrupted {
			t.Errorf("fairlead %s: %v; want an interrupt", args, err)
		}
	})
	return b
}

// await returns the next write that contains a text.
func (b *backgroundCommand) await(want string) string {
	b.t.Helper()
	for {
		text := must.Receive(b.t, time.Minute, want, b.lines)
		b.t.Log(text)
		if text == "" {
			b.t.Fatalf("the command exited before it printed %q", want)
		}
		if strings.Contains(text, want) {
			return text
		}
	}
}

func adminToken(t *testing.T, b *bridgetest.Bridge) string {
	t.Helper()
	content, err := os.ReadFile(b.Config.Admin.TokenFile)
	must.NoError(t, err)
	return strings.TrimSpace(string(content))
}

func TestDiscovery_ThroughRealAPIServer(t *testing.T) {
	t.Parallel()
	f := &clusterFixture{admin: testenv.Kube(t).Kubeconfig}
	f.kubelet = fakekubelet.Start(t, f.admin)
	f.first, _ = startBridge(t, "v1.0.0")
	config := bridgetest.NewConfig(t, f.first.Config.Database.DSN)
	config.Name, config.KeyFile = "second-bridge", f.first.Config.KeyFile
	f.second = bridgetest.RunVersion(t, config, "v1.0.0")
	f.second.WaitForReady()

	for _, test := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"SearchesNamespacesInOrder", f.testSearchOrder},
		{"NamesMissingPermissions", f.testPermissions},
		{"SelectsAUsablePod", f.testPodSelection},
		{"FindsAdminSettings", f.testAdminSettings},
		{"KeepsFlagsOfCommands", f.testCommandFlags},
		{"NeverResendsAChange", f.testLostChange},
		{"PollingSurvivesPodReplacement", f.testPolling},
		{"WatchSurvivesPodReplacement", f.testWatch},
		{"ConsoleWorksInChromium", f.testConsole},
	} {
		t.Run(test.name, func(t *testing.T) {
			f.useContext(t, "", "")
			test.run(t)
		})
	}
}

func (f *clusterFixture) testSearchOrder(t *testing.T) {
	expectOutput(t, "status", cmdutil.ExitUnreachable, `no bridge found in context "prod"`, "any namespace", "fairlead install")
	f.runPod(t, f.first, podOptions{namespace: "blue", name: "clouddriver-1"})
	out := expectOutput(t, "status", 0, "BRIDGE test-bridge CONTEXT prod POD blue/clouddriver-1")
	if strings.Contains(out, "Using") || strings.Contains(out, adminToken(t, f.first)) {
		t.Errorf("a read printed the notice for changes or the token:\n%s", out)
	}
	expectOutput(t, "version", 0, "Bridge version: v1.0.0")
	expectOutput(t, "status -n default", cmdutil.ExitUnreachable, `no pod in namespace "default" has a fairlead-bridge`)

	f.runPod(t, f.second, podOptions{namespace: "green", name: "clouddriver-1"})
	expectOutput(t, "status", cmdutil.ExitUsage, "several namespaces: blue, green", "--bridge-namespace")
	expectOutput(t, "status -n green", 0, "BRIDGE second-bridge")
	f.runPod(t, f.first, podOptions{namespace: "spinnaker", name: "clouddriver-1"})
	f.useContext(t, "", "default")
	expectOutput(t, "status", 0, "POD spinnaker/clouddriver-1")
	f.useContext(t, "", "green")
	expectOutput(t, "status", 0, "POD green/clouddriver-1")
	setEnv(t, "FAIRLEAD_BRIDGE_NAMESPACE", "blue")
	expectOutput(t, "status", 0, "POD blue/clouddriver-1")
}

// testPermissions also covers the fallback to SPDY, because WebSocket needs the verb "get".
func (f *clusterFixture) testPermissions(t *testing.T) {
	f.runPod(t, f.first, podOptions{namespace: "spinnaker", name: "clouddriver-1"})
	withToken := "status -n spinnaker --token-file " + f.first.Config.Admin.TokenFile
	f.useContext(t, "nobody", "")
	expectOutput(t, "status", cmdutil.ExitDenied, `context "prod"`, `"list" on "pods" in namespace "spinnaker" or all`)

	f.grant(t, "lister", "spinnaker", "list pods")
	expectOutput(t, withToken, cmdutil.ExitDenied, `request the RBAC permission "create" on "pods/portforward"`)
	expectOutput(t, "status --bridge-pod other", cmdutil.ExitUnreachable, `lack the RBAC permission "list" on "pods" in all`)

	f.grant(t, "forwarder", "spinnaker", "list pods", "create pods/portforward")
	expectOutput(t, "status", cmdutil.ExitDenied, `pod spinnaker/clouddriver-1 (context "prod")`, `"create" on "pods/exec"`)
	expectOutput(t, withToken, 0, "BRIDGE test-bridge")
	expectOutput(t, "status -n spinnaker --token-file "+writeTempFile(t, "token", "fla_wrong"), cmdutil.ExitDenied,
		`the bridge in pod spinnaker/clouddriver-1 (context "prod") rejected the token in`)

	f.grant(t, "operator", "spinnaker", "list pods", "create pods/portforward", "create pods/exec")
	expectOutput(t, "status", 0, "BRIDGE test-bridge")
}

func (f *clusterFixture) testPodSelection(t *testing.T) {
	a := f.runPod(t, f.first, podOptions{namespace: "spinnaker", name: "a"})
	a.UpdateStatus(t, func(s *corev1.PodStatus) {
		s.ContainerStatuses[1].Ready = false
		s.ContainerStatuses[1].State = corev1.ContainerState{
			Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"},
		}
	})
	expectOutput(t, "status", cmdutil.ExitUnreachable, "has not started (ImagePullBackOff)",
		"-n spinnaker describe pod a")
	a.UpdateStatus(t, func(s *corev1.PodStatus) {
		c := &s.ContainerStatuses[1]
		c.RestartCount, c.State.Waiting.Reason = 5, "CrashLoopBackOff"
		c.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{Reason: "Error", ExitCode: 1}
	})
	expectOutput(t, "doctor", cmdutil.ExitUnreachable, "is crashing (CrashLoopBackOff; last exit: Error, code 1; restarts: 5)",
		"kubectl --context prod -n spinnaker logs a -c fairlead-bridge --previous")

	// This bridge is really not ready, because its database is unreachable.
	dsn := fmt.Sprintf("u@tcp(%s)/clouddriver", strings.TrimPrefix(stoppedServerURL(t), "http://"))
	starting := bridgetest.Run(t, bridgetest.NewConfig(t, dsn))
	starting.WaitFor("the bridge listens", func() bool { code, _ := starting.Get("/livez"); return code != 0 })
	f.runPod(t, starting, podOptions{namespace: "spinnaker", name: "b"}) // A sidecar's container is ready anyway.
	expectOutput(t, "status", 0, "POD spinnaker/b", "error database-reachable")
	expectOutput(t, "doctor", cmdutil.ExitCheckFailed, "database")

	f.runPod(t, f.first, podOptions{namespace: "spinnaker", name: "c", ports: map[int32]int{}})
	f.runPod(t, f.second, podOptions{namespace: "spinnaker", name: "d"})
	expectOutput(t, "status", 0, "POD spinnaker/d")
	expectOutput(t, "status --bridge-pod b", 0, "POD spinnaker/b")
	expectOutput(t, "status --bridge-pod c", cmdutil.ExitUnreachable, "does not respond on port 8082", "--bridge-port")
}

func (f *clusterFixture) testAdminSettings(t *testing.T) {
	fromFile := podOptions{
		namespace: "spinnaker", name: "file", ports: map[int32]int{9000: portOf(f.first.URL)},
		env:    []corev1.EnvVar{{Name: "FAIRLEAD_CONFIG", Value: podConfigFile}},
		config: "admin: {address: ':9000', tokenFile: " + podTokenFile + "}",
	}
	f.runPod(t, f.first, fromFile)
	var status struct{ CaPin string }
	must.NoError(t, json.Unmarshal([]byte(expectOutput(t, "status -o json", 0)), &status))
	expectOutput(t, "status --bridge-port 9000 --token-file "+f.first.Config.Admin.TokenFile, 0, "test-bridge")

	_, ca := f.first.Get("/ca.crt")
	expectOutput(t, "status --pin "+status.CaPin, 0, "test-bridge")
	expectOutput(t, "status --ca-file "+writeTempFile(t, "ca.crt", ca), 0, "test-bridge")
	expectOutput(t, "status --pin sha256:0", cmdutil.ExitUnreachable, "does not match the CA pin sha256:0")

	fromFile.name, fromFile.config = "unset", "password: [s3cret"
	f.runPod(t, f.first, fromFile)
	out := expectOutput(t, "status --bridge-pod unset", cmdutil.ExitUsage, "cannot locate the admin token",
		"--token-file")
	if strings.Contains(out, "s3cret") {
		t.Errorf("the error quotes the configuration: %s", out)
	}
	fromFile.name, fromFile.config = "missing", "admin: {tokenFile: /missing}"
	f.runPod(t, f.first, fromFile)
	expectOutput(t, "status --bridge-pod missing", cmdutil.ExitUnreachable, "cannot read the admin token",
		"No such file")
}

func (f *clusterFixture) testCommandFlags(t *testing.T) {
	f.runPod(t, f.first, podOptions{namespace: "spinnaker", name: "clouddriver-1"})
	const notice = `Using the bridge in pod spinnaker/clouddriver-1 (context "prod").` + "\n"
	out, stderr, err := executeCLI(t, strings.Fields(
		"agent join --account a --agent-address bridge.example.com:443 --namespace agents --bridge-namespace spinnaker")...)
	if err != nil || strings.Count(stderr, notice) != 1 || strings.Contains(out, notice) ||
		!strings.Contains(out, "namespace agents") {
		t.Errorf("agent join: %v\n%s\n%s", err, stderr, out)
	}

	started := make(chan string, 1)
	f.first.ConnectAgent(bridgetest.NewHello("agent-1", "prod-eu")).HandleOperations(
		func(start *linkv1.Start) (string, *linkv1.Failure) {
			started <- start.String()
			return "{}", nil
		})
	f.first.WaitFor("the account is connected", func() bool {
		out, _ := runCLI(t, "account list --state healthy,degraded -o name")
		return strings.Contains(out, "prod-eu")
	})
	if out, _ := runCLI(t, "__complete account show prod"); !strings.HasPrefix(out, "prod-eu\t") {
		t.Errorf("got completions %q, want prod-eu", out)
	}
	expectOutput(t, "kubectl -n spinnaker prod-eu -- get pod web-1 -n shop", 0)
	if operation := must.Receive(t, time.Minute, "the operation", started); !strings.Contains(operation, `"shop"`) {
		t.Errorf("the operation is not for namespace shop: %s", operation)
	}
	expectOutput(t, "kubectl prod-eu -n shop -- get pods", cmdutil.ExitUnreachable, `put it after "--"`)
}

func (f *clusterFixture) testLostChange(t *testing.T) {
	var changes atomic.Int32
	crashing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" {
			fmt.Fprint(w, `{"status": "ok"}`)
			return
		}
		changes.Add(1)
		if strings.HasSuffix(r.URL.Path, "/Execute") {
			w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
			w.(http.Flusher).Flush()
		}
		panic(http.ErrAbortHandler)
	}))
	defer crashing.Close()
	for _, name := range []string{"a", "b"} {
		f.runPod(t, f.first,
			podOptions{namespace: "spinnaker", name: name, ports: map[int32]int{8082: portOf(crashing.URL)}})
	}
	for _, args := range []string{"token create --accounts a", "kubectl a -- delete pod web-1"} {
		expectOutput(t, args, cmdutil.ExitUnreachable, "lost the connection", "the outcome is unknown")
		if n := changes.Swap(0); n != 1 {
			t.Errorf("fairlead %s was sent %d times, want once", args, n)
		}
	}
}

// testPolling covers the requests of "adopt" and "migrate armory" while they wait for accounts.
func (f *clusterFixture) testPolling(t *testing.T) {
	o := newOptions(t)
	o.RetryReads = true
	root := newRootCommand(o)
	root.SetContext(t.Context())
	poll := func() string {
		status, err := cmdutil.Call(o, root, cmdutil.AdminClient.GetStatus, &adminv1.GetStatusRequest{})
		if err != nil {
			return err.Error()
		}
		return status.GetBridge()
	}
	spec := podOptions{namespace: "spinnaker", name: "bridge-0"}
	pod := f.runPod(t, f.first, spec)
	polled := []string{poll()}

	// The new pod has the same name and another token.
	pod.Delete(t)
	pod = f.runPod(t, f.second, spec)
	polled = append(polled, poll())

	pod.Delete(t)
	result := make(chan string, 1)
	go func() { result <- poll() }()
	f.runPod(t, f.first, spec)
	polled = append(polled, must.Receive(t, time.Minute, "the poll", result))
	if want := []string{"test-bridge", "second-bridge", "test-bridge"}; !slices.Equal(polled, want) {
		t.Errorf("polled %q, want %q", polled, want)
	}
}

func (f *clusterFixture) testWatch(t *testing.T) {
	pod := f.runPod(t, f.first, podOptions{namespace: "watched", name: "bridge-0"})
	f.first.ConnectAgent(bridgetest.NewHello("agent-2", "watched"))
	watch := startCommand(t, "account list --watch -o name")
	watch.await("watched")
	// The watch must not move to this installation, although the search order prefers it.
	f.runPod(t, f.first, podOptions{namespace: "spinnaker", name: "other"})
	pod.Delete(t)
	watch.await(`retrying: no bridge found in context "prod": no pod in namespace "watched"`)
	f.runPod(t, f.second, podOptions{namespace: "watched", name: "bridge-0"})
	watch.await("Reconnected.")
}
