package session

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/wake"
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
	const token, nonce, refusal = proof.TokenMetadata, proof.NonceMetadata, "fairlead-dynamic-accounts"
	pin := newTestCA(t).pin()
	readToken := func() (string, error) { return "token", nil }
	for name, c := range map[string]struct {
		cfg  Config
		want []string
	}{
		"TLS":                  {Config{}, nil},
		"proxy":                {Config{Trust: TLSTrust{CAPin: pin, ProxyTerminatesTLS: true}}, []string{nonce}},
		"plaintext with a pin": {Config{Plaintext: true, Trust: TLSTrust{CAPin: pin}}, []string{nonce}},
		"plaintext":            {Config{Plaintext: true}, []string{token}},
		"service account":      {Config{ServiceAccountToken: readToken}, []string{proof.TokenMetadata}},
		"plaintext with a proxy token": {Config{Plaintext: true, ProxyTokenSource: identity.StaticBearerToken{}},
			[]string{proof.TokenMetadata}},
		"own accounts only": {Config{OwnAccountsOnly: true}, []string{refusal}},
	} {
		s := &Session{cfg: c.cfg}
		s.cfg.Credential = newEnrolledCredential(t, nil, "token", time.Now())
		s.cfg.EnrollmentToken = readToken
		creds, err := s.credentialsForConnection(t.Context(), "")
		must.NoError(t, err)
		sent, _ := metadata.FromOutgoingContext(s.appendSessionMetadata(t.Context(), creds))
		if got := slices.Collect(maps.Keys(sent)); !slices.Equal(got, c.want) {
			t.Errorf("%s: got the metadata %q, want %q", name, got, c.want)
		}
	}
}

// newEnrollingSession returns a session that does not run, and enrolls with the given token.
func newEnrollingSession(t *testing.T, b *fakeBridge, credential *identity.Credential, token string) *Session {
	t.Helper()
	cfg := leaveConfig(b.address)
	cfg.Credential = credential
	cfg.EnrollmentToken = func() (string, error) { return token, nil }
	s, err := New(cfg, nil)
	must.NoError(t, err)
	return s
}

func TestEnroll_KeepsCertificateUnlessItsTokenIsRejected(t *testing.T) {
	for name, c := range map[string]struct {
		token  string
		code   codes.Code
		isKept bool
	}{
		"rejected token":     {"first", codes.Unauthenticated, false},
		"rejected new token": {"second", codes.Unauthenticated, true},
		"outage":             {"first", codes.Unavailable, true},
		"empty response":     {"first", codes.OK, true},
	} {
		b := newFakeBridge(t)
		b.enroll = func(*agentv1.EnrolRequest) (*agentv1.EnrolResponse, error) {
			return &agentv1.EnrolResponse{}, status.Error(c.code, name)
		}
		credential := newEnrolledCredential(t, nil, "first", time.Now())

		err := newEnrollingSession(t, b, credential, c.token).enroll(t.Context(), b.address)
		if kept, _ := credential.Certificate(time.Now()); err == nil || (kept != nil) != c.isKept {
			t.Errorf("%s: got %v; the certificate is kept: %t", name, err, kept != nil)
		}
	}
}

func TestEnsureCertificate_UsesValidCertificateIfRenewalFails(t *testing.T) {
	b := newFakeBridge(t)
	for age, isValid := range map[time.Duration]bool{20 * time.Hour: true, 25 * time.Hour: false} {
		s := newEnrollingSession(t, b, newEnrolledCredential(t, nil, "token", time.Now().Add(-age)), "token")
		got, err := s.ensureCertificate(t.Context(), b.address)
		if (got != nil) != isValid || (err == nil) != isValid {
			t.Errorf("at the age of %s: got %v; has a certificate: %t", age, err, got != nil)
		}
	}
}

func TestEnroll_SendsNothingWithoutTokenOrStoredKey(t *testing.T) {
	b := newFakeBridge(t)
	b.enroll = func(request *agentv1.EnrolRequest) (*agentv1.EnrolResponse, error) {
		t.Error("the agent sent an enrollment request")
		return issueCertificate(request)
	}

	s := newEnrollingSession(t, b, nil, "")
	s.cfg.EnrollmentToken = func() (string, error) { return "", errBroken }
	if err := s.enroll(t.Context(), b.address); !errors.Is(err, errBroken) {
		t.Errorf("without a token: got %v", err)
	}

	store := identity.FileStore(filepath.Join(t.TempDir(), "absent", "certificate.pem"))
	s = newEnrollingSession(t, b, identity.NewCredential(store, "agent"), "token")
	if err := s.enroll(t.Context(), b.address); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a stored key: got %v", err)
	}
}

