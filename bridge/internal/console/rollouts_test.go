package console_test

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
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

// newSyncFixture returns a fixture with a group whose member "late" is missing a ConfigMap. write handles that member's
// dry runs and changes.
func newSyncFixture(t *testing.T, write func() *linkv1.Failure) *fixture {
	t.Helper()
	const manifest = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"settings","namespace":"shop"}}`
	f := newFixture(t)
	addCluster := func(account string, handle func(*linkv1.Start) (string, *linkv1.Failure)) {
		f.ConnectAgent(bridgetest.NewHello("agent-"+account, account)).HandleOperations(handle)
		f.WaitFor("the account is connected", func() bool {
			_, body := f.Post("/fairlead.admin.v1.AdminService/GetAccount", `{"name":"`+account+`"}`)
			return strings.Contains(body, `"connected"`)
		})
	}
	addCluster("prod", func(*linkv1.Start) (string, *linkv1.Failure) { return manifest, nil })
	f.addGroup()
	transport := &http.Transport{DisableKeepAlives: true}
	client := adminv1connect.NewAdminServiceClient(&http.Client{Transport: transport}, f.URL)
	request := connect.NewRequest(&adminv1.ExecuteRequest{
		Account: "everywhere", Arguments: strings.Fields("apply -o json -f -"), Stdin: []byte(manifest),
	})
	request.Header().Set("Authorization", "Bearer "+f.adminToken())
	stream, err := client.Execute(t.Context(), request)
	must.NoError(t, err)
	for stream.Receive() {
		t.Log(stream.Msg())
	}
	must.NoError(t, errors.Join(stream.Err(), stream.Close()))
	addCluster("late", func(start *linkv1.Start) (string, *linkv1.Failure) {
		op := start.GetOperation()
		if op.GetRehearsal() == nil && op.GetApply() == nil {
			return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "NotFound", Code: 404}
		}
		return manifest, write()
	})
	return f
}

func TestGroupPage_ShowsSyncError(t *testing.T) {
	f := newSyncFixture(t, func() *linkv1.Failure {
		return &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Forbidden", Code: 403,
			Message: maliciousHTML}
	})
	_, text := f.logIn(f.adminToken()).post("/console/groups/everywhere/sync", url.Values{})
	if !strings.Contains(text, "Sync failed: ") || !strings.Contains(text, "nothing was changed") ||
		strings.Contains(text, "<script>document") {
		t.Errorf("want the escaped error of the sync in\n%s", text)
	}
}

func TestGroupPage_SyncOutlivesRequest(t *testing.T) {
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	f := newSyncFixture(t, func() *linkv1.Failure {
		disconnect()
		return nil
	})
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, f.URL+"/console/groups/everywhere/sync", nil)
	must.NoError(t, err)
	if response, err := f.logIn(f.adminToken()).Do(request); err == nil {
		must.NoError(t, response.Body.Close())
	}
	var states []string
	f.WaitFor("the sync has ended", func() bool {
		states = f.db.QueryStrings(t, `SELECT state FROM fairlead_group_change WHERE verb = 'sync' AND state <> 'running'`)
		return len(states) > 0
	})
	if states[0] != "complete" {
		t.Errorf("the sync is %s after the browser disconnected, want complete", states[0])
	}
}
