package bridge_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// usedByBuiltIn is part of every rejection, and of the reason why an agent waits.
const usedByBuiltIn = "built-in account"

// No plugin has reported, as if Clouddriver were down or had an older plugin.
func TestBuiltInNames_StoredAccountKeepsName(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	newAccountStorage(t, d).put("prod", accountDefinition("prod"), 1)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	expectNameRejected(t, b, "prod")
	expectNameRejected(t, b, "PROD")
}

// expectNameRejected checks that no group, agent or dynamic account can take a name.
func expectNameRejected(t *testing.T, b *bridgetest.Bridge, name string) {
	t.Helper()
	if code, body := setGroup(b, name, "shop-*"); code != http.StatusBadRequest ||
		!strings.Contains(body, usedByBuiltIn) {
		t.Errorf("group %q: got %d %s, want a rejection", name, code, body)
	}
	if reason := declareAccount(t, b, name); !strings.Contains(reason, usedByBuiltIn) {
		t.Errorf("agent account %q: got reason %q, want a rejection", name, reason)
	}
	var code int
	var body string
	b.WaitFor("dynamic accounts are loaded", func() bool {
		code, body = b.Post("/v1/accounts", accountDefinition(name))
		return code != http.StatusServiceUnavailable
	})
	if code != http.StatusConflict || !strings.Contains(body, usedByBuiltIn) {
		t.Errorf("dynamic account %q: got %d %s, want a rejection", name, code, body)
	}
}

// startWithBuiltIn starts a bridge that knows the built-in accounts. It has the agent account shop-1.
func startWithBuiltIn(t *testing.T, cfg *config.Config, accounts ...string) *bridgetest.Bridge {
	t.Helper()
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	if reason := declareAccount(t, b, "shop-1"); reason != "" {
		t.Fatal(reason)
	}
	if len(accounts) > 0 {
		b.ReportAsFakePlugin(accounts)
	}
	return b
}

func opsAccount(name string) string {
	return fmt.Sprintf(`{"name":%q,"provider":"kubernetes","access":{"permissions":{"READ":["Ops"],"WRITE":["Ops"]}}}`, name)
}

// expectVerdict waits for a verdict whose reason contains want, or is empty if want is. Meanwhile, the agent
// fails every handover check.
func expectVerdict(t *testing.T, a *bridgetest.Agent, want string) {
	t.Helper()
	a.WaitForFrame(fmt.Sprintf("a verdict with reason %q", want), func(f *linkv1.SessionDown) bool {
		if check := f.GetHandoverCheck(); check != nil {
			a.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_HandoverCheckResult{
				HandoverCheckResult: &linkv1.HandoverCheckResult{Id: check.GetId(), Problem: "unreachable"}}})
		}
		v := f.GetVerdict()
		return v != nil && (v.GetReason() == "") == (want == "") && strings.Contains(v.GetReason(), want)
	})
}

func redeclareProd(a *bridgetest.Agent, roles ...string) {
	a.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{
		Accounts: []*linkv1.Account{{Name: "prod", RequiredGroupMembership: roles, Cluster: fakeplugin.Cluster{}.IDs(),
			DefaultNamespace: "default", Metrics: true}}}}})
}

func expectAdminResponse(t *testing.T, b *bridgetest.Bridge, method, request string, wantCode int, want ...string) {
	t.Helper()
	code, body := b.Post("/fairlead.admin.v1.AdminService/"+method, request)
	if code != wantCode || slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(body, text) }) {
		t.Fatalf("%s %s: got %d %s, want %d %q", method, request, code, body, wantCode, want)
	}
}

// awaitPluginAccounts waits until the plugin receives exactly these accounts. "?" marks a tentative account.
func awaitPluginAccounts(b *bridgetest.Bridge, want ...string) {
	b.WaitFor(fmt.Sprint("the plugin receives ", want), func() bool {
		var got []string
		for _, a := range b.ListAsFakePlugin().GetAccounts() {
			got = append(got, a.GetName()+map[bool]string{true: "?"}[a.GetTentative()])
		}
		return slices.Equal(got, want)
	})
}

func TestBuiltInNames_ReportSurvivesRestart(t *testing.T) {
	t.Parallel()
	cfg := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	must.NoError(t, startWithBuiltIn(t, cfg, opsAccount("prod"), `{"name":"cloud","provider":"aws"}`).Stop())
	cfg.Accounts.Groups = []groupspec.Spec{{Name: "Cloud", Accounts: []string{"shop-*"}}}
	b := startWithBuiltIn(t, cfg)
	expectNameRejected(t, b, "prod")
	expectNameRejected(t, b, "Pröd")
	awaitPluginAccounts(b, "shop-1?")
	expectAdminResponse(t, b, "ListGroups", "{}", http.StatusOK, "a built-in account has the same name")
	for name, want := range map[string]string{
		"cloud": "(aws) cannot be replaced", "PROD": "allow-replacement prod", "typo": "no built-in account",
	} {
		expectAdminResponse(t, b, "AllowReplacement", `{"name":"`+name+`"}`, http.StatusBadRequest, want)
	}
}

