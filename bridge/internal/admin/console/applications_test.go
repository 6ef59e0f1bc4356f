package console_test

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/workloads"
)

func storefront(version string, pods int) workloads.Deployment {
	return workloads.Deployment{Name: "storefront", Images: []string{"registry.example.com/shop/storefront:" + version},
		PreviousImages: []string{"registry.example.com/shop/storefront:1.8.0"}, Pods: pods, Age: 5 * time.Minute}
}

// storefrontManifests returns a Deployment with its current and previous ReplicaSets, its pods and a Service.
func storefrontManifests(pods, ready int) []string {
	d := storefront("2.4.1", pods)
	d.Pending = pods - ready
	return d.Manifests()
}

// awaitIndex waits until the bridge has indexed n accounts. The timeout applies to each step of the index's progress,
// because the time for a whole fleet depends on the machine's load.
func (f *fixture) awaitIndex(t *testing.T, n int) {
	t.Helper()
	for indexed := f.countIndexedAccounts(t); indexed != n; {
		previous := indexed
		what := fmt.Sprintf("the index has more than %d of %d accounts", previous, n)
		must.Eventually(t, time.Minute, what, func() bool {
			indexed = f.countIndexedAccounts(t)
			return indexed > previous
		})
	}
}

func (f *fixture) countIndexedAccounts(t *testing.T) int {
	t.Helper()
	_, body := f.Post("/fairlead.admin.v1.AdminService/ListApplicationHealth", "{}")
	var response struct{ Status struct{ IndexedAccounts int } }
	must.NoError(t, json.Unmarshal([]byte(body), &response))
	return response.Status.IndexedAccounts
}

