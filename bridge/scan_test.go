package bridge_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
	"google.golang.org/protobuf/types/known/structpb"
)

// accountStorage simulates Clouddriver's account tables and its writes to them.
type accountStorage struct {
	t *testing.T
	d *storetest.DB
}

func newAccountStorage(t *testing.T, d *storetest.DB) *accountStorage {
	d.Exec(t, `CREATE TABLE accounts (id varchar(255) PRIMARY KEY, type varchar(50), body json, created_at bigint, last_modified_at bigint, last_modified_by varchar(255))`)
	d.Exec(t, `CREATE TABLE accounts_history (id varchar(255), type varchar(50), body json, last_modified_at bigint, version int, is_deleted bit(1), PRIMARY KEY (id, version))`)
	return &accountStorage{t, d}
}

// put stores an account with the given modification time.
func (s *accountStorage) put(name, definition string, modifiedAt int) {
	s.d.Exec(s.t, s.d.Pick("REPLACE", "INSERT")+` INTO accounts VALUES (?, 'kubernetes', ?, 1, ?, 'x')`+s.d.Pick("",
		` ON CONFLICT (id) DO UPDATE SET body = excluded.body, last_modified_at = excluded.last_modified_at`),
		name, definition, modifiedAt)
	s.d.Exec(s.t, `INSERT INTO accounts_history (id, type, body, last_modified_at, version) SELECT ?, 'kubernetes', ?, ?, COUNT(*) + 1 FROM accounts_history WHERE id = ?`, name, definition, modifiedAt, name)
}

// remove deletes an account as Clouddriver does.
func (s *accountStorage) remove(name string) {
	s.d.Exec(s.t, `DELETE FROM accounts WHERE id = ?`, name)
	s.d.Exec(s.t, `INSERT INTO accounts_history (id, is_deleted, last_modified_at, version) SELECT ?, TRUE, 99, COUNT(*) + 1 FROM accounts_history WHERE id = ?`, name, name)
}

func TestScan_SyncsStoredAccounts(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	stored := newAccountStorage(t, d)
	stored.put("take-a", accountDefinition("take-a", `,"type":"kubernetes"`), 1)
	stored.put("take-file", `{"name":"take-file","type":"kubernetes","kubeconfigFile":"/k"}`, 1)
	stored.put("take-secret", `{"name":"take-secret","type":"kubernetes","kubeconfigContents":"encrypted:s3!r:us!f:k"}`,
		1)
	stored.put("take-not-this", accountDefinition("take-not-this"), 1)
	stored.put("other", accountDefinition("other"), 1)
	cfg := bridgetest.NewConfig(t, d.DSN)
	scan := &cfg.Accounts.Dynamic.Scan
	scan.Stored, scan.Except, scan.Interval = []string{"take-*"}, []string{"take-not-*"}, time.Second
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	responseContains := func(path string, texts ...string) func() bool {
		return func() bool {
			code, reply := b.Get(path)
			for _, text := range texts {
				if !strings.Contains(reply, text) {
					return false
				}
			}
			return code == http.StatusOK
		}
	}
	exists := func(name string) bool { code, _ := b.Get("/v1/accounts/" + name); return code == http.StatusOK }

	b.WaitFor("the account is imported and activated", responseContains("/v1/accounts/take-a", `"FAILED"`, "no agent is connected", `"scan"`))
	b.WaitFor("the missing credentials are reported", responseContains("/v1/accounts", "take-file",
		"kubeconfigFile: the plugin has not sent",
		"take-secret", "kubeconfigContents: the plugin has not sent"))
	for _, name := range []string{"other", "take-not-this", "take-file"} {
		if exists(name) {
			t.Errorf("%s was imported", name)
		}
	}
	if n := d.CountRows(t, "accounts", "last_modified_by = 'x' AND last_modified_at = 1"); n != 5 {
		t.Errorf("%d of 5 originals are unchanged", n)
	}
	if n := d.CountRows(t, "fairlead_dynamic", "sealed LIKE '%s3cret%' OR definition LIKE '%s3cret%'") + d.CountRows(t,
		"fairlead_scan", "found LIKE '%s3cret%'"); n != 0 {
		t.Error("a credential is in plaintext in our tables")
	}

	stored.put("take-a", accountDefinition("take-a", `,"type":"kubernetes","namespaces":["shop"]`), 2)
	b.WaitFor("the change is synced", responseContains("/v1/accounts/take-a", "shop"))
	stored.put("take-file", accountDefinition("take-file"), 2)
	b.WaitFor("the fixed account is imported", func() bool { return exists("take-file") })
	if code, reply := b.Do(http.MethodPost, "/v1/accounts/take-file/deactivate?wait=1m", ""); code != http.StatusOK {
		t.Fatalf("%d %s", code, reply)
	}
	stored.put("take-file", accountDefinition("take-file", `,"namespaces":["mail"]`), 3)
	b.WaitFor("the deactivated account is synced and stays inactive", responseContains("/v1/accounts/take-file", `"INACTIVE"`, "mail"))

	stored.remove("take-a")
	b.WaitFor("the deletion is synced", func() bool { return !exists("take-a") })
	d.Exec(t, `DELETE FROM accounts`)
	lastScan := d.QueryStrings(t, `SELECT CAST(at AS CHAR) FROM fairlead_scan`)[0]
	b.WaitFor("an empty listing was read", func() bool {
		return d.CountRows(t, "fairlead_scan", `at - 1500 > ? AND found LIKE '%"Seen":0%'`, lastScan) == 1
	})
	if !exists("take-file") {
		t.Error("an empty listing deleted an account")
	}
	d.Exec(t, `DROP TABLE accounts`)
	b.WaitFor("the missing storage is reported", responseContains("/v1/accounts", "account.storage.enabled"))
	if !exists("take-file") {
		t.Error("a missing table deleted an account")
	}
}

