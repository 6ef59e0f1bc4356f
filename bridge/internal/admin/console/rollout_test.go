package console_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// follow clicks a link or a button, and waits for the page with the given heading.
func (b *browser) follow(selector, heading string) {
	b.t.Helper()
	clickLive(b, chromedp.CSS(selector))
	b.do(chromedp.WaitVisible(fmt.Sprintf(`//h1[contains(., %q)]`, heading)))
}

// This test runs the real bridge, agents and CLI with five embedded clusters.
func TestRolloutPage_ExplainsAndRollsBackCrashingCanary(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	options := testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
	}
	scenario.AddFleet(&options)
	fleet := &scenario.Fleet{Env: testenv.UpForTest(t, options), CLI: testenv.Program(t, testenv.CLIProgram)}
	ctx := must.Context(t, 5*time.Minute)
	must.NoError(t, fleet.SetGroup(ctx, false))
	_, err := fleet.Deploy(ctx, scenario.GoodImage)
	must.NoError(t, err)
	before, err := fleet.AwaitGoodRelease(ctx)
	must.NoError(t, err)
	_, err = fleet.Deploy(ctx, scenario.BadImage)
	must.NoError(t, err)

	token, err := os.ReadFile(fleet.Env.Bridges[0].AdminTokenFile)
	must.NoError(t, err)
	f := &fixture{t: t, Bridge: &bridgetest.Bridge{URL: fleet.Env.Bridges[0].Admin}}
	b := f.startBrowser(strings.TrimSpace(string(token)))
	b.awaitText("#recent-rollouts", "Stopped")
	b.expectVisible("#recent-rollouts", "image 1 → crash")
	b.open("/console/groups")
	b.awaitText("tbody", "shops", "Stopped", "stopped in wave 1 of 3", "crash loop")
	b.saveScreenshots("groups")
	b.follow("tbody th a", "shops")
	b.awaitText("#history", "Stopped", "image 1 → crash", "stopped in wave 1 of 3", "crash loop", "Complete")
	b.awaitText("#members", scenario.FleetCanary+" Failed", "shop-eu-1 Not started", "Soak 2s")
	b.awaitText("#definition", "shop-*", "Automatic rollback Off", "2 overrides")
	b.saveScreenshots("group")

	b.follow("#history tbody th a", scenario.FleetApp)
	b.awaitText("#state", "Stopped")
	b.awaitText("#failures", "Failed in 1 cluster", "crash loop, last exit code 1", scenario.FleetCanary)
	b.awaitText("#wave-2", "shop-eu-1 Not started", "shop-eu-2 Not started")
	b.awaitText("#diff", "Planned changes", "5 clusters to update", scenario.GoodImage, scenario.BadImage)
	b.awaitText("#earlier", "Complete")
	clickLive(b, chromedp.CSS("#wave-1 .ro-cells a"))
	b.awaitText("#wave-1 #cluster", scenario.FleetCanary, "crash loop", "Account")
	b.checkAccessibility("dark", "light")
	b.saveScreenshots("rollout-stopped")

	b.follow(`.actions a[href$="/rollback"]`, "Roll back this rollout?")
	b.awaitText("#prediction", "would roll back 1 of 1 changed clusters", "Would be restored deployment/shop/catalog")
	b.saveScreenshots("rollout-confirm-rollback")
	if _, err := fleet.AwaitGoodRelease(ctx); err == nil {
		t.Fatal("the canary was restored before the user confirmed the rollback")
	}
	b.follow("button.danger", scenario.FleetApp)
	b.awaitText("#rollback", "back 1 of 1 changed clusters (by admin token)", scenario.FleetCanary+" Restored")
	b.awaitText("#state", "Rolled back")
	b.saveScreenshots("rollout-rolled-back")
	after, err := fleet.AwaitGoodRelease(ctx)
	must.NoError(t, err)
	must.NoError(t, scenario.CheckRolledBack(before, after))
}

