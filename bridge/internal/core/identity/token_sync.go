package identity

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// refresh reloads the tokens that have changed.
func (t *TokenManager) refresh(ctx context.Context) error {
	select {
	case t.refreshLock <- struct{}{}:
		defer func() { <-t.refreshLock }()
	case <-ctx.Done():
		return ctx.Err()
	}

	t.cursor.Recheck(t.unconfirmed.Take())
	err := t.store.ApplyChanges(ctx, &t.cursor, func(changes store.Changes) error { return t.reload(ctx, changes) })
	if err != nil {
		return err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.isLoaded = true
	return nil
}

func (t *TokenManager) reload(ctx context.Context, changes store.Changes) error {
	start := time.Now()
	list, err := t.store.ChangedTokens(ctx, changes)
	if err != nil {
		return err
	}
	revoked := slices.DeleteFunc(slices.Clone(list), func(token store.Token) bool { return token.RevokedAt == 0 })
	t.updateCache(revoked, time.Now())

	// Valid tokens wait for their keys. An agent whose token is cached without its keys would store its key again.
	keysErr := t.reloadKeys(ctx, changes)
	t.updateCache(list, time.Now())
	t.evictDeletedTokens(changes, list, start)
	return errors.Join(keysErr, t.repeatLostRevocations(ctx, list))
}

// repeatLostRevocations revokes the tokens in list that this bridge knows as revoked, but a restored database does not.
func (t *TokenManager) repeatLostRevocations(ctx context.Context, list []store.Token) error {
	for _, stored := range list {
		cached, _ := t.copyCachedToken(func() *cachedToken { return t.byID[stored.ID] })
		if stored.RevokedAt != 0 || cached.RevokedAt == 0 {
			continue
		}
		if _, err := t.store.RevokeToken(ctx, stored.ID); err != nil {
			return err
		}
		t.log.Warn("revoked a token again, because the database had lost its revocation", "token", stored.ID)
	}
	return nil
}

// evictDeletedTokens invalidates and evicts the changed tokens that are missing from list. start is when list was
// requested. Tokens that were cached after start are kept, because they may be newer than list.
func (t *TokenManager) evictDeletedTokens(changes store.Changes, list []store.Token, start time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	missing := sets.New[[32]byte]()
	if changes.All {
		missing = sets.KeySet(t.byHash)
	}
	for _, id := range changes.Keys {
		if k := t.byID[id]; k != nil {
			missing.Insert(k.Hash)
		}
	}
	for _, stored := range list {
		missing.Delete(stored.Hash)
	}

	for hash := range missing {
		k := t.byHash[hash]
		if k == nil || k.loadedAt.After(start) {
			continue
		}
		t.invalidate(k)
		delete(t.byHash, hash)
		delete(t.byID, k.ID)
	}
}

// Run polls for token changes by other bridges and records token usage, until ctx is canceled.
func (t *TokenManager) Run(ctx context.Context) error {
	for range wake.NowAndEvery(ctx, tokenPollInterval) {
		if err := t.poll(ctx); err != nil && ctx.Err() == nil {
			t.log.Debug("failed to read tokens", "error", err)
		}
	}
	return nil
}

func (t *TokenManager) poll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, tokenPollTimeout)
	defer cancel()
	if err := t.refresh(ctx); err != nil {
		return err
	}
	t.mu.Lock()
	ids := slices.Collect(maps.Keys(t.recentlyUsedIDs))
	clear(t.recentlyUsedIDs)
	t.mu.Unlock()
	return errors.Join(t.restoreUnrecordedKeys(ctx), t.store.MarkTokensUsed(ctx, ids))
}
