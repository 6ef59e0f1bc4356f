package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
)

// PluginLife is how long a plugin's certificate is good for if nothing else is asked; pluginLifeMost is the most.
const (
	PluginLife     = 365 * 24 * time.Hour
	pluginLifeMost = 5 * PluginLife
)

// Plugins knows Clouddriver's plugins where they call over a network.
type Plugins struct {
	Tokens *Tokens
	// Authority returns the bridges' CA; nil while it is not known.
	Authority func() *Authority
	// Given are certificates that the bridges did not give, Names patterns of the DNS names and URIs of which such a
	// one must have one. Nil: none is taken.
	Given *Given
	Names []string
}

// PluginTLS is the TLS configuration of the endpoint for plugins. As with agents, a certificate is taken as it is, and
// Identify says in words what is wrong with it.
func PluginTLS(certificate func() (*tls.Certificate, error)) *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificate() },
		ClientAuth:     tls.RequestClientCert,
	}
}

// Identify returns whose plugin a connection is by the certificates that it showed and whose first key it has proven.
func (p *Plugins) Identify(ctx context.Context, chain []*x509.Certificate) (Identity, error) {
	if len(chain) == 0 {
		return Identity{}, refused(
			"the plugin presented no client certificate; " +
				`create one with "fairlead plugin certificate" and set the plugin's certificateFile, keyFile and caFile`)
	}
	leaf, now := chain[0], time.Now()
	authority := p.Authority()
	if authority != nil {
		tokenID, err := authority.holder(leaf, pluginHost, now)
		if err == nil {
			id, err := p.Tokens.behind(ctx, tokenID, rolePlugin,
				`the plugin certificate %s is no longer registered; create a new one with "fairlead plugin certificate"`)
			if errors.Is(err, ErrUnauthenticated) {
				err = refused(`the plugin certificate %s was revoked or has expired; create a new one with "fairlead plugin certificate"`, tokenID)
			}
			id.Name, id.Until = "plugin certificate "+tokenID, leaf.NotAfter
			return id, err
		}
		if !errors.Is(err, errNotOurs) {
			return Identity{}, refused("the client certificate %s", unfit(leaf, err, now, ofPlugins))
		}
	}
	if p.Given == nil {
		if authority == nil {
			return Identity{}, fmt.Errorf("%w: the bridge is waiting for the database", ErrUnavailable)
		}
		return Identity{}, refused(
			"the client certificate %s was issued by an untrusted CA (%s); "+
				`set plugin.tls.clientCaFile and plugin.tls.clientNames to trust that CA, or create a certificate with "fairlead plugin certificate"`,
			Subject(leaf.RawSubject), Subject(leaf.RawIssuer))
	}
	if err := p.Given.verify(chain, now); err != nil {
		return Identity{}, refused("the client certificate %s", unfit(leaf, err, now, ofPlugins))
	}
	names := append([]string(nil), leaf.DNSNames...)
	for _, u := range leaf.URIs {
		names = append(names, u.String())
	}
	if !fits(p.Names, names) {
		return Identity{}, refused(
			"no name in the client certificate %s (%q) matches plugin.tls.clientNames; "+
				"add a name to that setting, or give the plugin another certificate (certificateFile)", Subject(leaf.RawSubject), names)
	}
	return Identity{
		Name:    "certificate " + truncate.Bytes(Subject(leaf.RawSubject), 200),
		Until:   leaf.NotAfter,
		Recheck: p.Given.watch(chain, now, ofPlugins),
	}, nil
}

// Issued is a plugin's new certificate.
type Issued struct {
	// ID is by what it is listed among the tokens, and revoked.
	ID string
	// Certificate is in DER.
	Certificate []byte
}

// Issue makes a certificate for the key of a request (PKCS #10, DER). life 0: PluginLife.
func (p *Plugins) Issue(ctx context.Context, csr []byte, life time.Duration, description string) (Issued, error) {
	if life == 0 {
		life = PluginLife
	}
	invalid := func(format string, arguments ...any) error {
		return &Refusal{Reason: fmt.Sprintf(format, arguments...), Invalid: true}
	}
	request, err := parseRequest(csr)
	switch {
	case err != nil:
		return Issued{}, invalid("%v", err)
	case life < time.Hour || life > pluginLifeMost:
		return Issued{}, invalid("ttl: invalid value %s: must be between 1h and %s", life, pluginLifeMost)
	case len(description) > maximumDescription:
		return Issued{}, invalid("description: too long (%d bytes, maximum %d)", len(description),
			maximumDescription)
	}
	authority := p.Authority()
	if authority == nil {
		return Issued{}, fmt.Errorf("%w: the bridge is still starting", ErrUnavailable)
	}
	id, _, err := p.Tokens.put(ctx, NewToken{Role: rolePlugin, TTL: life, Description: description})
	if err != nil {
		return Issued{}, err
	}
	der, err := authority.issueClient(pluginHost, id, request.PublicKey, life, time.Now())
	if err != nil {
		return Issued{}, fmt.Errorf("cannot issue plugin certificate: %w", err)
	}
	return Issued{ID: id, Certificate: der}, nil
}
