package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"
	appsv1 "k8s.io/api/apps/v1"
	authv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
)

// buildPrograms builds the binaries of `make build` and of the images once, and returns their commands by name.
var buildPrograms = sync.OnceValues(func() (map[string][]string, error) {
	directory := filepath.Join(sharedDir, "programs")
	all := map[string][]string{}
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return nil, err
	}
	for _, image := range []string{testenv.AgentProgram, testenv.BridgeProgram, testenv.CLIProgram} {
		program, err := testenv.FindProgram(context.Background(), directory, image)
		if err != nil {
			return nil, err
		}
		all[image] = []string{program}
	}
	for image, source := range map[string]string{"clouddriver-plugin": "./plugin-descriptor/cmd/plugin-copy",
		"plugin-release": "./plugin-descriptor/cmd/plugin-release"} {
		all[image] = []string{filepath.Join(directory, image)}
		if out, err := exec.Command("go", "build", "-C", "../..", "-o", all[image][0],
			source).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("%w: %s", err, out)
		}
	}
	return all, nil
})

// sharedDir is a temporary directory that all tests share.
var sharedDir string

func TestMain(m *testing.M) {
	var err error
	if sharedDir, err = os.MkdirTemp("", "fairlead-install-"); err != nil {
		panic(err)
	}
	code := m.Run()
	if err := os.RemoveAll(sharedDir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// createToken creates an enrollment token, and returns it with the bridge's CA pin.
func createToken(t *testing.T, client adminv1connect.AdminServiceClient, accounts ...string) (token, pin string) {
	t.Helper()
	created, err := client.CreateToken(must.Context(t, time.Minute),
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: accounts, Description: t.Name()}))
	must.NoError(t, err)
	return created.Msg.GetToken(), created.Msg.GetCaPin()
}

// agentPod runs the agent pod of a set of manifests.
type agentPod struct {
	*Pod

	t         *testing.T
	container *corev1.Container
	log       *logbuffer.Buffer
	// serviceAccountDir is mounted at the path of a pod's service account credentials. If it is empty, nothing is
	// mounted.
	serviceAccountDir string
	// user is set if the process runs as another user, with the pod's directory as its root directory.
	user *syscall.Credential
}

// serviceAccountKubeconfig returns a kubeconfig with a token of the service account, which grants the same access as
// its pods have.
func serviceAccountKubeconfig(t *testing.T, env *testenv.Env, namespace, name string) []byte {
	t.Helper()
	kube, err := env.Kube(0)
	must.NoError(t, err)
	created, err := kube.CoreV1().ServiceAccounts(namespace).CreateToken(t.Context(), name, &authv1.TokenRequest{},
		metav1.CreateOptions{})
	must.NoError(t, err)
	config, err := clientcmd.LoadFromFile(env.Clusters[0].Kubeconfig)
	must.NoError(t, err)
	must.NoError(t, clientcmd.ResolveLocalPaths(config))
	user := config.AuthInfos[config.Contexts[config.CurrentContext].AuthInfo]
	*user = *user.DeepCopy()
	user.ClientCertificate, user.ClientKey, user.ClientCertificateData, user.ClientKeyData, user.Token = "",
		"", nil, nil, created.Status.Token
	content, err := clientcmd.Write(*config)
	must.NoError(t, err)
	return content
}

// newAgentPod prepares the pod of the agent's Deployment or Job. Accounts with "serviceAccount: true" get a kubeconfig
// with the service account's token, because in-cluster configuration works only in a real pod.
func newAgentPod(t *testing.T, env *testenv.Env, all []*object, template corev1.PodTemplateSpec,
	namespace string) *agentPod {
	t.Helper()
	built, err := buildPrograms()
	must.NoError(t, err)
	health, metrics := testenv.FreePort(t), testenv.FreePort(t)
	dir := t.TempDir()
	a := &agentPod{t: t, log: &logbuffer.Buffer{}, container: &template.Spec.Containers[0]}
	a.Pod = &Pod{Spec: template.Spec, Namespace: namespace, Objects: all, Dir: dir, Programs: built,
		Ports: map[int32]int{8082: health, 8008: metrics}}
	a.Token = func(audience string) ([]byte, error) {
		return projectedToken(t, env, namespace, template.Spec.ServiceAccountName, audience)
	}
	a.Edit = func(name string, content []byte) ([]byte, error) {
		if name != "fairlead-agent.yml" {
			return content, nil
		}
		config := map[string]any{}
		if err := yaml.UnmarshalStrict(content, &config); err != nil {
			return nil, err
		}
		config["server"] = map[string]any{"host": "127.0.0.1", "port": health}
		config["prometheus"] = map[string]any{"enabled": true, "port": metrics}
		kubernetes, _ := config["kubernetes"].(map[string]any)
		accounts, _ := kubernetes["accounts"].([]any)
		for _, entry := range accounts {
			account, _ := entry.(map[string]any)
			if account["serviceAccount"] != true {
				continue
			}
			file := filepath.Join(dir, "service-account.kubeconfig")
			if err := os.WriteFile(file, serviceAccountKubeconfig(t, env, namespace, template.Spec.ServiceAccountName),
				0o600); err != nil {
				return nil, err
			}
			delete(account, "serviceAccount")
			account["kubeconfigFile"] = file
		}
		return yaml.Marshal(config)
	}
	must.NoError(t, a.Prepare())
	return a
}

