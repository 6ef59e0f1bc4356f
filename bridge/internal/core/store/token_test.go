package store_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func testRedeemToken(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	expect := func(id string, key byte, want store.RedeemResult) {
		t.Helper()
		if got, err := s.RedeemToken(ctx, id, [32]byte{key}, "agent"); err != nil || got != want {
			t.Errorf("token %q with key %d: got %d, %v; want %d", id, key, got, err, want)
		}
	}
	for id, maxUses := range map[string]int{"single": 1, "valid": 2, "revoked": 2, "expired": 2, "restored": 2} {
		must.NoError(t, s.PutToken(ctx, store.Token{ID: id, Hash: sha256.Sum256([]byte(id)), MaxUses: maxUses}, 0))
		expect(id, 1, store.Redeemed)
	}
	must.NoError(t, errorOf(s.RevokeToken(ctx, "revoked")))
	d.Exec(t, `UPDATE fairlead_token SET expires = 1 WHERE id = 'expired'`)
	d.Exec(t, `UPDATE fairlead_token SET created = 1 WHERE id = 'restored'`)
	d.Exec(t, `INSERT INTO fairlead_continuity VALUES ('restore', 1, 2)`)

	expect("unknown", 1, store.RedeemNotFound)
	expect("revoked", 1, store.RedeemRevoked)
	for id, want := range map[string]store.RedeemResult{"single": store.RedeemExhausted, "valid": store.Redeemed,
		"expired": store.RedeemExpired, "restored": store.RedeemRestored} {
		expect(id, 2, want)
		expect(id, 1, store.Redeemed) // An enrolled key can still renew its certificate.
	}
	rejected := listKeys(func(token store.Token) string { return token.ID })(s.TokensRejectedSince(ctx, 0))
	slices.Sort(rejected.keys)
	if want := []string{"expired", "restored", "single"}; rejected.err != nil || !slices.Equal(rejected.keys, want) {
		t.Errorf("got the rejected tokens %q, %v; want %q", rejected.keys, rejected.err, want)
	}
	if token, _, err := s.TokenByID(ctx, "restored"); err != nil || token.ExpiresAt != 2 {
		t.Errorf("got %+v, %v; want a token that expired with the restore", token, err)
	}

	// A key whose earlier enrollment a restore has lost displaces the key that enrolled later.
	earlier := [32]byte{9}
	for _, id := range []string{"single", "unknown"} {
		must.NoError(t, s.RestoreTokenKey(ctx, store.TokenKey{TokenID: id, Hash: earlier[:], EnrolledAt: 1}))
	}
	expect("single", 9, store.Redeemed)
	expect("single", 1, store.RedeemExhausted)
	if keys, err := s.KeysOfToken(ctx, "unknown"); err != nil || len(keys) > 0 {
		t.Errorf("got %+v, %v; want no keys of an unknown token", keys, err)
	}
}

// Every enrollment adds decisions, so a query that scans them for each token stalls the bridges of a large fleet.
func TestTokens_ScanNoDecisions(t *testing.T) {
	t.Parallel()
	const tokens, decisions = 20, 2000
	d := storetest.Migrated(t)
	s, ctx := d.Open(t), t.Context()
	if d.IsPostgres {
		d.SQL.SetMaxIdleConns(0) // PostgreSQL publishes the counters of a session when it ends.
	}
	for n := range byte(tokens) {
		id := fmt.Sprint(n)
		must.NoError(t, s.PutToken(ctx, store.Token{ID: id, Hash: [32]byte{n}}, 0))
		_, err := s.RedeemToken(ctx, id, [32]byte{n}, "agent")
		must.NoError(t, err)
	}
	var rows []string
	for n := range decisions {
		rows = append(rows, fmt.Sprintf("('decision-%d', 1, 0)", n))
	}
	d.Exec(t, "INSERT INTO fairlead_continuity (id, mark, restored) VALUES "+strings.Join(rows, ","))
	d.Exec(t, d.Pick("ANALYZE TABLE fairlead_continuity", "ANALYZE"))

	before, err := s.RowsScanned(ctx)
	must.NoError(t, err)
	_, err = s.Tokens(ctx)
	must.NoError(t, err)
	_, err = s.KeysOfToken(ctx, "1")
	must.NoError(t, err)
	_, err = s.TokensDigest(ctx)
	must.NoError(t, err)
	after, err := s.RowsScanned(ctx)
	must.NoError(t, err)
	if after-before > decisions/2 {
		t.Errorf("scanned %d rows for %d tokens", after-before, tokens)
	}
}
