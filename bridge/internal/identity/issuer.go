package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/truncate"
)

// TokenRule says what certain tokens of an OIDC issuer prove: a Kubernetes API server's for service accounts, or an
// identity provider's for people.
type TokenRule struct {
	// Issuer and Audience are what tokens must carry.
	Issuer, Audience string
	// The issuer's keys: one of a file, their text, an address; none of them: discovered at the issuer.
	JWKSFile, JWKS, JWKSURL string
	// CAFile is whom to trust when keys are fetched; "": the system's CAs. TokenFile is a token to show then.
	CAFile, TokenFile string
	// Claim is looked at, "sub" if it is empty; one of its values must fit one of the patterns.
	Claim  string
	Values []string
	// Accounts and Role are what is proven.
	Accounts []string
	Role     Role
}

// Check tells what is wrong with a rule.
func (r *TokenRule) Check() error {
	if u, err := url.Parse(r.Issuer); err != nil || r.Issuer == "" || u.Scheme == "" {
		return fmt.Errorf(`issuer: invalid value %q: must be the URL in the tokens' "iss" claim`, r.Issuer)
	}
	if r.Audience == "" {
		return errors.New("audience: required setting is missing; without an audience, tokens issued for other services would be accepted")
	}
	keySources := 0
	for _, s := range []string{r.JWKSFile, r.JWKS, r.JWKSURL} {
		if s != "" {
			keySources++
		}
	}
	if keySources > 1 {
		return errors.New("jwks, jwksFile and jwksURL are mutually exclusive")
	}
	if len(r.Values) == 0 {
		return errors.New(`the rule does not specify which tokens to match; use "*" to match every token from the issuer`)
	}
	if r.Role != "" && !r.Role.isValid() {
		return fmt.Errorf("role: invalid value %q: must be one of %s", r.Role, RoleNames)
	}
	if r.Role == RoleViewer || r.Role == RoleOperator {
		if len(r.Accounts) > 0 {
			return fmt.Errorf("accounts: must be omitted for the %s role, which applies to all accounts", r.Role)
		}
		return nil
	}
	return glob.ValidateAccountPatterns(r.Accounts)
}

// Issuers verifies tokens by rules. How many are tried is not limited: with keys that are known one costs less than the
// handshake of its connection, and who shows a good one must get in whatever others try. Only the issuers are spared.
type OIDCAuthenticator struct{ rules []*ruleVerifier }

type ruleVerifier struct {
	TokenRule

	client *http.Client
	// asking is held by who asks the issuer for its keys.
	discoveryLock chan struct{}

	mu              sync.Mutex
	verifier        *oidc.IDTokenVerifier
	lastDiscoveryAt time.Time
	discoveryErr    error
}

// NewIssuers checks the rules and reads the keys that are given; those that have to be fetched are when they are first
// needed, so that an issuer that is away delays nothing.
func NewOIDCAuthenticator(rules []TokenRule) (*OIDCAuthenticator, error) {
	s := &OIDCAuthenticator{}
	for i, r := range rules {
		rule, err := newRuleVerifier(r)
		if err != nil {
			return nil, fmt.Errorf("[%d]: %w", i, err)
		}
		s.rules = append(s.rules, rule)
	}
	return s, nil
}

func newRuleVerifier(r TokenRule) (*ruleVerifier, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	rule := &ruleVerifier{TokenRule: r, discoveryLock: make(chan struct{}, 1)}
	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		TLSHandshakeTimeout: fetchTimeout,
		IdleConnTimeout:     time.Minute,
	}
	if r.CAFile != "" {
		content, err := os.ReadFile(r.CAFile)
		if err != nil {
			return nil, fmt.Errorf("caFile: %w", err)
		}
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM(content) {
			return nil, fmt.Errorf("caFile: no PEM certificate found in %s", r.CAFile)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}
	rule.client = &http.Client{
		Transport: &rateLimitedTransport{limiter: rate.NewLimiter(fetchesPerSecond, fetchBurst),
			next: &bearerTransport{file: r.TokenFile, next: transport}},
		Timeout: fetchTimeout,
		// The token must not follow to wherever an answer points.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	switch {
	case r.JWKS != "":
		keys, err := parseKeys([]byte(r.JWKS))
		if err != nil {
			return nil, fmt.Errorf("jwks: %w", err)
		}
		rule.verifier = rule.newIDTokenVerifier(staticKeySet{keys})
	case r.JWKSFile != "":
		keys := &fileKeySet{path: r.JWKSFile}
		if _, err := keys.get(); err != nil {
			return nil, fmt.Errorf("jwksFile: %w", err)
		}
		rule.verifier = rule.newIDTokenVerifier(keys)
	case r.JWKSURL != "":
		rule.verifier = rule.newIDTokenVerifier(oidc.NewRemoteKeySet(oidc.ClientContext(context.Background(),
			rule.client),
			r.JWKSURL))
	}
	return rule, nil
}