// This test also produces the picture in the README.
func TestRolloutPage_FollowsAbortsAndRollsBackPipeline(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	var accounts []string
	for region, count := range map[string]int{"canary": 2, "ap": 8, "eu": 18, "us": 20} {
		for i := range count {
			accounts = append(accounts, fmt.Sprintf("shop-%s-%02d", region, i+1))
		}
	}
	const id = "7c1e9f4a52d84b06a3f7e2c95d10b8a4"
	const path = "/console/rollouts/" + id
	f := newFakeFleet(t, `"waves":[{"size":"all","soak":"0s"}]`, accounts...)
	f.mustDeploy("3b9d01c6e7f24a58", checkoutDeployment("2.3.9", 6, "512Mi"))
	f.mustDeploy("a84f52e0c19b7d36", checkoutDeployment("2.4.0", 6, "512Mi"))
	for _, account := range []string{"shop-us-07", "shop-us-12"} {
		f.clusters.Apply(t, account, checkoutDeployment("2.4.0", 3, "512Mi"))
	}
	f.setGroup(`"waves":[{"accounts":["shop-canary-*"],"soak":"1s"},{"accounts":["shop-ap-*"]},
		{"accounts":["shop-eu-*"],"maxConcurrent":4,"soak":"5m"}]`)
	f.clusters.SetReady(func(account string) bool { return account < "shop-eu-11" })
	result := f.deploy(id, checkoutDeployment("2.4.1", 6, "768Mi"))

	b := f.startBrowser(f.adminToken())
	b.open(path)
	b.awaitText("#wave-3", "10 healthy, 4 progressing, 4 pending", "4 at a time", "Progressing in 4 clusters")
	b.awaitText("main", "Running", "by release@example.com in application checkout", "24 of 48 clusters changed",
		"Wave 3 of 4", "No rejection in 48 of 48 clusters")
	b.awaitText("#diff", "46 clusters", "checkout:2.4.0", "checkout:2.4.1", "(shop-us-07, shop-us-12) also have")
	if got, want := evaluate[string](b, `document.querySelector(".actions a").href`),
		"https://spinnaker.example.com/#/executions/"+executionOf(id); got != want {
		t.Errorf("the link to Deck is %s, want %s", got, want)
	}
	if *screenshotDir != "" {
		b.screenshot(filepath.Join(*screenshotDir, "rollout.png"), 1440, 1085, "light", 1.5)
	}
	b.saveScreenshots("rollout-running")

	// The soak begins while the user has selected a cluster and focused another one.
	b.do(chromedp.Evaluate[chromedp.Void](`document.querySelector("#wave-4 .ro-cells a").focus()`),
		chromedp.KeyEvent(kb.Enter))
	b.awaitText("#cluster", "shop-us-01", "has not changed the cluster")
	b.do(chromedp.KeyEvent(kb.ArrowRight))
	f.clusters.SetReady(nil)
	b.awaitText("#wave-3", "18 soaking", "of 5m left")
	b.awaitText("#cluster", "shop-us-01")
	if !evaluate[bool](b, `document.activeElement.title.startsWith("shop-us-02")`) {
		t.Error("a refresh moved the focus")
	}
	b.checkAccessibility("dark", "light")
	b.saveScreenshots("rollout-soaking")

	viewer := f.logIn(f.createToken("viewer", ""))
	// The first manager lacks the members, and the second manager lacks the group's name.
	for _, user := range []*httpClient{viewer, f.logIn(f.createToken("account-manager", "shops")),
		f.logIn(f.createToken("account-manager", "shop-*"))} {
		user.expectPage("GET", path, http.StatusOK, "shop-eu-01", "!/abort", "!/rollback")
		user.expectPage("GET", "/console/groups/shops", http.StatusOK, "Definition", "!/shops/sync", "!/shops/edit")
		for _, method := range []string{"GET", "POST"} {
			user.expectPage(method, path+"/abort", http.StatusForbidden, "requires the operator role")
			user.expectPage(method, path+"/rollback", http.StatusForbidden, "requires the operator role")
		}
	}
	managerToken := f.createToken("account-manager", "shop*")
	manager := f.logIn(managerToken)
	manager.expectPage("GET", "/console/groups/shops", http.StatusOK, "/shops/drift", "/shops/sync", "/shops/edit",
		"/shops/delete")
	manager.expectPage("GET", path, http.StatusOK, "/abort", "!/rollback")
	manager.expectPage("GET", path+"/rollback", http.StatusOK, "it is still running", "!<form")
	manager.expectPage("POST", path+"/rollback", http.StatusConflict, "it is still running")
	manager.expectPage("POST", path+"/abort effect=rollback-follows", http.StatusConflict, "nothing was aborted")

	b.follow(`.actions a[href$="/abort"]`, "Abort this rollout?")
	b.awaitText("main", "changed 28 of 48 clusters", "The changed clusters keep the change.")
	b.saveScreenshots("rollout-confirm-abort")
	b.follow("button.danger", "checkout")
	if message := <-result; !strings.Contains(message, "aborted by") {
		t.Errorf("the pipeline got %q, want the abort", message)
	}
	b.awaitText("#reason", "stopped in wave 3 of 4", "aborted by admin token")
	if !evaluate[bool](b, `!!document.querySelector("#wave-3 > header .ro-warn")`) {
		t.Error("a wave whose soak was aborted has no warning symbol")
	}
	manager.expectPage("GET", path+"/abort", http.StatusOK, "Nothing to abort", "!<form")

	// One cluster has a newer change, and another one stays unready, so the rollback outlasts its request.
	f.clusters.Apply(t, "shop-ap-03", checkoutDeployment("2.5.0", 6, "768Mi"))
	f.clusters.SetReady(func(account string) bool { return account != "shop-eu-01" })
	manager.expectPage("GET", path+"/rollback", http.StatusOK, "27 of 28 changed clusters would be restored",
		"Would be skipped", "shop-ap-03", "Roll back anyway")
	manager.expectPage("POST", path+"/rollback partial=1", http.StatusOK, "Rolling back", "Abort rollback")
	b.awaitText("#rollback", "26 of 28 changed clusters restored", "shop-eu-01 Restoring")
	viewer.expectPage("GET", path, http.StatusOK, "rolling back", "!Abort rollback")
	f.clusters.SetReady(nil)
	b.awaitText("#rollback", "incomplete: 27 of 28", "Skipped deployment/shop/checkout in 1 cluster",
		"Restored deployment/shop/checkout in 27 clusters", "never overwrites a newer change")
	b.awaitText(".actions", "Retry rollback")
	b.saveScreenshots("rollout-rollback-incomplete")
	b.open("/console/rollouts")
	b.awaitText("tbody", "Rollback incomplete", "28 of 48", "Complete")
	b.saveScreenshots("rollouts")

	// The console only starts a rollback. The CLI waits, so its entry has the result.
	viewer.expectPage("GET", "/console/audit?type=group.rollback", http.StatusOK, "Start rollback of", ">Started<",
		`href="`+path+`"`)
	f.callAdmin("RollBackRollout", map[string]any{"group": "shops", "allowPartial": true})
	viewer.expectPage("GET", "/console/audit?type=group.rollback&failed=1", http.StatusOK, "Roll back rollout of",
		"rollback incomplete: 27 of 28")
	f.expectWaitingRollback(manager, path)
}

