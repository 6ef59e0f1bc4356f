package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// kubeconfigForServer returns a kubeconfig with the contexts "prod" (current) and "staging".
func kubeconfigForServer(t *testing.T, server string) string {
	t.Helper()
	return writeTempFile(t, "kubeconfig", fmt.Sprintf(`{"current-context": "prod",
"clusters": [{"name": "c", "cluster": {"server": %q}}],
"contexts": [{"name": "prod", "context": {"cluster": "c"}},
  {"name": "staging", "context": {"cluster": "c", "namespace": "team"}}]}`, server))
}

func TestRoute_FollowsThePrecedenceOfFlagsAndVariables(t *testing.T) {
	t.Parallel()
	const direct, pod = "http://127.0.0.1:1", "pod"
	for _, c := range []struct{ env, args, want string }{
		{"", "", pod},
		{"", "--token-file t", cmdutil.DefaultBridgeURL},
		{"FAIRLEAD_ADMIN_TOKEN_FILE=t", "", cmdutil.DefaultBridgeURL},
		{"", "--token-file t -n spinnaker", pod},
		{"", "--token-file t --bridge-pod p", pod},
		{"FAIRLEAD_BRIDGE_CONTEXT=staging", "--token-file t", pod},
		{"FAIRLEAD_BRIDGE=" + direct, "--token-file t", direct},
		{"FAIRLEAD_BRIDGE=" + direct, "--context staging", pod},
		{"FAIRLEAD_BRIDGE=" + direct + " FAIRLEAD_BRIDGE_CONTEXT=staging", "--token-file t", direct},
		{"FAIRLEAD_BRIDGE_NAMESPACE=team", "--token-file t --bridge " + direct, direct},
	} {
		t.Run(c.env+" "+c.args, func(t *testing.T) {
			setEnv(t, "KUBECONFIG", kubeconfigForServer(t, stoppedServerURL(t)))
			for variable := range strings.FieldsSeq(c.env) {
				name, value, _ := strings.Cut(variable, "=")
				setEnv(t, name, value)
			}
			o := newOptions(t)
			root := newRootCommand(o)
			root.SetContext(t.Context())
			must.NoError(t, root.ParseFlags(strings.Fields(c.args)))
			r, err := o.BridgeRoute()
			must.NoError(t, err)
			got := r.URL
			if r.PodClient != nil {
				got = pod
			}
			if got != c.want {
				t.Errorf("got route %s, want %s", got, c.want)
			}
		})
	}
}

func TestRoute_ExplainsInvalidSelections(t *testing.T) {
	t.Parallel()
	expectOutput(t, "status", cmdutil.ExitUsage, "no kubeconfig found", "--bridge-kubeconfig or KUBECONFIG",
		"FAIRLEAD_BRIDGE")
	expectOutput(t, "status --context prod", cmdutil.ExitUsage, `context "prod" not found`, "is missing or has no contexts")
	expectOutput(t, "version", 0, "Client version:", "warning:", "no kubeconfig found")

	stopped := stoppedServerURL(t)
	setEnv(t, "KUBECONFIG", kubeconfigForServer(t, stopped))
	for args, want := range map[string]string{
		"status --context qa":                          "select one of: prod, staging",
		"status --kubeconfig " + t.TempDir() + "/none": "cannot read the kubeconfig",
		"status -n Web_1":                              `invalid namespace "Web_1"`,
		"status -n a --bridge-namespace b":             `--namespace "a" conflicts with --bridge-namespace "b"`,
		"status --bridge-pod a,b":                      `invalid pod name "a,b"`,
		"status --bridge-port 70000":                   "--bridge-port",
		"status --bridge=":                             `invalid URL ""`,
		"status --token-file=":                         "--token-file is empty",
		"status -n a --bridge " + stopped:              "--bridge cannot be combined",
		"agent join --account a -n spinnaker":          "-n is ambiguous",
		"account add a --kubeconfig k --context prod":  "use --bridge-context",
	} {
		expectOutput(t, args, cmdutil.ExitUsage, want)
	}
	expectOutput(t, "status --context staging", cmdutil.ExitUnreachable,
		`cannot reach the cluster of context "staging" at `+stopped, `namespace "team"`, "--bridge-context")
}

func TestLocalCommands_NeverContactTheCluster(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer cluster.Close()
	setEnv(t, "KUBECONFIG", kubeconfigForServer(t, cluster.URL))
	expectOutput(t, "version --client --context unknown", 0, "Client version:")
	expectOutput(t, "help connecting", 0, "create pods/exec")
	expectOutput(t, "__complete status --context=", 0, "prod staging")
	expectOutput(t, "token create", cmdutil.ExitUsage, "specify --accounts")
	expectOutput(t, "doctor --config "+writeTempFile(t, "bridge.yml", "unknown: 1"), cmdutil.ExitCheckFailed,
		"configuration")
	if n := requests.Load(); n != 0 {
		t.Errorf("the cluster received %d requests, want none", n)
	}
	expectOutput(t, "status", cmdutil.ExitDenied, `the cluster of context "prod" rejected your credentials`)
}
