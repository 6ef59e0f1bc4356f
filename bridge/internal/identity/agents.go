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
type AgentsConfig struct {
	Tokens *Tokens
	// Authority returns the bridges' CA; nil while it is not known.
	Authority func() *Authority
	// Given are certificates that the bridges did not give; Certificates says whose they are.
	Given        *Given
	Certificates []CertificateRule
	// ServiceAccounts are the rules for Kubernetes service-account tokens.
	ServiceAccounts *Issuers
	Log             *slog.Logger
}

// Agents knows agents by what they show.
type Agents struct{ c AgentsConfig }

// NewAgents makes an Agents.
func NewAgents(c AgentsConfig) *Agents {
	if c.Authority == nil {
		c.Authority = func() *Authority { return nil }
	}
	return &Agents{c: c}
}

// Shown is what an agent shows of itself.
type Shown struct {
	// Token is an enrolment token or a Kubernetes service-account token.
	Token string
	// Certificates is a chain whose first key the agent has proven to have.
	Certificates []*x509.Certificate
}

// Identify returns who an agent is; ErrUnauthenticated, most often with the reason, or ErrUnavailable if nobody can
// say.
func (a *Agents) Identify(ctx context.Context, s Shown) (Identity, error) {
	switch {
	case LooksLikeJWT(s.Token):
		if a.c.ServiceAccounts == nil {
			return Identity{}, refused(
				"the agent presented a Kubernetes service account token, but this bridge has no rules for service account tokens; " +
					"set agents.serviceAccounts, or give the agent an enrollment token")
		}
		return a.c.ServiceAccounts.Identify(ctx, s.Token)
	case s.Token != "":
		return a.c.Tokens.Authenticate(ctx, s.Token)
	case len(s.Certificates) > 0:
		return a.certificate(ctx, s.Certificates, time.Now())
	}
	return Identity{}, ErrUnauthenticated
}

// LooksLikeJWT tells whether a token is a signed JSON Web Token by its form.
func LooksLikeJWT(token string) bool {
	return strings.HasPrefix(token, "ey") && strings.Count(token, ".") == 2
}

// certificate identifies by a certificate of the bridges' own CA, or by the rules for others.
func (a *Agents) certificate(ctx context.Context, chain []*x509.Certificate, now time.Time) (Identity, error) {
	leaf := chain[0]
	if authority := a.c.Authority(); authority != nil {
		tokenID, err := authority.holder(leaf, agentHost, now)
		if err == nil {
			id, err := a.c.Tokens.Behind(ctx, tokenID)
			id.Name = "certificate of token " + tokenID
			return id, err
		}
		if !errors.Is(err, errNotOurs) {
			return Identity{}, refused("the client certificate %s", unfit(leaf, err, now, ofAgents))
		}
	}
	if a.c.Given == nil {
		return Identity{}, refused(
			"the client certificate %s was issued by an untrusted CA (%s); "+
				"set agents.tls.clientCaFile and agents.certificates to trust that CA, or enroll the agent with a token",
			Subject(leaf.RawSubject), Subject(leaf.RawIssuer))
	}
	if err := a.c.Given.verify(chain, now); err != nil {
		return Identity{}, refused("the client certificate %s", unfit(leaf, err, now, ofAgents))
	}
	patterns := patternsFor(a.c.Certificates, leaf)
	if len(patterns) == 0 {
		return Identity{}, refused(
			"no rule in agents.certificates matches the client certificate %s, issued by %s; "+
				"add a rule, or give the agent another certificate (clouddriver.tls.clientCertFile)", Subject(leaf.RawSubject), Subject(leaf.RawIssuer))
	}
	return Identity{
		Name:     "certificate " + truncate.Bytes(Subject(leaf.RawSubject), 200),
		Apart:    apart(leaf),
		Patterns: patterns,
		Rules:    "agents.certificates",
		Until:    leaf.NotAfter,
		Recheck:  a.c.Given.watch(chain, now, ofAgents),
	}, nil
}

// apart is what tells the holder of a certificate from those of others with its subject, and what the next one of the
// same holder has too. A URI (SPIFFE) names a workload wherever it runs, while its CAs change by the day, and its DNS
// names with each pod.
func apart(c *x509.Certificate) []string {
	names := []string{Subject(c.RawSubject)}
	for _, u := range c.URIs {
		names = append(names, u.String())
	}
	if len(c.URIs) == 0 {
		names = append(append(names, Subject(c.RawIssuer)), c.DNSNames...)
	}
	return names
}

// owner is whose certificates are judged: which key of the configuration names their CAs, and what to do with one that
// is not taken.
type owner struct{ cas, another string }

var (
	ofAgents = owner{cas: "agents.tls.clientCaFile",
		another: "give the agent another certificate (clouddriver.tls.clientCertFile)"}
	ofPlugins = owner{cas: "plugin.tls.clientCaFile",
		another: `give the plugin another certificate (create one with "fairlead plugin certificate" and set certificateFile)`}
)

// unfit words why a certificate is not taken.
func unfit(c *x509.Certificate, err error, now time.Time, of owner) string {
	var invalid x509.CertificateInvalidError
	var unknown x509.UnknownAuthorityError
	name := Subject(c.RawSubject)
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && now.Before(c.NotBefore):
		return fmt.Sprintf("%s is not valid until %s (bridge time: %s); synchronize the clocks with NTP", name,
			stamp(c.NotBefore), stamp(now))
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Sprintf("%s expired at %s (bridge time: %s); %s, or synchronize the clocks with NTP", name, stamp(c.NotAfter), stamp(now), of.another)
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return fmt.Sprintf("%s is not valid for client authentication (no clientAuth extended key usage); %s", name, of.another)
	case errors.As(err, &unknown):
		return fmt.Sprintf("%s was issued by an untrusted CA (%s); add the CA to %s, or %s", name,
			Subject(c.RawIssuer), of.cas, of.another)
	}
	return fmt.Sprintf("%s: %v; %s", name, err, of.another)
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
