package console_test

import (
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/internal/testing/chromium"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestPages_PassAccessibilityChecks(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.connectAgent("agent", "v1.1.0", map[string]string{"prod": "Unauthorized"}, "prod")
	f.addDisconnectedAccount("edge-harbour", time.Hour)
	f.db.SeedCache(t, "edge-harbour", storefrontManifests(5, 3)...)
	f.addOperations()
	f.addGroup()
	b := f.startBrowser(f.adminToken())
	for _, path := range []string{"/console/", "/console/accounts", "/console/accounts/prod",
		"/console/accounts/prod/release", "/console/applications", "/console/applications/storefront",
		"/console/groups", "/console/groups/everywhere", "/console/rollouts", "/console/rollouts/1?cluster=broken",
		"/console/set-group",
		"/console/operations", "/console/operations/00000000", "/console/join", "/console/join/kubeconfig",
		"/console/nowhere", "/console/login"} {
		b.open(path)
		if n := evaluate[int](b, `document.querySelectorAll("h1").length`); n != 1 {
			t.Errorf("%s has %d h1 headings", path, n)
		}
		b.checkAccessibility("dark", "light")
	}
}

// checkAccessibility runs all rules of axe on the open page in each color scheme. The last scheme stays selected.
func (b *browser) checkAccessibility(schemes ...string) {
	b.t.Helper()
	chromium.LoadAxe(b, b.t)
	// Without resultTypes, axe also computes a selector for every element that passes a rule.
	const script = `axe.run({resultTypes: ["violations"]}).then((r) => r.violations.flatMap((v) => v.nodes.map(
		(n) => r.url + ": " + v.id + ": " + n.html.slice(0, 200) + " " + n.failureSummary)))`
	for _, scheme := range schemes {
		b.setColorScheme(scheme)
		violations, err := chromedp.Run(b, chromedp.Evaluate[[]string](script, chromedp.EvalAwaitPromise))
		must.NoError(b.t, err)
		for _, violation := range violations {
			b.t.Errorf("%s scheme, %s", scheme, violation)
		}
	}
}
