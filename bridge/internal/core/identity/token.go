package identity

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/bridge/internal/base/dirty"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/truncate"
)

// TokenPrefix starts every enrollment token, so that users and secret scanners can recognize it.
const TokenPrefix = "flt_"

const (
	// userTokenPrefix starts the admin API tokens of the roles that see all accounts.
	userTokenPrefix = "fla_"
	// teamTokenPrefix starts the tokens of the team roles. A user cannot change the prefix, because the stored hash
	// covers it.
	teamTokenPrefix = "flu_"
)

// IsUserToken reports whether secret has the form of an admin API token.
func IsUserToken(secret string) bool {
	return strings.HasPrefix(secret, userTokenPrefix) || strings.HasPrefix(secret, teamTokenPrefix)
}

var (
	// ErrUnavailable means that credentials cannot be verified right now.
	ErrUnavailable = errors.New("cannot verify the enrollment token right now")
	// ErrTokenNotFound means that no token has the given ID.
	ErrTokenNotFound = errors.New("token not found")
)

const (
	// tokenPollInterval bounds how long a bridge takes to see tokens that another bridge has created or revoked.
	tokenPollInterval = 3 * time.Second
	// tokenPollTimeout ends a poll whose connection has stalled.
	tokenPollTimeout = 30 * time.Second
	// Database lookups of uncached tokens are rate limited, so that a client that guesses tokens cannot overload the
	// database.
	tokenLookupsPerSecond, tokenLookupBurst = 20, 50
)

// TokenStore persists tokens. It is implemented by store.Store.
type TokenStore interface {
	Tokens(ctx context.Context) ([]store.Token, error)
	TokensDigest(ctx context.Context) (string, error)
	TokenByHash(ctx context.Context, hash [32]byte) (store.Token, bool, error)
	TokenByID(ctx context.Context, id string) (store.Token, bool, error)
	PutToken(ctx context.Context, t store.Token, ttlMilliseconds int64) error
	RevokeToken(ctx context.Context, id string) (found bool, err error)
	MarkTokensUsed(ctx context.Context, ids []string) error
	RedeemToken(ctx context.Context, id string, key [32]byte, agent string) (store.RedeemResult, error)
	LastRestore(ctx context.Context) (int64, error)
	ApplyChanges(ctx context.Context, cursor *store.ChangeCursor, apply func(store.Changes) error) error
	ChangedTokens(ctx context.Context, changes store.Changes) ([]store.Token, error)
	ChangedTokenKeys(ctx context.Context, changes store.Changes) ([]store.TokenKey, error)
	KeysOfToken(ctx context.Context, id string) ([]store.TokenKey, error)
	RestoreTokenKey(ctx context.Context, key store.TokenKey) error
}

// TokenManager creates, caches and verifies tokens. Cached tokens remain valid while the database is unavailable.
type TokenManager struct {
	store         TokenStore
	log           *slog.Logger
	lookupLimiter *rate.Limiter
	// refreshLock is a semaphore that guards cursor.
	refreshLock chan struct{}
	cursor      store.ChangeCursor
	// unconfirmed holds the IDs of the tokens that the next refresh reads even without an entry in the change log. A
	// slow lookup can finish after a refresh has applied a later change.
	unconfirmed dirty.Set
	// revision is the result of AgentAuthenticator.TokenRevision.
	revision atomic.Uint64

	mu              sync.Mutex
	byHash          map[[32]byte]*cachedToken
	byID            map[string]*cachedToken
	recentlyUsedIDs map[string]bool // IDs of the tokens that were used since the last poll
	// keysByToken holds the keys of each limited-use token. unrecordedKeys holds those that sessions found missing.
	keysByToken    map[string][]store.TokenKey
	unrecordedKeys map[string]store.TokenKey
	// isLoaded is true once a refresh has succeeded.
	isLoaded bool
}

type cachedToken struct {
	store.Token

	expiresAt   time.Time // expiry time by the local clock, or zero if the token never expires
	loadedAt    time.Time // When the token was last read from the database.
	done        chan struct{}
	invalidated bool
	// expiryTimer invalidates the token at expiresAt, even while the database is unavailable. It may be nil.
	expiryTimer *time.Timer
}

// NewTokenManager returns a TokenManager for a store. Call Run to keep its cache up to date.
func NewTokenManager(s TokenStore, log *slog.Logger) *TokenManager {
	digest := func(ctx context.Context) (string, error) { return s.TokensDigest(ctx) }
	return &TokenManager{
		refreshLock:     make(chan struct{}, 1),
		cursor:          store.ChangeCursor{Kind: store.TokenChanges, Digest: digest},
		store:           s,
		log:             log,
		lookupLimiter:   rate.NewLimiter(tokenLookupsPerSecond, tokenLookupBurst),
		byHash:          map[[32]byte]*cachedToken{},
		byID:            map[string]*cachedToken{},
		recentlyUsedIDs: map[string]bool{},
		keysByToken:     map[string][]store.TokenKey{},
		unrecordedKeys:  map[string]store.TokenKey{},
	}
}

