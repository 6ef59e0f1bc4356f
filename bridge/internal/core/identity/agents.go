package identity

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
)

// AgentAuthConfig lists the ways in which agents may authenticate. A nil field disables that method.
type AgentAuthConfig struct {
	Tokens *TokenManager
	// Authority returns the built-in CA, or nil until the CA is loaded.
	Authority func() *Authority
	// ExternalCAs verifies certificates that the built-in CA did not issue. CertificateRules maps those certificates to
	// accounts.
	ExternalCAs      *ExternalCAs
	CertificateRules []CertificateRule
	// ServiceAccounts verifies Kubernetes service account tokens.
	ServiceAccounts *OIDCAuthenticator
	Log             *slog.Logger
}

// AgentAuthenticator authenticates agents by their credentials.
type AgentAuthenticator struct {
	cfg AgentAuthConfig
	// rules starts with the rules in cfg.
	rules atomic.Pointer[agentRules]
}

// NewAgentAuthenticator returns an AgentAuthenticator for cfg.
func NewAgentAuthenticator(cfg AgentAuthConfig) *AgentAuthenticator {
	if cfg.Authority == nil {
		cfg.Authority = func() *Authority { return nil }
	}
	a := &AgentAuthenticator{cfg: cfg}
	a.rules.Store(&agentRules{externalCAs: cfg.ExternalCAs, certificates: cfg.CertificateRules,
		serviceAccounts: cmp.Or(cfg.ServiceAccounts, &OIDCAuthenticator{})})
	return a
}

// TokenRevision returns a number that changes when any Identity.Invalidated is closed, and when Identity.CheckKey must
// be called again.
func (a *AgentAuthenticator) TokenRevision() uint64 {
	if a.cfg.Tokens == nil {
		return 0
	}
	return a.cfg.Tokens.revision.Load()
}

// AgentCredentials are the credentials that an agent presents.
type AgentCredentials struct {
	// Token is an enrollment token or a Kubernetes service account token.
	Token string
	// Certificates is a chain, leaf first. The agent has proven that it holds the leaf's private key.
	Certificates []*x509.Certificate
}

// Identify authenticates an agent. It returns ErrUnauthenticated, usually with a reason, for invalid credentials, and
// ErrUnavailable if they cannot be verified right now.
func (a *AgentAuthenticator) Identify(ctx context.Context, creds AgentCredentials) (Identity, error) {
	switch {
	case LooksLikeJWT(creds.Token):
		return a.identifyServiceAccount(ctx, creds.Token)
	case creds.Token != "":
		return a.cfg.Tokens.Authenticate(ctx, creds.Token)
	case len(creds.Certificates) > 0:
		return a.identifyByCertificate(ctx, creds.Certificates, time.Now())
	}
	return Identity{}, ErrUnauthenticated
}

// LooksLikeJWT reports whether token has the form of a signed JSON Web Token.
func LooksLikeJWT(token string) bool {
	return strings.HasPrefix(token, "ey") && strings.Count(token, ".") == 2
}

// identifyByCertificate authenticates a certificate from the built-in CA, or one from an external CA that matches a
// rule.
func (a *AgentAuthenticator) identifyByCertificate(ctx context.Context, chain []*x509.Certificate,
	now time.Time) (Identity, error) {
	leaf := chain[0]
	if authority := a.cfg.Authority(); authority != nil {
		tokenID, err := authority.verifyClientCertificate(leaf, agentURIHost, now)
		if err == nil {
			key := keyOfCertificate(leaf, tokenID)
			id, err := a.cfg.Tokens.AgentIdentity(ctx, tokenID)
			if err == nil {
				id.CheckKey, err = a.cfg.Tokens.admitKey(ctx, key)
			}
			id.keyHash = hex.EncodeToString(key.Hash)
			id.Name = "certificate of token " + tokenID
			return id, err
		}
		if !errors.Is(err, errNotIssuedByBuiltinCA) {
			return Identity{}, authErrorf("the client certificate %s", explainCertificateError(leaf, err, now,
				agentCertificateHints))
		}
	}
	return a.identifyExternalCertificate(chain, now)
}

