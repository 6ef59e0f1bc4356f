package identity

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/glob"
)

// ErrAccountsAdded means that an identity is still valid, but would get more accounts if it authenticated again.
var ErrAccountsAdded = errors.New("the bridge's rules now allow this agent to serve more accounts")

// ErrRulesChanged means that a session must end, although its agent may be able to authenticate again.
var ErrRulesChanged = errors.New("the bridge's rules have changed")

// agentRules maps external credentials to accounts. It is immutable, and a reload replaces it.
type agentRules struct {
	externalCAs     *ExternalCAs
	certificates    []CertificateRule
	serviceAccounts *OIDCAuthenticator
}

// SetRules replaces the rules for certificates and service account tokens. Existing sessions detect the change with
// Identity.Revalidate. If a rule is invalid, SetRules changes nothing.
func (a *AgentAuthenticator) SetRules(cas *ExternalCAs, certificates []CertificateRule,
	serviceAccounts []TokenRule) error {
	previous, next := a.rules.Load().serviceAccounts.rules, &OIDCAuthenticator{}
	for i, rule := range serviceAccounts {
		// An unchanged rule keeps the keys that it has fetched, because its issuer may be unavailable now.
		isSame := func(v *ruleVerifier) bool { return reflect.DeepEqual(v.TokenRule, rule) }
		if j := slices.IndexFunc(previous, isSame); j >= 0 {
			next.rules = append(next.rules, previous[j])
			continue
		}
		verifier, err := newRuleVerifier(rule)
		if err != nil {
			return fmt.Errorf("agents.serviceAccounts[%d]: %w", i, err)
		}
		next.rules = append(next.rules, verifier)
	}
	a.rules.Store(&agentRules{externalCAs: cas, certificates: certificates, serviceAccounts: next})
	return nil
}

// ExternalCAs returns the CAs of the current certificate rules, or nil if there are none.
func (a *AgentAuthenticator) ExternalCAs() *ExternalCAs { return a.rules.Load().externalCAs }

func (a *AgentAuthenticator) identifyExternalCertificate(chain []*x509.Certificate, now time.Time) (Identity, error) {
	rules := a.rules.Load()
	id, err := rules.identifyCertificate(chain, now)
	if err != nil {
		return Identity{}, err
	}
	return a.followRules(id, rules, func(r *agentRules) (Identity, error) {
		return r.identifyCertificate(chain, now)
	}), nil
}

func (a *AgentAuthenticator) identifyServiceAccount(ctx context.Context, token string) (Identity, error) {
	rules := a.rules.Load()
	if len(rules.serviceAccounts.rules) == 0 {
		return Identity{}, authErrorf("the agent presented a Kubernetes service account token, but this bridge has " +
			"no rules for service account tokens; set agents.serviceAccounts, or give the agent an enrollment token")
	}
	id, err := rules.serviceAccounts.Identify(ctx, token)
	if err != nil {
		return Identity{}, err
	}
	_, _, subject := parseUnverifiedClaims(token)
	return a.followRules(id, rules, func(r *agentRules) (current Identity, _ error) {
		// Verifying the token again could wait for its issuer. Use only the rules whose keys have already verified it.
		for _, rule := range r.serviceAccounts.rules {
			if slices.ContainsFunc(id.matchedRules, rule.verifiesSameTokens) && glob.MatchAny(rule.Values, subject) {
				current.Patterns = append(current.Patterns, rule.Accounts...)
			}
		}
		return current, nil
	}), nil
}

// verifiesSameTokens reports whether two rules have the same issuer, audience and keys.
func (r *TokenRule) verifiesSameTokens(other *TokenRule) bool {
	return r.Issuer == other.Issuer && r.Audience == other.Audience && r.JWKS == other.JWKS &&
		r.JWKSFile == other.JWKSFile && r.JWKSURL == other.JWKSURL
}

// followRules returns id with a Revalidate function that also detects changes to the rules that granted id. That
// function calls identify once after each reload.
func (a *AgentAuthenticator) followRules(id Identity, rules *agentRules,
	identify func(*agentRules) (Identity, error)) Identity {
	current, result := id, error(nil)
	id.Revalidate = func() error {
		if latest := a.rules.Load(); latest != rules {
			rules = latest
			if current, result = identify(rules); result == nil {
				result = compareAccounts(id, current)
			} else {
				result = fmt.Errorf("%w: %w", ErrRulesChanged, result)
			}
		}
		if current.Revalidate != nil {
			if err := current.Revalidate(); err != nil {
				return err
			}
		}
		return result
	}
	return id
}

// compareAccounts returns nil if both identities allow the same accounts. Like CanGrant, it matches each pattern as if
// it were an account name.
func compareAccounts(granted, current Identity) error {
	for _, pattern := range granted.Patterns {
		if !current.Allows(pattern) {
			return fmt.Errorf("%w: the rule in %s that allowed %s to serve %q was edited or removed; "+
				"if the agent cannot reconnect, restore the rule",
				ErrRulesChanged, granted.RulesConfigKey, granted.Name, pattern)
		}
	}
	if slices.ContainsFunc(current.Patterns, func(pattern string) bool { return !granted.Allows(pattern) }) {
		return ErrAccountsAdded
	}
	return nil
}
