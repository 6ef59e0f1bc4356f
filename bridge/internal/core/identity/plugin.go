package identity

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
)

// DefaultPluginTTL and maxPluginTTL are the default and maximum lifetime of a plugin certificate.
const (
	DefaultPluginTTL = 365 * 24 * time.Hour
	maxPluginTTL     = 5 * DefaultPluginTTL
)

// PluginAuthenticator authenticates Clouddriver plugins that connect over a network.
type PluginAuthenticator struct {
	Tokens *TokenManager
	// Authority returns the built-in CA, or nil until the CA is loaded.
	Authority func() *Authority
	// ExternalCAs verifies certificates that the built-in CA did not issue. If it is nil, such certificates are
	// rejected. An external certificate must also have a DNS name or URI that matches a pattern in AllowedNames.
	ExternalCAs  *ExternalCAs
	AllowedNames []string
}

// PluginTLSConfig returns the TLS configuration of the plugin listener. As with agents, the handshake does not verify
// client certificates, so that Identify can return a helpful error.
func PluginTLSConfig(certificate func() (*tls.Certificate, error)) *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificate() },
		ClientAuth:     tls.RequestClientCert,
	}
}

// Identify authenticates a plugin by its certificate chain. The plugin must have proven that it holds the leaf's
// private key.
func (p *PluginAuthenticator) Identify(ctx context.Context, chain []*x509.Certificate) (Identity, error) {
	if len(chain) == 0 {
		return Identity{}, authErrorf(
			"the plugin presented no client certificate; " +
				`create one with "fairlead plugin certificate" and set the plugin's certificateFile, keyFile and caFile`)
	}
	leaf, now := chain[0], time.Now()
	authority := p.Authority()
	if authority != nil {
		tokenID, err := authority.verifyClientCertificate(leaf, pluginURIHost, now)
		if err == nil {
			id, err := p.Tokens.identityByTokenID(ctx, tokenID, rolePlugin,
				`the plugin certificate %s is no longer registered; create a new one with "fairlead plugin certificate"`)
			if errors.Is(err, ErrUnauthenticated) {
				err = authErrorf(`the plugin certificate %s was revoked or has expired; create a new one with "fairlead plugin certificate"`, tokenID)
			}
			id.Name, id.ExpiresAt = "plugin certificate "+tokenID, leaf.NotAfter
			return id, err
		}
		if !errors.Is(err, errNotIssuedByBuiltinCA) {
			return Identity{}, authErrorf("the client certificate %s", explainCertificateError(leaf, err, now,
				pluginCertificateHints))
		}
	}
	if p.ExternalCAs == nil {
		if authority == nil {
			return Identity{}, fmt.Errorf("%w: the bridge is waiting for the database", ErrUnavailable)
		}
		return Identity{}, authErrorf(
			"the client certificate %s was issued by an untrusted CA (%s); "+
				`set plugin.tls.clientCaFile and plugin.tls.clientNames to trust that CA, or create a certificate with "fairlead plugin certificate"`,
			FormatDN(leaf.RawSubject), FormatDN(leaf.RawIssuer))
	}
	if err := p.ExternalCAs.verify(chain, now); err != nil {
		return Identity{}, authErrorf("the client certificate %s", explainCertificateError(leaf, err, now,
			pluginCertificateHints))
	}
	names := append([]string(nil), leaf.DNSNames...)
	for _, u := range leaf.URIs {
		names = append(names, u.String())
	}
	if !matchesAnyPattern(p.AllowedNames, names) {
		return Identity{}, authErrorf(
			"no name in the client certificate %s (%q) matches plugin.tls.clientNames; "+
				"add a name to that setting, or give the plugin another certificate (certificateFile)", FormatDN(leaf.RawSubject), names)
	}
	return Identity{
		Name:       "certificate " + truncate.Bytes(FormatDN(leaf.RawSubject), 200),
		ExpiresAt:  leaf.NotAfter,
		Revalidate: p.ExternalCAs.newRevalidator(chain, now, pluginCertificateHints),
	}, nil
}

// PluginCertificate is a newly issued plugin certificate.
type PluginCertificate struct {
	// ID is the token ID under which the certificate is listed and revoked.
	ID string
	// Certificate is DER-encoded.
	Certificate []byte
}

// IssueCertificate issues a plugin certificate for the key in a DER-encoded PKCS #10 request. A zero ttl means
// DefaultPluginTTL.
func (p *PluginAuthenticator) IssueCertificate(ctx context.Context, csr []byte, ttl time.Duration,
	description string) (PluginCertificate, error) {
	ttl = cmp.Or(ttl, DefaultPluginTTL)
	invalid := func(format string, arguments ...any) error {
		return &AuthError{Reason: fmt.Sprintf(format, arguments...), MalformedRequest: true}
	}
	request, err := parseCSR(csr)
	switch {
	case err != nil:
		return PluginCertificate{}, invalid("%v", err)
	case ttl < time.Hour || ttl > maxPluginTTL:
		return PluginCertificate{}, invalid("ttl: invalid value %s: must be between 1h and %s", ttl, maxPluginTTL)
	case len(description) > maxDescriptionBytes:
		return PluginCertificate{}, invalid("description: too long (%d bytes, maximum %d)", len(description),
			maxDescriptionBytes)
	}
	authority := p.Authority()
	if authority == nil {
		return PluginCertificate{}, fmt.Errorf("%w: the bridge is still starting", ErrUnavailable)
	}
	id, _, err := p.Tokens.generateAndStore(ctx, TokenSpec{Role: rolePlugin, TTL: ttl, Description: description})
	if err != nil {
		return PluginCertificate{}, err
	}
	der, err := authority.issueClientCertificate(clientURI(pluginURIHost, id), request.PublicKey, ttl, time.Now())
	if err != nil {
		return PluginCertificate{}, fmt.Errorf("cannot issue plugin certificate: %w", err)
	}
	return PluginCertificate{ID: id, Certificate: der}, nil
}
