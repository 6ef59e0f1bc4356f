package session_test

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"google.golang.org/grpc/metadata"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/proto/certfile"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

// authMethod is one way for an agent to authenticate for the accounts mine-*.
type authMethod struct {
	name  string
	setUp func(t *testing.T, w *fixture)
	// setUpVictim sets the credentials for the account "yours". If it is nil, the default token is used.
	setUpVictim func(t *testing.T, w *fixture)
}

var authMethods = []authMethod{
	{name: "enrollment token", setUp: func(t *testing.T, w *fixture) { w.token = w.createScopedToken(t) }},
	{name: "certificate of a token", setUp: func(t *testing.T, w *fixture) {
		key, chain := w.enroll(t, w.createScopedToken(t))
		w.openAuthenticated = func() *fakeAgent { return w.openWithProof(t, key, chain) }
	}},
	{name: "external certificate", setUp: useExternalCertificate(0)},
	{name: "service-account token", setUp: useServiceAccountToken(0)},
	{name: "external certificate with the other's subject", setUp: useExternalCertificate(0), setUpVictim: useExternalCertificate(1)},
	{name: "service-account token with the other's subject", setUp: useServiceAccountToken(0),
		setUpVictim: useServiceAccountToken(1)},
}

// useExternalCertificate authenticates with a certificate from an external CA. All of these certificates have the same
// subject.
func useExternalCertificate(issuerIndex int) func(t *testing.T, w *fixture) {
	return func(t *testing.T, w *fixture) {
		t.Helper()
		key := newKey(t)
		template := &x509.Certificate{SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "agent"},
			NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
		der, err := x509.CreateCertificate(rand.Reader, template, w.externalIssuers[issuerIndex].ca, key.Public(),
			w.externalIssuers[issuerIndex].key)
		if err != nil {
			t.Fatal(err)
		}
		w.openAuthenticated = func() *fakeAgent { return w.openWithProof(t, key, [][]byte{der}) }
	}
}

// useServiceAccountToken authenticates with a token from an external issuer. All of these tokens have the same subject.
func useServiceAccountToken(issuerIndex int) func(t *testing.T, w *fixture) {
	return func(t *testing.T, w *fixture) {
		t.Helper()
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256,
			Key: jose.JSONWebKey{Key: w.externalIssuers[issuerIndex].key, KeyID: "k"}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		text, err := jwt.Signed(signer).Claims(jwt.Claims{Issuer: w.externalIssuers[issuerIndex].issuer,
			Subject:  serviceAccount,
			Audience: jwt.Audience{"fairlead"}, Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour))}).Serialize()
		if err != nil {
			t.Fatal(err)
		}
		w.openAuthenticated = func() *fakeAgent { return w.openWithMetadata(proof.TokenMetadata, text) }
	}
}

const serviceAccount = "system:serviceaccount:fairlead:agent"

// externalIssuer is an external CA whose key also signs service account tokens.
type externalIssuer struct {
	ca     *x509.Certificate
	key    *ecdsa.PrivateKey
	issuer string
}

func newExternalIssuer(t *testing.T, name string) externalIssuer {
	t.Helper()
	key := newKey(t)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
		NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return externalIssuer{ca, key, "https://" + name + ".example"}
}

// agentAuthConfig returns the fixture's authentication settings. The first external issuer grants mine-*, and the
// second grants "yours".
func (w *fixture) agentAuthConfig(log *slog.Logger) identity.AgentAuthConfig {
	w.t.Helper()
	var cas []byte
	var certificates []identity.CertificateRule
	var tokens []identity.TokenRule
	for _, accounts := range []string{"mine-*", "yours"} {
		s := newExternalIssuer(w.t, fmt.Sprintf("strange-%d", len(w.externalIssuers)))
		w.externalIssuers = append(w.externalIssuers, s)
		cas = append(cas, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.ca.Raw})...)
		rule := identity.CertificateRule{Accounts: []string{accounts}, Subject: []string{"^CN=agent$"},
			Issuer: []string{s.ca.Subject.CommonName}}
		if err := rule.Compile(); err != nil {
			w.t.Fatal(err)
		}
		certificates = append(certificates, rule)
		keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: s.key.Public(), KeyID: "k",
			Algorithm: "ES256", Use: "sig"}}})
		if err != nil {
			w.t.Fatal(err)
		}
		tokens = append(tokens, identity.TokenRule{Issuer: s.issuer, Audience: "fairlead",
			Values: []string{serviceAccount}, Accounts: []string{accounts}, JWKS: string(keys)})
	}
	file := filepath.Join(w.t.TempDir(), "ca.crt")
	if err := os.WriteFile(file, cas, 0o600); err != nil {
		w.t.Fatal(err)
	}
	pool, err := certfile.OpenPool(file)
	if err != nil {
		w.t.Fatal(err)
	}
	issuers, err := identity.NewOIDCAuthenticator(tokens)
	if err != nil {
		w.t.Fatal(err)
	}
	return identity.AgentAuthConfig{Tokens: w.tokens, Authority: func() *identity.Authority {
		return w.authority
	}, ExternalCAs: &identity.ExternalCAs{CAs: pool},
		CertificateRules: certificates, ServiceAccounts: issuers, Log: log}
}

// createScopedToken creates a token for mine-*.
func (w *fixture) createScopedToken(t *testing.T) string {
	t.Helper()
	_, text, err := w.tokens.Create(t.Context(), []string{"mine-*"}, 0, "narrow")
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func newKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func newCSR(t *testing.T, key crypto.Signer) []byte {
	t.Helper()
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// enroll exchanges a token for a certificate.
func (w *fixture) enroll(t *testing.T, token string) (crypto.Signer, [][]byte) {
	t.Helper()
	key := newKey(t)
	response, err := w.client().Enrol(metadata.AppendToOutgoingContext(t.Context(), proof.TokenMetadata, token),
		&agentv1.EnrolRequest{Csr: newCSR(t, key)})
	if err != nil {
		t.Fatal(err)
	}
	return key, response.GetCertificates()
}

// openWithProof opens a session that authenticates with a certificate inside the stream.
func (w *fixture) openWithProof(t *testing.T, key crypto.Signer, chain [][]byte) *fakeAgent {
	t.Helper()
	nonce := proof.NewNonce()
	a, c := w.requestChallenge(t, nonce)
	signature, err := proof.Sign(key, proof.ChallengeResponse(nonce, c.GetNonce(), c.GetSession(), w.authority.Pin()))
	if err != nil {
		t.Fatal(err)
	}
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Proof{Proof: &linkv1.Proof{Certificates: chain,
		Signature: signature}}})
	return a
}

// openWithMetadata opens a session with one metadata entry.
func (w *fixture) openWithMetadata(name, value string) *fakeAgent {
	w.t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(w.t.Context()))
	w.t.Cleanup(cancel)
	stream, err := w.client().Session(metadata.AppendToOutgoingContext(ctx, name, value))
	if err != nil {
		w.t.Fatal(err)
	}
	a := &fakeAgent{t: w.t, w: w, stream: stream, disconnect: cancel, down: make(chan *linkv1.SessionDown, 10_000),
		pendingAttaches: map[string]*linkv1.Attached{}, epochs: map[string]uint64{}}
	a.listen()
	return a
}
