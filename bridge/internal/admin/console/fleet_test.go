package console_test

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newFleetFixture returns a fixture with about 240 accounts, most of them healthy.
func newFleetFixture(t *testing.T) *fixture {
	f := newFixture(t)
	regions := []string{"eu-west", "eu-north", "us-east", "us-west", "ap-south", "sa-east"}
	var agents []*bridgetest.Agent
	for i, region := range regions {
		var accounts []string
		for n := range 40 {
			accounts = append(accounts, fmt.Sprintf("prod-%s-%02d", region, n+1))
		}
		version, problems := "v1.1.0", map[string]string{}
		switch i {
		case 0:
			problems["prod-eu-west-07"] = `Unauthorized: the API server refuses the credentials of the account`
		case 1:
			problems["prod-eu-north-21"] = `pods is forbidden: User "system:serviceaccount:fairlead:fairlead-agent" cannot list resource "pods"`
			version = "v1.0.9"
		}
		agents = append(agents, f.connectAgent("fairlead-agent-"+region, version, problems, accounts...))
	}
	for n := range 3 { // Report cache lag samples.
		for _, a := range agents {
			a.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Metrics{Metrics: &linkv1.Metrics{Text: commitMetrics(
				100 * n)}}})
		}
		time.Sleep(550 * time.Millisecond) // The bridge drops more frequent reports from one agent.
	}
	f.addDisconnectedAccount("edge-harbour", time.Hour)
	f.addOperations()
	return f
}

// addDisconnectedAccount adds an account whose agent has been disconnected for the given duration.
func (f *fixture) addDisconnectedAccount(account string, since time.Duration) {
	f.db.ExecAndLog(f.t, `INSERT INTO fairlead_account (name, folded, declaration, facts, agent, last_seen, removing, revision)
 VALUES (?, ?, ?, '{"serverVersion":"v1.33.1"}', 'fairlead-agent-edge', ?, FALSE, ?)`, account, account,
		fmt.Sprintf(`{"name":%q}`, account), time.Now().Add(-since).UnixMilli(), time.Now().UnixMilli())
	f.WaitFor("the bridge has read the account", func() bool {
		code, _ := f.Post("/fairlead.admin.v1.AdminService/GetAccount", fmt.Sprintf(`{"name":%q}`, account))
		return code == http.StatusOK
	})
}

// commitMetrics returns an agent's cache lag histogram for n changes.
func commitMetrics(n int) []byte {
	return fmt.Appendf(nil, `# TYPE fairlead_agent_commit_seconds histogram
fairlead_agent_commit_seconds_bucket{le="0.025"} %d
fairlead_agent_commit_seconds_bucket{le="0.05"} %d
fairlead_agent_commit_seconds_bucket{le="0.1"} %d
fairlead_agent_commit_seconds_bucket{le="0.25"} %d
fairlead_agent_commit_seconds_bucket{le="+Inf"} %[4]d
fairlead_agent_commit_seconds_sum 1
fairlead_agent_commit_seconds_count %[4]d
`, n*2/10, n*7/10, n*95/100, n)
}

// addOperations stores an hour of operation history.
func (f *fixture) addOperations() {
	var rows []string
	var values []any
	for n := range 900 {
		outcome, reason := "succeeded", ""
		if n%47 == 0 {
			outcome, reason = "failed", "Error from server (Invalid): Deployment.apps \"web\" is invalid"
		}
		start := time.Now().Add(-time.Duration(n*n%3500) * time.Second)
		rows = append(rows, `(?, ?, ?, ?, ?, ?, ?, 'test-bridge', 'fairlead-agent-eu-west-1', ?, 2, 61, 40, ?, ?, 8, 55, TRUE)`)
		values = append(values, fmt.Sprintf("%08x", n*7919), fmt.Sprintf("prod-eu-west-%02d", n%40+1),
			[]string{"apply", "get", "scale", "delete"}[n%4],
			"shop/Deployment storefront", n%4 != 1, []string{"ada", "grace"}[n%2], fmt.Sprintf("01J%05d", n/9),
			start.UnixMilli(), outcome, reason)
	}
	f.db.Exec(f.t, `INSERT INTO fairlead_operation (id, account, verb, target, mutation, user, execution, bridge, agent,
 started, waited_ms, duration_ms, server_ms, outcome, reason, begun_ms, ended_ms, secret_free) VALUES `+
		strings.Join(rows, ", "), values...)
}

func TestFleetPage_ShowsProblemsAndFixes(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFleetFixture(t)
	b := f.startBrowser(f.adminToken())
	b.waitFor(`document.querySelectorAll("#attention .card").length === 3`)
	b.do(chromedp.WaitVisible(
		`//li[contains(., "prod-eu-west-07")]//p[contains(., "loads new credentials within seconds")]`))
	b.saveScreenshots("fleet")
	b.open("/console/accounts")
	b.saveScreenshots("accounts")
	b.open("/console/accounts/prod-eu-west-07")
	b.saveScreenshots("account")
}

