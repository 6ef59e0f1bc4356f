package identity

import (
	"crypto/x509"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/proto/certfile"
)

// ExternalCAs verifies client certificates that the built-in CA did not issue. It trusts the CAs in a file, except for
// certificates on a revocation list.
type ExternalCAs struct {
	CAs *certfile.Pool
	// Revocations holds the certificate revocation lists. It is nil if none are configured.
	Revocations *certfile.Revocations
}

// verify returns an error if chain is not trusted at the given time.
func (g *ExternalCAs) verify(chain []*x509.Certificate, now time.Time) error {
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	chains, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         g.CAs.Get(),
		Intermediates: intermediates,
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	if err != nil || g.Revocations == nil {
		return err
	}
	// Accept the certificate if at least one of its chains contains no revoked certificate.
	for _, path := range chains {
		if err = g.checkRevocation(path); err == nil {
			return nil
		}
	}
	return err
}

func (g *ExternalCAs) checkRevocation(path []*x509.Certificate) error {
	for _, c := range path {
		if since, revoked := g.Revocations.Since(c); revoked {
			return fmt.Errorf("serial number %s was revoked by its CA (%s) at %s", c.SerialNumber.Text(16),
				FormatDN(c.RawIssuer), formatTime(since))
		}
	}
	return nil
}

// newRevalidator returns a function that verifies chain again, and fails if the chain is no longer trusted. The
// function is cheap, because it verifies only after the CA or CRL file has changed. It ignores expiry, which
// Identity.Until covers.
func (g *ExternalCAs) newRevalidator(chain []*x509.Certificate, verifiedAt time.Time,
	hints certificateHints) func() error {
	type state struct {
		cas   *x509.CertPool
		lists any
	}
	currentState := func() state {
		s := state{cas: g.CAs.Get()}
		if g.Revocations != nil {
			s.lists = g.Revocations.Version()
		}
		return s
	}
	lastState, err := currentState(), error(nil)
	return func() error {
		if n := currentState(); n != lastState {
			lastState, err = n, g.verify(chain, verifiedAt)
			if err != nil {
				err = authErrorf("the client certificate %s", explainCertificateError(chain[0], err, verifiedAt, hints))
			}
		}
		return err
	}
}

// Problems describes problems with the CA and CRL files. casKey and crlKey are the names of their settings.
func (g *ExternalCAs) Problems(casKey, crlKey string) (list []string) {
	if err := g.CAs.Problem(); err != nil {
		list = append(list, fmt.Sprintf("cannot reload %s, so the previous contents are still in use: %v", casKey, err))
	}
	if g.Revocations == nil {
		return list
	}
	if err := g.Revocations.Problem(); err != nil {
		list = append(list, fmt.Sprintf("cannot reload %s, so the previous contents are still in use: %v", crlKey, err))
	}
	if next := g.Revocations.NextUpdate(); !next.IsZero() && time.Now().After(next) {
		list = append(list, fmt.Sprintf(
			"%s was due for an update at %s; certificates revoked since then are still trusted", crlKey,
			formatTime(next)))
	}
	return list
}
