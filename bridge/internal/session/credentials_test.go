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

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/proto/certfile"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

// credential is a way in which an agent proves that it may serve mine-*.
type credential struct {
	name  string
	shows func(t *testing.T, w *world)
	// victim shows who may serve "yours"; nil: a token does.
	victim func(t *testing.T, w *world)
}

var credentials = []credential{
	{name: "enrollment token", shows: func(t *testing.T, w *world) { w.token = w.narrow(t) }},
	{name: "certificate of a token", shows: func(t *testing.T, w *world) {
		key, chain := w.enrolled(t, w.narrow(t))
		w.opens = func() *agent { return w.proves(t, key, chain) }
	}},
	{name: "external certificate", shows: givenCertificate(0)},
	{name: "service-account token", shows: serviceAccountToken(0)},
	{name: "external certificate with the other's subject", shows: givenCertificate(0), victim: givenCertificate(1)},
	{name: "service-account token with the other's subject", shows: serviceAccountToken(0),
		victim: serviceAccountToken(1)},
}

// givenCertificate is one of a strange CA; all have the same subject.
func givenCertificate(of int) func(t *testing.T, w *world) {
	return func(t *testing.T, w *world) {
		t.Helper()
		key := newKey(t)
		template := &x509.Certificate{SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "agent"},
			NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
		der, err := x509.CreateCertificate(rand.Reader, template, w.strange[of].ca, key.Public(), w.strange[of].key)
		if err != nil {
			t.Fatal(err)
		}
		w.opens = func() *agent { return w.proves(t, key, [][]byte{der}) }
	}
}

// serviceAccountToken is one of a strange issuer; all have the same subject.
func serviceAccountToken(of int) func(t *testing.T, w *world) {
	return func(t *testing.T, w *world) {
		t.Helper()
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256,
			Key: jose.JSONWebKey{Key: w.strange[of].key, KeyID: "k"}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		text, err := jwt.Signed(signer).Claims(jwt.Claims{Issuer: w.strange[of].issuer, Subject: serviceAccount,
			Audience: jwt.Audience{"fairlead"}, Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour))}).Serialize()
		if err != nil {
			t.Fatal(err)
		}
		w.opens = func() *agent { return w.openWith(proof.TokenMetadata, text) }
	}
}

const serviceAccount = "system:serviceaccount:fairlead:agent"

// strange are identities that the bridges did not give: a CA, whose key also signs service-account tokens.
type strange struct {
	ca     *x509.Certificate
	key    *ecdsa.PrivateKey
	issuer string
}

func newStrange(t *testing.T, name string) strange {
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
	return strange{ca, key, "https://" + name + ".example"}
}

// identities is what the world's agents are known by. Of the strange ones the first may serve mine-*, the second
// "yours".
func (w *world) identities(log *slog.Logger) identity.AgentAuthConfig {
	w.t.Helper()
	var cas []byte
	var certificates []identity.CertificateRule
	var tokens []identity.TokenRule
	for _, accounts := range []string{"mine-*", "yours"} {
		s := newStrange(w.t, fmt.Sprintf("strange-%d", len(w.strange)))
		w.strange = append(w.strange, s)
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
		Certificates: certificates, ServiceAccounts: issuers, Log: log}
}

// narrow makes a token for mine-*.
func (w *world) narrow(t *testing.T) string {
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

func newRequest(t *testing.T, key crypto.Signer) []byte {
	t.Helper()
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// enrolled exchanges a token for a certificate.
func (w *world) enrolled(t *testing.T, token string) (crypto.Signer, [][]byte) {
	t.Helper()
	key := newKey(t)
	answer, err := w.client().Enrol(metadata.AppendToOutgoingContext(t.Context(), proof.TokenMetadata, token),
		&agentv1.EnrolRequest{Csr: newRequest(t, key)})
	if err != nil {
		t.Fatal(err)
	}
	return key, answer.GetCertificates()
}

// proves opens a session by proving a certificate inside the stream.
func (w *world) proves(t *testing.T, key crypto.Signer, chain [][]byte) *agent {
	t.Helper()
	nonce := proof.NewNonce()
	a, c := w.challenged(t, nonce)
	signature, err := proof.Sign(key, proof.Answer(nonce, c.GetNonce(), c.GetSession(), w.authority.Pin()))
	if err != nil {
		t.Fatal(err)
	}
	a.say(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Proof{Proof: &linkv1.Proof{Certificates: chain,
		Signature: signature}}})
	return a
}

// openWith opens a session with metadata.
func (w *world) openWith(name, value string) *agent {
	w.t.Helper()
	ctx, cut := context.WithCancel(context.WithoutCancel(w.t.Context()))
	w.t.Cleanup(cut)
	stream, err := w.client().Session(metadata.AppendToOutgoingContext(ctx, name, value))
	if err != nil {
		w.t.Fatal(err)
	}
	a := &agent{t: w.t, w: w, stream: stream, cut: cut, down: make(chan *linkv1.SessionDown, 10_000),
		passed: map[string]*linkv1.Attached{}, attaches: map[string]uint64{}}
	a.listen()
	return a
}
