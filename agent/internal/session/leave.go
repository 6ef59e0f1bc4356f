package session

import (
	"context"
	"fmt"
	"sync"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Leave tells a bridge that accounts leave Clouddriver for good, and returns when it has answered for each of them, or
// ctx ends. It is a session that serves nothing. Accounts that stay, because they are another agent's, it returns with
// the reason.
func Leave(ctx context.Context, cfg Config, names []string) (stay map[string]string, err error) {
	stay = map[string]string{}
	if len(names) == 0 {
		return stay, nil
	}
	s, err := New(cfg, nil)
	if err != nil {
		return nil, err
	}
	open := make(map[string]bool, len(names))
	for _, name := range names {
		open[name] = true
	}
	answered, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex // of open and stay
	s.removal = func(v *linkv1.AccountVerdict) {
		mu.Lock()
		defer mu.Unlock()
		if !open[v.GetAccount()] {
			return
		}
		delete(open, v.GetAccount())
		if v.GetReason() != "" {
			stay[v.GetAccount()] = v.GetReason()
		}
		if len(open) == 0 {
			cancel()
		}
	}
	s.step(func(now time.Time) { s.core.SetAccounts(now, nil, names) })
	if err := s.Run(answered); err != nil {
		return nil, err
	}
	mu.Lock()
	defer mu.Unlock()
	if len(open) > 0 {
		reason := s.State().Problem
		if reason == "" {
			reason = "the bridge did not respond"
		}
		return stay, fmt.Errorf("%d of %d accounts were not removed from Clouddriver: %s", len(open), len(names),
			reason)
	}
	return stay, nil
}
