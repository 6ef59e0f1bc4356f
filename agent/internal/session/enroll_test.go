package session

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

func TestShouldSwitchToken_LetsOnlyOneKeyUseANewToken(t *testing.T) {
	for name, isNewPodFirst := range map[string]bool{"new pod first": true, "old pod first": false} {
		t.Run(name, func(t *testing.T) {
			store := identity.FileStore(filepath.Join(t.TempDir(), "certificate.pem"))
			oldPod := &Session{cfg: Config{
				Credential:      newEnrolledCredential(t, store, "first", time.Now()),
				EnrollmentToken: func() (string, error) { return "second", nil },
			}}
			must.NoError(t, os.Remove(string(store)))

			newPod := identity.NewCredential(store, "agent")
			if isNewPodFirst {
				must.NoError(t, newPod.Load(t.Context()))
			}
			switches := oldPod.shouldSwitchToken(t.Context())
			must.NoError(t, newPod.Load(t.Context()))

			// A new pod that has loaded the old key also has the certificate for the first token.
			sharesKey := !newPod.MatchesToken("second")
			if want := !isNewPodFirst; switches != want || sharesKey != want {
				t.Errorf("switches token: %t, shares key: %t; want %t for both", switches, sharesKey, want)
			}
		})
	}
}

func TestAnswerChallenge_SignsOnlyForPinnedBridge(t *testing.T) {
	pinned, later := newTestCA(t), time.Now().Add(time.Hour)
	s := &Session{cfg: Config{Trust: TLSTrust{CAPin: pinned.pin()}}}
	creds := connCredentials{certificate: new(pinned.issueLeaf(t, later, false)), nonce: proof.NewNonce()}
	challenge := func(ca *testCA, agentNonce []byte) *linkv1.Challenge {
		bridge := ca.issueLeaf(t, later, true)
		signature, err := proof.Sign(bridge.PrivateKey, proof.Challenge(agentNonce, nil, ""))
		must.NoError(t, err)
		return &linkv1.Challenge{Certificates: bridge.Certificate, Signature: signature}
	}
	b := newFakeBridge(t)
	conn, err := grpc.NewClient(b.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must.NoError(t, err)
	defer conn.Close()

	for name, c := range map[string]struct {
		challenge *linkv1.Challenge
		isTrusted bool
	}{
		"pinned CA":      {challenge(pinned, creds.nonce), true},
		"another CA":     {challenge(newTestCA(t), creds.nonce), false},
		"another nonce":  {challenge(pinned, proof.NewNonce()), false},
		"no certificate": {&linkv1.Challenge{}, false},
	} {
		stream, err := agentv1.NewAgentServiceClient(conn).Session(t.Context())
		must.NoError(t, err)
		b.nextSession().send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Challenge{Challenge: c.challenge}})
		if err := s.answerChallenge(stream, creds); (err == nil) != c.isTrusted {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestCredentials_SendTokenOnlyIfNoCertificateCanBeUsed(t *testing.T) {
	const token, nonce, refusal = "authorization", proof.NonceMetadata, "fairlead-dynamic-accounts"
	pin := newTestCA(t).pin()
	for name, c := range map[string]struct {
		cfg  Config
		want []string
	}{
		"TLS":                  {Config{}, nil},
		"proxy":                {Config{Trust: TLSTrust{CAPin: pin, ProxyTerminatesTLS: true}}, []string{nonce}},
		"plaintext with a pin": {Config{Plaintext: true, Trust: TLSTrust{CAPin: pin}}, []string{nonce}},
		"plaintext":            {Config{Plaintext: true}, []string{token}},
		"own accounts only":    {Config{OwnAccountsOnly: true}, []string{refusal}},
	} {
		s := &Session{cfg: c.cfg}
		s.cfg.Credential = newEnrolledCredential(t, nil, "token", time.Now())
		s.cfg.EnrollmentToken = func() (string, error) { return "token", nil }
		creds, err := s.credentialsForConnection(t.Context(), "")
		must.NoError(t, err)
		sent, _ := metadata.FromOutgoingContext(s.appendSessionMetadata(t.Context(), creds))
		if got := slices.Collect(maps.Keys(sent)); !slices.Equal(got, c.want) {
			t.Errorf("%s: got the metadata %q, want %q", name, got, c.want)
		}
	}
}
