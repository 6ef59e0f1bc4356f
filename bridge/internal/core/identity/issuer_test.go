package identity_test

import (
	"context"
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestOIDC_InvalidTokensDoNotBlockValidTokensOrFloodIssuer(t *testing.T) {
	i := newFakeIssuer(t)
	agents, err := identity.NewOIDCAuthenticator([]identity.TokenRule{{Issuer: i.server.URL, Audience: "fairlead",
		Values: []string{"*"}, Accounts: []string{"*"}}})
	if err != nil {
		t.Fatal(err)
	}
	good := i.token("fairlead", time.Hour, nil)
	bad := withInvalidSignature(good)
	for n := range 500 {
		if _, err := agents.Identify(t.Context(), bad); err == nil {
			t.Fatal("a token without signature is good")
		}
		if _, err := agents.Identify(t.Context(), good); err != nil {
			t.Fatalf("after %d bad ones: %v", n+1, err)
		}
	}
	if n := i.keyFetches.Load(); n > 100 {
		t.Errorf("500 bad tokens had the issuer's keys fetched %d times", n)
	}
}

func TestOIDC_UnavailableIssuerDoesNotBlockOtherRules(t *testing.T) {
	i := newFakeIssuer(t)
	keys, err := json.Marshal(i.keys.Load())
	if err != nil {
		t.Fatal(err)
	}
	token := i.token("fairlead", time.Hour, nil)
	i.isDown.Store(true)
	discovered := identity.TokenRule{Issuer: i.server.URL, Audience: "fairlead", Values: []string{"*"},
		Accounts: []string{"a"}}
	static := discovered
	static.JWKS, static.Accounts = string(keys), []string{"b"}
	agents, err := identity.NewOIDCAuthenticator([]identity.TokenRule{discovered, static})
	if err != nil {
		t.Fatal(err)
	}
	if id, err := agents.Identify(t.Context(), token); err != nil || !id.Allows("b") || id.Allows("a") {
		t.Errorf("%+v, %v", id, err)
	}
	// The result is unknown, because the rule with the unavailable issuer might have accepted the token.
	if _, err := agents.Identify(t.Context(), withInvalidSignature(token)); !errors.Is(err, identity.ErrUnavailable) {
		t.Error(err)
	}
}

// fakeCluster is an API server that signs tokens.
type fakeCluster struct {
	rule   identity.TokenRule
	signer jose.Signer
}

func newFakeCluster(t *testing.T, issuer string) fakeCluster {
	t.Helper()
	key := newECKey(t)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), Algorithm: "ES256",
		Use: "sig"}}})
	if err != nil {
		t.Fatal(err)
	}
	return fakeCluster{identity.TokenRule{Issuer: issuer, Audience: "fairlead", Values: []string{"*"},
		Accounts: []string{"*"}, JWKS: string(keys)}, signer}
}

