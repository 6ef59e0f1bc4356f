package hub

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	"github.com/fairlead/fairlead/testenv"
)

// These intervals are those of the PodMonitor and the readiness probe in operator/.
const (
	bridgeScrapeInterval = 30 * time.Second
	agentScrapeInterval  = time.Minute
	readinessInterval    = 5 * time.Second
)

// requestTimeout limits a request to a bridge. It is generous, because the machine may be busy.
const requestTimeout = time.Minute

// bridgeClient stands in for the Clouddriver plugin, Prometheus and the kubelet of one bridge.
type bridgeClient struct {
	bridge                   testenv.Bridge
	http                     *http.Client
	plugin, watcher          clouddriverv1connect.ClouddriverServiceClient
	adminToken, pluginSecret string
	// failures counts the failed scrapes, probes and account watches.
	failures atomic.Int64
}

func newBridgeClient(bridge testenv.Bridge) (*bridgeClient, error) {
	token, tokenErr := os.ReadFile(bridge.AdminTokenFile)
	secret, secretErr := os.ReadFile(bridge.PluginSecretFile)
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: maxConcurrentDeploys}}
	return &bridgeClient{
		bridge: bridge,
		http:   client,
		plugin: clouddriverv1connect.NewClouddriverServiceClient(client, bridge.Plugin, connect.WithProtoJSON(),
			connect.WithAcceptCompression("gzip", nil, nil)), // The plugin uses JSON without compression.
		watcher: clouddriverv1connect.NewClouddriverServiceClient(client, bridge.Plugin,
			connect.WithCodec(discardingCodec{}), connect.WithAcceptCompression("gzip", nil, nil)),
		adminToken:   strings.TrimSpace(string(token)),
		pluginSecret: strings.TrimSpace(string(secret)),
	}, errors.Join(tokenErr, secretErr)
}

// startClients starts the periodic requests to each bridge, which continue until the installation stops.
func (i *installation) startClients(ctx context.Context) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	i.cleanups.Add(func() error {
		cancel()
		running.Wait()
		return nil
	})
	for _, bridge := range i.env.Bridges {
		c, err := newBridgeClient(bridge)
		if err != nil {
			return err
		}
		i.clients = append(i.clients, c)
		running.Go(func() { c.runAccountWatch(ctx) })
		running.Go(func() { c.poll(ctx, bridge.Metrics, bridgeScrapeInterval) })
		running.Go(func() { c.poll(ctx, c.agentMetricsURL(), agentScrapeInterval) })
		running.Go(func() { c.poll(ctx, bridge.Admin+"/readyz", readinessInterval) })
	}
	return nil
}

func (c *bridgeClient) agentMetricsURL() string { return c.bridge.Metrics + "/agents" }

func (c *bridgeClient) poll(ctx context.Context, url string, interval time.Duration) {
	for range wake.Every(ctx, interval) {
		if err := c.get(ctx, url, requestTimeout, discard); err != nil {
			c.failures.Add(1)
		}
	}
}

func discard(body io.Reader) error {
	_, err := io.Copy(io.Discard, body)
	return err
}

// get passes the body of a successful response to read.
func (c *bridgeClient) get(ctx context.Context, url string, timeout time.Duration, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.adminToken)
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return read(response.Body)
}

// readLines calls each for the lines of a response that are not comments.
func (c *bridgeClient) readLines(ctx context.Context, url string, each func(line string)) error {
	return c.get(ctx, url, requestTimeout, func(body io.Reader) error {
		lines := bufio.NewScanner(body)
		for lines.Scan() {
			if line := lines.Text(); !strings.HasPrefix(line, "#") {
				each(line)
			}
		}
		return lines.Err()
	})
}

// readMetrics returns the bridge's own metrics by name, summed over all labels.
func (c *bridgeClient) readMetrics(ctx context.Context) (map[string]float64, error) {
	sums := map[string]float64{}
	err := c.readLines(ctx, c.bridge.Metrics, func(line string) {
		name := line[:max(strings.IndexAny(line, "{ "), 0)]
		if value, err := strconv.ParseFloat(line[strings.LastIndex(line, " ")+1:], 64); err == nil {
			sums[name] += value
		}
	})
	return sums, err
}

// bridgeMetrics has the result of readMetrics for each bridge.
type bridgeMetrics []map[string]float64

func (m bridgeMetrics) sum(name string) (sum float64) {
	for _, values := range m {
		sum += values[name]
	}
	return sum
}

func (m bridgeMetrics) lowest(name string) float64 {
	lowest := m[0][name]
	for _, values := range m {
		lowest = min(lowest, values[name])
	}
	return lowest
}

func (i *installation) readMetrics(ctx context.Context) (all bridgeMetrics, err error) {
	for _, c := range i.clients {
		values, err := c.readMetrics(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, values)
	}
	return all, nil
}

// countAgentSeries counts all forwarded series, and the average of those that name an agent. The others are totals.
func (i *installation) countAgentSeries(ctx context.Context) (all, perAgent float64, err error) {
	var named, agents float64
	for _, c := range i.clients {
		names := map[string]bool{}
		err = errors.Join(err, c.readLines(ctx, c.agentMetricsURL(), func(line string) {
			all++
			if _, rest, found := strings.Cut(line, `agent="`); found {
				name, _, _ := strings.Cut(rest, `"`)
				names[name] = true
				named++
			}
		}))
		agents += float64(len(names))
	}
	return all, named / agents, err
}
