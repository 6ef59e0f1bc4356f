package identity

import (
	"context"
	"crypto/x509"
	"time"
)

// DisableFetchTimeout makes requests to issuers wait until their context ends.
func (s *OIDCAuthenticator) DisableFetchTimeout() {
	for _, rule := range s.rules {
		rule.client.Timeout = 0
	}
}

// RenewWithoutEnrollmentTime renews an agent's certificate as bridges of 0.4.0 and earlier do.
func (a *Authority) RenewWithoutEnrollmentTime(der []byte) ([]byte, error) {
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	c.URIs[0].RawQuery = ""
	return a.issueClientCertificate(c.URIs[0], c.PublicKey, agentCertificateTTL, time.Now())
}

// Poll runs one iteration of Run.
func (t *TokenManager) Poll(ctx context.Context) error { return t.poll(ctx) }
