package ownership

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// ManagerToken is a usable token that is either an account-manager's own, or an enrollment token that a manager created
// before bridges recorded store.Token.ManagerPatterns.
type ManagerToken struct {
	store.TokenGrant

	// RolePatterns are the manager's account patterns. If those are unknown, they are the token's own, which the role
	// has covered.
	RolePatterns []string
}

// LoadManagerTokens reads the tokens from a database with the schema of 0.4.0 or later. It scans the audit log.
func LoadManagerTokens(ctx context.Context, s *store.Store) ([]ManagerToken, error) {
	tokens, err := s.TokenGrants(ctx)
	if err != nil {
		return nil, err
	}
	h := newHistory(0, nil, tokens)
	if err := s.EachCredentialEntry(ctx, h.add); err != nil {
		return nil, err
	}

	var list []ManagerToken
	for _, token := range tokens {
		if patterns := h.rolePatternsOf(token); len(patterns) > 0 {
			list = append(list, ManagerToken{TokenGrant: token, RolePatterns: patterns})
		}
	}
	return list, nil
}

// rolePatternsOf returns ManagerToken.RolePatterns, or nil for any other token.
func (h *history) rolePatternsOf(token store.TokenGrant) []string {
	if !token.IsUsable || len(token.ManagerPatterns) > 0 {
		return nil
	}
	if identity.Role(token.Role) == identity.RoleAccountManager {
		return token.AccountPatterns
	}
	if len(token.IssuerPatterns) > 0 {
		return token.IssuerPatterns
	}

	creation := h.creations[tokenSubject(token.ID)]
	if identity.Role(creation.Role) != identity.RoleAccountManager {
		return nil
	}
	if creator, isToken := h.tokens[creation.Actor]; isToken {
		return creator.AccountPatterns
	}
	return token.AccountPatterns
}
