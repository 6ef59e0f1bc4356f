package session

import (
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

// registryDebounceDelay is how long Run waits after the account registry changes, so that it handles a burst of changes
// together.
const registryDebounceDelay = 100 * time.Millisecond

// Run runs the loops of the components, and keeps the sessions' verdicts and attaches current, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	s.cfg.Directory.Watch(&s.pending.fences)
	s.cfg.Directory.Watch(&s.pending.replicas)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.assigner.Run(ctx) })
	wg.Go(func() { s.balancer.Run(ctx) })
	wg.Go(func() { s.repairer.Run(ctx) })
	if !s.cfg.IsPolling {
		wg.Go(func() { s.CacheChecks.Run(ctx) })
	}

	fences := time.NewTicker(min(s.cfg.CacheCheckInterval, fenceCheckInterval))
	defer fences.Stop()
	replicas := time.NewTicker(replicaCheckInterval)
	defer replicas.Stop()
	for {
		changed := s.cfg.Accounts.Changed()
		s.redeclareOutdated()
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			// Batch registry changes. The registry changes constantly while thousands of agents connect.
			if backoff.Sleep(ctx, registryDebounceDelay) != nil {
				return nil
			}
		case <-replicas.C:
			s.checkReplicas()
		case <-fences.C:
			s.checkFences(ctx)
			s.pending.verdicts.Add(s.pending.unaccepted.Take()...) // Time alone can change a rejection.
			s.Settings.Check(time.Now())
		}
	}
}
