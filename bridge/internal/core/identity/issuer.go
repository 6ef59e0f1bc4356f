package identity

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/internal/netproxy"
	"github.com/fairlead/fairlead/internal/truncate"
)

// TokenRule maps matching tokens from an OIDC issuer to permissions. The issuer is a Kubernetes API server for service
// accounts, or an identity provider for users.
type TokenRule struct {
	// Issuer and Audience are the required values of the "iss" and "aud" claims.
	Issuer, Audience string
	// At most one of JWKSFile, JWKS and JWKSURL provides the issuer's keys. If none is set, OIDC discovery is used.
	JWKSFile, JWKS, JWKSURL string
	// CAFile holds the CAs to trust when fetching keys, and defaults to the system CAs. TokenFile holds a bearer token
	// for those requests.
	CAFile, TokenFile string
	// Claim is the claim to match, "sub" by default, or the dotted path of a nested claim. One of its values must match
	// one of the patterns in Values.
	Claim  string
	Values []string
	// Accounts and Role are the permissions that a matching token grants.
	Accounts []string
	Role     Role
	// RolesClaim is the claim that holds the user's Spinnaker roles. If it is set, a team role also sees the accounts
	// that these roles may read.
	RolesClaim string
}

// Check validates the rule.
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
	switch {
	case r.RolesClaim != "" && !r.Role.IsLimited():
		return fmt.Errorf("rolesClaim: must be omitted for the %s role, which sees all accounts; "+
			"use the team-viewer or team-manager role", r.Role)
	case r.Role != RoleTeamViewer || len(r.Accounts) > 0:
		return r.Role.validateAccounts(r.Accounts)
	case r.RolesClaim == "":
		return errors.New("the team-viewer role requires accounts, rolesClaim or both")
	}
	return nil
}

// grant adds the rule's permissions to id. The error explains why the token has no usable roles claim. The user then
// has no Spinnaker roles.
func (r *TokenRule) grant(id *Identity, claims tokenClaims) error {
	id.Role = combineRoles(id.Role, r.Role)
	id.HasTeamLimits = id.Role == RoleAccountManager && managesOnlyAsTeam(id.matchedRules)
	if r.Role == RoleTeamViewer { // Another rule can make the user a manager of all Patterns.
		id.ReadAccess.Patterns = sortedUnion(id.ReadAccess.Patterns, r.Accounts)
	} else {
		id.Patterns = append(id.Patterns, r.Accounts...)
	}
	if r.RolesClaim == "" {
		return nil
	}
	roles, err := claims.trustedValues(r.RolesClaim)
	id.ReadAccess.addRoles(roles)
	return err
}

// OIDCAuthenticator verifies OIDC tokens against rules.
//
// It rate limits its requests to the issuers, but not the verification of tokens. A limit on verification would let
// invalid attempts lock out valid tokens. With cached keys, a verification costs less than a TLS handshake.
type OIDCAuthenticator struct{ rules []*ruleVerifier }

type ruleVerifier struct {
	TokenRule

	client *http.Client
	// discoveryLock is held during OIDC discovery.
	discoveryLock chan struct{}

	mu              sync.Mutex
	verifier        *oidc.IDTokenVerifier
	lastDiscoveryAt time.Time
	discoveryErr    error
}

// NewOIDCAuthenticator validates the rules and loads their static keys. Remote keys are fetched on first use, so that
// an unavailable issuer does not delay startup.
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
		TLSHandshakeTimeout: issuerRequestTimeout,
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
		Transport: &rateLimitedTransport{limiter: rate.NewLimiter(issuerRequestsPerSecond, issuerRequestBurst),
			next: &bearerTransport{file: r.TokenFile, next: netproxy.FromEnvironment(os.Getenv).Transport(transport)}},
		Timeout: issuerRequestTimeout,
		// Do not follow redirects, which would leak the bearer token.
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
	issuerRequestTimeout = 10 * time.Second
	// discoveryRetryDelay is the delay before a failed discovery is retried.
	discoveryRetryDelay = 5 * time.Second
	// Requests to an issuer are rate limited, because every token with an unknown signing key causes the issuer's keys
	// to be fetched again.
	issuerRequestsPerSecond, issuerRequestBurst = 1, 5
)

// signingAlgorithms are the public-key algorithms that Kubernetes and identity providers use.
var signingAlgorithms = []string{oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256,
	oidc.ES384, oidc.ES512, oidc.EdDSA}

func (r *ruleVerifier) newIDTokenVerifier(keys oidc.KeySet) *oidc.IDTokenVerifier {
	return oidc.NewVerifier(r.Issuer, keys, &oidc.Config{ClientID: r.Audience, SupportedSigningAlgs: signingAlgorithms})
}

// getVerifier returns the rule's token verifier, and runs OIDC discovery if necessary. Only one caller runs discovery
// at a time. Other callers wait until discovery finishes or their own context ends.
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
		return nil, err // The caller's context ended, so do not cache the error as a failure of the issuer.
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

// cachedVerifier returns the verifier, or the error of a recent discovery. It returns (nil, nil) if discovery must run.
func (r *ruleVerifier) cachedVerifier() (*oidc.IDTokenVerifier, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.verifier == nil && r.discoveryErr != nil && time.Since(r.lastDiscoveryAt) < discoveryRetryDelay {
		return nil, r.discoveryErr
	}
	return r.verifier, nil
}

