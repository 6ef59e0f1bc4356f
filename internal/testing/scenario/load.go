package scenario

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/testenv"
)

// Load deploys at a steady rate, round-robin across accounts. Deploys overlap, but at most maxInFlight run
// concurrently: on a slow machine the rate drops, instead of a backlog growing until deploys time out.
type Load struct {
	REST      *testenv.REST
	Accounts  []string
	Namespace string
	// Interval is the time between two deploys.
	Interval time.Duration

	stop chan struct{}
	wg   sync.WaitGroup

	mu        sync.Mutex
	durations map[string][]time.Duration
	failures  []string
}

// deployTimeout limits the duration of one deploy.
const deployTimeout = 2 * time.Minute

// maxInFlight limits the number of concurrent deploys.
const maxInFlight = 10

// Start starts the load. Each account has a separate, unversioned ConfigMap, so that resources do not accumulate.
func (l *Load) Start(ctx context.Context) {
	l.stop, l.durations = make(chan struct{}), map[string][]time.Duration{}
	l.wg.Go(func() {
		ticker := time.NewTicker(l.Interval)
		defer ticker.Stop()
		slots := make(chan struct{}, maxInFlight)
		for n := 0; ; n++ {
			select {
			case <-l.stop:
				return
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			select {
			case <-l.stop:
				return
			case slots <- struct{}{}: // Every deploy ends with ctx, and frees its slot.
			}
			l.wg.Go(func() {
				defer func() { <-slots }()
				l.deploy(ctx, l.Accounts[n%len(l.Accounts)], n)
			})
		}
	})
}

func (l *Load) deploy(ctx context.Context, account string, n int) {
	ctx, cancel := context.WithTimeout(ctx, deployTimeout)
	defer cancel()
	task, took, err := l.REST.Run(ctx,
		testenv.Deploy(account, "load", map[string]any{"apiVersion": "v1", "kind": "ConfigMap",
			"metadata": map[string]any{"name": "load-" + account, "namespace": l.Namespace,
				"annotations": map[string]any{"strategy.spinnaker.io/versioned": "false"}},
			"data": map[string]any{"n": fmt.Sprint(n)}}))
	if err == nil && task.Status.Failed {
		err = &TaskError{Task: task}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failures = append(l.failures, fmt.Sprintf("deploy %d to %s: %v", n, account, err))
		return
	}
	l.durations[account] = append(l.durations[account], took)
}

// Stop stops the load and waits for running deploys. It returns the sorted durations of the successful deploys by
// account, and the errors of the failed deploys.
func (l *Load) Stop() (durations map[string][]time.Duration, failures []string) {
	close(l.stop)
	l.wg.Wait()
	for _, list := range l.durations {
		slices.Sort(list)
	}
	return l.durations, l.failures
}

// Succeeded returns the number of successful deploys to an account so far.
func (l *Load) Succeeded(account string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.durations[account])
}
