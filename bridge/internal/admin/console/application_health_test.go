package console_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestPages_ShowFailingApplicationsInEveryAccountState(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newShopsFixture(t)
	agent := f.connectAgent("other", "v1.1.0", map[string]string{"degraded": "Unauthorized"}, "degraded", "frozen",
		"partial", "paused")
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "partial",
		ListFailures: []*linkv1.ListFailure{{Type: "ingress", Reason: "forbidden"}}}}})
	f.mustCall("PauseAccount", `{"name":"paused"}`)
	f.mustCall("FreezeAccounts", `{"patterns":["frozen"],"reason":"sale","until":"`+
		time.Now().Add(time.Hour).Format(time.RFC3339)+`"}`)
	f.addShopsRollout("first", "web", "complete", time.Minute)
	for _, account := range []string{"prod-01", "frozen", "partial", "paused"} {
		f.db.SeedCache(t, account, crashingWorkload("web")...)
	}
	r := f.logIn(f.createToken("viewer", ""))
	for _, text := range []string{"1 unhealthy application", "1 partly cached account", "1 paused account"} {
		f.awaitPage(r, "/console/", text)
	}
	for _, account := range []string{"prod-01", "frozen", "partial"} {
		f.awaitPage(r, "/console/accounts/"+account, "CrashLoopBackOff")
		r.expectGet("/console/accounts/"+account, http.StatusOK, `pill bad">With failing apps`, `!pill good">Healthy`)
	}

	// The cache of a paused account is stale, so the health of its applications is unknown.
	for state, want := range map[string]string{"unhealthy_applications": "frozen partial prod-01", "frozen": "frozen",
		"partly_cached": "partial", "paused": "paused", "healthy": "prod-02 prod-03 prod-04 prod-05"} {
		_, page := r.get("/console/accounts?state=" + state)
		if got := strings.Join(submatches(`<tr data-key="([\w-]+)"`, page), " "); got != want {
			t.Errorf("state=%s lists %q, want %q", state, got, want)
		}
	}
	r.expectGet("/console/accounts?state=frozen", http.StatusOK, `pill bad">With failing apps`, `pill fair">Frozen`,
		"changes are frozen: sale; an application is failed or degraded")
	r.expectGet("/console/", http.StatusOK, "1 frozen account", `state=unhealthy_applications" data-count="3"`)
	checkCounts(t, r, "/console/")

	const note = "1 member with failing apps: prod-01"
	r.expectGet("/console/groups", http.StatusOK, note)
	r.expectGet("/console/groups/shops", http.StatusOK, note, "prod-01: With failing apps", "!prod-01: Healthy")
	f.logIn(f.createToken("account-manager", "prod-02")).expectGet("/console/groups/shops", http.StatusOK, "!"+note,
		"only the accounts that you manage")

	b := f.startBrowser(f.adminToken())
	for name, path := range map[string]string{"group": "groups/shops", "accounts": "accounts",
		"account": "accounts/frozen"} {
		b.open("/console/" + path)
		b.inspect("failing-apps-" + name)
	}
}