func TestPages_EscapeAgentText(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.connectAgent("agent-"+maliciousHTML, maliciousHTML, map[string]string{"prod": maliciousHTML}, "prod")
	f.db.SeedCache(t, "prod", fmt.Sprintf(
		`{"apiVersion":"v1","kind":"Service","metadata":{"name":"shop","namespace":"shop"},"spec":{"type":%q}}`, maliciousHTML))
	b := f.startBrowser(f.createToken("viewer", ""))
	for _, path := range []string{"/console/", "/console/accounts", "/console/accounts/prod",
		"/console/applications/shop"} {
		b.open(path)
		if text := evaluate[string](b, "document.body.innerText"); !strings.Contains(text, "<img src=x onerror=") {
			t.Errorf("%s does not show the agent's text: %s", path, text)
		}
		if evaluate[bool](b, `document.title === "taken" || document.querySelector("img, main script") !== null`) {
			t.Errorf("%s rendered the agent's text as HTML", path)
		}
	}
}

func TestFleetPage_SurvivesBridgeRestart(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.addDisconnectedAccount("edge-harbour", time.Hour)
	b := f.startBrowser(f.adminToken())
	b.waitFor(`document.querySelectorAll("#attention .card").length === 1`)
	if err := f.Stop(); err != nil {
		t.Fatal(err)
	}
	b.waitFor(`document.getElementById("lost").innerText.startsWith("Cannot reach the bridge. Showing data from")`)
	if evaluate[int](b, `document.querySelectorAll("#attention .card").length`) != 1 {
		t.Error("the last known data disappeared")
	}
	restarted := bridgetest.Run(t, f.Config)
	restarted.WaitForReady()
	restarted.ConnectFakePlugin()
	b.waitFor(`document.getElementById("lost").hidden && document.getElementById("problems").hidden`)
	f.addDisconnectedAccount("edge-pier", time.Minute)
	b.do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, 300, 300))
	b.waitFor(`document.getElementById("news").innerText.includes("new entr")`)
	if evaluate[int](b, `document.querySelectorAll("#attention .card").length`) != 1 {
		t.Error("a row was inserted under the pointer")
	}
	b.do(chromedp.Click(chromedp.CSS("#news button")))
	b.waitFor(`document.querySelectorAll("#attention .card").length === 2 && !document.getElementById("news").innerText`)
}

func TestFleetPage_NeverShowsUnknownAsHealthy(t *testing.T) {
	t.Parallel()
	occupied, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = occupied.Close() }()
	d := storetest.Migrated(t)
	c := bridgetest.NewConfig(t, d.DSN)
	c.Metrics.Address = occupied.Addr().String()
	f := &fixture{t: t, db: d, Bridge: bridgetest.Run(t, c)}
	f.WaitForReady()
	f.ConnectFakePlugin()
	f.connectAgent("agent", "v1.1.0", nil, "prod")
	r := f.logIn(f.adminToken())
	d.Exec(t, "RENAME TABLE fairlead_audit TO elsewhere")
	f.WaitFor("the page reports the unhealthy bridge and the failed section", func() bool {
		_, page := r.get("/console/")
		return strings.Contains(page, ">1 problem</a>") && strings.Contains(page, "Failed to load") &&
			strings.Contains(page, `class="overview fair"`) && !strings.Contains(page, "No recent changes")
	})
}

func TestFleet_ListsOnlyChangesWithTheirLabels(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.connectAgent("agent", "v1.1.0", nil, "prod")
	f.addGroup()
	for _, call := range [][2]string{
		{"PauseAccount", `{"name":"prod"}`}, {"PauseAccount", `{"name":"mistyped"}`}, {"ReplaceAuthority", `{}`},
		{"SyncGroup", `{"group":"everywhere","dryRun":true}`}, {"GetGroupDrift", `{"group":"everywhere"}`},
		{"SetLogLevel", `{}`}, {"ChangeDynamicAccounts", `{"names":["prod"],"change":"activate","dryRun":true}`},
	} {
		f.Post("/fairlead.admin.v1.AdminService/"+call[0], call[1])
	}
	must.NoError(t, f.db.Open(t).PutOperations(t.Context(), []store.Operation{
		{ID: "1", Account: "prod", Verb: "apply", Target: "direct", Mutation: true, Outcome: "succeeded",
			Age: time.Hour},
		{ID: "2", Account: "prod", Verb: "get", Target: "poll", Outcome: "succeeded"},
		{ID: "3", Account: "prod", Verb: "apply", Target: "member", Mutation: true, Group: "everywhere"},
	}))
	_, page := f.logIn(f.adminToken()).get("/console/")
	_, changes, _ := strings.Cut(page, `id="recent-changes"`)
	changes, _, _ = strings.Cut(changes, "</section>")
	got := submatches(`<th scope="row"><[^>]+>([^<]+)<`, changes)
	if want := []string{"Pause account", "Save group", "Create token", "apply direct"}; !slices.Equal(got, want) {
		t.Errorf("got the changes %q, want %q", got, want)
	}
}
