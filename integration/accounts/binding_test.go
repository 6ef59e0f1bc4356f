package accounts

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const vaultKubeconfig = "encryptedFile:vault!e:secret!p:clusters/second!k:kubeconfig"

func TestClusterMove_RequiresApproval(t *testing.T) {
	t.Parallel()
	f := newBindingFixture(t)
	t.Run("a kubeconfig in Vault", func(t *testing.T) {
		f.testMove(t, "vaulted", vaultKubeconfig, func(cluster int) { f.storeKubeconfig(cluster, "binding") })
	})
	t.Run("a kubeconfig in a file", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "kubeconfig")
		f.testMove(t, "file", file, func(cluster int) { f.writeKubeconfig(t, file, cluster) })
	})
	t.Run("a cluster that is rebuilt at the same address", func(t *testing.T) {
		kubeconfig, route := f.startGateway(t)
		f.testMove(t, "rebuilt", kubeconfig, route)
	})
	t.Run("a dynamic account", f.testDynamicMove)
	t.Run("the agent of the former cluster is rejected", f.testFormerAgent)
	t.Run("a new address and CA are not a move", f.testNewAddress)
}

// testMove points an account at the second cluster, with and without an agent restart, and then approves the move.
func (f *bindingFixture) testMove(t *testing.T, account, kubeconfig string, selectCluster func(int)) {
	selectCluster(0)
	f.writeAccounts(map[string]any{"name": account, "kubeconfigFile": kubeconfig})
	f.awaitCluster(t, account, 0)
	command := f.approvalCommand(t, account)
	restore := func() {
		selectCluster(0)
		f.awaitCluster(t, account, 0)
		f.awaitOutput(t, "fairlead status", command, false)
	}

	f.expectFirstClusterDuring(t, account, func() {
		selectCluster(1)
		f.awaitOutput(t, "fairlead status", command, true)
	})
	restore()

	ready := make(chan error, 1) // A new agent is not ready while its account is rejected.
	f.expectFirstClusterDuring(t, account, func() {
		must.NoError(t, f.Stop(t.Context(), "agent", 0, false))
		selectCluster(1)
		go func() { ready <- f.Start(t.Context(), "agent", 0) }()
		f.awaitOutput(t, "fairlead status", command, true)
	})
	restore()
	must.NoError(t, <-ready)

	selectCluster(1)
	f.awaitOutput(t, "fairlead status", command, true)
	f.approve(t, account)
}

// approve moves an account to the second cluster.
func (f *bindingFixture) approve(t *testing.T, account string) {
	f.run(t, f.approvalCommand(t, account))
	f.awaitCluster(t, account, 1)
	f.expectAudit(t, account, "account.allow-move", 1)
	f.expectAudit(t, account, "account.move approved=true", 1)
}

func (f *bindingFixture) testDynamicMove(t *testing.T) {
	const account = "dynamic"
	file := filepath.Join(t.TempDir(), "kubeconfig")
	add := "fairlead account add dynamic --kubeconfig " + file
	f.writeKubeconfig(t, file, 0)
	f.run(t, add)
	f.awaitCluster(t, account, 0)

	command := f.approvalCommand(t, account)
	f.writeKubeconfig(t, file, 1)
	f.expectFirstClusterDuring(t, account, func() {
		if output, err := f.cli(t.Context(), add, ""); err == nil || !strings.Contains(output, command) {
			t.Errorf("got %q and error %v, want a failure with %q", output, err, command)
		}
		f.awaitOutput(t, "fairlead status", command, true)
	})
	f.awaitCluster(t, account, 0) // The previous definition still works.
	must.NoError(t, f.Restart(t.Context(), "agent", 0, false))
	f.awaitCluster(t, account, 0)
	f.approve(t, account)
}

// testFormerAgent moves the second agent's account to the first agent while both are connected.
func (f *bindingFixture) testFormerAgent(t *testing.T) {
	const account = "contested"
	first, second := filepath.Join(t.TempDir(), "first"), filepath.Join(t.TempDir(), "second")
	f.writeKubeconfig(t, first, 0)
	f.writeKubeconfig(t, second, 1)
	config := readConfig(t, f.Agents[1].Config)
	config["kubernetes"] = map[string]any{"accounts": []any{map[string]any{"name": account, "kubeconfigFile": first}}}
	must.NoError(t, writeConfig(f.Agents[1].Config, config))
	must.NoError(t, f.Start(t.Context(), "agent", 1))
	f.awaitCluster(t, account, 0)

	f.writeAccounts(map[string]any{"name": account, "kubeconfigFile": second})
	f.awaitOutput(t, "fairlead status", f.approvalCommand(t, account), true)
	f.approve(t, account)
	must.NoError(t, testenv.Wait(must.Context(t, bindingStepTimeout), func(ctx context.Context) error {
		var accounts any
		err := f.getFromAgent(ctx, 1, "/accounts", &accounts)
		if err == nil && !strings.Contains(fmt.Sprint(accounts), "already belongs to a different cluster") {
			return fmt.Errorf("the former agent shows %v", accounts)
		}
		return err
	}))
}

func (f *bindingFixture) testNewAddress(t *testing.T) {
	const account = "readdressed"
	gateway, _ := f.startGateway(t)
	f.writeAccounts(map[string]any{"name": account, "kubeconfigFile": gateway})
	f.awaitCluster(t, account, 0)
	show := "fairlead account show -o json " + account
	gatewayCA := regexp.MustCompile(`ca:[0-9a-f]{64}`).FindString(f.run(t, show))

	f.writeKubeconfig(t, gateway, 0)
	f.awaitOutput(t, show, gatewayCA, false)
	f.awaitCluster(t, account, 0)
	f.expectAudit(t, account, "account.move", 0)
}
