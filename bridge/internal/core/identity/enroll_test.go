package identity_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestEnroll_IsUnavailableUntilAuthorityIsLoaded(t *testing.T) {
	agents := identity.NewAgentAuthenticator(identity.AgentAuthConfig{})
	if _, err := agents.Enroll(t.Context(), identity.EnrollRequest{}); !errors.Is(err, identity.ErrUnavailable) {
		t.Errorf("agent: got %v, want ErrUnavailable", err)
	}

	plugins := &identity.PluginAuthenticator{Authority: func() *identity.Authority { return nil }}
	_, err := plugins.IssueCertificate(t.Context(), newCSR(t, newECKey(t)), time.Hour, "")
	if !errors.Is(err, identity.ErrUnavailable) {
		t.Errorf("plugin: got %v, want ErrUnavailable", err)
	}
}

func TestEnrollAndRotate_WithDatabase(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	t.Run("certificate has the permissions of its token",
		func(t *testing.T) { testEnrollAndRenew(t, server.NewMigratedDatabase(t), server.NewDatabase(t)) })
	t.Run("single-use token is bound to one key", func(t *testing.T) {
		testSingleUseToken(t, server.NewMigratedDatabase(t))
	})
	t.Run("secrets are re-encrypted once every bridge has the new key",
		func(t *testing.T) { testKeyRotation(t, server.NewMigratedDatabase(t)) })
	t.Run("runbook recovers from a lost key", func(t *testing.T) {
		testLostKeyRecovery(t, server.NewMigratedDatabase(t))
	})
}

// newAgentAuthenticator returns an agent authenticator with a new CA, and its token manager.
func newAgentAuthenticator(t *testing.T, d *storetest.DB) (*identity.AgentAuthenticator, *identity.TokenManager) {
	t.Helper()
	s := d.Open(t)
	key, _ := newKeyring(t)
	authority, err := identity.LoadOrCreateAuthority(t.Context(), s, key)
	if err != nil {
		t.Fatal(err)
	}
	tokens := startTokenManager(t, s)
	return identity.NewAgentAuthenticator(identity.AgentAuthConfig{Tokens: tokens,
		Authority: func() *identity.Authority {
			return authority
		}, Log: slog.New(slog.DiscardHandler)}), tokens
}

