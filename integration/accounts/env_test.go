package accounts

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.yaml.in/yaml/v3"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// fixture is an environment in which tests change the first agent's configuration at run time.
type fixture struct {
	*testenv.Env

	t      *testing.T
	config map[string]any // the first agent's configuration
}

// newFixture starts the environment and gives each agent a token for all accounts.
func newFixture(t *testing.T, options testenv.Options) *fixture {
	t.Helper()
	s := &fixture{t: t, Env: testenv.UpForTest(t, options)}
	ctx := must.Context(t, time.Minute)
	client, err := s.Bridges[0].AdminClient()
	must.NoError(t, err)
	for n, agent := range s.Agents {
		token, err := client.CreateToken(ctx, connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"*"}}))
		must.NoError(t, err)
		must.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(agent.Config), "token"), []byte(token.Msg.GetToken()),
			0o600))
		if n > 0 {
			must.NoError(t, s.Restart(ctx, "agent", n, false))
		}
	}
	s.config = readConfig(t, s.Agents[0].Config)
	if s.Vault != nil {
		s.config["secrets"] = map[string]any{"refreshSeconds": 2,
			"vault": map[string]any{"enabled": true, "authMethod": "TOKEN", "url": s.Vault.TLSURL,
				"tokenFile": s.Vault.TokenFile, "noProxy": true, "tls": map[string]any{"cacertFile": s.Vault.CAFile}}}
		must.NoError(t, writeConfig(s.Agents[0].Config, s.config))
	}
	must.NoError(t, s.Restart(ctx, "agent", 0, false))
	return s
}

func (s *fixture) accounts() []any {
	return s.config["kubernetes"].(map[string]any)["accounts"].([]any)
}

// writeAccounts replaces the accounts in the first agent's configuration.
func (s *fixture) writeAccounts(accounts ...any) {
	s.t.Helper()
	s.config["kubernetes"].(map[string]any)["accounts"] = accounts
	must.NoError(s.t, writeConfig(s.Agents[0].Config, s.config))
}

func readConfig(t *testing.T, file string) map[string]any {
	t.Helper()
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	var config map[string]any
	must.NoError(t, yaml.Unmarshal(content, &config))
	return config
}

func writeConfig(file string, config map[string]any) error {
	content, err := yaml.Marshal(config)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file+".part", content, 0o600); err != nil {
		return err
	}
	return os.Rename(file+".part", file)
}

// storeKubeconfig creates a service account in a cluster and stores its kubeconfig in Vault. It returns the version of
// the secret.
func (s *fixture) storeKubeconfig(cluster int, user string) (version any) {
	s.t.Helper()
	content, err := testenv.ServiceAccountKubeconfig(s.t.Context(), s.Clusters[cluster].Kubeconfig, user)
	must.NoError(s.t, err)
	if _, err := clientcmd.Load(content); err != nil {
		s.t.Fatal(err)
	}
	response, err := s.Vault.Call(s.t.Context(), http.MethodPost, "secret/data/clusters/second",
		map[string]any{"data": map[string]any{"kubeconfig": string(content)}})
	must.NoError(s.t, err)
	data, _ := response["data"].(map[string]any)
	return data["version"]
}

// kubeconfigInVault returns the kubeconfig that is stored in Vault.
func (s *fixture) kubeconfigInVault() []byte {
	s.t.Helper()
	response, err := s.Vault.Call(s.t.Context(), http.MethodGet, "secret/data/clusters/second", nil)
	must.NoError(s.t, err)
	data, _ := response["data"].(map[string]any)
	data, _ = data["data"].(map[string]any)
	text, _ := data["kubeconfig"].(string)
	return []byte(text)
}

func (s *fixture) awaitListed(ctx context.Context, account string, want bool) error {
	return testenv.Wait(ctx, func(ctx context.Context) error {
		names, err := s.REST().Accounts(ctx)
		if err == nil && slices.Contains(names, account) != want {
			err = fmt.Errorf("accounts %v; %s shall be among them: %v", names, account, want)
		}
		return err
	})
}

// checkState returns an error unless the bridge lists the account in a matching state. It does not wait.
func (s *fixture) checkState(ctx context.Context, account string, matches func(string) bool) error {
	client, err := s.Bridges[0].AdminClient()
	if err != nil {
		return err
	}
	response, err := client.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
	if err != nil {
		return err
	}
	for _, a := range response.Msg.GetAccounts() {
		if a.GetName() == account && matches(a.GetState()) {
			return nil
		}
	}
	return fmt.Errorf("account %s: %v", account, response.Msg.GetAccounts())
}

// getFromAgent decodes the JSON response of an agent's admin endpoint.
func (s *fixture) getFromAgent(ctx context.Context, agent int, path string, response any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Agents[agent].Admin+path, nil)
	if err != nil {
		return err
	}
	got, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = got.Body.Close() }()
	body, err := io.ReadAll(got.Body)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, response)
}

// watchStatus is an entry of an agent's /watches endpoint.
type watchStatus struct {
	Kind    string
	Relists int
}

// watches returns the first agent's watches, by account and state.
func (s *fixture) watches(ctx context.Context) (all map[string]map[string][]watchStatus) {
	s.t.Helper()
	must.NoError(s.t, s.getFromAgent(ctx, 0, "/watches", &all))
	return all
}

// relistCounts returns how often each of the first agent's watches has relisted, keyed by "account kind".
func (s *fixture) relistCounts(ctx context.Context) map[string]int {
	s.t.Helper()
	counts := map[string]int{}
	for account, states := range s.watches(ctx) {
		for _, watches := range states {
			for _, w := range watches {
				counts[account+" "+w.Kind] = w.Relists
			}
		}
	}
	return counts
}

func (s *fixture) application(ctx context.Context, account string) (*scenario.Application, error) {
	cluster := 0
	if account != s.Clusters[0].Account {
		cluster = 1
	}
	kube, err := s.Kube(cluster)
	if err != nil {
		return nil, err
	}
	app := &scenario.Application{REST: s.REST(), Kube: kube, Account: account, App: "accounts", Namespace: "accounts-" +
		account}
	return app, app.EnsureNamespace(ctx)
}

func (s *fixture) deploy(ctx context.Context, account string, replicas int, setting string) error {
	app, err := s.application(ctx, account)
	if err != nil {
		return err
	}
	_, err = app.Deploy(ctx, app.Manifests(replicas, setting)...)
	return err
}

// deployAndWait deploys the application and waits until the cached views show it.
func (s *fixture) deployAndWait(ctx context.Context, account string, replicas int, setting string) {
	s.t.Helper()
	must.NoError(s.t, s.deploy(ctx, account, replicas, setting))
	app, err := s.application(ctx, account)
	must.NoError(s.t, err)
	_, _, err = app.AwaitViews(ctx, scenario.Running(replicas))
	must.NoError(s.t, err)
}