func TestBuiltInNames_WaitingAgentIsNotDisconnected(t *testing.T) {
	t.Parallel()
	b := startWithBuiltIn(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN), opsAccount("prod"))
	b.ConnectAgentWithToken(b.Token("prod"), bridgetest.NewHello("claimant", "prod"))
	b.WaitFor("the agent is waiting", func() bool {
		_, text := b.Get("http://" + b.Config.Metrics.Address + "/metrics")
		return strings.Contains(text, `fairlead_bridge_accounts{state="waiting"} 1`)
	})
	for _, want := range []string{`"health":"waiting"`, "agent claimant is waiting"} {
		expectAdminResponse(t, b, "GetAccount", `{"name":"prod"}`, http.StatusOK, want)
	}
}

func TestBuiltInNames_CachedRowsProtectUnreportedAccount(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	const table = "cats_v1_applications"
	d.Exec(t, "CREATE TABLE "+table+" LIKE cats_v1_resource_template")
	d.Exec(t, "INSERT INTO "+table+` (id, agent, application, body_hash, body, last_updated)
 VALUES ('shop', 'prod/KubernetesCoreCachingAgent[1/1]', 'shop', 'x', '{}', 1)`)
	b := startWithBuiltIn(t, bridgetest.NewConfig(t, d.DSN))
	expectNameRejected(t, b, "prod")
	expectAdminResponse(t, b, "RemoveAccount", `{"name":"prod"}`, http.StatusNotFound)
	if d.CountRows(t, table, "id = 'shop'") != 1 || d.CountRows(t, "fairlead_fence", "account = 'prod'") != 0 {
		t.Error("the bridge attached the built-in account or deleted its rows")
	}
}

func TestBuiltInNames_ReplacementNeedsApproval(t *testing.T) {
	t.Parallel()
	b := startWithBuiltIn(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.RunFakePlugin(fakeplugin.Options{Configured: []map[string]any{{"name": "prod",
		"permissions": map[string]any{"READ": []any{"ops"}, "WRITE": []any{"ops"}}}}})
	b.WaitFor("the built-in account is reported", func() bool {
		_, body := b.Post("/fairlead.admin.v1.AdminService/Diagnose", "{}")
		return strings.Contains(body, "no account or group has the name of a built-in account")
	})
	const prod, join = `{"name":"prod"}`, `{"accounts":["prod"],"declaredPermissions":{"read":["ops"]}}`
	hello := bridgetest.NewHello("wildcard", "prod")
	agent := b.ConnectAgent(hello)
	expectVerdict(t, agent, usedByBuiltIn)
	expectAdminResponse(t, b, "CreateToken", join, http.StatusConflict, "allow-replacement prod")

	var manager struct{ Token string }
	_, body := b.Post("/fairlead.admin.v1.AdminService/CreateToken", `{"accounts":["*"],"role":"account-manager"}`)
	must.NoError(t, json.Unmarshal([]byte(body), &manager))
	expectAdminResponse(t, b.WithToken(manager.Token), "AllowReplacement", prod, http.StatusForbidden)

	expectAdminResponse(t, b, "AllowReplacement", prod, http.StatusOK)
	expectVerdict(t, agent, "would grant access to every user")
	expectAdminResponse(t, b, "CreateToken", join, http.StatusOK)
	redeclareProd(agent, "ops")
	expectVerdict(t, agent, "(unchecked)")
	expectAdminResponse(t, b, "AllowReplacement", `{"name":"prod","approve":["unchecked"]}`, http.StatusOK)
	expectVerdict(t, agent, "")
	awaitPluginAccounts(b, "prod", "shop-1?")
	expectAdminResponse(t, b, "Diagnose", "{}", http.StatusOK, "on request: prod")

	redeclareProd(agent, "ops", "dev")
	expectVerdict(t, agent, `would grant READ to role "dev"`)
	if listed := b.ListAsFakePlugin().GetAccounts()[0].String(); strings.Contains(listed, `"dev"`) {
		t.Errorf("the plugin received the wider permissions: %s", listed)
	}
	expectAdminResponse(t, b, "AllowReplacement", `{"name":"prod","permissions":{"read":["dev"],"write":["dev"]}}`,
		http.StatusOK)
	expectVerdict(t, agent, "")

	// Only a user can return the name, which also ends the approval.
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{
		Removed: []string{"prod"}}}})
	expectVerdict(t, agent, "would receive its deployments")
	awaitPluginAccounts(b, "prod", "shop-1?")
	expectAdminResponse(t, b, "RemoveAccount", prod, http.StatusOK)
	expectNameRejected(t, b, "prod")
}

