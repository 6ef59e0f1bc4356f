package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"
)

// Bridges identify each other by a URI in their certificates, "fairlead://bridge/NAME". Agent certificates never have
// such a URI, so an agent cannot be mistaken for a bridge.
const (
	uriScheme   = "fairlead"
	peerURIHost = "bridge"
)

// PeerServerConfig returns the TLS configuration of the listener for other bridges. It accepts only bridge certificates
// from the same CA.
func (a *Authority) PeerServerConfig(name string) *tls.Config {
	cert := a.peerCertificate(name)
	return &tls.Config{
		MinVersion:     tls.VersionTLS13,
		NextProtos:     []string{"h2"},
		ClientAuth:     tls.RequireAndVerifyClientCert,
		ClientCAs:      a.certPool(),
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return cert.get(time.Now()) },
		VerifyConnection: func(state tls.ConnectionState) error {
			_, err := PeerName(state)
			return err
		},
	}
}

// PeerClientConfig returns the TLS configuration for dialing another bridge. It accepts only the bridge named peer, at
// any address.
func (a *Authority) PeerClientConfig(self, peer string) *tls.Config {
	cert := a.peerCertificate(self)
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: []string{"h2"},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return cert.get(time.Now())
		},
		// Skip the standard host name check, because a bridge is identified by its name instead of its address.
		// VerifyConnection checks the certificate chain and that name.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return errors.New("the peer bridge presented no certificate")
			}
			if _, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: a.certPool(),
				KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}); err != nil {
				return err
			}
			name, err := PeerName(state)
			if err == nil && name != peer {
				err = fmt.Errorf("the certificate belongs to bridge %q, not %q", name, peer)
			}
			return err
		},
	}
}

func (a *Authority) certPool() *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range a.trustedCertificates() {
		pool.AddCert(c)
	}
	return pool
}

func (a *Authority) peerCertificate(name string) *renewingCertificate {
	return &renewingCertificate{issue: func(now time.Time) (*tls.Certificate, error) {
		return a.issueBridgeCertificate(&x509.Certificate{
			NotAfter:    now.Add(serverCertificateTTL),
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
			URIs:        []*url.URL{{Scheme: uriScheme, Host: peerURIHost, Path: "/" + name}},
		}, now)
	}}
}

// PeerName returns the name of the bridge at the other end of a connection. The certificate must already have been
// verified.
func PeerName(state tls.ConnectionState) (string, error) {
	if len(state.PeerCertificates) > 0 {
		for _, uri := range state.PeerCertificates[0].URIs {
			if name := strings.TrimPrefix(uri.Path, "/"); uri.Scheme == uriScheme && uri.Host == peerURIHost &&
				name != "" {
				return name, nil
			}
		}
	}
	return "", errors.New("the certificate does not belong to a bridge")
}
