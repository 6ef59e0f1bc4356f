package node

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	movedAccount   = "prod"
	agentNamespace = "fairlead"
	// The schema has no room for the labels and annotations that Clouddriver adds to spec.template.metadata.
	widgetDefinition = `{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
"metadata": {"name": "widgets.example.com"},
"spec": {"group": "example.com", "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
  "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object",
    "properties": {"spec": {"type": "object", "properties": {"template": {"type": "object",
      "properties": {"metadata": {"type": "object"}}}}}}}}}]}}`
)

// handoverFixture has a built-in account that uses kubectl 1.22 and is limited to one namespace.
type handoverFixture struct {
	*podFleet

	namespace string
	gate      *testenv.REST
}

// TestHandover_IsInvisibleToPipelines follows docs/guides/move-accounts.md while a developer uses the account.
func TestHandover_IsInvisibleToPipelines(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) { testHandover(t, newHandoverFixture(t, version)) })
	}
}

func testHandover(t *testing.T, f *handoverFixture) {
	ctx := t.Context()
	traffic := f.startTraffic(t)
	pods := f.podStates(t, f.namespace)
	f.expectOwner(t, builtInTarget)

	wrong, err := f.env.JoinAgent(ctx, 1, movedAccount, testenv.DefaultPermissions())
	must.NoError(t, err)
	f.awaitDifference(t, "cluster")
	must.NoError(t, f.env.Stop(ctx, "agent", wrong, false))

	f.installAgent(t, "--rbac", "deploy")
	values := filepath.Join(t.TempDir(), "values.yaml")
	must.NoError(t, os.WriteFile(values, []byte(f.awaitDifference(t, "access").GetRbacValues()), 0o600))
	if f.fairlead(t, "adopt", "--apply") == nil {
		t.Fatal("the account moved to an agent that cannot deploy its Role")
	}
	f.expectOwner(t, builtInTarget)

	f.installAgent(t, "--values", values)
	f.awaitPlan(t, "a ready plan", func(s *adminv1.MigrationStep) bool { return s.GetVerdict() == "ready" })
	agentPods := f.podStates(t, agentNamespace)
	must.NoError(t, f.fairlead(t, "adopt", "--apply"))
	f.expectOwner(t, agentTarget)
	traffic.awaitPipelines(t)

	must.NoError(t, f.fairlead(t, "adopt", "--rollback", "--yes"))
	f.expectOwner(t, builtInTarget)
	traffic.awaitPipelines(t)

	f.awaitPlan(t, "a ready plan", func(s *adminv1.MigrationStep) bool { return s.GetVerdict() == "ready" })
	f.moveWithBridgeKill(t)
	f.expectOwner(t, agentTarget)
	traffic.awaitPipelines(t)

	if got := f.podStates(t, f.namespace); !slices.Equal(got, pods) {
		t.Errorf("the application's pods changed from %v to %v", pods, got)
	}
	if got := f.podStates(t, agentNamespace); !slices.Equal(got, agentPods) {
		t.Errorf("the pods in the agent's namespace changed from %v to %v", agentPods, got)
	}
}

func newHandoverFixture(t *testing.T, version string) *handoverFixture {
	s := startSuite(t, testenv.UpWithNode, testenv.Options{
		Cluster: testenv.NodeCluster, ExtraClusters: []string{"other"}, Clouddriver: version,
		Stock: true, StockKubectl: testenv.ImageKubectl, Orca: true, Gate: true, Fiat: true,
		ConfigureBridge: acceptAgentsInPods,
		Configure: func(config object) {
			kubernetes := config["kubernetes"].(object)
			account := kubernetes["accounts"].([]any)[0].(object)
			moved := maps.Clone(account)
			moved["name"] = movedAccount
			moved["environment"] = "production"
			account["cacheThreads"] = 0
			kubernetes["accounts"] = []any{account, moved}
		},
	})
	node := s.env.Node
	node.PushAgentImage(t, currentVersion, testenv.VersionedAgent(t, "", currentVersion))

	fleet := &podFleet{suite: s, kubectlPath: testenv.Program(t, testenv.KubectlProgram),
		bridgeAddress: node.Expose(t, s.env.Bridges[0].Agents).String()}
	f := &handoverFixture{podFleet: fleet, namespace: s.env.Clusters[0].Namespace,
		gate: s.env.Gate.REST(testenv.DeveloperUser)}
	f.kubectl(t, f.namespace, []byte(widgetDefinition), "apply", "-f", "-")
	f.awaitAccounts(t, movedAccount)
	return f
}

// fairlead runs a command for the account, and logs its output.
func (f *handoverFixture) fairlead(t *testing.T, args ...string) error {
	var out bytes.Buffer
	command := f.command(t, f.cli, append(args, "--accounts", movedAccount)...)
	command.Stdout = &out
	command.Stderr = &out
	err := command.Run()
	t.Logf("$ fairlead %s\n%s", strings.Join(args, " "), &out)
	return err
}

