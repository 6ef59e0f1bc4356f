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

// many adds accounts that no agent serves.
func (w *world) many(n int) {
	w.t.Helper()
	for first := 0; first < n; first += 500 {
		var rows []string
		for i := first; i < min(first+500, n); i++ {
			name := fmt.Sprintf("edge-%05d", i)
			rows = append(rows, fmt.Sprintf(`('%s', '%[1]s', '{"name":"%[1]s"}', '{"serverVersion":"v1.%d.%d"}', 'agent-%d', %d, FALSE, %d)`,
				name, 28+i%7, i%12, i%97, time.Now().Add(-time.Duration(i)*time.Minute).UnixMilli(),
				time.Now().UnixMilli()))
		}
		w.db.Exec(w.t, `INSERT INTO fairlead_account (name, folded, declaration, facts, agent, last_seen, removing, revision) VALUES `+
			strings.Join(rows, ","))
	}
}

// first is the first row of a table.
const first = `document.querySelector("tbody th").innerText`

func TestFiveThousandAccountsAreSortedFilteredAndLinked(t *testing.T) {
	w := newWorld(t)
	w.many(5000)
	b := w.browser(w.token("viewer", ""))
	w.Until("all accounts are known", func() bool {
		_, text := w.logIn(w.operator()).get("/console/accounts")
		return strings.Contains(text, "5,000 accounts")
	})
	b.open("/console/accounts")
	b.until(`performance.getEntriesByName("first-contentful-paint").length === 1`)
	t.Logf("first content after %.0f ms", says[float64](b,
		`performance.getEntriesByName("first-contentful-paint")[0].startTime`))
	if got := says[string](b, first); got != "edge-00000" {
		t.Errorf("the first row is %s", got)
	}
	// The time from a click until the rows are in their new order.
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
		b.do(chromedp.Evaluate[chromedp.Void](`void (window.sorted = 0)`),
			chromedp.Click(fmt.Sprintf(`//thead//a[text()=%q]`, c.column)))
		b.until(fmt.Sprintf(`location.search === %q && window.sorted > 0`, c.address))
		if got := says[string](b, first); got != c.first {
			t.Errorf("%s: the first row is %s", c.address, got)
		}
		t.Logf("sorted by %s after %.0f ms", c.address, says[float64](b, "window.sorted"))
	}
	b.do(chromedp.Evaluate[chromedp.Void](
		`void document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "/", bubbles: true }))`),
		chromedp.KeyEvent("agent-96 v1.34"))
	b.until(`document.getElementById("found").innerText.startsWith("7 of 5,000")`)
	if !says[bool](b, `location.search.includes("q=agent-96+v1.34") && location.search.includes("sort=-account")`) {
		t.Errorf("the address is %s", says[string](b, "location.href"))
	}
	b.do(chromedp.Reload(), chromedp.WaitVisible(chromedp.ID("found")))
	b.until(`document.getElementById("found").innerText.startsWith("7 of 5,000") && document.getElementById("q").value === "agent-96 v1.34"`)
	b.do(chromedp.SetValue(chromedp.ID("q"), ""), chromedp.SendKeys(chromedp.ID("q"), "x"+kb.Backspace))
	b.until(`document.getElementById("found").innerText.startsWith("5,000 accounts")`)
	b.do(chromedp.Click(chromedp.CSS(".more a")))
	b.until(`document.querySelectorAll("tbody tr").length === 500`)
}