const (
	fetchTimeout = 10 * time.Second
	// discoverEvery is how often an issuer that does not answer is asked.
	discoveryRetryDelay = 5 * time.Second
	// Each token whose signature fits no key that is known has the keys fetched, for there may be a new one.
	fetchesPerSecond, fetchBurst = 1, 5
)

// algorithms are those with public keys that Kubernetes and identity providers use.
var signingAlgorithms = []string{oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256,
	oidc.ES384, oidc.ES512, oidc.EdDSA}

func (r *ruleVerifier) newIDTokenVerifier(keys oidc.KeySet) *oidc.IDTokenVerifier {
	return oidc.NewVerifier(r.Issuer, keys, &oidc.Config{ClientID: r.Audience, SupportedSigningAlgs: signingAlgorithms})
}

// ready returns the verifier; where keys have to be discovered, it asks the issuer. One caller asks and the others
// wait, each as long as it may.
func (r *ruleVerifier) getVerifier(ctx context.Context) (*oidc.IDTokenVerifier, error) {
	if verifier, err := r.cachedVerifier(); verifier != nil || err != nil {
		return verifier, err
	}
	select {
	case r.discoveryLock <- struct{}{}:
		defer func() { <-r.discoveryLock }()
	case <-ctx.Done():
		return nil, fmt.Errorf("no response from the issuer yet: %w", ctx.Err())
	}
	if verifier, err := r.cachedVerifier(); verifier != nil || err != nil {
		return verifier, err
	}
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, r.client), r.Issuer)
	if err != nil && ctx.Err() != nil {
		return nil, err // the caller has left, which says nothing of the issuer
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastDiscoveryAt, r.discoveryErr = time.Now(), err
	if err != nil {
		return nil, err
	}
	r.verifier = provider.VerifierContext(oidc.ClientContext(context.WithoutCancel(ctx), r.client),
		&oidc.Config{ClientID: r.Audience, SupportedSigningAlgs: signingAlgorithms})
	return r.verifier, nil
}

// known is the verifier, or why there is none at the moment; neither: the issuer has to be asked.
func (r *ruleVerifier) cachedVerifier() (*oidc.IDTokenVerifier, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.verifier == nil && r.discoveryErr != nil && time.Since(r.lastDiscoveryAt) < discoveryRetryDelay {
		return nil, r.discoveryErr
	}
	return r.verifier, nil
}

