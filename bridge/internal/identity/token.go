package identity

import (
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
	"time"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/truncate"
)

// TokenPrefix begins every enrolment token, so that people and secret scanners know one when they see it.
const TokenPrefix = "flt_"

// PersonPrefix begins every token of the admin API.
const UserTokenPrefix = "fla_"

var (
	// ErrUnavailable says that nobody knows at the moment whether a token is good.
	ErrUnavailable = errors.New("cannot verify the enrollment token right now")
	// ErrNoToken says that there is no token of an id.
	ErrTokenNotFound = errors.New("token not found")
)

const (
	// pollInterval is how soon a bridge learns of tokens that another one made or revoked.
	pollInterval = 3 * time.Second
	// readInterval is how often all tokens are read though none seems to have changed: somebody may have edited a row.
	fullRefreshInterval = time.Minute
	// Guesses ask the database; they must not be able to keep it busy.
	lookupsPerSecond, lookupBurst = 20, 50
)

// TokenStore is where tokens are kept (store.Store).
type TokenStore interface {
	Tokens(ctx context.Context) ([]store.Token, error)
	TokensDigest(ctx context.Context) (string, error)
	TokenByHash(ctx context.Context, hash [32]byte) (store.Token, bool, error)
	TokenByID(ctx context.Context, id string) (store.Token, bool, error)
	PutToken(ctx context.Context, t store.Token, ttlMilliseconds int64) error
	RevokeToken(ctx context.Context, id string) (found bool, err error)
	TouchTokens(ctx context.Context, ids []string) error
	RedeemToken(ctx context.Context, id string, key [32]byte, agent string) (store.RedeemResult, error)
}

// Identity is what somebody has proven.
type Identity struct {
	// Name says by what, for logs and the audit trail: "token 12ab34cd56ef", "certificate CN=agent".
	Name string
	// Apart tells it from others of the same name: who vouches for it, and what else does. Not for people.
	Qualifiers []string
	// TokenID is the token behind it, if there is one.
	TokenID  string
	Patterns []string
	// Rules is the section of the configuration that gave the patterns; "": a token did.
	RulesSetting string
	// Role is a person's; agents have none.
	Role Role
	// Ended is closed when the token is revoked or expires: what it opened must end. Nil: it lasts.
	Done <-chan struct{}
	// Until is when the proof has to be given again; zero: never. It is no reason to end anything at once.
	Until time.Time
	// Recheck tells why the proof, though in time, is none any more: what it opened must end. To be asked again and
	// again, by one goroutine; nil: nothing can happen to it.
	Recheck func() error
}

// Subject tells one who proves things from another: the same for a token and every certificate that came of it, and for
// every proof that is renewed. It has 240 bytes at most.
func (i Identity) Subject() string {
	if i.TokenID != "" {
		return "token " + i.TokenID
	}
	// The agents of all clusters may be called the same, "system:serviceaccount:fairlead:fairlead-agent".
	hash := sha256.Sum256([]byte(strings.Join(i.Qualifiers, "\n")))
	return i.Name + " " + hex.EncodeToString(hash[:12])
}

// ID names the proof, for logs.
func (i Identity) ID() string { return i.Name }

// AccountPatterns returns the patterns of the accounts that the identity may serve.
func (i Identity) AccountPatterns() []string { return i.Patterns }

// Allows tells whether the identity may serve an account.
func (i Identity) Allows(account string) bool {
	return glob.MatchAny(i.Patterns, account)
}

// Refuses words why the identity may not serve an account, and what to do; "": it may.
func (i Identity) DenialReason(account string) string {
	patterns := truncate.Bytes(strings.Join(i.Patterns, ","), 300)
	switch {
	case i.Allows(account):
		return ""
	case i.RulesSetting != "":
		return fmt.Sprintf("%s is not authorized for account %q: the bridge's %s rules allow only %s; add the account to a rule", i.Name, account, i.RulesSetting, patterns)
	}
	return fmt.Sprintf("the enrollment token %s is not authorized for account %q (it allows %s); "+
		`create a new token with "fairlead token create --accounts %s" and save it in the agent's clouddriver.auth.tokenFile`,
		i.TokenID, account, patterns, shell.Word(patterns+","+account))
}

