package robustness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

const (
	namespace = "once"
	// otherAccount is a second account of the same agent, with a separate API proxy.
	otherAccount = "other"
)

// fixture is an environment with one bridge and one agent, in which a test orders the events of an operation.
type fixture struct {
	env           *testenv.Env
	bridgeProxy   *faultnet.Proxy
	api, otherAPI *apiProxy
	kube          kubernetes.Interface
	account       string
}

func newFixture(t *testing.T, clouddriver string) *fixture {
	t.Helper()
	w := &fixture{bridgeProxy: faultnet.Start(t), api: newAPIProxy(t), otherAPI: newAPIProxy(t)}
	w.env = testenv.UpForTest(t, testenv.Options{
		Clouddriver: clouddriver, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
		Configure: func(config map[string]any) {
			config["kubernetes"] = mergeMaps(config["kubernetes"],
				map[string]any{"jobExecutor": map[string]any{"retries": map[string]any{"enabled": true,
					"maxAttempts": 3, "backOffInMs": 200}}})
		},
		ConfigureBridge: func(config map[string]any) {
			config["operations"] = map[string]any{"agentWaitTimeout": agentWaitTimeout.String()}
		},
		ConfigureAgent: func(config map[string]any) {
			c := config["clouddriver"].(map[string]any)
			c["grpc"] = w.bridgeProxy.Intercept(c["grpc"].(string))
			k := config["kubernetes"].(map[string]any)
			accounts := k["accounts"].([]any)
			accounts[0].(map[string]any)["kubeconfigFile"] = w.api.kubeconfig
			k["accounts"] = append(accounts[:1],
				map[string]any{"name": otherAccount, "kubeconfigFile": w.otherAPI.kubeconfig})
			k["reconnectTimeoutMs"] = 300
		},
		Populate: func(_ context.Context, kubeconfig string) error {
			return errors.Join(w.api.SetKubeconfig(kubeconfig), w.otherAPI.SetKubeconfig(kubeconfig))
		},
	})
	var err error
	w.kube, err = w.env.Kube(0)
	must.NoError(t, err)
	w.account = w.env.Clusters[0].Account
	r := w.run(t, w.account, 30*time.Second, "apiVersion: v1\nkind: Namespace\nmetadata: {name: "+namespace+"}\n",
		"create", "-o", "json", "-f", "-")
	if r.err != nil || r.code != 0 {
		t.Fatal(r)
	}
	return w
}

func mergeMaps(base any, overrides map[string]any) map[string]any {
	m, _ := base.(map[string]any)
	if m == nil {
		return overrides
	}
	for k, v := range overrides {
		m[k] = v
	}
	return m
}

// result is the outcome of a command as Clouddriver would receive it.
type result struct {
	stdout, stderr string
	code           int32
	killed         bool
	err            error
}

// startCommand runs a command in the background, as Clouddriver's plugin would.
func (w *fixture) startCommand(ctx context.Context, account string, timeout time.Duration, stdin string,
	argv ...string) <-chan result {
	done := make(chan result, 1)
	go func() { done <- w.execute(ctx, account, timeout, stdin, argv) }()
	return done
}

func (w *fixture) execute(ctx context.Context, account string, timeout time.Duration, stdin string,
	argv []string) (r result) {
	b := w.env.Bridges[0]
	secret, err := os.ReadFile(b.PluginSecretFile)
	if err != nil {
		return result{err: err}
	}
	client := clouddriverv1connect.NewClouddriverServiceClient(http.DefaultClient, b.Plugin, connect.WithProtoJSON())
	request := connect.NewRequest(&clouddriverv1.ExecuteRequest{Account: account, Arguments: argv, Stdin: []byte(stdin),
		TimeoutMs: uint64(timeout.Milliseconds()), User: "ada", Execution: "01TEST"})
	request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	stream, err := client.Execute(ctx, request)
	if err != nil {
		return result{err: err}
	}
	defer func() { _ = stream.Close() }()
	var stdout, stderr bytes.Buffer
	r.err = io.ErrUnexpectedEOF
	for stream.Receive() {
		m := stream.Msg()
		stdout.Write(m.GetStdout())
		stderr.Write(m.GetStderr())
		if e := m.GetExit(); e != nil {
			r.code, r.killed, r.err = e.GetCode(), e.GetKilled(), nil
		}
	}
	if err := stream.Err(); err != nil {
		r.err = err
	}
	r.stdout, r.stderr = stdout.String(), stderr.String()
	return r
}

