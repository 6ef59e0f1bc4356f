package bridgetest

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// FakeProvider is an OpenID Connect provider for faults that a real one cannot produce on demand. It requires PKCE,
// and accepts each code and refresh token once. integration/sso tests with a real provider.
type FakeProvider struct {
	// URL is the issuer. Its host is localhost, so browsers treat it as another site than a bridge on 127.0.0.1.
	URL string

	key    ed25519.PrivateKey
	signer jose.Signer

	mu       sync.Mutex
	behavior ProviderBehavior
	// grants holds the authorization request of each unused code and refresh token.
	grants map[string]url.Values
	stats  ProviderStats
	// userInfo holds the UserInfo response for each Authorization header.
	userInfo map[string]map[string]any
}

// ProviderBehavior selects how a FakeProvider responds.
type ProviderBehavior struct {
	// Claims override the claims of ID tokens. By default, the user is ada@example.com in the group "sre".
	Claims map[string]any
	// Vendor, if set, changes the default claims and the requirements for requests.
	Vendor FakeVendor
	// CLIRedirectURL, if set, is the only redirect URL of the CLI's client.
	CLIRedirectURL string
	// UserInfo overrides the claims of UserInfo responses. UserInfoStatus makes the requests fail.
	UserInfo       map[string]any
	UserInfoStatus int
	// IsDown makes every request fail.
	IsDown bool
	// HasUnavailableKey makes requests for keys fail, and gives ID tokens a signature that no cached key verifies.
	HasUnavailableKey bool
	// AsksConsent shows a page with the link "#approve" instead of redirecting immediately.
	AsksConsent bool
	// AuthorizationError and TokenError are the OAuth error codes to return.
	AuthorizationError, TokenError string
	// RefreshTokenPadding makes refresh tokens longer by this many bytes.
	RefreshTokenPadding int
}

// ProviderStats are what a FakeProvider has seen.
type ProviderStats struct {
	// Refreshes counts all requests, including rejected ones.
	Refreshes, Revocations, UserInfoRequests int
	// Secrets are all codes and tokens that were issued.
	Secrets []string
}

// The clients of a FakeProvider.
const (
	FakeClientID     = "fairlead"
	FakeClientSecret = "fake-client-secret"
	FakeCLIClientID  = "fairlead-cli"
)

// StartFakeProvider starts a provider, which stops when the test ends.
func StartFakeProvider(t *testing.T) *FakeProvider {
	t.Helper()
	p := &FakeProvider{key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), grants: map[string]url.Values{},
		userInfo: map[string]map[string]any{}}
	var err error
	p.signer, err = jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: p.key}, nil)
	must.NoError(t, err)
	const path = "/" + fakeTenantID + "/v2.0"
	server := httptest.NewUnstartedServer(http.StripPrefix(path, http.HandlerFunc(p.serve)))
	p.URL = "http://" + strings.Replace(server.Listener.Addr().String(), "127.0.0.1", "localhost", 1) + path
	server.Config.SetKeepAlivesEnabled(false)
	server.Start()
	t.Cleanup(server.Close)
	return p
}

// Configure enables single sign-on, with the groups "sre" (operator), "team-*" (account manager) and "staff" (viewer).
func (p *FakeProvider) Configure(t *testing.T, c *config.Config) {
	t.Helper()
	for _, rule := range []identity.TokenRule{
		{Values: []string{"sre"}, Role: identity.RoleOperator},
		{Values: []string{"team-*"}, Role: identity.RoleAccountManager, Accounts: []string{"team-*"}},
		{Values: []string{"staff"}, Role: identity.RoleViewer},
	} {
		rule.Issuer, rule.Audience, rule.Claim = p.URL, FakeClientID, "groups"
		c.Admin.OIDC = append(c.Admin.OIDC, rule)
	}
	c.Admin.ExternalURL = "http://" + c.Admin.Address
	c.Admin.SSO.ClientID, c.Admin.SSO.CLIClientID = FakeClientID, FakeCLIClientID
	c.Admin.SSO.ClientSecretFile = filepath.Join(t.TempDir(), "client-secret")
	must.NoError(t, os.WriteFile(c.Admin.SSO.ClientSecretFile, []byte(FakeClientSecret+"\n"), 0o600))
}

// Set replaces the provider's behavior.
func (p *FakeProvider) Set(behavior ProviderBehavior) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.behavior = behavior
}

// Stats returns what the provider has seen so far.
func (p *FakeProvider) Stats() ProviderStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stats
}

