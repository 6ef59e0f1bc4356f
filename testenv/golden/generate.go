package golden

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"

	"github.com/fairlead/fairlead/testenv"
)

// GenerateOptions specifies what Generate records, and where.
type GenerateOptions struct {
	// Versions are the Clouddriver versions to record.
	Versions []string
	// Directory receives a subdirectory for each version, which replaces any previous recording.
	Directory string
	// Progress receives progress messages.
	Progress io.Writer
}

// Generate starts an environment without Fairlead for each version, and records how the built-in provider caches the
// corpus.
func Generate(ctx context.Context, g GenerateOptions) error {
	for _, version := range g.Versions {
		if err := g.recordVersion(ctx, version); err != nil {
			return fmt.Errorf("clouddriver %s: %w", version, err)
		}
	}
	return nil
}

func (g GenerateOptions) recordVersion(ctx context.Context, version string) (err error) {
	dir, err := os.MkdirTemp("", "fairlead-golden-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	env, err := testenv.Up(ctx, testenv.Options{
		Dir: filepath.Join(dir, "env"), Clouddriver: version, Stock: true, WithoutFairlead: true, DiesWithParent: true,
		Configure: configureClouddriver, Progress: g.Progress,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, env.Down(context.WithoutCancel(ctx))) }()
	if err := Apply(ctx, env.Clusters[0].Kubeconfig); err != nil {
		return err
	}
	out := filepath.Join(g.Directory, version)
	if err := os.RemoveAll(out); err != nil {
		return err
	}
	return Record(ctx, RecordOptions{
		Kubeconfig: env.Clusters[0].Kubeconfig, DSN: env.MySQL.DSN,
		Accounts: []string{env.Clusters[0].StockAccount, "everything", "managed"}, Directory: out,
		Progress: func(text string) { _, _ = fmt.Fprintf(g.Progress, "%s: %s\n", version, text) },
	})
}

// configureClouddriver makes Clouddriver poll all kinds every few seconds for three accounts on the same cluster. The
// existing account keeps its settings, and two more have settings that affect rows.
func configureClouddriver(config map[string]any) {
	kubernetes, _ := config["kubernetes"].(map[string]any)
	// Kinds that were removed from Kubernetes make the whole poll fail.
	kubernetes["cache"] = map[string]any{"cacheAll": true, "cacheOmitKinds": []string{"podPreset", "podSecurityPolicy"}}
	accounts, _ := kubernetes["accounts"].([]any)
	account := func(name string, overrides map[string]any) map[string]any {
		settings := maps.Clone(accounts[0].(map[string]any))
		settings["name"] = name
		maps.Copy(settings, overrides)
		return settings
	}
	// The first account already covers these kinds, so they would only make the recordings larger.
	omit := []string{"clusterRole", "clusterRoleBinding", "apiService", "configMap", "event"}
	kubernetes["accounts"] = []any{
		accounts[0],
		account("everything", map[string]any{
			"cacheAllApplicationRelationships": true, "omitKinds": omit,
			"customResources": []any{map[string]any{"kubernetesKind": "CronTab.stable.example.com",
				"spinnakerKind": "serverGroups"}},
		}),
		account("managed", map[string]any{"onlySpinnakerManaged": true, "omitKinds": omit}),
	}
	sql, _ := config["sql"].(map[string]any)
	sql["agent"] = map[string]any{"poll": map[string]any{"intervalSeconds": 3}}
}
