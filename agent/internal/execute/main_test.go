package execute

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
	"go.uber.org/goleak"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
)

// kubectlPath returns the path of a real kubectl that has the same version as the libraries in use.
var kubectlPath = sync.OnceValues(func() (string, error) {
	return testenv.FindProgram(context.Background(), scratchDir, testenv.KubectlProgram)
})

// scratchDir is removed after all tests have run.
var scratchDir string

func TestMain(m *testing.M) {
	var err error
	if scratchDir, err = os.MkdirTemp("", "fairlead-execute-"); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		_ = os.RemoveAll(scratchDir)
		os.Exit(code)
	}))
}

// testEnv is a control plane with a real kubectl and an executor. Each has its own namespace, so that both can run the
// same commands.
//
// A test must not be parallel if it changes the cluster's APIs or nodes, or depends on other namespaces or on the state
// of the process.
type testEnv struct {
	t          *testing.T
	kubeconfig string
	executor   *Executor
	cluster    *cluster.Cluster
	// kubectlNS is kubectl's namespace and agentNS is the executor's. The names have the same length.
	kubectlNS, agentNS string
	cacheDir           string
	// kubectlConfig is the path of kubectl's kubeconfig.
	kubectlConfig string
	admin         *corev1client.CoreV1Client
}

var envCount atomic.Int64

// sharedSchemas lets the tests share parsed documents, as the accounts of an agent do.
var sharedSchemas = NewSchemaCache()

func newTestEnv(t *testing.T) *testEnv {
	t.Helper()
	plane := testenv.Kube(t)
	n := envCount.Add(1)
	env := &testEnv{
		t: t, kubeconfig: plane.Kubeconfig, cacheDir: t.TempDir(),
		kubectlNS: fmt.Sprintf("stock-%d", n), agentNS: fmt.Sprintf("agent-%d", n),
	}
	c, err := cluster.New(config.Account{Name: "test", KubeconfigFile: plane.Kubeconfig},
		cluster.Options{UserAgent: "fairlead-test"})
	if err != nil {
		t.Fatal(err)
	}
	env.cluster = c
	env.executor = New(c, Options{SchemaCache: sharedSchemas})
	t.Cleanup(c.Close)

	adminConfig := loadAdminConfig(t, plane.Kubeconfig)
	env.admin = newAdminClient(t, adminConfig)
	env.kubectlConfig = startKubectlProxy(t, adminConfig)
	env.createNamespaces()
	return env
}

// commandResult holds a command's output and exit code.
type commandResult struct {
	stdout, stderr string
	exitCode       int
}

func (env *testEnv) kubectl(namespace, stdin string, arguments ...string) commandResult {
	env.t.Helper()
	program, err := kubectlPath()
	testenv.SkipIfMissing(env.t, "kubectl", err)
	return env.runKubectl(program, namespace, stdin, arguments...)
}

func (env *testEnv) runKubectl(program, namespace, stdin string, arguments ...string) commandResult {
	env.t.Helper()
	all := []string{"--kubeconfig=" + env.kubectlConfig, "--cache-dir=" + env.cacheDir}
	if namespace != "" {
		all = append(all, "--namespace="+namespace)
	}
	// Cleanup functions call this after the test's context is canceled.
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, program, append(all, arguments...)...)
	// Garbage collection and more threads only cost a short-lived process time.
	command.Env = append(os.Environ(), "HOME="+env.cacheDir, "GOGC=off", "GOMEMLIMIT=256MiB", "GOMAXPROCS=1",
		"NO_PROXY=*")
	command.Stdin = strings.NewReader(stdin)
	var stdout, stderr bytes.Buffer
	command.Stdout, command.Stderr = &stdout, &stderr
	err := command.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		env.t.Fatal(err)
	}
	return commandResult{stdout.String(), stderr.String(), command.ProcessState.ExitCode()}
}

// run executes op and formats its outcome as the bridge does.
func (env *testEnv) run(op *linkv1.Operation) commandResult {
	env.t.Helper()
	ctx, cancel := context.WithTimeout(env.t.Context(), time.Minute)
	defer cancel()
	var stdout bytes.Buffer
	outcome := env.executor.Run(ctx, op, &stdout)
	out := renderOutcome(outcome)
	causes := op.GetPatch().GetChangeCause() + op.GetScale().GetChangeCause() + op.GetApply().GetChangeCause()
	if causes+op.GetCreate().GetChangeCause() != "" {
		out.stderr = "Flag --record has been deprecated, --record will be removed in the future\n" + out.stderr
	}
	out.stdout = stdout.String() + out.stdout
	if out.exitCode == 0 && op.GetDelete() != nil && op.GetDelete().GetName() == "" && len(outcome.GetEffects()) == 0 {
		out.stdout = "No resources found\n"
	}
	return out
}

