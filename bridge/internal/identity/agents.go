package identity

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
)

// AgentsConfig is what agents may prove themselves by. What is nil is not in use.
type AgentAuthConfig struct {
	Tokens *TokenManager
	// Authority returns the bridges' CA; nil while it is not known.
	Authority func() *Authority
	// Given are certificates that the bridges did not give; Certificates says whose they are.
	ExternalCAs  *ExternalCAs
	Certificates []CertificateRule
	// ServiceAccounts are the rules for Kubernetes service-account tokens.
	ServiceAccounts *OIDCAuthenticator
	Log             *slog.Logger
}

// Agents knows agents by what they show.
type AgentAuthenticator struct{ cfg AgentAuthConfig }

// NewAgents makes an Agents.
func NewAgentAuthenticator(cfg AgentAuthConfig) *AgentAuthenticator {
	if cfg.Authority == nil {
		cfg.Authority = func() *Authority { return nil }
	}
	return &AgentAuthenticator{cfg: cfg}
}

// Shown is what an agent shows of itself.
type AgentCredentials struct {
	// Token is an enrolment token or a Kubernetes service-account token.
	Token string
	// Certificates is a chain whose first key the agent has proven to have.
	Certificates []*x509.Certificate
}

// Identify returns who an agent is; ErrUnauthenticated, most often with the reason, or ErrUnavailable if nobody can
// say.
func (a *AgentAuthenticator) Identify(ctx context.Context, s AgentCredentials) (Identity, error) {
	switch {
	case LooksLikeJWT(s.Token):
		if a.cfg.ServiceAccounts == nil {
			return Identity{}, authErrorf(
				"the agent presented a Kubernetes service account token, but this bridge has no rules for service account tokens; " +
					"set agents.serviceAccounts, or give the agent an enrollment token")
		}
		return a.cfg.ServiceAccounts.Identify(ctx, s.Token)
	case s.Token != "":
		return a.cfg.Tokens.Authenticate(ctx, s.Token)
	case len(s.Certificates) > 0:
		return a.identifyByCertificate(ctx, s.Certificates, time.Now())
	}
	return Identity{}, ErrUnauthenticated
}

// LooksLikeJWT tells whether a token is a signed JSON Web Token by its form.
func LooksLikeJWT(token string) bool {
	return strings.HasPrefix(token, "ey") && strings.Count(token, ".") == 2
}

// certificate identifies by a certificate of the bridges' own CA, or by the rules for others.
func (a *AgentAuthenticator) identifyByCertificate(ctx context.Context, chain []*x509.Certificate,
	now time.Time) (Identity, error) {
	leaf := chain[0]
	if authority := a.cfg.Authority(); authority != nil {
		tokenID, err := authority.verifyClient(leaf, agentURIHost, now)
		if err == nil {
			id, err := a.cfg.Tokens.AgentIdentity(ctx, tokenID)
			id.Name = "certificate of token " + tokenID
			return id, err
		}
		if !errors.Is(err, errForeignIssuer) {
			return Identity{}, authErrorf("the client certificate %s", explainCertificateError(leaf, err, now,
				agentHints))
		}
	}
	if a.cfg.ExternalCAs == nil {
		return Identity{}, authErrorf(
			"the client certificate %s was issued by an untrusted CA (%s); "+
				"set agents.tls.clientCaFile and agents.certificates to trust that CA, or enroll the agent with a token",
			FormatDN(leaf.RawSubject), FormatDN(leaf.RawIssuer))
	}
	if err := a.cfg.ExternalCAs.verify(chain, now); err != nil {
		return Identity{}, authErrorf("the client certificate %s", explainCertificateError(leaf, err, now, agentHints))
	}
	patterns := accountPatternsFor(a.cfg.Certificates, leaf)
	if len(patterns) == 0 {
		return Identity{}, authErrorf(
			"no rule in agents.certificates matches the client certificate %s, issued by %s; "+
				"add a rule, or give the agent another certificate (clouddriver.tls.clientCertFile)", FormatDN(leaf.RawSubject), FormatDN(leaf.RawIssuer))
	}
	return Identity{
		Name:         "certificate " + truncate.Bytes(FormatDN(leaf.RawSubject), 200),
		Qualifiers:   certificateQualifiers(leaf),
		Patterns:     patterns,
		RulesSetting: "agents.certificates",
		Until:        leaf.NotAfter,
		Recheck:      a.cfg.ExternalCAs.newRecheck(chain, now, agentHints),
	}, nil
}

// apart is what tells the holder of a certificate from those of others with its subject, and what the next one of the
// same holder has too. A URI (SPIFFE) names a workload wherever it runs, while its CAs change by the day, and its DNS
// names with each pod.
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

// owner is whose certificates are judged: which key of the configuration names their CAs, and what to do with one that
// is not taken.
type certificateHints struct{ caSetting, replaceAdvice string }

var (
	agentHints = certificateHints{caSetting: "agents.tls.clientCaFile",
		replaceAdvice: "give the agent another certificate (clouddriver.tls.clientCertFile)"}
	pluginHints = certificateHints{caSetting: "plugin.tls.clientCaFile",
		replaceAdvice: `give the plugin another certificate (create one with "fairlead plugin certificate" and set certificateFile)`}
)

// unfit words why a certificate is not taken.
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
