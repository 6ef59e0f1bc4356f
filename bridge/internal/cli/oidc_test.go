package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestOIDC_RecordsNamesAndExplainsRejections(t *testing.T) {
	t.Parallel()
	c := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	issueToken := bridgetest.AddFakeIssuer(t, c,
		identity.TokenRule{Claim: "groups", Values: []string{"sre"}, Role: identity.RoleOperator},
		identity.TokenRule{Claim: "email", Values: []string{"*@example.com"}, Role: identity.RoleViewer})
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	tokenFile := filepath.Join(t.TempDir(), "token")
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", tokenFile)
	useToken := func(token string) { must.NoError(t, os.WriteFile(tokenFile, []byte(token), 0o600)) }
	expect := func(command string, wantSuccess bool, want string) string {
		t.Helper()
		out, code := runCLI(t, command)
		if (code == 0) != wantSuccess || !strings.Contains(out, want) {
			t.Errorf("fairlead %s: exit code %d, want success: %t, and %q:\n%s", command, code, wantSuccess, want, out)
		}
		return out
	}
	b.ConnectAgent(bridgetest.NewHello("agent-1", "prod")).HandleOperations(
		func(start *linkv1.Start) (string, *linkv1.Failure) {
			// RBAC bindings name the impersonated user, so it must not depend on a name that can change.
			if user := start.GetOperation().GetCaller().GetUser(); user != "subject u1" && user != "subject u12" {
				t.Errorf("the agent would impersonate %q", user)
			}
			return "", nil
		})

	const ada, eve = "subject u1 (ada@example.com)", `subject u12 (unverified "ada@example.com")`
	useToken(issueToken("u12", map[string]any{"groups": "sre", "name": "ada@example.com"}))
	b.WaitFor("the account can be changed", func() bool {
		_, code := runCLI(t, "kubectl prod -- delete pod by-eve")
		return code == 0
	})
	useToken(issueToken("u1", map[string]any{"groups": "sre", "email": "ada@example.com", "email_verified": true}))
	expect("kubectl prod -- delete pod by-ada", true, "")
	b.WaitFor("the change is in the history", func() bool {
		out, _ := runCLI(t, "operations --outcome succeeded")
		return strings.Contains(out, "by-ada") && strings.Contains(out, "by-eve")
	})
	expect("audit list", true, ada)
	expect("audit list", true, eve)
	expect("receipt export --since 1h", true, `"user":"`+ada+`"`)
	if out := expect("operations -o wide --user ada@example.com", true, ada); strings.Contains(out, "by-eve") {
		t.Errorf("the filter matches an unverified name:\n%s", out)
	}
	_, body := b.Post("/fairlead.admin.v1.AdminService/ListOperations", `{"user":"subject u1"}`)
	if !strings.Contains(body, "by-ada") || strings.Contains(body, "by-eve") {
		t.Errorf("the filter by subject returned %s", body)
	}
	expect("freeze prod --for 1h --reason release", true, "")
	expect("kubectl prod -- delete pod x", false, ada)

	useToken(issueToken("u2", map[string]any{"email": "ada@example.com", "email_verified": false}))
	expect("account list", false, `the "email" claim is not verified`)
	useToken(issueToken("u3", map[string]any{"hasgroups": true}))
	expect("account list", false, "group overage")
	// Another rule grants a lower role, so the overage only shows when a permission is missing.
	useToken(issueToken("u3", map[string]any{"hasgroups": true, "email": "bob@example.com"}))
	expect("account list", true, "prod")
	expect("kubectl prod -- delete pod x", false, "group overage")
	// A caller without a valid signature learns nothing about the rules.
	token := issueToken("u3", map[string]any{"hasgroups": true})
	useToken(token[:strings.LastIndexByte(token, '.')+1] + strings.Repeat("A", 86))
	if out := expect("account list", false, "token"); strings.Contains(out, "claim") {
		t.Errorf("an invalid token got details:\n%s", out)
	}
}
