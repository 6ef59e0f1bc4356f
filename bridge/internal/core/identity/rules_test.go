package identity_test

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"errors"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestCertificateRule_MatchesConfiguredFields(t *testing.T) {
	caKey, key := newECKey(t), newECKey(t)
	ca := &x509.Certificate{SerialNumber: big.NewInt(1),
		Subject: pkix.Name{CommonName: "CA", Organization: []string{"Example"}}, NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	uri, _ := url.Parse("spiffe://prod.example/ns/a/sa/agent")
	leaf := &x509.Certificate{SerialNumber: big.NewInt(2), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		Subject: pkix.Name{CommonName: "agent, one", OrganizationalUnit: []string{"Agents"},
			ExtraNames: []pkix.AttributeTypeAndValue{{Type: asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1},
				Value: "abc:123:ksvc"}}},
		DNSNames: []string{"a.edge.example.com"}, URIs: []*url.URL{uri}}
	authority, certificate := signCertificate(t, ca, ca, caKey, caKey), signCertificate(t, leaf, ca, key, caKey)
	if got := identity.FormatDN(certificate.RawSubject); got != `UID=abc:123:ksvc,CN=agent\, one,OU=Agents` {
		t.Errorf("subject %s", got)
	}
	external := &identity.ExternalCAs{CAs: newCAPool(t, authority)}
	for name, c := range map[string]struct {
		rule identity.CertificateRule
		fits bool
	}{
		"the Armory Scale Agent's filter": {identity.CertificateRule{Subject: []string{`UID=([a-z]){3}:[1-9]{3}:ksvc`}},
			true},
		"any of several": {identity.CertificateRule{Subject: []string{"nobody", `CN=agent\\, one`}},
			true},
		"subject and issuer": {identity.CertificateRule{Subject: []string{"OU=Agents$"},
			Issuer: []string{"^CN=CA,O=Example$"}}, true},
		"another issuer": {identity.CertificateRule{Subject: []string{"OU=Agents$"},
			Issuer: []string{"CN=Other"}}, false},
		"DNS":         {identity.CertificateRule{DNS: []string{"*.edge.example.com"}}, true},
		"another DNS": {identity.CertificateRule{DNS: []string{"*.core.example.com"}}, false},
		"URI": {
			identity.CertificateRule{URI: []string{"spiffe://prod.example/ns/*/sa/agent"}}, true},
		"another trust domain": {identity.CertificateRule{URI: []string{"spiffe://test.example/*"}}, false},
		"DNS fits, URI does not": {identity.CertificateRule{DNS: []string{"a.*"}, URI: []string{"spiffe://x"}},
			false},
	} {
		c.rule.Accounts = []string{"a-*"}
		if err := c.rule.Compile(); err != nil {
			t.Fatal(name, err)
		}
		agents := identity.NewAgentAuthenticator(identity.AgentAuthConfig{ExternalCAs: external,
			CertificateRules: []identity.CertificateRule{c.rule}})
		id, err := agents.Identify(t.Context(),
			identity.AgentCredentials{Certificates: []*x509.Certificate{certificate}})
		if (err == nil) != c.fits || c.fits &&
			(!id.Allows("a-1") || id.Allows("b") || !id.ExpiresAt.Equal(certificate.NotAfter)) {
			t.Errorf("%s: %+v, %v", name, id, err)
		}
	}
	for want, rule := range map[string]identity.CertificateRule{
		"at least one pattern":              {Subject: []string{"x"}},
		"does not specify which":            {Accounts: []string{"a"}},
		"is not a valid regular expression": {Accounts: []string{"a"}, Subject: []string{"("}},
		"matches everything; use a more":    {Accounts: []string{"a"}, Issuer: []string{".*"}},
		"is empty or matches everything":    {Accounts: []string{"a"}, DNS: []string{"*"}},
		"must not contain '/'":              {Accounts: []string{"a/b"}, DNS: []string{"x"}},
	} {
		if err := rule.Compile(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", rule, err, want)
		}
	}
}

