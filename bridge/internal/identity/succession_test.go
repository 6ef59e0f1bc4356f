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

	"github.com/fairlead/fairlead/proto/proof"
)

// drawer is where bridges keep what is sealed, without a database.
type drawer map[string][]byte

func (d drawer) Secret(_ context.Context, name string) ([]byte, bool, error) {
	sealed, found := d[name]
	return sealed, found, nil
}

func (d drawer) GetOrCreateSecret(_ context.Context, name string, sealed []byte) ([]byte, error) {
	if d[name] == nil {
		d[name] = sealed
	}
	return d[name], nil
}

func (d drawer) ReplaceSecret(_ context.Context, name string, before, sealed []byte) (bool, error) {
	if !bytes.Equal(d[name], before) {
		return false, nil
	}
	d[name] = sealed
	return true, nil
}

func TestAnotherAuthorityTakesThePlaceOfTheOneInUse(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	if err := CreateKey(file); err != nil {
		t.Fatal(err)
	}
	key, err := ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	secrets, now := drawer{}, time.Now()
	first, err := LoadOrCreateAuthority(t.Context(), secrets, key)
	if err != nil {
		t.Fatal(err)
	}
	agent := agentOf(t, first, now)
	step := func(step RotationStep, after time.Duration) *Authority {
		t.Helper()
		now = now.Add(after)
		if _, err := RotateAuthority(t.Context(), secrets, key, step, now); err != nil {
			t.Fatalf("%s: %v", step, err)
		}
		// As every other bridge reads it.
		a, err := LoadOrCreateAuthority(t.Context(), secrets, key)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	tooEarly := func(step RotationStep) {
		t.Helper()
		if _, err := RotateAuthority(t.Context(), secrets, key, step, now); !errors.Is(err, ErrRotationBlocked) {
			t.Errorf("%s: %v", step, err)
		}
	}

	tooEarly(StepReplace)
	prepared := step(StepPrepare, 0)
	if again := step(StepPrepare, time.Second); !again.Equal(prepared) || again.Pin() != first.Pin() ||
		again.NextPin() == "" {
		t.Error("prepare is not idempotent, or it changed the active CA")
	}
	tooEarly(StepReplace)
	tooEarly(StepFinish) // else an operator takes the pin to come away from agents, and the next step locks them out
	replaced := step(StepReplace, time.Minute)
	if replaced.Pin() != prepared.NextPin() || replaced.NextPin() != "" ||
		strings.Join(replaced.PreviousPins(), "") != first.Pin() {
		t.Errorf("active %s, next %q, previous %s", replaced.Pin(), replaced.NextPin(), replaced.PreviousPins())
	}
	// Agents that know both pins see either, and their certificates count at each bridge.
	for _, a := range []*Authority{prepared, replaced} {
		shown, err := a.ServerCertificate([]string{"bridge"})()
		if err != nil {
			t.Fatal(err)
		}
		var chain []*x509.Certificate
		for _, der := range shown.Certificate {
			c, err := x509.ParseCertificate(der)
			if err != nil {
				t.Fatal(err)
			}
			chain = append(chain, c)
		}
		if err := proof.VerifyPinned(chain, first.Pin()+","+prepared.NextPin(), "bridge", time.Now()); err != nil {
			t.Error(err)
		}
		for _, c := range []*x509.Certificate{agent, agentOf(t, replaced, now)} {
			if id, err := a.verifyClient(c, agentURIHost, now); err != nil || id != "token" {
				t.Errorf("the certificate is that of %q, %v", id, err)
			}
		}
	}
	// A release that knows of no others reads the one in use.
	text, err := key.Decrypt(authoritySecretName, secrets[authoritySecretName])
	if err != nil {
		t.Fatal(err)
	}
	if pair, err := tls.X509KeyPair(text, text); err != nil || proof.Pin(pair.Leaf) != replaced.Pin() {
		t.Errorf("an older bridge reads %v, %v", pair.Leaf, err)
	}
	if bytes.Count(text, []byte("PRIVATE KEY")) != 2 { // a begin and an end
		t.Error("the key of the previous CA is still stored")
	}
	now = now.Add(time.Hour)
	tooEarly(StepFinish)
	finished := step(StepFinish, agentCertificateTTL)
	if a, err := ReadAuthority(t.Context(), drawer{}, key); a != nil || err != nil {
		t.Errorf("ReadAuthority created a CA for a missing row: %v", err)
	}
	if _, err := finished.verifyClient(agent, agentURIHost, now); !errors.Is(err, errForeignIssuer) ||
		len(finished.PreviousPins()) > 0 {
		t.Errorf("the previous CA is still trusted: %v", err)
	}
}

func agentOf(t *testing.T, a *Authority, now time.Time) *x509.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := a.issueAgent("token", &key.PublicKey, now)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return c
}
