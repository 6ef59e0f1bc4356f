package scenario

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/testenv"
)

// Load deploys at a steady rate to each of some accounts in turn. Deploys overlap, but at most maxInFlight run at
// once: on a slow machine the rate drops, instead of a backlog growing until deploys time out.
type Load struct {
	REST      *testenv.REST
	Accounts  []string
	Namespace string
	// Every is the time between two deploys.
	Interval time.Duration

	stop chan struct{}
	wg   sync.WaitGroup

	mu        sync.Mutex
	durations map[string][]time.Duration
	failures  []string
}

// deployTime is how long a deploy may take.
const deployTimeout = 2 * time.Minute

// maxInFlight limits the number of concurrent deploys.
const maxInFlight = 10

// Start begins. Each account has a ConfigMap of its own, without versions, so that deploys leave nothing behind.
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

// Stop ends the load once all deploys have ended. It returns how long those took that went well, by account, sorted,
// and what the others said.
func (l *Load) Stop() (durations map[string][]time.Duration, failures []string) {
	close(l.stop)
	l.wg.Wait()
	for _, list := range l.durations {
		slices.Sort(list)
	}
	return l.durations, l.failures
}

// Done is how many deploys have gone well so far.
func (l *Load) Succeeded(account string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.durations[account])
}