func TestEachRoleIsOfferedAndMayDoWhatItsAPIAllows(t *testing.T) {
	w := newWorld(t)
	w.agent("agent", "v0.1.0", nil, "team-a-1", "prod")
	for who, c := range map[string]struct {
		token    string
		may, not []string
	}{
		"a viewer":         {w.token("viewer", ""), nil, []string{"team-a-1", "prod"}},
		"a team's manager": {w.token("account-manager", "team-a-*"), []string{"team-a-1"}, []string{"prod"}},
		"an operator":      {w.token("operator", ""), []string{"team-a-1", "prod"}, nil},
		"the admin token":  {w.operator(), []string{"team-a-1", "prod"}, nil},
	} {
		r := w.logIn(c.token)
		for _, account := range c.may {
			path := "/console/accounts/" + account
			_, text := r.get(path)
			for _, verb := range []string{"resync", "pause", "release", "remove", "distributed"} {
				if !strings.Contains(text, path+"/"+verb) {
					t.Errorf("%s is not offered to %s %s", who, verb, account)
				}
			}
			for _, step := range []struct{ verb, asks, says string }{
				{"pause", "Pauses cache updates on all bridges", "Cache updates are paused."},
				{"resume", "Resumes caching through the agent", "Caching resumes as soon as"},
				{"distributed", "Distributes operations round-robin", "now load balanced across agents"},
				{"default", "the operations.mode setting", "now use the default routing"},
			} {
				if code, text := r.get(path + "/" + step.verb); code != http.StatusOK ||
					!strings.Contains(text, step.asks) {
					t.Errorf("%s: unexpected confirmation page for %s: %d %s", who, step.verb, code, text)
				}
				if code, text := r.post(path+"/"+step.verb, nil); code != http.StatusOK ||
					!strings.Contains(text, step.says) {
					t.Errorf("%s may not %s %s: %d %s", who, step.verb, account, code, text)
				}
			}
		}
		for _, account := range c.not {
			path := "/console/accounts/" + account
			if _, text := r.get(path); strings.Contains(text, path+"/") {
				t.Errorf("%s is offered something for %s", who, account)
			}
			if code, text := r.post(path+"/pause", nil); code != http.StatusForbidden ||
				!strings.Contains(text, "requires the operator role, or the account-manager role for the account") {
				t.Errorf("%s may pause %s: %d %s", who, account, code, text)
			}
		}
	}
	// The trail knows who it was, and who was refused.
	_, trail := w.Post("/fairlead.admin.v1.AdminService/ListAudit", `{"target":"prod"}`)
	for _, want := range []string{`"actor":"admin.tokenFile"`, `"role":"viewer"`, `"role":"account-manager"`,
		`"action":"account.pause"`, "permission_denied"} {
		if !strings.Contains(trail, want) {
			t.Errorf("the audit log is missing %s: %s", want, trail)
		}
	}
	if strings.Contains(trail, "team-a-1") {
		t.Errorf("the account's audit log includes another account: %s", trail)
	}
}

func TestARefreshThatOvertakesASortDoesNotUndoIt(t *testing.T) {
	w := newWorld(t)
	w.many(3)
	w.Until("all accounts are known", func() bool {
		_, text := w.logIn(w.operator()).get("/console/accounts")
		return strings.Contains(text, "3 accounts")
	})
	b := w.browser(w.operator())
	b.open("/console/accounts?sort=account")
	b.do(chromedp.Evaluate[chromedp.Void](`void (() => {
		[...document.querySelectorAll("thead a")].find((a) => a.textContent === "Account").click();
		document.dispatchEvent(new Event("visibilitychange"));
	})()`))
	b.until(`document.querySelector("th[aria-sort=descending]") !== null`)
	if got := says[string](b, first); got != "edge-00002" {
		t.Errorf("the first row is %s", got)
	}
}

func TestResumingAnAccountWhoseAgentIsAwaySaysThatItWasDone(t *testing.T) {
	w := newWorld(t)
	w.away("edge-harbour", time.Hour)
	r := w.logIn(w.operator())
	w.Until("the account is known", func() bool {
		code, _ := r.get("/console/accounts/edge-harbour")
		return code == http.StatusOK
	})
	for _, step := range []struct{ verb, then string }{
		{"release", "Account released"}, {"resume", "Caching resumes as soon as the agent is connected"},
	} {
		code, text := r.post("/console/accounts/edge-harbour/"+step.verb, nil)
		if code != http.StatusOK || !strings.Contains(text, step.then) {
			t.Errorf("%s: %d %s", step.verb, code, text)
		}
	}
}

