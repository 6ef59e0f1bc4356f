package regressions

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// changedKinds is an agent whose account may use one namespace and some custom kinds, but may not read CRDs or
// namespaces. The agent is not notified when a kind changes.
type changedKinds struct {
	t   *testing.T
	env *testenv.Env
	cli string
	// adminCache is the discovery cache of the administrator's kubectl.
	adminCache string
}

// changedKindsRBAC replaces the permissions of the agent's service account.
const changedKindsRBAC = `
{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRole","metadata":{"name":"widgets"},"rules":[
 {"apiGroups":["example.com","metrics.k8s.io"],"resources":["*"],"verbs":["*"]}]}
{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRoleBinding","metadata":{"name":"widgets"},
 "roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole","name":"widgets"},
 "subjects":[{"kind":"ServiceAccount","name":"fairlead-agent","namespace":"kube-system"}]}
{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"RoleBinding","metadata":{"name":"agent","namespace":"default"},
 "roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole","name":"view"},
 "subjects":[{"kind":"ServiceAccount","name":"fairlead-agent","namespace":"kube-system"}]}`

func newChangedKinds(t *testing.T) *changedKinds {
	t.Helper()
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver,
		ConfigureAgent: func(config map[string]any) {
			account := config["kubernetes"].(map[string]any)["accounts"].([]any)[0].(map[string]any)
			account["namespaces"] = []string{"default"}
		},
	})
	c := &changedKinds{t: t, env: env, cli: testenv.Program(t, testenv.CLIProgram), adminCache: t.TempDir()}
	c.admin(changedKindsRBAC, "create -f -")
	c.admin("", "delete clusterrolebinding fairlead-agent")
	must.Eventually(t, time.Minute, "CRDs are forbidden", func() bool {
		return c.freshKubectl("", "get crd").exit != 0
	})
	must.NoError(t, env.Restart(must.Context(t, time.Minute), "agent", 0, false))
	must.Eventually(t, time.Minute, "the account responds", func() bool {
		return c.fairlead("", "get configmap -o json").exit == 0
	})
	return c
}

// kindCommandResult is the output and exit code of a command.
type kindCommandResult struct {
	stdout, stderr string
	exit           int
}

