package console_test

import (
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestLogin_KeepsOIDCNameAndExplainsRejections(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	c := bridgetest.NewConfig(t, d.DSN)
	issueToken := bridgetest.AddFakeIssuer(t, c,
		identity.TokenRule{Claim: "groups", Values: []string{"sre"}, Role: identity.RoleOperator})
	f := &fixture{t: t, db: d, Bridge: bridgetest.Run(t, c)}
	f.WaitForReady()

	client := f.logIn(issueToken("u1", map[string]any{"groups": "sre", "email": "ada@example.com",
		"email_verified": true}))
	_, page := client.get("/console/")
	if !strings.Contains(html.UnescapeString(page), "subject u1 (ada@example.com)") {
		t.Errorf("the session has no name:\n%s", page)
	}
	client.expectGet("/console/audit", http.StatusOK, "<td>ada@example.com ", ">subject u1 (ada@example.com)<")
	code, page := f.newClient().post("/console/login",
		url.Values{"token": {issueToken("u2", map[string]any{"hasgroups": true})}})
	if code != http.StatusForbidden || !strings.Contains(page, "group overage") {
		t.Errorf("status %d, want 403 with the reason:\n%s", code, page)
	}
}
