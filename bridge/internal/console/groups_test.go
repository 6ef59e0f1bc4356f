package console_test

import (
	"net/http"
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

func TestGroupPage_ShowsLastRollout(t *testing.T) {
	f := newFixture(t)
	f.connectAgent("agent", "v0.1.0", nil, "prod", "broken", "late")
	f.WaitFor("the accounts are known", func() bool {
		_, body := f.Post("/fairlead.admin.v1.AdminService/ListAccounts", "{}")
		return strings.Contains(body, "late") && strings.Contains(body, "prod") && strings.Contains(body, "broken")
	})
	f.addGroup()
	operator, viewer := f.logIn(f.adminToken()), f.logIn(f.createToken("viewer", ""))
	if _, text := viewer.get("/console/groups"); !strings.Contains(text, "everywhere") ||
		!strings.Contains(text, "Apply shop/ConfigMap settings") || !strings.Contains(text, "Partial") {
		t.Error(text)
	}
	_, text := viewer.get("/console/groups/everywhere")
	for _, want := range []string{`title="prod: Applied"`, `title="broken: Failed"`,
		`title="late: Not in the last rollout"`, ">ada<", `href="/console/rollouts/1"`} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is not in\n%s", want, text)
		}
	}
	if strings.Contains(text, "Check for drift") || strings.Contains(text, "<script>document") {
		t.Errorf("a viewer sees\n%s", text)
	}
	if code, _ := operator.get("/console/groups/nowhere"); code != http.StatusNotFound {
		t.Error(code)
	}
}