// expectWaitingRollback retries a rollback while its last cluster is frozen, and then aborts the wait.
func (f *fixture) expectWaitingRollback(user *httpClient, path string) {
	f.callAdmin("FreezeAccounts", map[string]any{"patterns": []string{"shop-ap-03"}, "reason": "sale",
		"until": time.Now().Add(time.Hour)})
	f.callAdmin("RollBackRollout", map[string]any{"group": "shops"})
	user.expectPage("GET", path, http.StatusOK, "Rollback waiting", "will be restored automatically",
		"Abort rollback")
	user.expectPage("POST", path+"/abort effect=rollback-stopped", http.StatusOK, "Rollback incomplete",
		"!Abort rollback")
}

// fakeLargeRollout returns a rollout of 1,000 clusters whose third wave is in progress.
func fakeLargeRollout() rollout.State {
	state := rollout.State{Outcome: rollout.Running, StartedWaveCount: 3}
	for i := range 1000 {
		m := rollout.Member{Name: fmt.Sprintf("edge-%04d", i), Phase: rollout.Healthy, Changed: true,
			Wave: 1 + slices.IndexFunc([]int{2, 100, 600, 1000}, func(end int) bool { return i < end })}
		switch {
		case i == 999:
			m.Wave, m.Phase, m.Changed, m.Reason = 0, rollout.Skipped, false, maliciousHTML
		case i >= 480:
			m.Phase, m.Changed = rollout.Pending, false
		case i >= 440:
			m.Phase, m.Reason = rollout.Progressing, "1 of 3 replicas are available"
		case i > 100 && i%29 == 0:
			m.Phase, m.Summary = rollout.Failed, "container app: CrashLoopBackOff"
			m.Reason = fmt.Sprintf("pod checkout-%d: %s", i, m.Summary)
		}
		state.Members = append(state.Members, m)
	}
	return state
}

