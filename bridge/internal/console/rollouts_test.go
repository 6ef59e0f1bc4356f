package console_test

import (
	"strings"
	"testing"
)

func TestGroupPage_ShowsProgressingAndSkippedMembers(t *testing.T) {
	f := newFixture(t)
	f.connectAgent("agent", "v0.1.0", nil, "prod", "late")
	f.WaitFor("the accounts are known", func() bool {
		_, body := f.Post("/fairlead.admin.v1.AdminService/ListAccounts", "{}")
		return strings.Contains(body, "late") && strings.Contains(body, "prod")
	})
	f.addGroup()
	f.db.Exec(t, `UPDATE fairlead_group_change SET state = 'running', plan = ?`, `{"rollout":{"members":[
 {"name":"prod","wave":1,"phase":"progressing","reason":"0 of 1 replicas are available"},
 {"name":"late","phase":"skipped","reason":"disconnected"}]}}`)
	_, text := f.logIn(f.adminToken()).get("/console/groups/everywhere")
	if !strings.Contains(text, "prod: Progressing") || !strings.Contains(text, "late: Skipped") {
		t.Errorf("want a progressing and a skipped member in\n%s", text)
	}
}
