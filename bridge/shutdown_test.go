package bridge_test

import (
	"crypto/tls"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestStandaloneBridge_AcceptsConnectionsAfterShutdownRequest(t *testing.T) {
	t.Parallel()
	c := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	c.Plugin.SecretFile, c.Plugin.MutualTLS = "", true
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	keepsConnection := func() bool {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
		defer client.CloseIdleConnections()
		response, err := client.Get("https://" + c.Plugin.Address)
		must.NoError(t, err)
		defer response.Body.Close()
		return !response.Close
	}
	if !keepsConnection() {
		t.Error("a running bridge closes the plugin's connections")
	}
	stopped := make(chan error, 1)
	go func() { stopped <- b.Stop() }()
	must.Eventually(t, time.Minute, "the shutdown", func() bool {
		return strings.Contains(b.Log(), "shutdown requested") || len(stopped) > 0
	})
	if keepsConnection() {
		t.Error("a stopping bridge lets the plugin reuse its connection")
	}
	must.NoError(t, <-stopped)
}
