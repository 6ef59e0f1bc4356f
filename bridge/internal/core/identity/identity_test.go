package identity_test

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newKeyring(t *testing.T) (*identity.Keyring, string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	if err := identity.CreateKeyFile(file); err != nil {
		t.Fatal(err)
	}
	key, err := identity.ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	return key, file
}

func TestCreateKey_IsPrivateAndNeverOverwrites(t *testing.T) {
	_, file := newKeyring(t)
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	before, _ := os.ReadFile(file)
	if err := identity.CreateKeyFile(file); err == nil || !strings.Contains(err.Error(), "was not overwritten") {
		t.Errorf("made again: %v", err)
	}
	if after, _ := os.ReadFile(file); string(after) != string(before) {
		t.Error("the key file was replaced")
	}
}

func TestReadKeyring_ExplainsInvalidFiles(t *testing.T) {
	dir := t.TempDir()
	short := filepath.Join(dir, "short")
	if err := os.WriteFile(short, []byte("aGVsbG8="), 0o600); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		"":                           `"fairlead-bridge key create FILE"`,
		filepath.Join(dir, "absent"): `"fairlead-bridge key create ` + filepath.Join(dir, "absent"),
		short:                        "must be 32 base64-encoded bytes",
		dir:                          "is a directory",
	} {
		if _, err := identity.ReadKeyring(file); err == nil || !strings.Contains(err.Error(), want) ||
			!strings.HasPrefix(err.Error(), "keyFile: ") {
			t.Errorf("%q: %v, want %q", file, err, want)
		}
	}
}

func TestReadKeyring_RejectsWorldReadableFileOutsideSecretVolume(t *testing.T) {
	_, file := newKeyring(t)
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := identity.ReadKeyring(file); err == nil ||
		!strings.Contains(err.Error(), "is world-readable (mode 0644)") {
		t.Errorf("a file of mode 0644: %v", err)
	}
	link := filepath.Join(t.TempDir(), "key")
	if err := os.Symlink(file, link); err != nil {
		t.Fatal(err)
	}
	if _, err := identity.ReadKeyring(link); err == nil {
		t.Error("a link to it is accepted")
	}

	// Recreate the layout of a Secret volume as the kubelet writes it.
	volume := t.TempDir()
	written := filepath.Join(volume, "..2026_12_18_03_00_00.1")
	if err := errors.Join(os.Mkdir(written, 0o755), os.Rename(file, filepath.Join(written, "key")),
		os.Symlink(filepath.Base(written), filepath.Join(volume, "..data")),
		os.Symlink("..data/key", filepath.Join(volume, "key"))); err != nil {
		t.Fatal(err)
	}
	if _, err := identity.ReadKeyring(filepath.Join(volume, "key")); err != nil {
		t.Errorf("in a Secret's volume: %v", err)
	}
}

func TestKeyring_DecryptRequiresSameKeyAndName(t *testing.T) {
	key, _ := newKeyring(t)
	other, _ := newKeyring(t)
	ciphertext, err := key.Encrypt("ca", []byte("secret"))
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(ciphertext), "secret") {
		t.Error("the secret is readable")
	}
	if plaintext, err := key.Decrypt("ca", ciphertext); err != nil || string(plaintext) != "secret" {
		t.Errorf("%q, %v", plaintext, err)
	}
	if _, err := other.Decrypt("ca", ciphertext); !errors.Is(err, identity.ErrWrongKey) {
		t.Errorf("with another key: %v", err)
	}
	if _, err := key.Decrypt("cb", ciphertext); !errors.Is(err, identity.ErrWrongKey) {
		t.Errorf("under another name: %v", err)
	}
	ciphertext[len(ciphertext)-1] ^= 1
	if _, err := key.Decrypt("ca", ciphertext); !errors.Is(err, identity.ErrWrongKey) {
		t.Errorf("changed: %v", err)
	}
	for _, broken := range [][]byte{nil, {1}, append([]byte{9}, ciphertext[1:]...)} {
		if _, err := key.Decrypt("ca", broken); err == nil || errors.Is(err, identity.ErrWrongKey) {
			t.Errorf("%v: %v", broken, err)
		}
	}
}

