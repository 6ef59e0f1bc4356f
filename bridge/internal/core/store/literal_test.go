package store_test

import (
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/seed"
)

// testLiteralEscaping verifies that no value can escape its quotes, regardless of the character set in the DSN.
func testLiteralEscaping(t *testing.T, d *storetest.DB) {
	inputs := []string{
		"", "'", "\\", "\\'", "'\\", `''\\''`, `\'); DROP TABLE cats_v1_pod; -- `, "a\x00b\n\r\x1a\t\"`?%_",
		"größe 漢字 😀 \\ '", "\u00bf'", "誠'", "縗\\", "?", ":x", "/*", "#", strings.Repeat("'\\", 3000),
	}
	random := seed.Rand(t)
	for range 200 {
		var text strings.Builder
		for range random.IntN(40) {
			text.WriteRune([]rune("'\\\"\x00\n縗誠é😀ab;-")[random.IntN(13)])
		}
		inputs = append(inputs, text.String())
	}
	dsns := []string{d.DSN, d.DSN + "&charset=latin1",
		d.DSN + "&charset=utf8mb4&collation=utf8mb4_bin&sql_mode=%27NO_BACKSLASH_ESCAPES,ANSI_QUOTES%27"}
	if d.IsPostgres {
		dsns = []string{d.DSN, d.DSN + "&client_encoding=LATIN1&standard_conforming_strings=off"}
		for i := range inputs { // testErrorClassification checks that a NUL byte is rejected.
			inputs[i] = strings.ReplaceAll(inputs[i], "\x00", "{,}")
		}
	}
	if _, _, err := d.Open(t).Attach(t.Context(), "a", "i", 0); err != nil {
		t.Fatal(err)
	}
	for _, dsn := range dsns {
		s, err := store.Open(store.Options{DSN: dsn, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if err := errors.Join(s.Migrate(t.Context()), s.EnsureTables(t.Context(), "cats_v1_pod",
			"cats_v1_pod_rel")); err != nil {
			t.Fatal(err)
		}
		var change store.TableChange
		change.RowTable, change.LinkTable = "cats_v1_pod", "cats_v1_pod_rel"
		for i, text := range inputs {
			row := store.Row{ID: fmt.Sprint(i) + truncateUTF8(text, 100), CachingAgent: "a'\\" + truncateUTF8(text, 50),
				BodyHash: "h", Body: text}
			change.RowsToPut = append(change.RowsToPut, row)
			change.LinksToPut = append(change.LinksToPut, store.Link{UUID: fmt.Sprint(i), ID: row.ID, RelID: row.ID,
				RelAgent: row.CachingAgent, RelType: "t'\\"})
		}
		write := func(c store.TableChange) {
			t.Helper()
			if _, err := s.WriteCache(t.Context(), []store.Fence{{Account: "a", HolderInstance: "i", Epoch: 1}},
				func(map[string]bool) []store.TableChange { return []store.TableChange{c} }); err != nil {
				t.Fatal(err)
			}
		}
		write(change)
		for _, r := range change.RowsToPut {
			if n := d.CountRows(t, "cats_v1_pod", "HEX(id) = ? AND HEX(agent) = ? AND HEX(body) = ?", toHex(r.ID),
				toHex(r.CachingAgent), toHex(r.Body)); n != 1 {
				t.Fatalf("%q was not stored verbatim", r)
			}
			if n := d.CountRows(t, "cats_v1_pod_rel", "HEX(id) = ? AND HEX(rel_agent) = ?", toHex(r.ID),
				toHex(r.CachingAgent)); n != 1 {
				t.Fatalf("the link of %q was not stored verbatim", r)
			}
		}
		deletion := store.TableChange{RowTable: change.RowTable, LinkTable: change.LinkTable,
			RowsToDelete: change.RowsToPut}
		for _, l := range change.LinksToPut {
			deletion.LinkUUIDsToDelete = append(deletion.LinkUUIDsToDelete, l.UUID)
		}
		write(deletion)
		if n := d.CountRows(t, "cats_v1_pod", "TRUE") + d.CountRows(t, "cats_v1_pod_rel", "TRUE"); n != 0 {
			t.Errorf("%d rows and links are left", n)
		}
	}
}

func toHex(text string) string { return strings.ToUpper(hex.EncodeToString([]byte(text))) }

func truncateUTF8(text string, n int) string {
	if len(text) > n {
		text = strings.ToValidUTF8(text[:n], "")
	}
	return text
}