func TestRolloutPage_StaysUsableWithThousandClusters(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	f.addGroup()
	state := fakeLargeRollout()
	f.recordFakeRollout("large", "everywhere", state)
	b := f.startBrowser(f.createToken("viewer", ""))
	b.open("/console/rollouts/large")
	b.awaitText("#failures", "Failed in 12 clusters container app: CrashLoopBackOff edge-0116", "and 7 more",
		"<img src=x onerror=")
	b.awaitText("#wave-1", "edge-0000 Healthy")
	if n := evaluate[int](b, `document.querySelectorAll("[id^=wave] .ro-cells a").length`); n != 999 {
		t.Errorf("the waves have %d cells, want 999", n)
	}
	if n := evaluate[int](b, `document.querySelectorAll("main a:not([tabindex='-1'])").length`); n > 30 {
		t.Errorf("the page has %d tab stops", n)
	}
	if n := evaluate[int](b, `new Set([...document.querySelectorAll("#wave-3 .ro-cells a")].map(
		(a) => getComputedStyle(a, "::before").clipPath)).size`); n != 4 {
		t.Errorf("four states have %d different symbols", n)
	}
	b.saveScreenshots("rollout-1000")

	// The tab stop of a wave is its first failure.
	b.do(chromedp.Evaluate[chromedp.Void](`document.querySelector("#wave-2 .ro-cells a").focus()`),
		chromedp.KeyEvent(kb.End), chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.ArrowDown),
		chromedp.KeyEvent(kb.ArrowUp), chromedp.KeyEvent(kb.Enter))
	b.awaitText("#cluster", "edge-0116", "pod checkout-116: container app")
	b.do(chromedp.Evaluate[chromedp.Void](`document.querySelector("#preflight details").open = true`))
	state.SetReason(rollout.Problemf(reasoncode.Paused, "Orca stopped polling the task"))
	f.recordFakeRollout("large", "everywhere", state)
	b.awaitText("#state", "Paused")
	b.awaitText("#reason", "Orca stopped polling the task")
	if !evaluate[bool](b, `document.activeElement.title === "edge-0116: Failed" &&
		document.querySelector("#preflight details").open`) {
		t.Error("a new message moved the focus or closed the list")
	}
	b.do(chromedp.KeyEvent(kb.Escape))
	b.waitFor(`!document.getElementById("cluster")`)

	clickLive(b, chromedp.CSS("#failures .ro-names > a"))
	b.awaitText("#failures", "edge-0435")
	b.do(chromedp.SendKeys(chromedp.CSS("#progress input"), "0777"))
	b.awaitText("#matches", "edge-0777 Pending")
	b.do(chromedp.EmulateViewport(390, 800))
	if evaluate[bool](b, `document.documentElement.scrollWidth > innerWidth || !!document.querySelector("main img")`) {
		t.Error("the page is wider than a phone, or shows a cluster's message as HTML")
	}
}

func TestRolloutsPage_FiltersPagesAndExplainsErrors(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addGroup()
	// All of these rollouts start in the same millisecond, so only their IDs order them.
	for i := range 26 {
		f.db.Exec(t, `INSERT INTO fairlead_group_change (id, grp, verb, target, user, execution, bridge, owner, state,
 waves, plan, command, version, began, seen, redacted_by) SELECT ?, 'removed', verb, target, user, execution, bridge,
 owner, 'complete', waves, plan, command, version, began - 1, seen, redacted_by FROM fairlead_group_change
 WHERE id = '1'`, fmt.Sprintf("r%02d", i))
	}
	f.recordFakeRollout("rejected", "everywhere", rollout.State{Outcome: rollout.Rejected, Members: []rollout.Member{
		{Name: "prod", Phase: rollout.Failed, Problem: rollout.Problem{Reason: "exceeded quota"}},
	}})
	operator := f.logIn(f.adminToken())
	const list = "/console/rollouts"
	operator.expectPage("GET", list, http.StatusOK, `"rejected"`, `"r25"`, `"r03"`, `!"r02"`, "?before=r03", "!Newest")
	operator.expectPage("GET", list+"?before=r03", http.StatusOK, `!"r03"`, `"r02"`, `"r00"`, "!Older", "Newest")
	operator.expectPage("GET", list+"?state=complete", http.StatusOK, "?before=r01&amp;state=complete", `!"rejected"`)
	operator.expectPage("GET", list+"?group=everywhere", http.StatusOK, `"rejected"`, `!"r25"`)
	operator.expectPage("GET", list+"?group=everywhere&state=running", http.StatusOK, "No matching rollouts")
	operator.expectPage("GET", list+"?state=green", http.StatusBadRequest, "must be one of running, complete")
	operator.expectPage("GET", "/console/operations?account=%ff", http.StatusBadRequest, "not valid UTF-8")
	operator.expectPage("GET", list+"?group=nowhere", http.StatusNotFound, "no such group")
	for _, path := range []string{"/gone", "/gone/abort", "/gone/rollback", "?before=gone", "/%ff"} {
		operator.expectPage("GET", list+path, http.StatusNotFound, "rollouts expire after 7 days")
	}
	operator.expectPage("GET", list+"/r00", http.StatusOK, "Deleted group", "!/rollback")
	operator.expectPage("POST", list+"/r00/rollback", http.StatusBadRequest, "was deleted")
	operator.expectPage("GET", list+"/rejected", http.StatusOK, "Rejected", "exceeded quota", "No wave was started",
		"!/rollback", "!ro-ok")
	operator.expectPage("GET", list+"/1?cluster=other", http.StatusOK, "is not a member of this rollout")
	operator.expectPage("GET", list+"/1/rollback", http.StatusOK, "Cannot roll back", "expired or was never stored")
}
