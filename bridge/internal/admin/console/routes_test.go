package console_test

import (
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/bridge/internal/admin/console"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestConsole_WithLargeTroubledFleet(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newTroubledFixture(t)
	t.Run("counts match their lists", func(t *testing.T) { testCountsMatchTheirLists(t, f.in(t)) })
	t.Run("every route works", func(t *testing.T) { testEveryRoute(t, f.in(t)) })
}

// in returns a copy of the fixture that reports to a subtest.
func (f *fixture) in(t *testing.T) *fixture { return &fixture{Bridge: f.Bridge, t: t, db: f.db} }

// unlinkedPages are the pages that the crawl would miss, for example because only a form or a script requests them.
var unlinkedPages = []string{"/console/search?q=checkout", "/console/join/arrival?account=prod-01",
	"/console/rollouts/running"}

// crawl follows the links of the console, and reports those that are dead. It requests up to three links for each
// combination of a route and query parameters. It returns the visited addresses by route.
func crawl(t *testing.T, r *httpClient, role string) map[string][]string {
	t.Helper()
	routes := http.NewServeMux()
	for _, pattern := range console.RoutePatterns() {
		routes.Handle(strings.Replace(pattern, " ", " "+console.PathPrefix, 1), http.NotFoundHandler())
	}
	linkPattern := regexp.MustCompile(`<a [^>]*?href="([^"]*)"`)
	visited, requestCounts, sources := map[string][]string{}, map[string]int{}, map[string]string{}
	queue := append([]string{console.PathPrefix}, unlinkedPages...)
	for ; len(queue) > 0; queue = queue[1:] {
		address, err := url.Parse(queue[0])
		must.NoError(t, err)
		_, route := routes.Handler(&http.Request{Method: http.MethodGet, URL: address})
		shape := route + " " + strings.Join(slices.Sorted(maps.Keys(address.Query())), ",")
		if requestCounts[shape]++; requestCounts[shape] > 3 && route != "" {
			continue
		}
		code, page := r.get(queue[0])
		// The drift page responds with 400 and an explanation, because nothing was deployed to the fixture's groups.
		isExplained := code == http.StatusBadRequest && strings.HasSuffix(route, "/drift")
		if code != http.StatusOK && !isExplained {
			t.Errorf("%s: %s links to %s, which returns %d", role, sources[queue[0]], queue[0], code)
			continue
		}
		visited[route] = append(visited[route], queue[0])
		for _, match := range linkPattern.FindAllStringSubmatch(page, -1) {
			link, err := address.Parse(html.UnescapeString(match[1]))
			must.NoError(t, err)
			if strings.HasPrefix(match[1], "#") && !strings.Contains(page, ` id="`+link.Fragment+`"`) {
				t.Errorf("%s: %s links to the missing anchor %s", role, queue[0], match[1])
			}
			if target := link.RequestURI(); link.Host == "" && sources[target] == "" {
				queue, sources[target] = append(queue, target), queue[0]
			}
		}
	}
	return visited
}

// recordErrorsScript collects a page's script errors, failed resources and CSP violations in window.pageErrors.
const recordErrorsScript = `window.pageErrors = [];
addEventListener("error", (e) => pageErrors.push(e.message || "failed to load " + e.target.outerHTML), true);
addEventListener("unhandledrejection", (e) => pageErrors.push(String(e.reason)));
addEventListener("securitypolicyviolation", (e) => pageErrors.push("CSP: " + e.violatedDirective + " " + e.blockedURI));`

// overflowExpr lists what a user would have to scroll sideways: the page itself, or a table on it.
const overflowExpr = `[document.documentElement, ...document.querySelectorAll(".scroll")]
	.filter((e) => e.scrollWidth > e.clientWidth + (e === document.documentElement ? 0 : 1))
	.map((e) => e.tagName + " " + e.innerText.slice(0, 40) + ": " + (e.scrollWidth - e.clientWidth) + " px")`

func testEveryRoute(t *testing.T, f *fixture) {
	// Only a running rollout links to its abort page. A heartbeat in the future keeps it from being interrupted.
	f.addShopsRollout("running", "search", "running", 0)
	f.db.Exec(t, `UPDATE fairlead_group_change SET seen = seen + 3600000 WHERE id = 'running'`)
	crawl(t, f.logIn(f.createToken("viewer", "")), "viewer")
	crawl(t, f.logIn(f.createToken("account-manager", "prod-*")), "account-manager")
	crawl(t, f.logIn(f.createToken("team-manager", "prod-*")), "team-manager")
	visited := crawl(t, f.logIn(f.adminToken()), "operator")
	b := f.startBrowser(f.adminToken())
	_, err := chromedp.Call(b, cdppage.AddScriptToEvaluateOnNewDocument,
		cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: recordErrorsScript})
	must.NoError(t, err)
	addresses := []string{"/console/login", "/console/nowhere", "/console/accounts/" + longAccountName}
	for _, pattern := range console.RoutePatterns() {
		if path, isGet := strings.CutPrefix(pattern, "GET "); isGet {
			if list := visited["GET "+console.PathPrefix+path]; len(list) > 0 {
				addresses = append(addresses, list[0])
			} else {
				t.Errorf("no page links to %s; add a link, data for one, or an entry in unlinkedPages", pattern)
			}
		}
	}
	for _, address := range addresses {
		b.open(address)
		for _, width := range []int64{390, 1440} {
			b.do(chromedp.EmulateViewport(width, 900))
			for _, overflow := range evaluate[[]string](b, overflowExpr) {
				t.Errorf("%s overflows at %d px: %q", address, width, overflow)
			}
		}
		for _, message := range evaluate[[]string](b, "pageErrors") {
			t.Errorf("%s: %s", address, message)
		}
		b.saveScreenshots("route" + regexp.MustCompile(`\W+`).ReplaceAllString(address[len("/console"):], "-"))
	}

	b.do(chromedp.EmulateViewport(390, 900))
	b.open("/console/accounts/prod-01/pause")
	const crumbsExpr = `[...document.querySelectorAll(".breadcrumbs li")].map((li) => li.innerText).join("/")`
	if got, want := evaluate[string](b, crumbsExpr), "Accounts/prod-01/Pause prod-01"; got != want {
		t.Errorf("got the breadcrumbs %q, want %q", got, want)
	}
	b.do(chromedp.Click(chromedp.CSS(".menu")))
	b.waitFor(`[...document.querySelectorAll("#tabs a")].map((a) => a.getBoundingClientRect())
		.every((box) => box.width > 0 && box.right <= innerWidth && box.bottom <= innerHeight)`)
	b.saveScreenshots("menu")
}
