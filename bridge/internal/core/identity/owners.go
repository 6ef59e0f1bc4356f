package identity

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/glob"
)

// Owners returns the identities with which an agent can declare any label or zone, in no particular order. It reads
// only memory. isComplete is false until the tokens have been loaded.
func (a *AgentAuthenticator) Owners() (owners []groupspec.Owner, isComplete bool) {
	owners, isComplete = a.cfg.Tokens.listOwners()
	rules := a.rules.Load()
	var serviceAccounts []TokenRule
	for _, verifier := range rules.serviceAccounts.rules {
		serviceAccounts = append(serviceAccounts, verifier.TokenRule)
	}
	return append(owners, ownersOfRules(rules.certificates, serviceAccounts)...), isComplete
}

// LoadOwners is like AgentAuthenticator.Owners for a program that runs no bridge. It writes nothing.
func LoadOwners(ctx context.Context, s TokenStore, certificates []CertificateRule,
	serviceAccounts []TokenRule) ([]groupspec.Owner, error) {
	tokens := NewTokenManager(s, slog.New(slog.DiscardHandler))
	if err := tokens.refresh(ctx); err != nil {
		return nil, err
	}
	owners, _ := tokens.listOwners()
	return append(owners, ownersOfRules(certificates, serviceAccounts)...), nil
}

func ownersOfRules(certificates []CertificateRule, serviceAccounts []TokenRule) (owners []groupspec.Owner) {
	for i, rule := range certificates {
		name := fmt.Sprintf("agents.certificates[%d]", i)
		owners = append(owners, groupspec.Owner{Identity: name, Patterns: rule.Accounts})
	}
	for i, rule := range serviceAccounts {
		name := fmt.Sprintf("agents.serviceAccounts[%d]", i)
		owners = append(owners, groupspec.Owner{Identity: name, Patterns: rule.Accounts})
	}
	return owners
}

// RefreshOwners makes Owners include the tokens that any bridge has just created or revoked.
func (a *AgentAuthenticator) RefreshOwners(ctx context.Context) error {
	return a.cfg.Tokens.refresh(ctx)
}

// IsOwner reports whether Owners would include the token. A manager's agents are kept out of foreign groups instead.
func (spec TokenSpec) IsOwner() bool {
	isUnrestricted := len(spec.ManagerPatterns) == 0 || glob.MatchAny(spec.ManagerPatterns, "*")
	return spec.Role == "" && isUnrestricted
}

func (t *TokenManager) listOwners() (owners []groupspec.Owner, isComplete bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for id, k := range t.byID {
		spec := TokenSpec{Role: Role(k.Role), ManagerPatterns: k.ManagerPatterns}
		if spec.IsOwner() && t.canServe(k, now) {
			owners = append(owners, groupspec.Owner{Identity: tokenSubjectPrefix + id, Patterns: k.AccountPatterns})
		}
	}
	return owners, t.isLoaded
}

// canServe reports whether an agent can enroll with a token, or has enrolled and keeps its access. The caller holds
// t.mu.
func (t *TokenManager) canServe(k *cachedToken, now time.Time) bool {
	if k.invalidated {
		return false
	}
	hasEnrolledAgent := k.UseCount > 0 || len(t.keysByToken[k.ID]) > 0
	return hasEnrolledAgent || k.expiresAt.IsZero() || now.Before(k.expiresAt)
}