func newCSR(t *testing.T, key any) []byte {
	t.Helper()
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func newECKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func parseChain(t *testing.T, e identity.EnrollResult) []*x509.Certificate {
	t.Helper()
	var chain []*x509.Certificate
	for _, der := range e.Certificates {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		chain = append(chain, c)
	}
	return chain
}

func testEnrollAndRenew(t *testing.T, d, otherDB *storetest.DB) {
	ctx := t.Context()
	bridge, tokens := newAgentAuthenticator(t, d)
	id, token, err := tokens.Create(ctx, []string{"prod-*"}, 0, "")
	if err != nil {
		t.Fatal(err)
	}
	key := newECKey(t)
	enrolled, err := bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: newCSR(t, key)})
	if err != nil {
		t.Fatal(err)
	}
	chain := parseChain(t, enrolled)
	// The certificate tolerates an hour of clock skew, and its contents do not depend on the request.
	if c := chain[0]; time.Since(c.NotBefore) < time.Hour || c.IsCA ||
		!slices.Equal(c.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}) || len(c.DNSNames) > 0 {
		t.Errorf("certificate from %s, %v", c.NotBefore, c.ExtKeyUsage)
	}
	agentID, err := bridge.Identify(ctx, identity.AgentCredentials{Certificates: chain})
	if err != nil || agentID.TokenID != id || !agentID.Allows("prod-eu") || agentID.Allows("test") {
		t.Fatalf("%+v, %v", agentID, err)
	}
	// Only the certificate's own key can renew it.
	if _, err := bridge.Enroll(ctx, identity.EnrollRequest{Certificate: enrolled.Certificates[0],
		CSR: newCSR(t, key)}); err != nil {
		t.Error(err)
	}
	small, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	other, _ := newAgentAuthenticator(t, otherDB)
	otherChain := enrolled.Certificates
	unsigned := newCSR(t, key)
	unsigned[len(unsigned)-1]++
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"another key": {
			errorOf(bridge.Enroll(ctx, identity.EnrollRequest{Certificate: enrolled.Certificates[0],
				CSR: newCSR(t, newECKey(t))})), "does not match the key"},
		"the CA's own": {
			errorOf(bridge.Enroll(ctx, identity.EnrollRequest{Certificate: enrolled.Certificates[1],
				CSR: newCSR(t, key)})),
			"cannot verify the certificate to renew"},
		"another install's": {
			errorOf(other.Enroll(ctx, identity.EnrollRequest{Certificate: otherChain[0], CSR: newCSR(t, key)})),
			"cannot verify the certificate to renew"},
		"no certificate": {
			errorOf(bridge.Enroll(ctx, identity.EnrollRequest{Certificate: []byte("x"), CSR: newCSR(t, key)})),
			"cannot parse the certificate"},
		"no request": {errorOf(bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: []byte("x")})),
			"not a valid certificate signing request"},
		"a short key": {errorOf(bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: newCSR(t, small)})),
			"unsupported RSA key size of 1024 bits"},
		"a wrong signature": {errorOf(bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: unsigned})),
			"signature"},
		"a huge request": {
			errorOf(bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: make([]byte, 1<<20)})),
			"csr: too large (1048576 bytes"},
		"nothing": {errorOf(bridge.Enroll(ctx, identity.EnrollRequest{CSR: newCSR(t, key)})),
			"missing, unknown"},
		"a wrong token": {errorOf(bridge.Enroll(ctx, identity.EnrollRequest{Token: "flt_wrong", CSR: newCSR(t, key)})),
			"missing, unknown"},
		"identify at another installation": {errorOf(other.Identify(ctx,
			identity.AgentCredentials{Certificates: chain})),
			"issued by an untrusted CA"},
	} {
		if c.err == nil || !errors.Is(c.err, identity.ErrUnauthenticated) || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, c.err, c.want)
		}
	}
	if err := tokens.Revoke(ctx, id); err != nil {
		t.Fatal(err)
	}
	if !isDone(agentID) {
		t.Error("the certificate's identity is still valid after its token was revoked")
	}
	for name, err := range map[string]error{
		"identify": errorOf(bridge.Identify(ctx, identity.AgentCredentials{Certificates: chain})),
		"renew": errorOf(bridge.Enroll(ctx, identity.EnrollRequest{Certificate: enrolled.Certificates[0],
			CSR: newCSR(t, key)})),
		"again": errorOf(bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: newCSR(t, key)}))} {
		if err == nil || !strings.Contains(err.Error(), id+" was revoked") {
			t.Errorf("%s after the revocation: %v", name, err)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

func testSingleUseToken(t *testing.T, d *storetest.DB) {
	ctx := t.Context()
	bridge, tokens := newAgentAuthenticator(t, d)
	id, token, err := tokens.CreateFromSpec(ctx, identity.TokenSpec{Patterns: []string{"*"}, MaxUses: 1,
		TTL: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := bridge.Identify(ctx, identity.AgentCredentials{Token: token}); err == nil ||
		!strings.Contains(err.Error(), "must be exchanged") {
		t.Errorf("token without enrollment: %v", err)
	}
	first := newCSR(t, newECKey(t))
	if _, err := bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: first}); err == nil ||
		!strings.Contains(err.Error(), "does not persist its certificate") {
		t.Errorf("agent without a persistent certificate: %v", err)
	}
	for range 2 {
		if _, err := bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: first, PersistsCertificate: true,
			AgentName: "a"}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: newCSR(t, newECKey(t)),
		PersistsCertificate: true}); err == nil ||
		!strings.Contains(err.Error(), "has reached its use limit of 1") {
		t.Errorf("another key: %v", err)
	}
	// The TTL limits only the first enrollment, so an enrolled agent is still accepted.
	d.ExecAndLog(t, "UPDATE fairlead_token SET expires = 1")
	if _, err := bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: first,
		PersistsCertificate: true}); err != nil {
		t.Error(err)
	}
	list, err := tokens.List(ctx)
	if err != nil || list[0].UseCount != 1 || list[0].MaxUses != 1 {
		t.Errorf("%+v, %v", list, err)
	}
	if err := tokens.Revoke(ctx, id); err != nil {
		t.Fatal(err)
	}
	if _, err := bridge.Enroll(ctx, identity.EnrollRequest{Token: token, CSR: first,
		PersistsCertificate: true}); err == nil {
		t.Error("a revoked token was accepted")
	}
}

