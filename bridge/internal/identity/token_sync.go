package identity

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// refresh reloads all tokens from the database.
func (t *TokenManager) refresh(ctx context.Context) error {
	start := time.Now()
	list, err := t.store.Tokens(ctx)
	if err != nil {
		return err
	}
	t.updateCache(list, time.Now())
	t.evictDeletedTokens(list, start)
	return errors.Join(t.repeatLostRevocations(ctx, list), t.refreshKeys(ctx))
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

// evictDeletedTokens invalidates and evicts the cached tokens that are missing from list. start is when list was
// requested. Tokens that were cached after start are kept, because they may be newer than list.
func (t *TokenManager) evictDeletedTokens(list []store.Token, start time.Time) {
	exists := make(map[[32]byte]bool, len(list))
	for _, k := range list {
		exists[k.Hash] = true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for hash, k := range t.byHash {
		if exists[hash] || k.loadedAt.After(start) {
			continue
		}
		if !k.invalidated {
			k.invalidated = true
			close(k.done)
		}
		delete(t.byHash, hash)
		delete(t.byID, k.ID)
	}
}

// Run polls for token changes by other bridges and records token usage, until ctx is canceled.
func (t *TokenManager) Run(ctx context.Context) error {
	var last pollState
	for range wake.NowAndEvery(ctx, tokenPollInterval) {
		if err := t.poll(ctx, &last); err != nil && ctx.Err() == nil {
			t.log.Debug("failed to read tokens", "error", err)
			// Tokens must expire even while the database is unavailable.
			t.mu.Lock()
			t.invalidateRevokedAndExpired(time.Now())
			t.mu.Unlock()
		}
	}
	return nil
}

// pollState records the digest of the token table and the time of the last full refresh.
type pollState struct {
	digest      string
	refreshedAt time.Time
}

func (t *TokenManager) poll(ctx context.Context, last *pollState) error {
	if t.needsRefresh.Swap(false) {
		*last = pollState{}
	}
	state, err := t.store.TokensDigest(ctx)
	if err != nil {
		return err
	}
	if now := time.Now(); state != last.digest || now.Sub(last.refreshedAt) >= fullRefreshInterval {
		if err := t.refresh(ctx); err != nil {
			return err
		}
		*last = pollState{state, now}
	}
	t.mu.Lock()
	t.invalidateRevokedAndExpired(time.Now())
	ids := slices.Collect(maps.Keys(t.recentlyUsedIDs))
	clear(t.recentlyUsedIDs)
	t.mu.Unlock()
	return errors.Join(t.restoreUnrecordedKeys(ctx), t.store.MarkTokensUsed(ctx, ids))
}
