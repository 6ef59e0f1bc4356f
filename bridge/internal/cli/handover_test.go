package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newHandoverFixture starts a bridge whose fake plugin has the restricted account prod.
func newHandoverFixture(t *testing.T) (*armoryFixture, *fakeplugin.Plugin) {
	f := newArmoryFixture(t)
	plugin := f.RunFakePlugin(fakeplugin.Options{Configured: []map[string]any{{
		"name": "prod", "kubeconfigContents": testKubeconfig, "environment": "production",
		"namespaces": []any{"default"}, "requiredGroupMembership": []any{"ops"},
	}}})
	f.awaitOutput("doctor --all", "no account or group has the name of a built-in account")
	return f, plugin
}

func matchingProd() *linkv1.Account {
	d := bridgetest.MatchingAccount("prod")
	d.Environment = "production"
	d.Namespaces = []string{"default"}
	d.RequiredGroupMembership = []string{"ops"}
	return d
}

func (f *armoryFixture) awaitOutput(args, want string) {
	f.t.Helper()
	f.WaitFor(fmt.Sprintf("%q prints %q", args, want), func() bool {
		out, _ := f.run(args)
		return strings.Contains(strings.Join(strings.Fields(out), " "), want)
	})
}

func (f *armoryFixture) isServedByAgent() bool { return len(f.ListAsFakePlugin().GetAccounts()) > 0 }

func TestHandover_JoinInheritsSettings(t *testing.T) {
	t.Parallel()
	f, _ := newHandoverFixture(t)
	out := f.expectOutput(0, "agent join --account prod --agent-address bridge.example.com:9091 --export",
		`namespaces: ["default"]`, `defaultNamespace: "default"`, `environment: "production"`, `WRITE: ["ops"]`,
		"it gets Roles in default (level deploy)")
	if strings.Contains(out, "every Spinnaker user") {
		t.Errorf("the command warns about an account that inherits its roles:\n%s", out)
	}
}

func TestHandover_RepeatedJoinKeepsAccess(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t)
	isDenied := func(a *linkv1.Access) bool { return a.GetNamespace() != "default" }
	f.RunFakePlugin(fakeplugin.Options{Inspect: fakeplugin.Cluster{IsDenied: isDenied}.Inspect,
		Configured: []map[string]any{{"name": "prod", "namespaces": []any{"default"}}}})
	f.awaitOutput("doctor --all", "no account or group has the name of a built-in account")
	declared := bridgetest.MatchingAccount("prod")
	declared.Namespaces = []string{"default"}
	f.ConnectWaitingAgent("own", declared)

	f.awaitOutput("adopt --approve access", "gained-access: unlike the built-in account, the agent can do anything")
	f.expectOutput(cmdutil.ExitCheckFailed, "adopt --approve access", `namespaces: ["default"]`,
		"--approve gained-access")
	f.awaitOutput("adopt", "Everyone who can use the account would then have the gained access.")
	f.expectOutput(0, "account allow-replacement prod --approve gained-access")
	f.WaitFor("the agent has the account", f.isServedByAgent)
	out := f.expectOutput(0, "agent join --account prod --agent-address bridge.example.com:9091 --export")
	if !strings.Contains(out, "kind: ClusterRoleBinding") {
		t.Errorf("a repeated join removes the approved access:\n%s", out)
	}
}

func TestHandover_ReplacementWaitsForMatchingAgent(t *testing.T) {
	t.Parallel()
	f, _ := newHandoverFixture(t)
	f.expectOutput(0, "account allow-replacement prod")
	elsewhere := matchingProd()
	elsewhere.Cluster = []string{"uid:other"}
	f.ConnectWaitingAgent("elsewhere", elsewhere)
	f.awaitOutput("status", "1 waiting, but blocked by cluster (1): prod")
	f.awaitOutput("account show prod", `does not match built-in account "prod" (cluster)`)

	different := matchingProd()
	different.DefaultNamespace = "fairlead"
	f.ConnectWaitingAgent("different", different)
	f.awaitOutput("adopt", `set defaultNamespace: "default"`)
	if f.isServedByAgent() {
		t.Fatal("an agent that does not match serves the account")
	}

	f.expectOutput(cmdutil.ExitUsage, "account allow-replacement prod --approve typo", `unknown difference "typo"`)
	f.expectOutput(0, "account allow-replacement prod --approve defaultNamespace")
	f.awaitOutput("adopt", "defined in the configuration of agent different")
	f.awaitOutput("audit list -o json", "approved defaultNamespace: the built-in account has")
}

