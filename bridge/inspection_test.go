package bridge_test

import (
	"errors"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// startBridgeWithoutPlugin adds a bridge to an installation.
func startBridgeWithoutPlugin(t *testing.T, dsn, keyFile string) *bridgetest.Bridge {
	t.Helper()
	cfg := bridgetest.NewConfig(t, dsn)
	cfg.Name = "without-plugin"
	cfg.KeyFile = keyFile
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	return b
}

func TestBuiltInAccounts_AreAvailableOnEveryBridge(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	first := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	first.WaitForReady()
	second := startBridgeWithoutPlugin(t, d.DSN, first.Config.KeyFile)
	index := second.Instance.AccountRegistry().BuiltIn()
	ctx := must.Context(t, 2*time.Minute)

	first.ReportAsFakePlugin([]string{opsAccount("prod")}) // This is the report of an older plugin.
	if err := index.WaitForOwner(ctx, "prod", builtin.OwnerBuiltIn); !errors.Is(err, builtin.ErrCannotConfirm) {
		t.Errorf("got %v, want ErrCannotConfirm", err)
	}
	if _, err := second.Instance.Inspector().Cluster(ctx, "prod"); !errors.Is(err, inspect.ErrNoPlugin) {
		t.Errorf("got %v, want ErrNoPlugin", err)
	}

	fakeplugin.Start(t, fakeplugin.Options{Address: startResultMisrouter(t, first, second),
		SecretFile: first.Config.Plugin.SecretFile, Configured: []map[string]any{{"name": "prod"}}})
	must.NoError(t, index.WaitForOwner(ctx, "prod", builtin.OwnerBuiltIn))
	if settings, err := index.Settings(ctx, "prod"); !settings.GetMetrics() {
		t.Errorf("got %v and %v, want the default settings", settings, err)
	}
	second.WaitFor("the cluster is inspected", func() bool {
		cluster, err := second.Instance.Inspector().Cluster(ctx, "prod")
		return err == nil && slices.Equal(cluster.IDs, fakeplugin.Cluster{}.IDs())
	})
}

// startResultMisrouter returns the address of a load balancer that sends only the results of inspections to second.
func startResultMisrouter(t *testing.T, first, second *bridgetest.Bridge) string {
	t.Helper()
	secret, err := os.ReadFile(second.Config.Plugin.SecretFile)
	must.NoError(t, err)
	toSecond := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: second.Config.Plugin.Address})
	route := func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.HasSuffix(r.URL.Path, "/ReportInspection") {
			r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
			next = toSecond
		}
		next.ServeHTTP(w, r)
	}
	proxy := httpproxy.Start(t, httpproxy.Hooks{Request: route}, "http://"+first.Config.Plugin.Address)
	return strings.TrimPrefix(proxy.URL, "http://")
}
