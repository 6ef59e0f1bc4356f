package identity

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/proof"
)

// memorySecretStore is an in-memory SecretStore.
type memorySecretStore map[string][]byte

func (d memorySecretStore) EncryptedSecret(_ context.Context, name string) ([]byte, bool, error) {
	ciphertext, found := d[name]
	return ciphertext, found, nil
}

func (d memorySecretStore) GetOrCreateSecret(_ context.Context, name string, ciphertext []byte) ([]byte, error) {
	if d[name] == nil {
		d[name] = ciphertext
	}
	return d[name], nil
}

func (d memorySecretStore) ReplaceSecret(_ context.Context, name string, before, ciphertext []byte) (bool, error) {
	if !bytes.Equal(d[name], before) {
		return false, nil
	}
	d[name] = ciphertext
	return true, nil
}

func acceptAnyClients(*Authority) error { return nil }

func TestRotateAuthority_ReplacesCAInThreeSteps(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	if err := CreateKeyFile(file); err != nil {
		t.Fatal(err)
	}
	key, err := ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	secrets, now := memorySecretStore{}, time.Now()
	first, err := LoadOrCreateAuthority(t.Context(), secrets, key)
	if err != nil {
		t.Fatal(err)
	}
	agent := newAgentCertificate(t, first, now)
	step := func(step RotationStep, after time.Duration) *Authority {
		t.Helper()
		now = now.Add(after)
		if _, err := RotateAuthority(t.Context(), secrets, key, step, now, acceptAnyClients); err != nil {
			t.Fatalf("%s: %v", step, err)
		}
		// Load the CA as any other bridge would.
		a, err := LoadOrCreateAuthority(t.Context(), secrets, key)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	expectBlocked := func(step RotationStep) {
		t.Helper()
		if _, err := RotateAuthority(t.Context(), secrets, key, step, now, acceptAnyClients); !errors.Is(err,
			ErrRotationBlocked) {
			t.Errorf("%s: %v", step, err)
		}
	}

	expectBlocked(StepReplace)
	prepared := step(StepPrepare, 0)
	if repeated := step(StepPrepare, time.Second); !repeated.Equal(prepared) || repeated.Pin() != first.Pin() ||
		repeated.NextPin() == "" {
		t.Error("prepare is not idempotent, or it changed the active CA")
	}
	expectBlocked(StepReplace)
	// Otherwise an operator would remove the next pin from agents, and the next step would lock them out.
	expectBlocked(StepFinish)
	replaced := step(StepReplace, time.Minute)
	if replaced.Pin() != prepared.NextPin() || replaced.NextPin() != "" ||
		strings.Join(replaced.PreviousPins(), "") != first.Pin() {
		t.Errorf("active %s, next %q, previous %s", replaced.Pin(), replaced.NextPin(), replaced.PreviousPins())
	}
	// Agents with both pins accept either CA, and every bridge accepts agent certificates from either CA.
	for _, a := range []*Authority{prepared, replaced} {
		serverCert, err := a.ServerCertificate([]string{"bridge"})()
		if err != nil {
			t.Fatal(err)
		}
		var chain []*x509.Certificate
		for _, der := range serverCert.Certificate {
			c, err := x509.ParseCertificate(der)
			if err != nil {
				t.Fatal(err)
			}
			chain = append(chain, c)
		}
		if err := proof.VerifyPinned(chain, first.Pin()+","+prepared.NextPin(), "bridge", time.Now()); err != nil {
			t.Error(err)
		}
		for _, c := range []*x509.Certificate{agent, newAgentCertificate(t, replaced, now)} {
			if id, err := a.verifyClientCertificate(c, agentURIHost, now); err != nil || id != "token" {
				t.Errorf("the certificate is that of %q, %v", id, err)
			}
		}
	}
	// A release without rotation support reads the active CA.
	text, err := key.Decrypt(authoritySecretName, secrets[authoritySecretName])
	if err != nil {
		t.Fatal(err)
	}
	if pair, err := tls.X509KeyPair(text, text); err != nil || proof.Pin(pair.Leaf) != replaced.Pin() {
		t.Errorf("an older bridge reads %v, %v", pair.Leaf, err)
	}
	now = now.Add(time.Hour)
	expectBlocked(StepFinish)
	finished := step(StepFinish, agentCertificateTTL)
	if a, err := ReadAuthority(t.Context(), memorySecretStore{}, key); a != nil || err != nil {
		t.Errorf("ReadAuthority created a CA for a missing row: %v", err)
	}
	if _, err := finished.verifyClientCertificate(agent, agentURIHost, now); !errors.Is(err, errNotIssuedByBuiltinCA) ||
		len(finished.PreviousPins()) > 0 {
		t.Errorf("the previous CA is still trusted: %v", err)
	}
	expectBlocked(StepRollback)
	if text, err = key.Decrypt(authoritySecretName, secrets[authoritySecretName]); err != nil ||
		bytes.Count(text, []byte("BEGIN PRIVATE KEY")) != 1 {
		t.Errorf("the key of the previous CA is still stored (error: %v)", err)
	}
}

func newAgentCertificate(t *testing.T, a *Authority, now time.Time) *x509.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := a.issueAgentCertificate(store.TokenKey{TokenID: "token"}, &key.PublicKey, now)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return c
}