func (c fakeCluster) token(t *testing.T, subject string, ttl time.Duration) string {
	t.Helper()
	text, err := jwt.Signed(c.signer).Claims(jwt.Claims{Issuer: c.rule.Issuer, Subject: subject,
		Audience: jwt.Audience{"fairlead"}, Expiry: jwt.NewNumericDate(time.Now().Add(ttl))}).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestSubject_DistinguishesServiceAccountsOfDifferentClusters(t *testing.T) {
	const agent, defaultIssuer = "system:serviceaccount:fairlead:fairlead-agent", "https://kubernetes.default.svc.cluster.local"
	clusters := []fakeCluster{newFakeCluster(t, defaultIssuer), newFakeCluster(t, defaultIssuer),
		newFakeCluster(t, "https://eks.example/1"), newFakeCluster(t, "https://eks.example/2")}
	var rules []identity.TokenRule
	for _, c := range clusters {
		rules = append(rules, c.rule)
	}
	issuers, err := identity.NewOIDCAuthenticator(rules)
	if err != nil {
		t.Fatal(err)
	}
	assertDistinctSubjects(t, func(t *testing.T, n int, ttl time.Duration) identity.Identity {
		id, err := issuers.Identify(t.Context(), clusters[n].token(t, agent, ttl))
		if err != nil {
			t.Fatal(err)
		}
		return id
	}, len(clusters))
	// Long subjects stay distinct and within the size limit.
	long := strings.Repeat("x", 1000)
	a, _ := issuers.Identify(t.Context(), clusters[0].token(t, long+"a", time.Hour))
	b, err := issuers.Identify(t.Context(), clusters[0].token(t, long+"b", time.Hour))
	if err != nil || a.Subject() == b.Subject() || len(a.Subject()) > 240 {
		t.Errorf("%d bytes, the same %v, %v", len(a.Subject()), a.Subject() == b.Subject(), err)
	}
}

func TestSubject_DistinguishesCertificatesWithSameDN(t *testing.T) {
	type ca struct {
		certificate *x509.Certificate
		key         crypto.Signer
	}
	newCA := func(name string) ca {
		key := newECKey(t)
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
			NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
			KeyUsage: x509.KeyUsageCertSign}
		return ca{signCertificate(t, template, template, key, key), key}
	}
	one, other := newCA("one"), newCA("other")
	rule := identity.CertificateRule{Accounts: []string{"*"}, Subject: []string{"CN=agent"}}
	if err := rule.Compile(); err != nil {
		t.Fatal(err)
	}
	agents := identity.NewAgentAuthenticator(identity.AgentAuthConfig{ExternalCAs: &identity.ExternalCAs{CAs: newCAPool(
		t, one.certificate, other.certificate)}, CertificateRules: []identity.CertificateRule{rule}})
	holders := []struct {
		by       ca
		uri, dns string
	}{{by: one}, {by: other}, {by: one, dns: "a"}, {by: one, dns: "b"}, {by: one, uri: "spiffe://prod/a"},
		{by: one, uri: "spiffe://prod/b"}}
	identifyHolder := func(t *testing.T, by ca, uri, dns string, ttl time.Duration) identity.Identity {
		template := &x509.Certificate{SerialNumber: big.NewInt(int64(ttl)), Subject: pkix.Name{CommonName: "agent"},
			NotAfter: time.Now().Add(ttl), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
		if dns != "" {
			template.DNSNames = []string{dns}
		}
		if uri != "" {
			parsed, err := url.Parse(uri)
			if err != nil {
				t.Fatal(err)
			}
			template.URIs = []*url.URL{parsed}
		}
		id, err := agents.Identify(t.Context(),
			identity.AgentCredentials{Certificates: []*x509.Certificate{signCertificate(t, template, by.certificate,
				newECKey(t), by.key)}})
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	assertDistinctSubjects(t, func(t *testing.T, n int, ttl time.Duration) identity.Identity {
		return identifyHolder(t, holders[n].by, holders[n].uri, holders[n].dns, ttl)
	}, len(holders))
	// A workload keeps its identity when its next certificate has another CA and another pod name.
	if a, b := identifyHolder(t, one, "spiffe://prod/a", "pod-1", time.Hour), identifyHolder(t, other,
		"spiffe://prod/a", "pod-2", time.Hour); a.Subject() != b.Subject() {
		t.Errorf("%s became %s", a.Subject(), b.Subject())
	}
}

// assertDistinctSubjects checks that count identities have distinct subjects, which stay the same when their
// credentials are renewed.
func assertDistinctSubjects(t *testing.T, identify func(t *testing.T, n int, ttl time.Duration) identity.Identity,
	count int) {
	t.Helper()
	seen := map[string]int{}
	for n := range count {
		subject := identify(t, n, time.Hour).Subject()
		if before, taken := seen[subject]; taken {
			t.Errorf("%d and %d are both %s", before, n, subject)
		}
		seen[subject] = n
		if renewed := identify(t, n, 2*time.Hour).Subject(); renewed != subject {
			t.Errorf("%d was %s and is %s", n, subject, renewed)
		}
	}
}

// The first caller has no deadline, and the second has a short one.
func TestOIDC_DiscoveryRespectsEachCallersDeadline(t *testing.T) {
	requests, unblock := make(chan struct{}, 10), make(chan struct{})
	slow := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requests <- struct{}{}
		select {
		case <-unblock:
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(slow.Close)
	c := newFakeCluster(t, slow.URL)
	c.rule.JWKS = ""
	issuers, err := identity.NewOIDCAuthenticator([]identity.TokenRule{c.rule})
	if err != nil {
		t.Fatal(err)
	}
	issuers.DisableFetchTimeout()
	token := c.token(t, "agent", time.Hour)
	firstCtx, cancelFirst := context.WithCancel(t.Context())
	first := make(chan error, 1)
	go func() {
		_, err := issuers.Identify(firstCtx, token)
		first <- err
	}()
	<-requests
	secondCtx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	second := make(chan error, 1)
	go func() {
		_, err := issuers.Identify(secondCtx, token)
		second <- err
	}()
	err = must.Receive(t, time.Minute, "the second caller to time out", second)
	if !errors.Is(err, identity.ErrUnavailable) || len(first) > 0 {
		t.Errorf("the second caller got %v, want ErrUnavailable while the first caller is still waiting", err)
	}
	// The first caller's cancellation is not cached as an issuer failure, so the next caller retries discovery.
	cancelFirst()
	if err := <-first; !errors.Is(err, identity.ErrUnavailable) {
		t.Error(err)
	}
	close(unblock)
	if _, err := issuers.Identify(t.Context(), token); !errors.Is(err, identity.ErrUnavailable) {
		t.Error(err)
	}
	if len(requests) != 1 {
		t.Errorf("the issuer was asked %d times after the first caller had left", len(requests))
	}
}