// renderOutcome builds kubectl's output from failures, warnings and effects. It defines how the bridge must present an
// outcome to Clouddriver.
func renderOutcome(o *linkv1.Outcome) commandResult {
	var out commandResult
	for _, warning := range o.GetWarnings() {
		out.stderr += "Warning: " + warning + "\n"
	}
	for _, n := range o.GetNotes() {
		out.stderr += n + "\n"
	}
	for _, e := range o.GetEffects() {
		out.stdout += fmt.Sprintf("%s %q %s", e.GetResource(), e.GetName(), e.GetVerb())
		if e.GetNamespace() != "" {
			out.stdout += " from " + e.GetNamespace() + " namespace"
		}
		out.stdout += "\n"
	}
	if o.GetState() != linkv1.Outcome_STATE_DONE {
		return commandResult{out.stdout, out.stderr + o.GetState().String() + ": " + o.GetReason() + "\n", 1}
	}
	for _, f := range o.GetFailures() {
		out.exitCode = 1
		text := f.GetMessage()
		switch single := len(o.GetFailures()) == 1; {
		case f.GetCause() == linkv1.Failure_CAUSE_SERVER && f.GetReason() == "Invalid" && single:
		case f.GetCause() == linkv1.Failure_CAUSE_SERVER && f.GetReason() == "Unauthorized":
			text = "error: You must be logged in to the server (" + text + ")"
		case f.GetCause() == linkv1.Failure_CAUSE_SERVER && f.GetReason() == "":
			text = "Error from server: " + text
		case f.GetCause() == linkv1.Failure_CAUSE_SERVER:
			text = "Error from server (" + f.GetReason() + "): " + text
		case f.GetCause() == linkv1.Failure_CAUSE_UNKNOWN_KIND:
			text = (&cluster.UnknownKindError{KindName: text}).Error()
			if single {
				text = "error: " + text
			}
		case f.GetCause() == linkv1.Failure_CAUSE_UNREACHABLE:
			host := regexp.MustCompile(`dial tcp (\S+): connect: connection refused`).FindStringSubmatch(text)
			text = "Unable to connect to the server: " + text
			if host != nil {
				text = "The connection to the server " + host[1] +
					" was refused - did you specify the right host or port?"
			}
		case single && !strings.HasPrefix(text, "error: "):
			text = "error: " + text
		}
		out.stderr += strings.TrimSuffix(text, "\n") + "\n"
	}
	return out
}

// volatileFields differ between any two resources. status is written asynchronously by controllers.
var volatileFields = []string{"uid", "resourceVersion", "creationTimestamp", "deletionTimestamp", "managedFields",
	"status", "clusterIP", "clusterIPs", "nodePort",
	"deployment.kubernetes.io/revision"}

// volatilePatterns match text that differs between runs.
var volatilePatterns = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`), "UID"},
	{regexp.MustCompile(`(kube-api-access|job|made)-[a-z0-9]{5}`), "$1-RANDOM"},
	{regexp.MustCompile(`(resourceVersion\\*":\\*")\d+`), "${1}0"},
	{regexp.MustCompile(` --kubeconfig=\S+ --cache-dir=\S+`), ""}, // kubectl records its own command line.
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`), "TIME"},
}

func maskVolatileText(text string) string {
	for _, v := range volatilePatterns {
		text = v.pattern.ReplaceAllString(text, v.with)
	}
	return text
}

func decodeAndMask(t *testing.T, text, namespace string) []any {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(maskVolatileText(strings.ReplaceAll(text, namespace, "NAMESPACE"))))
	var all []any
	for decoder.More() {
		var v any
		if err := decoder.Decode(&v); err != nil {
			t.Fatalf("%v in %s", err, text)
		}
		all = append(all, maskVolatileFields(v))
	}
	return all
}

func maskVolatileFields(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for _, name := range volatileFields {
			if _, ok := v[name]; ok {
				v[name] = "VOLATILE"
			}
		}
		if prefix, ok := v["generateName"].(string); ok {
			if name, ok := v["name"].(string); ok && strings.HasPrefix(name, prefix) && len(name) > len(prefix) {
				v["name"] = prefix + "VOLATILE"
			}
		}
		for name, inner := range v {
			v[name] = maskVolatileFields(inner)
		}
	case []any:
		for i := range v {
			v[i] = maskVolatileFields(v[i])
		}
	}
	return v
}
