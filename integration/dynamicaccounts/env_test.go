// Package dynamicaccounts tests how dynamic accounts are assigned to agents, with real clusters and a real database.
package dynamicaccounts

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// fixture is a test environment with helpers for the dynamic accounts API.
type fixture struct {
	*testenv.Env

	t *testing.T
}

// setZone puts the first cluster's agent in zone "one" and other agents in zone "two".
func setZone(config map[string]any) {
	accounts := config["kubernetes"].(map[string]any)["accounts"].([]any)
	config["zoneId"] = map[bool]string{true: "one", false: "two"}[accounts[0].(map[string]any)["name"] == "demo"]
}

// reenroll restarts an agent with a new token for the given account patterns.
func (s *fixture) reenroll(ctx context.Context, agent int, patterns ...string) {
	s.t.Helper()
	must.NoError(s.t, scenario.Reenroll(ctx, s.Env, agent, patterns...))
}

// awaitAgentListed waits until every bridge can find an agent that was enrolled for a pattern. An agent is ready before
// its bridge has stored the session, and until then another bridge fails its accounts for lack of an agent.
func (s *fixture) awaitAgentListed(ctx context.Context, pattern string) {
	s.t.Helper()
	db, err := sql.Open("mysql", s.MySQL.DSN)
	must.NoError(s.t, err)
	defer db.Close()
	must.NoError(s.t, testenv.Wait(ctx, func(ctx context.Context) error {
		var n int
		err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM fairlead_agent WHERE patterns LIKE ?",
			"%"+pattern+"%").Scan(&n)
		if err == nil && n == 0 {
			err = fmt.Errorf("no agent is listed for %s", pattern)
		}
		return err
	}))
}

// kubeconfig returns a kubeconfig for a dedicated service account in a cluster.
func (s *fixture) kubeconfig(cluster int, user string) string {
	s.t.Helper()
	content, err := testenv.ServiceAccountKubeconfig(s.t.Context(), s.Clusters[cluster].Kubeconfig, user)
	must.NoError(s.t, err)
	return string(content)
}

// replaceToken returns the kubeconfig with a new token, and the previous token.
func replaceToken(t *testing.T, kubeconfig, token string) (changed, previous string) {
	t.Helper()
	config, err := clientcmd.Load([]byte(kubeconfig))
	must.NoError(t, err)
	for _, user := range config.AuthInfos {
		previous, user.Token = user.Token, token
	}
	content, err := clientcmd.Write(*config)
	must.NoError(t, err)
	return string(content), previous
}

// call sends a request to a bridge's REST API. A string body is sent as is, a nil body is omitted, and any other body
// is encoded as JSON.
func (s *fixture) call(bridge int, method, path string, body any) (code int, responseBody string) {
	s.t.Helper()
	var content []byte
	switch b := body.(type) {
	case nil:
	case string:
		content = []byte(b)
	default:
		var err error
		content, err = json.Marshal(b)
		must.NoError(s.t, err)
	}
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.Bridges[bridge].Admin+path,
		bytes.NewReader(content))
	must.NoError(s.t, err)
	token, err := os.ReadFile(s.Bridges[bridge].AdminTokenFile)
	must.NoError(s.t, err)
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	got, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	must.NoError(s.t, err)
	return got.StatusCode, string(text)
}

// accountView is the response of GET /v1/accounts/{name}.
type accountView struct {
	Name, State, Reason, Place, Agent, Revision string
}

func (s *fixture) account(bridge int, name string) accountView {
	s.t.Helper()
	var a accountView
	if code, text := s.call(bridge, http.MethodGet, "/v1/accounts/"+name, nil); code == http.StatusOK {
		must.NoError(s.t, json.Unmarshal([]byte(text), &a))
	}
	return a
}

// awaitAccount waits until an account matches a condition, and returns the account.
func (s *fixture) awaitAccount(ctx context.Context, bridge int, name, what string, matches func(accountView) bool) (
	a accountView) {
	s.t.Helper()
	must.NoError(s.t, testenv.Wait(ctx, func(context.Context) error {
		if a = s.account(bridge, name); !matches(a) {
			return fmt.Errorf("account %s shall be %s: %+v", name, what, a)
		}
		return nil
	}))
	return a
}

func inState(state string) func(accountView) bool {
	return func(a accountView) bool { return a.State == state }
}

// checkLive returns an error unless a bridge reports all of an account's kinds as in sync with the cluster.
func (s *fixture) checkLive(ctx context.Context, bridge int, account string) error {
	client, err := s.Bridges[bridge].AdminClient()
	if err != nil {
		return err
	}
	listed, err := client.ListAccounts(ctx,
		connect.NewRequest(&adminv1.ListAccountsRequest{KindsOf: []string{account}}))
	if err != nil {
		return err
	}
	for _, a := range listed.Msg.GetAccounts() {
		if a.GetName() == account && len(a.GetKindsLive()) > 0 && len(a.GetKindsPending()) == 0 {
			return nil
		}
	}
	return fmt.Errorf("bridge %d does not say that account %s is live", bridge, account)
}

// checkReachable reads a ConfigMap from an account's cluster through a bridge.
func (s *fixture) checkReachable(ctx context.Context, bridge int, account string) error {
	client, err := s.Bridges[bridge].AdminClient()
	if err != nil {
		return err
	}
	request := connect.NewRequest(&adminv1.ExecuteRequest{Account: account, Arguments: []string{"-o", "json",
		"--namespace=default", "get", "configMap", "kube-root-ca.crt"}, TimeoutMs: 20_000})
	token, err := os.ReadFile(s.Bridges[bridge].AdminTokenFile)
	if err != nil {
		return err
	}
	request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	stream, err := client.Execute(ctx, request)
	if err != nil {
		return err
	}
	defer stream.Close()
	var output bytes.Buffer
	code := int32(-1)
	for stream.Receive() {
		output.Write(stream.Msg().GetStderr())
		if exit, ok := stream.Msg().GetFrame().(*adminv1.ExecuteResponse_ExitCode); ok {
			code = exit.ExitCode
		}
	}
	if code != 0 {
		return fmt.Errorf("exit code %d: %s %w", code, output.String(), stream.Err())
	}
	return stream.Err()
}
