package console_test

import (
	"fmt"
	"html"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const longAccountName = "payments-production-europe-west4-dedicated-tenant-cluster-with-a-long-name"

// newTroubledFixture returns a fixture with more than 1,000 accounts and every type of problem.
func newTroubledFixture(t *testing.T) *fixture {
	t.Helper()
	f := newShopsFixture(t)
	f.addDisconnectedAccounts(1000)
	problems := map[string]string{longAccountName: `pods is forbidden: User "system:serviceaccount:fairlead:fairlead-agent"`}
	accounts := []string{longAccountName, "paused", "partly-cached", "sale-1", "sale-2", "sale-3"}
	for i := range 4 {
		name := fmt.Sprint("expired-", i)
		accounts, problems[name] = append(accounts, name), "Unauthorized: https://"+name+".example.com"
	}
	agent := f.connectAgent("fairlead-agent-"+longAccountName, "v1.0.9", problems, accounts...)
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "partly-cached",
		ListFailures: []*linkv1.ListFailure{{Type: "ingress", Reason: "forbidden; grant the permission"}}}}})
	f.mustCall("PauseAccount", `{"name":"paused"}`)
	f.mustCall("FreezeAccounts", `{"patterns":["sale-*","expired-0"],"reason":"Black Friday","until":"`+
		time.Now().Add(time.Hour).Format(time.RFC3339)+`"}`)
	f.mustCall("SetGroup", `{"definition":"{\"name\":\"empty\",\"accounts\":[\"none-*\"]}"}`)
	for i := range 7 {
		name := fmt.Sprint("checkout", i)
		f.addShopsRollout(fmt.Sprint("stopped", i), name, "stopped", time.Duration(i+1)*time.Minute)
		f.db.SeedCache(t, "prod-01", crashingWorkload(name)...)
	}
	must.NoError(t, f.db.Open(t).PutOperations(t.Context(), []store.Operation{
		{ID: "op1", Account: "prod-01", Group: "shops", Verb: "apply", Target: "shop/Deployment checkout0",
			Mutation: true,
			Outcome:  "succeeded", User: "ada@example.com", Application: "checkout0"},
		{ID: "op2", Account: longAccountName, Verb: "apply", Target: "shop/ConfigMap " + longAccountName,
			Mutation: true,
			Outcome:  "failed", Reason: problems[longAccountName],
			User:      "subject 0123456789abcdef (grace.hopper@example.com)",
			Execution: "01JD4Y8Q2M7V5T0B3N6K9W1XZC:deploy:1", Application: "payments", SecretFree: true},
	}))
	r := f.logIn(f.adminToken())
	f.WaitFor("the Fleet page lists all problems", func() bool {
		_, page := r.get("/console/")
		for _, want := range []string{"1,000 disconnected accounts", "5 degraded accounts", "1 partly cached account",
			"1 paused account", "3 frozen accounts", "7 unresolved rollouts", "7 unhealthy applications",
			"1 group problem"} {
			if !strings.Contains(page, ">"+want+"<") {
				return false
			}
		}
		return true
	})
	return f
}

// checkCounts verifies that each count on the page at path links to a list with exactly that many entries. It returns
// the number of different lists.
func checkCounts(t *testing.T, r *httpClient, path string) int {
	t.Helper()
	_, page := r.get(path)
	entryCounts := map[string]int{}
	for _, link := range submatches(`<a[^>]* href="([^"]+)" data-count="(\d+)"`, page) {
		address, count, _ := strings.Cut(html.UnescapeString(link), " ")
		if _, isKnown := entryCounts[address]; !isKnown {
			target, err := url.Parse(address)
			must.NoError(t, err)
			var list string
			if target.Path == "" {
				_, list, _ = strings.Cut(page, `<div id="`+target.Fragment+`"`)
				list, _, _ = strings.Cut(list, `<div id="`)
			} else {
				query := target.Query()
				query.Set("show", "10000")
				_, list = r.get(target.Path + "?" + query.Encode())
			}
			entryCounts[address] = strings.Count(list, ` data-key="`)
		}
		if got := strconv.Itoa(entryCounts[address]); got != count {
			t.Errorf("%s: the count %s links to %s, which has %s entries", path, count, address, got)
		}
	}
	return len(entryCounts)
}

func testCountsMatchTheirLists(t *testing.T, f *fixture) {
	for role, token := range map[string]string{"viewer": f.createToken("viewer", ""), "operator": f.adminToken(),
		"account-manager": f.createToken("account-manager", "prod-*")} {
		r := f.logIn(token)
		for path, minLists := range map[string]int{"/console/": 16, "/console/accounts/prod-01": 1} {
			if n := checkCounts(t, r, path); n < minLists {
				t.Errorf("%s: %s links to %d lists, want at least %d", role, path, n, minLists)
			}
		}
		_, page := r.get("/console/accounts/prod-01")
		if got := strings.Contains(page, "/console/freezes/new?account=prod-01"); got != (role != "viewer") {
			t.Errorf("%s: the account page offers a freeze: %t", role, got)
		}
	}
	_, page := f.logIn(f.adminToken()).get("/console/")
	for _, want := range []string{"1,000 accounts like edge-00000", "4 accounts like expired-0", "Black Friday"} {
		if !strings.Contains(page, want) {
			t.Errorf("the Fleet page does not contain %q", want)
		}
	}
	if len(page) > 64<<10 {
		t.Errorf("the Fleet page has %d bytes", len(page))
	}
}
