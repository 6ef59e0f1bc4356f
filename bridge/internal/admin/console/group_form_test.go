package console_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// expectDefinition checks the stored definition of a group. It is empty if the group does not exist.
func (f *fixture) expectDefinition(name, want string) {
	f.t.Helper()
	got := f.db.QueryStrings(f.t, `SELECT definition FROM fairlead_group WHERE name = '`+name+`'`)
	if strings.Join(got, "") != want {
		f.t.Errorf("group %s:\ngot  %s\nwant %s", name, got, want)
	}
}

func TestGroupForm(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	db := storetest.Migrated(t)
	cfg := bridgetest.NewConfig(t, db.DSN)
	cfg.Accounts.Groups = []groupspec.Spec{{Name: "configured", Accounts: []string{"bank"},
		MaxConcurrent: 7}}
	f := &fixture{t: t, db: db, Bridge: bridgetest.Run(t, cfg)}
	f.WaitForReady()
	f.connectAgent("agent", "v1.1.0", nil, "shop-eu-1", "shop-eu-2", "shop-eu-3", "shop-us-1", "bank")
	b := f.startBrowser(f.createToken("operator", ""))
	for _, step := range []func(*fixture, *browser){
		createGroupAfterPreview, editGroupWithConflict, editGroupWithEverySetting, rejectInvalidGroups, checkGroupRoles,
		warnAboutEmptyWaves,
	} {
		step(f, b)
	}
}

func createGroupAfterPreview(f *fixture, b *browser) {
	b.open("/console/set-group")
	b.fillIn("name", "shops", "accounts", "shop-eu-*, shp-us-1")
	b.clickAndLoad("#show-preview")
	b.expectVisible(".preview", "3 accounts in 2 waves", "Wave 1 1 account, soak 1m shop-eu-1",
		`"shp-us-1" matches no account`)
	b.inspect("group-create")

	// A definition that was not previewed is not saved.
	b.fillIn("accounts", "shop-eu-*")
	b.clickAndLoad("#save")
	b.expectVisible("main", "Nothing was saved", "!matches no account")
	f.expectDefinition("shops", "")

	// Someone else creates the group between the preview and the confirmation.
	const theirs = `{"name":"shops","accounts":["bank"]}`
	f.saveGroup(theirs)
	b.clickAndLoad("#save")
	b.expectVisible("main", `"shops" already exists`, "Open shops")
	f.expectDefinition("shops", theirs)

	b.fillIn("name", "eu-shops")
	b.clickAndLoad("#show-preview")
	b.clickAndLoad("#save")
	f.expectDefinition("eu-shops", `{"name":"eu-shops","accounts":["shop-eu-*"],"waves":["1","10%"]}`)
}

func editGroupWithConflict(f *fixture, b *browser) {
	b.open("/console/groups/eu-shops/edit")
	b.expectVisible(".preview", "Current members: 3 accounts", "!Save")
	b.fillIn("accounts", "shop-*", "except", "shop-eu-2")
	b.clickAndLoad("#show-preview")
	b.expectVisible(".removed", "1 account removed", "shop-eu-2")
	b.expectVisible(".added", "1 account added", "shop-us-1")

	const theirs = `{"name":"eu-shops","accounts":["shop-eu-*"],"except":["shop-eu-3"],"autoRollback":true}`
	f.saveGroup(theirs)
	b.clickAndLoad("#save")
	b.expectVisible(".conflict", "admin token changed this group", "stops off on",
		"Excluded accounts Your value replaces theirs. (not set) shop-eu-3")
	b.expectVisible(".added", "2 accounts added")
	b.inspect("group-conflict")
	f.expectDefinition("eu-shops", theirs)
	b.clickAndLoad("#save")
	f.expectDefinition("eu-shops", `{"name":"eu-shops","accounts":["shop-*"],"except":["shop-eu-2"],"autoRollback":true}`)

	b.open("/console/groups/eu-shops/edit")
	b.do(chromedp.Click(chromedp.ID("autoRollback")))
	b.clickAndLoad("#show-preview")
	f.callAdmin("DeleteGroup", map[string]any{"name": "eu-shops"})
	b.clickAndLoad("#save")
	b.expectVisible("main", "The group was deleted while you were editing it")
	f.expectDefinition("eu-shops", "")
	b.clickAndLoad("#show-preview")
	b.clickAndLoad("#save")
	f.expectDefinition("eu-shops", `{"name":"eu-shops","accounts":["shop-*"],"except":["shop-eu-2"]}`)

	b.open("/console/groups/eu-shops/delete")
	b.inspect("group-delete")
	b.clickAndLoad(".answer .danger")
	f.expectDefinition("eu-shops", "")
}