func TestCertificateRule_IgnoresValuesThatImitateAttributes(t *testing.T) {
	caKey, key := newECKey(t), newECKey(t)
	ca := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "CA"},
		NotAfter: time.Now().Add(time.Hour), IsCA: true,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	external := &identity.ExternalCAs{CAs: newCAPool(t, signCertificate(t, ca, ca, caKey, caKey))}
	uid := func(value string) []pkix.AttributeTypeAndValue {
		return []pkix.AttributeTypeAndValue{{Type: asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1},
			Value: value}}
	}
	genuine := pkix.Name{CommonName: "agent", Organization: []string{"Example"}, ExtraNames: uid("abc:123:ksvc")}
	spoofed := pkix.Name{CommonName: "UID=abc:123:ksvc,O=Example", Organization: []string{"Guests"}}
	for name, c := range map[string]struct {
		rule    string
		subject pkix.Name
		fits    bool
	}{
		"the attribute":                    {"UID=abc:123:ksvc", genuine, true},
		"a common name like the attribute": {"UID=abc:123:ksvc", spoofed, false},
		"one that has something before it": {"UID=abc:123:ksvc", pkix.Name{CommonName: "xUID=abc:123:ksvc"},
			false},
		"with anything in between":          {"CN=.*UID=abc:123:ksvc", spoofed, false},
		"any of two attributes":             {"(UID|OU)=abc", spoofed, false},
		"any of two attributes, a real one": {"(UID|OU)=abc", genuine, true},
		"in any case":                       {"(?i)uid=ABC", pkix.Name{CommonName: "uid=abc"}, false},
		"in any case, a real one":           {"(?i)uid=ABC", genuine, true},
		"another attribute like it":         {"O=Example", spoofed, false},
		"the end of the name":               {"O=Example$", genuine, true},
		"several attributes in order":       {"^UID=abc:[0-9]+:ksvc,CN=agent,O=Example$", genuine, true},
		"a real attribute beside a value like it": {".*UID=abc:123:ksvc",
			pkix.Name{CommonName: "UID=abc:123:ksvc", ExtraNames: uid("abc:123:ksvc")}, true},
		"a value alone":                             {"123:ksvc", genuine, true},
		"a value with an equals sign":               {"CN=team=a", pkix.Name{CommonName: "team=a"}, true},
		"a value that ends like an attribute":       {"LABEL=x", pkix.Name{CommonName: "LABEL=x"}, true},
		"a value that is meant to look like one":    {"^CN=O=x", pkix.Name{CommonName: "O=x"}, true},
		"a value that is meant, with dots in quote": {`^CN=a\.b O=x`, pkix.Name{CommonName: "a.b O=x"}, true},
	} {
		leaf := &x509.Certificate{SerialNumber: big.NewInt(2), NotAfter: time.Now().Add(time.Hour), Subject: c.subject,
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
		rule := identity.CertificateRule{Accounts: []string{"*"}, Subject: []string{c.rule}}
		if err := rule.Compile(); err != nil {
			t.Fatal(name, err)
		}
		certificate := signCertificate(t, leaf, ca, key, caKey)
		agents := identity.NewAgentAuthenticator(identity.AgentAuthConfig{ExternalCAs: external,
			CertificateRules: []identity.CertificateRule{rule}})
		_, err := agents.Identify(t.Context(),
			identity.AgentCredentials{Certificates: []*x509.Certificate{certificate}})
		if (err == nil) != c.fits {
			t.Errorf("%s: %q finds %s: %t, want %t", name, c.rule, identity.FormatDN(certificate.RawSubject),
				err == nil, c.fits)
		}
	}
}

