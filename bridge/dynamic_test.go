package bridge_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// inlineKubeconfig is a valid kubeconfig for a dynamic account.
const inlineKubeconfig = `{"apiVersion":"v1","kind":"Config","current-context":"c","clusters":[{"name":"c","cluster":{"server":"https://10.0.0.1:6443"}}],` +
	`"users":[{"name":"u","user":{"token":"s3cret-of-a-cluster"}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`

func accountDefinition(name string, extraFields ...string) string {
	text, err := json.Marshal(inlineKubeconfig)
	if err != nil {
		panic(err)
	}
	return fmt.Sprintf(`{"name":%q,"kubeconfigContents":%s%s}`, name, text, strings.Join(extraFields, ""))
}

// apiCase is a request and its expected response. docs/reference/api.md lists the cases by endpoint and status code.
type apiCase struct {
	role, endpoint, body string
	wantCode             int
	wantBody             string
}

// apiCases returns cases that must run in order, with no agent connected.
func apiCases() []apiCase {
	return []apiCase{
		{"nobody", "GET /v1/accounts", "", 401, "token"},
		{"viewer", "GET /v1/accounts", "", 200, `"accounts":[]`},
		{"viewer", "GET /v1/accounts?limit=x", "", 400, "limit"},
		{"viewer", "GET /v1/openapi.json", "", 200, "3.0.3"},
		{"viewer", "POST /v1/accounts", accountDefinition("api-a"), 403, "account-manager"},
		{"manager", "POST /v1/accounts", accountDefinition("other"), 403, "other"},
		{"operator", "POST /v1/accounts", `nothing`, 400, "JSON"},
		{"operator", "POST /v1/accounts", `[]`, 400, "empty"},
		{"operator", "POST /v1/accounts?dryRun=true", accountDefinition("api-a"), 200, `"created"`},
		{"operator", "GET /v1/accounts/api-a", "", 404, "dynamic account not found"},
		{"manager", "POST /v1/accounts", accountDefinition("api-a", `,"labels":{"team":"a"}`), 200, `"INACTIVE"`},
		{"operator", "POST /v1/accounts?createOnly=true", accountDefinition("api-a"), 409, `"exists"`},
		{"operator", "POST /v1/accounts", "[" + accountDefinition("api-b") + `,{"name":"api-c"}]`, 207,
			"kubeconfigContents: required field is missing"},
		{"operator", "POST /v1/accounts", accountDefinition("API-A"), 409, "with different capitalization"},
		{"operator", "GET /v1/accounts?label=team=a", "", 200, `"api-a"`},
		{"operator", "GET /v1/accounts/api-a", "", 200, `"INACTIVE"`},
		{"operator", "PUT /v1/accounts/api-a", accountDefinition("api-b"), 400, "the path"},
		{"operator", "PUT /v1/accounts/api-a", accountDefinition("api-a", `,"namespaces":["shop"]`), 200, `"updated"`},
		{"operator", "PUT /v1/accounts/api-a", accountDefinition("api-a", `,"kubeconfgFile":"x"`), 400,
			"unknown account field"},
		{"viewer", "PUT /v1/accounts/api-a", accountDefinition("api-a"), 403, "account-manager"},
		{"operator", "POST /v1/accounts/nobody/activate", "", 404, "dynamic account not found"},
		{"operator", "POST /v1/accounts/api-a/activate?wait=x", "", 400, "wait"},
		{"viewer", "POST /v1/accounts/api-a/activate", "", 403, "account-manager"},
		{"operator", "POST /v1/accounts/api-a/activate?wait=1m", "", 200, "no agent is connected"},
		{"operator", "POST /v1/accounts/api-b/activate", "", 202, `"TO_MIGRATE"`},
		{"operator", "POST /v1/accounts/nobody/deactivate", "", 404, "dynamic account not found"},
		{"operator", "POST /v1/accounts/api-a/deactivate?wait=1m", "", 200, `"INACTIVE"`},
		{"operator", "POST /v1/accounts/nobody/seal", "", 404, "dynamic account not found"},
		{"operator", "POST /v1/accounts/api-a/seal?history=x", "", 400, "history"},
		{"viewer", "POST /v1/accounts/api-a/seal", "", 403, "account-manager"},
		{"operator", "POST /v1/accounts/api-a/seal", "", 409, "was not imported from Clouddriver"},
		{"operator", "POST /v1/accounts/nobody/unseal", "", 404, "dynamic account not found"},
		{"operator", "POST /v1/accounts/api-a/unseal", "", 409, "was not imported from Clouddriver"},
		{"operator", "DELETE /v1/accounts/nobody", "", 404, "dynamic account not found"},
		{"manager", "DELETE /v1/accounts/other", "", 403, "other"},
		{"operator", "DELETE /v1/accounts/api-b?wait=1m", "", 200, `"changed"`},

		{"nobody", "GET /armory/accounts", "", 401, "token"},
		{"viewer", "GET /armory/accounts?page=1&limit=10", "", 200, `"total":1`},
		{"viewer", "GET /armory/accounts?page=0", "", 400, "must be positive integers"},
		{"viewer", "GET /armory/accounts/api-a", "", 200, `"source":"clouddriver"`},
		{"viewer", "GET /armory/accounts/nobody", "", 404, `not found`},
		{"operator", "POST /armory/accounts", `[]`, 400, "empty"},
		{"viewer", "POST /armory/accounts", `[{"name":"stored"}]`, 403, "account-manager"},
		{"operator", "POST /armory/accounts", `[{"name":"nobody"}]`, 404, "not found in Clouddriver's storage"},
		{"operator", "POST /armory/accounts", `[{"name":"stored","zoneId":"eu"}]`, 202, "[]"},
		{"operator", "POST /armory/accounts", `[{"name":"stored"}]`, 409, `["stored"]`},
		{"operator", "GET /armory/accounts/stored", "", 200, `"zoneId":"eu"`},
		{"operator", "POST /armory/accounts/dynamic", accountDefinition("armory-a"), 202, "[]"},
		{"operator", "POST /armory/accounts/dynamic", "[" + accountDefinition("armory-a") + "," +
			accountDefinition("armory-b") + "]", 409, `["armory-a"]`},
		{"operator", "POST /armory/accounts/dynamic", `{"name":"armory-c","serviceAccount":true}`, 400,
			"only in the agent configuration"},
		{"operator", "POST /armory/accounts/dynamic", `{"name":"armory-c","kubeconfigFile":"/k"}`, 400,
			"kubeconfigFile: not supported"},
		{"viewer", "POST /armory/accounts/dynamic", accountDefinition("armory-c"), 403, "account-manager"},
		{"operator", "PUT /armory/accounts/dynamic", "[]", 400, "a single account"},
		{"operator", "PUT /armory/accounts/dynamic", accountDefinition("armory-b", `,"permissions":{"READ":["shop"]}`), 202,
			"[]"},
		{"operator", "PATCH /armory/accounts", `[{"name":"armory-a","state":"ON"}]`, 400, "expected ACTIVE or INACTIVE"},
		{"operator", "PATCH /armory/accounts", `[{"name":"nobody","state":"ACTIVE"}]`, 404, "dynamic account not found"},
		{"operator", "PATCH /armory/accounts", `[{"name":"armory-a","state":"ACTIVE"}]`, 202, ""},
		{"viewer", "PATCH /armory/accounts", `[{"name":"armory-a","state":"ACTIVE"}]`, 403, "account-manager"},
		{"operator", "PATCH /armory/accounts/dynamic", `[{"name":"armory-b","state":"INACTIVE"}]`, 202, ""},
		{"viewer", "GET /agents/kubernetes/accounts/armory-b", "", 200, `"status":"INACTIVE"`},
		{"viewer", "GET /agents/kubernetes/accounts/armory-b", "", 200, `"permissions":{"READ":["shop"]}`},
		{"viewer", "GET /agents/kubernetes/accounts/nobody", "", 200, "{}"},
		{"viewer", "GET /agents/kubernetes/accounts/armory-b/namespaces", "", 200, "[]"},
		{"operator", "DELETE /armory/accounts", `{}`, 400, "list of account names"},
		{"operator", "DELETE /armory/accounts", `["armory-a"]`, 202, ""},
		{"operator", "DELETE /armory/accounts", `["nobody"]`, 404, "dynamic account not found"},
		{"operator", "DELETE /armory/accounts/armory-b", "", 204, ""},
		{"operator", "DELETE /armory/accounts/nobody", "", 404, "dynamic account not found"},
		{"viewer", "GET /armory/agents", "", 200, "[]"},
		{"viewer", "GET /armory/agents/nobody", "", 404, "not connected"},
		{"viewer", "GET /armory/clouddrivers", "", 200, `"ready":true`},
		{"viewer", "GET /armory/clouddrivers/test-bridge", "", 200, `"id":"test-bridge"`},
		{"viewer", "GET /armory/clouddrivers/nobody", "", 404, "not running"},
		{"viewer", "GET /armory/clouddrivers/sql/pool/settings", "", 200, "maximumPoolSize"},
		{"operator", "POST /armory/agent/nobody/disconnect", `{}`, 404, "not connected"},
		{"manager", "POST /armory/agent/nobody/disconnect", `{}`, 403, "operator"},
		{"operator", "POST /armory/agent/operations", `{}`, 501, "internal"},
		{"operator", "POST /armory/agent/operationresults", `{}`, 501, "internal"},
		{"operator", "POST /armory/agent/operations/database", `{}`, 501, "internal"},
		{"operator", "POST /armory/agent/assignments", `[]`, 501, "internal"},
	}
}