// List returns all tokens, oldest first.
func (t *TokenManager) List(ctx context.Context) ([]store.Token, error) { return t.store.Tokens(ctx) }

// Revoke invalidates a token and ends the sessions that use it. Other bridges detect the revocation within seconds.
func (t *TokenManager) Revoke(ctx context.Context, id string) error {
	found, err := t.store.RevokeToken(ctx, id)
	if err != nil {
		return err
	}
	if !found {
		return fmt.Errorf("token %q: %w", id, ErrTokenNotFound)
	}
	t.unconfirmed.Add(id)
	if t.revokeCachedToken(id) {
		return nil
	}

	// Cache the revocation, because a concurrent lookup may have read the token while it was valid.
	revoked, found, err := t.store.TokenByID(ctx, id)
	if err != nil || !found {
		return err
	}
	t.updateCache([]store.Token{revoked}, time.Now())
	return nil
}

// revokeCachedToken reports whether the token is cached. The next poll replaces RevokedAt with the database's time.
func (t *TokenManager) revokeCachedToken(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.byID[id]
	if k == nil {
		return false
	}
	k.RevokedAt = cmp.Or(k.RevokedAt, time.Now().UnixMilli())
	t.invalidate(k)
	return true
}

// Authenticate returns the identity of an enrollment token, or ErrUnauthenticated or ErrUnavailable. It rejects
// limited-use tokens, which must be exchanged for a certificate.
func (t *TokenManager) Authenticate(ctx context.Context, secret string) (Identity, error) {
	found, err := t.findBySecret(ctx, secret, TokenPrefix)
	if err != nil {
		return Identity{}, err
	}
	if found.MaxUses != 0 {
		return Identity{}, authErrorf(
			"the enrollment token %s is limited to %d agents and must be exchanged for a certificate, but this agent did not request one; use a token created without --uses", found.ID, found.MaxUses)
	}
	return t.toIdentity(found)
}

// AuthenticateUser returns the identity of a user token.
func (t *TokenManager) AuthenticateUser(ctx context.Context, secret string) (Identity, error) {
	prefix := userTokenPrefix
	if strings.HasPrefix(secret, teamTokenPrefix) {
		prefix = teamTokenPrefix
	}
	found, err := t.findBySecret(ctx, secret, prefix)
	if err != nil {
		return Identity{}, err
	}
	return t.toIdentity(found)
}

// Redeem verifies an enrollment token that an agent wants to exchange for a certificate. key is the hash of the agent's
// public key. For a limited-use token, Redeem records key in the database as one use.
func (t *TokenManager) Redeem(ctx context.Context, secret string, key [32]byte, persistent bool,
	agent string) (Identity, error) {
	found, err := t.findBySecret(ctx, secret, TokenPrefix)
	if err != nil {
		return Identity{}, err
	}
	if found.MaxUses == 0 {
		return t.toIdentity(found)
	}
	if !persistent {
		if found.UseCount == 0 && !found.expiresAt.IsZero() && time.Now().After(found.expiresAt) {
			// The pod that should replace this agent cannot enroll, so let this agent renew its certificate.
			return Identity{}, redemptionError(found.ID, store.RedeemExpired, found.MaxUses)
		}
		return Identity{}, &AuthError{Reason: errCertificateNotPersisted.Error()}
	}
	// A restore closes the token, so do not wait for the periodic check to detect one.
	if _, err := t.store.LastRestore(ctx); err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	result, err := t.store.RedeemToken(ctx, found.ID, key, truncate.Bytes(agent, 255))
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if err := redemptionError(found.ID, result, found.MaxUses); err != nil {
		return Identity{}, err
	}
	return t.toIdentity(found)
}

// AgentIdentity returns the identity for the token ID in an agent's certificate.
func (t *TokenManager) AgentIdentity(ctx context.Context, id string) (Identity, error) {
	return t.identityByTokenID(ctx, id, "",
		"the enrollment token %s that was used to issue this certificate no longer exists; "+
			`create a new token with "fairlead token create --accounts PATTERN"`)
}

