package testenv

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
	"github.com/fairlead/fairlead/testenv/testdb"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

// Prefixes of process.Spec.Health that select a readiness probe. A value without one of them is a URL that must return
// 200.
const (
	mysqlProbePrefix = "mysql:"      // followed by a DSN that must accept a query
	kubeProbePrefix  = "kubeconfig:" // followed by a kubeconfig whose server must pass /readyz
	redisProbePrefix = "redis:"      // followed by the HOST:PORT of a server that must respond to PING
)

// probeTimeout is how long a single probe may take.
const probeTimeout = 5 * time.Second

// probe returns an error unless the readiness check that health describes succeeds.
func probe(ctx context.Context, health string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if dsn, ok := strings.CutPrefix(health, mysqlProbePrefix); ok {
		return testdb.Ping(ctx, dsn)
	}
	if address, ok := strings.CutPrefix(health, redisProbePrefix); ok {
		return pingRedis(ctx, address)
	}
	if kubeconfig, ok := strings.CutPrefix(health, kubeProbePrefix); ok {
		config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
		if err != nil {
			return err
		}
		client, err := kubernetes.NewForConfig(config)
		if err != nil {
			return err
		}
		return client.RESTClient().Get().AbsPath("/readyz").Do(ctx).Error()
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, health, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 2<<10))
		return fmt.Errorf("%s answers %s: %s", health, resp.Status, build.Tail(strings.TrimSpace(string(body)), 3))
	}
	return nil
}

// startupTimeout returns how long a component may take to become ready. Clouddriver needs a minute on a busy machine.
func startupTimeout(component string) time.Duration {
	if strings.HasPrefix(component, "clouddriver") || slices.Contains(serviceNames(), component) {
		return 5 * time.Minute
	}
	return 2 * time.Minute
}

// awaitHealthy waits until a started component is ready.
func awaitHealthy(ctx context.Context, p *process.Process) error {
	return process.Await(ctx, p, startupTimeout(p.Name), func(ctx context.Context) error {
		return probe(ctx, p.Health)
	})
}

// ComponentStatus is the status of one component.
type ComponentStatus struct {
	Name string
	PID  int
	// Problem is empty if the component is running and ready.
	Problem string
	Log     string
}

// Status probes every component.
func (e *Env) Status(ctx context.Context) ([]ComponentStatus, error) {
	all, err := e.table.List()
	if err != nil {
		return nil, err
	}
	var statuses []ComponentStatus
	for _, p := range all {
		status := ComponentStatus{Name: p.Name, PID: p.PID, Log: p.Log}
		if !p.Alive() {
			status.Problem = "has exited"
		} else if err := probe(ctx, p.Health); err != nil {
			status.Problem = "is not ready: " + err.Error()
		}
		statuses = append(statuses, status)
	}
	return statuses, nil
}