func TestIdentity_AllowsMatchingAccounts(t *testing.T) {
	for _, c := range []struct {
		pattern, name string
		want          bool
	}{
		{"prod", "prod", true}, {"prod", "prod2", false}, {"prod", "Prod", false}, {"*", "anything", true},
		{"*", "", true},
		{"prod-*", "prod-", true}, {"prod-*", "prod-eu", true}, {"prod-*", "xprod-eu", false},
		{"*-eu", "prod-eu", true}, {"*-eu", "eu", false},
		{"a*b*c", "abc", true}, {"a*b*c", "axxbyyc", true}, {"a*b*c", "acb", false}, {"ab*ba", "aba", false},
		{"a**b", "ab", true}, {"*x*", "axb", true}, {"*x*", "ab", false},
		{"a*a", "a", false}, {"prod.eu", "prodxeu", false},
	} {
		if got := (identity.Identity{Patterns: []string{"no", c.pattern}}).Allows(c.name); got != c.want {
			t.Errorf("%q covers %q: %v", c.pattern, c.name, got)
		}
	}
}

func TestAuthorityAndTokens_WithDatabase(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	t.Run("bridges that start together share one authority", func(t *testing.T) {
		t.Parallel()
		testConcurrentCACreation(t, server.NewMigratedDatabase(t))
	})
	t.Run("wrong key file is reported", func(t *testing.T) {
		t.Parallel()
		testWrongKeyFile(t, server.NewMigratedDatabase(t))
	})
	t.Run("an agent that pins the authority trusts the server's certificate", func(t *testing.T) {
		t.Parallel()
		testServerHandshake(t, server.NewMigratedDatabase(t))
	})
	t.Run("tokens grant their accounts until they expire or are revoked", func(t *testing.T) {
		t.Parallel()
		testTokenLifecycle(t, server.NewMigratedDatabase(t))
	})
	t.Run("a token is valid only for its kind of client, with its issuer's limits", func(t *testing.T) {
		t.Parallel()
		testTokenKinds(t, server.NewMigratedDatabase(t))
	})
	t.Run("a failed statement is reported, and rejects no credentials", func(t *testing.T) {
		t.Parallel()
		testStatementFailures(t, server.NewMigratedDatabase(t))
	})
	t.Run("revocation at another bridge is noticed, and known tokens outlive the database", func(t *testing.T) {
		t.Parallel()
		testTokensAcrossBridges(t, server.NewMigratedDatabase(t))
	})
}

func testConcurrentCACreation(t *testing.T, d *storetest.DB) {
	key, _ := newKeyring(t)
	s := d.Open(t)
	pins := make([]string, 8)
	var group sync.WaitGroup
	for i := range pins {
		group.Go(func() {
			a, err := identity.LoadOrCreateAuthority(t.Context(), s, key)
			if err != nil {
				t.Error(err)
				return
			}
			pins[i] = a.Pin()
		})
	}
	group.Wait()
	for _, pin := range pins {
		if pin != pins[0] || !strings.HasPrefix(pin, "sha256:") || len(pin) != 7+64 {
			t.Errorf("pins %v", pins)
		}
	}
	var stored string
	if err := d.SQL.QueryRowContext(t.Context(), "SELECT sealed FROM fairlead_secret").Scan(&stored); err != nil ||
		strings.Contains(stored, "PRIVATE KEY") {
		t.Errorf("the database holds the key in clear, or nothing (%v)", err)
	}
}

func testWrongKeyFile(t *testing.T, d *storetest.DB) {
	key, _ := newKeyring(t)
	other, _ := newKeyring(t)
	s := d.Open(t)
	if _, err := identity.LoadOrCreateAuthority(t.Context(), s, key); err != nil {
		t.Fatal(err)
	}
	if _, err := identity.LoadOrCreateAuthority(t.Context(), s, other); !errors.Is(err, identity.ErrWrongKey) ||
		!strings.Contains(err.Error(), "same key file as the other bridges") {
		t.Error(err)
	}
}

