package bridge_test

import (
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const settingsManifest = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"settings","namespace":"shop"}}`

// operatorAndManager returns an operator, and an account-manager of "team-a-*".
func operatorAndManager(t *testing.T, b *bridgetest.Bridge) (operator, manager apiUser) {
	t.Helper()
	token, err := os.ReadFile(b.Config.Admin.TokenFile)
	must.NoError(t, err)
	operator = apiUser{t: t, b: b, token: strings.TrimSpace(string(token))}
	request := &adminv1.CreateTokenRequest{Role: "account-manager", Accounts: []string{"team-a-*"}}
	return operator, operator.createToken(request)
}

// applySettings applies a ConfigMap as "fairlead kubectl" does.
func (p apiUser) applySettings(account string) (exitCode int32, stderr string, err error) {
	p.t.Helper()
	httpClient := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	request := connect.NewRequest(&adminv1.ExecuteRequest{Account: account, Stdin: []byte(settingsManifest),
		Arguments: []string{"apply", "-o", "json", "-f", "-"}})
	request.Header().Set("Authorization", "Bearer "+p.token)
	stream, err := adminv1connect.NewAdminServiceClient(httpClient, p.b.URL).Execute(p.t.Context(), request)
	must.NoError(p.t, err)
	defer func() { _ = stream.Close() }()
	exitCode = -1
	for stream.Receive() {
		stderr += string(stream.Msg().GetStderr())
		if frame, ok := stream.Msg().GetFrame().(*adminv1.ExecuteResponse_ExitCode); ok {
			exitCode = frame.ExitCode
		}
	}
	return exitCode, stderr, stream.Err()
}

func TestGroupAccess_RequiresPermissionOnCurrentDefinition(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	_, manager := operatorAndManager(t, b)
	if reason := declareAccount(t, b, "team-a-1"); reason != "" {
		t.Fatal(reason)
	}
	expect := func(what string, want int) func(int, string) {
		return func(code int, body string) {
			t.Helper()
			if code != want {
				t.Errorf("%s: got %d %s, want %d", what, code, body, want)
			}
		}
	}
	asManager := b.WithToken(manager.token)
	expect("create as operator", http.StatusOK)(setGroup(b, "team-a-shared", "team-*"))
	expect("create as operator", http.StatusOK)(setGroup(b, "other", "team-a-*"))
	expect("sync with a foreign pattern", http.StatusForbidden)(
		manager.post("SyncGroup", `{"group":"team-a-shared","accounts":["team-a-1"]}`))
	expect("roll back with a foreign pattern", http.StatusForbidden)(
		manager.post("RollBackRollout", `{"group":"team-a-shared"}`))
	expect("sync with a foreign name", http.StatusForbidden)(
		manager.post("SyncGroup", `{"group":"other","accounts":["team-a-1"]}`))
	until := time.Now().Add(time.Hour).Format(time.RFC3339)
	freeze := `{"patterns":["team-a-shared"],"until":"` + until + `","reason":"maintenance"}`
	expect("freeze as operator", http.StatusOK)(b.Post("/fairlead.admin.v1.AdminService/FreezeAccounts", freeze))
	expect("replace the freeze", http.StatusForbidden)(manager.post("FreezeAccounts", freeze))
	expect("unfreeze", http.StatusForbidden)(manager.post("UnfreezeAccounts", `{"patterns":["team-a-shared"]}`))
	expect("delete", http.StatusForbidden)(manager.post("DeleteGroup", `{"name":"team-a-shared"}`))
	expect("update", http.StatusForbidden)(setGroup(asManager, "team-a-shared", "team-a-*"))

	d.Exec(t, `INSERT INTO fairlead_group VALUES ('team-a-newer', '{"name":"team-a-newer","future":1}', 'ada', 1)`)
	expect("update an unreadable definition", http.StatusForbidden)(setGroup(asManager, "team-a-newer", "team-a-*"))
	expect("delete it as operator", http.StatusOK)(
		b.Post("/fairlead.admin.v1.AdminService/DeleteGroup", `{"name":"team-a-newer"}`))

	// A group that was removed from the configuration leaves its manifests behind.
	d.Exec(t, `INSERT INTO fairlead_group_object (grp, object, sealed, stale, user, told)
 VALUES ('team-a-own', 'secret/shop/db', 'x', 0, 'ada', ?)`, time.Now().UnixMilli())
	expect("create own group", http.StatusOK)(setGroup(asManager, "team-a-own", "team-a-*"))
	if n := d.CountRows(t, "fairlead_group_object", "grp = 'team-a-own'"); n != 0 {
		t.Errorf("the new group inherited %d manifests", n)
	}
	expect("update own group", http.StatusOK)(setGroup(asManager, "team-a-own", "team-a-1"))
	expect("roll back own group without rollouts", http.StatusNotFound)(
		manager.post("RollBackRollout", `{"group":"team-a-own"}`))
	expect("sync own group", http.StatusOK)(manager.post("SyncGroup", `{"group":"team-a-own"}`))
	expect("delete own group", http.StatusOK)(manager.post("DeleteGroup", `{"name":"team-a-own"}`))
}

func TestAdminExecute_RunsOnGroupsAsCaller(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Groups = []groupspec.Spec{
		{Name: "team-a-own", Accounts: []string{"team-a-*"}},
		{Name: "team-a-shared", Accounts: []string{"team-*"}},
		{Name: "empty", Accounts: []string{"none-*"}},
	}
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	operator, manager := operatorAndManager(t, b)
	var mu sync.Mutex
	appliedBy := map[string]string{}
	for _, name := range []string{"team-a-1", "team-b-1"} {
		agent := b.ConnectAgent(bridgetest.NewHello("agent-"+name, name))
		agent.HandleOperations(func(start *linkv1.Start) (string, *linkv1.Failure) {
			mu.Lock()
			defer mu.Unlock()
			if op := start.GetOperation(); op.GetApply() != nil {
				appliedBy[name] = op.GetCaller().GetUser()
			}
			return settingsManifest, nil
		})
	}
	b.WaitFor("both accounts are connected", func() bool {
		_, body := operator.post("ListAccounts", "{}")
		return bridgetest.CountConnected(body) == 2
	})

	for _, c := range []struct {
		caller  apiUser
		target  string
		user    string
		applied int
		code    connect.Code
	}{
		{caller: operator, target: "team-a-1", user: "admin.tokenFile", applied: 1},
		{caller: operator, target: "team-a-shared", user: "admin.tokenFile", applied: 2},
		{caller: manager, target: "team-a-own", user: "token " + manager.id, applied: 1},
		{caller: manager, target: "team-a-shared", code: connect.CodePermissionDenied},
		{caller: operator, target: "empty", code: connect.CodeFailedPrecondition},
	} {
		exitCode, stderr, err := c.caller.applySettings(c.target)
		if c.code == 0 && (err != nil || exitCode != 0) || c.code != 0 && connect.CodeOf(err) != c.code {
			t.Errorf("%s: got exit code %d, %q, %v; want code %d", c.target, exitCode, stderr, err, c.code)
		}
		mu.Lock()
		if len(appliedBy) != c.applied {
			t.Errorf("%s: applied to %v, want %d accounts", c.target, appliedBy, c.applied)
		}
		for account, user := range appliedBy {
			if user != c.user {
				t.Errorf("%s: account %s got user %q, want %q", c.target, account, user, c.user)
			}
		}
		clear(appliedBy)
		mu.Unlock()
	}
	if n := d.CountRows(t, "fairlead_audit", "action = 'account.execute' AND outcome LIKE 'permission_denied%'"); n != 1 {
		t.Errorf("the audit log has %d denied commands, want 1", n)
	}

	until := time.Now().Add(time.Hour).Format(time.RFC3339)
	freeze := `{"patterns":["team-a-own"],"until":"` + until + `","reason":"maintenance"}`
	if code, body := operator.post("FreezeAccounts", freeze); code != http.StatusOK {
		t.Fatal(code, body)
	}
	exitCode, stderr, err := operator.applySettings("team-a-own")
	if err != nil || exitCode != 1 || !strings.Contains(stderr, "maintenance") {
		t.Errorf("frozen group: got exit code %d, %q, %v", exitCode, stderr, err)
	}
}
