package measurement

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/testenv"
)

// Metrics triggers a garbage collection in the bridge and returns its unlabeled metrics.
func Metrics(ctx context.Context, bridge testenv.Bridge) (map[string]float64, error) {
	token, err := os.ReadFile(bridge.AdminTokenFile)
	if err != nil {
		return nil, err
	}
	if _, err := scrape(ctx, bridge.Admin+"/debug/pprof/heap?gc=1", strings.TrimSpace(string(token))); err != nil {
		return nil, err
	}
	return scrape(ctx, bridge.Metrics, "")
}

// AgentMetrics returns an agent's metrics. The key of a metric includes its labels.
func AgentMetrics(ctx context.Context, agent testenv.Agent) (map[string]float64, error) {
	return scrape(ctx, agent.Metrics, "")
}

func scrape(ctx context.Context, url, token string) (map[string]float64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", url, resp.Status)
	}
	all := map[string]float64{}
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		name, value, found := strings.Cut(lines.Text(), " ")
		if number, err := strconv.ParseFloat(value, 64); found && err == nil {
			all[name] = number
		}
	}
	return all, lines.Err()
}
