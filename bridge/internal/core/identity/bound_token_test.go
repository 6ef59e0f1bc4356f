package identity_test

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// newJoinRequest creates a token as "agent join --enroll-within 1h" does, and returns a request with a new key.
func newJoinRequest(t *testing.T, tokens *identity.TokenManager) identity.EnrollRequest {
	t.Helper()
	_, token, err := tokens.CreateFromSpec(t.Context(),
		identity.TokenSpec{Patterns: []string{"prod"}, MaxUses: 1, TTL: time.Hour})
	must.NoError(t, err)
	return identity.EnrollRequest{Token: token, CSR: newCSR(t, newECKey(t)), PersistsCertificate: true}
}

func TestBoundToken_AdmitsOneOfSeveralConcurrentAgents(t *testing.T) {
	t.Parallel()
	bridge, tokens := newAgentAuthenticator(t, storetest.Migrated(t))
	token, results := newJoinRequest(t, tokens).Token, make([]error, 8)
	var agents sync.WaitGroup
	for i := range results {
		r := identity.EnrollRequest{Token: token, CSR: newCSR(t, newECKey(t)), PersistsCertificate: true,
			AgentName: "copy"}
		agents.Go(func() { results[i] = errorOf(bridge.Enroll(t.Context(), r)) })
	}
	agents.Wait()
	if err := errors.Join(results...); err == nil || strings.Count(err.Error(), "already used") != len(results)-1 {
		t.Errorf("want all agents but one to be rejected: %v", err)
	}
	list, err := tokens.List(t.Context())
	must.NoError(t, err)
	if got := list[0]; got.UseCount != 1 || got.LastRejectedAt == 0 || got.RejectedAgent != "copy" {
		t.Errorf("got %+v", got)
	}
}

func TestBoundToken_OutlivesItsWindowAndTheCA(t *testing.T) {
	t.Parallel()
	ctx, server := t.Context(), storetest.Start(t)
	d := server.NewMigratedDatabase(t)
	bridge, tokens := newAgentAuthenticator(t, d)
	request := newJoinRequest(t, tokens)
	enrolled, err := bridge.Enroll(ctx, request)
	must.NoError(t, err)
	request.Certificate = enrolled.Certificates[0]

	d.ExecAndLog(t, "UPDATE fairlead_token SET expires = 1")
	s := d.Open(t)
	must.NoError(t, errorOf(s.PruneTokens(ctx, 1, 10)))
	key, _ := newKeyring(t)
	nextCA, err := identity.LoadOrCreateAuthority(ctx, server.NewMigratedDatabase(t).Open(t), key)
	must.NoError(t, err)
	bridge = identity.NewAgentAuthenticator(identity.AgentAuthConfig{
		Tokens:    identity.NewTokenManager(s, slog.New(slog.DiscardHandler)),
		Authority: func() *identity.Authority { return nextCA }})
	enrolled, err = bridge.Enroll(ctx, request)
	must.NoError(t, err)

	// Without its database, a bridge accepts the certificate, but not the token.
	must.NoError(t, s.Close())
	must.NoError(t, errorOf(bridge.Identify(ctx, identity.AgentCredentials{Certificates: parseChain(t, enrolled)})))
	request.CSR = newCSR(t, newECKey(t))
	if _, err := bridge.Enroll(ctx, request); !errors.Is(err, identity.ErrUnavailable) {
		t.Errorf("another key without the database: %v", err)
	}
}

func TestBoundToken_ExpiredReplacementKeepsPreviousIdentity(t *testing.T) {
	t.Parallel()
	ctx, d := t.Context(), storetest.Migrated(t)
	bridge, tokens := newAgentAuthenticator(t, d)
	request := newJoinRequest(t, tokens)
	first, err := bridge.Enroll(ctx, request)
	must.NoError(t, err)
	request.Token, request.Certificate = newJoinRequest(t, tokens).Token, first.Certificates[0]
	d.ExecAndLog(t, "UPDATE fairlead_token SET expires = 1")
	newJoinRequest(t, tokens) // A new token makes the bridge reload all tokens.
	for _, request.PersistsCertificate = range []bool{true, false} {
		must.Eventually(t, time.Minute, "the previous identity is renewed", func() bool {
			got, err := bridge.Enroll(ctx, request)
			return err == nil && got.Identity.TokenID == first.Identity.TokenID &&
				strings.Contains(got.TokenRejection, "has expired")
		})
	}
	if n, err := d.Open(t).PruneTokens(ctx, time.Hour.Milliseconds(), 10); n != 0 || err != nil {
		t.Errorf("pruned %d tokens that are in use: %v", n, err)
	}
}
