package failover

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// shortenTimeouts restarts the bridges with a silence timeout of four seconds instead of the default half minute, so
// that faults can outlast it. From then on, a machine that stalls for two seconds can end a healthy session.
func (i *install) shortenTimeouts(ctx context.Context, t *testing.T) {
	t.Helper()
	for n, bridge := range i.Bridges {
		file := filepath.Join(filepath.Dir(bridge.AdminTokenFile), "fairlead-bridge.yml")
		content, err := os.ReadFile(file)
		must.NoError(t, err)
		var config map[string]any
		must.NoError(t, yaml.Unmarshal(content, &config))
		config["agents"].(map[string]any)["heartbeat"] = "2s"
		config["operations"] = map[string]any{"absentWait": "10s"}
		content, err = yaml.Marshal(config)
		must.NoError(t, err)
		must.NoError(t, i.Stop(ctx, "bridge", n, false))
		must.NoError(t, os.WriteFile(file, content, 0o600))
		must.NoError(t, i.Start(ctx, "bridge", n))
	}
	// Every session has ended with its bridge, so each new session uses the new heartbeat.
	must.NoError(t, i.awaitServing(ctx))
	must.NoError(t, i.awaitBalanced(ctx))
}
