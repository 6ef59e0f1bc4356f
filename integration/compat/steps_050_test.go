package compat

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

type object = map[string]any

// installOf040 is an installation of release 0.4.0 to which the required upgrade steps of 0.5.0 apply.
type installOf040 struct {
	*releasedInstall

	team                  user
	oldToken              token
	vaultURL              string
	teamAgent, vaultAgent int
}

func TestRequiredSteps_Of050(t *testing.T) {
	t.Parallel()
	i := startInstallOf040(t, testenv.DefaultDatabase())
	i.checkUpgrade(t)
	i.replaceBridge(t, testenv.Programs(t))
	t.Run("replace a team's token", i.replaceTeamToken)
	t.Run("remove Vault's variables", i.removeVaultVariables)
	if testenv.DefaultDatabase() != testenv.PostgresDatabase {
		t.Run("grant SELECT", i.grantSelect)
	}
}

// A team that replaced its token on 0.5.0 lost its accounts.
func TestRequiredSteps_RecoverFrom050OnPostgres(t *testing.T) {
	t.Parallel()
	i := startInstallOf040(t, testenv.PostgresDatabase)
	i.checkUpgrade(t)
	i.replaceBridge(t, buildRelease(t, "0.5.0"))
	i.rotateTeamToken(t)
	i.operator.awaitOutput(t, "account show shop-limited", "was revoked")
	i.operator.awaitOutput(t, "account dynamic", "no agent is connected for zone shop")

	i.replaceBridge(t, testenv.Programs(t))
	i.awaitTeamAccounts(t)
	i.operator.awaitOutput(t, "account dynamic", "did not supply its kubeconfig")
	i.operator.awaitOutput(t, "status", "did not supply its kubeconfig")
}

func startInstallOf040(t *testing.T, database string) *installOf040 {
	i := &installOf040{releasedInstall: startReleasedInstall(t, "0.4.0", database)}
	i.team = i.operator
	i.team.tokenFile = i.operator.createToken(t, "--role team-manager --accounts shop-*").File

	i.oldToken = i.team.createToken(t, "--accounts shop-*")
	i.teamAgent = i.startTeamAgent(t, i.oldToken)
	i.team.run(t, "", i.addCommand("shop-dynamic")+" --namespaces default,other")
	i.operator.run(t, "", i.addCommand("shop-platform"))
	i.awaitTeamAccounts(t)

	i.operator.run(t, `{"accounts":["s-*"],"labels":{"env":"prod"},"syncOnConnect":true}`, "group set labeled -f -")
	i.operator.run(t, `{"accounts":["s-*"],"maxFailures":1}`, "group set tolerant -f -")

	i.vaultURL = startFakeVault(t, i.Clusters[0].Kubeconfig)
	i.vaultAgent = i.startVaultAgent(t, "VAULT_NAMESPACE=another-tool")
	return i
}

func (i *installOf040) checkUpgrade(t *testing.T) {
	out := i.runUpgradeCheck(t)
	for _, want := range []string{
		"a team created the enrollment token " + i.oldToken.ID,
		"new token can serve: shop-dynamic, shop-limited, shop-plain.",
		"operator's token can serve: shop-platform",
		"despite maxFailures in these groups: tolerant",
		"by name is no longer synced automatically in these groups: labeled",
		"Jobs is no longer synced automatically in these groups: labeled",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q", want)
		}
	}
}

func (i *installOf040) addCommand(account string) string {
	return "account add " + account + " --zone shop --kubeconfig " + i.Clusters[0].Kubeconfig
}

// startTeamAgent returns the index of a new agent, once that agent is ready.
func (i *installOf040) startTeamAgent(t *testing.T, enrollment token) int {
	kubeconfig := i.Clusters[0].Kubeconfig
	n, err := i.JoinConfiguredAgent(must.Context(t, commandTimeout), func(config object) {
		config["zoneId"] = "shop"
		config["clouddriver"].(object)["auth"] = object{"tokenFile": enrollment.File}
		config["kubernetes"] = object{"accounts": []any{
			object{"name": "shop-plain", "kubeconfigFile": kubeconfig},
			object{"name": "shop-limited", "kubeconfigFile": kubeconfig, "namespaces": []string{"default"}},
		}}
	})
	must.NoError(t, err)
	return n
}

var teamAccounts = []string{"shop-plain", "shop-limited", "shop-dynamic"}

