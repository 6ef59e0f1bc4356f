package console_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// addDisconnectedAccounts adds n accounts that no agent serves.
func (f *fixture) addDisconnectedAccounts(n int) {
	f.t.Helper()
	for first := 0; first < n; first += 500 {
		var rows []string
		for i := first; i < min(first+500, n); i++ {
			name := fmt.Sprintf("edge-%05d", i)
			rows = append(rows, fmt.Sprintf(`('%s', '%[1]s', '{"name":"%[1]s"}', '{"serverVersion":"v1.%d.%d"}', 'agent-%d', %d, FALSE, %d)`,
				name, 28+i%7, i%12, i%97, time.Now().Add(-time.Duration(i)*time.Minute).UnixMilli(),
				time.Now().UnixMilli()))
		}
		f.db.ExecAndLog(f.t, `INSERT INTO fairlead_account (name, folded, declaration, facts, agent, last_seen, removing, revision) VALUES `+
			strings.Join(rows, ","))
	}
}

// firstRowExpr is a JavaScript expression for the heading of a table's first row.
const firstRowExpr = `document.querySelector("tbody th").innerText`

func TestAccountsPage_SortsAndFilters5000Accounts(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.addDisconnectedAccounts(5000)
	b := f.startBrowser(f.createToken("viewer", ""))
	f.WaitFor("all accounts are known", func() bool {
		_, text := f.logIn(f.adminToken()).get("/console/accounts")
		return strings.Contains(text, "5,000 accounts")
	})
	b.open("/console/accounts")
	b.waitFor(`performance.getEntriesByName("first-contentful-paint").length === 1`)
	t.Logf("first content after %.0f ms", evaluate[float64](b,
		`performance.getEntriesByName("first-contentful-paint")[0].startTime`))
	if got := evaluate[string](b, firstRowExpr); got != "edge-00000" {
		t.Errorf("the first row is %s", got)
	}
	// Measure the time from a click until the rows are sorted.
	b.do(chromedp.Evaluate[chromedp.Void](`void addEventListener("click", () => {
		const began = performance.now(), rows = document.querySelector("tbody");
		new MutationObserver((_, o) => {
			window.sorted = performance.now() - began;
			o.disconnect();
		}).observe(rows, { childList: true });
	}, true)`))
	for _, c := range []struct{ column, first, address string }{
		{"Kubernetes", "edge-00000", "?sort=kubernetes"},
		{"Kubernetes", "edge-04955", "?sort=-kubernetes"},
		{"Account", "edge-00000", "?sort=account"},
		{"Account", "edge-04999", "?sort=-account"},
	} {
		b.do(chromedp.Evaluate[chromedp.Void](`void (window.sorted = 0)`))
		clickLive(b, fmt.Sprintf(`//thead//a[text()=%q]`, c.column))
		b.waitFor(fmt.Sprintf(`location.search === %q && window.sorted > 0`, c.address))
		if got := evaluate[string](b, firstRowExpr); got != c.first {
			t.Errorf("%s: the first row is %s", c.address, got)
		}
		t.Logf("sorted by %s after %.0f ms", c.address, evaluate[float64](b, "window.sorted"))
	}
	b.do(chromedp.Evaluate[chromedp.Void](
		`void document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "/", bubbles: true }))`),
		chromedp.KeyEvent("agent-96 v1.34"))
	b.waitFor(`document.getElementById("found").innerText.startsWith("7 of 5,000")`)
	if !evaluate[bool](b, `location.search.includes("q=agent-96+v1.34") && location.search.includes("sort=-account")`) {
		t.Errorf("the address is %s", evaluate[string](b, "location.href"))
	}
	b.do(chromedp.Reload(), chromedp.WaitVisible(chromedp.ID("found")))
	b.waitFor(`document.getElementById("found").innerText.startsWith("7 of 5,000") && document.getElementById("q").value === "agent-96 v1.34"`)
	b.do(chromedp.SetValue(chromedp.ID("q"), ""), chromedp.SendKeys(chromedp.ID("q"), "x"+kb.Backspace))
	b.waitFor(`document.getElementById("found").innerText.startsWith("5,000 accounts")`)
	clickLive(b, chromedp.CSS(".more a"))
	b.waitFor(`document.querySelectorAll("tbody tr").length === 500`)
}

