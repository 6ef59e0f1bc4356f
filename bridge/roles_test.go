package bridge_test

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// readOnlyMethods are the procedures that every role may call. List each new read-only procedure here. Any other
// procedure is treated as a change that only an operator may make.
var readOnlyMethods = []string{"GetStatus", "ListAccounts", "ListTokens", "ListAudit", "ListOperations",
	"ListOperationsModes", "GetAccount", "ListAgents", "Diagnose", "ListDynamicAccounts",
	"PlanMigration", "ListWaves", "GetActivity", "ListApplications", "GetApplication", "ListFreezes", "ListGroups",
	"ListApplicationHealth", "GetApplicationVersions", "SearchResources", "GetResource",
	"ListReceipts", "GetReceiptKey", "ListRollouts", "ListGroupValues", "ListGroupProblems", "GetGroupDefinition",
	"PreviewGroup", "PreviewAccountRemoval"}

func TestRoles_AreEnforcedAndChangesAudited(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	adminToken, err := os.ReadFile(b.Config.Admin.TokenFile)
	if err != nil {
		t.Fatal(err)
	}
	operator := apiUser{t: t, b: b, token: strings.TrimSpace(string(adminToken))}
	viewer := operator.createToken(&adminv1.CreateTokenRequest{Role: "viewer"})
	manager := operator.createToken(&adminv1.CreateTokenRequest{Role: "account-manager",
		Accounts: []string{"team-a-*"}})

	methods := adminv1.File_fairlead_admin_v1_admin_proto.Services().ByName("AdminService").Methods()
	for i := range methods.Len() {
		method := methods.Get(i)
		if method.IsStreamingServer() {
			continue // Streaming procedures are tested below.
		}
		name := string(method.Name())
		for caller, p := range map[string]apiUser{"a viewer": viewer, "the manager of other accounts": manager} {
			code, body := p.post(name, "{}")
			if read := slices.Contains(readOnlyMethods, name); read == (code == http.StatusForbidden) ||
				code == http.StatusUnauthorized {
				t.Errorf("%s: %s has the wrong permissions: %d %s", name, caller, code, body)
			}
		}
		// There are more methods than the burst of lookups that the bridge allows for unknown tokens.
		var code int
		b.WaitFor("the bridge looks up an unknown token", func() bool {
			code, _ = (apiUser{t: t, b: b, token: "fla_guessed"}).post(name, "{}")
			return code != http.StatusServiceUnavailable
		})
		if code != http.StatusUnauthorized {
			t.Errorf("%s with a guessed token: %d", name, code)
		}
	}
	for name, c := range map[string]struct {
		who  apiUser
		body string
		code int
	}{
		"RemoveAccount":            {manager, `{"name":"team-a-1"}`, http.StatusNotFound},
		"RemoveAccount of others":  {manager, `{"name":"team-b"}`, http.StatusForbidden},
		"CreateToken":              {manager, `{"accounts":["team-a-x*"]}`, http.StatusOK},
		"CreateToken out of scope": {manager, `{"accounts":["team-a-1","team-*"]}`, http.StatusForbidden},
		"CreateToken for all":      {manager, `{"accounts":["*"]}`, http.StatusForbidden},
		"CreateToken for a user": {manager, `{"accounts":["team-a-*"],"role":"account-manager"}`,
			http.StatusForbidden},
		"CreateToken, no role": {operator, `{"accounts":["a"],"role":"root"}`, http.StatusBadRequest},
		"CreateToken, both":    {operator, `{"accounts":["a"],"role":"viewer"}`, http.StatusBadRequest},
		"CreateToken, uses":    {operator, `{"role":"viewer","uses":1}`, http.StatusBadRequest},
		"RotateKey":            {operator, `{}`, http.StatusOK},
	} {
		method, _, _ := strings.Cut(strings.ReplaceAll(name, ",", " "), " ")
		if method == "RotateKey" {
			b.WaitFor("the bridge has told which keys it has", func() bool {
				code, _ := operator.post("RotateKey", "{}")
				return code == http.StatusOK
			})
		}
		if code, body := c.who.post(method, c.body); code != c.code {
			t.Errorf("%s: %d %s, want %d", name, code, body, c.code)
		}
	}
	// A manager may revoke only the tokens that it could have created, and no user tokens.
	for id, want := range map[string]int{viewer.id: http.StatusForbidden,
		operator.createToken(&adminv1.CreateTokenRequest{Accounts: []string{"team-b"}}).id:   http.StatusForbidden,
		operator.createToken(&adminv1.CreateTokenRequest{Accounts: []string{"team-a-2"}}).id: http.StatusOK} {
		if code, body := manager.post("RevokeToken", `{"id":"`+id+`"}`); code != want {
			t.Errorf("revoke: %d %s, want %d", code, body, want)
		}
	}
	for caller, want := range map[apiUser]connect.Code{viewer: connect.CodePermissionDenied,
		manager: connect.CodePermissionDenied, operator: connect.CodeNotFound} {
		if code := caller.execute("team-b"); code != want {
			t.Errorf("kubectl on another's account: %s, want %s", code, want)
		}
	}
	if code := manager.execute("team-a-9"); code != connect.CodeNotFound {
		t.Errorf("kubectl on the own account: %s", code)
	}
	if code, _ := b.WithToken(viewer.token).Get("/debug/pprof/heap"); code != http.StatusForbidden {
		t.Errorf("a viewer may see the heap: %d", code)
	}
	// Every allowed or denied change is in the audit log with its actor.
	_, auditLog := viewer.post("ListAudit", `{"limit":1000}`)
	for _, want := range []string{`"actor":"admin.tokenFile"`, `"actor":"token ` + manager.id, `"action":"token.create"`,
		`"action":"account.remove"`, `"action":"key.rotate"`, "permission_denied", `"outcome":"ok"`} {
		if !strings.Contains(auditLog, want) {
			t.Errorf("the audit log is missing %s", want)
		}
	}
	if strings.Contains(auditLog, "fla_") || strings.Contains(auditLog, "flt_") {
		t.Error("a token is in the audit log")
	}
	// A user token can be revoked like any other token.
	if code, _ := operator.post("RevokeToken", `{"id":"`+viewer.id+`"}`); code != http.StatusOK {
		t.Error("the viewer's token cannot be revoked")
	}
	if code, _ := viewer.post("GetStatus", "{}"); code != http.StatusUnauthorized {
		t.Errorf("a revoked token: %d", code)
	}
}

