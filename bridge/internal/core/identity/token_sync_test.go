package identity

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// stalledKeyStore reports that the token "remote" is revoked, and never returns its keys.
type stalledKeyStore struct{ TokenStore }

func (stalledKeyStore) RevokeToken(context.Context, string) (bool, error) { return true, nil }

func (stalledKeyStore) ApplyChanges(_ context.Context, _ *store.ChangeCursor, apply func(store.Changes) error) error {
	return apply(store.Changes{})
}

func (stalledKeyStore) ChangedTokens(context.Context, store.Changes) ([]store.Token, error) {
	return []store.Token{{ID: "remote", RevokedAt: 1}}, nil
}

func (stalledKeyStore) ChangedTokenKeys(ctx context.Context, _ store.Changes) ([]store.TokenKey, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestTokenManager_RevokesDuringStalledPoll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := NewTokenManager(stalledKeyStore{}, nil)
		start := time.Now()
		m.updateCache([]store.Token{{ID: "remote"}, {ID: "local", Hash: [32]byte{1}}}, start)
		polled := make(chan error, 1)
		go func() { polled <- m.poll(t.Context()) }()
		synctest.Wait()

		must.NoError(t, m.Revoke(t.Context(), "local"))
		<-m.byID["local"].done
		<-m.byID["remote"].done
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the revocations waited %s for the poll", waited)
		}
		if err := <-polled; err == nil {
			t.Error("the stalled poll succeeded")
		}
	})
}

func TestTokenManager_StopsTimerOfEvictedToken(t *testing.T) {
	t.Parallel()
	m := NewTokenManager(nil, nil)
	token := m.updateCache([]store.Token{{ExpiresAt: 1, RemainingMillis: time.Hour.Milliseconds()}}, time.Now())
	m.evictDeletedTokens(store.Changes{All: true}, nil, time.Now())
	if token.expiryTimer.Stop() {
		t.Error("the timer was still running")
	}
}

func TestTokenManager_ChangesRevisionOnlyIfSessionsAreAffected(t *testing.T) {
	t.Parallel()
	token := store.Token{ID: "a", MaxUses: 1}
	key := store.TokenKey{TokenID: "a", Hash: []byte{1}}
	earlierKey := store.TokenKey{TokenID: "a", Hash: []byte{2}}
	for name, c := range map[string]struct {
		token       store.Token
		keys        []store.TokenKey
		wantsChange bool
	}{
		"read again":    {token, []store.TokenKey{key}, false},
		"revoked":       {store.Token{ID: "a", MaxUses: 1, RevokedAt: 1}, []store.TokenKey{key}, true},
		"key lost":      {token, nil, true},
		"key displaced": {token, []store.TokenKey{earlierKey, key}, true},
	} {
		m := NewTokenManager(nil, nil)
		m.updateCache([]store.Token{token}, time.Now())
		m.cacheKeys("a", []store.TokenKey{key})
		before := m.revision.Load()

		m.updateCache([]store.Token{c.token}, time.Now())
		m.cacheKeys("a", c.keys)
		if hasChanged := m.revision.Load() != before; hasChanged != c.wantsChange {
			t.Errorf("%s: the revision changed: %t, want %t", name, hasChanged, c.wantsChange)
		}
	}
}
