package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/proto/link"
)

// administrationUsers holds a browser of an operator, and clients for each role.
type administrationUsers struct {
	*browser

	operator, manager, viewer *httpClient
}

func TestAdministrationPages(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	db := storetest.Migrated(t)
	f := &fixture{t: t, db: db, Bridge: bridgetest.RunVersion(t, bridgetest.NewConfig(t, db.DSN), "v1.2.0")}
	f.WaitForReady()
	f.ConnectFakePlugin()
	f.connectAgent("agent-eu-1", "v1.2.0", nil, "prod-eu-1", "staging")
	f.connectAgent("agent-eu-2", "v1.2.0", nil, "prod-eu-2")
	f.connectAgent("agent-old", "v1.1.0", nil, "prod-us")
	f.connectAgent("agent-preview", "v1.3.0", nil, "lab")
	f.saveGroup(`{"name":"prod-eu-all","accounts":["prod-*"]}`)
	users := administrationUsers{
		browser: f.startBrowser(f.createToken("operator", "")), operator: f.logIn(f.adminToken()),
		manager: f.logIn(f.createToken("account-manager", "prod-eu-*")), viewer: f.logIn(f.createToken("viewer", "")),
	}
	for _, step := range []func(*fixture, administrationUsers){
		freezeAccounts, checkFreezeRoles, liftFreeze, checkAgentsPage, checkDoctorPage, checkAuditPage,
		checkThousandsOfAgents, revokeTokens,
	} {
		step(f, users)
	}
}

func (f *fixture) expectFreezes(patterns string) {
	f.t.Helper()
	got := strings.Join(f.db.QueryStrings(f.t, `SELECT pattern FROM fairlead_freeze ORDER BY pattern`), " ")
	if got != patterns {
		f.t.Errorf("got the freezes %q, want %q", got, patterns)
	}
}

func freezeAccounts(f *fixture, u administrationUsers) {
	u.open("/console/freezes/new?account=prod-eu-1")
	u.fillIn("end", "3h", "reason", maliciousHTML)
	u.clickAndLoad("#show-preview")
	u.expectVisible(".preview", "(in 3h)", "1 account prod-eu-1", "1 group with frozen members", "prod-eu-all")
	f.expectFreezes("")
	u.clickAndLoad("#save")
	u.expectVisible("main", "The freeze was saved", "prod-eu-1 1 account", maliciousHTML)

	u.clickAndLoad(`a[href="/console/freezes/new"]`)
	u.fillIn("patterns", "prod-eu-1, prod-*, stagin", "reason", "Database migration")
	u.clickAndLoad("#show-preview")
	u.expectVisible(".preview", "No account or group matches stagin", "This replaces the freeze on prod-eu-1",
		"3 accounts")
	u.inspect("freeze-form")
	u.clickAndLoad("#save")
	u.expectVisible("#form-error", `"stagin" matches no account`)
	f.expectFreezes("prod-eu-1")
	u.do(chromedp.Click(chromedp.ID("unmatched")))
	u.clickAndLoad("#save")
	f.expectFreezes("prod-* prod-eu-1 stagin")
	u.expectVisible("tbody", "prod-* 3 accounts, 1 group", "stagin No account")
	u.inspect("freezes")

	for input, want := range map[string]string{
		"end=soon": "use a duration", "end=2001-01-01 10:00": "must be in the future", "end=400d": "366 days",
		"patterns=a/b": `"a/b"`, "reason= ": "reason is required",
	} {
		u.operator.expectPost("/console/freezes/new", input+"&patterns=lab&end=1h&reason=test", http.StatusBadRequest,
			want, "aria-invalid")
	}
	u.operator.expectPost("/console/freezes/new", "patterns=*&end=1h&reason=test&confirm=other", http.StatusOK,
		"Nothing was frozen")
	f.expectFreezes("prod-* prod-eu-1 stagin")
}

