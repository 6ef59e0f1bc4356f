package session

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/fairlead/fairlead/proto/proof"
)

// TLSTrust configures how an agent verifies its bridge.
type TLSTrust struct {
	// CAPin is "sha256:" followed by the hex SHA-256 of the CA's SubjectPublicKeyInfo, or a list of such pins (see
	// proof.Pins). If CAPin is set, only chains that end in a pinned key are trusted, regardless of the system trust
	// store.
	CAPin string
	// ReloadedCAPin returns the value that replaces CAPin after a configuration reload, or "" if there is none. It may
	// be nil.
	ReloadedCAPin func() string
	// CAFile holds PEM certificates that replace the system trust store. It is ignored if CAPin is set, unless
	// ProxyTerminatesTLS is also set.
	CAFile string
	// ServerName overrides the name that the certificate must have. The default is the host of the address.
	ServerName string
	// ProxyTerminatesTLS indicates that a proxy terminates TLS. The proxy's certificate is verified against CAFile or
	// the system CAs, and the bridge is verified against CAPin inside the stream.
	ProxyTerminatesTLS bool
	// Now returns the current time. The default is time.Now.
	Now func() time.Time
}

func (t TLSTrust) now() time.Time {
	if t.Now == nil {
		return time.Now()
	}
	return t.Now()
}

// pin returns the pins with which the next connection verifies the bridge.
func (t TLSTrust) pin() string {
	if t.ReloadedCAPin == nil {
		return t.CAPin
	}
	return cmp.Or(t.ReloadedCAPin(), t.CAPin)
}

// ErrPinMismatch is returned when a bridge's CA does not match the pin.
var ErrPinMismatch = proof.ErrPin

// TLSConfig returns the TLS client configuration for the bridge at address (host:port). certificate returns the client
// certificate, and may be nil.
func (t TLSTrust) TLSConfig(address string, certificate func() *tls.Certificate) (*tls.Config, error) {
	name := t.ServerName
	if name == "" {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, fmt.Errorf("clouddriver.grpc: invalid value %q: must be host:port (%w)", address, err)
		}
		name = host
	}
	verify, err := t.verifier(name)
	if err != nil {
		return nil, err
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: name, NextProtos: []string{"h2"},
		// Replace the default verification with VerifyConnection, which verifies the whole chain. The default cannot
		// verify a pinned CA, of which only the hash is known, and its errors do not explain the fix.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return errors.New("the bridge presented no certificate")
			}
			now := t.now()
			return explainClockSkew(verify(state.PeerCertificates, now), state.PeerCertificates[0], now)
		},
	}
	if certificate != nil {
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if c := certificate(); c != nil {
				return c, nil
			}
			return &tls.Certificate{}, nil
		}
	}
	return cfg, nil
}

// verifier returns the function that verifies a certificate chain.
func (t TLSTrust) verifier(name string) (func(chain []*x509.Certificate, now time.Time) error, error) {
	if t.CAPin != "" {
		if err := validatePin(t.CAPin); err != nil {
			return nil, err
		}
		if !t.ProxyTerminatesTLS {
			return func(chain []*x509.Certificate, now time.Time) error {
				return proof.VerifyPinned(chain, t.pin(), name, now)
			}, nil
		}
	} else if t.ProxyTerminatesTLS {
		return nil, errors.New(
			"clouddriver.tls.proxied requires clouddriver.tls.pin to verify the bridge behind the proxy; use the CA pin from `fairlead status`")
	}
	var roots *x509.CertPool // A nil pool selects the system CAs.
	if t.CAFile != "" {
		pem, err := os.ReadFile(t.CAFile)
		if err != nil {
			return nil, fmt.Errorf("clouddriver.tls.cacertFile: %w", err)
		}
		roots = x509.NewCertPool()
		if !roots.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("clouddriver.tls.cacertFile %s contains no PEM certificate", t.CAFile)
		}
	}
	return func(chain []*x509.Certificate, now time.Time) error {
		intermediates := x509.NewCertPool()
		for _, c := range chain[1:] {
			intermediates.AddCert(c)
		}
		_, err := chain[0].Verify(x509.VerifyOptions{
			Roots:         roots,
			Intermediates: intermediates,
			DNSName:       name,
			CurrentTime:   now,
		})
		return err
	}, nil
}

func validatePin(text string) error {
	pins := proof.Pins(text)
	for _, pin := range pins {
		digest, ok := strings.CutPrefix(pin, "sha256:")
		if raw, err := hex.DecodeString(digest); !ok || err != nil || len(raw) != sha256.Size {
			return fmt.Errorf("clouddriver.tls.pin: invalid value %q: must be sha256: followed by 64 hexadecimal digits; use the CA pin from `fairlead status`",
				pin)
		}
	}
	if len(pins) == 0 {
		return errors.New("clouddriver.tls.pin contains no pin; use the CA pin from `fairlead status` (sha256: followed by 64 hexadecimal digits)")
	}
	return nil
}

// explainClockSkew adds the minimum clock skew to err if the certificate has expired or is not yet valid.
func explainClockSkew(err error, leaf *x509.Certificate, now time.Time) error {
	var invalid x509.CertificateInvalidError
	if !errors.As(err, &invalid) || invalid.Reason != x509.Expired {
		return err
	}
	clock := now.UTC().Format(time.RFC3339)
	if now.Before(leaf.NotBefore) {
		return fmt.Errorf("the local time is %s, but the bridge certificate is not valid until %s. "+
			"The local clock is at least %s behind the bridge's; synchronize both clocks with NTP",
			clock, leaf.NotBefore.UTC().Format(time.RFC3339), leaf.NotBefore.Sub(now).Round(time.Second))
	}
	if now.After(leaf.NotAfter) {
		return fmt.Errorf("the bridge certificate expired at %s, and the local time is %s (%s later); "+
			"renew the certificate, or synchronize the clock with NTP if the local time is wrong",
			leaf.NotAfter.UTC().Format(time.RFC3339), clock, now.Sub(leaf.NotAfter).Round(time.Second))
	}
	return err // The leaf is valid, so a CA certificate must be outside its validity period.
}
