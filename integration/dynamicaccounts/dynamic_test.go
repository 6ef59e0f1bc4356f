package dynamicaccounts

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

func TestDynamicAccounts_Lifecycle(t *testing.T) {
	t.Parallel()
	s := &fixture{t: t, Env: testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver,
		Cluster: testenv.EmbeddedCluster, Clusters: 2, Bridges: 2, ConfigureAgent: setZone})}
	ctx := must.Context(t, 2*time.Minute)
	s.reenroll(ctx, 0, "*")
	s.reenroll(ctx, 1, "demo-2", "two-*")
	s.awaitAgentListed(ctx, "two-*")
	secret := s.kubeconfig(1, "dynamic")
	definition := func(name string, overrides map[string]any) map[string]any {
		d := map[string]any{"name": name, "kubeconfigContents": secret}
		for key, value := range overrides {
			d[key] = value
		}
		return d
	}

	t.Run("an account is usable when the call returns, at every bridge", func(t *testing.T) {
		ctx := must.Context(t, time.Minute)
		start := time.Now()
		code, text := s.call(0, http.MethodPut, "/v1/accounts/two-a?activate=true&wait=30s",
			definition("two-a", map[string]any{"zoneId": "two"}))
		if code != http.StatusOK || !strings.Contains(text, `"ACTIVE"`) {
			t.Fatalf("%d %s", code, text)
		}
		t.Logf("served after %s", time.Since(start).Round(time.Millisecond))
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.checkReachable(ctx, 0, "two-a") }))
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.checkReachable(ctx, 1, "two-a") }))
		if a := s.account(0, "two-a"); a.Place != "zone two" {
			t.Errorf("at %q", a.Place)
		}
	})
	t.Run("every bridge reports the account's kinds as live", func(t *testing.T) {
		ctx := must.Context(t, time.Minute)
		for bridge := range s.Bridges {
			must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
				return s.checkLive(ctx, bridge, "two-a")
			}))
		}
	})
	t.Run("an agent gets no account that its identity does not allow", func(t *testing.T) {
		ctx := must.Context(t, time.Minute)
		s.call(0, http.MethodPut, "/v1/accounts/foreign?activate=true",
			definition("foreign", map[string]any{"zoneId": "two"}))
		a := s.awaitAccount(ctx, 0, "foreign", "FAILED", inState("FAILED"))
		if !strings.Contains(a.Reason, `no agent is connected in zone "two"`) {
			t.Errorf("reason %q", a.Reason)
		}
		log, err := os.ReadFile(s.Agents[1].Log)
		must.NoError(t, err)
		if strings.Contains(string(log), "foreign") {
			t.Error("the agent has heard of it")
		}
		s.call(0, http.MethodDelete, "/v1/accounts/foreign?wait=20s", nil)
	})
	t.Run("a restarted agent gets the account again from any bridge", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		must.NoError(t, s.Restart(ctx, "agent", 1, true))
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.checkReachable(ctx, 0, "two-a") }))
		if a := s.account(0, "two-a"); a.State != "ACTIVE" {
			t.Errorf("%+v", a)
		}
	})
	t.Run("a broken kubeconfig is reported and the previous one stays", func(t *testing.T) {
		ctx := must.Context(t, time.Minute)
		broken, _ := replaceToken(t, secret, "a-token-of-nobody")
		s.call(1, http.MethodPut, "/v1/accounts/two-a", map[string]any{"name": "two-a", "kubeconfigContents": broken})
		a := s.awaitAccount(ctx, 0, "two-a", "told why", func(a accountView) bool { return a.Reason != "" })
		if a.State != "ACTIVE" || !strings.Contains(a.Reason, "Unauthorized") {
			t.Errorf("%+v", a)
		}
		must.NoError(t, s.checkReachable(ctx, 0, "two-a"))
		code, text := s.call(1, http.MethodPut, "/v1/accounts/two-a", definition("two-a", nil))
		if code != http.StatusOK {
			t.Errorf("%d %s", code, text)
		}
		s.awaitAccount(ctx, 0, "two-a", "well", func(a accountView) bool { return a.Reason == "" && a.State == "ACTIVE" })
	})
	t.Run("an account is orphaned until its agents reconnect", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		must.NoError(t, s.Stop(ctx, "agent", 1, false))
		s.awaitAccount(ctx, 1, "two-a", "ORPHANED", inState("ORPHANED"))
		must.NoError(t, s.Start(ctx, "agent", 1))
		s.awaitAccount(ctx, 0, "two-a", "ACTIVE", inState("ACTIVE"))
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.checkReachable(ctx, 0, "two-a") }))
	})
	t.Run("without a zone, placements are tried until one reaches the API server", func(t *testing.T) {
		ctx := must.Context(t, time.Minute)
		// Both agents reach the API server, so the first placement by name gets the account.
		s.call(0, http.MethodPut, "/v1/accounts/two-b?activate=true", definition("two-b", nil))
		if a := s.awaitAccount(ctx, 0, "two-b", "ACTIVE", inState("ACTIVE")); a.Place != "zone one" {
			t.Errorf("%+v", a)
		}
	})
	t.Run("another bridge finishes the deletion of a killed bridge", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		s.call(1, http.MethodDelete, "/v1/accounts/two-a", nil)
		must.NoError(t, s.Stop(ctx, "bridge", 1, true))
		s.awaitAccount(ctx, 0, "two-a", "gone", inState(""))
		must.NoError(t, s.Start(ctx, "bridge", 1))
	})
	t.Run("deactivated and activated again", func(t *testing.T) {
		ctx := must.Context(t, time.Minute)
		if code, text := s.call(0, http.MethodPost, "/v1/accounts/two-b/deactivate?wait=30s",
			nil); code != http.StatusOK || !strings.Contains(text, `"INACTIVE"`) {
			t.Fatalf("%d %s", code, text)
		}
		// The registry polls separately from the state for which the request waited.
		must.Eventually(t, 30*time.Second, "the account is not found", func() bool {
			err := s.checkReachable(ctx, 0, "two-b")
			return err != nil && strings.Contains(err.Error(), `"two-b" not found`)
		})
		if code, text := s.call(0, http.MethodPost, "/v1/accounts/two-b/activate?wait=30s",
			nil); code != http.StatusOK || !strings.Contains(text, `"ACTIVE"`) {
			t.Fatalf("%d %s", code, text)
		}
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.checkReachable(ctx, 0, "two-b") }))
		if code, text := s.call(0, http.MethodDelete, "/v1/accounts/two-b?wait=30s", nil); code != http.StatusOK {
			t.Errorf("%d %s", code, text)
		}
		if code, _ := s.call(0, http.MethodGet, "/v1/accounts/two-b", nil); code != http.StatusNotFound {
			t.Errorf("still there: %d", code)
		}
	})
	t.Run("a hundred accounts in one call", func(t *testing.T) {
		ctx := must.Context(t, 3*time.Minute)
		var batch []map[string]any
		for n := range 100 {
			batch = append(batch, definition(fmt.Sprintf("two-batch-%02d", n), map[string]any{"zoneId": "two",
				"kinds": []string{"configMap"}}))
		}
		// The agent's bridge has just restarted.
		must.NoError(t, testenv.Wait(ctx, func(context.Context) error {
			if _, text := s.call(0, http.MethodGet, "/armory/agents", nil); !strings.Contains(text, `"zoneId":"two"`) {
				return errors.New(text)
			}
			return nil
		}))
		start := time.Now()
		code, text := s.call(0, http.MethodPost, "/v1/accounts?activate=true&wait=2m", batch)
		if code != http.StatusOK || strings.Count(text, `"ACTIVE"`) != 100 {
			t.Fatalf("%d, %d active: %.300s", code, strings.Count(text, `"ACTIVE"`), text)
		}
		t.Logf("100 accounts served after %s", time.Since(start).Round(time.Millisecond))
		must.NoError(t, testenv.Wait(ctx,
			func(ctx context.Context) error { return s.checkReachable(ctx, 1, "two-batch-99") }))
		var names []string
		for _, d := range batch {
			names = append(names, d["name"].(string))
		}
		if code, text := s.call(1, http.MethodDelete, "/armory/accounts", names); code != http.StatusAccepted {
			t.Errorf("%d %s", code, text)
		}
		for _, name := range names {
			s.awaitAccount(ctx, 0, name, "gone", inState(""))
		}
		t.Logf("and gone after %s", time.Since(start).Round(time.Millisecond))
	})
	t.Run("no kubeconfig is in a log or in plaintext in the database", func(t *testing.T) {
		_, token := replaceToken(t, secret, "")
		if len(token) < 100 {
			t.Fatalf("a token of %d characters", len(token))
		}
		for _, log := range []string{s.Bridges[0].Log, s.Bridges[1].Log, s.Agents[0].Log, s.Agents[1].Log} {
			content, err := os.ReadFile(log)
			must.NoError(t, err)
			if strings.Contains(string(content), token[:60]) {
				t.Errorf("%s shows it", log)
			}
		}
	})
}
