package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

const cachedDeployment = `{"attributes":{"manifest":{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web",` +
	`"namespace":"shop","uid":"web-1","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment"}}}}}`

func cachedKubeSystem(uid string) string {
	return `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"kube-system","uid":"` + uid + `"}}`
}

// setArmoryCache replaces an account's rows in kubesvc_cache.
func (f *armoryFixture) setArmoryCache(account string, bodies ...string) {
	f.t.Helper()
	f.db.Exec(f.t, "DELETE FROM kubesvc_cache WHERE account = '"+account+"'")
	for i, body := range bodies {
		f.db.Exec(f.t, fmt.Sprintf("INSERT INTO kubesvc_cache (id, account, body) "+
			"VALUES ('kubernetes.v2:infrastructure:%d:%s', '%[2]s', '%s')", i, account, body))
	}
}

// connectLimitedAgent connects an agent that may not delete anything, and whose dry runs fail for account "rejected".
func (f *armoryFixture) connectLimitedAgent(accounts ...*linkv1.Account) {
	hello := bridgetest.NewHello("limited")
	hello.Agent.Zone = "eu"
	hello.Accounts = accounts
	go f.ConnectAgent(hello).HandleFrames(func(frame *linkv1.SessionDown) *linkv1.SessionUp {
		check := frame.GetHandoverCheck()
		if check == nil {
			return nil
		}
		response := bridgetest.PassHandoverCheck(check, bridgetest.MatchingAccount(check.GetAccount()))
		result := response.GetHandoverCheckResult()
		for _, access := range check.GetAccess() {
			if access.GetVerb() == "delete" {
				result.Denied = append(result.Denied, access)
			}
		}
		for _, dryRun := range result.GetDryRuns() {
			dryRun.Uid = "web-1"
			if check.GetAccount() == "rejected" {
				dryRun.State = linkv1.DryRunResult_STATE_REJECTED
			}
		}
		return response
	})
	f.waitForOutput("migrate armory --plan --prepare -o json", `"agent": "limited"`)
}

func TestMigrateArmory_OwnKubeconfigNeedsOnlyDryRuns(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t, armoryDynamicAccount("same", map[string]any{"namespaces": []string{"shop"}}),
		armoryDynamicAccount("opaque", nil), armoryDynamicAccount("rejected", nil))
	f.setArmoryCache("same", cachedDeployment)
	f.setArmoryCache("rejected", cachedDeployment)
	f.connectLimitedAgent()

	f.expectOutput(cmdutil.ExitCheckFailed, "migrate armory --plan --prepare", "same ready", "passed 1 dry run",
		"opaque ready", "Warning: the dry run skipped 1 row", "rejected blocked", "dry-run: Deployment shop/web")
	f.expectOutput(cmdutil.ExitFailed, "migrate armory --apply --prepare --accounts rejected", "rejected blocked")
	f.expectOutput(0, "account dynamic", "No dynamic accounts found")
	f.expectOutput(cmdutil.ExitUsage, "migrate armory --plan --approve typo", "unknown difference")
	f.expectOutput(cmdutil.ExitUsage, "migrate armory --list --approve access", "only with --plan or --apply")
}

func TestMigrateArmory_BlocksKubeconfigOfAnotherCluster(t *testing.T) {
	t.Parallel()
	reference := map[string]any{"kubeconfigContents": "encryptedFile:k8s!n:a!k:b"}
	idle := armoryDynamicAccount("idle", reference)
	idle.Status = "INACTIVE"
	f := newArmoryFixture(t, armoryDynamicAccount("by-uid", reference), armoryDynamicAccount("by-host", reference),
		idle)
	f.setArmoryCache("by-uid", cachedKubeSystem("other"))
	f.connectAgent("eu")
	dir := t.TempDir()
	apply := "migrate armory --apply --prepare --kubeconfigs " + dir + " --accounts "

	for _, name := range []string{"by-uid", "by-host", "idle"} {
		writeKubeconfig(t, dir, name)
		f.expectOutput(cmdutil.ExitFailed, apply+name, name+" blocked", "another cluster", "Fix: use a kubeconfig")
	}
	f.expectOutput(0, "account dynamic", "No dynamic accounts found")

	f.expectOutput(0, apply+"by-uid --approve cluster", "by-uid prepared")
	f.expectOutput(0, "audit list", "account.handover by-uid")
}

