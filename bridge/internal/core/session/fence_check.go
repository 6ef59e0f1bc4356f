package session

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// fenceCheckInterval is how often checkFences runs. With the directory's refresh, an idle session takes at most ten
// seconds to detect that another session has attached its account.
const fenceCheckInterval = 8 * time.Second

// checkFences reattaches accounts whose fence no longer belongs to their session. Either another bridge has attached
// the account, or the database was restored to an older state that would admit a stale writer.
func (s *Service) checkFences(ctx context.Context) {
	type attach struct {
		session *session
		fence   store.Fence
	}
	var suspects []attach
	var accounts []string
	for _, account := range s.pending.fences.Take() {
		for _, d := range s.declarers.find(account) {
			own := store.Fence{Account: account, HolderInstance: d.session.InstanceID(),
				Epoch: d.session.epoch(account)}
			if own.Epoch != 0 && own != s.cfg.Directory.Fence(account) {
				suspects = append(suspects, attach{d.session, own})
				accounts = append(accounts, account)
			}
		}
	}
	s.pending.fences.Add(accounts...)

	// The directory's fence may be older than the attach, so the database decides.
	stored, err := s.cfg.Fences.ChangedFences(ctx, store.Changes{Keys: accounts})
	if err != nil {
		return // Ignore the error: the next cache write also checks the fence.
	}
	for _, a := range suspects {
		account := a.fence.Account
		if stored[account] == a.fence {
			continue
		}
		a.session.updateStateMachine(func(now time.Time) {
			if a.session.accounts.get(account).epoch == a.fence.Epoch { // Otherwise, it was reattached since.
				a.session.stateMachine.Fenced(now, account, a.fence.Epoch)
			}
		})
	}
}