func testServerHandshake(t *testing.T, d *storetest.DB) {
	key, _ := newKeyring(t)
	authority, err := identity.LoadOrCreateAuthority(t.Context(), d.Open(t), key)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := tls.Listen("tcp",
		"127.0.0.1:0", identity.AgentTLSConfig(authority.ServerCertificate(identity.ServerNames("spin-clouddriver-0",
			[]string{"bridge.spinnaker.svc", "10.1.2.3"}))))
	if err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	group.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_ = conn.(*tls.Conn).HandshakeContext(t.Context())
			_ = conn.Close()
		}
	})
	defer group.Wait()
	defer listener.Close()
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(authority.PEM()) {
		t.Fatal("the authority's certificate is not PEM")
	}
	for _, name := range []string{"127.0.0.1", "localhost", "spin-clouddriver-0", "bridge.spinnaker.svc", "10.1.2.3"} {
		conn, err := (&tls.Dialer{Config: &tls.Config{RootCAs: pool, ServerName: name,
			NextProtos: []string{"h2"}}}).DialContext(t.Context(), "tcp", listener.Addr().String())
		if err != nil {
			t.Errorf("as %s: %v", name, err)
			continue
		}
		state := conn.(*tls.Conn).ConnectionState()
		// The chain includes the CA, so that a pin is enough to verify it.
		if n := len(state.PeerCertificates); n != 2 || state.NegotiatedProtocol != "h2" {
			t.Errorf("%d certificates, protocol %q", n, state.NegotiatedProtocol)
		}
		sum := sha256.Sum256(state.PeerCertificates[1].RawSubjectPublicKeyInfo)
		if pin := "sha256:" + hex.EncodeToString(sum[:]); pin != authority.Pin() {
			t.Errorf("pin %s, authority says %s", pin, authority.Pin())
		}
		_ = conn.Close()
	}
	if _, err := (&tls.Dialer{Config: &tls.Config{RootCAs: pool, ServerName: "elsewhere"}}).DialContext(t.Context(),
		"tcp", listener.Addr().String()); err == nil {
		t.Error("a name that was not configured is trusted")
	}
	if _, err := (&tls.Dialer{Config: &tls.Config{RootCAs: pool, ServerName: "localhost",
		MaxVersion: tls.VersionTLS11}}).DialContext(t.Context(), "tcp", listener.Addr().String()); err == nil {
		t.Error("TLS 1.1 is accepted")
	}
	if block, _ := pem.Decode(authority.PEM()); block == nil || block.Type != "CERTIFICATE" {
		t.Error("PEM of the authority")
	}
}

func startTokenManager(t *testing.T, s *store.Store) *identity.TokenManager {
	t.Helper()
	tokens := identity.NewTokenManager(s, slog.New(slog.DiscardHandler))
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)
	go func() { done <- tokens.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return tokens
}

func isDone(i identity.Identity) bool {
	select {
	case <-i.Invalidated:
		return true
	default:
		return false
	}
}

func testTokenLifecycle(t *testing.T, d *storetest.DB) {
	ctx, s := t.Context(), d.Open(t)
	tokens := startTokenManager(t, s)
	id, text, err := tokens.Create(ctx, []string{"prod-*", "stage"}, 0, "for prod")
	if err != nil || !strings.HasPrefix(text, identity.TokenPrefix) {
		t.Fatal(text, err)
	}
	authenticated, err := tokens.Authenticate(ctx, text)
	if err != nil || authenticated.TokenID != id || !authenticated.Allows("prod-eu") ||
		!authenticated.Allows("stage") || authenticated.Allows("test") || isDone(authenticated) {
		t.Fatalf("%+v, %v", authenticated, err)
	}
	for _, wrong := range []string{"", "flt_", text + "x", strings.TrimPrefix(text, "flt_"),
		"flt_" + strings.Repeat("A", 43)} {
		if _, err := tokens.Authenticate(ctx, wrong); !errors.Is(err, identity.ErrUnauthenticated) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
	// The token's secret must not be in the database.
	if dump := strings.Join(d.QueryStrings(t,
		"SELECT CONCAT_WS('|', id, HEX(hash), patterns, description) FROM fairlead_token"),
		"\n"); strings.Contains(dump, text) || strings.Contains(dump, hex.EncodeToString([]byte(text))) {
		t.Errorf("the database holds the token: %s", dump)
	}
	if err := tokens.Revoke(ctx, id); err != nil {
		t.Fatal(err)
	}
	if !isDone(authenticated) {
		t.Error("the token's identity is still valid after revocation")
	}
	if _, err := tokens.Authenticate(ctx, text); !errors.Is(err, identity.ErrUnauthenticated) {
		t.Errorf("revoked: %v", err)
	}
	if err := tokens.Revoke(ctx, "nothing"); !errors.Is(err, identity.ErrTokenNotFound) {
		t.Errorf("revoke an unknown token: %v", err)
	}

	shortID, short, err := tokens.Create(ctx, []string{"*"}, time.Hour, "")
	if err != nil {
		t.Fatal(err)
	}
	authenticated, err = tokens.Authenticate(ctx, short)
	if err != nil {
		t.Fatal(err)
	}
	// Leave one second of the hour only now, so that authentication does not race the expiry.
	d.ExecAndLog(t, "UPDATE fairlead_token SET expires = expires - ? WHERE id = ?", (time.Hour - time.Second).Milliseconds(),
		shortID)
	select {
	case <-authenticated.Invalidated:
	case <-time.After(time.Minute):
		t.Error("the token did not expire")
	}
	if _, err := tokens.Authenticate(ctx, short); !errors.Is(err, identity.ErrUnauthenticated) {
		t.Errorf("expired: %v", err)
	}
	// The time of last use is written periodically.
	var list []store.Token
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if list, err = tokens.List(ctx); err != nil || len(list) > 0 && list[0].LastUsedAt != 0 {
			break
		}
	}
	if err != nil || len(list) != 2 || list[0].LastUsedAt == 0 || list[0].RevokedAt == 0 || list[1].ExpiresAt == 0 {
		t.Errorf("%+v, %v", list, err)
	}
	if _, _, err := tokens.Create(ctx, []string{"a/b"}, 0, ""); err == nil {
		t.Error("a bad pattern was accepted")
	}
	if _, _, err := tokens.Create(ctx, []string{"a"}, 0, strings.Repeat("x", 256)); err == nil {
		t.Error("a long description was accepted")
	}
}