func TestActions_FollowRolePermissions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.connectAgent("agent", "v1.1.0", nil, "team-a-1", "prod")
	for user, c := range map[string]struct {
		token           string
		allowed, denied []string
	}{
		"a viewer":         {f.createToken("viewer", ""), nil, []string{"team-a-1", "prod"}},
		"a team's manager": {f.createToken("account-manager", "team-a-*"), []string{"team-a-1"}, []string{"prod"}},
		"an operator":      {f.createToken("operator", ""), []string{"team-a-1", "prod"}, nil},
		"the admin token":  {f.adminToken(), []string{"team-a-1", "prod"}, nil},
	} {
		r := f.logIn(c.token)
		for _, account := range c.allowed {
			path := "/console/accounts/" + account
			_, text := r.get(path)
			for _, verb := range []string{"resync", "pause", "release", "remove", "distributed"} {
				if !strings.Contains(text, path+"/"+verb) {
					t.Errorf("%s is not offered to %s %s", user, verb, account)
				}
			}
			for _, step := range []struct{ verb, prompt, notice string }{
				{"pause", "Pauses cache updates on all bridges", "Cache updates are paused."},
				{"resume", "Resumes caching through the agent", "Caching resumes as soon as"},
				{"distributed", "least busy agent", "now load balanced across agents"},
				{"default", "the operations.mode setting", "now use the default routing"},
			} {
				if code, text := r.get(path + "/" + step.verb); code != http.StatusOK ||
					!strings.Contains(text, step.prompt) {
					t.Errorf("%s: unexpected confirmation page for %s: %d %s", user, step.verb, code, text)
				}
				if code, text := r.post(path+"/"+step.verb, nil); code != http.StatusOK ||
					!strings.Contains(text, step.notice) {
					t.Errorf("%s may not %s %s: %d %s", user, step.verb, account, code, text)
				}
			}
		}
		for _, account := range c.denied {
			path := "/console/accounts/" + account
			if _, text := r.get(path); strings.Contains(text, path+"/") {
				t.Errorf("%s is offered something for %s", user, account)
			}
			if code, text := r.post(path+"/pause", nil); code != http.StatusForbidden ||
				!strings.Contains(text, "requires the operator role, or the team-manager or account-manager role for the account") {
				t.Errorf("%s may pause %s: %d %s", user, account, code, text)
			}
		}
	}
	// The audit log records the user of both allowed and denied actions.
	_, auditLog := f.Post("/fairlead.admin.v1.AdminService/ListAudit", `{"target":"prod"}`)
	for _, want := range []string{`"actor":"admin.tokenFile"`, `"role":"viewer"`, `"role":"account-manager"`,
		`"action":"account.pause"`, "permission_denied"} {
		if !strings.Contains(auditLog, want) {
			t.Errorf("the audit log is missing %s: %s", want, auditLog)
		}
	}
	if strings.Contains(auditLog, "team-a-1") {
		t.Errorf("the account's audit log includes another account: %s", auditLog)
	}
}

func TestAccountsPage_RefreshKeepsPendingSort(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.addDisconnectedAccounts(3)
	f.WaitFor("all accounts are known", func() bool {
		_, text := f.logIn(f.adminToken()).get("/console/accounts")
		return strings.Contains(text, "3 accounts")
	})
	b := f.startBrowser(f.adminToken())
	b.open("/console/accounts?sort=account")
	b.do(chromedp.Evaluate[chromedp.Void](`void (() => {
		[...document.querySelectorAll("thead a")].find((a) => a.textContent === "Account").click();
		document.dispatchEvent(new Event("visibilitychange"));
	})()`))
	b.waitFor(`document.querySelector("th[aria-sort=descending]") !== null`)
	if got := evaluate[string](b, firstRowExpr); got != "edge-00002" {
		t.Errorf("the first row is %s", got)
	}
}

func TestActions_ResumeDisconnectedAccountShowsNotice(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addDisconnectedAccount("edge-harbour", time.Hour)
	r := f.logIn(f.adminToken())
	f.WaitFor("the account is known", func() bool {
		code, _ := r.get("/console/accounts/edge-harbour")
		return code == http.StatusOK
	})
	for _, step := range []struct{ verb, notice string }{
		{"release", "Account moved back to the built-in provider."},
		{"resume", "Caching resumes as soon as the agent is connected"},
	} {
		code, text := r.post("/console/accounts/edge-harbour/"+step.verb, nil)
		if code != http.StatusOK || !strings.Contains(text, step.notice) {
			t.Errorf("%s: %d %s", step.verb, code, text)
		}
	}
}

func TestActions_ReleaseResumeAndRemove(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.connectAgent("agent", "v1.1.0", map[string]string{"prod": "Unauthorized"}, "prod")
	f.addDisconnectedAccount("edge-harbour", time.Hour)
	f.addOperations()
	b := f.startBrowser(f.adminToken())
	b.open("/console/accounts/prod")
	b.saveScreenshots("account")
	for _, step := range []struct{ link, notice string }{
		{"Move back", "Account moved back to the built-in provider."},
		{"Resume", "Caching resumes as soon as the agent is connected"},
	} {
		clickLive(b, fmt.Sprintf(`//a[text()=%q]`, step.link))
		b.do(chromedp.WaitVisible(chromedp.CSS("form.answer")))
		b.saveScreenshots("confirm")
		b.do(chromedp.Click(chromedp.CSS("form.answer button")), chromedp.WaitVisible(chromedp.CSS(".done")))
		if text := evaluate[string](b, `document.querySelector(".done").innerText`); !strings.Contains(text, step.notice) {
			t.Errorf("%s: %s", step.link, text)
		}
	}
	b.open("/console/accounts/edge-harbour")
	clickLive(b, `//a[text()="Remove"]`)
	b.do(chromedp.WaitVisible(chromedp.CSS("form.answer")),
		chromedp.Click(chromedp.CSS("form.answer button")), chromedp.WaitVisible(chromedp.CSS(".done")))
	b.waitFor(`document.querySelector(".done").innerText === "edge-harbour: Account removed." && !document.querySelector("main tbody").innerText.includes("edge-harbour")`)
}

