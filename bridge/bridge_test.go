package bridge_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/parallel"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
	"github.com/fairlead/fairlead/testenv"
)

func TestMain(m *testing.M) {
	parallel.RaiseDefault()
	goleak.VerifyTestMain(m)
}

func TestBridge_SendsResourceSizeLimitToAgents(t *testing.T) {
	t.Parallel()
	c := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	c.Cache.MaximumBodyBytes = 3 << 20
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	welcome := b.ConnectAgent(bridgetest.NewHello("agent")).WaitForFrame("welcome", func(f *linkv1.SessionDown) bool {
		return f.GetWelcome() != nil
	}).GetWelcome()
	if welcome.GetMaximumBodyBytes() != 3<<20 {
		t.Errorf("%v", welcome)
	}
}

func TestBridge_AcceptsMoreThan6MiBOfAccounts(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	hello := bridgetest.NewHello("agent")
	for i := range 20 {
		hello.Accounts = append(hello.Accounts,
			&linkv1.Account{Name: fmt.Sprintf("a%d", i),
				RequiredGroupMembership: []string{strings.Repeat("g", 350_000)}})
	}
	b.ConnectAgent(hello).WaitForFrame("a verdict", func(f *linkv1.SessionDown) bool {
		return f.GetVerdict().GetAccepted()
	})
}

func TestBridge_StartsServesAndStops(t *testing.T) {
	t.Parallel()
	d := storetest.Start(t).NewDatabase(t)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	for _, path := range []string{"/livez", "/healthz", "/debug/pprof/goroutine?debug=1"} {
		if code, body := b.Get(path); code != http.StatusOK {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}
	checkOnlyHealthIsPublic(t, b)
	var health struct{ Status string }
	if _, body := b.Get("/healthz"); json.Unmarshal([]byte(body), &health) != nil || health.Status != "ok" {
		t.Errorf("healthz: %s", body)
	}
	// Clouddriver may run as another user in the pod's group, and needs only the plugin secret.
	for file, mode := range map[string]os.FileMode{b.Config.Admin.TokenFile: 0o600, b.Config.Plugin.SecretFile: 0o640} {
		if info, err := os.Stat(file); err != nil || info.Mode().Perm() != mode {
			t.Errorf("%s: %v, %v", file, info, err)
		}
	}
	_, metrics := b.Get("http://" + b.Config.Metrics.Address + "/metrics")
	for _, name := range []string{"fairlead_bridge_info", "fairlead_bridge_sessions",
		"fairlead_bridge_cache_rows_put_total", "fairlead_bridge_cache_queue_bytes", "go_goroutines"} {
		if !strings.Contains(metrics, "\n"+name) {
			t.Errorf("no metric %s", name)
		}
	}
	problems, err := promlint.New(strings.NewReader(metrics)).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("metric %s: %s", p.Metric, p.Text)
	}
	checkUnknownAgentIsRejected(t, b)
	checkRemoteAgentsAreListed(t, d, b)
	if n := d.CountRows(t, "fairlead_bridge", "name = 'test-bridge'"); n != 1 {
		t.Errorf("%d rows of the bridge", n)
	}
	if err := b.Stop(); err != nil {
		t.Error(err)
	}
	if n := d.CountRows(t, "fairlead_bridge", "name <> 'other'"); n != 0 {
		t.Errorf("%d rows of bridges after the stop", n)
	}
}

// checkOnlyHealthIsPublic checks that only the health endpoints work without a token.
func checkOnlyHealthIsPublic(t *testing.T, b *bridgetest.Bridge) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for path, want := range map[string]int{
		"/livez": http.StatusOK, "/debug/pprof/heap": http.StatusUnauthorized, "/": http.StatusUnauthorized,
		"/fairlead.admin.v1.AdminService/GetStatus": http.StatusUnauthorized,
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, b.URL+path, strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%s without a token: %d, want %d", path, response.StatusCode, want)
		}
	}
}

