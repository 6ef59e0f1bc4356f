package accounts

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	edgeAccount     = "edge-1"
	belongsToAgent  = "belongs to agent"
	limitedToOwn    = "accepts no dynamic accounts"
	replacementMove = "account.move approved=true"
)

// edgeAgent is the installation of an agent in one cluster. Its processes share a stored key.
type edgeAgent struct {
	program, dir string
	config       map[string]any
}

func (f *bindingFixture) createToken(t *testing.T, pattern string) string {
	client, err := f.Bridges[0].AdminClient()
	must.NoError(t, err)
	response, err := client.CreateToken(t.Context(),
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{pattern}}))
	must.NoError(t, err)
	return response.Msg.GetToken()
}

// installAgent configures an agent that serves a cluster as an account, through one bridge.
func (f *bindingFixture) installAgent(t *testing.T, token, account string, cluster, bridge int) *edgeAgent {
	a := &edgeAgent{program: testenv.Program(t, testenv.AgentProgram), dir: t.TempDir()}
	f.writeKubeconfig(t, a.file("kubeconfig"), cluster)
	must.NoError(t, os.WriteFile(a.file("token"), []byte(token), 0o600))
	a.config = map[string]any{
		"zoneId": "edge",
		"clouddriver": map[string]any{
			"grpc": f.Bridges[bridge].Agents,
			"tls":  f.config["clouddriver"].(map[string]any)["tls"],
			"auth": map[string]any{"tokenFile": a.file("token"), "certificateFile": a.file("certificate.pem")},
		},
		"kubernetes": map[string]any{"accounts": []any{map[string]any{
			"name": account, "kubeconfigFile": a.file("kubeconfig"), "labels": map[string]any{"tier": "edge"}}}},
		"server": map[string]any{"host": "127.0.0.1", "port": 0},
	}
	return a
}

func (a *edgeAgent) file(name string) string { return filepath.Join(a.dir, name) }

func (a *edgeAgent) command(t *testing.T, arguments ...string) *exec.Cmd {
	must.NoError(t, writeConfig(a.file("agent.yml"), a.config))
	return exec.CommandContext(t.Context(), a.program, append(arguments, "--config", a.file("agent.yml"))...)
}

// agentProcess is a running edgeAgent.
type agentProcess struct {
	command *exec.Cmd
	logFile string
}

func (a *edgeAgent) start(t *testing.T) *agentProcess {
	log, err := os.CreateTemp(a.dir, "log")
	must.NoError(t, err)
	defer log.Close()
	p := &agentProcess{command: a.command(t), logFile: log.Name()}
	p.command.Stderr = log
	must.NoError(t, p.command.Start())
	t.Cleanup(p.kill)
	return p
}

func (p *agentProcess) kill() {
	_ = p.command.Process.Kill() // The process may have exited already.
	_ = p.command.Wait()
}

func (p *agentProcess) log(t *testing.T) string {
	content, err := os.ReadFile(p.logFile)
	must.NoError(t, err)
	return string(content)
}

func (p *agentProcess) awaitLog(t *testing.T, text string) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, bindingStepTimeout), func(context.Context) error {
		if log := p.log(t); !strings.Contains(log, text) {
			return fmt.Errorf("the agent has not logged %q:\n%s", text, log)
		}
		return nil
	}))
}

