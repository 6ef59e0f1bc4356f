package peer

import (
	"crypto/tls"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// Connect sends nothing, because a connection is opened by its first call.
func TestClient_RejectsInvalidRoute(t *testing.T) {
	for name, c := range map[string]struct{ address, proxy string }{
		"address": {address: "127.0.0.1:%zz"},
		"proxy":   {address: ":0", proxy: "ftp://127.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("HTTPS_PROXY", c.proxy)
			t.Setenv("NO_PROXY", "127.0.0.1")
			client := NewClient(Options{TLSConfig: func(string) *tls.Config { return &tls.Config{} }})
			if _, _, err := client.Connect(store.Bridge{Name: "other", Address: c.address}); err == nil {
				t.Error("got a connection, want an error")
			}
			if len(client.conns) > 0 {
				t.Errorf("the client keeps the connections %v", client.conns)
			}
		})
	}
}
