package accounts

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// testRollingUpdate replaces a Clouddriver and bridge pod as a Deployment does, under ten deploys per second. The new
// pod receives traffic once it is ready, and then the old pod is removed from the Service and stopped.
func (s *fixture) testRollingUpdate(t *testing.T) {
	ctx := must.Context(t, 5*time.Minute)
	const oldPod, newPod = 0, 2
	// The new pod does not exist before the update.
	must.NoError(t, s.stopPod(ctx, newPod))
	// The proxy simulates Clouddriver's Kubernetes Service.
	service := httpproxy.Start(t, httpproxy.Hooks{}, s.Clouddrivers[oldPod].URL, s.Clouddrivers[1].URL)

	group, startCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.Start(startCtx, "bridge", newPod) })
	group.Go(func() error { return s.Start(startCtx, "clouddriver", newPod) })
	// Start the load only once the new Clouddriver responds. Earlier load would prove nothing, and startup keeps two
	// cores busy.
	must.NoError(t, testenv.Wait(ctx,
		func(ctx context.Context) error { return checkResponds(ctx, s.Clouddrivers[newPod].URL) }))
	load := &load{rest: &testenv.REST{URL: service.URL}}
	loadCtx, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { defer close(done); load.run(loadCtx) }()
	start := time.Now()
	err := group.Wait()
	if err == nil {
		service.SetTargets(s.Clouddrivers[1].URL, s.Clouddrivers[newPod].URL)
		err = s.stopPod(ctx, oldPod)
	}
	wantCount := load.count() + 30 // deploys after the new pod is in service
	if err == nil {
		err = testenv.Wait(ctx, func(context.Context) error {
			if n := load.count(); n < wantCount {
				return fmt.Errorf("%d deploys of %d have ended", n, wantCount)
			}
			return nil
		})
	}
	stop()
	<-done
	must.NoError(t, err)
	t.Logf("%d deploys in %s, %d failed", load.count(), time.Since(start).Round(time.Second), len(load.failures))
	for _, failure := range load.failures {
		t.Error(failure)
	}
}

func checkResponds(ctx context.Context, pod string) error {
	err := (&testenv.REST{URL: pod}).Get(ctx, "/health", nil)
	var status *testenv.StatusError
	if errors.As(err, &status) {
		return nil
	}
	return err
}

// stopPod stops a bridge and its Clouddriver concurrently.
func (s *fixture) stopPod(ctx context.Context, n int) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.Stop(ctx, "clouddriver", n, false) })
	group.Go(func() error { return s.Stop(ctx, "bridge", n, false) })
	return group.Wait()
}

// load deploys ten times per second, with limited concurrency.
type load struct {
	rest *testenv.REST

	mu        sync.Mutex
	completed int
	failures  []error
}

func (l *load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.completed
}

// run starts deploys until ctx ends, and then waits for the running deploys.
func (l *load) run(ctx context.Context) {
	deployCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Minute)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	// If four seconds' worth of deploys are pending, the machine is too slow for this rate and more load would prove
	// nothing.
	slots := make(chan struct{}, 40)
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		wg.Go(func() {
			defer func() { <-slots }()
			err := l.deploy(deployCtx, n)
			l.mu.Lock()
			defer l.mu.Unlock()
			l.completed++
			if err != nil {
				l.failures = append(l.failures, fmt.Errorf("deploy %d: %w", n, err))
			}
		})
	}
}

// deploy deploys a uniquely named ConfigMap. Concurrent deploys of one name choose the same next version and one of
// them fails, even without Fairlead.
func (l *load) deploy(ctx context.Context, n int) error {
	task, _, err := l.rest.Run(ctx, testenv.Deploy("demo", "rollout", map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": fmt.Sprintf("rollout-%d", n),
			"namespace": "default"},
		"data": map[string]any{"n": fmt.Sprint(n)}}))
	if err == nil && task.Status.Failed {
		err = fmt.Errorf("%s: %v", task.Status.Status, task.History)
	}
	return err
}