// activeAccountCases returns cases for the account "stored", which is stored in Clouddriver and served by agent-1.
func activeAccountCases() []apiCase {
	return []apiCase{
		{"viewer", "GET /armory/agents/agent-1", "", 200, `"accounts":["stored"]`},
		{"viewer", "GET /agents/kubernetes/accounts/stored", "", 200, `"status":"ACTIVE"`},
		{"operator", "POST /v1/accounts/stored/seal", "", 200, `"changed"`},
		{"operator", "DELETE /v1/accounts/stored", "", 409, "restore the kubeconfig first"},
		{"operator", "POST /v1/accounts/stored/unseal", "", 200, `"changed"`},
		{"operator", "POST /armory/agent/agent-1/disconnect", `{}`, 200, ""},
	}
}

func TestAccountsAPI_HandlesActiveAccounts(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	newAccountStorage(t, d).put("stored", accountDefinition("stored"), 1)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Dynamic.Scan.Stored, cfg.Accounts.Dynamic.Scan.Interval = []string{"stored"}, time.Second
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	agent := connectDynamicAgent(t, b, "agent-1", "eu")
	agent.accept(agent.waitForAssignment("stored"))
	waitForAccountStatus(b, "stored", `"ACTIVE"`)
	for _, c := range activeAccountCases() {
		method, path, _ := strings.Cut(c.endpoint, " ")
		// Retry, because a scan may update the account concurrently.
		b.WaitFor(fmt.Sprintf("%s returns %d … %s", c.endpoint, c.wantCode, c.wantBody), func() bool {
			code, response := b.Do(method, path, c.body)
			return code == c.wantCode && strings.Contains(strings.ReplaceAll(response, `": `, `":`), c.wantBody)
		})
	}
	agent.WaitForFrame("the end of the session", func(f *linkv1.SessionDown) bool {
		return strings.Contains(f.GetClose().GetReason(), "requested by a user")
	})
}