func (i *installOf040) awaitTeamAccounts(t *testing.T) {
	for _, account := range teamAccounts {
		i.team.awaitOutput(t, "account show -o json "+account, `"connected"`)
	}
	i.team.deploy(t, teamAccounts...)
}

func (i *installOf040) rotateTeamToken(t *testing.T) {
	i.awaitTeamAccounts(t)
	i.startTeamAgent(t, i.team.createToken(t, "--accounts shop-*"))
	must.NoError(t, i.Stop(must.Context(t, commandTimeout), "agent", i.teamAgent, false))
	i.team.run(t, "", "token revoke "+i.oldToken.ID)
}

func (i *installOf040) replaceTeamToken(t *testing.T) {
	reminder := "a team created the enrollment token " + i.oldToken.ID
	i.operator.awaitOutput(t, "doctor", reminder)
	i.operator.deploy(t, "shop-platform")

	i.rotateTeamToken(t)
	i.team.deploy(t, teamAccounts...)
	i.team.run(t, "", i.addCommand("shop-dynamic")+" --namespaces default")

	if out := i.operator.run(t, "", "account show -o json shop-platform"); strings.Contains(out, `"connected"`) {
		t.Errorf("the team's new agent has received the operator's kubeconfig: %s", out)
	}
	if out, _ := i.operator.try(t.Context(), "", "doctor"); strings.Contains(out, reminder) {
		t.Errorf("doctor lists the revoked token: %s", out)
	}
}

// startFakeVault returns the URL of a Vault that has a kubeconfig, but only in its root namespace.
func startFakeVault(t *testing.T, kubeconfigFile string) string {
	kubeconfig, err := os.ReadFile(kubeconfigFile)
	must.NoError(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Vault-Namespace") != "" {
			http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
			return
		}
		data := object{"data": object{"config": string(kubeconfig)}, "metadata": object{"version": 1}}
		if strings.HasPrefix(r.URL.Path, "/v1/sys/") {
			data = object{"type": "kv", "path": "secret/", "options": object{"version": "2"}}
		}
		_ = json.NewEncoder(w).Encode(object{"data": data})
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// startVaultAgent returns the index of a new agent, once a deploy through that agent has succeeded.
func (i *installOf040) startVaultAgent(t *testing.T, variables ...string) int {
	n, err := i.JoinConfiguredAgent(must.Context(t, commandTimeout), func(config object) {
		config["secrets"] = object{"vault": object{"enabled": true, "url": i.vaultURL, "authMethod": "TOKEN"}}
		config["kubernetes"] = object{"accounts": []any{
			object{"name": "vaulted", "kubeconfigFile": "encryptedFile:vault!e:secret!p:cluster!k:config"},
		}}
	}, append(variables, "VAULT_TOKEN=test")...)
	must.NoError(t, err)
	i.operator.awaitOutput(t, "account show -o json vaulted", `"connected"`)
	i.operator.deploy(t, "vaulted")
	return n
}

func (i *installOf040) removeVaultVariables(t *testing.T) {
	must.NoError(t, i.Stop(must.Context(t, commandTimeout), "agent", i.vaultAgent, false))
	i.startVaultAgent(t)
}

func (i *installOf040) grantSelect(t *testing.T) {
	admin, err := testenv.OpenDatabase(i.MySQL.DSN)
	must.NoError(t, err)
	defer admin.Close()
	execute := func(statement string) {
		_, err := admin.ExecContext(t.Context(), statement)
		must.NoError(t, err)
	}
	execute("CREATE USER reader IDENTIFIED BY 'reader'")
	execute("GRANT SELECT ON cats_v1_resource_template TO reader")

	dsn, err := mysql.ParseDSN(i.MySQL.DSN)
	must.NoError(t, err)
	dsn.User, dsn.Passwd = "reader", "reader"
	reader, err := testenv.OpenDatabase(dsn.FormatDSN())
	must.NoError(t, err)
	defer reader.Close()
	must.NoError(t, reader.PingContext(t.Context()))
	// The plugin reads these columns in Revisions.java.
	const query = `SELECT f.epoch, f.tracked_epoch, r.slot, r.revision
 FROM fairlead_fence f LEFT JOIN fairlead_cache_revision r ON r.account = f.account`
	if _, err := reader.ExecContext(t.Context(), query); err == nil {
		t.Error("the user can read the revisions without the step")
	}

	execute("GRANT SELECT ON fairlead_cache_revision TO reader")
	execute("GRANT SELECT ON fairlead_fence TO reader")
	_, err = reader.ExecContext(t.Context(), query)
	must.NoError(t, err)
}
