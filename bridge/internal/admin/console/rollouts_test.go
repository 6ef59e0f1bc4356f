package console_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestGroupPage_ShowsProgressingAndSkippedMembers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.connectAgent("agent", "v1.1.0", nil, "prod", "late")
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

func TestRolloutPage_WarnsAboutDegradedMemberAndNamesUser(t *testing.T) {
	t.Parallel()
	f := newShopsFixture(t)
	f.addShopsRollout("live", "web", "running", 0)
	const user = "subject Cg5v (op@example.com)"
	f.db.Exec(t, `UPDATE fairlead_group_change SET seen = seen + 3600000, user = ?, plan = ?`, user,
		`{"rollout":{"started":1,"outcome":"running","members":[
 {"name":"prod-01","wave":1,"phase":"progressing","reason":"crash loop","degraded":true},
 {"name":"prod-02","wave":1,"phase":"progressing","reason":"0 of 1 pods are ready"}]}}`)
	r := f.logIn(f.adminToken())
	r.expectGet("/console/rollouts/live", http.StatusOK, "prod-01: Degraded", "prod-02: Progressing", "ro-warn",
		"<b>Degraded</b>")
	for _, path := range []string{"rollouts", "rollouts/live", "groups/shops"} {
		r.expectGet("/console/"+path, http.StatusOK, ">op@example.com<", `title="`+user+`"`, "!>"+user)
	}
	r.expectGet("/console/", http.StatusOK, "No data yet", "!No cache updates in the last hour")
}

func TestRolloutPage_ShowsVerification(t *testing.T) {
	t.Parallel()
	f := newShopsFixture(t)
	f.addShopsRollout("live", "web", "running", 0)
	f.db.Exec(t, `UPDATE fairlead_group_change SET seen = seen + 3600000, plan = ?`,
		`{"rollout":{"started":1,"outcome":"running","members":[
 {"name":"prod-01","wave":1,"phase":"verifying","reasonCode":"Verifying","reason":"job smoke is running"},
 {"name":"prod-02","wave":1,"phase":"healthy","reasonCode":"Verified","reason":"verification passed"},
 {"name":"prod-03","wave":1,"phase":"progressing","reasonCode":"NotVerified","reason":"not verified"}]}}`)
	f.logIn(f.adminToken()).expectGet("/console/rollouts/live", http.StatusOK, "prod-01: Verifying",
		"job smoke is running", "prod-02: Verified", "prod-03: Not verified")
}
