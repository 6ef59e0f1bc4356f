package session_test

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

// This test responds to a challenge correctly, and then in each way that a man in the middle could.
func TestProof_IsBoundToSessionAndBridge(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	_, err := w.client().Enrol(t.Context(), &agentv1.EnrolRequest{Csr: []byte("x")})
	if status.Code(err) != codes.Unauthenticated {
		t.Errorf("enrolment without a token: %v", err)
	}
	key, enrolled := w.enroll(t, w.token)
	signProof := func(c *linkv1.Challenge, nonce []byte, pin string) *linkv1.Proof {
		signature, err := proof.Sign(key, proof.ChallengeResponse(nonce, c.GetNonce(), c.GetSession(), pin))
		if err != nil {
			t.Fatal(err)
		}
		return &linkv1.Proof{Certificates: enrolled, Signature: signature}
	}
	pin := w.authority.Pin()
	nonce := proof.NewNonce()
	a, c := w.requestChallenge(t, nonce)
	chain, err := proof.ParseChain(c.GetCertificates())
	if err != nil {
		t.Fatal(err)
	}
	if err := proof.Verify(chain[0], proof.Challenge(nonce, c.GetNonce(), c.GetSession()),
		c.GetSignature()); err != nil {
		t.Errorf("the bridge does not prove itself: %v", err)
	}
	good := signProof(c, nonce, pin)
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Proof{Proof: good}})
	a.mustSend(helloFrame("i", nil, "a"))
	a.awaitFrame("welcome", func(f *linkv1.SessionDown) bool { return f.GetWelcome() != nil })

	otherKey := newKey(t)
	for name, buildFrame := range map[string]func(c *linkv1.Challenge) *linkv1.SessionUp{
		"the proof of another session": func(*linkv1.Challenge) *linkv1.SessionUp {
			return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Proof{Proof: good}}
		},
		"a proof for another CA": func(c *linkv1.Challenge) *linkv1.SessionUp {
			return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Proof{Proof: signProof(c, nonce,
				"sha256:"+strings.Repeat("0", 64))}}
		},
		"a proof by another key": func(c *linkv1.Challenge) *linkv1.SessionUp {
			signature, _ := proof.Sign(otherKey, proof.ChallengeResponse(nonce, c.GetNonce(), c.GetSession(), pin))
			return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Proof{Proof: &linkv1.Proof{Certificates: enrolled,
				Signature: signature}}}
		},
		"the challenge, sent back": func(c *linkv1.Challenge) *linkv1.SessionUp {
			return &linkv1.SessionUp{
				Frame: &linkv1.SessionUp_Proof{Proof: &linkv1.Proof{Certificates: c.GetCertificates(),
					Signature: c.GetSignature()}}}
		},
		"no certificate": func(*linkv1.Challenge) *linkv1.SessionUp {
			return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Proof{Proof: &linkv1.Proof{}}}
		},
		"a Hello in its place": func(*linkv1.Challenge) *linkv1.SessionUp { return helloFrame("i", nil, "a") },
	} {
		a, c := w.requestChallenge(t, nonce)
		a.mustSend(buildFrame(c))
		if err := a.awaitEnd(); status.Code(err) != codes.Unauthenticated && status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, badNonce := range map[string]string{"a short nonce": "00", "no hex": strings.Repeat("x", 64)} {
		a := w.openWithNonce(badNonce)
		a.listen()
		if err := a.awaitEnd(); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func (w *fixture) client() agentv1.AgentServiceClient { return agentv1.NewAgentServiceClient(w.conn) }

// openWithNonce opens a session that requests a challenge.
func (w *fixture) openWithNonce(nonce string) *fakeAgent {
	w.t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(w.t.Context()))
	w.t.Cleanup(cancel)
	ctx = metadata.NewOutgoingContext(ctx, w.metadata)
	stream, err := w.client().Session(metadata.AppendToOutgoingContext(ctx, proof.NonceMetadata, nonce))
	if err != nil {
		w.t.Fatal(err)
	}
	return &fakeAgent{t: w.t, w: w, stream: stream, disconnect: cancel, down: make(chan *linkv1.SessionDown, 1000),
		pendingAttaches: map[string]*linkv1.Attached{}, epochs: map[string]uint64{}}
}

func (w *fixture) requestChallenge(t *testing.T, nonce []byte) (*fakeAgent, *linkv1.Challenge) {
	t.Helper()
	a := w.openWithNonce(hex.EncodeToString(nonce))
	a.listen()
	return a, a.awaitFrame("the challenge", func(f *linkv1.SessionDown) bool {
		return f.GetChallenge() != nil
	}).GetChallenge()
}

// loadAuthority loads or creates the fixture's CA.
func (w *fixture) loadAuthority(s identity.SecretStore) {
	w.t.Helper()
	key, err := sharedKeyring()
	if err != nil {
		w.t.Fatal(err)
	}
	if w.authority, err = identity.LoadOrCreateAuthority(w.t.Context(), s, key); err != nil {
		w.t.Fatal(err)
	}
}

// sharedKeyring is used by all fixtures, because bridges that share a database need the same key.
var sharedKeyring = sync.OnceValues(func() (*identity.Keyring, error) {
	dir, err := os.MkdirTemp("", "fairlead-key-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	file := filepath.Join(dir, "key")
	if err := identity.CreateKeyFile(file); err != nil {
		return nil, err
	}
	return identity.ReadKeyring(file)
})

func (w *fixture) proofCertificate() (*tls.Certificate, error) {
	return w.authority.ServerCertificate([]string{"b"})()
}