func TestHandover_AdoptWaitsForClouddriverAndReturns(t *testing.T) {
	t.Parallel()
	f, plugin := newHandoverFixture(t)
	f.ConnectWaitingAgent("own", matchingProd())
	f.awaitOutput("adopt", "prod ready in Clouddriver's configuration agent own")
	if f.isServedByAgent() {
		t.Fatal("the plan moved the account")
	}

	const service = "/fairlead.admin.v1.AdminService/"
	resume := plugin.PauseReloads()
	f.Post(service+"ApplyMigration", `{"scope": {"accounts": ["*"], "clouddriver": true}}`)
	f.WaitFor("the agent has the account", f.isServedByAgent)
	if _, out := f.Post(service+"ListWaves", `{"confirm": ["prod"]}`); !strings.Contains(out, "unconfirmed") {
		t.Errorf("the move is confirmed before Clouddriver has reloaded: %s", out)
	}
	resume()
	if _, out := f.Post(service+"ListWaves", `{"confirm": ["prod"]}`); strings.Contains(out, "unconfirmed") {
		t.Errorf("the move is not confirmed: %s", out)
	}

	f.expectOutput(0, "adopt --rollback --yes", "prod moved back")
	f.awaitOutput("adopt", "prod ready")
	if f.isServedByAgent() {
		t.Error("the agent serves the account after the rollback")
	}
}

func TestHandover_LaterDifferenceIsReportedAndBlocksRelease(t *testing.T) {
	t.Parallel()
	f, _ := newHandoverFixture(t)
	f.expectOutput(0, "account allow-replacement prod")
	agent := f.ConnectWaitingAgent("own", matchingProd())
	f.WaitFor("the agent has the account", f.isServedByAgent)

	changed := matchingProd()
	changed.DefaultNamespace = "fairlead"
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{
		Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{changed}}}})
	f.awaitOutput("doctor", "moved account prod: defaultNamespace:")
	f.expectOutput(cmdutil.ExitFailed, "account release prod --yes", "--approve defaultNamespace")
}

func TestHandover_DoctorComparesEarlierReplacement(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t)
	f.ConnectWaitingAgent("own", &linkv1.Account{Name: "prod", Cluster: []string{"uid:b"}, DefaultNamespace: "other"})
	f.WaitFor("the agent has the account", f.isServedByAgent)
	f.ReportAsFakePlugin(nil, "prod")
	f.StartFakePlugin(map[string]any{"name": "prod", "namespaces": []any{"default"}})

	for _, subject := range []string{"cluster", "defaultNamespace", "namespaces"} {
		f.awaitOutput("doctor", "moved account prod: "+subject+":")
	}
	if !f.isServedByAgent() {
		t.Error("the earlier replacement has stopped working")
	}
}

func TestHandover_ApprovalDoesNotCoverStoppedClouddriver(t *testing.T) {
	t.Parallel()
	f, plugin := newHandoverFixture(t)
	plugin.Stop()
	f.expectOutput(0, "account allow-replacement prod --approve unchecked")
	elsewhere := matchingProd()
	elsewhere.Cluster = []string{"uid:other"}
	f.ConnectWaitingAgent("elsewhere", elsewhere)

	const want = "retry when it is running"
	f.expectOutput(cmdutil.ExitFailed, "agent join --account prod --agent-address bridge.example.com:9091", want)
	f.expectOutput(cmdutil.ExitFailed, "adopt --apply", want)
	if f.isServedByAgent() {
		t.Error("the account moved without a comparison")
	}
}

