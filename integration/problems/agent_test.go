package problems

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	terminationGracePeriod = 30 * time.Second
	agentReadyTimeout      = 2 * time.Minute

	// podScript gives a command the host name in $0, and the service account files in the directory $1.
	podScript = `hostname "$0" && mount -t tmpfs none /run && mkdir -p /run/secrets/kubernetes.io && ` +
		`cp -r "$1" /run/secrets/kubernetes.io/serviceaccount && shift && exec "$@"`
)

// agent simulates the Deployment of an agent, which keeps its identity in a Secret.
type agent struct {
	t  *testing.T
	in *installation
	// name is also the name of the identity Secret, and of the service account in the account's kubeconfig.
	name, accountName, dir string
	cluster                testenv.KubeCluster
	kube                   kubernetes.Interface
	apiServer, tokenID     string
	// config is the configuration of new pods, and account is its first account.
	config, account object
	pods            []*agentPod
}

type agentPod struct {
	url, configFile string
	stop            func()
}

// newAgent creates an agent's token, credentials and configuration, but no pod.
func (in *installation) newAgent(t *testing.T, name, account string, cluster int) *agent {
	kube, err := in.env.Kube(cluster)
	must.NoError(t, err)
	a := &agent{t: t, in: in, name: name, accountName: account, cluster: in.env.Clusters[cluster], kube: kube,
		dir: filepath.Join(in.env.Dir(), "pods", name)} // t.TempDir would put the row's name into messages.
	a.account = object{"name": account, "kubeconfigFile": a.file("kubeconfig")}
	a.config = object{
		"clouddriver": object{"grpc": in.bridgeService.Address(),
			"auth": object{"tokenFile": a.file("join-token"), "certificateSecret": name}},
		"kubernetes": object{"cacheFields": "reduced", "accounts": []object{a.account}},
	}
	a.createServiceAccountFiles()
	a.createKubeconfig()
	a.createIdentitySecret()
	a.createToken()
	return a
}

func (a *agent) file(name string) string { return filepath.Join(a.dir, name) }

func (a *agent) createServiceAccountFiles() {
	kubeconfig, err := testenv.ServiceAccountKubeconfig(a.t.Context(), a.cluster.Kubeconfig, "agent-pod")
	must.NoError(a.t, err)
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	must.NoError(a.t, err)
	a.apiServer = hostOf(config.Host)
	must.NoError(a.t, os.MkdirAll(a.file("serviceaccount"), 0o700))
	writeFile(a.t, a.file("serviceaccount/token"), []byte(config.BearerToken))
	writeFile(a.t, a.file("serviceaccount/ca.crt"), config.CAData)
	writeFile(a.t, a.file("serviceaccount/namespace"), []byte("default"))
}

// createKubeconfig creates the account's service account and role binding, unless they exist, and a new kubeconfig.
func (a *agent) createKubeconfig() {
	kubeconfig, err := testenv.ServiceAccountKubeconfig(a.t.Context(), a.cluster.Kubeconfig, a.name)
	must.NoError(a.t, err)
	writeFile(a.t, a.file("kubeconfig"), kubeconfig)
}

// createIdentitySecret creates a Secret that also has a token, as with Helm, so the agent cannot recreate it.
func (a *agent) createIdentitySecret() {
	_, err := a.kube.CoreV1().Secrets("default").Patch(a.t.Context(), a.name, types.ApplyPatchType,
		fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": %q},
			"stringData": {"token": "unused"}}`, a.name),
		metav1.PatchOptions{FieldManager: "kubectl"})
	must.NoError(a.t, err)
}

// createToken creates a join token, as "fairlead agent join" does.
func (a *agent) createToken() {
	token, err := a.in.admin(a.t).CreateToken(a.t.Context(), connect.NewRequest(&adminv1.CreateTokenRequest{
		Accounts: []string{a.accountName, a.accountName + "-extra"}, Uses: 1, TtlSeconds: 3600}))
	must.NoError(a.t, err)
	a.tokenID = token.Msg.GetId()
	writeFile(a.t, a.file("join-token"), []byte(token.Msg.GetToken()))
	section(a.config, "clouddriver", "tls")["pin"] = token.Msg.GetCaPin() + "," + a.in.companyCA.pin()
}

// startPod starts another pod, and does not wait for it.
func (a *agent) startPod() {
	name, port := fmt.Sprintf("%s-%d", a.name, len(a.pods)), testenv.FreePort(a.t)
	a.config["server"] = object{"host": "127.0.0.1", "port": port}
	pod := &agentPod{url: fmt.Sprint("http://127.0.0.1:", port),
		configFile: writeYAML(a.t, a.file(name+".yml"), a.config)}
	command := exec.Command("unshare", "--mount", "--uts", "sh", "-c", podScript, name, a.file("serviceaccount"),
		a.in.agentProgram, "--config", pod.configFile)
	host, apiPort, err := net.SplitHostPort(a.apiServer)
	must.NoError(a.t, err)
	command.Env = []string{"KUBERNETES_SERVICE_HOST=" + host, "KUBERNETES_SERVICE_PORT=" + apiPort}
	pod.stop, err = startProcess(command, filepath.Join(a.in.env.Dir(), "logs", name+".log"))
	must.NoError(a.t, err)
	a.t.Cleanup(pod.stop)
	a.pods = append(a.pods, pod)
}

func (a *agent) newestPod() *agentPod { return a.pods[len(a.pods)-1] }

// reload writes the current configuration to the newest pod's file.
func (a *agent) reload() { writeYAML(a.t, a.newestPod().configFile, a.config) }

// join starts the first pod, and waits until Clouddriver has the account.
func (a *agent) join() {
	a.t.Helper()
	a.rollOut()
	a.in.awaitListed(a.t, a.accountName)
}

// rollOut replaces the agent's pods, as a rolling update does.
func (a *agent) rollOut() {
	a.t.Helper()
	a.startPod()
	must.NoError(a.t, a.finishRollout(agentReadyTimeout))
}

// finishRollout stops the older pods as soon as the newest one is ready.
func (a *agent) finishRollout(timeout time.Duration) error {
	if err := poll(timeout, probe(a.newestPod().url+"/readyz")); err != nil {
		return err
	}
	for _, pod := range a.pods[:len(a.pods)-1] {
		pod.stop()
	}
	return nil
}

func probe(url string) func(context.Context) error {
	return func(ctx context.Context) error { return (&testenv.REST{URL: url}).Get(ctx, "", nil) }
}

// startProcess starts a command that inherits only PATH, and returns a function that stops it as the kubelet does.
func startProcess(command *exec.Cmd, logFile string) (stop func(), err error) {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	command.Stdout, command.Stderr, command.Env = log, log, append(command.Env, "PATH="+os.Getenv("PATH"))
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return sync.OnceFunc(func() {
		_ = command.Process.Signal(syscall.SIGTERM)
		defer time.AfterFunc(terminationGracePeriod, func() { _ = command.Process.Kill() }).Stop()
		_ = command.Wait()
	}), command.Start()
}
