package console_test

import (
	"os"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/testenv"
)

func TestPages_PassAccessibilityChecks(t *testing.T) {
	rules, err := os.ReadFile(testenv.Axe(t))
	if err != nil {
		t.Fatal(err)
	}
	f := newFixture(t)
	f.connectAgent("agent", "v0.1.0", map[string]string{"prod": "Unauthorized"}, "prod")
	f.addDisconnectedAccount("edge-harbour", time.Hour)
	f.db.SeedCache(t, "edge-harbour", storefrontManifests(5, 3)...)
	f.addOperations()
	f.addGroup()
	b := f.startBrowser(f.adminToken())
	for _, scheme := range []string{"light", "dark"} {
		b.setColorScheme(scheme)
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
			b.do(chromedp.Evaluate[chromedp.Void](string(rules) + "; void 0"))
			violations, err := chromedp.Run(b, chromedp.Evaluate[[]string](`axe.run().then((r) => r.violations.flatMap(
				(v) => v.nodes.map((n) => v.id + ": " + n.html.slice(0, 200) + " " + n.failureSummary)))`, chromedp.EvalAwaitPromise))
			if err != nil {
				t.Fatal(err)
			}
			for _, rule := range violations {
				t.Errorf("%s, %s: %s", path, scheme, rule)
			}
		}
	}
}