func (f *handoverFixture) installAgent(t *testing.T, flags ...string) {
	t.Helper()
	args := []string{"agent", "join", "--account", movedAccount, "--enroll-within", "1h", "--export",
		"--registry", f.env.Node.Registry, "--agent-address", f.bridgeAddress}
	manifest, err := f.command(t, f.cli, append(args, flags...)...).Output()
	must.NoError(t, err)
	f.kubectl(t, agentNamespace, manifest, "apply", "-f", "-")
	f.kubectl(t, agentNamespace, nil, "rollout", "status", "deployment", deploymentName(movedAccount))
}

func (f *handoverFixture) awaitPlan(t *testing.T, what string,
	isExpected func(*adminv1.MigrationStep) bool) *adminv1.MigrationStep {
	t.Helper()
	var plan adminv1.PlanMigrationResponse
	must.NoError(t, poll(must.Context(t, caseTimeout), what, func() (bool, error) {
		out, _ := f.command(t, f.cli, "adopt", "--accounts", movedAccount, "-o", "json").Output()
		if err := protojson.Unmarshal(out, &plan); err != nil {
			return false, err
		}
		t.Log(&plan)
		return slices.ContainsFunc(plan.GetSteps(), isExpected), nil
	}))
	step := plan.GetSteps()[0]
	if err := f.fairlead(t, "adopt"); (err == nil) != (step.GetVerdict() == "ready") {
		t.Errorf("the plan is %s, but the command returned %v", step.GetVerdict(), err)
	}
	return step
}

func (f *handoverFixture) awaitDifference(t *testing.T, subject string) *adminv1.HandoverComparison {
	t.Helper()
	hasSubject := func(d *adminv1.HandoverDifference) bool { return d.GetSubject() == subject }
	return f.awaitPlan(t, "the difference "+subject, func(s *adminv1.MigrationStep) bool {
		return s.GetVerdict() == "blocked" && slices.ContainsFunc(s.GetComparison().GetDifferences(), hasSubject)
	}).GetComparison()
}

// moveWithBridgeKill kills the bridge as soon as it has decided to switch, and then resumes the move.
func (f *handoverFixture) moveWithBridgeKill(t *testing.T) {
	ctx := must.Context(t, caseTimeout)
	scope := &adminv1.MigrationScope{Accounts: []string{movedAccount}, Clouddriver: true}
	response, err := f.admin.ApplyMigration(ctx, connect.NewRequest(&adminv1.ApplyMigrationRequest{Scope: scope}))
	must.NoError(t, err)
	if !response.Msg.GetResults()[0].GetDone() {
		t.Fatalf("the move did not start: %v", response.Msg)
	}
	must.NoError(t, f.env.Restart(ctx, "bridge", 0, true))
	f.awaitAgents(t, movedAccount, 1)
	must.NoError(t, f.fairlead(t, "adopt", "--apply", "--soak", "0s"))
}

// expectOwner asserts, without waiting, who serves the account, and that the account has kept its meaning.
func (f *handoverFixture) expectOwner(t *testing.T, owner string) {
	t.Helper()
	ctx := must.Context(t, caseTimeout)
	var account struct {
		CacheThreads int
		Environment  string
		Permissions  map[string][]string
	}
	must.NoError(t, f.env.RESTAs(testenv.DeveloperUser).Get(ctx, "/credentials/"+movedAccount, &account))
	if isPolled := account.CacheThreads > 0; isPolled != (owner == builtInTarget) {
		t.Fatalf("the account has %d cache threads, but its owner must be %s", account.CacheThreads, owner)
	}
	writers := slices.Sorted(slices.Values(account.Permissions["WRITE"]))
	if account.Environment != "production" || !slices.Equal(writers, []string{"dev", "ops"}) {
		t.Errorf("with the owner %s, the account is %+v", owner, account)
	}

	e, err := f.runPipeline(ctx, outsidePipeline)
	must.NoError(t, err)
	if e.Status != orca.Terminal || !strings.Contains(e.ErrorText(), "wrongNamespace") {
		t.Errorf("with the owner %s, a deploy outside the account's namespaces ended as %s", owner, e)
	}
}

// podStates returns the names and restart counts of the pods that are not being deleted.
func (f *handoverFixture) podStates(t *testing.T, namespace string) (states []string) {
	t.Helper()
	pods, err := f.kube.CoreV1().Pods(namespace).List(t.Context(), metav1.ListOptions{})
	must.NoError(t, err)
	for _, pod := range pods.Items {
		for _, container := range pod.Status.ContainerStatuses {
			if pod.DeletionTimestamp == nil {
				states = append(states, fmt.Sprint(pod.Name, " restarts=", container.RestartCount))
			}
		}
	}
	return states
}