// Tokens knows the enrolment tokens. Those that it has seen stay good while the database is away.
type TokenManager struct {
	store         TokenStore
	log           *slog.Logger
	lookupLimiter *rate.Limiter

	mu     sync.Mutex
	byHash map[[32]byte]*cachedToken
	byID   map[string]*cachedToken
	used   map[string]bool // since the last poll
}

type cachedToken struct {
	store.Token

	expiresAt   time.Time // by this process's clock; zero: never
	loadedAt    time.Time // when the database was last asked about it
	done        chan struct{}
	invalidated bool
}

// NewTokens returns the tokens of a store. Run keeps them up to date.
func NewTokenManager(s TokenStore, log *slog.Logger) *TokenManager {
	return &TokenManager{
		store:         s,
		log:           log,
		lookupLimiter: rate.NewLimiter(lookupsPerSecond, lookupBurst),
		byHash:        map[[32]byte]*cachedToken{},
		byID:          map[string]*cachedToken{},
		used:          map[string]bool{},
	}
}

// NewToken says what a token is for.
type TokenSpec struct {
	Patterns []string
	// TTL 0: it does not expire.
	TTL         time.Duration
	Description string
	// Uses is how many agents may enrol with it, each of which keeps its certificate; TTL is the time in which they may
	// come first. 0: any number.
	Uses int
	// Role makes it a person's.
	Role Role
}

// Check tells what is wrong with it.
func (n TokenSpec) Validate() error {
	if n.Role == "" || n.Role == RoleAccountManager {
		if err := glob.ValidateAccountPatterns(n.Patterns); err != nil {
			return err
		}
	} else if len(n.Patterns) > 0 {
		return fmt.Errorf("accounts: must be omitted for the %s role, which applies to all accounts", n.Role)
	}
	switch {
	case !n.Role.isValid() && n.Role != "":
		return fmt.Errorf("role: invalid value %q: must be one of %s", n.Role, RoleNames)
	case n.Role != "" && n.Uses != 0:
		return errors.New("uses: applies only to enrollment tokens")
	case n.Uses < 0 || n.Uses > maxTokenUses:
		return fmt.Errorf("uses: the value %d must be between 1 and %d; omit it for unlimited uses", n.Uses,
			maxTokenUses)
	case n.TTL < 0:
		return fmt.Errorf("ttl: invalid value %s: must not be negative; omit it for a token that never expires", n.TTL)
	case len(n.Description) > maxDescriptionBytes:
		return fmt.Errorf("description: too long (%d bytes, maximum %d)", len(n.Description),
			maxDescriptionBytes)
	}
	return nil
}

const (
	// maximumUses bounds the list of keys of one token.
	maxTokenUses = limits.TokenUses
	// maximumDescription is the column's size, in bytes.
	maxDescriptionBytes = 255
)

// Create makes a token for agents of the accounts that the patterns cover, however many. ttl 0: it does not expire.
func (t *TokenManager) Create(ctx context.Context, patterns []string, ttl time.Duration, description string) (id,
	secret string, err error) {
	return t.CreateFromSpec(ctx, TokenSpec{Patterns: patterns, TTL: ttl, Description: description})
}

// Make makes a token. Its text is returned once and kept nowhere.
func (t *TokenManager) CreateFromSpec(ctx context.Context, n TokenSpec) (id, secret string, err error) {
	if err := n.Validate(); err != nil {
		return "", "", err
	}
	return t.insert(ctx, n)
}

func (t *TokenManager) insert(ctx context.Context, n TokenSpec) (id, secret string, err error) {
	var random [32]byte
	var idBytes [6]byte
	if _, err := rand.Read(random[:]); err != nil {
		return "", "", err
	}
	if _, err := rand.Read(idBytes[:]); err != nil {
		return "", "", err
	}
	prefix := TokenPrefix
	if n.Role != "" {
		prefix = UserTokenPrefix
	}
	id, secret = hex.EncodeToString(idBytes[:]), prefix+base64.RawURLEncoding.EncodeToString(random[:])
	row := store.Token{
		ID:          id,
		Hash:        sha256.Sum256([]byte(secret)),
		Patterns:    n.Patterns,
		Description: n.Description,
		MaxUses:     n.Uses,
		Role:        string(n.Role),
	}
	if row.Patterns == nil {
		row.Patterns = []string{}
	}
	if err := t.store.PutToken(ctx, row, n.TTL.Milliseconds()); err != nil {
		return "", "", err
	}
	return id, secret, nil
}