func TestAnAccountIsReleasedTakenBackAndRemovedByHand(t *testing.T) {
	w := newWorld(t)
	w.agent("agent", "v0.1.0", map[string]string{"prod": "Unauthorized"}, "prod")
	w.away("edge-harbour", time.Hour)
	w.operations()
	b := w.browser(w.operator())
	b.open("/console/accounts/prod")
	b.picture("account")
	for _, step := range []struct{ link, then string }{
		{"Release", "released. Cache rows deleted: 0"}, {"Resume", "Caching resumes as soon as the agent is connected"},
	} {
		b.do(chromedp.Click(fmt.Sprintf(`//a[text()=%q]`, step.link)), chromedp.WaitVisible(chromedp.CSS("form.answer")))
		b.picture("confirm")
		b.do(chromedp.Click(chromedp.CSS("form.answer button")), chromedp.WaitVisible(chromedp.CSS(".done")))
		if text := says[string](b, `document.querySelector(".done").innerText`); !strings.Contains(text, step.then) {
			t.Errorf("%s: %s", step.link, text)
		}
	}
	b.open("/console/accounts/edge-harbour")
	b.do(chromedp.Click(`//a[text()="Remove"]`), chromedp.WaitVisible(chromedp.CSS("form.answer")),
		chromedp.Click(chromedp.CSS("form.answer button")), chromedp.WaitVisible(chromedp.CSS(".done")))
	b.until(`document.querySelector(".done").innerText === "edge-harbour: Account removed. Cache rows deleted: 0." && !document.querySelector("main tbody").innerText.includes("edge-harbour")`)
}

func TestTheHistoryIsFilteredAndEachOperationShowsItsWay(t *testing.T) {
	w := newWorld(t)
	w.operations()
	b := w.browser(w.token("viewer", ""))
	b.open("/console/operations")
	b.picture("operations")
	for application, want := range map[string]int{"storefront": 100, "store": 0, "front": 0, "%": 0} {
		b.open("/console/operations?application=" + url.QueryEscape(application))
		if n := says[int](b, `document.querySelectorAll("tbody tr").length`); n != want {
			t.Errorf("%d operations are of application %s", n, application)
		}
	}
	b.open("/console/operations")
	b.do(chromedp.SendKeys(chromedp.CSS("[name=execution]"), "01J00005"))
	b.until(`document.querySelectorAll("tbody tr").length === 9 && location.search === "?execution=01J00005"`)
	b.do(chromedp.SetValue(chromedp.CSS("[name=outcome]"), "failed"),
		chromedp.Evaluate[chromedp.Void](`void document.querySelector("[name=outcome]").dispatchEvent(new Event("input", {bubbles: true}))`))
	b.until(`document.querySelectorAll("tbody tr").length === 1`)
	b.do(chromedp.Click(chromedp.CSS("tbody th a")), chromedp.WaitVisible(chromedp.CSS(".way")))
	text := says[string](b, "document.body.innerText")
	for _, want := range []string{"Deployment.apps \"web\" is invalid", "Running on the agent", "47 ms", "01J00005",
		"Time in the API server: 40 ms"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in %s", want, text)
		}
	}
	b.picture("operation")
}

func TestAFrozenAccountSaysSoInTheWordsOfWhoFrozeIt(t *testing.T) {
	w := newWorld(t)
	w.agent("agent", "v0.1.0", nil, "prod")
	if code, said := w.Post("/fairlead.admin.v1.AdminService/FreezeAccounts", `{"patterns":["prod"],"until":"`+
		time.Now().Add(time.Hour).Format(time.RFC3339)+`","reason":"<script>alert(1)</script>"}`); code != http.StatusOK {
		t.Fatal(code, said)
	}
	r := w.logIn(w.operator())
	var page string
	w.Until("the account page exists", func() bool {
		var code int
		code, page = r.get("/console/accounts/prod")
		return code == http.StatusOK
	})
	if !strings.Contains(page, "changes are rejected until ") || strings.Contains(page, "<script>alert") ||
		!strings.Contains(page, "&lt;script&gt;alert(1)") {
		t.Error(page)
	}
}
