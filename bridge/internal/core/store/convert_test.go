package store_test

import (
	"crypto/sha256"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// convertAgain runs the conversion on the rows that a test has added.
func convertAgain(t *testing.T, d *storetest.DB) *store.Store {
	t.Helper()
	d.Exec(t, "DELETE FROM fairlead_schema WHERE version_id = 59")
	return d.Open(t)
}

func TestConversion_GivesTokensTheLimitsOfTheirCreators(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	s, ctx := d.Open(t), t.Context()
	type limits struct{ team, manager []string }
	shops := []string{"shop-*"}
	want := map[string]limits{
		"operator": {}, "account-manager": {manager: shops}, "team-manager": {team: shops, manager: shops},
	}
	for role := range want {
		d.Exec(t, `INSERT INTO fairlead_token (id, hash, patterns, description, created, expires, last_used, revoked)
 VALUES (?, ?, '["shop-*"]', '', 1, 0, 0, 0)`, role, tokenHash(role))
		must.NoError(t, s.AddAuditEntry(ctx, store.AuditEntry{Actor: "user of " + role, Role: role,
			Action: "token.create", Detail: "id=" + role + " ttl=0s", Outcome: "ok"}))
		_, err := s.PutAccount(ctx, "shop-"+role, `{"@broughtBy":"token `+role+`"}`, "agent", store.AccountPreconditions{})
		must.NoError(t, err)
	}

	for range 2 { // A second conversion changes nothing.
		tokens, err := convertAgain(t, d).Tokens(ctx)
		must.NoError(t, err)
		for _, token := range tokens {
			hasLimits := slices.Equal(token.IssuerPatterns, want[token.ID].team) &&
				slices.Equal(token.ManagerPatterns, want[token.ID].manager)
			if !hasLimits || !slices.Equal(token.AccountPatterns, shops) {
				t.Errorf("the token of the %s is %+v", token.ID, token)
			}
		}
		owned := d.QueryStrings(t, `SELECT name FROM fairlead_account WHERE declaration LIKE '%"team token %'`)
		if len(tokens) != len(want) || !slices.Equal(owned, []string{"shop-team-manager"}) {
			t.Errorf("got %d tokens, and a team owns %q", len(tokens), owned)
		}
	}
}

func tokenHash(id string) []byte {
	hash := sha256.Sum256([]byte(id))
	return hash[:]
}

func TestConversion_RedactsAndIndexesOperationsInBatches(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	const count = 1200 // The batches end between rows with the same start time.
	var operations []store.Operation
	for i := range count {
		operations = append(operations, store.Operation{ID: strings.Repeat("0", i%3) + time.Duration(i).String(),
			Verb: "apply", Target: "n/Secret db", Mutation: true, Outcome: "failed", Reason: "Invalid hunter2"})
	}
	must.NoError(t, d.Open(t).PutOperations(t.Context(), operations))
	d.Exec(t, "UPDATE fairlead_operation SET started = 1, objects = NULL, reason = 'Invalid hunter2', secret_free = FALSE")

	convertAgain(t, d)

	converted := d.CountRows(t, "fairlead_operation", "reason NOT LIKE '%hunter2%' AND objects LIKE 'secret/n/db%'")
	if converted != count {
		t.Errorf("%d of %d operations are converted", converted, count)
	}
}

func TestMigrate_WaitsUntilUnsupportedBridgeStops(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	must.NoError(t, d.Open(t).RegisterBridge(t.Context(), store.Bridge{Name: "old", Version: "v0.6.0"}))
	s, err := store.Open(store.Options{DSN: d.DSN, Log: slog.New(slog.DiscardHandler)})
	must.NoError(t, err)
	defer s.Close()

	err = s.Migrate(t.Context())
	if err == nil || !strings.Contains(err.Error(), "bridge old has version 0.6.0; upgrade it to 0.7.0 first") {
		t.Errorf("got the error %v", err)
	}

	d.Exec(t, "UPDATE fairlead_bridge SET heartbeat = 1")
	must.NoError(t, s.Migrate(t.Context()))
}