// identifyCertificate authenticates a certificate from an external CA.
func (r *agentRules) identifyCertificate(chain []*x509.Certificate, now time.Time) (Identity, error) {
	leaf := chain[0]
	if r.externalCAs == nil {
		return Identity{}, authErrorf(
			"the client certificate %s was issued by an untrusted CA (%s); "+
				"set agents.tls.clientCaFile and agents.certificates to trust that CA, or enroll the agent with a token",
			FormatDN(leaf.RawSubject), FormatDN(leaf.RawIssuer))
	}
	if err := r.externalCAs.verify(chain, now); err != nil {
		return Identity{}, authErrorf("the client certificate %s", explainCertificateError(leaf, err, now,
			agentCertificateHints))
	}
	patterns := accountPatternsFor(r.certificates, leaf)
	if len(patterns) == 0 {
		return Identity{}, authErrorf(
			"no rule in agents.certificates matches the client certificate %s, issued by %s; "+
				"add a rule, or give the agent another certificate (clouddriver.tls.clientCertFile)", FormatDN(leaf.RawSubject), FormatDN(leaf.RawIssuer))
	}
	return Identity{
		Name:           "certificate " + truncate.Bytes(FormatDN(leaf.RawSubject), 200),
		Qualifiers:     certificateQualifiers(leaf),
		Patterns:       patterns,
		RulesConfigKey: "agents.certificates",
		ExpiresAt:      leaf.NotAfter,
		Revalidate:     r.externalCAs.newRevalidator(chain, now, agentCertificateHints),
	}, nil
}

// certificateQualifiers returns the values that distinguish a client from other clients with the same certificate
// subject. The values must stay the same when the certificate is renewed.
//
// If the certificate has a URI, such as a SPIFFE ID, the issuer and DNS names are omitted. The URI already identifies
// the workload. The workload's CA may change daily, and its DNS names may change with each pod.
func certificateQualifiers(c *x509.Certificate) []string {
	names := []string{FormatDN(c.RawSubject)}
	for _, u := range c.URIs {
		names = append(names, u.String())
	}
	if len(c.URIs) == 0 {
		names = append(append(names, FormatDN(c.RawIssuer)), c.DNSNames...)
	}
	return names
}

// certificateHints holds the parts of a certificate error message that differ between agents and plugins. caSetting
// names the setting that lists the trusted CAs. replaceAdvice explains how to replace a rejected certificate.
type certificateHints struct{ caSetting, replaceAdvice string }

var (
	agentCertificateHints = certificateHints{caSetting: "agents.tls.clientCaFile",
		replaceAdvice: "give the agent another certificate (clouddriver.tls.clientCertFile)"}
	pluginCertificateHints = certificateHints{caSetting: "plugin.tls.clientCaFile",
		replaceAdvice: `give the plugin another certificate (create one with "fairlead plugin certificate" and set certificateFile)`}
)

// explainCertificateError describes why a certificate was rejected and how to fix it.
func explainCertificateError(c *x509.Certificate, err error, now time.Time, hints certificateHints) string {
	var invalid x509.CertificateInvalidError
	var unknown x509.UnknownAuthorityError
	name := FormatDN(c.RawSubject)
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && now.Before(c.NotBefore):
		return fmt.Sprintf("%s is not valid until %s (bridge time: %s); synchronize the clocks with NTP", name,
			formatTime(c.NotBefore), formatTime(now))
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Sprintf("%s expired at %s (bridge time: %s); %s, or synchronize the clocks with NTP", name, formatTime(c.NotAfter), formatTime(now), hints.replaceAdvice)
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return fmt.Sprintf("%s is not valid for client authentication (no clientAuth extended key usage); %s", name, hints.replaceAdvice)
	case errors.As(err, &unknown):
		return fmt.Sprintf("%s was issued by an untrusted CA (%s); add the CA to %s, or %s", name,
			FormatDN(c.RawIssuer), hints.caSetting, hints.replaceAdvice)
	}
	return fmt.Sprintf("%s: %v; %s", name, err, hints.replaceAdvice)
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
