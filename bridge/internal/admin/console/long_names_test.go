package console_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// The names have at least 63 characters. Browsers wrap at hyphens, but not at underscores or dots.
const (
	longMemberPrefix = "gke_payments_production_europe_west4_dedicated_tenant_cluster_blue_"
	longGroupName    = "payments_production_all_regions_except_the_dedicated_tenants_v2"
	longAgentName    = "fairlead-agent-payments-production-europe-west4-7d4f9c6b58-x2k9q"
	longBridgeName   = "spin-clouddriver-rw-payments-production-europe-west4-6b58d4f9c7-q9k2x.spinnaker.internal"
	longWorkloadName = "checkoutpaymentsauthorizationandsettlementgatewayeuropewest4blue"
	longVersion      = "v0.60.0-dev.20270101212733-g183abd1e3614+examplecorp.fips.20270102"
)

// newLongNamesFixture returns a fleet in which every page has long names and versions to show.
func newLongNamesFixture(t *testing.T) *fakeFleet {
	t.Helper()
	d := storetest.Migrated(t)
	c := bridgetest.NewConfig(t, d.DSN)
	c.Name = longBridgeName
	f := &fakeFleet{fixture: &fixture{t: t, db: d, Bridge: bridgetest.RunVersion(t, c, longVersion)},
		group: longGroupName}
	f.WaitForReady()
	f.ConnectFakePlugin()

	members := []string{longMemberPrefix + "1", longMemberPrefix + "2", longMemberPrefix + "3"}
	hello := bridgetest.NewHello(longAgentName, members...)
	hello.Agent.Version = longVersion
	f.ConnectAgent(hello).HandleOperations(f.clusters.Handle)
	f.connectAgent(longAgentName+"2", strings.Replace(longVersion, "0.6", "0.3", 1),
		map[string]string{longAccountName: "Unauthorized"}, longAccountName)
	f.addDisconnectedAccount("old_"+longMemberPrefix, time.Hour)
	f.saveGroup(fmt.Sprintf(`{"name":%q,"accounts":[%q],"waves":[{"size":1,"soak":"0s"}]}`,
		longGroupName, longMemberPrefix+"*"))

	manifest := func(version string) string {
		return strings.ReplaceAll(checkoutDeployment(version, 2, "1Gi"), "checkout", longWorkloadName)
	}
	f.mustDeploy("first", manifest("1"))
	f.mustDeploy("second", manifest(longVersion))
	f.clusters.Apply(t, members[1], manifest("edited"))
	must.NoError(t, d.Open(t).CreateRollout(t.Context(), store.Rollout{ID: "running", Group: longGroupName,
		Verb: "deploy", Target: "shop/ConfigMap " + longWorkloadName, Owner: "other", Bridge: longBridgeName,
		State: "running", StartedWaveCount: 1, EncryptedCommand: []byte{},
		Plan: fmt.Sprintf(`{"rollout":{"started":1,"outcome":"running","members":[
 {"name":%q,"wave":1,"phase":"failed","changed":true,"reason":"container web is in CrashLoopBackOff"},
 {"name":%q,"wave":2,"phase":"pending"}]}}`, members[0], members[1])}))
	d.Exec(t, `UPDATE fairlead_group_change SET seen = seen + 3600000 WHERE id = 'running'`)

	d.SeedCache(t, members[0], crashingWorkload(longWorkloadName)...)
	f.mustCall("FreezeAccounts", fmt.Sprintf(`{"patterns":[%q],"reason":"Black Friday","until":%q}`,
		"old_"+longMemberPrefix, time.Now().Add(time.Hour).Format(time.RFC3339)))
	f.createToken("account-manager", longMemberPrefix+"*")
	f.awaitPage(f.logIn(f.adminToken()), "/console/applications", longWorkloadName)
	return f
}

// layoutFaultsExpr lists the text that extends beyond its box, the text that is cut off and has no tooltip, and the
// short words that are split across lines because their column is too narrow.
const layoutFaultsExpr = `(() => {
	const faults = new Set(), texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
	const range = document.createRange();
	while (texts.nextNode()) {
		const text = texts.currentNode, parent = text.parentElement;
		if (parent.closest(".hide, pre, textarea, select") || !parent.checkVisibility()) continue;
		range.selectNodeContents(text);
		const right = range.getBoundingClientRect().right;
		for (let box = parent; box && getComputedStyle(box).overflowX === "visible"; box = box.parentElement) {
			const spills = box.clientWidth > 0 && right > box.getBoundingClientRect().right + 1;
			if (spills) faults.add("spills: " + text.data);
		}
		for (const word of text.data.matchAll(/(?<!\S)\w{2,14}(?!\S)/g)) {
			range.setStart(text, word.index);
			range.setEnd(text, word.index + word[0].length);
			const boxes = [...range.getClientRects()];
			if (boxes.length > 1 && boxes.at(-1).top >= boxes[0].bottom - 2) faults.add("split: " + word[0]);
		}
	}
	for (const cell of document.querySelectorAll(":is(th, td):not([title])")) {
		const isCut = getComputedStyle(cell).textOverflow === "ellipsis" && cell.scrollWidth > cell.clientWidth;
		if (isCut) faults.add("cut off: " + cell.innerText);
	}
	return [...faults];
})()`

func TestPages_FitLongNamesAndVersions(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newLongNamesFixture(t)
	visited := crawl(t, f.logIn(f.adminToken()), "operator")
	addresses := []string{"/console/accounts/" + longMemberPrefix + "1", "/console/rollouts/second",
		"/console/rollouts/running?cluster=" + longMemberPrefix + "1"}
	for _, route := range slices.Sorted(maps.Keys(visited)) {
		if !strings.HasSuffix(route, "/join/arrival") { // It is a part of another page, and has no heading.
			addresses = append(addresses, visited[route][0])
		}
	}

	b := f.startBrowser(f.adminToken())
	for _, address := range addresses {
		b.open(address)
		for _, width := range []int64{390, 800, 1280} {
			b.do(chromedp.EmulateViewport(width, 900))
			for _, fault := range evaluate[[]string](b, overflowExpr+".concat("+layoutFaultsExpr+")") {
				t.Errorf("%s at %d px: %q", address, width, fault)
			}
			if *screenshotDir != "" {
				name := regexp.MustCompile(`\W+|\w{20,}`).ReplaceAllString(address[len("/console"):], "-")
				file := filepath.Join(*screenshotDir, fmt.Sprintf("long%s-%d.png", name, width))
				b.screenshot(file, width, 0, "light", 1)
			}
		}
	}
}

func TestFilters_FitLongestGroupName(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newShopsFixture(t)
	name := strings.Repeat("g", 253)
	f.mustCall("SetGroup", fmt.Sprintf(`{"definition":%q}`, `{"name":"`+name+`","accounts":["none-*"]}`))

	b := f.startBrowser(f.adminToken())
	b.open("/console/rollouts")
	if !evaluate[bool](b, `[...document.querySelectorAll("option")].some((o) => o.text.length === 253)`) {
		t.Fatal("no filter offers the group")
	}
	for _, width := range []int64{390, 800, 1280} {
		b.do(chromedp.EmulateViewport(width, 900))
		for _, fault := range evaluate[[]string](b, overflowExpr) {
			t.Errorf("at %d px: %q", width, fault)
		}
	}
}
