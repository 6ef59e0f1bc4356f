package store_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestChangeLog_WarnsOnceWhileUnreadable(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	var output strings.Builder
	s, err := store.Open(store.Options{DSN: d.DSN, Log: slog.New(slog.NewTextHandler(&output, nil))})
	must.NoError(t, err)
	defer s.Close()
	tokens := &store.ChangeCursor{Kind: store.TokenChanges, Digest: s.TokensDigest}
	accounts := &store.ChangeCursor{Kind: store.AccountChanges, Digest: s.AccountsDigest}
	ignore := func(store.Changes) error { return nil }
	expect := func(wantWarnings, wantRecoveries int) {
		t.Helper()
		for _, cursor := range []*store.ChangeCursor{tokens, accounts, tokens, accounts} {
			must.NoError(t, s.ApplyChanges(t.Context(), cursor, ignore))
		}
		warnings := strings.Count(output.String(), `level=WARN msg="cannot read the change log`)
		recoveries := strings.Count(output.String(), "the change log is readable again")
		if warnings != wantWarnings || recoveries != wantRecoveries {
			t.Fatalf("want %d warnings and %d recoveries, got:\n%s", wantWarnings, wantRecoveries, output.String())
		}
	}

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if s.ApplyChanges(canceled, tokens, ignore) == nil {
		t.Error("a canceled poll succeeded")
	}
	expect(0, 0)

	for i := range 2 {
		d.Exec(t, "ALTER TABLE fairlead_change RENAME TO hidden_change")
		expect(i+1, i)
		d.Exec(t, "ALTER TABLE hidden_change RENAME TO fairlead_change")
		expect(i+1, i+1)
	}
}

func TestPruneChanges_ScansNoRecentEntries(t *testing.T) {
	t.Parallel()
	const entries, maxRows = 2000, 50
	d := storetest.Migrated(t)
	s, ctx := d.Open(t), t.Context()
	d.Exec(t, "INSERT INTO fairlead_change (nonce, created, changed) VALUES (1, 1, '{}'), (1, 2, '{}')"+
		strings.Repeat(", (1, 9000000000000, '{}')", entries))
	d.Exec(t, d.Pick("ANALYZE TABLE fairlead_change", "ANALYZE"))

	before, err := s.RowsScanned(ctx)
	must.NoError(t, err)
	must.NoError(t, s.PruneChanges(ctx))
	after, err := s.RowsScanned(ctx)
	must.NoError(t, err)
	if after-before > maxRows {
		t.Errorf("scanned %d rows, want at most %d", after-before, maxRows)
	}
}