// identityByTokenID returns the identity for a token ID. The token must have the given role. notFoundFormat formats the
// error for an unknown ID.
func (t *TokenManager) identityByTokenID(ctx context.Context, id string, role Role, notFoundFormat string) (Identity,
	error) {
	cached, isCached := t.copyCachedToken(func() *cachedToken { return t.byID[id] })
	if !isCached {
		if !t.lookupLimiter.Allow() {
			return Identity{}, fmt.Errorf("%w: too many attempts with unknown tokens", ErrUnavailable)
		}
		found, ok, err := t.store.TokenByID(ctx, id)
		if err != nil {
			return Identity{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		if !ok {
			return Identity{}, authErrorf(notFoundFormat, id)
		}
		cached = t.updateCache([]store.Token{found}, time.Now())
		t.unconfirmed.Add(found.ID)
	}
	if Role(cached.Role) != role {
		return Identity{}, ErrUnauthenticated
	}
	return t.toIdentity(cached)
}

// findBySecret returns the token that has the given secret.
func (t *TokenManager) findBySecret(ctx context.Context, secret, prefix string) (cachedToken, error) {
	if !strings.HasPrefix(secret, prefix) {
		return cachedToken{}, ErrUnauthenticated
	}
	hash := sha256.Sum256([]byte(secret))
	cached, isCached := t.copyCachedToken(func() *cachedToken { return t.byHash[hash] })
	if !isCached {
		if !t.lookupLimiter.Allow() {
			return cachedToken{}, fmt.Errorf("%w: too many attempts with unknown tokens", ErrUnavailable)
		}
		found, ok, err := t.store.TokenByHash(ctx, hash)
		if err != nil {
			return cachedToken{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		if !ok {
			return cachedToken{}, ErrUnauthenticated
		}
		cached = t.updateCache([]store.Token{found}, time.Now())
		t.unconfirmed.Add(found.ID)
	}
	if (cached.Role == "") != (prefix == TokenPrefix) || Role(cached.Role) == rolePlugin {
		return cachedToken{}, ErrUnauthenticated
	}
	return cached, nil
}

// copyCachedToken calls lookup under the lock and returns a copy of the token that it finds.
func (t *TokenManager) copyCachedToken(lookup func() *cachedToken) (cachedToken, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := lookup(); k != nil {
		return *k, true
	}
	return cachedToken{}, false
}

// toIdentity returns the identity of a token and marks the token as used. It fails if the token is no longer valid.
func (t *TokenManager) toIdentity(k cachedToken) (Identity, error) {
	switch {
	case k.RevokedAt != 0:
		return Identity{}, revokedTokenError(k.ID)
	case k.isExpired(time.Now()):
		return Identity{}, expiredTokenError(k.ID)
	case k.invalidated:
		return Identity{}, ErrUnauthenticated // The token's row was deleted.
	}
	t.mu.Lock()
	t.recentlyUsedIDs[k.ID] = true
	t.mu.Unlock()
	return Identity{Name: "token " + k.ID, TokenID: k.ID, Patterns: k.AccountPatterns, Role: Role(k.Role),
		IssuerPatterns: k.IssuerPatterns, creatorPatterns: k.ManagerPatterns, Invalidated: k.done}, nil
}

// updateCache caches tokens that were read from the database, and returns a copy of the last one.
func (t *TokenManager) updateCache(list []store.Token, now time.Time) (last cachedToken) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, found := range list {
		k := t.byHash[found.Hash]
		if k == nil {
			k = &cachedToken{done: make(chan struct{})}
			t.byHash[found.Hash], t.byID[found.ID] = k, k
		}
		if found.MaxUses != k.MaxUses {
			t.revision.Add(1)
		}
		found.RevokedAt = cmp.Or(found.RevokedAt, k.RevokedAt) // A restore must not undo a revocation.
		k.Token, k.loadedAt = found, now
		if found.ExpiresAt != 0 {
			k.expiresAt = now.Add(time.Duration(found.RemainingMillis) * time.Millisecond)
		}
		t.scheduleInvalidation(k, now)
	}
	if count := len(list); count > 0 {
		last = *t.byHash[list[count-1].Hash]
	}
	return last
}

// isExpired reports whether the token has expired. It returns false for a limited-use token, whose TTL restricts only
// new enrollments. Agents that have already enrolled with such a token keep working.
func (k cachedToken) isExpired(now time.Time) bool {
	return k.MaxUses == 0 && !k.expiresAt.IsZero() && !now.Before(k.expiresAt)
}

// scheduleInvalidation invalidates a revoked or expired token now, and any other token when it expires. The caller
// holds t.mu.
func (t *TokenManager) scheduleInvalidation(k *cachedToken, now time.Time) {
	if k.expiryTimer != nil {
		k.expiryTimer.Stop()
	}
	if k.RevokedAt != 0 || k.isExpired(now) {
		t.invalidate(k)
		return
	}
	if willExpire := k.isExpired(k.expiresAt); !willExpire {
		return
	}

	k.expiryTimer = time.AfterFunc(k.expiresAt.Sub(now), func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.invalidate(k)
	})
}

// invalidate ends the sessions of a token. The caller holds t.mu.
func (t *TokenManager) invalidate(k *cachedToken) {
	if k.expiryTimer != nil {
		k.expiryTimer.Stop()
	}
	if !k.invalidated {
		k.invalidated = true
		close(k.done)
		t.revision.Add(1)
	}
}
