package bridge_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/wake"
)

// seedLargeFleet stores 10,000 accounts, each with a token and 100 CRDs. Nine in ten have an agent on a fake bridge.
func seedLargeFleet(b *testing.B, d *storetest.DB) {
	const batches, batchSize = 50, 200
	var kinds []string
	for i := range 100 {
		kinds = append(kinds, fmt.Sprintf(`{"kubernetesKind":"Kind%d.example.com"}`, i))
	}
	facts := `{"serverVersion":"v1.34.2","namespaces":["default"],"customResources":[` + strings.Join(kinds, ",") + `]}`
	const declaration = `{"permissions":{"READ":{"roles":["dev"]},"WRITE":{"roles":["dev"]}}}`

	s := d.Open(b)
	for batch := range batches {
		var accounts, tokens []any
		var agents []store.Agent
		for i := range batchSize {
			name := fmt.Sprint("cluster-", batch, "-", i)
			accounts = append(accounts, name, name, declaration, facts, name)
			tokens = append(tokens, name, fmt.Appendf(nil, "%32s", name), `["`+name+`"]`)
			agents = append(agents, store.Agent{SessionID: name, BridgeName: "other", Name: name, HasAgentRow: true,
				Version: "v1.0.0", Capability: 6,
				Accounts: []string{name}, DescriptionJSON: `{"name":"` + name + `","version":"v1.0.0","capability":6}`})
		}
		d.Exec(b, `INSERT INTO fairlead_account (name, folded, declaration, facts, agent, last_seen, removing, revision) VALUES `+
			strings.Repeat(`,(?, ?, ?, ?, ?, 1, FALSE, 1)`, batchSize)[1:], accounts...)
		d.Exec(b, `INSERT INTO fairlead_token (id, hash, patterns, description, created, expires, last_used, revoked) VALUES `+
			strings.Repeat(`,(?, ?, ?, '', 1, 0, 0, 0)`, batchSize)[1:], tokens...)
		must.NoError(b, s.PutAgents(b.Context(), agents[batchSize/10:]))
	}

	heartbeat := func() error { return s.RecordBridgeHeartbeat(context.Background(), store.Bridge{Name: "other"}) }
	must.NoError(b, heartbeat())
	var heartbeats sync.WaitGroup
	b.Cleanup(heartbeats.Wait)
	ctx := b.Context()
	heartbeats.Go(func() {
		for range wake.Every(ctx, 3*time.Second) {
			if err := heartbeat(); err != nil {
				b.Error(err)
			}
		}
	})
}

// BenchmarkLargeFleet measures the admin API's lists, a scrape and the console's pages. All accounts are in one group.
func BenchmarkLargeFleet(b *testing.B) {
	d := storetest.Migrated(b)
	seedLargeFleet(b, d)
	cfg := bridgetest.NewConfig(b, d.DSN)
	cfg.Accounts.Groups = []groupspec.Spec{{Name: "fleet", Accounts: []string{"*"}}}
	bridge := bridgetest.Run(b, cfg)
	bridge.WaitForReady()

	content, err := os.ReadFile(cfg.Admin.TokenFile)
	must.NoError(b, err)
	token := strings.TrimSpace(string(content))
	cookies, err := cookiejar.New(nil)
	must.NoError(b, err)
	client := &http.Client{Jar: cookies, Transport: &http.Transport{DisableKeepAlives: true}}
	login, err := client.PostForm(bridge.URL+"/console/login", url.Values{"token": {token}})
	must.NoError(b, err)
	must.NoError(b, login.Body.Close())

	measure := func(b *testing.B, method, path string) {
		b.ReportAllocs()
		for range b.N {
			request, err := http.NewRequestWithContext(b.Context(), method, bridge.URL+path, http.NoBody)
			must.NoError(b, err)
			request.Header.Set("Authorization", "Bearer "+token)
			request.Header.Set("Content-Type", "application/proto")
			response, err := client.Do(request)
			must.NoError(b, err)
			size, err := io.Copy(io.Discard, response.Body)
			must.NoError(b, err)
			must.NoError(b, response.Body.Close())
			if response.StatusCode != http.StatusOK || response.Request.URL.Path != path {
				b.Fatalf("got %s from %s", response.Status, response.Request.URL)
			}
			b.ReportMetric(float64(size), "B/response")
		}
	}
	for _, name := range []string{"GetStatus", "Diagnose", "ListAccounts", "ListAgents", "ListTokens"} {
		b.Run(name, func(b *testing.B) { measure(b, http.MethodPost, "/fairlead.admin.v1.AdminService/"+name) })
	}
	b.Run("metrics", func(b *testing.B) {
		b.ReportAllocs()
		for range b.N {
			if code, _ := bridge.Get("http://" + cfg.Metrics.Address + "/metrics"); code != http.StatusOK {
				b.Fatalf("got the status %d", code)
			}
		}
	})
	for _, page := range []string{"", "accounts", "accounts/cluster-1-1", "agents", "tokens", "groups/fleet"} {
		b.Run("console/"+page, func(b *testing.B) { measure(b, http.MethodGet, "/console/"+page) })
	}
}
