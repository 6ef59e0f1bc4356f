package install

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// teamAccount has only Roles, both before and after the move. clusterAccount has cluster-wide access.
	teamAccount    = "edge-team"
	clusterAccount = "edge-cluster"
	thingKind      = "Thing.fleet.example.com"

	teamRBAC = `
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: team, namespace: %[1]s}
rules: [{apiGroups: ["*"], resources: ["*"], verbs: ["*"]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: team, namespace: %[1]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: team}
subjects:
  - {kind: ServiceAccount, name: default, namespace: shop}
  - {kind: ServiceAccount, name: fairlead-agent, namespace: edge-team}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: default, namespace: %[1]s}
`
)

// accountDetails is the part of Clouddriver's /credentials/NAME that a move must keep.
type accountDetails struct {
	Environment      string
	Namespaces       []string
	Permissions      map[string][]string
	SpinnakerKindMap map[string]string
}

type fleetMove struct {
	*fixture

	// rest calls Clouddriver as Gate does for a user who may use both accounts.
	rest       *testenv.REST
	token, pin string
	// before has the details of each built-in account.
	before map[string]accountDetails
}

// TestFleet_MovesWithOneTemplate follows the fleet path of docs/guides/move-accounts.md.
func TestFleet_MovesWithOneTemplate(t *testing.T) {
	f := newFleetMove(t)
	f.expectSameBehavior(t, "built-in")

	isMoved := t.Run("move", func(t *testing.T) {
		f.startAgents(t)
		f.awaitReadyPlan(t)
		output, err := f.runCLI(t.Context(), "adopt", "--apply", "--accounts", "edge-*", "--wave", "2", "--soak", "5s")
		if err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		t.Log(output)
		f.awaitHealthy(t)
		f.expectSameBehavior(t, "moved")

		f.deleteBuiltIn(t)
		f.expectSameBehavior(t, "deleted")
	})
	if !isMoved {
		return
	}

	// The agents have stopped with their subtest, so only the database has the settings.
	must.NoError(t, f.env.Restart(must.Context(t, lifecycleStepTimeout), "bridge", 0, false))
	f.startAgents(t)
	f.awaitHealthy(t)
	f.expectSameBehavior(t, "restarted")
}

func newFleetMove(t *testing.T) *fleetMove {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.DefaultClouddriver,
		Configure: func(config map[string]any) {
			deepMerge(config, parseValues(t, `
account: {storage: {enabled: true, kubernetes: {enabled: true}}}
credentials: {poller: {enabled: true, types: {kubernetes: {reloadFrequencyMs: 1000}}}}`))
		}})
	kube, err := env.Kube(0)
	must.NoError(t, err)
	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	f := &fleetMove{fixture: &fixture{env: env, kube: kube, admin: admin, bridge: env.Bridges[0]},
		before: map[string]accountDetails{}}
	f.rest = env.REST()
	f.rest.Header = http.Header{"X-Spinnaker-Accounts": {teamAccount + "," + clusterAccount}}
	f.token, f.pin = createToken(t, admin, "edge-*")

	for _, namespace := range []string{"shop", "pay", teamAccount, clusterAccount} {
		f.createNamespace(t, namespace)
	}
	f.applyText(t, fmt.Sprintf(crdJSON, "fleet"))
	f.applyText(t, fmt.Sprintf(teamRBAC, "shop"))
	f.applyText(t, fmt.Sprintf(teamRBAC, "pay"))

	f.storeBuiltIn(t, teamAccount, serviceAccountKubeconfig(t, env, "shop", "default"), `
namespaces: [shop, pay]
permissions: {READ: [dev, ops], WRITE: [ops]}
customResources: [{kubernetesKind: `+thingKind+`, spinnakerKind: configs}]`)
	adminKubeconfig, err := testenv.ServiceAccountKubeconfig(t.Context(), env.Clusters[0].Kubeconfig, "built-in")
	must.NoError(t, err)
	f.storeBuiltIn(t, clusterAccount, adminKubeconfig, `
omitNamespaces: [pay]
environment: production
permissions: {READ: [sre], WRITE: [sre]}`)
	return f
}

