package testenv

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

// Ways in which parts tell that they are ready, before the colon of process.Spec.Health; anything else is a URL that
// answers 200.
const (
	mysqlProbePrefix = "mysql:"      // a DSN that answers a query
	kubeProbePrefix  = "kubeconfig:" // a kubeconfig whose server's /readyz is ok
	redisProbePrefix = "redis:"      // HOST:PORT of a server that answers PING
)

// probeLimit is how long one question may take.
const probeTimeout = 5 * time.Second

// probe asks a part whether it is ready.
func probe(ctx context.Context, health string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if dsn, ok := strings.CutPrefix(health, mysqlProbePrefix); ok {
		db, err := sql.Open("mysql", dsn)
		if err != nil {
			return err
		}
		defer func() { _ = db.Close() }()
		var one int
		return db.QueryRowContext(ctx, "SELECT 1").Scan(&one)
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

// healthLimit is how long a part may take to become ready. Clouddriver needs a minute on a busy machine.
func startupTimeout(component string) time.Duration {
	if strings.HasPrefix(component, "clouddriver") || component == "orca" || component == "gate" {
		return 5 * time.Minute
	}
	return 2 * time.Minute
}

// awaitHealth waits until a started part is ready.
func awaitHealthy(ctx context.Context, p *process.Process) error {
	return awaitProcess(ctx, p, startupTimeout(p.Name), func(ctx context.Context) error { return probe(ctx, p.Health) })
}

// PartStatus is how one part is.
type ComponentStatus struct {
	Name string
	PID  int
	// Problem is empty when the part runs and is ready.
	Problem string
	Log     string
}

// Status asks every part.
func (e *Env) Status(ctx context.Context) ([]ComponentStatus, error) {
	all, err := e.table.List()
	if err != nil {
		return nil, err
	}
	var statuses []ComponentStatus
	for _, p := range all {
		status := ComponentStatus{Name: p.Name, PID: p.PID, Log: p.Log}
		if !p.Alive() {
			status.Problem = "has ended"
		} else if err := probe(ctx, p.Health); err != nil {
			status.Problem = "is not ready: " + err.Error()
		}
		statuses = append(statuses, status)
	}
	return statuses, nil
}
