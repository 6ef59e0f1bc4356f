package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// rotationFixture is a stored CA with a clock that advances by a minute for each step.
type rotationFixture struct {
	t       *testing.T
	key     *Keyring
	secrets memorySecretStore
	now     time.Time
}

func newRotationFixture(t *testing.T) *rotationFixture {
	file := filepath.Join(t.TempDir(), "key")
	must.NoError(t, CreateKeyFile(file))
	key, err := ReadKeyring(file)
	must.NoError(t, err)
	return &rotationFixture{t, key, memorySecretStore{}, time.Now()}
}

// run performs the steps, and then loads the CA as a starting bridge does.
func (f *rotationFixture) run(steps ...RotationStep) *Authority {
	f.t.Helper()
	for _, step := range steps {
		f.now = f.now.Add(time.Minute)
		_, err := RotateAuthority(f.t.Context(), f.secrets, f.key, step, f.now, acceptAnyClients)
		must.NoError(f.t, err)
	}
	a, err := LoadOrCreateAuthority(f.t.Context(), f.secrets, f.key)
	must.NoError(f.t, err)
	return a
}

func TestRotateAuthority_RollbackKeepsAllCertificatesValid(t *testing.T) {
	f := newRotationFixture(t)
	first := f.run()
	second := f.run(StepPrepare, StepReplace)
	third := f.run(StepPrepare, StepReplace)
	for _, want := range [][2]*Authority{{second, third}, {first, second}} {
		a := f.run(StepRollback)
		if a.Pin() != want[0].Pin() || a.NextPin() != want[1].Pin() {
			t.Errorf("active %s and next %s, want %s and %s", a.Pin(), a.NextPin(), want[0].Pin(), want[1].Pin())
		}
		for i, issuer := range []*Authority{first, second, third} {
			if _, err := a.verifyClientCertificate(newAgentCertificate(t, issuer, f.now), agentURIHost,
				f.now); err != nil {
				t.Errorf("certificate of CA %d: %v", i+1, err)
			}
		}
	}
	if a := f.run(StepReplace); a.Pin() != second.Pin() || a.RollbackPin() != first.Pin() {
		t.Errorf("after another activation: active %s, rollback to %s", a.Pin(), a.RollbackPin())
	}
}

func TestRotateAuthority_FinishesARotationWithoutThePreviousKey(t *testing.T) {
	f := newRotationFixture(t)
	f.run()
	activated := f.run(StepPrepare, StepReplace)
	activated.inactiveCAs[0].key = nil // Release 0.2.0 stores a previous CA without its key.
	text, err := activated.encode()
	must.NoError(t, err)
	f.secrets[authoritySecretName], err = f.key.Encrypt(authoritySecretName, text)
	must.NoError(t, err)

	_, err = RotateAuthority(t.Context(), f.secrets, f.key, StepRollback, f.now, acceptAnyClients)
	if !errors.Is(err, ErrCARotationBlocked) || !strings.Contains(err.Error(), "is no longer stored") {
		t.Errorf("rollback: %v", err)
	}
	f.now = f.now.Add(agentCertificateTTL)
	if a := f.run(StepFinish); a.Pin() != activated.Pin() || len(a.PreviousPins()) > 0 {
		t.Errorf("active %s, previous %s", a.Pin(), a.PreviousPins())
	}
}

func TestRotateAuthority_RollbackDiscardsCAThatWasNeverActive(t *testing.T) {
	f := newRotationFixture(t)
	first := f.run()
	second := f.run(StepPrepare, StepReplace)
	a := f.run(StepPrepare, StepRollback)
	if a.Pin() != first.Pin() || a.NextPin() != second.Pin() || len(a.PreviousPins()) > 0 {
		t.Errorf("active %s, next %s, previous %s", a.Pin(), a.NextPin(), a.PreviousPins())
	}
	_, err := RotateAuthority(t.Context(), f.secrets, f.key, StepRollback, f.now, acceptAnyClients)
	if !errors.Is(err, ErrCARotationBlocked) || !strings.Contains(err.Error(), "there is no previous CA") {
		t.Errorf("second rollback: %v", err)
	}
}

func TestRotateAuthority_StoresNothingAfterFailedCheckOrRace(t *testing.T) {
	f := newRotationFixture(t)
	before := f.run()
	rotate := func(check func(*Authority) error) error {
		_, err := RotateAuthority(t.Context(), f.secrets, f.key, StepPrepare, f.now, check)
		return err
	}
	if err := rotate(func(*Authority) error { return io.EOF }); !errors.Is(err, io.EOF) || !f.run().Equal(before) {
		t.Errorf("after a failed check: got %v, or the CA has changed", err)
	}
	if err := rotate(func(*Authority) error { f.run(StepPrepare); return nil }); !errors.Is(err, ErrCARotationBlocked) {
		t.Errorf("after a concurrent step: got %v, want ErrCARotationBlocked", err)
	}
}

func TestPeerConfig_AcceptsOnlyBridgesOfTheSameCA(t *testing.T) {
	own, other := newRotationFixture(t).run(), newRotationFixture(t).run()
	bridgeOf := func(a *Authority, name string) *x509.Certificate {
		certificate, err := a.peerCertificate(name).get(time.Now())
		must.NoError(t, err)
		return certificate.Leaf
	}
	client, server := own.PeerClientConfig("self", "peer"), own.PeerServerConfig("self")
	for name, c := range map[string]struct {
		certificate          *x509.Certificate
		canServe, isOfBridge bool
	}{
		"the peer":       {bridgeOf(own, "peer"), true, true},
		"another bridge": {bridgeOf(own, "third"), false, true},
		"another CA":     {bridgeOf(other, "peer"), false, true},
		"an agent":       {newAgentCertificate(t, own, time.Now()), false, false},
	} {
		state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{c.certificate}}
		clientErr, serverErr := client.VerifyConnection(state), server.VerifyConnection(state)
		if (clientErr == nil) != c.canServe || (serverErr == nil) != c.isOfBridge {
			t.Errorf("%s: the client got %v, and the server got %v", name, clientErr, serverErr)
		}
	}
	if server.ClientAuth != tls.RequireAndVerifyClientCert || !server.ClientCAs.Equal(own.certPool()) {
		t.Error("the server does not verify the CA of its clients")
	}
}