func testKeyRotation(t *testing.T, d *storetest.DB) {
	ctx, s := t.Context(), d.Open(t)
	key, file := newKeyring(t)
	before, err := identity.LoadOrCreateAuthority(ctx, s, key)
	if err != nil {
		t.Fatal(err)
	}
	d.Exec(t, "INSERT INTO fairlead_bridge (name, version, started, heartbeat, key_ids) VALUES ('other', '', 0, UNIX_TIMESTAMP() * 1000, '"+key.KeyIDs()[0]+"'), ('dead', '', 0, 0, '"+key.KeyIDs()[0]+"')")
	added, err := identity.AddKey(file)
	if err != nil || added == key.KeyIDs()[0] || key.KeyIDs()[1] != added {
		t.Fatal(added, key.KeyIDs(), err)
	}
	if _, _, err := identity.RotateKey(ctx, s, key); !errors.Is(err, identity.ErrRotationBlocked) ||
		!strings.Contains(err.Error(), "missing on these bridges: other") {
		t.Errorf("a bridge without the key: %v", err)
	}
	d.Exec(t, "UPDATE fairlead_bridge SET key_ids = CONCAT(key_ids, ',"+added+"') WHERE name = 'other'")
	for round, want := range []int{1, 0} {
		if id, reencrypted, err := identity.RotateKey(ctx, s, key); err != nil || id != added || reencrypted != want {
			t.Errorf("round %d: %s, %d, %v", round, id, reencrypted, err)
		}
	}
	// Secrets that need a lost key must not block the re-encryption of others, in any round.
	other, _ := newKeyring(t)
	for _, c := range []struct {
		name string
		by   *identity.Keyring
	}{{"a-lost", other}, {"b-old", key}, {"c-lost", other}} {
		content, err := c.by.Encrypt("kubeconfig/"+c.name, []byte("k"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.CreateDynamicAccount(ctx, store.DynamicAccount{Name: c.name, State: "INACTIVE",
			Definition: "{}"}, content,
			-1); err != nil {
			t.Fatal(err)
		}
	}
	if added, err = identity.AddKey(file); err != nil {
		t.Fatal(err)
	}
	key.KeyIDs()
	d.Exec(t, "UPDATE fairlead_bridge SET key_ids = CONCAT(key_ids, ',"+added+"') WHERE name = 'other'")
	for round, want := range []int{2, 0} { // The CA, and the account whose key is available.
		id, reencrypted, err := identity.RotateKey(ctx, s, key)
		if id != added || reencrypted != want || !errors.Is(err, identity.ErrWrongKey) ||
			!strings.Contains(err.Error(), ": kubeconfig/a-lost, kubeconfig/c-lost. ") {
			t.Errorf("round %d: %s, %d, %v", round, id, reencrypted, err)
		}
	}
	dropped, err := identity.DropOldKeys(file)
	if err != nil || len(dropped) != 2 {
		t.Fatal(dropped, err)
	}
	reloaded, err := identity.ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	after, err := identity.LoadOrCreateAuthority(ctx, s, reloaded)
	if err != nil || after.Pin() != before.Pin() {
		t.Errorf("%v", err)
	}
}

func testLostKeyRecovery(t *testing.T, d *storetest.DB) {
	ctx, s := t.Context(), d.Open(t)
	key, _ := newKeyring(t)
	before, err := identity.LoadOrCreateAuthority(ctx, s, key)
	if err != nil {
		t.Fatal(err)
	}
	next, _ := newKeyring(t)
	if _, err := identity.LoadOrCreateAuthority(context.WithoutCancel(ctx), s, next); !errors.Is(err,
		identity.ErrWrongKey) ||
		!strings.Contains(err.Error(), "docs/reference/recovery.md#lost-encryption-key") ||
		!strings.Contains(err.Error(), key.KeyIDs()[0]) {
		t.Errorf("%v", err)
	}
	d.Exec(t, "DELETE FROM fairlead_secret WHERE name = 'ca'")
	after, err := identity.LoadOrCreateAuthority(ctx, s, next)
	if err != nil || after.Pin() == before.Pin() {
		t.Errorf("%v", err)
	}
}
