package identity

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/truncate"
)

// TokenPrefix starts every enrollment token, so that users and secret scanners can recognize it.
const TokenPrefix = "flt_"

const (
	// userTokenPrefix starts the admin API tokens of the roles that see all accounts.
	userTokenPrefix = "fla_"
	// teamTokenPrefix starts the tokens of the team roles. Bridges of 0.3.0 and earlier let any role read everything,
	// but reject this prefix. A user cannot change the prefix, because the stored hash covers it.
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
	// fullRefreshInterval is how often all tokens are reloaded even if no change was detected, in case a row was edited
	// manually.
	fullRefreshInterval = time.Minute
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
	TokenKeys(ctx context.Context) ([]store.TokenKey, error)
	KeysOfToken(ctx context.Context, id string) ([]store.TokenKey, error)
	RestoreTokenKey(ctx context.Context, key store.TokenKey) error
}

// Identity is an authenticated agent, plugin or user.
type Identity struct {
	// Name describes the credential in logs and the audit log, such as "token 12ab34cd56ef" or "certificate CN=agent".
	Name string
	// DisplayName adds a readable name to the subject of an identity provider's user. Users can change that name, so it
	// must not affect permissions or impersonation. See Actor.
	DisplayName string
	// Qualifiers distinguish identities that have the same Name, for example by issuer. They are not for display.
	Qualifiers []string
	// TokenID is the ID of the token that backs the identity, if any.
	TokenID  string
	Patterns []string
	// RulesConfigKey is the configuration key whose rules granted the account Patterns, such as "agents.certificates".
	// It
	// is empty if the patterns come from a token.
	RulesConfigKey string
	// Role is the role of a user. It is empty for agents.
	Role Role
	// HasTeamLimits is true for an account-manager whose role only adds up from a team-manager rule and other rules.
	HasTeamLimits bool
	// IssuerPatterns is TokenSpec.IssuerPatterns of an agent's token.
	IssuerPatterns []string
	// ReadAccess is what a team role can see in addition to the accounts that match Patterns.
	ReadAccess ReadAccess
	// RoleHint explains why a rule that might grant more permissions could not be applied. It is usually empty.
	RoleHint string
	// Invalidated is closed when the token is revoked or expires. Sessions that use the token must then end.
	// Invalidated is nil for
	// credentials without a token.
	Invalidated <-chan struct{}
	// ExpiresAt is when the credential expires and the client must authenticate again. The zero time means never. A
	// session
	// may be drained at that time instead of being closed immediately.
	ExpiresAt time.Time
	// Revalidate verifies the credential. It returns an error if the credential has become invalid before its expiry,
	// for example through revocation. Sessions that use the credential must then end. After ErrAccountsAdded, they
	// may be drained instead.
	//
	// Call Revalidate periodically from a single goroutine. It is nil for credentials that need no revalidation.
	Revalidate func() error
	// CheckKey returns an error if the agent's key may no longer use its token, and keeps the key recorded under the
	// agent's name. Call it like Revalidate. It is nil unless the built-in CA issued the agent's certificate.
	CheckKey func(agentName string) error

	// matchedRules are the rules that accepted an OIDC token.
	matchedRules []*TokenRule
}

// tokenSubjectPrefix precedes the token ID in the subject of an identity that a token backs.
const tokenSubjectPrefix = "token "

// Subject returns a stable, unique key for the identity, of at most 240 bytes. It is the same for a token and all
// certificates issued for that token, and does not change when credentials are renewed.
func (i Identity) Subject() string {
	if i.TokenID != "" {
		return tokenSubjectPrefix + i.TokenID
	}
	// Append a hash of the qualifiers, because Name is not unique. The agents of all clusters can be named
	// "system:serviceaccount:fairlead:fairlead-agent".
	hash := sha256.Sum256([]byte(strings.Join(i.Qualifiers, "\n")))
	return i.Name + " " + hex.EncodeToString(hash[:12])
}

// Actor returns the name under which the identity's actions are recorded and shown.
func (i Identity) Actor() string { return cmp.Or(i.DisplayName, i.Name) }

// ID returns the name of the identity for logs.
func (i Identity) ID() string { return i.Name }

// AccountPatterns returns the patterns of the accounts that the identity may serve.
func (i Identity) AccountPatterns() []string { return i.Patterns }

// Allows reports whether the identity may serve an account.
func (i Identity) Allows(account string) bool {
	return glob.MatchAny(i.Patterns, account)
}

// DenialReason explains why the identity may not serve an account, and how to fix that. It returns "" if the account is
// allowed.
func (i Identity) DenialReason(account string) string {
	patterns := truncate.Bytes(strings.Join(i.Patterns, ","), 300)
	switch {
	case i.Allows(account):
		return ""
	case i.RulesConfigKey != "":
		return fmt.Sprintf("%s is not authorized for account %q: the bridge's %s rules allow only %s; add the account to a rule", i.Name, account, i.RulesConfigKey, patterns)
	}
	return fmt.Sprintf("the enrollment token %s is not authorized for account %q (it allows %s); "+
		`create a new token with "fairlead token create --accounts %s" and save it in the agent's clouddriver.auth.tokenFile`,
		i.TokenID, account, patterns, shell.Quote(patterns+","+account))
}

