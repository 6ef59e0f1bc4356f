package node

import (
	"bytes"
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/versions"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	oldVersion = versions.Oldest
	// currentVersion is the version of the test environment's bridges. The other two are builds of known commits.
	currentVersion = release.Version + "-dev"
	earlierBuild   = currentVersion + ".20260101000000-g0123456789ab"
	laterBuild     = currentVersion + ".20260102000000-gba9876543210"
	// These tags name an image that does not exist, one that exits, and one that contains the old agent.
	missingVersion    = release.Version + "-missing"
	crashingVersion   = release.Version + "-crash"
	mislabeledVersion = release.Version + "-mislabeled"
)

// podFleet runs agents of the previous release in pods, each in a namespace that is named after its account.
type podFleet struct {
	*suite
	oldCLI, kubectlPath, bridgeAddress string
}

func acceptAgentsInPods(config object) {
	// The doctor connects to the first name, and the node's address exists only in its network namespace.
	config["agents"].(object)["tls"] = object{"names": []string{"127.0.0.1", "localhost", testenv.ExposedIP()}}
}

// newPodFleet connects agents to the last bridge. The CLI and Clouddriver use the first.
func newPodFleet(t *testing.T, options testenv.Options) *podFleet {
	options.ConfigureBridge = acceptAgentsInPods
	oldCommit := matrix.PreviousRelease(t).Commit
	f := &podFleet{oldCLI: testenv.Release(t, oldCommit)[testenv.CLIProgram],
		suite: startSuite(t, testenv.UpWithNode, options), kubectlPath: testenv.Program(t, testenv.KubectlProgram)}
	node := f.env.Node
	oldAgent := testenv.VersionedAgent(t, oldCommit, oldVersion)
	node.PushAgentImage(t, oldVersion, oldAgent)
	node.PushAgentImage(t, mislabeledVersion, oldAgent)
	node.PushAgentImage(t, crashingVersion, oldAgent, "--no-such-flag")
	node.PushAgentImage(t, currentVersion, testenv.VersionedAgent(t, "", currentVersion))
	f.bridgeAddress = node.Expose(t, f.env.Bridges[len(f.env.Bridges)-1].Agents).String()
	return f
}

func (f *podFleet) command(t *testing.T, cli string, args ...string) *exec.Cmd {
	bridge := f.env.Bridges[0]
	command := exec.CommandContext(must.Context(t, caseTimeout), cli,
		append([]string{"--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile}, args...)...)
	command.Stderr = t.Output()
	return command
}

func (f *podFleet) kubectl(t *testing.T, account string, stdin []byte, args ...string) {
	t.Helper()
	command := exec.CommandContext(must.Context(t, caseTimeout), f.kubectlPath,
		append([]string{"--kubeconfig", f.env.Clusters[0].Kubeconfig, "-n", account}, args...)...)
	command.Stdin = bytes.NewReader(stdin)
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("kubectl %v: %v: %s", args, err, out)
	}
}

func deploymentName(account string) string { return "fairlead-agent-" + account }

// join applies the previous release's manifest and an optional patch, and waits for the agent.
func (f *podFleet) join(t *testing.T, account, rbac, patch string) {
	t.Helper()
	command := f.command(t, f.oldCLI, "agent", "join", "--export", "--account", account, "--namespace", account,
		"--rbac", rbac, "--registry", f.env.Node.Registry, "--agent-address", f.bridgeAddress)
	manifest, err := command.Output()
	must.NoError(t, err)
	// The old CLI uses the bridge's release as the tag.
	manifest = bytes.ReplaceAll(manifest, []byte("agent:"+currentVersion), []byte("agent:"+oldVersion))
	f.kubectl(t, account, manifest, "apply", "-f", "-")
	if patch != "" {
		f.kubectl(t, account, nil, "patch", "deployment", deploymentName(account), "-p", patch)
	}
	f.kubectl(t, account, nil, "rollout", "status", "deployment", deploymentName(account))
	f.awaitAgents(t, account, int(*f.deployment(t, account).Spec.Replicas))
	// A bridge can list the agent of another bridge before it has loaded that agent's account.
	ctx := must.Context(t, caseTimeout)
	must.NoError(t, poll(ctx, "the account "+account, func() (bool, error) {
		response, err := f.admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
		return err == nil && slices.ContainsFunc(response.Msg.GetAccounts(), func(a *adminv1.Account) bool {
			return a.GetName() == account
		}), err
	}))
}

func (f *podFleet) deployment(t *testing.T, account string) *appsv1.Deployment {
	t.Helper()
	d, err := f.kube.AppsV1().Deployments(account).Get(t.Context(), deploymentName(account), metav1.GetOptions{})
	must.NoError(t, err)
	return d
}

// awaitAgents waits until exactly n agents serve an account, and returns their versions by instance.
func (f *podFleet) awaitAgents(t *testing.T, account string, n int) (versions map[string]string) {
	t.Helper()
	ctx := must.Context(t, caseTimeout)
	must.NoError(t, poll(ctx, fmt.Sprintf("%d agents of %s", n, account), func() (bool, error) {
		response, err := f.admin.ListAgents(ctx, connect.NewRequest(&adminv1.ListAgentsRequest{}))
		if err != nil {
			return false, err
		}
		versions = map[string]string{}
		for _, a := range response.Msg.GetAgents() {
			if slices.Contains(a.GetAccounts(), account) {
				versions[a.GetInstance()] = a.GetVersion()
			}
		}
		return len(versions) == n, nil
	}))
	return versions
}

// expectUpgrade runs "agent upgrade", and compares its exit code and each agent's state and reason code.
func (f *podFleet) expectUpgrade(t *testing.T, exitCode int, states string, args ...string) {
	t.Helper()
	command := f.command(t, f.cli, append([]string{"agent", "upgrade", "--yes", "-o", "json"}, args...)...)
	out, err := command.Output()
	var result adminv1.PlanAgentUpgradeResponse
	must.NoError(t, protojson.Unmarshal(out, &result))
	var got []string
	for _, a := range result.GetAgents() {
		t.Log(a)
		got = append(got, path.Join(a.GetState(), a.GetReasonCode()))
	}
	if command.ProcessState.ExitCode() != exitCode || strings.Join(got, " ") != states {
		t.Fatalf("agent upgrade %v: %v with %v, want exit code %d with %s", args, err, got, exitCode, states)
	}
}

// remember returns a function that asserts an agent's version, and that nothing else in its Deployment has changed.
// With oldVersion, the original processes must still be connected.
func (f *podFleet) remember(t *testing.T, account string) func(version string) {
	want := f.deployment(t, account).Spec
	original := f.awaitAgents(t, account, int(*want.Replicas))
	return func(version string) {
		t.Helper()
		want.Template.Spec.Containers[0].Image = f.env.Node.Registry + "/fairlead-agent:" + version
		if d := f.deployment(t, account); !bytes.Equal(marshal(t, d.Spec), marshal(t, want)) || isUpgrading(d) {
			t.Errorf("the Deployment is %s, want the spec %s", marshal(t, d), marshal(t, want))
		}
		for instance, got := range f.awaitAgents(t, account, len(original)) {
			if got != "v"+version || version == oldVersion && original[instance] == "" {
				t.Errorf("agent %s has version %s, want %s; the original agents are %v", instance, got, version, original)
			}
		}
	}
}

func isUpgrading(d *appsv1.Deployment) bool { return d.Annotations["fairlead.io/agent-upgrade"] != "" }
