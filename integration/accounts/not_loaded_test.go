package accounts

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// problemTimeout exceeds the minute that an agent must stay connected to count as stable again. On a slow machine, the
// test's restarts cause outages that are long enough to make it unstable.
const problemTimeout = 90 * time.Second

// awaitProblem waits until every bridge reports the account with a state, a code and a first fix that contains advice.
func (s *fixture) awaitProblem(account, state string, code reasoncode.Code, advice string) {
	s.t.Helper()
	for _, bridge := range s.Bridges {
		client, err := bridge.AdminClient()
		must.NoError(s.t, err)
		must.NoError(s.t, testenv.Wait(must.Context(s.t, problemTimeout), func(ctx context.Context) error {
			got, err := client.GetAccount(ctx, connect.NewRequest(&adminv1.GetAccountRequest{Name: account}))
			if err != nil {
				return err
			}
			if a := got.Msg.GetAccount(); a.GetState() != state || a.GetProblemCode() != string(code) ||
				code != "" && !strings.Contains(got.Msg.GetFindings()[0].GetFix(), advice) {
				return fmt.Errorf("got %v, want %s with %q", got.Msg, state, code)
			}
			return nil
		}))
	}
}

// awaitReadiness waits until the first agent's readiness probe has the status and contains text.
func (s *fixture) awaitReadiness(status int, text string) {
	s.t.Helper()
	must.NoError(s.t, testenv.Wait(must.Context(s.t, time.Minute), func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Agents[0].Admin+"/readyz", nil)
		must.NoError(s.t, err)
		got, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer func() { _ = got.Body.Close() }()
		body, err := io.ReadAll(got.Body)
		if got.StatusCode != status || !strings.Contains(string(body), text) {
			return fmt.Errorf("got %s: %s", got.Status, body)
		}
		return err
	}))
}

func TestAccounts_ReportWhyTheyAreNotServed(t *testing.T) {
	s := newFixture(t, testenv.Options{Cluster: testenv.EmbeddedCluster, Clouddriver: testenv.NoClouddriver,
		Bridges: 2, AgentsPerCluster: 2, Vault: true, WithoutKubectl: true})
	ctx, dir := must.Context(t, 10*time.Minute), t.TempDir()
	down := httpproxy.Start(t, httpproxy.Hooks{
		Request: func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }}, s.Vault.URL)
	accounts := append(s.accounts(), map[string]any{"name": "vaulted",
		"kubeconfigFile": "encryptedFile:vault!e:secret!p:clusters/second!k:kubeconfig"})
	for name, content := range map[string]string{"malformed": "clusters: [", "unreachable": `current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
users: [{name: u, user: {}}]
clusters: [{name: c, cluster: {server: "` + down.URL + `"}}]`} {
		must.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		accounts = append(accounts, map[string]any{"name": name, "kubeconfigFile": filepath.Join(dir, name)})
	}
	s.writeAccounts(accounts...)
	must.NoError(t, s.Restart(ctx, "agent", 0, false)) // Accounts that nobody serves do not delay readiness.
	s.awaitProblem("malformed", "refused", reasoncode.InvalidConfiguration, "kubeconfig")
	s.awaitProblem("unreachable", "connected", reasoncode.Unreachable, "API server")
	s.awaitProblem("vaulted", "refused", reasoncode.SecretUnreadable, "policy")

	// The second replica loads the account, and then the first one is replaced while Vault is sealed.
	s.storeKubeconfig(0, "vaulted")
	s.awaitProblem("vaulted", "connected", "", "")
	must.NoError(t, s.Stop(ctx, "agent", 0, false))
	s.awaitProblem("vaulted", "stale", "", "")
	replica := readConfig(t, s.Agents[1].Config)
	replica["secrets"], replica["kubernetes"] = s.config["secrets"], s.config["kubernetes"]
	must.NoError(t, writeConfig(s.Agents[1].Config, replica))
	s.awaitProblem("vaulted", "connected", "", "")
	_, err := s.Vault.Call(ctx, http.MethodPut, "sys/seal", nil)
	must.NoError(t, err)
	s.awaitProblem("vaulted", "connected", reasoncode.VaultSealed, "unseal")
	started := make(chan error, 1)
	go func() { started <- s.Start(ctx, "agent", 0) }()
	s.awaitReadiness(http.StatusServiceUnavailable, "Vault is sealed")
	must.NoError(t, s.Stop(ctx, "agent", 1, false))
	s.awaitProblem("vaulted", "stale", reasoncode.VaultSealed, "unseal")
	must.NoError(t, <-started)

	s.testRevokedToken(ctx)
}

// testRevokedToken revokes all tokens, and gives the running first agent a new one.
func (s *fixture) testRevokedToken(ctx context.Context) {
	client, err := s.Bridges[0].AdminClient()
	must.NoError(s.t, err)
	tokens, err := client.ListTokens(ctx, connect.NewRequest(&adminv1.ListTokensRequest{}))
	must.NoError(s.t, err)
	for _, token := range tokens.Msg.GetTokens() {
		_, err := client.RevokeToken(ctx, connect.NewRequest(&adminv1.RevokeTokenRequest{Id: token.GetId()}))
		must.NoError(s.t, err)
	}
	s.awaitProblem("demo", "stale", reasoncode.Revoked, "new token")
	token, err := client.CreateToken(ctx, connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"*"}}))
	must.NoError(s.t, err)
	file := filepath.Join(filepath.Dir(s.Agents[0].Config), "token")
	must.NoError(s.t, os.WriteFile(file, []byte(token.Msg.GetToken()), 0o600))
	s.awaitProblem("demo", "connected", "", "")
}
