package session

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Leave asks a bridge to remove the named accounts from Clouddriver permanently, using a session that serves no
// accounts. It returns when the bridge has responded for every account or ctx is canceled. The bridge does not remove
// an account that belongs to another agent. notRemoved maps each such account to the bridge's reason.
func Leave(ctx context.Context, cfg Config, names []string) (notRemoved map[string]string, err error) {
	notRemoved = map[string]string{}
	if len(names) == 0 {
		return notRemoved, nil
	}
	s, err := New(cfg, nil)
	if err != nil {
		return nil, err
	}
	pending := sets.New(names...)
	runCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex // mu guards pending and notRemoved.
	s.onAccountRemoved = func(v *linkv1.AccountVerdict) {
		mu.Lock()
		defer mu.Unlock()
		if !pending.Has(v.GetAccount()) {
			return
		}
		delete(pending, v.GetAccount())
		if v.GetReason() != "" {
			notRemoved[v.GetAccount()] = v.GetReason()
		}
		if len(pending) == 0 {
			cancel()
		}
	}
	s.feedStateMachine(func(now time.Time) { s.stateMachine.SetAccounts(now, nil, names) })
	if err := s.Run(runCtx); err != nil {
		return nil, err
	}
	mu.Lock()
	defer mu.Unlock()
	if len(pending) > 0 {
		reason := cmp.Or(s.State().Problem, "the bridge did not respond")
		return notRemoved, fmt.Errorf("%d of %d accounts were not removed from Clouddriver: %s", len(pending), len(names),
			reason)
	}
	return notRemoved, nil
}