// TokenManager creates, caches and verifies tokens. Cached tokens remain valid while the database is unavailable.
type TokenManager struct {
	store         TokenStore
	log           *slog.Logger
	lookupLimiter *rate.Limiter
	// needsRefresh is set when the cache has changed since the last poll. The digest cannot show that the database has
	// lost such a change, because a restore brings back the digest too.
	needsRefresh atomic.Bool

	mu              sync.Mutex
	byHash          map[[32]byte]*cachedToken
	byID            map[string]*cachedToken
	recentlyUsedIDs map[string]bool // IDs of the tokens that were used since the last poll
	// keysByToken holds the keys of each limited-use token. unrecordedKeys holds those that sessions found missing.
	keysByToken    map[string][]store.TokenKey
	unrecordedKeys map[string]store.TokenKey
}

type cachedToken struct {
	store.Token

	expiresAt   time.Time // expiry time by the local clock, or zero if the token never expires
	loadedAt    time.Time // When the token was last read from the database.
	done        chan struct{}
	invalidated bool
}

// NewTokenManager returns a TokenManager for a store. Call Run to keep its cache up to date.
func NewTokenManager(s TokenStore, log *slog.Logger) *TokenManager {
	return &TokenManager{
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

// TokenSpec describes a token to create.
type TokenSpec struct {
	Patterns []string
	// TTL is the token's lifetime. Zero means that it never expires.
	TTL         time.Duration
	Description string
	// MaxUses limits how many agents may enroll with the token. Zero means no limit. If there is a limit, each agent
	// must persist its certificate, and TTL applies only to an agent's first enrollment.
	MaxUses int
	// Role, if set, makes the token an admin API token for a user instead of an enrollment token.
	Role Role
	// IssuerPatterns are the TeamPatterns of the user who creates an enrollment token. Its agents share that user's
	// limits.
	IssuerPatterns []string
}

// Validate returns an error if the spec is invalid.
func (spec TokenSpec) Validate() error {
	if err := spec.Role.validateAccounts(spec.Patterns); err != nil {
		return err
	}
	switch {
	case spec.Role != "" && spec.MaxUses != 0:
		return errors.New("uses: applies only to enrollment tokens")
	case spec.MaxUses < 0 || spec.MaxUses > maxTokenUses:
		return fmt.Errorf("uses: the value %d must be between 1 and %d; omit it for unlimited uses", spec.MaxUses,
			maxTokenUses)
	case spec.TTL < 0:
		return fmt.Errorf("ttl: invalid value %s: must not be negative; omit it for a token that never expires", spec.TTL)
	case len(spec.Description) > maxDescriptionBytes:
		return fmt.Errorf("description: too long (%d bytes, maximum %d)", len(spec.Description),
			maxDescriptionBytes)
	}
	return nil
}

const (
	// maxTokenUses limits the number of keys that are enrolled with one token.
	maxTokenUses = limits.TokenUses
	// maxDescriptionBytes is the size of the description column.
	maxDescriptionBytes = 255
)

// Create creates an enrollment token with unlimited uses for the accounts that match patterns. A zero ttl means that it
// never expires.
func (t *TokenManager) Create(ctx context.Context, patterns []string, ttl time.Duration, description string) (id,
	secret string, err error) {
	return t.CreateFromSpec(ctx, TokenSpec{Patterns: patterns, TTL: ttl, Description: description})
}

// CreateFromSpec creates a token. The secret is returned once and is never stored.
func (t *TokenManager) CreateFromSpec(ctx context.Context, spec TokenSpec) (id, secret string, err error) {
	if err := spec.Validate(); err != nil {
		return "", "", err
	}
	return t.generateAndStore(ctx, spec)
}

func (t *TokenManager) generateAndStore(ctx context.Context, spec TokenSpec) (id, secret string, err error) {
	var random [32]byte
	var idBytes [6]byte
	if _, err := rand.Read(random[:]); err != nil {
		return "", "", err
	}
	if _, err := rand.Read(idBytes[:]); err != nil {
		return "", "", err
	}
	prefix := userTokenPrefix
	if spec.Role == "" {
		prefix = TokenPrefix
	} else if spec.Role.IsLimited() {
		prefix = teamTokenPrefix
	}
	id, secret = hex.EncodeToString(idBytes[:]), prefix+base64.RawURLEncoding.EncodeToString(random[:])
	row := store.Token{
		ID:              id,
		Hash:            sha256.Sum256([]byte(secret)),
		AccountPatterns: spec.Patterns,
		IssuerPatterns:  spec.IssuerPatterns,
		Description:     spec.Description,
		MaxUses:         spec.MaxUses,
		Role:            string(spec.Role),
	}
	if row.AccountPatterns == nil {
		row.AccountPatterns = []string{}
	}
	if err := t.store.PutToken(ctx, row, spec.TTL.Milliseconds()); err != nil {
		return "", "", err
	}
	return id, secret, nil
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
	defer t.needsRefresh.Store(true)
	return t.refresh(ctx)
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
		IssuerPatterns: k.IssuerPatterns, Invalidated: k.done}, nil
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
		found.RevokedAt = cmp.Or(found.RevokedAt, k.RevokedAt) // A restore must not undo a revocation.
		k.Token, k.loadedAt = found, now
		if found.ExpiresAt != 0 {
			k.expiresAt = now.Add(time.Duration(found.RemainingMillis) * time.Millisecond)
		}
	}
	t.invalidateRevokedAndExpired(now)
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

// invalidateRevokedAndExpired closes the done channel of each revoked or expired token, which ends its sessions. The
// caller holds t.mu.
func (t *TokenManager) invalidateRevokedAndExpired(now time.Time) {
	for _, k := range t.byHash {
		if !k.invalidated && (k.RevokedAt != 0 || k.isExpired(now)) {
			k.invalidated = true
			close(k.done)
		}
	}
}