func checkFreezeRoles(f *fixture, u administrationUsers) {
	u.viewer.expectGet("/console/freezes", http.StatusOK, "Database migration", "!/freezes/new", "!Unfreeze")
	u.viewer.expectGet("/console/freezes/new", http.StatusForbidden)
	u.manager.expectGet("/console/freezes", http.StatusOK, "Unfreeze prod-eu-1", "!Unfreeze prod-*")
	u.manager.expectPost("/console/freezes/new", "patterns=prod-eu-2&end=1h&reason=test", http.StatusOK, `id="save"`)
	for _, user := range []*httpClient{u.viewer, u.manager} {
		for _, pattern := range []string{"prod-*", "prod-eu-all"} {
			user.expectPost("/console/freezes/new", "end=1h&reason=test&patterns="+pattern, http.StatusForbidden)
		}
		user.expectGet("/console/freezes/lift?pattern=prod-*", http.StatusForbidden)
		user.expectPost("/console/freezes/lift?pattern=prod-*", "", http.StatusForbidden)
	}
	f.expectFreezes("prod-* prod-eu-1 stagin")
}

func liftFreeze(f *fixture, u administrationUsers) {
	u.clickAndLoad(`[aria-label="Unfreeze prod-*"]`)
	u.expectVisible("#unfrozen", "2 accounts and 1 group", "prod-eu-2 prod-us")
	u.expectVisible("#still-frozen", "prod-eu-1")
	u.inspect("unfreeze")
	u.clickAndLoad("#save")
	f.expectFreezes("prod-eu-1 stagin")
	u.operator.expectGet("/console/freezes/lift?pattern=prod-*", http.StatusNotFound, "is not frozen")
}

func checkAgentsPage(f *fixture, u administrationUsers) {
	relic := bridgetest.NewHello("relic", "relic")
	relic.Capability, relic.Agent.Version = 0, "v0.0.1"
	f.ConnectAgent(relic)
	f.WaitFor("the agent is rejected", func() bool {
		return strings.Contains(f.callAdmin("ListAgents", map[string]any{}), "relic")
	})
	u.open("/console/agents")
	u.expectVisible(".agent-versions",
		"v0.0.1 1 agent 1 rejected v1.1.0 1 agent 1 outdated v1.3.0 1 agent v1.2.0 2 agents")
	const names = `[...document.querySelectorAll("tbody th")].map((th) => th.innerText).join(" ")`
	u.waitFor(names + ` === "relic agent-old agent-preview agent-eu-1 agent-eu-2"`)
	u.inspect("agents")
	clickLive(u.browser, chromedp.CSS(`.agent-versions a[href$="v1.2.0"]`))
	u.waitFor(names + ` === "agent-eu-1 agent-eu-2"`)
	u.fillIn("q", "staging")
	u.waitFor(names + ` === "agent-eu-1" && location.search.includes("version=v1.2.0")`)
	u.viewer.expectGet("/console/agents?status=outdated", http.StatusOK, "1 of 5 agents", "older than this bridge")
}

func checkDoctorPage(_ *fixture, u administrationUsers) {
	u.open("/console/doctor")
	u.expectVisible("#findings", "relic", "Suggested fix")
	u.expectVisible("#passed", "database")
	u.expectVisible("#skipped", "fairlead doctor --profile")
	u.inspect("doctor")
	u.viewer.expectGet("/console/doctor", http.StatusOK, "verdict bad", "!data-refresh")
}

