package session

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
)

// issueCertificate responds to an enrollment request with a certificate from a fake CA.
func issueCertificate(request *agentv1.EnrolRequest) (*agentv1.EnrolResponse, error) {
	csr, err := x509.ParseCertificateRequest(request.GetCsr())
	if err != nil {
		return nil, err
	}
	_, ca, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, csr.PublicKey, ca)
	const dayMs = 24 * 60 * 60 * 1000
	return &agentv1.EnrolResponse{Certificates: [][]byte{der}, LifetimeMs: dayMs, RenewAfterMs: dayMs}, err
}

// newEnrolledCredential returns a credential with a certificate for token from a fake CA. store may be nil.
func newEnrolledCredential(t *testing.T, store identity.Store, token string, now time.Time) *identity.Credential {
	t.Helper()
	credential := identity.NewCredential(store, "agent")
	request, _, err := credential.CreateCSR(t.Context())
	must.NoError(t, err)
	response, err := issueCertificate(&agentv1.EnrolRequest{Csr: request})
	must.NoError(t, err)
	chain := response.GetCertificates()
	must.NoError(t, credential.SetCertificate(t.Context(), now, token, chain, 24*time.Hour, 16*time.Hour))
	return credential
}

func TestIdentityProblems_ReportsOverdueRenewal(t *testing.T) {
	now := time.Now()
	s := &Session{cfg: Config{Credential: newEnrolledCredential(t, nil, "t", now)}}
	s.identityMonitor.renewalError.Store(new("the cause"))
	for hours, want := range map[time.Duration]string{17: "", 19: "Expiring", 25: "Expired"} {
		list, got := s.identityProblems(now.Add(hours*time.Hour)), ""
		if len(list) > 0 && strings.HasSuffix(list[0].GetMessage(), "the cause") {
			got = list[0].GetReasonCode()
		}
		if got != want {
			t.Errorf("after %d hours: got %v, want %q", hours, list, want)
		}
	}
}

func TestStoredIdentityChecks_ReportsOtherKeyInStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := identity.FileStore(filepath.Join(t.TempDir(), "certificate.pem"))
		s, err := New(leaveConfig("127.0.0.1:1"), nil)
		must.NoError(t, err)
		s.cfg.Credential = newEnrolledCredential(t, store, "token", time.Now())
		must.NoError(t, os.Remove(string(store)))
		newEnrolledCredential(t, store, "token", time.Now())

		s.runStoredIdentityChecks(must.Context(t, 3*storedIdentityCheckInterval))
		list := s.identityProblems(time.Now())
		if len(list) != 1 || list[0].GetReasonCode() != string(reasoncode.Mismatch) {
			t.Errorf("got %v, want one problem with the code Mismatch", list)
		}
	})
}