func TestScan_ImportsAccountsReportedByPlugin(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	stored := newAccountStorage(t, d)
	cfg := bridgetest.NewConfig(t, d.DSN)
	scan := &cfg.Accounts.Dynamic.Scan
	// With this interval, only accounts that the plugin reports are imported during the test.
	scan.Stored, scan.Configured, scan.Interval = []string{"take-*"}, []string{"own-*"}, time.Hour
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	plugin := b.PluginClient()
	notice := func(name string) *clouddriverv1.NoticeAccountResponse {
		t.Helper()
		return notifyAccountChanged(t, b, name)
	}
	exists := func(name string) bool { code, _ := b.Get("/v1/accounts/" + name); return code == http.StatusOK }

	stored.put("take-a", accountDefinition("take-a"), 1)
	if response := notice("take-a"); !response.GetTaken() || !exists("take-a") {
		t.Errorf("%v", response)
	}
	revision := func() string {
		return d.QueryStrings(t, `SELECT CAST(revision AS CHAR) FROM fairlead_dynamic WHERE name = 'take-a'`)[0]
	}
	// Simulate that a scan imported the account first.
	d.ExecAndLog(t, `UPDATE fairlead_dynamic SET source = 'scan', version = version + 1 WHERE name = 'take-a'`)
	before := revision()
	if response := notice("take-a"); !response.GetTaken() || revision() != before ||
		d.CountRows(t, "fairlead_dynamic", "source = 'credentials'") != 1 {
		t.Errorf("second notice: %v, revision %s after %s", response, revision(), before)
	}
	stored.put("other", accountDefinition("other"), 1)
	if response := notice("other"); response.GetTaken() || exists("other") {
		t.Errorf("account that matches no pattern: %v", response)
	}
	stored.put("take-exec",
		`{"name":"take-exec","kubeconfigContents":"apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{name: c, context: {cluster: c, user: u}}]\nclusters: [{name: c, cluster: {server: 'https://x'}}]\nusers: [{name: u, user: {exec: {command: x}}}]"}`, 1)
	if response := notice("take-exec"); response.GetTaken() || !strings.Contains(response.GetReason(), "exec") {
		t.Errorf("%v", response)
	}
	d.Exec(t, `DELETE FROM accounts WHERE id = 'take-a'`)
	notice("take-a")
	if !exists("take-a") {
		t.Error("deleted without proof")
	}
	stored.remove("take-a")
	notice("take-a")
	b.WaitFor("it is deleted", func() bool { return !exists("take-a") })

	report := func(list ...map[string]any) {
		t.Helper()
		m := &clouddriverv1.ReportAccountsRequest{}
		for _, definition := range list {
			account, err := structpb.NewStruct(definition)
			if err != nil {
				t.Fatal(err)
			}
			m.Accounts = append(m.Accounts, account)
		}
		r := connect.NewRequest(m)
		if _, err := plugin.ReportAccounts(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	report(map[string]any{"name": "own-a", "kubeconfigContents": inlineKubeconfig, "cacheThreads": 1.0,
		"kubeconfigFile": nil},
		map[string]any{"name": "own-file", "kubeconfigFile": "/etc/k"}, map[string]any{"name": "foreign",
			"kubeconfigContents": inlineKubeconfig})
	b.WaitFor("the configured account is imported", func() bool { return exists("own-a") })
	report()
	b.WaitFor("an empty report was processed", func() bool {
		return d.CountRows(t, "fairlead_scan", `source = 'configured' AND found LIKE '%"Seen":0%'`) == 1
	})
	if !exists("own-a") || exists("own-file") || exists("foreign") {
		t.Error("an empty report deleted an account, or an excluded account was imported")
	}
}

// notifyAccountChanged notifies the bridge of a changed stored account, as the plugin does, and returns the response.
func notifyAccountChanged(t *testing.T, b *bridgetest.Bridge,
	name string) (response *clouddriverv1.NoticeAccountResponse) {
	t.Helper()
	plugin := b.PluginClient()
	b.WaitFor("the bridge accepts the notice", func() bool {
		r := connect.NewRequest(&clouddriverv1.NoticeAccountRequest{Name: name, Fresh: true})
		reply, err := plugin.NoticeAccount(t.Context(), r)
		if err == nil {
			response = reply.Msg
		}
		return err == nil
	})
	return response
}

func TestScan_SyncsCopiedAndMigratedAccounts(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	stored := newAccountStorage(t, d)
	for _, table := range testenv.KubesvcTables() {
		d.Exec(t, table)
	}
	if err := testenv.AddKubesvc(t.Context(), d.SQL, testenv.KubesvcAccount{Name: "take-moved", Status: "ACTIVE",
		Agent: "old", Kubeconfig: inlineKubeconfig}); err != nil {
		t.Fatal(err)
	}
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Dynamic.Scan.Stored, cfg.Accounts.Dynamic.Scan.Interval = []string{"take-*"}, time.Hour
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	b.WaitFor("the accounts are loaded", func() bool { code, _ := b.Get("/v1/accounts"); return code == http.StatusOK })
	for _, name := range []string{"take-copied", "take-moved", "other"} {
		stored.put(name, accountDefinition(name), 1)
	}
	if code, response := b.Do(http.MethodPost, "/armory/accounts",
		`[{"name":"take-copied"},{"name":"other"}]`); code != http.StatusAccepted {
		t.Fatal(code, response)
	}
	agent := connectDynamicAgent(t, b, "agent-1", "")
	b.WaitFor("the agent is known", func() bool {
		_, response := b.Get("/armory/agents")
		return strings.Contains(response, "agent-1")
	})
	agent.migrate(b, `{"accounts":["take-*"],"oldPluginOff":true}`)
	if got := strings.Join(d.QueryStrings(t,
		`SELECT CONCAT(name, ' ', source, ' ', origin) FROM fairlead_dynamic ORDER BY name`),
		", "); got != "other copy , take-copied copy stored:1, take-moved migration stored:1" {
		t.Error(got)
	}
	for _, name := range []string{"take-copied", "take-moved"} {
		stored.put(name, accountDefinition(name, `,"namespaces":["shop"]`), 2)
		if response := notifyAccountChanged(t, b, name); !response.GetTaken() {
			t.Errorf("%s: %v", name, response)
		}
		waitForAccountStatus(b, name, "shop")
		stored.remove(name)
		notifyAccountChanged(t, b, name)
		b.WaitFor(name+" is deleted", func() bool {
			code, _ := b.Get("/v1/accounts/" + name)
			return code == http.StatusNotFound
		})
	}
}

func TestScan_SkipsArmoryAccounts(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	stored := newAccountStorage(t, d)
	for _, table := range testenv.KubesvcTables() {
		d.Exec(t, table)
	}
	if err := testenv.AddKubesvc(t.Context(), d.SQL, testenv.KubesvcAccount{Name: "take-old", Status: "ACTIVE",
		Agent: "old", Kubeconfig: inlineKubeconfig}); err != nil {
		t.Fatal(err)
	}
	stored.put("take-old", accountDefinition("take-old"), 1)
	stored.put("take-new", accountDefinition("take-new"), 1)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Dynamic.Scan.Stored, cfg.Accounts.Dynamic.Scan.Interval = []string{"take-*"}, time.Second
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	exists := func(name string) bool { code, _ := b.Get("/v1/accounts/" + name); return code == http.StatusOK }
	b.WaitFor("the other account is imported", func() bool {
		return exists("take-new") &&
			d.CountRows(t, "fairlead_scan", `found LIKE '%"Matching":2%' AND found LIKE '%"Waiting":1%'`) == 1
	})
	if exists("take-old") {
		t.Error("the account was imported without a migration, so it cannot be rolled back")
	}
	d.Exec(t, `DROP TABLE kubesvc_accounts`)
	b.WaitFor("the account is imported after the Armory Scale Agent is removed", func() bool { return exists("take-old") })
}

func TestReleaseAccount_ReturnsAccountToClouddriver(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	stored := newAccountStorage(t, d)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Dynamic.Scan.Stored, cfg.Accounts.Dynamic.Scan.Interval = []string{"take-*"}, time.Hour
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	agent := connectDynamicAgent(t, b, "agent-1", "")
	stored.put("take-a", accountDefinition("take-a"), 1)
	if response := notifyAccountChanged(t, b, "take-a"); !response.GetTaken() {
		t.Fatal(response)
	}
	agent.accept(agent.waitForAssignment("take-a"))
	waitForAccountStatus(b, "take-a", `"ACTIVE"`)
	capturedNames := func() []string { // Clouddriver must not serve these accounts itself.
		plugin := b.PluginClient()
		r := connect.NewRequest(&clouddriverv1.WatchAccountsRequest{})
		stream, err := plugin.WatchAccounts(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = stream.Close() }()
		for stream.Receive() {
			if c := stream.Msg().GetCapture(); c != nil {
				return c.GetNames()
			}
		}
		t.Fatal(stream.Err())
		return nil
	}
	if names := capturedNames(); !slices.Equal(names, []string{"take-a"}) {
		t.Errorf("Clouddriver skips %v, want take-a", names)
	}
	if code, response := b.Post("/fairlead.admin.v1.AdminService/ReleaseAccount",
		`{"name":"take-a"}`); code != http.StatusOK {
		t.Fatal(code, response)
	}
	b.WaitFor("Clouddriver no longer skips the account", func() bool { return len(capturedNames()) == 0 })
}

func TestScan_ImportsAccountOnceNameIsFree(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Dynamic.Scan.Stored, cfg.Accounts.Dynamic.Scan.Interval = []string{"take-*"}, time.Second
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	b.ConnectAgent(bridgetest.NewHello("agent-1",
		"take-a")).Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
	b.WaitFor("the agent has declared the account", func() bool { return strings.Contains(getAccountJSON(b, "take-a"), "agent-1") })
	newAccountStorage(t, d).put("take-a", accountDefinition("take-a"), 1)
	b.WaitFor("the import is rejected", func() bool {
		_, response := b.Get("/v1/accounts")
		return strings.Contains(response, "already defined in an agent configuration")
	})
	if code, response := b.Post("/fairlead.admin.v1.AdminService/RemoveAccount",
		`{"name":"take-a"}`); code != http.StatusOK {
		t.Fatal(code, response)
	}
	waitForAccountStatus(b, "take-a", `"scan"`)
}

func TestSeal_ReplacesAndRestoresStoredKubeconfig(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	stored := newAccountStorage(t, d)
	stored.put("take-a", accountDefinition("take-a", `,"type":"kubernetes","accountType":"x"`), 1)
	stored.put("take-b", `{"name":"take-b","kubeconfigContents":"fairlead-sealed:take-b"}`, 1)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Dynamic.Scan.Stored, cfg.Accounts.Dynamic.Scan.Interval = []string{"take-*"}, time.Second
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	b.WaitFor("the account is imported", func() bool {
		code, _ := b.Get("/v1/accounts/take-a")
		return code == http.StatusOK
	})
	b.WaitFor("a dangling reference is rejected", func() bool {
		_, reply := b.Get("/v1/accounts")
		return strings.Contains(reply, "the referenced account does not exist")
	})
	b.WaitFor("the metrics show the rejection", func() bool {
		return hasMetric(b, `scan_refused_accounts{source="stored"} 1`) && hasMetric(b, `scan_failed{source="stored"} 0`)
	})
	waitForAccountStatus(b, "take-a", `"FAILED"`)
	if code, reply := b.Do(http.MethodPost, "/v1/accounts/take-a/seal", ""); code != http.StatusConflict ||
		!strings.Contains(reply, "is FAILED") {
		t.Errorf("account served by Clouddriver: %d %s", code, reply)
	}
	agent := connectDynamicAgent(t, b, "agent-1", "")
	agent.accept(agent.waitForAssignment("take-a"))
	waitForAccountStatus(b, "take-a", `"ACTIVE"`)
	countPlaintext := func(table string) int {
		return d.CountRows(t, table, "id = 'take-a' AND CAST(body AS CHAR) LIKE '%s3cret%'")
	}
	call := func(method, path string, want int) {
		t.Helper()
		// Retry, because a scan may update the account concurrently.
		b.WaitFor(path, func() bool { code, _ := b.Do(method, path, ""); return code == want })
	}

	call(http.MethodPost, "/v1/accounts/take-a/seal", http.StatusOK)
	if countPlaintext("accounts") != 0 || countPlaintext("accounts_history") != 1 ||
		d.CountRows(t, "accounts", `id = 'take-a' AND CAST(body AS CHAR) LIKE '%fairlead-sealed:take-a%'
 AND CAST(body AS CHAR) LIKE '%accountType%'`) != 1 {
		t.Error("want only the kubeconfig of the current revision to be replaced")
	}
	call(http.MethodPost, "/v1/accounts/take-a/seal?history=true", http.StatusOK)
	if countPlaintext("accounts_history") != 0 {
		t.Error("the kubeconfig is still in an earlier revision")
	}
	call(http.MethodDelete, "/v1/accounts/take-a", http.StatusConflict)
	stored.put("take-a", `{"name":"take-a","namespaces":["shop"],"kubeconfigContents":"fairlead-sealed:take-a"}`, 5)
	b.WaitFor("a change without the kubeconfig is synced", func() bool {
		_, reply := b.Get("/v1/accounts/take-a")
		return strings.Contains(reply, "shop")
	})
	call(http.MethodPost, "/v1/accounts/take-a/unseal", http.StatusOK)
	if countPlaintext("accounts") != 1 {
		t.Error("the kubeconfig was not restored")
	}
	call(http.MethodPost, "/v1/accounts/take-a/seal", http.StatusOK)
	b.WaitFor("the account is released to Clouddriver", func() bool {
		code, _ := b.Post("/fairlead.admin.v1.AdminService/ReleaseAccount", `{"name":"take-a"}`)
		return code == http.StatusOK
	})
	if countPlaintext("accounts") != 1 {
		t.Error("Clouddriver polls the account again, and has no kubeconfig for it")
	}
	call(http.MethodDelete, "/v1/accounts/take-a", http.StatusAccepted)
}

func TestScan_FailsWithoutAccountStorage(t *testing.T) {
	t.Parallel()
	cfg := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	cfg.Accounts.Dynamic.Scan.Stored, cfg.Accounts.Dynamic.Scan.Interval = []string{"*"}, time.Second
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	b.WaitFor("the metrics show the failure", func() bool { return hasMetric(b, `scan_failed{source="stored"} 1`) })
}

func hasMetric(b *bridgetest.Bridge, series string) bool {
	_, text := b.Get("http://" + b.Config.Metrics.Address + "/metrics")
	return strings.Contains(text, "\nfairlead_bridge_"+series+"\n")
}
