package console_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// addGroup creates a group of all accounts, with a rollout that failed on one member.
func (f *fixture) addGroup() {
	f.t.Helper()
	if code, body := f.Post("/fairlead.admin.v1.AdminService/SetGroup",
		`{"definition":"{\"name\":\"everywhere\",\"accounts\":[\"*\"]}"}`); code != http.StatusOK {
		f.t.Fatal(code, body)
	}
	f.db.Exec(f.t, `INSERT INTO fairlead_group_change (id, grp, verb, target, user, execution, bridge, owner, state,
 waves, plan, command, version, began, seen, redacted_by) VALUES ('1', 'everywhere', 'apply',
 'shop/ConfigMap settings', 'ada', '', 'b', 'o', 'partial', 1, '{"waves":[["prod","broken"]]}', '', 1,
 UNIX_TIMESTAMP() * 1000, UNIX_TIMESTAMP() * 1000, 'o')`)
	f.db.Exec(f.t, `INSERT INTO fairlead_group_part VALUES ('1', 'prod', ''), ('1', 'broken', ?)`, maliciousHTML)
}

func TestGroupPage_ShowsLastRolloutAndSyncPreview(t *testing.T) {
	f := newFixture(t)
	f.connectAgent("agent", "v0.1.0", nil, "prod", "broken", "late")
	f.WaitFor("the accounts are known", func() bool {
		_, body := f.Post("/fairlead.admin.v1.AdminService/ListAccounts", "{}")
		return strings.Contains(body, "late") && strings.Contains(body, "prod") && strings.Contains(body, "broken")
	})
	f.addGroup()
	operator, viewer := f.logIn(f.adminToken()), f.logIn(f.createToken("viewer", ""))
	if _, text := viewer.get("/console/groups"); !strings.Contains(text, "everywhere") ||
		!strings.Contains(text, "apply shop/ConfigMap settings") || !strings.Contains(text, "Partial") {
		t.Error(text)
	}
	_, text := viewer.get("/console/groups/everywhere")
	for _, want := range []string{">Updated<", ">Not updated<", "&lt;script&gt;", "by ada"} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is not in\n%s", want, text)
		}
	}
	if strings.Contains(text, "Preview sync") || strings.Contains(text, "<script>document") {
		t.Errorf("a viewer sees\n%s", text)
	}
	for path, want := range map[string]string{"lacking": "All accounts are in sync",
		"sync": "All accounts are in sync"} {
		if code, text := operator.post("/console/groups/everywhere/"+path, url.Values{}); code != http.StatusOK ||
			!strings.Contains(text, want) {
			t.Errorf("%s: %d %s", path, code, text)
		}
		if code, _ := viewer.post("/console/groups/everywhere/"+path, url.Values{}); code != http.StatusForbidden {
			t.Errorf("a viewer: %d", code)
		}
	}
	if code, _ := operator.get("/console/groups/nowhere"); code != http.StatusNotFound {
		t.Error(code)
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
