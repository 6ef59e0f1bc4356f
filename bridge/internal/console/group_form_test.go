package console_test

import (
	"encoding/json"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/internal/testing/must"
)

var namedInputPattern = regexp.MustCompile(`<input [^>]*?name="(\w+)" value="([^"]*)"([^>]*)>`)

// submittedValues returns what a browser sends for the inputs of a page.
func submittedValues(page string) url.Values {
	form := url.Values{}
	for _, input := range namedInputPattern.FindAllStringSubmatch(page, -1) {
		if !strings.Contains(input[0], `type="checkbox"`) || strings.Contains(input[3], "checked") {
			form.Set(input[1], html.UnescapeString(input[2]))
		}
	}
	return form
}

func TestGroupForm_KeepsEverySetting(t *testing.T) {
	const definition = `{"name":"shops","accounts":["shop-*"],"except":["shop-x"],"zones":["eu"],` +
		`"labels":{"env":"prod"},"waves":[{"accounts":["shop-1"],"soak":"5m"},"10%"],"maximumFailures":1,` +
		`"skipAbsent":true,"awaitAbsent":"1m","settle":"2m","maxConcurrent":3,"autoRollback":true,"substitute":true,` +
		`"values":{"id":9007199254740993,"text":"a, \"b\"\n"},"overrides":[{"labels":{"a":"b"},"values":{"id":1}}]}`
	f := newFixture(t)
	quoted, err := json.Marshal(definition)
	must.NoError(t, err)
	if code, body := f.Post("/fairlead.admin.v1.AdminService/SetGroup", `{"definition":`+string(quoted)+`}`); code != 200 {
		t.Fatalf("SetGroup: %d %s", code, body)
	}
	operator := f.logIn(f.adminToken())
	_, page := operator.get("/console/set-group?name=shops")
	form := submittedValues(page)
	for key := range new(groupspec.Definition).Fields() {
		if form.Get(key) == "" {
			t.Errorf("the form has no value for %s", key)
		}
	}
	form.Set("maxConcurrent", "4")
	if code, text := operator.post("/console/set-group", form); code != http.StatusOK {
		t.Fatalf("saving: %d %s", code, text)
	}
	var list struct{ Groups []struct{ Definition string } }
	_, body := f.Post("/fairlead.admin.v1.AdminService/ListGroups", "{}")
	must.NoError(t, json.Unmarshal([]byte(body), &list))
	if want := strings.Replace(definition, `"maxConcurrent":3`, `"maxConcurrent":4`, 1); list.Groups[0].Definition != want {
		t.Errorf("got  %s\nwant %s", list.Groups[0].Definition, want)
	}

	form.Set("waves", `[{"size": 1, "sok": "5m"}]`)
	if code, text := operator.post("/console/set-group", form); code != http.StatusBadRequest ||
		!strings.Contains(text, "The waves are invalid: unknown field") {
		t.Errorf("an unknown key: %d %s", code, text)
	}
}

func TestGroupForm_CreatesEditsAndDeletes(t *testing.T) {
	f := newFixture(t)
	f.connectAgent("agent", "v0.1.0", nil, "shop-eu-1", "shop-eu-2", "bank")
	f.WaitFor("the accounts are known", func() bool {
		_, body := f.Post("/fairlead.admin.v1.AdminService/ListAccounts", "{}")
		return strings.Contains(body, "shop-eu-1") && strings.Contains(body, "shop-eu-2") &&
			strings.Contains(body, "bank")
	})
	operator, viewer := f.logIn(f.adminToken()), f.logIn(f.createToken("viewer", ""))
	form := url.Values{"name": {"eu-shops"}, "accounts": {"shop-eu-*"}, "waves": {"1, 10%"}, "labels": {""}}
	if code, _ := viewer.post("/console/set-group", form); code != http.StatusForbidden {
		t.Errorf("a viewer: %d", code)
	}
	wrong := url.Values{"name": {"eu-shops"}, "accounts": {"shop-eu-*"}, "waves": {"a few"}}
	if code, text := operator.post("/console/set-group", wrong); code != http.StatusBadRequest ||
		!strings.Contains(text, "waves") || !strings.Contains(text, `value="shop-eu-*"`) ||
		strings.Contains(text, "value:1:") {
		t.Errorf("invalid waves: %d %s", code, text)
	}
	for _, field := range []string{"accounts", "except"} {
		spaced := url.Values{"name": {"eu-shops"}, "accounts": {"*"}}
		spaced.Set(field, "shop-eu-1 shop-eu-2")
		if code, text := operator.post("/console/set-group", spaced); code != http.StatusBadRequest ||
			!strings.Contains(text, "with commas") {
			t.Errorf("%s separated by spaces: %d %s", field, code, text)
		}
	}
	code, text := operator.post("/console/set-group", form)
	if code != http.StatusOK || !strings.Contains(text, "shop-eu-2") || strings.Contains(text, "bank") {
		t.Errorf("the group: %d %s", code, text)
	}
	if _, text := operator.get("/console/set-group?name=eu-shops"); !strings.Contains(text, `value="shop-eu-*"`) ||
		!strings.Contains(text, "Edit group eu-shops") {
		t.Errorf("the form of the group: %s", text)
	}
	form.Set("except", "shop-eu-2")
	form.Set("there", "1")
	if code, text := operator.post("/console/set-group", form); code != http.StatusOK ||
		strings.Contains(text, `data-key="shop-eu-2"`) {
		t.Errorf("after a change: %s", text)
	}
	if code, text := operator.post("/console/groups/eu-shops/delete", nil); code != http.StatusOK ||
		strings.Contains(text, "eu-shops") {
		t.Errorf("after it was deleted: %d %s", code, text)
	}
}

func TestCreateGroup_RejectsExistingName(t *testing.T) {
	f := newFixture(t)
	f.addGroup()
	operator := f.logIn(f.adminToken())
	code, text := operator.post("/console/set-group", url.Values{"name": {"everywhere"}, "accounts": {"shop-1"}})
	if code != http.StatusConflict || !strings.Contains(text, "already exists") ||
		!strings.Contains(text, `value="shop-1"`) {
		t.Errorf("want a conflict and the submitted form, got %d %s", code, text)
	}
	if _, text := operator.get("/console/set-group?name=everywhere"); !strings.Contains(text, `value="*"`) {
		t.Errorf("the existing group was changed: %s", text)
	}
}