func TestOperationsPage_FiltersAndShowsTimeline(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.addOperations()
	b := f.startBrowser(f.createToken("viewer", ""))
	for query, wantReads := range map[string]bool{"?reads=1": true, "?verb=get": true, "?changes=1": false, "": false} {
		b.open("/console/operations" + query)
		if got := evaluate[bool](b, `document.querySelector("tbody").innerText.includes("get shop/")`); got != wantReads {
			t.Errorf("%q lists reads: got %t, want %t", query, got, wantReads)
		}
	}
	b.open("/console/operations")
	b.saveScreenshots("operations")
	for application, want := range map[string]int{"storefront": 100, "store": 0, "front": 0, "%": 0} {
		b.open("/console/operations?application=" + url.QueryEscape(application))
		if n := evaluate[int](b, `document.querySelectorAll("tbody tr").length`); n != want {
			t.Errorf("%d operations are of application %s", n, application)
		}
	}
	b.open("/console/operations")
	b.do(chromedp.SendKeys(chromedp.CSS("[name=execution]"), "01J00005"))
	b.waitFor(`document.querySelectorAll("tbody tr").length === 9 && location.search === "?execution=01J00005"`)
	b.do(chromedp.SetValue(chromedp.CSS("[name=outcome]"), "failed"),
		chromedp.Evaluate[chromedp.Void](`void document.querySelector("[name=outcome]").dispatchEvent(new Event("input", {bubbles: true}))`))
	b.waitFor(`document.querySelectorAll("tbody tr").length === 1`)
	clickLive(b, chromedp.CSS("tbody th a"))
	b.do(chromedp.WaitVisible(chromedp.CSS(".way")))
	text := evaluate[string](b, "document.body.innerText")
	for _, want := range []string{"Deployment.apps \"web\" is invalid", "Running on the agent", "47 ms", "01J00005",
		"Time in the API server: 40 ms"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in %s", want, text)
		}
	}
	b.saveScreenshots("operation")
}

func TestOperationsPage_FiltersByExecutionApplicationAndGroup(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.db.Exec(t, `INSERT INTO fairlead_operation (id, execution, application, grp, account, verb, target, mutation, user,
 bridge, agent, started, waited_ms, duration_ms, server_ms, outcome, reason) VALUES
 ('1', '01X:deploy:1', 'shop', 'prod', 'eu', 'apply', 'n/Service front', TRUE, '', '', '', 1, 1, 1, 1, 'succeeded', ''),
 ('2', '01Y:deploy:1', '', '', 'eu', 'apply', 'n/Service back', TRUE, '', '', '', 1, 1, 1, 1, 'succeeded', '')`)
	b := f.startBrowser(f.createToken("viewer", ""))
	for _, query := range []string{"execution=01X", "application=shop", "group=prod"} {
		b.open("/console/operations?" + query)
		rows := evaluate[string](b, `document.querySelector("tbody").textContent`)
		if !strings.Contains(rows, "eu via prod") || !strings.Contains(rows, "shop") || strings.Contains(rows, "01Y") {
			t.Errorf("%s: got the rows %q, want only operation 1", query, rows)
		}
	}
	b.open("/console/operations/1")
	links := evaluate[string](b, `[...document.querySelectorAll(".facts a")].map(a => a.search).join(" ").trim()`)
	if want := "?group=prod ?application=shop ?execution=01X ?execution=01X%3adeploy%3a1"; links != want {
		t.Errorf("got the links %q, want %q", links, want)
	}
}

func TestAccountPage_EscapesFreezeReason(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.connectAgent("agent", "v1.1.0", nil, "prod")
	if code, body := f.Post("/fairlead.admin.v1.AdminService/FreezeAccounts", `{"patterns":["prod"],"until":"`+
		time.Now().Add(time.Hour).Format(time.RFC3339)+`","reason":"<script>alert(1)</script>"}`); code != http.StatusOK {
		t.Fatal(code, body)
	}
	r := f.logIn(f.adminToken())
	var page string
	f.WaitFor("the account page exists", func() bool {
		var code int
		code, page = r.get("/console/accounts/prod")
		return code == http.StatusOK
	})
	if !strings.Contains(page, "changes are rejected until ") || strings.Contains(page, "<script>alert") ||
		!strings.Contains(page, "&lt;script&gt;alert(1)") {
		t.Error(page)
	}
}