// Identify returns what a token proves.
func (s *OIDCAuthenticator) Identify(ctx context.Context, token string) (Identity, error) {
	issuer, audiences, subject := parseUnverifiedClaims(token)
	var id Identity
	var unavailableErr, invalidErr error
	issuerKnown := false
	for _, r := range s.rules {
		if r.Issuer != issuer {
			continue
		}
		issuerKnown = true
		verifier, err := r.getVerifier(ctx)
		if err != nil {
			unavailableErr = keyFetchError(issuer, err)
			continue
		}
		verified, err := verifier.Verify(ctx, token)
		if err != nil {
			if err = r.explainError(err, audiences); errors.Is(err, ErrUnavailable) {
				unavailableErr = err
			} else {
				invalidErr = err
			}
			continue
		}
		if r.matchesClaim(verified) {
			if id.Name == "" {
				// API servers may call themselves the same ("https://kubernetes.default.svc.cluster.local"): then their
				// keys tell them apart.
				id.Qualifiers = []string{issuer, r.JWKSFile + r.JWKSURL + r.JWKS, verified.Subject}
			}
			id.Name, id.Until = "subject "+truncate.Bytes(verified.Subject, 200), verified.Expiry
			id.Patterns, id.RulesSetting = append(id.Patterns, r.Accounts...), "agents.serviceAccounts"
			id.Role = higherRole(id.Role, r.Role)
		}
	}
	switch {
	case id.Name != "":
		return id, nil
	case unavailableErr != nil:
		return Identity{}, unavailableErr
	case invalidErr != nil:
		return Identity{}, invalidErr
	case issuerKnown:
		return Identity{}, authErrorf(
			"no rule matches tokens from issuer %s with subject %s; add the subject to a rule in agents.serviceAccounts or admin.oidc", issuer, truncate.Bytes(subject, 200))
	}
	return Identity{}, authErrorf("unknown token issuer %q: no rule in the bridge configuration matches the issuer",
		truncate.Bytes(issuer, 200))
}

func keyFetchError(issuer string, err error) error {
	return fmt.Errorf("%w: cannot fetch the keys of issuer %s: %w", ErrUnavailable, issuer, err)
}

// higher is the role that may more.
func higherRole(a, b Role) Role {
	rank := map[Role]int{RoleViewer: 1, RoleAccountManager: 2, RoleOperator: 3}
	if rank[b] > rank[a] {
		return b
	}
	return a
}

func (r *ruleVerifier) explainError(err error, audiences []string) error {
	var expired *oidc.TokenExpiredError
	switch {
	case errors.As(err, &expired):
		return authErrorf("the token from issuer %s expired at %s (bridge time: %s); "+
			"check that the token file is being refreshed and that the clocks are synchronized with NTP", r.Issuer, formatTime(expired.Expiry), formatTime(time.Now()))
	case strings.Contains(err.Error(), "before the nbf"):
		return authErrorf("the token from issuer %s is not valid yet (bridge time: %s); synchronize the clocks with NTP", r.Issuer, formatTime(time.Now()))
	case strings.Contains(err.Error(), "audience"):
		return authErrorf("the token from issuer %s has audience %s, but the rule requires %q; set the audience of the projected token", r.Issuer, strings.Join(audiences, ", "), r.Audience)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled),
		strings.Contains(err.Error(), "fetching keys"):
		return keyFetchError(r.Issuer, err)
	}
	return authErrorf("the token from issuer %s is invalid: it is malformed or not signed by any of the issuer's keys", r.Issuer)
}

// fits tells whether a claim of a verified token is one that the rule is about.
func (r *ruleVerifier) matchesClaim(token *oidc.IDToken) bool {
	values := []string{token.Subject}
	if r.Claim != "" && r.Claim != "sub" {
		var claims map[string]any
		if token.Claims(&claims) != nil {
			return false
		}
		values = nil
		switch v := claims[r.Claim].(type) {
		case string:
			values = []string{v}
		case []any:
			for _, item := range v {
				if s, ok := item.(string); ok {
					values = append(values, s)
				}
			}
		}
	}
	return matchesAnyPattern(r.Values, values)
}

// glance reads what a token says of itself. Nothing is trusted by that: it chooses the rule and words refusals.
func parseUnverifiedClaims(token string) (issuer string, audiences []string, subject string) {
	parsed, err := jose.ParseSigned(token, joseAlgorithms())
	if err != nil {
		return "", nil, ""
	}
	var claims struct {
		Issuer   string          `json:"iss"`
		Subject  string          `json:"sub"`
		Audience json.RawMessage `json:"aud"`
	}
	if json.Unmarshal(parsed.UnsafePayloadWithoutVerification(), &claims) != nil {
		return "", nil, ""
	}
	if json.Unmarshal(claims.Audience, &audiences) != nil {
		var audience string
		_ = json.Unmarshal(claims.Audience, &audience) // "" then
		audiences = []string{audience}
	}
	return claims.Issuer, audiences, claims.Subject
}