// checkRemoteAgentsAreListed checks that agents on other bridges are listed, even if they serve no account.
func checkRemoteAgentsAreListed(t *testing.T, d *storetest.DB, b *bridgetest.Bridge) {
	t.Helper()
	s := d.Open(t)
	if err := s.RegisterBridge(t.Context(), store.Bridge{Name: "other", Version: "1"}); err != nil {
		t.Fatal(err)
	}
	if err := s.PutAgents(t.Context(), []store.Agent{
		{SessionID: "with", BridgeName: "other", Name: "busy", InstanceID: "i1", Accounts: []string{"a"}},
		{SessionID: "without", BridgeName: "other", Name: "idle", InstanceID: "i2", Version: "1.2.3",
			Capability: uint32(link.Current)}}); err != nil {
		t.Fatal(err)
	}
	token, err := os.ReadFile(b.Config.Admin.TokenFile)
	if err != nil {
		t.Fatal(err)
	}
	_, body := apiUser{t: t, b: b, token: strings.TrimSpace(string(token))}.post("ListAgents", "{}")
	var list struct {
		Agents []struct {
			Agent, Bridge, Version, Outdated string
			Accounts                         []string
		}
	}
	if err := json.Unmarshal([]byte(body), &list); err != nil || len(list.Agents) != 2 {
		t.Fatalf("%s: %v", body, err)
	}
	if a := list.Agents[0]; a.Agent != "busy" || len(a.Accounts) != 1 {
		t.Errorf("%+v", a)
	}
	if a := list.Agents[1]; a.Agent != "idle" || a.Bridge != "other" || a.Version != "1.2.3" || a.Outdated != "" ||
		len(a.Accounts) != 0 {
		t.Errorf("%+v", a)
	}
}

// checkUnknownAgentIsRejected checks that the agent endpoint serves gRPC over TLS and requires a valid token.
func checkUnknownAgentIsRejected(t *testing.T, b *bridgetest.Bridge) {
	t.Helper()
	if conn, err := (&tls.Dialer{Config: &tls.Config{RootCAs: x509.NewCertPool()}}).DialContext(t.Context(),
		"tcp", b.Config.Agents.Address); err == nil {
		_ = conn.Close()
		t.Error("an authority that is not pinned was trusted")
	}
	conn, err := grpc.NewClient(b.Config.Agents.Address,
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	for _, token := range []string{"", "Bearer flt_wrong"} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		stream, err := agentv1.NewAgentServiceClient(conn).Session(metadata.AppendToOutgoingContext(ctx,
			"authorization", token))
		if err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.Unauthenticated {
			t.Errorf("with %q: %v", token, err)
		}
		cancel()
	}
}

func TestBridge_WaitsForDatabaseAndStaysReadyDuringOutage(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	d := server.NewDatabase(t)
	d.Exec(t, "RENAME TABLE cats_v1_rel_template TO away")
	signalDatabase := func(signal syscall.Signal) {
		t.Helper()
		if err := testenv.SignalDatabase(server.PID, signal); err != nil {
			t.Fatal(err)
		}
	}
	signalDatabase(syscall.SIGSTOP)
	resumed := false
	defer func() {
		if !resumed {
			signalDatabase(syscall.SIGCONT)
		}
	}()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitFor("the bridge responds", func() bool { code, _ := b.Get("/livez"); return code == http.StatusOK })
	if code, body := b.Get("/readyz"); code != http.StatusServiceUnavailable ||
		!strings.Contains(body, "is waiting for the database") {
		t.Errorf("readyz without a database: %d %s", code, body)
	}
	signalDatabase(syscall.SIGCONT)
	resumed = true
	b.WaitForReady()
	b.WaitFor("the missing templates are reported", func() bool {
		_, body := b.Get("/healthz")
		return strings.Contains(body, "cats_v1 template tables")
	})
	d.Exec(t, "RENAME TABLE away TO cats_v1_rel_template")
	b.WaitFor("the bridge is healthy", func() bool { _, body := b.Get("/healthz"); return strings.Contains(body, `"ok"`) })

	signalDatabase(syscall.SIGSTOP)
	resumed = false
	b.WaitFor("the database outage is reported", func() bool {
		_, body := b.Get("/healthz")
		return strings.Contains(body, "is unreachable")
	})
	if code, _ := b.Get("/readyz"); code != http.StatusOK {
		t.Errorf("readyz without a database, once started: %d", code)
	}
	if _, metrics := b.Get("http://" + b.Config.Metrics.Address + "/metrics"); !strings.Contains(metrics,
		"\nfairlead_bridge_database_up 0") {
		t.Error("metrics do not report the database outage")
	}
	signalDatabase(syscall.SIGCONT)
	resumed = true
	b.WaitFor("the bridge is healthy again", func() bool { _, body := b.Get("/healthz"); return strings.Contains(body, `"ok"`) })
}