func editGroupWithEverySetting(f *fixture, b *browser) {
	// The text of the label and of the zone is ambiguous in the form.
	const definition = `{"name":"full","accounts":["shop-*"],"except":["shop-x"],"zones":["eu west"],` +
		`"labels":{"env":"a, b"},"waves":[{"accounts":["shop-1"],"soak":"5m"},"10%"],"maximumFailures":1,` +
		`"skipAbsent":true,"awaitAbsent":"1m","settle":"2m","maxConcurrent":3,"autoRollback":true,` +
		`"syncOnConnect":true,"substitute":true,` +
		`"values":{"id":9007199254740993,"text":"a, \"b\"\n"},"overrides":[{"labels":{"a":"b"},"values":{"id":1}}]}`
	// The API also accepts YAML, like the configuration file.
	f.saveGroup(strings.Replace(definition, `"settle":"2m"`, `settle: 2m`, 1))
	b.open("/console/groups/full")
	if text := evaluate[string](b, `document.body.textContent`); !strings.Contains(text, "readinessTimeout: 2m") ||
		!strings.Contains(text, "id: 9007199254740993") {
		f.t.Errorf("the page lacks the group's YAML with the keys of a file: %s", text)
	}
	b.open("/console/groups/full/edit")
	filled := evaluate[[]string](b, `[...new FormData(document.forms.group)].filter(([, v]) => v).map(([k]) => k)`)
	for key := range new(groupspec.Definition).Fields() {
		if key != "name" && !slices.Contains(filled, key) {
			f.t.Errorf("the form has no value for %s", key)
		}
	}
	b.fillIn("maxConcurrent", "4")
	b.clickAndLoad("#show-preview")
	b.inspect("group-edit")
	b.clickAndLoad("#save")
	f.expectDefinition("full", strings.Replace(definition, `"maxConcurrent":3`, `"maxConcurrent":4`, 1))

	// A form that lacks inputs, such as one from another bridge version, keeps their settings.
	var current struct{ Definition, Revision string }
	body := f.callAdmin("GetGroupDefinition", map[string]any{"name": "full"})
	must.NoError(f.t, json.Unmarshal([]byte(body), &current))
	f.logIn(f.adminToken()).previewAndConfirm("/console/groups/full/edit",
		url.Values{"base": {current.Definition}, "revision": {current.Revision}, "maxConcurrent": {"3"}})
	f.expectDefinition("full", definition)
}

func rejectInvalidGroups(f *fixture, _ *browser) {
	operator := f.logIn(f.adminToken())
	for input, want := range map[string]string{
		"waves=a few":                      `Waves: invalid value "a"`,
		`waves=[{"size": 1, "sok": "5m"}]`: `Waves: unknown field "sok"`,
		"maxConcurrent=-1":                 `Maximum concurrency: invalid value "-1"`,
		"settle=soon":                      "Readiness timeout: ",
		"overrides=foo":                    `must be a JSON list, such as [{"labels"`,
		"values=[1]":                       `must be a JSON object, such as {"replicas"`,
		"waves=[1":                         `must be a JSON list, such as [{"size"`,
		"labels=prod":                      `Labels: invalid value "prod"`,
		"except=shop-eu-1 shop-eu-2":       "with commas",
		"name=bank":                        "already used by account",
		"name=configured":                  "defined in the bridge configuration",
	} {
		operator.expectPost("/console/set-group", input+"&name=new&accounts=shop-eu-*", http.StatusBadRequest, want,
			`value="shop-eu-*"`, "!value:1:", `!id="save"`)
	}
	for _, action := range []string{"edit", "delete"} {
		operator.expectGet("/console/groups/configured/"+action, http.StatusOK, "is read-only", "accounts.groups",
			"Maximum concurrency", "!<form")
		operator.expectGet("/console/groups/nowhere/"+action, http.StatusNotFound)
	}
	operator.expectPost("/console/groups/configured/delete", "", http.StatusBadRequest, "bridge configuration")
	operator.expectPost("/console/groups/shops/edit", "accounts=*", http.StatusBadRequest, "incomplete")
}

func checkGroupRoles(f *fixture, _ *browser) {
	viewer, manager := f.logIn(f.createToken("viewer", "")), f.logIn(f.createToken("account-manager", "shop*"))
	viewer.expectGet("/console/groups", http.StatusOK, "!set-group")
	viewer.expectGet("/console/set-group", http.StatusForbidden)
	viewer.expectPost("/console/set-group", "name=shop-mine&accounts=shop-eu-*", http.StatusForbidden)
	manager.expectPost("/console/set-group", "name=shop-mine&accounts=*", http.StatusForbidden, `value="shop-mine"`)
	manager.previewAndConfirm("/console/set-group", url.Values{"name": {"shop-mine"}, "accounts": {"shop-eu-*"}})
	f.expectDefinition("shop-mine", `{"name":"shop-mine","accounts":["shop-eu-*"]}`)
	manager.expectGet("/console/groups/shop-mine/edit", http.StatusOK)

	// The manager has permission on the name of this group, but not on its member.
	var shops struct{ Revision string }
	body := f.callAdmin("GetGroupDefinition", map[string]any{"name": "shops"})
	must.NoError(f.t, json.Unmarshal([]byte(body), &shops))
	for _, user := range []*httpClient{viewer, manager} {
		for _, action := range []string{"edit", "delete", "drift", "sync"} {
			user.expectGet("/console/groups/shops/"+action, http.StatusForbidden)
		}
		user.expectPost("/console/groups/shops/edit", "base={}&accounts=shop-*&revision="+shops.Revision,
			http.StatusForbidden)
		user.expectPost("/console/groups/shops/delete", "", http.StatusForbidden)
		user.expectPost("/console/groups/shops/sync", "accounts=bank", http.StatusForbidden)
	}
	f.expectDefinition("shops", `{"name":"shops","accounts":["bank"]}`)
}

// warnAboutEmptyWaves checks the warning about a wave that is not larger than an earlier one.
func warnAboutEmptyWaves(f *fixture, _ *browser) {
	operator := f.logIn(f.adminToken())
	for waves, want := range map[string]string{
		"3,1":         "waves[1] is always empty",
		"2,50%25,2":   "waves[2] is always empty",
		"50%25,10%25": "waves[1] is always empty",
		"3,10%25,4":   "!always empty",
	} {
		operator.expectPost("/console/set-group", "name=new&accounts=shop-*&waves="+waves, http.StatusOK, want)
	}
	response := f.callAdmin("SetGroup", map[string]any{"definition": `{"name":"new","accounts":["*"],"waves":[3,1]}`})
	if !strings.Contains(response, "waves[1] is always empty") {
		f.t.Errorf("SetGroup returned no warning: %s", response)
	}
}