// TestSharedToken_ClusterLifeCycle follows one name from its first cluster, through a rebuild, to its expiry.
func TestSharedToken_ClusterLifeCycle(t *testing.T) {
	t.Parallel()
	f := newBindingFixtureWith(t, 2, map[string]any{"policies": []any{
		map[string]any{"accounts": []string{"edge-*"}, "replaceAfter": "30s", "removeAfter": "2m"}}})
	token := f.createToken(t, "edge-*")
	original := f.installAgent(t, token, edgeAccount, 0, 0)
	running := original.start(t)
	f.awaitCluster(t, edgeAccount, 0)

	f.run(t, "fairlead group create edges --accounts edge-* --labels tier=edge")
	_, err := f.cli(t.Context(), "fairlead kubectl edges -- apply -o json -f -",
		`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"release","namespace":"default"},"data":{"v":"1"}}`)
	must.NoError(t, err)

	// Another key is no replica, even if it reports the same cluster to the other bridge.
	sameCluster := f.installAgent(t, token, edgeAccount, 0, 1)
	impostor := sameCluster.start(t)
	impostor.awaitLog(t, belongsToAgent)
	rebuilt := f.installAgent(t, token, edgeAccount, 1, 1).start(t)
	rebuilt.awaitLog(t, belongsToAgent)

	f.expectFirstClusterDuring(t, edgeAccount, func() {
		f.expectNoDynamicAccount(t, "edge-9", running, impostor, rebuilt)
		f.expectRemovalRejected(t, edgeAccount)

		running.kill()
		output, _ := sameCluster.command(t, "leave").CombinedOutput()
		if !strings.Contains(string(output), "belongs to another agent") {
			t.Errorf("another agent's leave printed %s", output)
		}
		running = original.start(t)
		f.awaitCluster(t, edgeAccount, 0)
	})
	f.expectAudit(t, edgeAccount, "account.move", 0)

	// A replica with the stored key is accepted by the other bridge.
	original.config["clouddriver"].(map[string]any)["grpc"] = f.Bridges[1].Agents
	replica := original.start(t)
	running.kill()
	f.awaitCluster(t, edgeAccount, 0)
	f.expectAudit(t, edgeAccount, "account.move", 0)

	impostor.kill()
	replica.kill()
	f.awaitCluster(t, edgeAccount, 1)
	f.expectAudit(t, edgeAccount, replacementMove, 1)
	f.run(t, "fairlead group sync edges")
	_, err = f.clients[1].CoreV1().ConfigMaps("default").Get(t.Context(), "release", metav1.GetOptions{})
	must.NoError(t, err)

	previous := original.start(t)
	previous.awaitLog(t, belongsToAgent)
	previous.kill()

	rebuilt.kill()
	must.NoError(t, testenv.Wait(must.Context(t, 2*bindingStepTimeout), func(ctx context.Context) error {
		output, err := f.cli(ctx, "fairlead account list", "")
		if strings.Contains(output, edgeAccount) {
			return fmt.Errorf("the account has not expired: %s", output)
		}
		return err
	}))
	f.awaitOutput(t, "fairlead group list -o json", "no account matches edge-*", true)
	f.awaitOutput(t, "fairlead account list", f.Clusters[1].Account, true) // No policy lets this account expire.
}

func TestDynamicAccountsDisabled_AgentGetsNoKubeconfig(t *testing.T) {
	t.Parallel()
	f := newBindingFixtureWith(t, 2, map[string]any{})
	agent := f.installAgent(t, f.createToken(t, "edge-*"), edgeAccount, 0, 1)
	agent.config["dynamicAccountsEnabled"] = false
	running := agent.start(t)
	f.awaitCluster(t, edgeAccount, 0)
	f.expectNoDynamicAccount(t, "edge-9", running)
}

func TestSharedToken_NewPolicyAppliesToConnectedAgent(t *testing.T) {
	t.Parallel()
	f := newBindingFixtureWith(t, 1, map[string]any{})
	token := f.createToken(t, "edge-*")
	running := f.installAgent(t, token, edgeAccount, 0, 0).start(t)
	f.awaitCluster(t, edgeAccount, 0)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	f.writeKubeconfig(t, file, 1)
	f.run(t, "fairlead account add edge-9 --zone edge --kubeconfig "+file)

	bridgeFile := filepath.Join(filepath.Dir(f.Bridges[0].AdminTokenFile), "fairlead-bridge.yml")
	config := readConfig(t, bridgeFile)
	config["accounts"] = map[string]any{"policies": []any{
		map[string]any{"accounts": []string{"edge-*"}, "replaceAfter": "1h"}}}
	must.NoError(t, writeConfig(bridgeFile, config))
	running.awaitLog(t, "dynamic account unassigned")
	f.awaitCluster(t, edgeAccount, 0)
	f.installAgent(t, token, edgeAccount, 0, 0).start(t).awaitLog(t, belongsToAgent)
}

// expectRemovalRejected checks that the removal of an account fails, and that its dry run predicts that.
func (f *bindingFixture) expectRemovalRejected(t *testing.T, account string) {
	t.Helper()
	for _, flag := range []string{"--dry-run", "--yes"} {
		output, err := f.cli(t.Context(), "fairlead account remove "+account+" "+flag, "")
		if err == nil || !strings.Contains(output, "another agent could take the name") {
			t.Errorf("%s: got %q and error %v, want a rejection", flag, output, err)
		}
	}
}

// expectNoDynamicAccount adds a dynamic account in the zone of the agents, and checks that none of them receives it.
func (f *bindingFixture) expectNoDynamicAccount(t *testing.T, account string, agents ...*agentProcess) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "kubeconfig")
	f.writeKubeconfig(t, file, 1)
	output, err := f.cli(t.Context(), fmt.Sprintf("fairlead account add %s --zone edge --kubeconfig %s", account, file), "")
	if err == nil || !strings.Contains(output, limitedToOwn) {
		t.Errorf("got %q and error %v, want a failure with %q", output, err, limitedToOwn)
	}
	for _, agent := range agents {
		if log := agent.log(t); strings.Contains(log, account) {
			t.Errorf("an agent received the account:\n%s", log)
		}
	}
}