func TestBuiltInNames_LateReportRemovesTentativeAccounts(t *testing.T) {
	t.Parallel()
	b := startWithBuiltIn(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	declareAccount(t, b, "prod")
	setGroup(b, "shops", "shop-*")
	awaitPluginAccounts(b, "prod?", "shop-1?", "shops?")
	b.ReportAsFakePlugin([]string{opsAccount("prod"), opsAccount("shops")}, "prod", "shop-1")
	awaitPluginAccounts(b, "shop-1")
}

func TestBuiltInNames_EarlierAccountsKeepNames(t *testing.T) {
	t.Parallel()
	cfg := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	b := startWithBuiltIn(t, cfg)
	setGroup(b, "shops", "shop-*")
	b.ReportAsFakePlugin(nil, "shop-1", "shops")
	must.NoError(t, b.Stop())
	b = startWithBuiltIn(t, cfg, `{"name":"shop-1","provider":"kubernetes","access":{}}`, opsAccount("shops"))
	awaitPluginAccounts(b, "shop-1", "shops")
	expectAdminResponse(t, b, "Diagnose", "{}", http.StatusOK, "without approval: shop-1",
		"groups that hide a built-in account: shops")

	expectAdminResponse(t, b, "ReleaseAccount", `{"name":"shop-1"}`, http.StatusOK)
	awaitPluginAccounts(b)
	b.WaitFor("the name of the empty group stays reserved", func() bool {
		return slices.Equal(b.ListAsFakePlugin().GetCapture().GetNames(), []string{"shops"})
	})
	expectAdminResponse(t, b, "ResumeAccount", `{"name":"shop-1"}`, http.StatusOK)
	awaitPluginAccounts(b, "shop-1", "shops")
}

func TestBuiltInNames_UpgradeKeepsReplacements(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Groups = []groupspec.Spec{{Name: "configured", Accounts: []string{"shop-*"}}}
	b := startWithBuiltIn(t, cfg)
	setGroup(b, "shops", "shop-*")
	must.NoError(t, b.Stop())
	d.Exec(t, "DROP TABLE fairlead_claim, fairlead_builtin")
	for _, file := range []string{"00037_name_claim.sql", "00052_claim_handover.sql"} {
		migration, err := os.ReadFile("internal/core/store/migrations/" + d.Pick("", "postgres/") + file)
		must.NoError(t, err)
		up, _, _ := strings.Cut(string(migration), ";\n\n-- +goose Down")
		for statement := range strings.SplitSeq(up, ";\n") {
			d.Exec(t, statement)
		}
	}

	b = startWithBuiltIn(t, cfg, opsAccount("shop-1"), opsAccount("shops"), opsAccount("configured"))
	awaitPluginAccounts(b, "configured", "shop-1", "shops")
	expectVerdict(t, b.ConnectAgent(bridgetest.NewHello("another-replica", "shop-1")), "")
	expectAdminResponse(t, b, "Diagnose", "{}", http.StatusOK, "wider permissions: shop-1",
		"account: configured, shops")
}

func TestBuiltInNames_ImportCoversOnlyItsDefinition(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	newAccountStorage(t, d).put("prod", accountDefinition("prod", `,"requiredGroupMembership":["ops"]`), 1)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Dynamic.Scan.Stored, cfg.Accounts.Dynamic.Scan.Interval = []string{"prod"}, time.Second
	b := startWithBuiltIn(t, cfg)
	b.WaitFor("the account is imported",
		func() bool { return d.CountRows(t, "fairlead_dynamic", "name = 'prod'") == 1 })
	for i, c := range []struct {
		revision   uint64
		role, want string
	}{{0, "ops", usedByBuiltIn}, {1, "dev", "would grant"}, {1, "ops", ""}} {
		hello := bridgetest.NewHello(fmt.Sprint("agent-", i))
		hello.Accounts = []*linkv1.Account{{Name: "prod", Dynamic: c.revision,
			RequiredGroupMembership: []string{c.role}}}
		expectVerdict(t, b.ConnectAgent(hello), c.want)
	}
	awaitPluginAccounts(b, "prod", "shop-1?")
	if code, body := b.Do(http.MethodPut, "/v1/accounts/prod", accountDefinition("prod")); code != http.StatusConflict {
		t.Errorf("a definition without roles: got %d %s, want a rejection", code, body)
	}
}

func TestBuiltInNames_ArmoryAccountKeepsName(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	createArmoryAccounts(t, d, "prod")
	newAccountStorage(t, d).put("prod", accountDefinition("prod", `,"requiredGroupMembership":["ops"]`), 1)
	b := startWithBuiltIn(t, bridgetest.NewConfig(t, d.DSN))
	agent := b.ConnectAgent(bridgetest.NewHello("migrated", "prod"))
	expectVerdict(t, agent, "access to every user")
	redeclareProd(agent, "ops")
	expectVerdict(t, agent, "")
	awaitPluginAccounts(b, "prod", "shop-1?")
}

// With a complete list, Clouddriver would load the old definitions of the accounts that have moved.
func TestAccountList_IsIncompleteWithTheWrongDatabase(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	d.Exec(t, "ALTER TABLE cats_v1_resource_template RENAME TO elsewhere")
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	if b.ListAsFakePlugin().GetComplete() {
		t.Error("the list is complete, although the database has neither accounts nor Clouddriver's cache")
	}

	d.Exec(t, "ALTER TABLE elsewhere RENAME TO cats_v1_resource_template")
	if !b.ListAsFakePlugin().GetComplete() {
		t.Error("the list of a new installation is incomplete")
	}
}
