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
const PersonPrefix = "fla_"

var (
	// ErrUnavailable says that nobody knows at the moment whether a token is good.
	ErrUnavailable = errors.New("cannot verify the enrollment token right now")
	// ErrNoToken says that there is no token of an id.
	ErrNoToken = errors.New("token not found")
)

const (
	// pollInterval is how soon a bridge learns of tokens that another one made or revoked.
	pollInterval = 3 * time.Second
	// readInterval is how often all tokens are read though none seems to have changed: somebody may have edited a row.
	readInterval = time.Minute
	// Guesses ask the database; they must not be able to keep it busy.
	guessesPerSecond, guessBurst = 20, 50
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
	Apart []string
	// TokenID is the token behind it, if there is one.
	TokenID  string
	Patterns []string
	// Rules is the section of the configuration that gave the patterns; "": a token did.
	Rules string
	// Role is a person's; agents have none.
	Role Role
	// Ended is closed when the token is revoked or expires: what it opened must end. Nil: it lasts.
	Ended <-chan struct{}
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
	apart := sha256.Sum256([]byte(strings.Join(i.Apart, "\n")))
	return i.Name + " " + hex.EncodeToString(apart[:12])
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
func (i Identity) Refuses(account string) string {
	patterns := truncate.Bytes(strings.Join(i.Patterns, ","), 300)
	switch {
	case i.Allows(account):
		return ""
	case i.Rules != "":
		return fmt.Sprintf("%s is not authorized for account %q: the bridge's %s rules allow only %s; add the account to a rule", i.Name, account, i.Rules, patterns)
	}
	return fmt.Sprintf("the enrollment token %s is not authorized for account %q (it allows %s); "+
		`create a new token with "fairlead token create --accounts %s" and save it in the agent's clouddriver.auth.tokenFile`,
		i.TokenID, account, patterns, shell.Word(patterns+","+account))
}

// Tokens knows the enrolment tokens. Those that it has seen stay good while the database is away.
type Tokens struct {
	store TokenStore
	log   *slog.Logger
	limit *rate.Limiter

	mu     sync.Mutex
	byHash map[[32]byte]*token
	byID   map[string]*token
	used   map[string]bool // since the last poll
}

type token struct {
	store.Token

	expires time.Time // by this process's clock; zero: never
	read    time.Time // when the database was last asked about it
	ended   chan struct{}
	over    bool
}

// NewTokens returns the tokens of a store. Run keeps them up to date.
func NewTokens(s TokenStore, log *slog.Logger) *Tokens {
	return &Tokens{
		store:  s,
		log:    log,
		limit:  rate.NewLimiter(guessesPerSecond, guessBurst),
		byHash: map[[32]byte]*token{},
		byID:   map[string]*token{},
		used:   map[string]bool{},
	}
}

// NewToken says what a token is for.
type NewToken struct {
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
func (n NewToken) Check() error {
	if n.Role == "" || n.Role == RoleAccountManager {
		if err := glob.ValidateAccountPatterns(n.Patterns); err != nil {
			return err
		}
	} else if len(n.Patterns) > 0 {
		return fmt.Errorf("accounts: must be omitted for the %s role, which applies to all accounts", n.Role)
	}
	switch {
	case !n.Role.known() && n.Role != "":
		return fmt.Errorf("role: invalid value %q: must be one of %s", n.Role, Roles)
	case n.Role != "" && n.Uses != 0:
		return errors.New("uses: applies only to enrollment tokens")
	case n.Uses < 0 || n.Uses > maximumUses:
		return fmt.Errorf("uses: the value %d must be between 1 and %d; omit it for unlimited uses", n.Uses,
			maximumUses)
	case n.TTL < 0:
		return fmt.Errorf("ttl: invalid value %s: must not be negative; omit it for a token that never expires", n.TTL)
	case len(n.Description) > maximumDescription:
		return fmt.Errorf("description: too long (%d bytes, maximum %d)", len(n.Description),
			maximumDescription)
	}
	return nil
}

const (
	// maximumUses bounds the list of keys of one token.
	maximumUses = limits.TokenUses
	// maximumDescription is the column's size, in bytes.
	maximumDescription = 255
)

// Create makes a token for agents of the accounts that the patterns cover, however many. ttl 0: it does not expire.
func (t *Tokens) Create(ctx context.Context, patterns []string, ttl time.Duration, description string) (id, text string,
	err error) {
	return t.Make(ctx, NewToken{Patterns: patterns, TTL: ttl, Description: description})
}

// Make makes a token. Its text is returned once and kept nowhere.
func (t *Tokens) Make(ctx context.Context, n NewToken) (id, text string, err error) {
	if err := n.Check(); err != nil {
		return "", "", err
	}
	return t.put(ctx, n)
}

func (t *Tokens) put(ctx context.Context, n NewToken) (id, text string, err error) {
	var random [32]byte
	var number [6]byte
	if _, err := rand.Read(random[:]); err != nil {
		return "", "", err
	}
	if _, err := rand.Read(number[:]); err != nil {
		return "", "", err
	}
	prefix := TokenPrefix
	if n.Role != "" {
		prefix = PersonPrefix
	}
	id, text = hex.EncodeToString(number[:]), prefix+base64.RawURLEncoding.EncodeToString(random[:])
	made := store.Token{
		ID:          id,
		Hash:        sha256.Sum256([]byte(text)),
		Patterns:    n.Patterns,
		Description: n.Description,
		MaxUses:     n.Uses,
		Role:        string(n.Role),
	}
	if made.Patterns == nil {
		made.Patterns = []string{}
	}
	if err := t.store.PutToken(ctx, made, n.TTL.Milliseconds()); err != nil {
		return "", "", err
	}
	return id, text, nil
}

// List returns all tokens, oldest first.
func (t *Tokens) List(ctx context.Context) ([]store.Token, error) { return t.store.Tokens(ctx) }

// Revoke ends a token and what it opened; other bridges follow within seconds.
func (t *Tokens) Revoke(ctx context.Context, id string) error {
	found, err := t.store.RevokeToken(ctx, id)
	if err != nil {
		return err
	}
	if !found {
		return fmt.Errorf("token %q: %w", id, ErrNoToken)
	}
	return t.refresh(ctx)
}

// Authenticate returns what an agents' token proves by itself; ErrUnauthenticated or ErrUnavailable when it proves
// nothing. A token for a number of agents proves nothing by itself: it has to be exchanged for a certificate.
func (t *Tokens) Authenticate(ctx context.Context, text string) (Identity, error) {
	found, err := t.find(ctx, text, TokenPrefix)
	if err != nil {
		return Identity{}, err
	}
	if found.MaxUses != 0 {
		return Identity{}, refused(
			"the enrollment token %s is limited to %d agents and must be exchanged for a certificate, but this agent did not request one; use a token created without --uses", found.ID, found.MaxUses)
	}
	return t.identity(found)
}

// Person returns what a person's token proves.
func (t *Tokens) Person(ctx context.Context, text string) (Identity, error) {
	found, err := t.find(ctx, text, PersonPrefix)
	if err != nil {
		return Identity{}, err
	}
	return t.identity(found)
}

// Redeem exchanges an agents' token: what it proves is behind a certificate for the key from now on.
func (t *Tokens) Redeem(ctx context.Context, text string, key [32]byte, kept bool, agent string) (Identity, error) {
	found, err := t.find(ctx, text, TokenPrefix)
	if err != nil {
		return Identity{}, err
	}
	if found.MaxUses == 0 {
		return t.identity(found)
	}
	if !kept {
		return Identity{}, &Refusal{Reason: errNotKept.Error()}
	}
	result, err := t.store.RedeemToken(ctx, found.ID, key, truncate.Bytes(agent, 255))
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if err := redemption(found.ID, result, found.MaxUses); err != nil {
		return Identity{}, err
	}
	return t.identity(found)
}

// Behind returns what the token of an id proves that an agent's certificate names.
func (t *Tokens) Behind(ctx context.Context, id string) (Identity, error) {
	return t.behind(ctx, id, "",
		"the enrollment token %s that was used to issue this certificate no longer exists; "+
			`create a new token with "fairlead token create --accounts PATTERN"`)
}

// behind is Behind for tokens of a role; gone words that there is none of that id.
func (t *Tokens) behind(ctx context.Context, id string, role Role, gone string) (Identity, error) {
	known, there := t.snapshot(func() *token { return t.byID[id] })
	if !there {
		if !t.limit.Allow() {
			return Identity{}, fmt.Errorf("%w: too many attempts with unknown tokens", ErrUnavailable)
		}
		found, ok, err := t.store.TokenByID(ctx, id)
		if err != nil {
			return Identity{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		if !ok {
			return Identity{}, refused(gone, id)
		}
		known = t.learn([]store.Token{found}, time.Now())
	}
	if Role(known.Role) != role {
		return Identity{}, ErrUnauthenticated
	}
	return t.identity(known)
}

// find returns the token of a text.
func (t *Tokens) find(ctx context.Context, text, prefix string) (token, error) {
	if !strings.HasPrefix(text, prefix) {
		return token{}, ErrUnauthenticated
	}
	hash := sha256.Sum256([]byte(text))
	known, there := t.snapshot(func() *token { return t.byHash[hash] })
	if !there {
		if !t.limit.Allow() {
			return token{}, fmt.Errorf("%w: too many attempts with unknown tokens", ErrUnavailable)
		}
		found, ok, err := t.store.TokenByHash(ctx, hash)
		if err != nil {
			return token{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		if !ok {
			return token{}, ErrUnauthenticated
		}
		known = t.learn([]store.Token{found}, time.Now())
	}
	if (known.Role == "") != (prefix == TokenPrefix) || Role(known.Role) == rolePlugin {
		return token{}, ErrUnauthenticated
	}
	return known, nil
}

// snapshot copies a token as it is now.
func (t *Tokens) snapshot(of func() *token) (token, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := of(); k != nil {
		return *k, true
	}
	return token{}, false
}

// identity is what a token proves now.
func (t *Tokens) identity(k token) (Identity, error) {
	switch {
	case k.RevokedAt != 0:
		return Identity{}, revokedToken(k.ID)
	case k.expired(time.Now()):
		return Identity{}, expiredToken(k.ID)
	case k.over:
		return Identity{}, ErrUnauthenticated // its row was deleted
	}
	t.mu.Lock()
	t.used[k.ID] = true
	t.mu.Unlock()
	return Identity{Name: "token " + k.ID, TokenID: k.ID, Patterns: k.Patterns, Role: Role(k.Role), Ended: k.ended}, nil
}

// learn takes what the database says of tokens and returns the last of them as it is now.
func (t *Tokens) learn(list []store.Token, now time.Time) (last token) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, found := range list {
		k := t.byHash[found.Hash]
		if k == nil {
			k = &token{ended: make(chan struct{})}
			t.byHash[found.Hash], t.byID[found.ID] = k, k
		}
		k.Token, k.read = found, now
		if found.ExpiresAt != 0 {
			k.expires = now.Add(time.Duration(found.RemainingMillis) * time.Millisecond)
		}
	}
	t.expire(now)
	if n := len(list); n > 0 {
		last = *t.byHash[list[n-1].Hash]
	}
	return last
}

// expired tells whether a token's time is over. One for a number of agents has a time in which they have to come, and
// what came by then goes on.
func (k token) expired(now time.Time) bool {
	return k.MaxUses == 0 && !k.expires.IsZero() && !now.Before(k.expires)
}

// expire ends tokens that are revoked or whose time is over. The lock is held.
func (t *Tokens) expire(now time.Time) {
	for _, k := range t.byHash {
		if !k.over && (k.RevokedAt != 0 || k.expired(now)) {
			k.over = true
			close(k.ended)
		}
	}
}