func TestHandover_ComparesHundredAccounts(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t)
	var accounts []map[string]any
	for n := range 100 {
		accounts = append(accounts, map[string]any{"name": fmt.Sprint("own-", n), "kubeconfigContents": testKubeconfig})
	}
	accounts[57]["environment"] = "production" // The fake agent ignores the definition.
	f.StartFakePlugin(accounts...)
	f.connectAgent("eu")
	f.awaitOutput("adopt --accounts own-0", "1 ready")
	f.expectOutput(cmdutil.ExitCheckFailed, "adopt", "99 ready, 0 already moved, 1 blocked.",
		"own-57: environment:", "100 of 100 accounts compared.")
}

// managerFlag returns the flag that runs a command with the account-manager role for the accounts prod*.
func (f *armoryFixture) managerFlag() string { return f.roleFlag("account-manager") }

// roleFlag returns the flag that runs a command with a role for the accounts prod*.
func (f *armoryFixture) roleFlag(role string) string {
	f.t.Helper()
	_, body := f.Post("/fairlead.admin.v1.AdminService/CreateToken", `{"role":"`+role+`","accounts":["prod*"]}`)
	var created struct{ Token string }
	must.NoError(f.t, json.Unmarshal([]byte(body), &created))
	file := filepath.Join(f.t.TempDir(), "token")
	must.NoError(f.t, os.WriteFile(file, []byte(created.Token), 0o600))
	return " --token-file " + file
}

func TestHandover_AdoptWithoutOperatorRoleIsDenied(t *testing.T) {
	t.Parallel()
	f, _ := newHandoverFixture(t)
	f.ConnectWaitingAgent("own", matchingProd())
	f.awaitOutput("adopt", "prod ready")

	out := f.expectOutput(cmdutil.ExitDenied, "adopt --apply --accounts prod"+f.managerFlag(), "an operator's token")
	if strings.Contains(out, "To move back") || strings.Contains(out, "to resume") {
		t.Errorf("the command offers to roll back or resume, although nothing has moved:\n%s", out)
	}
}

func TestHandover_PlanBlocksRejectedAgentUntilItWaits(t *testing.T) {
	t.Parallel()
	f, _ := newHandoverFixture(t)
	f.db.Exec(t, `INSERT INTO fairlead_group VALUES ('PROD', '{"name":"PROD","accounts":["shop-*"]}', 'ada', 1)`)
	f.awaitOutput("group list", "PROD")
	f.ConnectAgent(bridgetest.NewHello("hub"))
	f.awaitOutput("adopt", `"prod" is already used by group "PROD"`) // It would move with its kubeconfig.

	f.ConnectWaitingAgent("own", matchingProd())
	f.awaitOutput("adopt", `the bridge rejects the agent: name: "prod" is already used by group "PROD"`)

	f.expectOutput(0, "group delete PROD --yes")
	f.awaitOutput("adopt", "prod ready in Clouddriver's configuration agent own")
}

func TestHandover_ComparesOnlyTheAgentThatWaits(t *testing.T) {
	t.Parallel()
	f, _ := newHandoverFixture(t)
	token := f.Token("*")
	// One template can give the agents of all clusters the same token and the same name.
	for _, declared := range []*linkv1.Account{matchingProd(), bridgetest.MatchingAccount("other")} {
		hello := bridgetest.NewHello("agent")
		hello.Agent.Instance = "for " + declared.GetName()
		hello.Accounts = []*linkv1.Account{declared}
		go f.ConnectAgentWithToken(token, hello).HandleFrames(func(frame *linkv1.SessionDown) *linkv1.SessionUp {
			if frame.GetHandoverCheck() == nil {
				return nil
			}
			return bridgetest.PassHandoverCheck(frame.GetHandoverCheck(), declared)
		})
	}
	f.awaitOutput("account show other", "CONNECTION Connected")
	f.awaitOutput("account show prod", "CONNECTION Waiting")
	f.expectOutput(0, "adopt", "1 ready")
}