func (f *fleetMove) applyText(t *testing.T, manifests string) {
	t.Helper()
	f.apply(t, renderObjects(t, func() ([]byte, error) { return []byte(manifests), nil }))
}

// storeBuiltIn creates a built-in account whose default namespace is "shop".
func (f *fleetMove) storeBuiltIn(t *testing.T, name string, kubeconfig []byte, settings string) {
	file := filepath.Join(t.TempDir(), "kubeconfig")
	must.NoError(t, os.WriteFile(file, kubeconfig, 0o600))
	must.NoError(t, exec.CommandContext(t.Context(), f.env.Kubectl, "--kubeconfig", file,
		"config", "set-context", "--current", "--namespace", "shop").Run())

	definition := parseValues(t, settings)
	deepMerge(definition, map[string]any{"type": "kubernetes", "name": name, "kubeconfigFile": file,
		"kubectlExecutable": f.env.Kubectl, "checkPermissionsOnStartup": false, "cacheThreads": 1})
	must.NoError(t, f.rest.Do(t.Context(), "POST", "/credentials", definition, nil))
	f.before[name] = f.awaitDetails(t, name)
}

// awaitDetails returns an account's details once Clouddriver has loaded its namespaces.
func (f *fleetMove) awaitDetails(t *testing.T, name string) (details accountDetails) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, lifecycleStepTimeout), func(ctx context.Context) error {
		details = accountDetails{}
		if err := f.rest.Get(ctx, "/credentials/"+name, &details); err != nil {
			return err
		}
		if !slices.Contains(details.Namespaces, "shop") {
			return fmt.Errorf("account %s is %+v", name, details)
		}
		return nil
	}))
	return details
}

// startAgents runs an agent for each account, from the guide's values. The agents stop when t ends.
func (f *fleetMove) startAgents(t *testing.T) {
	dir := t.TempDir()
	copyExamples(t, dir, "BRIDGE:9091", f.bridge.Agents, "PIN", f.pin)
	for name := range f.before {
		values := parseValues(t, substituteCluster(readFile(t, filepath.Join(dir, "values.yaml")), name))
		values["token"] = map[string]any{"value": f.token} // A process cannot store its key in a Secret.
		values["rbac"] = map[string]any{"create": name != teamAccount}
		all := renderObjects(t, func() ([]byte, error) {
			return helmTemplate(chartDirectory, "fairlead-agent", name, values)
		})
		f.apply(t, all)
		newAgentPod(t, f.env, all, deploymentOf(t, all, "fairlead-agent").Spec.Template, name).run()
	}
}

func (f *fleetMove) runCLI(ctx context.Context, arguments ...string) (string, error) {
	programs, err := buildPrograms()
	if err != nil {
		return "", err
	}
	flags := []string{"--bridge", f.bridge.Admin, "--token-file", f.bridge.AdminTokenFile}
	output, err := exec.CommandContext(ctx, programs["fairlead"][0], append(flags, arguments...)...).CombinedOutput()
	return string(output), err
}

func (f *fleetMove) awaitReadyPlan(t *testing.T) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, lifecycleStepTimeout), func(ctx context.Context) error {
		if output, _ := f.runCLI(ctx, "adopt", "--accounts", "edge-*"); !strings.Contains(output, "2 ready") {
			return errors.New(output)
		}
		return nil
	}))
}