// List returns all tokens, oldest first.
func (t *TokenManager) List(ctx context.Context) ([]store.Token, error) { return t.store.Tokens(ctx) }

// Revoke ends a token and what it opened; other bridges follow within seconds.
func (t *TokenManager) Revoke(ctx context.Context, id string) error {
	found, err := t.store.RevokeToken(ctx, id)
	if err != nil {
		return err
	}
	if !found {
		return fmt.Errorf("token %q: %w", id, ErrTokenNotFound)
	}
	return t.refresh(ctx)
}

// Authenticate returns what an agents' token proves by itself; ErrUnauthenticated or ErrUnavailable when it proves
// nothing. A token for a number of agents proves nothing by itself: it has to be exchanged for a certificate.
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

// Person returns what a person's token proves.
func (t *TokenManager) AuthenticateUser(ctx context.Context, secret string) (Identity, error) {
	found, err := t.findBySecret(ctx, secret, UserTokenPrefix)
	if err != nil {
		return Identity{}, err
	}
	return t.toIdentity(found)
}

// Redeem exchanges an agents' token: what it proves is behind a certificate for the key from now on.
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
		return Identity{}, &AuthError{Reason: errNotPersistent.Error()}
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

// Behind returns what the token of an id proves that an agent's certificate names.
func (t *TokenManager) AgentIdentity(ctx context.Context, id string) (Identity, error) {
	return t.identityByID(ctx, id, "",
		"the enrollment token %s that was used to issue this certificate no longer exists; "+
			`create a new token with "fairlead token create --accounts PATTERN"`)
}

// behind is Behind for tokens of a role; gone words that there is none of that id.
func (t *TokenManager) identityByID(ctx context.Context, id string, role Role, notFoundFormat string) (Identity,
	error) {
	cached, isCached := t.snapshot(func() *cachedToken { return t.byID[id] })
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

// find returns the token of a text.
func (t *TokenManager) findBySecret(ctx context.Context, secret, prefix string) (cachedToken, error) {
	if !strings.HasPrefix(secret, prefix) {
		return cachedToken{}, ErrUnauthenticated
	}
	hash := sha256.Sum256([]byte(secret))
	cached, isCached := t.snapshot(func() *cachedToken { return t.byHash[hash] })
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

// snapshot copies a token as it is now.
func (t *TokenManager) snapshot(lookup func() *cachedToken) (cachedToken, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := lookup(); k != nil {
		return *k, true
	}
	return cachedToken{}, false
}

// identity is what a token proves now.
func (t *TokenManager) toIdentity(k cachedToken) (Identity, error) {
	switch {
	case k.RevokedAt != 0:
		return Identity{}, revokedTokenError(k.ID)
	case k.isExpired(time.Now()):
		return Identity{}, expiredTokenError(k.ID)
	case k.invalidated:
		return Identity{}, ErrUnauthenticated // its row was deleted
	}
	t.mu.Lock()
	t.used[k.ID] = true
	t.mu.Unlock()
	return Identity{Name: "token " + k.ID, TokenID: k.ID, Patterns: k.Patterns, Role: Role(k.Role), Done: k.done}, nil
}

// learn takes what the database says of tokens and returns the last of them as it is now.
func (t *TokenManager) updateCache(list []store.Token, now time.Time) (last cachedToken) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, found := range list {
		k := t.byHash[found.Hash]
		if k == nil {
			k = &cachedToken{done: make(chan struct{})}
			t.byHash[found.Hash], t.byID[found.ID] = k, k
		}
		k.Token, k.loadedAt = found, now
		if found.ExpiresAt != 0 {
			k.expiresAt = now.Add(time.Duration(found.RemainingMillis) * time.Millisecond)
		}
	}
	t.invalidateEnded(now)
	if n := len(list); n > 0 {
		last = *t.byHash[list[n-1].Hash]
	}
	return last
}

// expired tells whether a token's time is over. One for a number of agents has a time in which they have to come, and
// what came by then goes on.
func (k cachedToken) isExpired(now time.Time) bool {
	return k.MaxUses == 0 && !k.expiresAt.IsZero() && !now.Before(k.expiresAt)
}

// expire ends tokens that are revoked or whose time is over. The lock is held.
func (t *TokenManager) invalidateEnded(now time.Time) {
	for _, k := range t.byHash {
		if !k.invalidated && (k.RevokedAt != 0 || k.isExpired(now)) {
			k.invalidated = true
			close(k.done)
		}
	}
}