// apiUser calls the admin API with a token.
type apiUser struct {
	t     *testing.T
	b     *bridgetest.Bridge
	token string
	id    string
}

func (p apiUser) post(method, body string) (int, string) {
	p.t.Helper()
	return p.b.WithToken(p.token).Post("/fairlead.admin.v1.AdminService/"+method, body)
}

// createToken creates a token and returns a user who holds it.
func (p apiUser) createToken(r *adminv1.CreateTokenRequest) apiUser {
	p.t.Helper()
	text, err := json.Marshal(r)
	if err != nil {
		p.t.Fatal(err)
	}
	code, body := p.post("CreateToken", string(text))
	var created struct{ ID, Token string }
	if err := json.Unmarshal([]byte(body), &created); err != nil || code != http.StatusOK {
		p.t.Fatal(code, body, err)
	}
	return apiUser{t: p.t, b: p.b, token: created.Token, id: created.ID}
}

func (p apiUser) execute(account string) connect.Code {
	p.t.Helper()
	client := adminv1connect.NewAdminServiceClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}},
		p.b.URL)
	request := connect.NewRequest(&adminv1.ExecuteRequest{Account: account, Arguments: []string{"get", "pod", "x"}})
	request.Header().Set("Authorization", "Bearer "+p.token)
	stream, err := client.Execute(context.WithoutCancel(p.t.Context()), request)
	if err == nil {
		stream.Receive()
		err = stream.Err()
		_ = stream.Close()
	}
	return connect.CodeOf(err)
}