// confine gives the agent a root directory with only its binary and its volumes, and runs it as user. It requires root,
// and must be called after useInClusterConfig.
func (a *agentPod) confine(user *syscall.Credential) {
	a.t.Helper()
	a.user, a.Dir, a.Verbatim = user, a.t.TempDir(), true
	a.Edit = func(name string, content []byte) ([]byte, error) {
		if name != "fairlead-agent.yml" {
			return content, nil
		}
		config := strings.Replace(string(content), "prometheus: {enabled: true}\n", "", 1)
		return fmt.Appendf(nil, "%sserver: {host: 127.0.0.1, port: %d}\nprometheus: {enabled: false}\n",
			config, a.Ports[8082]), nil
	}
	must.NoError(a.t, os.Chmod(a.Dir, 0o755))
	must.NoError(a.t, os.Mkdir(filepath.Join(a.Dir, "volumes"), 0o755))
	must.NoError(a.t, a.Prepare())
	for _, mount := range a.container.VolumeMounts {
		path := filepath.Join(a.Dir, mount.MountPath)
		must.NoError(a.t, os.MkdirAll(filepath.Dir(path), 0o755))
		must.NoError(a.t, os.Symlink("/volumes/"+mount.Name, path))
	}
	must.NoError(a.t, os.CopyFS(filepath.Join(a.Dir, "var/run/secrets/kubernetes.io/serviceaccount"),
		os.DirFS(a.serviceAccountDir)))
	binary := readFile(a.t, a.Programs[testenv.AgentProgram][0])
	must.NoError(a.t, os.WriteFile(filepath.Join(a.Dir, "fairlead-agent"), []byte(binary), 0o755))
}

// run starts the agent and waits until its readiness probe succeeds.
func (a *agentPod) run() {
	a.t.Helper()
	a.start()
	must.NoError(a.t, testenv.Wait(must.Context(a.t, time.Minute), func(ctx context.Context) error {
		return a.Probe(ctx, a.container, a.container.ReadinessProbe)
	}))
	must.NoError(a.t, a.Probe(a.t.Context(), a.container, a.container.LivenessProbe))
}

// start is like run, but does not wait until the agent is ready.
func (a *agentPod) start() {
	a.t.Helper()
	ctx, stop := context.WithCancel(context.WithoutCancel(a.t.Context()))
	cmd, err := a.Command(ctx, a.container, a.log)
	must.NoError(a.t, err)
	if a.user != nil {
		cmd.Path, cmd.Dir = "/fairlead-agent", "/"
		cmd.SysProcAttr.Chroot, cmd.SysProcAttr.Credential = a.Dir, a.user
	} else if a.serviceAccountDir != "" {
		const script = `mount -t tmpfs none /var/run && mkdir -p /var/run/secrets/kubernetes.io/serviceaccount && cp "$0"/* /var/run/secrets/kubernetes.io/serviceaccount && exec "$@"`
		cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", script, a.serviceAccountDir, cmd.Path},
			cmd.Args[1:]...)
		cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS
	}
	must.NoError(a.t, cmd.Start())
	a.t.Cleanup(func() {
		stop()
		_ = cmd.Wait() // the test stopped the process
		if a.t.Failed() {
			a.t.Logf("end of the agent's log:\n%s", tail(a.log.String()))
		}
	})
}

// awaitLog waits until the agent's log contains text.
func (a *agentPod) awaitLog(t *testing.T, text string) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(context.Context) error {
		if !strings.Contains(a.log.String(), text) {
			return fmt.Errorf("the agent does not say %q: %s", text, tail(a.log.String()))
		}
		return nil
	}))
}

func tail(text string) string {
	return text[max(0, len(text)-6000):]
}

// commandResult is the result of a kubectl command that ran through the bridge and an agent.
type commandResult struct {
	stdout, stderr string
	code           int
}

// kubectl runs "fairlead kubectl" on an account.
func kubectl(t *testing.T, bridge testenv.Bridge, account string, stdin string, arguments ...string) commandResult {
	t.Helper()
	built, err := buildPrograms()
	must.NoError(t, err)
	cmd := exec.CommandContext(must.Context(t, time.Minute), built["fairlead"][0],
		append([]string{"--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile, "kubectl", account, "--"},
			arguments...)...)
	var stdout, stderr strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	err = cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return commandResult{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// accountNames returns the names of the accounts that the bridge has accepted.
func accountNames(t *testing.T, client adminv1connect.AdminServiceClient) []string {
	t.Helper()
	list, err := client.ListAccounts(must.Context(t, time.Minute), connect.NewRequest(&adminv1.ListAccountsRequest{}))
	must.NoError(t, err)
	var names []string
	for _, a := range list.Msg.GetAccounts() {
		if a.GetState() != "refused" { // the list includes rejected accounts, which Clouddriver does not get
			names = append(names, a.GetName())
		}
	}
	return names
}

func deploymentOf(t *testing.T, all []*object, name string) *appsv1.Deployment {
	t.Helper()
	return findObject[appsv1.Deployment](t, all, "Deployment", name)
}
