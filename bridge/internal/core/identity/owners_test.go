package identity

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

func TestOwners_AreTheIdentitiesThatCanDeclareAnyLabel(t *testing.T) {
	tokens := NewTokenManager(nil, slog.New(slog.DiscardHandler))
	stored := []store.Token{
		{ID: "permanent"},
		{ID: "pending", MaxUses: 1, ExpiresAt: 1, RemainingMillis: time.Hour.Milliseconds()},
		{ID: "bound", MaxUses: 1, UseCount: 1, ExpiresAt: 1, RemainingMillis: -1},
		{ID: "of-global-manager", ManagerPatterns: []string{"*"}},
		{ID: "never-used", MaxUses: 1, ExpiresAt: 1, RemainingMillis: -1},
		{ID: "expired", ExpiresAt: 1, RemainingMillis: -1},
		{ID: "revoked", RevokedAt: 1},
		{ID: "user", Role: string(RoleViewer)},
		{ID: "of-manager", ManagerPatterns: []string{"team-*"}},
	}
	for i := range stored {
		stored[i].Hash[0] = byte(i)
	}
	tokens.updateCache(stored, time.Now())
	authenticator := NewAgentAuthenticator(AgentAuthConfig{Tokens: tokens,
		CertificateRules: []CertificateRule{{Accounts: []string{"edge-*"}}},
		ServiceAccounts:  &OIDCAuthenticator{rules: []*ruleVerifier{{}}}})

	owners, isComplete := authenticator.Owners()
	var got []string
	for _, owner := range owners {
		got = append(got, owner.Identity)
	}
	slices.Sort(got)
	want := []string{"agents.certificates[0]", "agents.serviceAccounts[0]", "token bound", "token of-global-manager",
		"token pending", "token permanent"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if isComplete {
		t.Error("the list is complete before a refresh")
	}
}