func checkAuditPage(f *fixture, u administrationUsers) {
	u.open("/console/audit")
	u.expectVisible("#audit", "Unfreeze prod-* Succeeded", "Save group prod-eu-all", "!account.unfreeze")
	u.inspect("audit")
	u.do(chromedp.Click(chromedp.ID("failed")))
	u.waitFor(`document.querySelectorAll("#audit tbody tr").length === 6`)
	u.expectVisible("#audit", "Denied", "account-manager", "viewer", "!Succeeded", "!permission_denied")

	var rows []string
	for i := range 60 {
		rows = append(rows, fmt.Sprintf(`(1, 'Ada_100%%', 'operator', '', 'b', 'account.pause', 'edge-%02d', '', 'ok')`, i))
	}
	f.db.Exec(f.t, `INSERT INTO fairlead_audit (at, actor, role, remote, bridge, action, target, detail, outcome) VALUES `+
		strings.Join(rows, ", "))
	u.open("/console/audit?user=ada_")
	u.expectVisible("#audit", "edge-59", "edge-10", "!edge-09")
	u.clickAndLoad("#older")
	u.expectVisible("main", "edge-09", "edge-00", "Newest", "!edge-10", "!Older", "!prod-")
	for query, texts := range map[string][]string{
		"user=admin+token&type=group.": {"Save group", "!Create token"},
		"user=a%25a":                   {"No matching entries"},
		"target=edge-07":               {"edge-07", "!edge-08"},
		"since=1h":                     {"Save group", "!edge-"},
	} {
		u.viewer.expectGet("/console/audit?"+query, http.StatusOK, texts...)
	}
	u.viewer.expectGet("/console/audit?before=x", http.StatusBadRequest, "must be the ID")
}

// checkThousandsOfAgents stores fake agents of another bridge. Three of them are outdated.
func checkThousandsOfAgents(f *fixture, u administrationUsers) {
	f.db.Exec(f.t, `INSERT INTO fairlead_bridge (name, version, address, agents, started, heartbeat)
 VALUES ('other', 'v1.2.0', '', '', 1, ?)`, time.Now().Add(time.Hour).UnixMilli())
	var rows []string
	for i := range 3000 {
		version := map[bool]string{true: "v1.0.0", false: "v1.2.0"}[i%1000 == 999]
		rows = append(rows, fmt.Sprintf(
			`('s%d', 'other', 'edge-%04[1]d', 'i%[1]d', '', '', '%s', %d, TRUE, '[]', %d, FALSE)`,
			i, version, link.Current, time.Now().UnixMilli()))
	}
	f.db.ExecAndLog(f.t, `INSERT INTO fairlead_agent (session, bridge, agent, instance, zone, place, version, capability,
 dynamic, patterns, since, closing) VALUES `+strings.Join(rows, ", "))
	u.open("/console/agents")
	u.expectVisible("main", "3,005 agents (showing the first 100)", "v1.0.0 3 agents 3 outdated", "edge-2999",
		"!edge-2998", "Show more")
	u.saveScreenshots("agents-fleet")
	u.viewer.expectGet("/console/agents?q=edge-2998", http.StatusOK, "1 of 3,005 agents")
}

func revokeTokens(f *fixture, u administrationUsers) {
	find := func(condition string) string {
		return f.db.QueryStrings(f.t, `SELECT id FROM fairlead_token WHERE `+condition)[0]
	}
	f.callAdmin("CreateToken", map[string]any{"accounts": []string{"prod-eu-3"}, "description": "new cluster"})
	agent, viewer := find(`description = 'new cluster'`), find(`role = 'viewer'`)
	u.viewer.expectGet("/console/tokens", http.StatusOK, "new cluster", "!Revoke")
	u.manager.expectGet("/console/tokens", http.StatusOK, "Revoke "+agent, "!Revoke "+viewer)
	for _, user := range []*httpClient{u.viewer, u.manager} {
		user.expectGet("/console/tokens/"+viewer+"/revoke", http.StatusForbidden)
		user.expectPost("/console/tokens/"+viewer+"/revoke", "", http.StatusForbidden)
	}
	u.manager.expectPost("/console/tokens/"+agent+"/revoke", "", http.StatusOK, "The token was revoked", "!"+agent)
	u.manager.expectGet("/console/tokens?all=1&q=cluster", http.StatusOK, agent, "Revoked", "!"+viewer)

	u.open("/console/tokens")
	u.inspect("tokens")
	u.clickAndLoad(`[aria-label="Revoke ` + find(`role = 'operator'`) + `"]`)
	u.expectVisible("main", "You are logged in with this token")
	u.inspect("token-revoke")
	u.clickAndLoad("#save")
	u.do(chromedp.WaitVisible(chromedp.ID("token")))
}
