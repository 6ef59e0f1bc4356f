package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// awaitPage waits until a page contains text.
func (f *fixture) awaitPage(r *httpClient, path, text string) {
	f.t.Helper()
	f.WaitFor(path+" contains "+text, func() bool {
		_, page := r.get(path)
		return strings.Contains(page, text)
	})
}

func TestAccounts_AreNotGreenWithUnhealthyApplication(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newShopsFixture(t)
	f.db.SeedCache(t, "prod-03", crashingWorkload("web")...)
	r := f.logIn(f.createToken("viewer", ""))
	f.awaitPage(r, "/console/", "1 unhealthy application")
	r.expectGet("/console/", http.StatusOK, `<rect class="bad"`, `state=unhealthy_applications" data-count="1"`,
		`state=healthy" data-count="4"`)
	r.expectGet("/console/accounts?state=unwell", http.StatusOK, "1 of 5 accounts", "prod-03", "!pill good")
	checkCounts(t, r, "/console/")

	b := f.startBrowser(f.adminToken())
	b.inspect("fleet-unhealthy-application")
	b.open("/console/accounts")
	b.inspect("accounts-unhealthy-application")
}

func TestFleetPage_IsNotGreenWhileCacheLags(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	agent, r := f.connectAgent("agent", "v1.1.0", nil, "prod"), f.logIn(f.adminToken())
	changeCount := 0
	f.WaitFor("the page shows a cache lag", func() bool {
		changeCount += 100
		agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Metrics{Metrics: &linkv1.Metrics{Text: fmt.Appendf(nil,
			`# TYPE fairlead_agent_commit_seconds histogram
fairlead_agent_commit_seconds_bucket{le="30"} 0
fairlead_agent_commit_seconds_bucket{le="60"} %d
fairlead_agent_commit_seconds_bucket{le="+Inf"} %[1]d
fairlead_agent_commit_seconds_sum 1
fairlead_agent_commit_seconds_count %[1]d
`, changeCount)}}})
		_, page := r.get("/console/")
		return strings.Contains(page, "From cluster event to cache")
	})
	// The histogram says only that the lag was between 30 and 60 seconds. Interpolation would yield 59.7.
	r.expectGet("/console/", http.StatusOK, `class="overview fair"`, "Needs attention", "<b>over 30</b> s", "!59.7")
}

func TestDoctorAndStatus_ReportWhatBlocksDeploys(t *testing.T) {
	t.Parallel()
	f := newShopsFixture(t)
	r := f.logIn(f.adminToken())
	r.expectGet("/console/doctor", http.StatusOK, "all accounts are connected and healthy")
	f.callAdmin("FreezeAccounts", map[string]any{"patterns": []string{"prod-05", "shops"}, "reason": "sale",
		"until": time.Now().Add(time.Hour).Format(time.RFC3339)})
	f.callAdmin("PauseAccount", map[string]any{"name": "prod-04"})
	r.expectGet("/console/doctor", http.StatusOK, "a freeze rejects changes to prod-05",
		"a freeze rejects rollouts of shops", "caching is paused for prod-04", "!connected and healthy")
	if status := f.callAdmin("GetStatus", map[string]any{}); strings.Contains(status, `"problems"`) {
		t.Errorf("an intentional state must not change the exit code of the status command: %s", status)
	}

	var failures []store.Operation
	for i := range 5 {
		failures = append(failures, store.Operation{ID: fmt.Sprint(i), Account: fmt.Sprint("prod-0", i+1),
			Verb: "apply", Mutation: true, Outcome: "failed"})
	}
	must.NoError(t, f.db.Open(t).PutOperations(t.Context(), failures))
	const reason = "circuit breaker for groups is open"
	f.awaitPage(r, "/console/", reason)
	r.expectGet("/console/doctor", http.StatusOK, reason)
	if status := f.callAdmin("GetStatus", map[string]any{}); !strings.Contains(status, reason) {
		t.Errorf("the status omits the circuit breaker: %s", status)
	}
}

func TestRefresh_KeepsClosedDetailsClosed(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	b := f.startBrowser(f.adminToken())
	// No page that refreshes has an open section yet, so fake the bridge's responses.
	evaluate[bool](b, `window.version = 1;
		window.fetch = async () => new Response('<main id="main" data-refresh><details open><summary>Version ' +
			version + '</summary>Text</details></main>'); true`)
	b.awaitText("main", "Version 1")
	evaluate[bool](b, `document.querySelector("main details").open = false; version = 2; true`)
	b.awaitText("main", "Version 2")
	if evaluate[bool](b, `document.querySelector("main details").open`) {
		t.Error("a refresh opened the section that the user closed")
	}
}