func testTokensAcrossBridges(t *testing.T, d *storetest.DB) {
	ctx := t.Context()
	local, remote := startTokenManager(t, d.Open(t)), startTokenManager(t, d.Open(t))
	id, text, err := remote.Create(ctx, []string{"*"}, 0, "")
	if err != nil {
		t.Fatal(err)
	}
	// The token works immediately, before the next poll.
	authenticated, err := local.Authenticate(ctx, text)
	if err != nil {
		t.Fatal(err)
	}
	if err := remote.Revoke(ctx, id); err != nil {
		t.Fatal(err)
	}
	select {
	case <-authenticated.Invalidated:
	case <-time.After(time.Minute):
		t.Error("the revocation did not arrive")
	}
	_, second, err := local.Create(ctx, []string{"*"}, 0, "")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := local.Authenticate(ctx, second); err != nil {
		t.Fatal(err)
	}
	d.Exec(t, "RENAME TABLE fairlead_token TO away")
	if _, err := local.Authenticate(ctx, second); err != nil {
		t.Errorf("a known token without the database: %v", err)
	}
	if _, err := local.Authenticate(ctx, "flt_unknown"); !errors.Is(err, identity.ErrUnavailable) ||
		errors.Is(err, identity.ErrUnauthenticated) {
		t.Errorf("an unknown token without the database: %v", err)
	}
	d.Exec(t, "RENAME TABLE away TO fairlead_token")
	// Deleting the row also invalidates the token.
	authenticated, err = local.Authenticate(ctx, second)
	if err != nil {
		t.Fatal(err)
	}
	d.ExecAndLog(t, "DELETE FROM fairlead_token")
	select {
	case <-authenticated.Invalidated:
	case <-time.After(time.Minute):
		t.Error("the deletion did not arrive")
	}
}

func testTokenKinds(t *testing.T, d *storetest.DB) {
	ctx, tokens, shop := t.Context(), startTokenManager(t, d.Open(t)), []string{"shop"}
	for _, spec := range []identity.TokenSpec{
		{Patterns: shop}, {Patterns: shop, ManagerPatterns: shop}, {Patterns: shop, IssuerPatterns: shop},
		{Role: identity.RoleOperator}, {Role: identity.RoleTeamViewer, Patterns: shop},
	} {
		id, secret, err := tokens.CreateFromSpec(ctx, spec)
		must.NoError(t, err)
		isUser := spec.Role != ""
		user, userErr := tokens.AuthenticateUser(ctx, secret)
		agent, certificateErr := tokens.AgentIdentity(ctx, id)
		agentErr := errorOf(tokens.Authenticate(ctx, secret))
		if (userErr == nil) != isUser || (agentErr != nil) != isUser || (certificateErr != nil) != isUser {
			t.Errorf("%+v: as a user: %v; as an agent: %v; in a certificate: %v",
				spec, userErr, agentErr, certificateErr)
		}
		if user.Role != spec.Role || !slices.Equal(agent.ManagerPatterns(), spec.ManagerPatterns) ||
			!slices.Equal(agent.TeamPatterns(), spec.IssuerPatterns) {
			t.Errorf("%+v: got the user %+v and the agent %+v", spec, user, agent)
		}
		if !isUser && (agent.DenialReason("shop") != "" || agent.DenialReason("bank") == "") {
			t.Errorf("%+v: the agent is not limited to its accounts", spec)
		}
	}
	if _, err := tokens.AgentIdentity(ctx, "unknown"); !errors.Is(err, identity.ErrUnauthenticated) {
		t.Errorf("the certificate of an unknown token: got %v", err)
	}
	for _, spec := range []identity.TokenSpec{
		{Role: identity.RoleOperator, MaxUses: 1}, {Patterns: shop, MaxUses: -1}, {Patterns: shop, TTL: -1},
	} {
		if spec.Validate() == nil {
			t.Errorf("%+v is valid", spec)
		}
	}
}