func TestMigrateArmory_ComparesAgentConfiguration(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t, testenv.KubesvcAccount{Name: "prod", Status: "ACTIVE", Agent: "old"})
	f.connectLimitedAgent(bridgetest.MatchingAccount("prod"))
	const blocked = cmdutil.ExitCheckFailed
	f.expectOutput(blocked, "migrate armory --plan", "cannot read Armory's values of kinds, namespaces, omitKinds",
		"cannot confirm that the agent uses the cluster", "unchecked: the dry run skipped 1 row")

	file := filepath.Join(t.TempDir(), "armory-agent.yml")
	must.NoError(t, os.WriteFile(file, []byte("kubernetes:\n  accounts:\n"+
		"  - {name: prod, serviceAccount: true, namespaces: [shop], permissions: [{WRITE: [ops]}]}\n"), 0o600))
	plan := "migrate armory --plan --agent-config " + file
	f.setArmoryCache("prod", cachedDeployment)
	f.expectOutput(blocked, plan, `namespaces: the Armory Scale Agent has ["shop"]`, `{"WRITE":["ops"]}`,
		"cannot delete deployments.apps in shop", "level: deploy", "--approve access,namespaces,permissions.",
		"the default namespace of the Armory Scale Agent is unknown", "the plugin switch moves")
	f.expectOutput(0, plan+" --approve access,namespaces,permissions", "0 blocked")

	f.setArmoryCache("prod", cachedKubeSystem("other"))
	f.expectOutput(blocked, plan, "another cluster")
	f.setArmoryCache("prod", strings.Replace(cachedDeployment, "web-1", "web-2", 1))
	f.expectOutput(blocked, plan, "another cluster")
	f.expectOutput(0, plan+" --old-plugin-off", "prod migrated")
}

func TestMigrateArmory_AppliesBatchesAsOneWave(t *testing.T) {
	t.Parallel()
	var accounts []testenv.KubesvcAccount
	for i := range 10 {
		accounts = append(accounts, armoryDynamicAccount(fmt.Sprintf("a-%d", i), nil))
	}
	f := newArmoryFixture(t, accounts...)
	f.connectAgent("eu")

	f.expectOutput(0, "migrate armory --apply --old-plugin-off --accounts *", "10 of 10 accounts compared",
		"a-0 usable", "a-9 usable", "Wave 1: 10 usable")
}

func TestMigrateArmory_WaitsForClouddriver(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t, armoryDynamicAccount("prod", nil))
	builtIn := map[string]any{"name": "prod", "kubeconfigContents": testKubeconfig}
	plugin := f.RunFakePlugin(fakeplugin.Options{Configured: []map[string]any{builtIn}})
	f.connectAgent("eu")

	resume := plugin.PauseReloads()
	f.expectOutput(cmdutil.ExitFailed, "migrate armory --apply --accounts prod --wait 10s", "prod pending zone eu")
	resume()
	f.expectOutput(0, "migrate armory --apply --accounts prod", "prod usable")
}

func TestMigrateArmory_RollbackWaitsForFirstPoll(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t, armoryDynamicAccount("prod", nil))
	builtIn := map[string]any{"name": "prod", "kubeconfigContents": testKubeconfig}
	plugin := f.RunFakePlugin(fakeplugin.Options{Configured: []map[string]any{builtIn}})
	f.connectAgent("eu")
	f.expectOutput(0, "migrate armory --apply --accounts prod", "prod usable")
	plugin.SetPollResult(clouddriverv1.Polls_RESULT_UNSPECIFIED)

	result := make(chan string, 1)
	go func() {
		out, _ := f.run("migrate armory --rollback --wave 1 --yes")
		result <- out
	}()
	f.WaitFor("the dynamic account is removed", func() bool {
		out, code := f.run("account dynamic")
		return code == 0 && !strings.Contains(out, "prod")
	})

	plugin.SetPollResult(clouddriverv1.Polls_RESULT_SUCCEEDED)
	if out := <-result; !strings.Contains(strings.Join(strings.Fields(out), " "), "prod rolled back") {
		t.Errorf("got %s", out)
	}
}
