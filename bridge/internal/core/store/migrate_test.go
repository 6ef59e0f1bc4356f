package store_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

// testPermanentMigrationErrors verifies that permanent errors abort startup, and that transient errors are retried.
func testPermanentMigrationErrors(t *testing.T, d *storetest.DB) {
	s, err := store.Open(store.Options{DSN: d.DSN, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	migration := func(statement string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte("-- +goose Up\n" + statement + ";\n-- +goose Down\nSELECT 1;\n")}
	}
	migrate := func(timeout time.Duration, files fstest.MapFS) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		return s.MigrateWithFiles(ctx, files)
	}
	one := migration("CREATE TABLE fairlead_one (a INT)")
	three := migration("CREATE TABLE fairlead_three (a INT)")
	if err := migrate(time.Minute, fstest.MapFS{"00001_one.sql": one, "00003_three.sql": three}); err != nil {
		t.Fatal(err)
	}
	// The order matters, because each case builds on the migrations that the previous cases applied.
	for _, c := range []struct {
		name  string
		files fstest.MapFS
		want  string
	}{
		{"duplicate version", fstest.MapFS{"00001_one.sql": one, "00001_other.sql": three},
			"duplicate migration version 1"},
		{"out of order", fstest.MapFS{"00001_one.sql": one, "00002_two.sql": three,
			"00003_three.sql": three}, "missing (out-of-order) migration"},
		{"table already exists", fstest.MapFS{"00001_one.sql": one, "00003_three.sql": three, "00004_four.sql": one,
			"00005_five.sql": one}, "already exists"},
		{"invalid SQL", fstest.MapFS{"00001_one.sql": one, "00003_three.sql": three, "00004_four.sql": one,
			"00006_six.sql": migration("CREATE NOTHING")}, "syntax"},
	} {
		if err := migrate(time.Minute, c.files); err == nil || errors.Is(err, context.DeadlineExceeded) ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
	transient := fstest.MapFS{"00001_one.sql": one, "00003_three.sql": three, "00004_four.sql": one,
		"00007_seven.sql": migration("INSERT INTO fairlead_later VALUES (1)")}
	if err := migrate(300*time.Millisecond, transient); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("missing table: got %v, want retries until the deadline", err)
	}
	d.Exec(t, "CREATE TABLE fairlead_later (a INT)")
	if err := migrate(time.Minute, transient); err != nil {
		t.Error(err)
	}
}

// Altering a table with millions of rows takes minutes. The short read timeout stands in for the one-minute timeout of
// other statements.
func TestMigrate_IgnoresReadTimeout(t *testing.T) {
	d := storetest.StartMySQL(t).NewDatabase(t)
	cfg, err := mysql.ParseDSN(d.DSN)
	if err != nil {
		t.Fatal(err)
	}
	cfg.ReadTimeout = time.Second
	s, err := store.Open(store.Options{DSN: cfg.FormatDSN(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	slow := "-- +goose Up\nCREATE TABLE fairlead_slow AS SELECT SLEEP(3) AS a;\n-- +goose Down\nSELECT 1;\n"
	d.Open(t) // Apply the real migrations without the short timeout.
	files := fstest.MapFS{"09999_slow.sql": &fstest.MapFile{Data: []byte(slow)}}
	for _, m := range store.Migrations() {
		files[m.File] = &fstest.MapFile{Data: m.Content}
	}
	start := time.Now()
	if err := s.MigrateWithFiles(ctx, files); err != nil {
		t.Fatal(err)
	}
	if rows := d.CountRows(t, "fairlead_slow", "TRUE"); rows != 1 || time.Since(start) < 3*time.Second {
		t.Errorf("%d rows after %s", rows, time.Since(start))
	}
}

// The test simulates a bridge that was interrupted during each migration, by running all but its last statements.
func TestMigrate_CompletesInterruptedMigrations(t *testing.T) {
	server := storetest.StartMySQL(t)
	reference := server.NewDatabase(t)
	reference.Open(t)
	for remaining := range 4 {
		t.Run(fmt.Sprint(remaining, " statements remain"), func(t *testing.T) {
			testInterruptedMigrations(t, server.NewDatabase(t), reference, remaining)
		})
	}
}

func testInterruptedMigrations(t *testing.T, d, reference *storetest.DB, remaining int) {
	s, err := store.Open(store.Options{DSN: d.DSN, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	d.Exec(t, `CREATE TABLE fairlead_schema (id bigint(20) unsigned NOT NULL AUTO_INCREMENT, version_id bigint NOT NULL, is_applied boolean NOT NULL, tstamp datetime NULL default CURRENT_TIMESTAMP, PRIMARY KEY(id))`)
	applied := fstest.MapFS{}
	for _, m := range store.Migrations() {
		for _, statement := range m.Up[:max(1, len(m.Up)-remaining)] {
			d.Exec(t, statement)
		}
		applied[m.File] = &fstest.MapFile{Data: m.Content}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		err := s.MigrateWithFiles(ctx, applied)
		cancel()
		if err != nil {
			t.Fatalf("%s: %v", m.File, err)
		}
	}
	if err := s.MigrateWithRetry(t.Context()); err != nil {
		t.Error(err)
	}
	const schema = `SELECT CONCAT(table_name, '.', column_name, ' ', column_type) FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name LIKE 'fairlead%'
 UNION ALL SELECT CONCAT(table_name, ' ', index_name, ' ', column_name) FROM information_schema.statistics WHERE table_schema = DATABASE() AND table_name LIKE 'fairlead%' ORDER BY 1`
	if got, want := d.QueryStrings(t, schema), reference.QueryStrings(t, schema); !slices.Equal(got, want) {
		t.Errorf("the schema differs from an uninterrupted migration:\n%s\nwant\n%s", strings.Join(got, "\n"),
			strings.Join(want, "\n"))
	}
}