// testStatementFailures fails each statement of each call in turn. An agent that is rejected instead of asked to retry
// discards its certificate.
func testStatementFailures(t *testing.T, d *storetest.DB) {
	const unsupportedStatement = 1235 // The store does not retry this MySQL error.
	ctx, proxy := t.Context(), d.NewFaultProxy(t)
	s, log := proxy.DB.Open(t), slog.New(slog.DiscardHandler)
	key, _ := newKeyring(t)
	authority, err := identity.LoadOrCreateAuthority(ctx, s, key)
	must.NoError(t, err)

	var tokens *identity.TokenManager
	var join, renewal identity.EnrollRequest
	var id string
	enroll := func(request identity.EnrollRequest) (identity.EnrollResult, error) {
		return identity.NewAgentAuthenticator(identity.AgentAuthConfig{Tokens: tokens, Log: log,
			Authority: func() *identity.Authority { return authority }}).Enroll(ctx, request)
	}
	for name, call := range map[string]func() error{
		"enroll": func() error { return errorOf(enroll(join)) },
		"renew":  func() error { return errorOf(enroll(renewal)) },
		"revoke": func() error { return tokens.Revoke(ctx, id) },
		"create": func() error { _, _, err := tokens.Create(ctx, []string{"a"}, 0, ""); return err },
		"CA":     func() error { return errorOf(identity.LoadOrCreateAuthority(ctx, s, key)) },
		"receipt key": func() error {
			d.Exec(t, "DELETE FROM fairlead_secret WHERE name <> 'ca'")
			return errorOf(identity.LoadOrCreateReceiptKey(ctx, s, key))
		},
	} {
		for position := 1; ; position++ {
			proxy.InjectFault(0, storetest.Fault{})
			tokens = identity.NewTokenManager(s, log)
			join = newJoinRequest(t, tokens)
			enrolled, err := enroll(join)
			must.NoError(t, err)
			id = enrolled.Identity.TokenID
			renewal = identity.EnrollRequest{Certificate: enrolled.Certificates[0], CSR: join.CSR}

			tokens = identity.NewTokenManager(s, log) // This bridge has not cached the token.
			proxy.InjectFault(position, storetest.Fault{ErrorNumber: unsupportedStatement})
			err = call()
			statements := proxy.Statements()
			if position > len(statements) {
				must.NoError(t, err)
				break
			}
			if err == nil || errors.Is(err, identity.ErrUnauthenticated) || errors.Is(err, identity.ErrTokenNotFound) {
				t.Errorf("%s: got %v after %.100q failed", name, err, statements[position-1])
			}
		}
	}
}

func TestTokenManager_RateLimitsUnknownTokens(t *testing.T) {
	s := &countingStore{}
	tokens := identity.NewTokenManager(s, slog.New(slog.DiscardHandler))
	unavailable := 0
	for range 500 {
		if _, err := tokens.Authenticate(t.Context(), "flt_guess"); errors.Is(err, identity.ErrUnavailable) {
			unavailable++
		}
	}
	if s.lookups > 120 || unavailable < 380 {
		t.Errorf("500 guesses caused %d database lookups, and %d were rate limited", s.lookups, unavailable)
	}
}

// countingStore has no tokens and counts lookups.
type countingStore struct {
	identity.TokenStore

	lookups int
}

func (s *countingStore) TokenByHash(context.Context, [32]byte) (store.Token, bool, error) {
	s.lookups++
	return store.Token{}, false, nil
}
