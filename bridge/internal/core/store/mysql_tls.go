package store

import (
	"crypto/tls"
	"crypto/x509"
)

// A MySQL DSN with caFile and sslMode=VERIFY_CA does not check the host name. Without caFile, sslMode has no effect.
const (
	sslModeParam    = "sslMode"
	sslModeVerifyCA = "VERIFY_CA"
)

// newMySQLTLSConfig returns a configuration that trusts only roots.
func newMySQLTLSConfig(host string, roots *x509.CertPool, sslMode string) *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, RootCAs: roots}
	if sslMode == sslModeVerifyCA {
		config.InsecureSkipVerify = true // VerifyConnection replaces the default verification.
		config.VerifyConnection = func(state tls.ConnectionState) error {
			return verifyCA(state.PeerCertificates, host, roots, nil)
		}
	}
	return config
}

// verifyCA verifies that a server's chain leads to roots. Anyone can obtain a certificate from a public CA, so a chain
// that also leads to publicRoots must be valid for host. If publicRoots is nil, the system's roots apply.
func verifyCA(chain []*x509.Certificate, host string, roots, publicRoots *x509.CertPool) error {
	options := x509.VerifyOptions{Roots: publicRoots, Intermediates: x509.NewCertPool()}
	for _, certificate := range chain[1:] { // The handshake has rejected an empty chain.
		options.Intermediates.AddCert(certificate)
	}
	private := options
	private.Roots = roots
	verified, err := chain[0].Verify(private)
	if err == nil {
		// The CA file can have an intermediate of a public CA, which the server need not send.
		for _, path := range verified {
			options.Intermediates.AddCert(path[len(path)-1])
		}
		if _, publicErr := chain[0].Verify(options); publicErr == nil {
			err = chain[0].VerifyHostname(host)
		}
	}
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}