func TestAccountsAPI_RespondsAsDocumented(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	// Create Clouddriver's accounts table as its migrations do.
	d.Exec(t, `CREATE TABLE accounts (id varchar(255) PRIMARY KEY, type varchar(50), body json, created_at bigint, last_modified_at bigint, last_modified_by varchar(255))`)
	d.Exec(t, `INSERT INTO accounts VALUES ('stored', 'kubernetes', ?, 1, 1, 'x')`,
		accountDefinition("stored", `,"type":"kubernetes","cacheThreads":1,"permissions":{}`))
	adminToken, err := os.ReadFile(b.Config.Admin.TokenFile)
	if err != nil {
		t.Fatal(err)
	}
	operator := apiUser{t: t, b: b, token: strings.TrimSpace(string(adminToken))}
	tokens := map[string]string{"operator": operator.token, "nobody": "fla_guessed",
		"viewer": operator.createToken(&adminv1.CreateTokenRequest{Role: "viewer"}).token,
		"manager": operator.createToken(&adminv1.CreateTokenRequest{Role: "account-manager",
			Accounts: []string{"api-*"}}).token}
	b.WaitFor("the accounts are loaded", func() bool { code, _ := b.Get("/v1/accounts"); return code == http.StatusOK })
	for _, c := range apiCases() {
		method, path, _ := strings.Cut(c.endpoint, " ")
		code, response := b.WithToken(tokens[c.role]).Do(method, path, c.body)
		if code != c.wantCode || !strings.Contains(strings.ReplaceAll(response, `": `, `":`), c.wantBody) {
			t.Errorf("%s: %s %s\n got %d %s\nwant %d … %s", c.role, c.endpoint, c.body, code, response, c.wantCode,
				c.wantBody)
		}
		if strings.Contains(response, "s3cret") {
			t.Errorf("%s shows a credential: %s", c.endpoint, response)
		}
	}
	if n := d.CountRows(t, "fairlead_dynamic", "sealed LIKE '%s3cret%' OR definition LIKE '%s3cret%'"); n != 0 {
		t.Error("a credential is in plaintext in the database")
	}
	if n := d.CountRows(t, "fairlead_audit",
		"action = 'dynamic.activate' AND target = 'api-a' AND actor = 'admin.tokenFile'"); n != 1 {
		t.Errorf("%d audit entries of the activation", n)
	}
	for _, action := range []string{"put", "delete"} {
		if n := d.CountRows(t, "fairlead_audit",
			"action = ? AND target = 'other' AND outcome LIKE '%account-manager role for the account%'", "dynamic."+action); n != 1 {
			t.Errorf("%d audit entries of the refused %s", n, action)
		}
	}
}

