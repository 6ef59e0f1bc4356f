package deck_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestBanner_ShowsAccountsOfApplication(t *testing.T) {
	t.Parallel()
	type notice = clouddriverv1.AccountsView_Notice
	noon := timestamppb.New(time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC))
	startBrowser(t).test("stale, frozen, unknown and recovered", func(b browser) {
		b.serve(accountsPath, accountsResponse(
			&notice{Account: "eu-1", StaleCode: "Disconnected", StaleSince: noon, Agent: "agent-eu"},
			&notice{Account: "shops", FrozenUntil: noon, FrozenBy: "admin.tokenFile", FreezeReason: markup},
			&notice{Account: "unrelated", StaleCode: "Paused"}))
		b.do(`application.dataSources.push({}, {data: [null, {cloudProvider: "aws", account: "ec2"}]}); showBanners()`)
		b.wantValue("requests", "")
		b.do(`const use = (account) => ({cloudProvider: "kubernetes", account});
			application.dataSources.push({data: [use("deleted"), use("eu-1"), {stages: [use("shops")]}]})`)
		b.advanceClock(time.Second)
		b.wantText("Deck's banners", "Stale data in eu-1 Agent agent-eu is disconnected (since 2026-01-02T12:00",
			"Changes are frozen in shops Until 2026-01-02T12:00", "by admin token: "+markup)
		b.wantNoText("unrelated")
		b.wantAccessible()

		b.serveRaw(accountsPath, "{accounts: {notices: 1}}")
		b.advanceClock(time.Minute)
		b.wantText("Account status unknown.", "Last checked", "Stale data")
		b.serve(accountsPath, accountsResponse(&notice{Account: "eu-1", StaleCode: "KindsPending"}))
		b.advanceClock(time.Minute)
		b.wantText("Syncing eu-1", "Deployments work.")
		b.serve(accountsPath, accountsResponse())
		b.advanceClock(time.Minute)
		b.wantElements(".fl-banner", 0)
		b.serve(accountsPath, problemResponse("Unreachable"))
		b.advanceClock(time.Minute)
		b.wantText("Account status unknown.")
	})
}

func TestLabels_MarkRowsOfAccounts(t *testing.T) {
	t.Parallel()
	startBrowser(t).test("behind, stale, member and recovered", func(b browser) {
		b.serveRaw(accountsPath, `{accounts: {notices: [{account: "eu-2", staleCode: "Paused"}], behind: [`+
			`{group: "shops", accounts: ["eu-1", "new"], resources: ["deployment web"], omittedResources: 2}]}}`)
		b.serveRaw(strings.Replace(accountsPath, "-accounts", "-members", 1),
			`{accounts: {groups: [{name: "shops", members: ["eu-1"]}]}}`)
		b.do(`application.dataSources.push({data: [{cloudProvider: "kubernetes", account: "eu-1"}]});
			render(h(overrides.get("core.insight.banners"), {app: application}), ...["eu-1", "eu-2", "eu-3"].map(
				(account) => h("div", {className: "rollup-title-cell"}, h(core.AccountTag, {account}))))`)
		b.advanceClock(time.Second)
		b.wantText("Behind the last release to shops: eu-1 new", "deployment web and 2 more",
			"Row of eu-1 Behind in shops Row of eu-2 Stale Row of eu-3")
		b.wantAccessible()
		b.serveRaw(accountsPath, "{accounts: {behindUnknown: true}}")
		b.advanceClock(time.Minute)
		b.wantText("Release status unknown.", "Row of eu-1 in shops Row of eu-2 Row of eu-3")
	})
}

func TestDetails_ReplaceStatusOnlyOfPlaceholder(t *testing.T) {
	t.Parallel()
	startBrowser(t).test("placeholder, and its late response", func(b browser) {
		b.do(`render(h("p", {className: "band-warning"}, "Unavailable"), h("p", {className: "band-active"}));
			core.ManifestReader.getManifest("disconnected.fairlead.io/v1")`)
		b.wantNoText("Unavailable")
		b.wantReadable()
		b.do(`core.ManifestReader.getManifest(new Promise((resolve) => { window.respond = resolve }));
			core.ManifestReader.getManifest("apps/v1")`)
		b.do(`respond("disconnected.fairlead.io/v1")`)
		b.wantText("Unavailable")
	})
}

func TestGroupPreview_FollowsSelectedAccount(t *testing.T) {
	t.Parallel()
	startBrowser(t).test("expression, group and other account", func(b browser) {
		b.serve(groupPath, &clouddriverv1.GetDeckViewResponse{View: &clouddriverv1.GetDeckViewResponse_Group{
			Group: &clouddriverv1.GroupView{AutoRollback: true, Problem: markup, Waves: []*adminv1.Group_Wave{
				{Accounts: []string{"canary"}, SoakMs: 60_000}, {Accounts: []string{"eu-1", "eu-2"}, MaxConcurrent: 1},
			}},
		}})
		b.do(`editedStage.account = "${parameters.account}"; showEditor()`)
		b.wantValue("requests", "")
		b.do(`document.querySelector("input").value = "unsaved"; editedStage.account = "shops"`)
		b.wantRequests(time.Minute, 1)
		b.wantText("shops is a group of 3 clusters in 2 waves. Automatic rollback is on.", "Wave 1 canary soak 1m",
			"Wave 2 eu-1 eu-2 1 at a time", markup, "Deck's form")
		b.wantAccessible()
		b.do(`editedStage.account = "eu-1"; showEditor()`)
		b.advanceClock(time.Second)
		b.wantElements(".fl-group", 0)
		b.wantValue(`document.querySelector("input").value`, "unsaved")

		// Deck removes the editor without unmounting it.
		b.serveRaw(groupPath, "503")
		b.do(`editedStage.account = "shops"`)
		b.wantRequests(time.Second, 1)
		b.do(`document.querySelector("main").remove()`)
		b.wantRequests(time.Minute, 0)
	})
}