func (c *changedKinds) run(stdin, command, program string, flags ...string) kindCommandResult {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, append(flags, strings.Fields(command)...)...)
	var stdout, stderr bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		c.t.Fatal(err)
	}
	return kindCommandResult{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

func (c *changedKinds) admin(stdin, command string) {
	c.t.Helper()
	got := c.run(stdin, command, c.env.Kubectl, "--kubeconfig", c.env.Clusters[0].Kubeconfig, "--cache-dir",
		c.adminCache)
	if got.exit != 0 {
		c.t.Fatalf("kubectl %s: %s", command, got.stderr)
	}
}

// freshKubectl runs kubectl with the agent's credentials and an empty discovery cache.
func (c *changedKinds) freshKubectl(stdin, command string) kindCommandResult {
	c.t.Helper()
	return c.run(stdin, command, c.env.Kubectl, "--namespace=default", "--cache-dir", c.t.TempDir(),
		"--kubeconfig", filepath.Join(filepath.Dir(c.env.Agents[0].Config), "kubeconfig"))
}

func (c *changedKinds) fairlead(stdin, command string) kindCommandResult {
	c.t.Helper()
	bridge := c.env.Bridges[0]
	return c.run(stdin, command, c.cli, "--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile,
		"kubectl", c.env.Clusters[0].Account, "--", "--namespace=default")
}

// expectSameResult repeats a command with kubectl until its output contains want, which shows that the API server has
// published a change. The command must then have the same result through the agent, at the first attempt.
func (c *changedKinds) expectSameResult(change, stdin, command, want string) {
	c.t.Helper()
	var previous, kubectl kindCommandResult
	must.NoError(c.t, testenv.Wait(must.Context(c.t, time.Minute), func(context.Context) error {
		// A command that changes something has the same result only from its second run on.
		previous, kubectl = kubectl, c.freshKubectl(stdin, command).normalized()
		if kubectl != previous || !strings.Contains(kubectl.stdout+kubectl.stderr, want) {
			return fmt.Errorf("%s: kubectl %s returns %+v, want %q", change, command, kubectl, want)
		}
		return nil
	}))
	if got := c.fairlead(stdin, command).normalized(); got != kubectl {
		c.t.Errorf("%s: %s:\n got  %+v\n want %+v", change, command, got, kubectl)
	}
}

// normalized removes the formatting of JSON output.
func (r kindCommandResult) normalized() kindCommandResult {
	var document any
	if json.Unmarshal([]byte(r.stdout), &document) == nil {
		content, _ := json.Marshal(document) // A decoded document can always be encoded.
		r.stdout = string(content)
	}
	return r
}

// defineWidgets creates or updates the CRD of the kind Widget, whose spec has the given integer fields. The first
// version is the storage version.
func (c *changedKinds) defineWidgets(plural, scope string, fields []string, versions ...string) {
	c.t.Helper()
	var properties, definitions []string
	for _, field := range fields {
		properties = append(properties, fmt.Sprintf(`%q:{"type":"integer"}`, field))
	}
	for i, version := range versions {
		definitions = append(definitions, fmt.Sprintf(`{"name":%q,"served":true,"storage":%t,"schema":{"openAPIV3Schema":
{"type":"object","properties":{"spec":{"type":"object","properties":{%s}}}}}}`,
			version, i == 0, strings.Join(properties, ",")))
	}
	c.admin(fmt.Sprintf(`{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",
"metadata":{"name":"%s.example.com"},"spec":{"group":"example.com","scope":%q,"names":{"kind":"Widget","plural":%q},
"versions":[%s]}}`, plural, scope, plural, strings.Join(definitions, ",")), "apply --validate=false -f -")
}

func TestChangedKinds_CustomResourceOperationsMatchFreshKubectl(t *testing.T) {
	c := newChangedKinds(t)
	const (
		apply = "apply -o json -f -"
		get   = "get -o json Widget.example.com a"
	)
	widget := func(version, field string) string {
		return fmt.Sprintf(`{"apiVersion":"example.com/%s","kind":"Widget","metadata":{"name":"a"},"spec":{%q:1}}`,
			version, field)
	}
	size := []string{"size"}
	c.expectSameResult("no CRD", "", get, "doesn't have a resource type")

	c.defineWidgets("widgets", "Namespaced", size, "v1")
	c.expectSameResult("installed", widget("v1", "size"), apply, `"namespace":"default"`)

	c.defineWidgets("widgets", "Namespaced", []string{"size", "weight"}, "v1")
	c.expectSameResult("new field", widget("v1", "weight"), apply, `"spec":{"weight":1}`)

	c.defineWidgets("widgets", "Namespaced", size, "v1")
	c.expectSameResult("removed field", widget("v1", "weight"), apply+" --server-side=true", "field not declared")

	c.defineWidgets("widgets", "Namespaced", size, "v1", "v2")
	c.expectSameResult("new preferred version", "", get, `{"apiVersion":"example.com/v2"`)

	c.defineWidgets("widgets", "Namespaced", size, "v1")
	c.expectSameResult("removed version", widget("v2", "size"), apply, "no matches for kind")

	c.defineWidgets("widgets", "Namespaced", size, "v1alpha1", "v1")
	c.expectSameResult("new storage version", widget("v1alpha1", "size"), apply, `{"apiVersion":"example.com/v1alpha1"`)

	c.admin("", "delete crd widgets.example.com")
	c.defineWidgets("widgets", "Cluster", size, "v1")
	c.expectSameResult("cluster scope", widget("v1", "size"), apply, `"spec":{"size":1}`)

	c.admin("", "delete crd widgets.example.com")
	c.defineWidgets("widgets", "Namespaced", size, "v1")
	c.admin(widget("v1", "size"), "apply --server-side --validate=false --cache-dir "+t.TempDir()+" -n kube-public -f -")
	c.expectSameResult("namespace scope", "", "get -o json Widget.example.com", `"items":[]`)

	c.admin("", "delete crd widgets.example.com")
	c.defineWidgets("widgetries", "Namespaced", size, "v1")
	c.expectSameResult("other plural", widget("v1", "size"), apply, `"spec":{"size":1}`)

	c.admin("", "delete crd widgetries.example.com")
	c.expectSameResult("deleted", widget("v1", "size"), apply, "no matches for kind")
}

// serveFakePodMetrics responds as a metrics server that knows one pod.
func serveFakePodMetrics(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch r.URL.Path {
	case "/apis/metrics.k8s.io/v1beta1":
		_, _ = io.WriteString(w, `{"kind":"APIResourceList","apiVersion":"v1","groupVersion":"metrics.k8s.io/v1beta1",
"resources":[{"name":"pods","singularName":"","namespaced":true,"kind":"PodMetrics","verbs":["get","list"]}]}`)
	case "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods":
		_, _ = io.WriteString(w, `{"kind":"PodMetricsList","apiVersion":"metrics.k8s.io/v1beta1","metadata":{},"items":[
{"metadata":{"name":"web-1","namespace":"default"},"timestamp":"2026-01-02T03:04:05Z","window":"10s",
"containers":[{"name":"main","usage":{"cpu":"5m","memory":"300Mi"}}]}]}`)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

func TestChangedKinds_AggregatedAPIOperationsMatchFreshKubectl(t *testing.T) {
	c := newChangedKinds(t)
	server := httptest.NewTLSServer(http.HandlerFunc(serveFakePodMetrics))
	t.Cleanup(server.Close)
	const list, top = "get -o json PodMetrics.metrics.k8s.io", "top po --containers"
	expectAbsent := func(change string) {
		c.expectSameResult(change, "", top, "Metrics API not available")
		c.expectSameResult(change, "", list, "doesn't have a resource type")
	}
	expectAbsent("not installed")

	service := fmt.Sprintf(`{"apiVersion":"v1","kind":"Service","metadata":{"name":"metrics","namespace":"kube-system"},
"spec":{"type":"ExternalName","externalName":"localhost"}}
{"apiVersion":"apiregistration.k8s.io/v1","kind":"APIService","metadata":{"name":"v1beta1.metrics.k8s.io"},
"spec":{"group":"metrics.k8s.io","version":"v1beta1","insecureSkipTLSVerify":true,"groupPriorityMinimum":100,
"versionPriority":100,"service":{"namespace":"kube-system","name":"metrics","port":%d}}}`,
		server.Listener.Addr().(*net.TCPAddr).Port)
	c.admin(service, "create -f -")
	c.expectSameResult("installed", "", top, "web-1")
	c.expectSameResult("installed", "", list, "web-1")

	c.admin(service, "delete -f -")
	expectAbsent("removed")
}