func TestFormatDN_EncodesOtherAttributesAsHex(t *testing.T) {
	for want, attribute := range map[string]pkix.AttributeTypeAndValue{
		"1.2.3=#130161": {Type: asn1.ObjectIdentifier{1, 2, 3}, Value: "a"},
		"CN=#020107":    {Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: 7},
	} {
		raw, err := asn1.Marshal(pkix.RDNSequence{{attribute}})
		if got := identity.FormatDN(raw); err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func signCertificate(t *testing.T, template, parent *x509.Certificate, key, signer crypto.Signer) *x509.Certificate {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// fakeIssuer is an OIDC provider.
type fakeIssuer struct {
	userInfo   map[string]any
	t          *testing.T
	server     *httptest.Server
	keys       atomic.Pointer[jose.JSONWebKeySet]
	signer     jose.Signer
	keyFetches atomic.Int64
	// isDown makes the issuer close each connection without a response.
	isDown atomic.Bool
}

func newFakeIssuer(t *testing.T) *fakeIssuer {
	t.Helper()
	i := &fakeIssuer{t: t}
	mux := http.NewServeMux()
	mux.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"issuer": i.server.URL, "jwks_uri": i.server.URL + "/keys",
			"id_token_signing_alg_values_supported": []string{"ES256"}})
	})
	mux.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) {
		i.keyFetches.Add(1)
		_ = json.NewEncoder(w).Encode(i.keys.Load())
	})
	i.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if i.isDown.Load() {
			panic(http.ErrAbortHandler)
		}
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(i.server.Close)
	i.rotateKey("first")
	return i
}

// rotateKey replaces the issuer's signing key.
func (i *fakeIssuer) rotateKey(id string) {
	i.t.Helper()
	key := newECKey(i.t)
	var err error
	if i.signer, err = jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: key, KeyID: id}},
		nil); err != nil {
		i.t.Fatal(err)
	}
	i.keys.Store(&jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: id, Algorithm: "ES256",
		Use: "sig"}}})
}

func (i *fakeIssuer) token(audience string, ttl time.Duration, claims map[string]any) string {
	i.t.Helper()
	text, err := jwt.Signed(i.signer).Claims(jwt.Claims{Issuer: i.server.URL, Subject: "sub-1",
		Audience: jwt.Audience{audience}, Expiry: jwt.NewNumericDate(time.Now().Add(ttl))}).Claims(claims).Serialize()
	if err != nil {
		i.t.Fatal(err)
	}
	return text
}

func (i *fakeIssuer) Issuer() string { return i.server.URL }

func (i *fakeIssuer) UserInfo(context.Context, string, time.Time) (map[string]any, error) {
	if i.userInfo == nil {
		return nil, identity.ErrUnavailable
	}
	return i.userInfo, nil
}

// withInvalidSignature replaces a token's signature with an invalid one.
func withInvalidSignature(token string) string {
	return token[:strings.LastIndexByte(token, '.')+1] + strings.Repeat("A", 86)
}

