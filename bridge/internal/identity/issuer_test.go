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

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestBadTokensKeepNoGoodOneOutAndDoNotBusyTheIssuer(t *testing.T) {
	i := newIssuer(t)
	agents, err := identity.NewOIDCAuthenticator([]identity.TokenRule{{Issuer: i.server.URL, Audience: "fairlead",
		Values: []string{"*"}, Accounts: []string{"*"}}})
	if err != nil {
		t.Fatal(err)
	}
	good := i.token("fairlead", time.Hour, nil)
	bad := unsigned(good)
	for n := range 500 {
		if _, err := agents.Identify(t.Context(), bad); err == nil {
			t.Fatal("a token without signature is good")
		}
		if _, err := agents.Identify(t.Context(), good); err != nil {
			t.Fatalf("after %d bad ones: %v", n+1, err)
		}
	}
	if n := i.asked.Load(); n > 100 {
		t.Errorf("500 bad tokens had the issuer's keys fetched %d times", n)
	}
}

func TestRuleWhoseIssuerIsAwayKeepsNoOtherFromFitting(t *testing.T) {
	i := newIssuer(t)
	keys, err := json.Marshal(i.keys.Load())
	if err != nil {
		t.Fatal(err)
	}
	token := i.token("fairlead", time.Hour, nil)
	i.server.Close()
	discovered := identity.TokenRule{Issuer: i.server.URL, Audience: "fairlead", Values: []string{"*"},
		Accounts: []string{"a"}}
	given := discovered
	given.JWKS, given.Accounts = string(keys), []string{"b"}
	agents, err := identity.NewOIDCAuthenticator([]identity.TokenRule{discovered, given})
	if err != nil {
		t.Fatal(err)
	}
	if who, err := agents.Identify(t.Context(), token); err != nil || !who.Allows("b") || who.Allows("a") {
		t.Errorf("%+v, %v", who, err)
	}
	// What the rule that cannot be asked would say is not known.
	if _, err := agents.Identify(t.Context(), unsigned(token)); !errors.Is(err, identity.ErrUnavailable) {
		t.Error(err)
	}
}

// cluster is an API server that signs tokens.
type cluster struct {
	rule   identity.TokenRule
	signer jose.Signer
}

func newCluster(t *testing.T, issuer string) cluster {
	t.Helper()
	key := ecKey(t)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), Algorithm: "ES256",
		Use: "sig"}}})
	if err != nil {
		t.Fatal(err)
	}
	return cluster{identity.TokenRule{Issuer: issuer, Audience: "fairlead", Values: []string{"*"},
		Accounts: []string{"*"}, JWKS: string(keys)}, signer}
}