func (w *fixture) run(t *testing.T, account string, timeout time.Duration, stdin string, argv ...string) result {
	t.Helper()
	return awaitResult(t, w.startCommand(t.Context(), account, timeout, stdin, argv...))
}

func awaitResult(t *testing.T, r <-chan result) result {
	t.Helper()
	select {
	case r := <-r:
		return r
	case <-time.After(waitTimeout):
		t.Fatal("the command does not end")
		return result{}
	}
}

func awaitSignal(t *testing.T, c <-chan struct{}, what string) {
	t.Helper()
	select {
	case <-c:
	case <-time.After(waitTimeout):
		t.Fatalf("timed out waiting for %s", what)
	}
}

// generateNameConfigMap returns a ConfigMap manifest with generateName, so that each create adds a resource.
func generateNameConfigMap(prefix string) string {
	return "apiVersion: v1\nkind: ConfigMap\nmetadata: {generateName: " + prefix + "-, namespace: " + namespace + "}\n"
}

// countConfigMaps counts the ConfigMaps with a generated name prefix.
func (w *fixture) countConfigMaps(t *testing.T, prefix string) (n int) {
	t.Helper()
	list, err := w.kube.CoreV1().ConfigMaps(namespace).List(t.Context(), metav1.ListOptions{})
	must.NoError(t, err)
	for _, c := range list.Items {
		if strings.HasPrefix(c.Name, prefix+"-") {
			n++
		}
	}
	return n
}

// awaitConnected waits until the agent is connected to the bridge, or disconnected if want is false.
func (w *fixture) awaitConnected(t *testing.T, want bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		client, err := w.env.Bridges[0].AdminClient()
		if err != nil {
			return err
		}
		status, err := client.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
		if err != nil {
			return err
		}
		accounts := 0
		for _, s := range status.Msg.GetSessions() {
			accounts += len(s.GetAccounts())
		}
		if (accounts == 2) != want {
			return fmt.Errorf("%d accounts are connected", accounts)
		}
		return nil
	}))
}

// awaitOutcome waits until the latest operation that matches the filter has the outcome, and returns that operation.
func (w *fixture) awaitOutcome(t *testing.T, filter *adminv1.ListOperationsRequest, outcome string) *adminv1.Operation {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	var found *adminv1.Operation
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		client, err := w.env.Bridges[0].AdminClient()
		if err != nil {
			return err
		}
		list, err := client.ListOperations(ctx, connect.NewRequest(filter))
		if err != nil {
			return err
		}
		if len(list.Msg.GetOperations()) == 0 || list.Msg.GetOperations()[0].GetOutcome() != outcome {
			return fmt.Errorf("history says %v, not %s", list.Msg.GetOperations(), outcome)
		}
		found = list.Msg.GetOperations()[0]
		return nil
	}))
	return found
}

// countAttempts counts the recorded creates with an outcome. Reads are excluded, because unfinished reads of an earlier
// case also have the outcome "unknown".
func (w *fixture) countAttempts(t *testing.T, outcome string) int {
	t.Helper()
	client, err := w.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	response, err := client.ListOperations(t.Context(),
		connect.NewRequest(&adminv1.ListOperationsRequest{Account: w.account, Verb: "create", Outcome: outcome,
			Limit: 1000}))
	must.NoError(t, err)
	return len(response.Msg.GetOperations())
}

// String formats the result, including the error message.
func (r result) String() string {
	return fmt.Sprintf("stdout %q, stderr %q, exit %d, killed %v, error %v", r.stdout, r.stderr, r.code, r.killed,
		r.err)
}
