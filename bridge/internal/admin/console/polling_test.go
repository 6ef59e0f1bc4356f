package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestPollingMode_PagesSayWhatTheyLack(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	d := storetest.Migrated(t)
	c := bridgetest.NewConfig(t, d.DSN)
	c.Cache.Mode, c.Deck.URL = config.CacheModePolling, "https://deck.example.com"
	f := &fixture{t: t, db: d, Bridge: bridgetest.Run(t, c)}
	f.WaitForReady()
	f.ConnectFakePlugin()
	f.connectAgent("agent-1", "v1.0.0", nil, "prod-eu", "prod-us", "staging", "edge-1", "edge-2")

	for role, accounts := range map[string]string{"viewer": "", "account-manager": "edge-*", "operator": ""} {
		user := f.logIn(f.createToken(role, accounts))
		user.expectGet("/console/", http.StatusOK, `class="overview good"`, "Polling mode", "!Failed to load")
		user.expectGet("/console/accounts/prod-eu", http.StatusOK, "No issues with the agent",
			"!Application health is available")
		for _, path := range []string{"applications", "applications/shop", "search", "search?q=nginx",
			"resources/prod-eu/shop/pod/web-1"} {
			user.expectGet("/console/"+path, http.StatusOK, "not available in polling mode", "cache.mode")
		}
	}

	b := f.startBrowser(f.adminToken())
	b.expectVisible("#headline", "All 5 accounts are healthy", "Polling mode", "does not check application health",
		"!No rollout or application")
	b.expectVisible("body", "Cache mode: polling", "!Cache lag")
	b.inspect("polling-fleet")
	b.clickAndLoad("#cache-mode a")
	b.expectVisible("main", "Applications", "not available in polling mode", "SQL cache")
	b.inspect("polling-applications")
	b.open("/console/accounts")
	b.expectVisible("main", "does not cover applications", "!Kinds synced", "!Failed to load")
	b.inspect("polling-accounts")
	b.open("/console/accounts/prod-eu")
	b.expectVisible("main", "Polling mode", "Pause", "!Resync", "!Cached kinds", "!View applications")
	b.inspect("polling-account")

	f.saveGroup(`{"name":"edge","accounts":["edge-*"]}`)
	f.logIn(f.createToken("account-manager", "edge-1")).expectGet("/console/groups/edge", http.StatusOK, "edge-2",
		"!pplication health")

	// Real problems still change the color.
	operator := f.logIn(f.adminToken())
	operator.expectPost("/console/accounts/prod-eu/pause", "", http.StatusOK, "Polling is paused.")
	operator.expectGet("/console/", http.StatusOK, "Needs attention", "Polling mode", `!class="overview good"`)
	operator.expectPost("/console/accounts/staging/release", "", http.StatusOK,
		"Account moved back to the built-in provider.", "!rows deleted")
}

func TestPollingMode_FleetShowsFailedPolls(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	d := storetest.Migrated(t)
	c := bridgetest.NewConfig(t, d.DSN)
	c.Cache.Mode = config.CacheModePolling
	f := &fixture{t: t, db: d, Bridge: bridgetest.Run(t, c)}
	f.WaitForReady()
	f.ConnectFakePlugin()
	agent := f.ConnectAgent(bridgetest.NewHello("agent-1", "prod-eu"))
	agent.HandleOperations(func(*linkv1.Start) (string, *linkv1.Failure) {
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: "etcd <b>timed</b> out"}
	})
	f.WaitFor("the account is connected", func() bool { return strings.Contains(f.Log(), "account attached") })
	f.PollAsFakePlugin("prod-eu", "pod")

	b := f.startBrowser(f.adminToken())
	b.expectVisible("#problems", "polls fail for account prod-eu", "etcd <b>timed</b> out")
	b.expectVisible("#headline", "Needs attention")
	b.inspect("polling-failed")
	f.logIn(f.adminToken()).expectGet("/console/accounts/prod-eu", http.StatusOK, "Degraded", "polls fail",
		"check the API server")
	if problems := fmt.Sprint(f.PluginProblems()); !strings.Contains(problems, "reports PollsFailed;") ||
		strings.Contains(problems, "prod-eu") {
		t.Errorf("Clouddriver's /health would show %s", problems)
	}
}
