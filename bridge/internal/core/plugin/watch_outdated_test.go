package plugin

import (
	"context"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"testing/synctest"
)

func TestWatchAccounts_ReportsPluginWithOutdatedList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
		registry := newFakeRegistry(newAccount("a"))
		s, revision := newTestServer(t, e.secretFile, registry, nil), ""
		connectsOutdated := func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 2*KeepAliveInterval)
			defer cancel()
			recorder := httptest.NewRecorder()
			s.Handler().ServeHTTP(recorder,
				e.newStreamRequest(ctx, "WatchAccounts", map[string]any{"revision": revision}))
			revision = readFrame(t, recorder.Body).Revision
			select {
			case <-s.OutdatedPlugins():
				return true
			default:
				return false
			}
		}
		if !connectsOutdated() {
			t.Error("a plugin without a list was not reported")
		}
		if connectsOutdated() {
			t.Error("a plugin with the current list was reported")
		}
		registry.set(true, newAccount("b"))
		if !connectsOutdated() {
			t.Error("a plugin that missed a change was not reported")
		}
	})
}
