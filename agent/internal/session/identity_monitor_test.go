package session

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestIdentityProblems_ReportsOverdueRenewal(t *testing.T) {
	s, now := &Session{cfg: Config{Credential: identity.NewCredential(nil, "agent")}}, time.Now()
	request, _, err := s.cfg.Credential.CreateCSR(t.Context())
	must.NoError(t, err)
	csr, err := x509.ParseCertificateRequest(request)
	must.NoError(t, err)
	_, ca, err := ed25519.GenerateKey(rand.Reader)
	must.NoError(t, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, csr.PublicKey, ca)
	must.NoError(t, err)
	must.NoError(t, s.cfg.Credential.SetCertificate(t.Context(), now, "t", [][]byte{der}, 24*time.Hour, 16*time.Hour))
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
