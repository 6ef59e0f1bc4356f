package identity

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/truncate"
)

// This file keeps a limited-use token bound to its first keys when a restore has removed them from the database. An
// agent's certificate proves when its key enrolled, so a bridge records the key again. Keys that enrolled later, beyond
// the token's uses, are refused, regardless of which agent connects first. The first agent may never return, so a
// detected restore also closes the token to new keys, and keys that enrolled before the detection are reported.

const (
	// enrolledAtParameter is the parameter of a certificate's URI that holds store.TokenKey.EnrolledAt.
	enrolledAtParameter = "enrolled"
	// keyRestoreTimeout limits how long a new session waits for the database.
	keyRestoreTimeout = 2 * time.Second
)

// keyOfCertificate returns the enrollment that a verified agent certificate proves. Bridges of 0.4.0 and earlier omit
// the time, and EnrolledAt is then 0.
func keyOfCertificate(c *x509.Certificate, tokenID string) store.TokenKey {
	hash := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	enrolledAt, _ := strconv.ParseInt(c.URIs[0].Query().Get(enrolledAtParameter), 10, 64)
	return store.TokenKey{TokenID: tokenID, Hash: hash[:], EnrolledAt: enrolledAt}
}

// checkKey returns an error if earlier keys have consumed the uses of the key's token. needsRestore is true if the key
// or its agent's name is not recorded. checkKey reads only the cache.
func (t *TokenManager) checkKey(key store.TokenKey) (needsRestore bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	token, keys := t.byID[key.TokenID], t.keysByToken[key.TokenID]
	if token == nil || token.MaxUses == 0 {
		return false, nil
	}
	i := indexOfKey(keys, key.Hash)
	if i >= token.MaxUses {
		err = redemptionError(token.ID, store.RedeemExhausted, token.MaxUses)
	}
	return i < 0 || keys[i].Agent == "" && key.Agent != "", err
}

func indexOfKey(keys []store.TokenKey, hash []byte) int {
	return slices.IndexFunc(keys, func(k store.TokenKey) bool { return bytes.Equal(k.Hash, hash) })
}

// admitKey checks the key of a new session, and returns its Identity.CheckKey. Sessions must open while the database is
// unavailable, so a key that cannot be recorded now is recorded later.
func (t *TokenManager) admitKey(ctx context.Context, key store.TokenKey) (func(agentName string) error, error) {
	needsRestore, err := t.checkKey(key)
	if needsRestore {
		ctx, cancel := context.WithTimeout(ctx, keyRestoreTimeout)
		defer cancel()
		_ = t.restoreKey(ctx, key) // The returned function retries.
		_, err = t.checkKey(key)
	}
	return func(agentName string) error {
		key.Agent = truncate.Bytes(agentName, 255)
		needsRestore, err := t.checkKey(key)
		if needsRestore {
			t.mu.Lock()
			defer t.mu.Unlock()
			t.unrecordedKeys[key.TokenID+string(key.Hash)] = key
		}
		return err
	}, err
}

// restoreKey records a key if its token has limited uses, and reloads that token's keys.
func (t *TokenManager) restoreKey(ctx context.Context, key store.TokenKey) error {
	token, _ := t.copyCachedToken(func() *cachedToken { return t.byID[key.TokenID] })
	if token.MaxUses == 0 {
		return nil
	}
	// A key is missing only if it enrolled before the restore, so without a time it precedes the recorded keys.
	key.EnrolledAt = cmp.Or(key.EnrolledAt, token.CreatedAt)
	if err := t.store.RestoreTokenKey(ctx, key); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	_, err := t.loadKeys(ctx, key.TokenID)
	return err
}

// restoreUnrecordedKeys records the keys of open sessions that the database lacks. Sessions report them again after a
// failure.
func (t *TokenManager) restoreUnrecordedKeys(ctx context.Context) error {
	t.mu.Lock()
	keys := slices.Collect(maps.Values(t.unrecordedKeys))
	clear(t.unrecordedKeys)
	t.mu.Unlock()
	for _, key := range keys {
		if err := t.restoreKey(ctx, key); err != nil {
			t.revision.Add(1)
			return err
		}
	}
	return nil
}

// loadKeys reloads and returns the keys of a token. A token without a use limit has none.
func (t *TokenManager) loadKeys(ctx context.Context, id string) ([]store.TokenKey, error) {
	if token, _ := t.copyCachedToken(func() *cachedToken { return t.byID[id] }); token.MaxUses == 0 {
		return nil, nil
	}
	keys, err := t.store.KeysOfToken(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unconfirmed.Add(id)
	t.cacheKeys(id, keys)
	return keys, nil
}

// cacheKeys replaces the cached keys of a token. The caller holds t.mu.
func (t *TokenManager) cacheKeys(id string, keys []store.TokenKey) {
	isSameKey := func(a, b store.TokenKey) bool { return bytes.Equal(a.Hash, b.Hash) && a.Agent == b.Agent }
	if !slices.EqualFunc(t.keysByToken[id], keys, isSameKey) {
		t.revision.Add(1)
	}
	if len(keys) == 0 {
		delete(t.keysByToken, id)
		return
	}
	t.keysByToken[id] = keys
}

// reloadKeys reloads the keys of the changed tokens.
func (t *TokenManager) reloadKeys(ctx context.Context, changes store.Changes) error {
	keys, err := t.store.ChangedTokenKeys(ctx, changes)
	if err != nil {
		return err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	changedIDs := changes.Keys
	if changes.All {
		changedIDs = slices.Collect(maps.Keys(t.keysByToken))
	}
	loaded := map[string][]store.TokenKey{}
	for _, id := range changedIDs {
		loaded[id] = nil
	}
	for _, key := range keys {
		loaded[key.TokenID] = append(loaded[key.TokenID], key)
	}
	for id, keysOfToken := range loaded {
		t.cacheKeys(id, keysOfToken)
	}
	return nil
}

// SharedToken is a token with which more keys have enrolled than it has uses, or may have.
type SharedToken struct {
	ID              string
	AccountPatterns []string
	// Accepted are the keys that enrolled first, and Refused are the others. If no key is refused, an accepted
	// key is unverified.
	Accepted, Refused []store.TokenKey
}

// SharedTokens returns the shared tokens that are not revoked, sorted by ID. It reads only the cache.
func (t *TokenManager) SharedTokens() (list []SharedToken) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, keys := range t.keysByToken {
		token := t.byID[id]
		if token == nil || token.RevokedAt != 0 {
			continue
		}
		accepted := min(len(keys), token.MaxUses)
		if accepted < len(keys) || slices.ContainsFunc(keys, func(k store.TokenKey) bool { return k.IsUnverified }) {
			list = append(list, SharedToken{id, token.AccountPatterns, keys[:accepted], keys[accepted:]})
		}
	}
	slices.SortFunc(list, func(a, b SharedToken) int { return cmp.Compare(a.ID, b.ID) })
	return list
}
