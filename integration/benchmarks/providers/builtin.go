package providers

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

// pollInterval is Clouddriver's default pause between two polls of an account.
const pollInterval = 30 * time.Second

// builtInProvider is a Clouddriver without the plugin. Its accounts are added through its API, because a restart for
// each size would charge the provider for warming up the JVM.
type builtInProvider struct{}

func (builtInProvider) configure(options *testenv.Options) {
	options.Stock = true
	options.WithoutFairlead = true
	options.Configure = func(config object) {
		pools := config["sql"].(object)["connectionPools"].(object)
		pools["accounts"] = maps.Clone(pools["tasks"].(object))
		config["account"] = object{"storage": object{"enabled": true, "kubernetes": object{"enabled": true}}}
		config["credentials"] = object{"poller": object{"enabled": true,
			"types": object{"kubernetes": object{"reloadFrequencyMs": 3000}}}}
	}
}

// connect spreads the accounts over one interval, so that their polls do not all run at once.
func (builtInProvider) connect(ctx context.Context, env *testenv.Env, added []cluster) error {
	for _, c := range added {
		account := object{
			"type": "kubernetes", "name": c.name, "kubeconfigFile": c.kubeconfig, "kubectlExecutable": env.Kubectl,
			// Both settings would only add kubectl processes, for results that Fairlead does not provide either.
			"checkPermissionsOnStartup": false, "metrics": false,
		}
		if err := env.REST().Do(ctx, http.MethodPost, "/credentials", account, nil); err != nil {
			return fmt.Errorf("add account %s: %w", c.name, err)
		}
		if err := backoff.Sleep(ctx, pollInterval/time.Duration(len(added))); err != nil {
			return err
		}
	}
	return nil
}

func (builtInProvider) countedClusters(size int) int { return size }

// lagResolution is coarse, because a pod is almost always missing, and the queries count as the provider's CPU time.
func (builtInProvider) lagResolution() time.Duration { return 500 * time.Millisecond }
