package watchcheck

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/testenv"
)

// configureAgent rewrites an agent's configuration file, so that the agent has exactly one watch and checks it often.
func configureAgent(file, account, kubeconfig string) error {
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var config map[string]any
	if err := yaml.Unmarshal(content, &config, useNumber); err != nil {
		return err
	}
	config["kubernetes"] = map[string]any{
		"watchCheckSeconds": int(checkInterval.Seconds()),
		"accounts": []any{map[string]any{"name": account, "kubeconfigFile": kubeconfig, "kinds": []string{"replicaSet"},
			"namespaces": []string{namespace}, "onlyNamespacedResources": true}},
	}
	if content, err = yaml.Marshal(config); err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o600)
}

// useNumber keeps large integers from becoming floating-point numbers.
func useNumber(d *json.Decoder) *json.Decoder {
	d.UseNumber()
	return d
}

// agentCounts holds an agent's completed checks, and all of its requests to the API server.
type agentCounts struct{ checks, requests int }

// awaitChecks waits until the agent has completed at least the given number of checks. It returns an error if a check
// did not find the watch in sync.
func awaitChecks(ctx context.Context, agent testenv.Agent, checks int) (counts agentCounts, err error) {
	err = poll(ctx, "the agent has checked its watch", func() (bool, error) {
		metrics, err := measurement.AgentMetrics(ctx, agent)
		if err != nil {
			return false, err
		}
		const checksMetric = "fairlead_agent_watch_checks_total"
		if metrics[checksMetric+`{result="stale"}`]+metrics[checksMetric+`{result="failed"}`] > 0 {
			return false, errors.New("a check failed, or found a difference although the cluster did not change")
		}
		counts = agentCounts{checks: int(metrics[checksMetric+`{result="in_sync"}`])}
		for name, value := range metrics {
			if strings.HasPrefix(name, "fairlead_agent_kubernetes_requests_total{") {
				counts.requests += int(value)
			}
		}
		return counts.checks >= checks, nil
	})
	return counts, err
}