// deleteBuiltIn deletes the old definitions, and waits until the plugin no longer reports them.
func (f *fleetMove) deleteBuiltIn(t *testing.T) {
	t.Helper()
	ctx := must.Context(t, lifecycleStepTimeout)
	for name := range f.before {
		must.NoError(t, f.rest.Do(ctx, "DELETE", "/credentials/"+name, nil, nil))
	}

	db, err := testenv.OpenDatabase(f.env.MySQL.DSN)
	must.NoError(t, err)
	defer db.Close()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		var report string
		err := db.QueryRowContext(ctx, "SELECT accounts FROM fairlead_builtin").Scan(&report)
		if strings.Contains(report, "edge-") {
			return fmt.Errorf("the plugin reports %s", report)
		}
		return err
	}))
}

func (f *fleetMove) awaitHealthy(t *testing.T) {
	t.Helper()
	for name := range f.before {
		must.NoError(t, testenv.Wait(must.Context(t, lifecycleStepTimeout), func(ctx context.Context) error {
			response, err := f.admin.GetAccount(ctx, connect.NewRequest(&adminv1.GetAccountRequest{Name: name}))
			if err != nil {
				return err
			}
			if account := response.Msg.GetAccount(); account.GetHealth() != "healthy" {
				return fmt.Errorf("the account is %v", account)
			}
			return nil
		}))
	}
}

// expectSameBehavior checks that Clouddriver shows the settings of the built-in accounts, and that deploys obey them.
func (f *fleetMove) expectSameBehavior(t *testing.T, step string) {
	t.Helper()
	ctx := must.Context(t, lifecycleStepTimeout)
	for name, want := range f.before {
		got := f.awaitDetails(t, name)
		isOtherKind := func(kind, _ string) bool { return kind != thingKind }
		if diff := cmp.Diff(want, got, cmpopts.SortSlices(strings.Compare),
			cmpopts.IgnoreMapEntries(isOtherKind)); diff != "" {
			t.Errorf("%s: account %s (-before +now):\n%s", step, name, diff)
		}

		resource := name + "-" + step
		configMap := emptyResource("v1", "ConfigMap", resource, "")
		_, err := f.env.REST().PostOps(ctx, testenv.Deploy(name, fleetApplication, configMap))
		if err == nil || !strings.Contains(err.Error(), "is not authorized") {
			t.Errorf("%s: an anonymous deploy to %s returned %v", step, name, err)
		}
		if failure := f.deploy(ctx, name, configMap); failure != "" {
			t.Fatalf("%s: %s", step, failure)
		}
		_, err = f.kube.CoreV1().ConfigMaps("shop").Get(ctx, resource, metav1.GetOptions{})
		must.NoError(t, err)
	}

	thing := emptyResource("fleet.example.com/v1", "Thing", step, "pay")
	if failure := f.deploy(ctx, teamAccount, thing); failure != "" {
		t.Errorf("%s: %s", step, failure)
	}
	for name, namespace := range map[string]string{teamAccount: "default", clusterAccount: "pay"} {
		failure := f.deploy(ctx, name, emptyResource("v1", "ConfigMap", "outside", namespace))
		if !strings.Contains(failure, "wrongNamespace") && !strings.Contains(failure, "omittedNamespace") {
			t.Errorf("%s: a deploy through %s to %s was not rejected for its namespace: %q", step, name, namespace,
				failure)
		}
	}
}

func emptyResource(apiVersion, kind, name, namespace string) map[string]any {
	metadata := map[string]any{"name": name, "annotations": map[string]any{"strategy.spinnaker.io/versioned": "false"}}
	if namespace != "" {
		metadata["namespace"] = namespace
	}
	return map[string]any{"apiVersion": apiVersion, "kind": kind, "metadata": metadata}
}

// deploy deploys a manifest through Clouddriver, and returns why that failed, or "".
func (f *fleetMove) deploy(ctx context.Context, account string, manifest map[string]any) string {
	task, _, err := f.rest.Run(ctx, testenv.Deploy(account, fleetApplication, manifest))
	if err != nil {
		return err.Error()
	}
	if task.Status.Failed {
		return task.Status.Status
	}
	return ""
}
