package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// mustCall calls a procedure of the admin API with the admin token.
func (f *fixture) mustCall(procedure, body string) {
	f.t.Helper()
	if code, response := f.Post("/fairlead.admin.v1.AdminService/"+procedure, body); code != http.StatusOK {
		f.t.Fatal(procedure, code, response)
	}
}

// addShopsRollout stores a rollout of the group "shops" with the canary prod-01. Unless the rollout is complete, it
// failed in the canary.
func (f *fixture) addShopsRollout(id, workload, state string, age time.Duration) {
	f.t.Helper()
	plan := `{"rollout":{"started":1,"outcome":"complete","members":[
 {"name":"prod-01","wave":1,"phase":"healthy","changed":true}]}}`
	if state != "complete" {
		plan = `{"said":"rollout stopped in wave 1 of 2","rollout":{"started":1,"outcome":"stopped","members":[
 {"name":"prod-01","wave":1,"phase":"failed","changed":true,"reason":"container web is in CrashLoopBackOff"},
 {"name":"prod-02","wave":2,"phase":"pending"}]}}`
	}
	must.NoError(f.t, f.db.Open(f.t).CreateRollout(f.t.Context(), store.Rollout{ID: id, Group: "shops", Verb: "deploy",
		Target: "shop/Deployment " + workload, User: "ada@example.com", Owner: "o", State: state, StartedWaveCount: 1,
		Plan: plan, EncryptedCommand: []byte{}, Age: age}))
}

// crashingWorkload returns a Deployment whose only pod is in CrashLoopBackOff.
func crashingWorkload(name string) []string {
	const spec = `{"containers":[{"name":"web","image":"registry.example.com/shop/web:2.4.1"}]}`
	metadata := func(suffix, ownerKind, owner string) string {
		text := fmt.Sprintf(`"name":%q,"namespace":"shop","creationTimestamp":"2026-01-01T00:00:00Z"`, name+suffix)
		if owner != "" {
			text += fmt.Sprintf(`,"ownerReferences":[{"apiVersion":"apps/v1","kind":%q,"name":%q,"controller":true,
 "uid":"1"}]`, ownerKind, owner)
		}
		return text
	}
	workload := `{"apiVersion":"apps/v1","kind":%q,"metadata":{%s,"generation":1},
 "spec":{"replicas":1,"template":{"spec":%s}},"status":{"observedGeneration":1,"replicas":1,"updatedReplicas":1}}`
	return []string{
		fmt.Sprintf(workload, "Deployment", metadata("", "", ""), spec),
		fmt.Sprintf(workload, "ReplicaSet", metadata("-7d4f9c", "Deployment", name), spec),
		fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{%s},"spec":%s,"status":{"phase":"Running",
 "containerStatuses":[{"name":"web","restartCount":7,"state":{"waiting":{"reason":"CrashLoopBackOff"}}}]}}`,
			metadata("-7d4f9c-x1", "ReplicaSet", name+"-7d4f9c"), spec),
	}
}

// newShopsFixture returns a fixture with five healthy accounts in the group "shops".
func newShopsFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.connectAgent("fairlead-agent", "v1.1.0", nil, "prod-01", "prod-02", "prod-03", "prod-04", "prod-05")
	f.mustCall("SetGroup", `{"definition":"{\"name\":\"shops\",\"accounts\":[\"prod-*\"]}"}`)
	return f
}

func TestPages_AreGreenOnlyWithoutProblems(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newShopsFixture(t)
	b := f.startBrowser(f.createToken("viewer", ""))
	r := f.logIn(f.createToken("viewer", ""))
	expectFleet := func(color string, texts ...string) {
		t.Helper()
		f.WaitFor(fmt.Sprintf("the Fleet page is %s and contains %q", color, texts), func() bool {
			_, page := r.get("/console/")
			for _, text := range texts {
				if !strings.Contains(page, text) {
					return false
				}
			}
			return strings.Contains(page, `class="overview `+color+`"`)
		})
	}
	expectText := func(path, text string, want bool) {
		t.Helper()
		if code, page := r.get("/console/" + path); code != http.StatusOK || strings.Contains(page, text) != want {
			t.Errorf("%s contains %q: got %t, want %t; status %d", path, text, !want, want, code)
		}
	}
	expectFleet("good", "All 5 accounts are healthy")
	expectText("accounts/prod-01", "No issues.", true)

	const reason, link = "prod-01: container web is in CrashLoopBackOff", `href="/console/rollouts/first"`
	f.addShopsRollout("first", "web", "stopped", time.Hour)
	must.NoError(t, f.db.Open(t).PutOperations(t.Context(), []store.Operation{{ID: "op1", Account: "prod-01",
		Group: "shops", Verb: "apply", Target: "shop/Deployment web", Mutation: true, Outcome: "succeeded"}}))
	b.waitFor(`document.querySelector("#headline.bad") && document.querySelector("#attention .card") !== null`)
	b.saveScreenshots("fleet-stopped")
	for _, path := range []string{"", "accounts/prod-01", "operations", "operations?group=shops",
		"operations?account=shops", "operations/op1"} {
		expectText(path, reason, true)
		expectText(path, link, true)
	}
	expectText("operations?account=shops", "/console/operations/op1", true)
	expectText("operations?group=other", reason, false)
	expectText("accounts/prod-01", "No issues.", false)
	expectText("accounts/prod-02", "No issues.", true)

	f.addShopsRollout("other", "api", "complete", 30*time.Minute)
	expectFleet("bad", reason)
	f.addShopsRollout("fix", "web", "complete", time.Minute)
	expectFleet("good", link)
	b.waitFor(`document.querySelector("#headline.good") && document.getElementById("attention").hidden`)
	b.open("/console/")
	b.saveScreenshots("fleet-healthy")

	for _, table := range []string{"fairlead_group_change", "fairlead_audit", "fairlead_operation"} {
		f.db.Exec(t, "RENAME TABLE "+table+" TO elsewhere")
		expectFleet("fair", "Status unknown", "Failed to load")
		expectText("accounts/prod-01", "No issues.", false)
		f.db.Exec(t, "RENAME TABLE elsewhere TO "+table)
	}

	f.mustCall("FreezeAccounts", `{"patterns":["prod-05"],"reason":"sale","until":"`+
		time.Now().Add(time.Hour).Format(time.RFC3339)+`"}`)
	expectFleet("fair", "1 frozen account")
	f.db.SeedCache(t, "prod-03", crashingWorkload("web")...)
	expectFleet("bad", "1 unhealthy application", "CrashLoopBackOff")
	expectText("accounts/prod-03", "CrashLoopBackOff", true)
	expectText("accounts/prod-03", "No issues.", false)
}