func (c cluster) token(t *testing.T, subject string, life time.Duration) string {
	t.Helper()
	text, err := jwt.Signed(c.signer).Claims(jwt.Claims{Issuer: c.rule.Issuer, Subject: subject,
		Audience: jwt.Audience{"fairlead"}, Expiry: jwt.NewNumericDate(time.Now().Add(life))}).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestAgentsOfTwoClustersThatAreCalledTheSameAreNotOne(t *testing.T) {
	const agent, usual = "system:serviceaccount:fairlead:fairlead-agent", "https://kubernetes.default.svc.cluster.local"
	clusters := []cluster{newCluster(t, usual), newCluster(t, usual), newCluster(t, "https://eks.example/1"),
		newCluster(t, "https://eks.example/2")}
	var rules []identity.TokenRule
	for _, c := range clusters {
		rules = append(rules, c.rule)
	}
	issuers, err := identity.NewOIDCAuthenticator(rules)
	if err != nil {
		t.Fatal(err)
	}
	distinct(t, func(t *testing.T, n int, life time.Duration) identity.Identity {
		who, err := issuers.Identify(t.Context(), clusters[n].token(t, agent, life))
		if err != nil {
			t.Fatal(err)
		}
		return who
	}, len(clusters))
	// However long a subject is.
	long := strings.Repeat("x", 1000)
	a, _ := issuers.Identify(t.Context(), clusters[0].token(t, long+"a", time.Hour))
	b, err := issuers.Identify(t.Context(), clusters[0].token(t, long+"b", time.Hour))
	if err != nil || a.Subject() == b.Subject() || len(a.Subject()) > 240 {
		t.Errorf("%d bytes, the same %v, %v", len(a.Subject()), a.Subject() == b.Subject(), err)
	}
}

func TestHoldersOfCertificatesWithOneSubjectAreToldApart(t *testing.T) {
	type ca struct {
		certificate *x509.Certificate
		key         crypto.Signer
	}
	newCA := func(name string) ca {
		key := ecKey(t)
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
			NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
			KeyUsage: x509.KeyUsageCertSign}
		return ca{certified(t, template, template, key, key), key}
	}
	one, other := newCA("one"), newCA("other")
	rule := identity.CertificateRule{Accounts: []string{"*"}, Subject: []string{"CN=agent"}}
	if err := rule.Compile(); err != nil {
		t.Fatal(err)
	}
	agents := identity.NewAgentAuthenticator(identity.AgentAuthConfig{ExternalCAs: &identity.ExternalCAs{CAs: caFile(t,
		one.certificate, other.certificate)}, Certificates: []identity.CertificateRule{rule}})
	holders := []struct {
		by       ca
		uri, dns string
	}{{by: one}, {by: other}, {by: one, dns: "a"}, {by: one, dns: "b"}, {by: one, uri: "spiffe://prod/a"},
		{by: one, uri: "spiffe://prod/b"}}
	holds := func(t *testing.T, by ca, uri, dns string, life time.Duration) identity.Identity {
		template := &x509.Certificate{SerialNumber: big.NewInt(int64(life)), Subject: pkix.Name{CommonName: "agent"},
			NotAfter: time.Now().Add(life), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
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
		who, err := agents.Identify(t.Context(),
			identity.AgentCredentials{Certificates: []*x509.Certificate{certified(t, template, by.certificate, ecKey(t),
				by.key)}})
		if err != nil {
			t.Fatal(err)
		}
		return who
	}
	distinct(t, func(t *testing.T, n int, life time.Duration) identity.Identity {
		return holds(t, holders[n].by, holders[n].uri, holders[n].dns, life)
	}, len(holders))
	// A workload stays who it is when its next certificate is of another CA, and names another pod.
	if a, b := holds(t, one, "spiffe://prod/a", "pod-1", time.Hour), holds(t, other, "spiffe://prod/a",
		"pod-2", time.Hour); a.Subject() != b.Subject() {
		t.Errorf("%s became %s", a.Subject(), b.Subject())
	}
}

// distinct tries that each of so many has a subject of its own, and the same one when its proof is renewed.
func distinct(t *testing.T, who func(t *testing.T, n int, life time.Duration) identity.Identity, many int) {
	t.Helper()
	seen := map[string]int{}
	for n := range many {
		subject := who(t, n, time.Hour).Subject()
		if before, taken := seen[subject]; taken {
			t.Errorf("%d and %d are both %s", before, n, subject)
		}
		seen[subject] = n
		if renewed := who(t, n, 2*time.Hour).Subject(); renewed != subject {
			t.Errorf("%d was %s and is %s", n, subject, renewed)
		}
	}
}

// TestNobodyWaitsLongerThanItsOwnTimeForAnIssuerThatDoesNotAnswer has two callers: the first may take its time.
func TestNobodyWaitsLongerThanItsOwnTimeForAnIssuerThatDoesNotAnswer(t *testing.T) {
	asked, answer := make(chan struct{}, 10), make(chan struct{})
	slow := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		asked <- struct{}{}
		select {
		case <-answer:
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(slow.Close)
	c := newCluster(t, slow.URL)
	c.rule.JWKS = ""
	issuers, err := identity.NewOIDCAuthenticator([]identity.TokenRule{c.rule})
	if err != nil {
		t.Fatal(err)
	}
	issuers.DisableFetchTimeout()
	token := c.token(t, "agent", time.Hour)
	patient, leave := context.WithCancel(t.Context())
	first := make(chan error, 1)
	go func() {
		_, err := issuers.Identify(patient, token)
		first <- err
	}()
	<-asked
	hasty, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	second := make(chan error, 1)
	go func() {
		_, err := issuers.Identify(hasty, token)
		second <- err
	}()
	err = must.Receive(t, time.Minute, "the second caller to time out", second)
	if !errors.Is(err, identity.ErrUnavailable) || len(first) > 0 {
		t.Errorf("the second caller got %v, want ErrUnavailable while the first caller is still waiting", err)
	}
	// That the first one gives up says nothing of the issuer: the next one asks it.
	leave()
	if err := <-first; !errors.Is(err, identity.ErrUnavailable) {
		t.Error(err)
	}
	close(answer)
	if _, err := issuers.Identify(t.Context(), token); !errors.Is(err, identity.ErrUnavailable) {
		t.Error(err)
	}
	if len(asked) != 1 {
		t.Errorf("the issuer was asked %d times after the first caller had left", len(asked))
	}
}