func TestInventoryPages(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.connectAgent("agent", "v1.1.0", nil, "prod-eu", "prod-us", "canary")
	f.addDisconnectedAccount("edge-harbour", time.Hour)
	canary := storefront("2.5.0", 4)
	canary.Crashing, canary.Pending = 1, 1
	canary.PreviousImages, canary.PreviousPods = storefront("2.4.1", 0).Images, 3
	f.db.SeedCache(t, "canary", canary.Manifests()...)
	f.db.SeedCache(t, "prod-eu", storefront("2.4.1", 12).Manifests()...)
	f.db.SeedCache(t, "prod-us", storefront("2.4.1", 3).Manifests()...)
	f.db.SeedCache(t, "edge-harbour", storefront("2.4.1", 2).Manifests()...)
	f.db.SeedCache(t, "polled", storefront("1.9.0", 2).Manifests()...)
	f.db.SeedCache(t, "polled", workloads.Deployment{Name: "billing", Namespace: "finance", Pods: 1,
		Images: []string{"billing:" + maliciousHTML}}.Manifests()...)
	f.awaitIndex(t, 5)
	podPath := "/console/resources/canary/shop/pod/" + canary.PodName(2)
	b := f.startBrowser(f.createToken("viewer", ""))
	step := func(name string, run func(t *testing.T)) {
		t.Run(name, func(t *testing.T) {
			b.t = t
			run(t)
		})
	}

	step("the list shows health", func(*testing.T) {
		b.open("/console/applications")
		b.awaitText("main", "2 applications, 1 unhealthy", "1 failed, 1 stale, 3 healthy", "billing Healthy")
		b.awaitText("tbody tr", "storefront Failed canary:", "CrashLoopBackOff")
		b.saveScreenshots("applications")
		b.open("/console/applications?account=prod-eu")
		b.awaitText("main", "1 application in prod-eu", "storefront Healthy")
		b.open("/console/applications?health=unhealthy")
		b.awaitText("main", "1 application, 1 unhealthy")
	})
	step("an application shows outliers first", func(t *testing.T) {
		b.open("/console/applications/storefront")
		b.awaitText("#summary", "2.4.1 in 3 clusters, 2.4.1 → 2.5.0 in 1, 1.9.0 in 1")
		const want = "failed 2.4.1 → 2.5.0,stale 2.4.1,healthy 1.9.0,healthy 2.4.1"
		if got := evaluate[string](b, `[...document.querySelectorAll(".version")].map((v) => v.dataset.key).join()`); got != want {
			t.Errorf("got the groups %q, want %q", got, want)
		}
		b.awaitText("[data-key=edge-harbour]", "Last updated ", "Stale", "account is disconnected; last known state: healthy",
			"1 previous server group", "Service storefront in shop, LoadBalancer")
		b.awaitText("[data-key=polled]", "polled by Clouddriver", "Healthy 2 of 2 ready")
		for account, want := range map[string]string{"canary": "bad,fair,good,good,good,good,good",
			"edge-harbour": "none,none"} {
			if got := evaluate[string](b, fmt.Sprintf(
				`[...document.querySelectorAll("[data-key=%s] .pod-cells a")].map((a) => a.className).sort().join()`,
				account)); got != want {
				t.Errorf("the pods in %s are %s, want %s", account, got, want)
			}
		}
		b.saveScreenshots("application")
	})
	step("a pod and its owners can be opened", func(*testing.T) {
		b.open("/console/applications/storefront?account=canary")
		clickLive(b, chromedp.CSS(".pod-cells .bad"))
		b.do(chromedp.WaitVisible(chromedp.ID("containers")))
		b.awaitText("main", canary.PodName(2), "Failed Pod in canary", "Waiting (CrashLoopBackOff)",
			"Previous run: Exited with code 137 (OOMKilled) 7", "node-7")
		b.saveScreenshots("pod")
		clickLive(b, chromedp.CSS(`.facts a[href*="/replicaSet/"]`))
		b.do(chromedp.WaitVisible(chromedp.ID("dependents")))
		b.awaitText("#dependents", "Managed resources 4")
		b.open("/console/resources/canary/shop/deployment/storefront")
		b.awaitText("#dependents", "Managed resources 9")
		b.saveScreenshots("workload")
	})
	step("search finds each type", func(t *testing.T) {
		b.do(chromedp.EmulateViewport(1360, 900)) // Narrow screens hide some columns.
		b.open("/console/search")
		b.do(chromedp.SendKeys(chromedp.ID("q"), "front:1.9"))
		b.awaitText("#image-results", "storefront:1.9.0 1 1 2")
		b.open("/console/search?q=shop")
		b.awaitText("#namespace-results", "shop 5 5 26")
		b.awaitText("#pod-results", "Pods 10 of 26", "Show more pods")
		b.saveScreenshots("search")
		b.open("/console/search?q=nothing")
		b.awaitText("main", "Nothing matches “nothing” in 5 accounts.")
		b.open("/console/search?q=billing")
		if !evaluate[bool](b, `document.body.innerText.includes("billing:<img") && !document.querySelector("img")`) {
			t.Error("an image name is not shown as text")
		}
	})
	step("the pages are accessible", func(*testing.T) {
		for _, path := range []string{"/console/applications/storefront", "/console/search?q=shop", podPath} {
			b.open(path)
			b.checkAccessibility("light")
		}
	})
	step("each role sees its accounts", func(t *testing.T) {
		operator, manager := f.logIn(f.adminToken()), f.logIn(f.createToken("account-manager", "prod-*"))
		for _, c := range []struct {
			client       *httpClient
			path         string
			code         int
			want, hidden string
		}{
			{operator, "/console/applications", http.StatusOK, "billing", "Limited to"},
			{operator, "/console/applications/storefront", http.StatusOK, "2.4.1 in 3 clusters", "Limited to"},
			{operator, "/console/search?q=2.5.0", http.StatusOK, "canary", "Limited to"},
			{operator, podPath, http.StatusOK, "OOMKilled", "Limited to"},
			{operator, podPath + "x", http.StatusNotFound, "it may have been deleted", "OOMKilled"},
			{operator, "/console/resources/canary/shop/secret/x", http.StatusBadRequest, "use pod, deployment",
				"Details"},
			{operator, "/console/search?q=kept&type=node", http.StatusBadRequest, `value="kept"`, "Nothing matches"},
			{manager, "/console/applications", http.StatusOK, "Limited to your accounts: prod-*", "billing"},
			{manager, "/console/applications/storefront", http.StatusOK, "2.4.1 in 2 clusters", "canary"},
			{manager, "/console/applications/storefront?account=canary", http.StatusForbidden, "viewer", "2.5.0"},
			{manager, "/console/search?q=2.5.0", http.StatusOK, "in 2 accounts", "canary"},
			{manager, podPath, http.StatusForbidden, "viewer", "OOMKilled"},
			{manager, "/console/resources/prod-us/shop/deployment/storefront", http.StatusOK, "3 of 3", "canary"},
		} {
			if code, page := c.client.get(c.path); code != c.code || !strings.Contains(page, c.want) ||
				strings.Contains(page, c.hidden) {
				t.Errorf("%s: got %d, want %d with %q and without %q:\n%s", c.path, code, c.code, c.want, c.hidden, page)
			}
		}
	})
	step("1,000 clusters are grouped", func(t *testing.T) {
		// An index that saw only some of the rows would pause for up to 30 seconds before it read the others.
		tx, err := f.db.SQL.BeginTx(t.Context(), nil)
		must.NoError(t, err)
		copyCachedAccount(t, tx, "prod-us", "store", 993)
		copyCachedAccount(t, tx, "polled", "legacy", 2)
		must.NoError(t, tx.Commit())

		f.awaitIndex(t, 1000)
		b.open("/console/applications/storefront")
		b.awaitText("#summary", "2.4.1 in 996 clusters, 1.9.0 in 3, 2.4.1 → 2.5.0 in 1")
		b.awaitText("#versions", "983 more clusters")
		if !evaluate[bool](b, `document.querySelector("#versions").textContent.includes("This list omits 895 clusters")`) {
			t.Error("the page does not say that a list is truncated")
		}
		b.saveScreenshots("application-1000")
	})
}

// copyCachedAccount copies the rows of an account's applications, workloads and pods to n new accounts.
func copyCachedAccount(t *testing.T, tx *sql.Tx, account, prefix string, n int) {
	t.Helper()
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("SELECT '%s-%04d' AS name", prefix, i)
	}
	for _, kind := range []string{"deployment", "replicaSet", "pod", "applications"} {
		query := fmt.Sprintf(`INSERT INTO cats_v1_%s (id, agent, body_hash, body, last_updated)
 SELECT REPLACE(id, '%s', name), REPLACE(agent, '%[2]s', name), body_hash, body, last_updated
 FROM cats_v1_%[1]s, (%[3]s) AS names WHERE agent LIKE '%[2]s/%%'`, kind, account, strings.Join(names, " UNION ALL "))
		_, err := tx.ExecContext(t.Context(), query)
		must.NoError(t, err)
	}
}