// Identify verifies a token and returns the identity that the matching rules grant.
func (s *OIDCAuthenticator) Identify(ctx context.Context, token string) (Identity, error) {
	return s.identify(ctx, token, nil)
}

func (s *OIDCAuthenticator) identify(ctx context.Context, token string, userInfo tokenClaims) (Identity, error) {
	issuer, audiences, subject := parseUnverifiedClaims(token)
	var id Identity
	var unavailableErr, invalidErr error
	// mismatches explains why the rules that verified the token do not match it.
	var mismatches []error
	forUsers, actor := false, ""
	var userToken *oidc.IDToken
	for _, r := range s.rules {
		if r.Issuer != issuer {
			continue
		}
		verifier, err := r.getVerifier(ctx)
		if err != nil {
			unavailableErr = keyFetchError(issuer, err)
			continue
		}
		verified, err := verifier.Verify(ctx, token)
		if err != nil {
			if err = r.explainVerifyError(err, audiences); errors.Is(err, ErrUnavailable) {
				unavailableErr = err
			} else {
				invalidErr = err
			}
			continue
		}
		var claims tokenClaims
		if err := verified.Claims(&claims); err != nil {
			invalidErr = r.explainVerifyError(err, audiences)
			continue
		}
		if forUsers = r.Role != ""; forUsers {
			actor = formatDisplayName(recordedSubject(claims), s.issuerIfAmbiguous(issuer), claims)
			userToken = verified
			claims.addMissingLists(userInfo, r.Claim, r.RolesClaim)
		}
		if err := r.matchClaim(verified.Subject, claims); err != nil {
			mismatches = append(mismatches, err)
			continue
		}
		if id.Name == "" {
			// Include the key source in the identity, because different API servers can have the same issuer
			// ("https://kubernetes.default.svc.cluster.local").
			id.Qualifiers = []string{issuer, r.JWKSFile + r.JWKSURL + r.JWKS, verified.Subject}
			id.DisplayName = actor
		}
		id.Name, id.ExpiresAt = "subject "+truncate.Bytes(verified.Subject, 200), verified.Expiry
		id.RulesConfigKey = "agents.serviceAccounts"
		id.matchedRules = append(id.matchedRules, &r.TokenRule)
		if err := r.grant(&id, claims); err != nil {
			mismatches = append(mismatches, err)
		}
	}
	noMatch := fmt.Sprintf("no rule matches tokens from issuer %s with subject %s", issuer,
		truncate.Bytes(subject, 200))
	switch {
	case id.Name != "":
		if i := slices.IndexFunc(mismatches, isUnusableClaim); i >= 0 {
			id.RoleHint = mismatches[i].Error()
		}
		return id, nil
	case unavailableErr != nil:
		return Identity{}, unavailableErr
	case len(mismatches) > 0 && forUsers:
		return Identity{}, &ClaimError{Actor: actor, token: userToken,
			message: noMatch + ": " + joinDistinctErrors(mismatches)}
	case len(mismatches) > 0:
		return Identity{}, authErrorf("%s; add the subject to a rule in agents.serviceAccounts", noMatch)
	case invalidErr != nil:
		return Identity{}, invalidErr
	}
	return Identity{}, authErrorf("unknown token issuer %q: no rule in the bridge configuration matches the issuer",
		truncate.Bytes(issuer, 200))
}

// issuerIfAmbiguous returns issuer if the rules also have another issuer, whose users could have the same subjects.
func (s *OIDCAuthenticator) issuerIfAmbiguous(issuer string) string {
	if slices.ContainsFunc(s.rules, func(r *ruleVerifier) bool { return r.Issuer != issuer }) {
		return issuer
	}
	return ""
}

// joinDistinctErrors returns the messages of errs on one line, without repetitions.
func joinDistinctErrors(errs []error) string {
	var messages []string
	for _, err := range errs {
		if !slices.Contains(messages, err.Error()) {
			messages = append(messages, err.Error())
		}
	}
	return strings.Join(messages, ". Also, ")
}

func keyFetchError(issuer string, err error) error {
	return fmt.Errorf("%w: cannot fetch the keys of issuer %s: %w", ErrUnavailable, issuer, err)
}

func (r *ruleVerifier) explainVerifyError(err error, audiences []string) error {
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

// matchClaim returns nil if the claims of a verified token match the rule, and the reason otherwise.
func (r *ruleVerifier) matchClaim(subject string, claims tokenClaims) error {
	claim, values := cmp.Or(r.Claim, "sub"), []string{subject}
	if claim != "sub" {
		var err error
		if values, err = claims.trustedValues(claim); err != nil {
			return err
		}
	}
	if !matchesAnyPattern(r.Values, values) {
		return fmt.Errorf("no value of the %q claim matches; ask an operator to add one to a rule in admin.oidc", claim)
	}
	return nil
}

// parseUnverifiedClaims reads a token's claims without verifying them. Use the result only to select rules and in error
// messages.
func parseUnverifiedClaims(token string) (issuer string, audiences []string, subject string) {
	parsed, err := jose.ParseSignedCompact(token, joseAlgorithms())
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
		_ = json.Unmarshal(claims.Audience, &audience) // On error, the audience stays empty.
		audiences = []string{audience}
	}
	return claims.Issuer, audiences, claims.Subject
}