func TestOIDC_GrantsPermissionsOfMatchingRules(t *testing.T) {
	i, other := newFakeIssuer(t), newFakeIssuer(t)
	rule := func(r identity.TokenRule) identity.TokenRule {
		r.Issuer, r.Audience = i.server.URL, "fairlead"
		return r
	}
	users, err := identity.NewOIDCAuthenticator([]identity.TokenRule{
		rule(identity.TokenRule{Claim: "groups", Values: []string{"sre"}, Role: identity.RoleOperator}),
		rule(identity.TokenRule{Claim: "groups", Values: []string{"team-*"}, Role: identity.RoleAccountManager,
			Accounts: []string{"team-a-*"}}),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	id, err := users.Identify(ctx, i.token("fairlead", time.Hour, map[string]any{"groups": []string{"x", "team-a"}}))
	if err != nil || id.Role != identity.RoleAccountManager || !id.CanManage("team-a-1") || id.CanManage("b") ||
		id.ExpiresAt.IsZero() {
		t.Fatalf("%+v, %v", id, err)
	}
	id, err = users.Identify(ctx, i.token("fairlead", time.Hour, map[string]any{"groups": []string{"team-a", "sre"}}))
	if err != nil || id.Role != identity.RoleOperator || !id.CanManage("b") {
		t.Fatalf("%+v, %v", id, err)
	}
	// An unknown key triggers a fetch. go-oidc's RemoteKeySet marks a fetch as finished shortly after it delivers the
	// result, and a caller in that window gets the stale result, so retry.
	i.rotateKey("second")
	for tries := 1; ; tries++ {
		_, err := users.Identify(ctx, i.token("fairlead", time.Hour, map[string]any{"groups": "sre"}))
		if err == nil {
			break
		}
		if tries == 1000 {
			t.Fatalf("after a rotation: %v", err)
		}
		runtime.Gosched()
	}
	for want, token := range map[string]string{
		"has audience other":   i.token("other", time.Hour, map[string]any{"groups": "sre"}),
		"expired at":           i.token("fairlead", -time.Hour, map[string]any{"groups": "sre"}),
		"no rule matches":      i.token("fairlead", time.Hour, map[string]any{"groups": "guests"}),
		"unknown token issuer": other.token("fairlead", time.Hour, nil),
		"not signed by any":    withInvalidSignature(i.token("fairlead", time.Hour, map[string]any{"groups": "sre"})),
	} {
		if _, err := users.Identify(ctx, token); !errors.Is(err, identity.ErrUnauthenticated) ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	// Keys are reloaded when their file changes.
	file := filepath.Join(t.TempDir(), "jwks.json")
	save := func() {
		text, _ := json.Marshal(i.keys.Load())
		if err := os.WriteFile(file+".next", text, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(file+".next", file); err != nil {
			t.Fatal(err)
		}
	}
	save()
	machines, err := identity.NewOIDCAuthenticator(
		[]identity.TokenRule{rule(identity.TokenRule{Values: []string{"sub-*"},
			Accounts: []string{"m-*"}, JWKSFile: file})})
	if err != nil {
		t.Fatal(err)
	}
	fetchesBefore := i.keyFetches.Load()
	i.rotateKey("third")
	if _, err := machines.Identify(ctx, i.token("fairlead", time.Hour, nil)); !errors.Is(err,
		identity.ErrUnauthenticated) {
		t.Errorf("a key that the file does not hold: %v", err)
	}
	save()
	if id, err := machines.Identify(ctx, i.token("fairlead", time.Hour, nil)); err != nil || !id.Allows("m-1") ||
		id.Role != "" {
		t.Errorf("%+v, %v", id, err)
	}
	if i.keyFetches.Load() != fetchesBefore {
		t.Error("the issuer was asked although its keys are given")
	}
	// An unavailable issuer does not make a token invalid.
	unreachable, err := identity.NewOIDCAuthenticator(
		[]identity.TokenRule{rule(identity.TokenRule{Values: []string{"*"},
			Accounts: []string{"*"}})})
	if err != nil {
		t.Fatal(err)
	}
	token := i.token("fairlead", time.Hour, nil)
	i.isDown.Store(true)
	if _, err := unreachable.Identify(ctx, token); !errors.Is(err, identity.ErrUnavailable) {
		t.Errorf("without its issuer: %v", err)
	}
}

func TestOIDC_CombinesRolesWithoutLiftingLimits(t *testing.T) {
	const viewer, teamViewer = identity.RoleViewer, identity.RoleTeamViewer
	const manager, teamManager = identity.RoleAccountManager, identity.RoleTeamManager
	i := newFakeIssuer(t)
	for _, c := range []struct {
		roles   []identity.Role
		want    identity.Role
		hasTeam bool
	}{
		{[]identity.Role{teamViewer, teamViewer}, teamViewer, false},
		{[]identity.Role{teamViewer, viewer}, viewer, false},
		{[]identity.Role{teamViewer, teamManager}, teamManager, true},
		{[]identity.Role{teamViewer, manager}, manager, false},
		{[]identity.Role{teamManager, viewer}, manager, true},
	} {
		var rules []identity.TokenRule
		for _, role := range c.roles {
			rule := i.operatorRule("sub", "*")
			if rule.Role = role; role != viewer {
				rule.Accounts = []string{string(role)}
			}
			rules = append(rules, rule)
		}
		id, err := i.identify(t, nil, rules...)
		must.NoError(t, err)
		if id.Role != c.want || id.ActsForTeam() != c.hasTeam || id.ActsForManager() != c.want.IsManager() {
			t.Errorf("%v: got %+v", c.roles, id)
		}
		if id.CanManage(string(teamViewer)) {
			t.Errorf("%v: the user can change an account that a rule only shows", c.roles)
		}
	}
}

func TestOIDC_TrustsOnlyMatchingUserInfo(t *testing.T) {
	i := newFakeIssuer(t)
	users, err := identity.NewOIDCAuthenticator([]identity.TokenRule{i.operatorRule("groups", "sre")})
	must.NoError(t, err)
	hash, sre := sha256.Sum256([]byte("access")), []any{"sre"}
	for name, c := range map[string]struct {
		accessToken string
		groups      any
		userInfo    claims
		want        error
	}{
		"missing list":       {"access", nil, claims{"sub": "sub-1", "groups": sre}, nil},
		"other access token": {"other", nil, claims{"sub": "sub-1", "groups": sre}, identity.ErrUnauthenticated},
		"other subject":      {"access", nil, claims{"sub": "sub-2", "groups": sre}, identity.ErrUnauthenticated},
		"editable string":    {"access", nil, claims{"sub": "sub-1", "groups": "sre"}, identity.ErrUnauthenticated},
		"existing claim":     {"access", "dev", claims{"sub": "sub-1", "groups": sre}, identity.ErrUnauthenticated},
		"unavailable":        {"access", nil, nil, identity.ErrUnavailable},
	} {
		payload := claims{"at_hash": base64.RawURLEncoding.EncodeToString(hash[:16])}
		if c.groups != nil {
			payload["groups"] = c.groups
		}
		i.userInfo = c.userInfo
		_, err := users.IdentifyWithUserInfo(t.Context(), i.token("fairlead", time.Hour, payload), c.accessToken, i)
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestTokenRule_RejectsInvalidRules(t *testing.T) {
	good := identity.TokenRule{Issuer: "https://i", Audience: "a", Values: []string{"x"}, Accounts: []string{"a"}}
	for want, change := range map[string]func(r *identity.TokenRule){
		"issuer: ":               func(r *identity.TokenRule) { r.Issuer = "i" },
		"audience: required":     func(r *identity.TokenRule) { r.Audience = "" },
		"mutually exclusive":     func(r *identity.TokenRule) { r.JWKS, r.JWKSURL = "{}", "https://i" },
		"does not specify which": func(r *identity.TokenRule) { r.Values = nil },
		"role: ":                 func(r *identity.TokenRule) { r.Role = "root" },
		"must be omitted":        func(r *identity.TokenRule) { r.Role = identity.RoleViewer },
		"at least one pattern":   func(r *identity.TokenRule) { r.Accounts = nil },
		"jwks: not a valid JSON": func(r *identity.TokenRule) { r.JWKS = "x" },
		"jwks: no public key":    func(r *identity.TokenRule) { r.JWKS = `{"keys":[{"kty":"oct","k":"c2VjcmV0"}]}` },
		"jwksFile: ":             func(r *identity.TokenRule) { r.JWKSFile = "/nowhere" },
		"caFile: ":               func(r *identity.TokenRule) { r.CAFile = "/nowhere" },
	} {
		r := good
		change(&r)
		if _, err := identity.NewOIDCAuthenticator([]identity.TokenRule{r}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestIdentity_CanGrantOnlyOwnPatterns(t *testing.T) {
	manager := identity.Identity{Role: identity.RoleAccountManager, Patterns: []string{"team-a-*", "shared"}}
	for pattern, want := range map[string]bool{"team-a-1": true, "team-a-*": true, "team-a-x*y": true, "shared": true,
		"*": false, "team-*": false, "team-a*": false, "shared*": false, "sha*": false} {
		if manager.CanGrant([]string{pattern}) != want {
			t.Errorf("%s: %v", pattern, !want)
		}
	}
	if manager.CanGrant(nil) ||
		(identity.Identity{Role: identity.RoleViewer, Patterns: []string{"*"}}).CanGrant([]string{"a"}) {
		t.Error("nothing, or a viewer, covers something")
	}
}
