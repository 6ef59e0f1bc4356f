package proof_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/proof"
)

func newCertificate(t *testing.T, key crypto.Signer, issuer *x509.Certificate, signer crypto.Signer) *x509.Certificate {
	t.Helper()
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"},
		NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"bridge"}}
	if issuer == nil {
		template.IsCA, template.BasicConstraintsValid, template.KeyUsage = true, true, x509.KeyUsageCertSign
		issuer, signer = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, key.Public(), signer)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func newECKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestSignAndVerify_AllKeyTypes(t *testing.T) {
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	_, edKey, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	other := newCertificate(t, newECKey(t), nil, nil)
	for name, key := range map[string]crypto.Signer{"EC": newECKey(t), "RSA": rsaKey, "Ed25519": edKey} {
		c := newCertificate(t, key, nil, nil)
		message := proof.Challenge([]byte("a"), []byte("b"), "s")
		signature, err := proof.Sign(key, message)
		if err != nil {
			t.Fatal(name, err)
		}
		if err := proof.Verify(c, message, signature); err != nil {
			t.Error(name, err)
		}
		if err := proof.Verify(c, append(message, 0), signature); !errors.Is(err, proof.ErrSignature) {
			t.Error(name, "another message:", err)
		}
		if err := proof.Verify(other, message, signature); !errors.Is(err, proof.ErrSignature) {
			t.Error(name, "another key:", err)
		}
	}
	if _, err := proof.Sign("no key", nil); err == nil {
		t.Error("Sign accepted a string as a key")
	}
}

func TestMessages_DifferByNonceSessionPinAndPurpose(t *testing.T) {
	a, b := proof.NewNonce(), proof.NewNonce()
	seen := map[string]string{}
	for name, message := range map[string][]byte{
		"answer": proof.ChallengeResponse(a, b, "s", "p"), "other agent nonce": proof.ChallengeResponse(b, b, "s", "p"),
		"other bridge nonce": proof.ChallengeResponse(a, a, "s", "p"),
		"other session":      proof.ChallengeResponse(a, b, "t", "p"), "other pin": proof.ChallengeResponse(a, b, "s",
			"q"),
		"shifted field boundary": proof.ChallengeResponse(a, b, "sp", ""),
		"challenge":              proof.Challenge(a, b, "s"), "the answer without a pin": proof.ChallengeResponse(a, b,
			"s", ""),
	} {
		if other, duplicate := seen[string(message)]; duplicate {
			t.Errorf("%s is the same as %s", name, other)
		}
		seen[string(message)] = name
	}
}

func TestVerifyPinned_ChecksTimeNameAndPin(t *testing.T) {
	key := newECKey(t)
	ca := newCertificate(t, key, nil, nil)
	chain := []*x509.Certificate{newCertificate(t, newECKey(t), ca, key), ca}
	now := time.Now()
	for name, c := range map[string]struct {
		now  time.Time
		good bool
	}{"now": {now, true}, "an hour behind": {now.Add(-time.Hour), true},
		"three hours behind": {now.Add(-3 * time.Hour), false}, "two hours ahead": {now.Add(2 * time.Hour), false}} {
		if err := proof.VerifyPinned(chain, proof.Pin(ca), "bridge", c.now); (err == nil) != c.good {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := proof.VerifyPinned(chain, strings.ToUpper(proof.Pin(ca)), "", now); err != nil {
		t.Error("by the pin alone:", err)
	}
	otherPin := proof.Pin(chain[0])
	if pin := proof.Pinned(chain[1:], otherPin+", "+strings.ToUpper(proof.Pin(ca))); pin != proof.Pin(ca) {
		t.Errorf("with two pins, Pinned returned %q, want the bridge's CA", pin)
	}
	if pin := proof.Pinned(chain[1:], otherPin); pin != "" {
		t.Errorf("%q is not of the chain", pin)
	}
	if err := proof.VerifyPinned(chain, proof.Pin(chain[0]), "another", now); err == nil {
		t.Error("accepted a certificate for another name")
	}
	if err := proof.VerifyPinned(chain[:1], proof.Pin(ca), "bridge", now); !errors.Is(err, proof.ErrPin) {
		t.Error(err)
	}
}

func TestParseChain_RejectsInvalidChains(t *testing.T) {
	for _, raw := range [][][]byte{nil, {[]byte("x")}, make([][]byte, 9)} {
		if _, err := proof.ParseChain(raw); err == nil {
			t.Errorf("accepted %d invalid certificates", len(raw))
		}
	}
}

func TestParseChain_RejectsTenTimesLimits(t *testing.T) {
	key := &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), 10*limits.RSABits-1), E: 65537}
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	signer, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	// Sign with a different key, because using the oversized key would be slow.
	oversizedKeyCert, err := x509.CreateCertificate(rand.Reader, template, template, key, signer)
	if err != nil {
		t.Fatal(err)
	}
	for want, raw := range map[string][][]byte{
		"80 certificates, expected 1 to 8":           make([][]byte, 10*limits.ChainCertificates),
		"of 655360 bytes exceeds the limit of 65536": {make([]byte, 10*limits.CertificateBytes)},
		"81920 bits": {oversizedKeyCert},
	} {
		if _, err := proof.ParseChain(raw); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

func FuzzParseChain(f *testing.F) {
	f.Add([]byte("x"))
	f.Fuzz(func(_ *testing.T, der []byte) { _, _ = proof.ParseChain([][]byte{der}) })
}
