package console_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// addGroup creates a group of all accounts, with a rollout that failed on one member.
func (f *fixture) addGroup() {
	f.t.Helper()
	if code, body := f.Post("/fairlead.admin.v1.AdminService/SetGroup",
		`{"definition":"{\"name\":\"everywhere\",\"accounts\":[\"*\"]}"}`); code != http.StatusOK {
		f.t.Fatal(code, body)
	}
	plan, err := json.Marshal(map[string]any{"waves": [][]string{{"prod", "broken"}}, "rollout": rollout.State{
		Outcome: rollout.Partial, StartedWaveCount: 1, Members: []rollout.Member{
			{Name: "prod", Wave: 1, Phase: rollout.Applied, Changed: true},
			{Name: "broken", Wave: 1, Phase: rollout.Failed, Changed: true,
				Problem: rollout.Problem{Reason: maliciousHTML}},
		}}})
	must.NoError(f.t, err)
	f.db.Exec(f.t, `INSERT INTO fairlead_group_change (id, grp, verb, target, target_key, user, execution, bridge, owner,
 state, waves, plan, command, version, began, seen, redacted_by) VALUES ('1', 'everywhere', 'apply',
 'shop/ConfigMap settings', 'configmap/shop/settings', 'ada', '', 'b', 'o', 'partial', 1, ?, '', 1,
 UNIX_TIMESTAMP() * 1000, UNIX_TIMESTAMP() * 1000, 'o')`, string(plan))
}

func TestGroupPage_ShowsLastRollout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.connectAgent("agent", "v1.1.0", nil, "prod", "broken", "late")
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

func TestPages_ShowFrozenGroup(t *testing.T) {
	t.Parallel()
	f := newShopsFixture(t)
	viewer := f.logIn(f.createToken("viewer", ""))
	waitForFleet := func(color string) {
		f.WaitFor("the Fleet page is "+color, func() bool {
			_, page := viewer.get("/console/")
			return strings.Contains(page, `class="overview `+color+`"`)
		})
	}
	waitForFleet("good")
	f.mustCall("FreezeAccounts", `{"patterns":["shops"],"reason":"Black Friday","until":"`+
		time.Now().Add(time.Hour).Format(time.RFC3339)+`"}`)
	const cause, link = "by admin token: Black Friday", `href="/console/freezes"`
	viewer.expectGet("/console/", http.StatusOK, `class="overview fair"`, "1 frozen group", "frozen until", cause,
		link+">shops<")
	viewer.expectGet("/console/groups", http.StatusOK, cause)
	viewer.expectGet("/console/groups/shops", http.StatusOK, cause, link)
	f.mustCall("UnfreezeAccounts", `{"patterns":["shops"]}`)
	waitForFleet("good")
}

func TestGroupPages_ShowDisconnectedMembers(t *testing.T) {
	t.Parallel()
	f := newShopsFixture(t)
	viewer := f.logIn(f.createToken("viewer", ""))
	f.addDisconnectedAccount("not-a-member", time.Hour)
	viewer.expectGet("/console/groups", http.StatusOK, "!disconnected member")
	viewer.expectGet("/console/groups/shops", http.StatusOK, "!disconnected member", "Readiness timeout",
		"Maximum failures")

	f.addDisconnectedAccount("prod-06", time.Hour)
	const note = "1 disconnected member: prod-06"
	f.WaitFor("the list names the member", func() bool {
		_, page := viewer.get("/console/groups")
		return strings.Contains(page, note)
	})
	viewer.expectGet("/console/groups/shops", http.StatusOK, note, "members fail the preflight",
		"prod-06: Disconnected")
}