func TestAccountsAPI_CanBeDisabled(t *testing.T) {
	t.Parallel()
	cfg := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	cfg.Accounts.Dynamic.Disabled = true
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	for _, call := range []string{"POST /v1/accounts", "PUT /v1/accounts/a", "POST /armory/accounts/dynamic",
		"PUT /armory/accounts/dynamic", "PATCH /armory/accounts", "DELETE /armory/accounts"} {
		method, path, _ := strings.Cut(call, " ")
		body := accountDefinition("a")
		switch {
		case method == http.MethodPatch:
			body = `[{"name":"a","state":"ACTIVE"}]`
		case method == http.MethodDelete:
			body = `["a"]`
		}
		if code, response := b.Do(method, path, body); code != http.StatusNotImplemented {
			t.Errorf("%s: %d %s", call, code, response)
		}
	}
}

// TestAccountsAPI_DocsListTestedEndpoints compares docs/reference/api.md with the cases above.
func TestAccountsAPI_DocsListTestedEndpoints(t *testing.T) {
	codes := map[string][]string{}
	var order []string
	for _, c := range slices.Concat(apiCases(), activeAccountCases()) {
		call, _, _ := strings.Cut(c.endpoint, "?")
		for _, name := range []string{"api-a", "api-b", "nobody", "other", "armory-a", "armory-b", "stored",
			"test-bridge", "agent-1"} {
			call = strings.ReplaceAll(call, "/"+name, "/NAME")
		}
		if codes[call] == nil {
			order = append(order, call)
		}
		if code := fmt.Sprint(c.wantCode); !slices.Contains(codes[call], code) {
			codes[call] = append(codes[call], code)
		}
	}
	var table strings.Builder
	for _, call := range order {
		slices.Sort(codes[call])
		fmt.Fprintf(&table, "| `%s` | %s |\n", call, strings.Join(codes[call], ", "))
	}
	page, err := os.ReadFile(filepath.Join("..", "docs", "reference/api.md"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(page), table.String()) {
		t.Errorf("docs/reference/api.md does not list the endpoints and codes that are tested:\n%s", table.String())
	}
}