func (p *FakeProvider) serve(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.behavior.IsDown || p.behavior.HasUnavailableKey && r.URL.Path == "/keys" || r.ParseForm() != nil:
		http.Error(w, "no healthy upstream", http.StatusServiceUnavailable)
	case r.URL.Path == "/.well-known/openid-configuration":
		respond(w, http.StatusOK, map[string]any{"issuer": p.URL, "authorization_endpoint": p.URL + "/authorize",
			"token_endpoint": p.URL + "/token", "jwks_uri": p.URL + "/keys", "revocation_endpoint": p.URL + "/revoke",
			"device_authorization_endpoint": p.URL + "/device", "userinfo_endpoint": p.URL + "/userinfo",
			"scopes_supported": p.behavior.Vendor.scopes()})
	case r.URL.Path == "/userinfo":
		p.serveUserInfo(w, r)
	case r.URL.Path == "/keys":
		respond(w, http.StatusOK, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: p.key.Public()}}})
	case r.URL.Path == "/authorize" && p.behavior.allowsRedirect(r.Form):
		p.authorize(w, r)
	case r.URL.Path == "/device":
		respond(w, http.StatusOK, map[string]any{"device_code": p.grant(r.Form, 0), "user_code": "ABCD-EFGH",
			"verification_uri": p.URL + "/activate", "interval": 1, "expires_in": 600})
	case r.URL.Path == "/token":
		p.issueTokens(w, r)
	case r.URL.Path == "/revoke" && p.grants[r.Form.Get("token")].Get("client_id") == authenticateClient(r):
		delete(p.grants, r.Form.Get("token"))
		p.stats.Revocations++
	default:
		http.NotFound(w, r)
	}
}

func (p *FakeProvider) grant(request url.Values, padding int) string {
	secret := rand.Text() + strings.Repeat("x", padding)
	p.grants[secret], p.stats.Secrets = request, append(p.stats.Secrets, secret)
	return secret
}

func (p *FakeProvider) authorize(w http.ResponseWriter, r *http.Request) {
	query := url.Values{"state": {r.Form.Get("state")}}
	if p.behavior.AuthorizationError != "" {
		query.Set("error", p.behavior.AuthorizationError)
		query.Set("error_description", "<b>the provider's reason</b>")
	} else {
		query.Set("code", p.grant(r.Form, 0))
	}
	location := r.Form.Get("redirect_uri") + "?" + query.Encode()
	if p.behavior.AsksConsent {
		fmt.Fprintf(w, `<!doctype html><a id="approve" href="%s">Approve</a>`, html.EscapeString(location))
		return
	}
	http.Redirect(w, r, location, http.StatusFound)
}

// authenticateClient returns the ID of the client that sent a request, or "unknown".
func authenticateClient(r *http.Request) string {
	if id, secret, _ := r.BasicAuth(); id == FakeClientID && secret == FakeClientSecret {
		return id
	}
	if r.Form.Get("client_id") == FakeCLIClientID {
		return FakeCLIClientID
	}
	return "unknown"
}

func (p *FakeProvider) issueTokens(w http.ResponseWriter, r *http.Request) {
	secret := r.Form.Get("code") + r.Form.Get("device_code") + r.Form.Get("refresh_token")
	request, isRefresh := p.grants[secret], r.Form.Has("refresh_token")
	delete(p.grants, secret)
	if isRefresh {
		p.stats.Refreshes++
	}
	hasProof := request.Get("code_challenge_method") == "S256" &&
		request.Get("code_challenge") == oauth2.S256ChallengeFromVerifier(r.Form.Get("code_verifier")) &&
		request.Get("redirect_uri") == r.Form.Get("redirect_uri")
	problem := p.behavior.TokenError
	switch {
	case authenticateClient(r) == "unknown":
		problem = "invalid_client"
	case p.behavior.Vendor == FakeGoogle && authenticateClient(r) == FakeCLIClientID &&
		r.Form.Get("client_secret") != FakeCLIPublicSecret:
		problem = "invalid_request"
	case request.Get("client_id") != authenticateClient(r) || !isRefresh && !hasProof:
		problem = "invalid_grant"
	}
	if problem != "" {
		// Some providers quote the code or token.
		respond(w, http.StatusBadRequest, map[string]any{"error": problem, "error_description": "rejected " + secret})
		return
	}
	claims := map[string]any{"iss": p.URL, "sub": "u1", "aud": request.Get("client_id"), "nonce": request.Get("nonce"),
		"exp": time.Now().Add(time.Hour).Unix(), "jti": rand.Text(), "groups": []string{"sre"},
		"email": "ada@example.com", "email_verified": true}
	accessToken := p.applyVendor(claims, request)
	maps.Copy(claims, p.behavior.Claims)
	idToken, err := jwt.Signed(p.signer).Claims(claims).Serialize()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	if p.behavior.HasUnavailableKey {
		idToken = idToken[:strings.LastIndex(idToken, ".")+1] + "AAAA"
	}
	p.stats.Secrets = append(p.stats.Secrets, idToken)
	respond(w, http.StatusOK, map[string]any{"access_token": accessToken, "token_type": "Bearer", "id_token": idToken,
		"refresh_token": p.grant(request, p.behavior.RefreshTokenPadding)})
}

func respond(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // The client may have disconnected.
}