func TestBridge_StopsOnPortConflictExceptForMetrics(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	first := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	first.WaitForReady()
	for key, edit := range map[string]func(c *bridgetest.Bridge){
		"agents.address": func(c *bridgetest.Bridge) { c.Config.Agents.Address = first.Config.Agents.Address },
		"plugin.address": func(c *bridgetest.Bridge) { c.Config.Plugin.Address = first.Config.Plugin.Address },
		"admin.address":  func(c *bridgetest.Bridge) { c.Config.Admin.Address = first.Config.Admin.Address },
	} {
		second := &bridgetest.Bridge{Config: bridgetest.NewConfig(t, d.DSN)}
		second.Config.KeyFile = first.Config.KeyFile
		edit(second)
		b, err := bridge.New(second.Config, "test", slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if err := b.Run(t.Context()); err == nil || !strings.Contains(err.Error(), key+": ") {
			t.Errorf("%s is taken: %v", key, err)
		}
	}
	config := bridgetest.NewConfig(t, d.DSN)
	config.KeyFile, config.Metrics.Address = first.Config.KeyFile, first.Config.Metrics.Address
	third := bridgetest.Run(t, config)
	third.WaitForReady()
	third.WaitFor("the metrics port conflict is reported", func() bool {
		_, body := third.Get("/healthz")
		return strings.Contains(body, "metrics.address: listen tcp")
	})
	if err := first.Stop(); err != nil {
		t.Error(err)
	}
	third.WaitFor("the metrics port conflict is resolved", func() bool {
		_, body := third.Get("/healthz")
		return !strings.Contains(body, "metrics.address: listen tcp")
	})
}

func TestBridge_RejectsWrongKeyFile(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN)).WaitForReady()
	b, err := bridge.New(bridgetest.NewConfig(t, d.DSN), "test", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "the CA in the database was encrypted with a different key") {
		t.Error(err)
	}
}

func TestNew_RejectsInvalidFiles(t *testing.T) {
	const dsn = "u@tcp(127.0.0.1:1)/d"
	c := bridgetest.NewConfig(t, dsn)
	c.KeyFile += "-absent"
	if _, err := bridge.New(c, "test", slog.New(slog.DiscardHandler)); err == nil ||
		!strings.Contains(err.Error(), "fairlead-bridge key create") {
		t.Error(err)
	}
	c = bridgetest.NewConfig(t, dsn)
	c.Database.PasswordFile = "/absent"
	if _, err := bridge.New(c, "test", slog.New(slog.DiscardHandler)); err == nil ||
		!strings.HasPrefix(err.Error(), "database.passwordFile: ") {
		t.Error(err)
	}
	c = bridgetest.NewConfig(t, dsn)
	if err := os.WriteFile(c.Admin.TokenFile, []byte("short"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := bridge.New(c, "test", slog.New(slog.DiscardHandler)); err == nil ||
		!strings.HasPrefix(err.Error(), "admin.tokenFile: ") {
		t.Error(err)
	}
	if err := os.WriteFile(c.Admin.TokenFile, []byte("long enough for a token"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(c.Admin.TokenFile, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := bridge.New(c, "test", slog.New(slog.DiscardHandler)); err == nil ||
		!strings.Contains(err.Error(), "chmod 0600") {
		t.Error(err)
	}
}
