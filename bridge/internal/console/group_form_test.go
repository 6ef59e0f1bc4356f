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