func TestEnroll_KeepsKeyOfNewerPodIfTokenIsRejected(t *testing.T) {
	b := newFakeBridge(t)
	b.enroll = func(request *agentv1.EnrolRequest) (*agentv1.EnrolResponse, error) {
		response, err := issueCertificate(request)
		if err == nil {
			response.TokenRejection = "the token is bound to another key"
		}
		return response, err
	}
	store := identity.FileStore(filepath.Join(t.TempDir(), "certificate.pem"))
	oldPod := newEnrollingSession(t, b, newEnrolledCredential(t, store, "first", time.Now()), "second")
	must.NoError(t, os.Remove(string(store)))
	newEnrolledCredential(t, store, "second", time.Now())
	before, err := store.Load(t.Context())
	must.NoError(t, err)

	must.NoError(t, oldPod.enroll(t.Context(), b.address))
	if after, err := store.Load(t.Context()); err != nil || !bytes.Equal(before, after) {
		t.Errorf("the old pod replaced the stored key (error: %v)", err)
	}
}

func TestSession_EnrollsAgainAfterCertificateIsRejected(t *testing.T) {
	b := newFakeBridge(t)
	b.token = "another"
	enrolled := make(chan struct{}, 1)
	b.enroll = func(request *agentv1.EnrolRequest) (*agentv1.EnrolResponse, error) {
		wake.Notify(enrolled)
		return issueCertificate(request)
	}
	startAgent(t, b.address, func(cfg *Config, _ *fakeBackend) {
		cfg.Trust.CAPin = newTestCA(t).pin()
		cfg.Credential = newEnrolledCredential(t, nil, "flt_of_the_test", time.Now())
	})
	must.Receive(t, waitTimeout, "an enrollment", enrolled)
}

// A session keeps the permissions of the token with which it started.
func TestRenewLoop_ClosesConnectionAfterTokenChanges(t *testing.T) {
	b := newFakeBridge(t)
	b.enroll = issueCertificate
	for name, c := range map[string]struct {
		token  string
		isBusy bool
		want   time.Duration
	}{
		"same token":        {"first", false, time.Hour},
		"idle":              {"second", false, tokenPollInterval},
		"running operation": {"second", true, tokenChangeDrainTimeout + tokenPollInterval},
	} {
		synctest.Test(t, func(t *testing.T) {
			credential := newEnrolledCredential(t, nil, "first", time.Now())
			conn := &connection{session: newEnrollingSession(t, b, credential, c.token)}
			conn.ctx, conn.cancel = context.WithTimeout(t.Context(), time.Hour)
			defer conn.cancel()
			if c.isBusy {
				conn.session.runningOperations["op"] = &activeOperation{}
			}

			start := time.Now()
			conn.runRenewLoop(b.address)
			if got := time.Since(start); got != c.want || conn.ctx.Err() == nil {
				t.Errorf("%s: got %v after %s, want a closed connection after %s", name, conn.ctx.Err(), got, c.want)
			}
		})
	}
}

func TestWaitToReconnect_EndsEarlyOnlyForNewToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Session{cfg: Config{Credential: newEnrolledCredential(t, nil, "first", time.Now())}}
		expectWait := func(want time.Duration) {
			t.Helper()
			start := time.Now()
			s.waitToReconnect(t.Context(), time.Minute)
			if got := time.Since(start); got != want {
				t.Errorf("waited %s, want %s", got, want)
			}
		}
		expectWait(time.Minute)

		s.cfg.EnrollmentToken = func() (string, error) { return "second", nil }
		expectWait(tokenPollInterval)

		_, err := s.enrollmentToken()
		must.NoError(t, err)
		expectWait(time.Minute)
	})
}

func TestSession_DoesNotConnectWithoutProxyToken(t *testing.T) {
	b := newFakeBridge(t)
	command := filepath.Join(t.TempDir(), "absent-command")
	a := startAgent(t, b.address, func(cfg *Config, _ *fakeBackend) {
		cfg.ProxyTokenSource = &identity.TokenCommand{Path: command}
	})
	a.expectProblem("absent-command")
}

func TestEnsureCertificate_ReturnsErrorOfUnreadableStore(t *testing.T) {
	b := newFakeBridge(t)
	file := filepath.Join(t.TempDir(), "file")
	must.NoError(t, os.WriteFile(file, nil, 0o600))
	store := identity.FileStore(filepath.Join(file, "certificate.pem"))

	s := newEnrollingSession(t, b, identity.NewCredential(store, "agent"), "token")
	if _, err := s.ensureCertificate(t.Context(), b.address); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("got %v", err)
	}
}
