package migration

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// confirmationTimeout limits one request's wait for Clouddriver. The CLI repeats the request.
	confirmationTimeout = 15 * time.Second
	// switchWatchInterval is how often a batch checks the in-memory state of its returns.
	switchWatchInterval = 100 * time.Millisecond
)

// findAdoptions returns the IDs of the accounts' waves that moved Clouddriver's own accounts.
func (s *Service) findAdoptions(ctx context.Context, list []store.WaveAccount) (map[uint64]bool, error) {
	var ids []uint64
	for _, a := range list {
		ids = append(ids, a.WaveID)
	}
	ids = slices.Compact(ids) // The list is sorted by wave.
	waves, _, err := s.opts.Store.MigrationWaves(ctx, ids, len(ids))

	adoptions := map[uint64]bool{}
	for _, w := range waves {
		adoptions[w.ID] = slices.Index(w.Patterns, ClouddriverWaveMarker) == 0
	}
	return adoptions, err
}

// forEachRemaining runs a step concurrently for the accounts of a batch that have not failed, and records its failures.
func (r *rollback) forEachRemaining(batch []int, step func(store.WaveAccount) error) {
	var steps sync.WaitGroup
	for _, i := range batch {
		a := r.accounts[i]
		if r.results[i].Reason != "" {
			continue
		}
		steps.Go(func() {
			if err := step(a); err != nil {
				code := cmp.Or(reasoncode.FromError(err), reasoncode.Failed)
				r.results[i] = failedResult(a.Account, code, err.Error())
			}
		})
	}
	steps.Wait()
}

// checkReturn returns an error if the account is adopted, and the built-in account cannot take it back.
func (s *Service) checkReturn(ctx context.Context, r *rollback, a store.WaveAccount) error {
	if !r.adoptions[a.WaveID] {
		return nil
	}
	// The built-in account cannot reach its cluster while it is sealed.
	if err := s.opts.RestoreKubeconfig(ctx, r.user.Name, a.Account); err != nil {
		return reasoncode.NotRestorable.Wrap(err)
	}
	return s.opts.Handover.CheckReturn(ctx, r.user.Name, a.Account, r.Approved)
}

// acquireSwitchSlot waits until no other batch of adopted accounts is switching. release is idempotent.
func (s *Service) acquireSwitchSlot(ctx context.Context, r *rollback, batch []int) (release func(), err error) {
	isAdopted := func(i int) bool { return r.adoptions[r.accounts[i].WaveID] }
	if !slices.ContainsFunc(batch, isAdopted) {
		return func() {}, nil
	}
	select {
	case s.switchSlot <- struct{}{}:
		return sync.OnceFunc(func() { <-s.switchSlot }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// awaitSwitch waits until Clouddriver has stopped using the agents of all named accounts, or until ctx is done.
func (s *Service) awaitSwitch(ctx context.Context, names []string) {
	usesAgent := func(name string) bool { return !s.opts.Registry.HasSwitched(name) }
	for range wake.NowAndEvery(ctx, switchWatchInterval) {
		if !slices.ContainsFunc(names, usesAgent) {
			return
		}
	}
}

// awaitReturn waits for Clouddriver's first poll, if a built-in account takes the name. It first returns an adopted
// account that is in an agent's configuration, however it got there.
func (s *Service) awaitReturn(ctx context.Context, r *rollback, a store.WaveAccount) error {
	isInAgentConfiguration := a.PlannedAction == intentReplace || s.opts.Handover.IsInAgentConfiguration(a.Account)
	if r.adoptions[a.WaveID] && isInAgentConfiguration {
		return s.opts.Handover.Return(ctx, a.Account)
	}
	return s.opts.Registry.AwaitFirstPoll(ctx, a.Account)
}

// Confirm waits briefly until Clouddriver uses agents for the named accounts of the waves, and sets Unconfirmed where
// it does not.
func (s *Service) Confirm(ctx context.Context, waves []WaveStatus, names []string) {
	ctx, cancel := context.WithTimeout(ctx, confirmationTimeout)
	defer cancel()
	index := s.opts.Registry.BuiltIn()

	var waits sync.WaitGroup
	for _, w := range waves {
		for i, a := range w.Accounts {
			if !a.InWave || !slices.Contains(names, a.Account) || !index.IsReported(a.Account) {
				continue
			}
			waits.Go(func() {
				// With a plugin that cannot confirm, an operator has approved an unchecked move.
				err := index.WaitForOwner(ctx, a.Account, builtin.OwnerAgent)
				if err != nil && !errors.Is(err, builtin.ErrCannotConfirm) {
					w.Accounts[i].Unconfirmed = err.Error()
				}
			})
		}
	}
	waits.Wait()
}
