package scan

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// newScannerWithMissingAccount returns a Scanner with one imported account, "gone", that Clouddriver no longer stores.
func newScannerWithMissingAccount(t *testing.T, d *storetest.DB) *Scanner {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	if err := identity.CreateKeyFile(file); err != nil {
		t.Fatal(err)
	}
	key, err := identity.ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	db, log := d.Open(t), slog.New(slog.DiscardHandler)
	dir := directory.New(directory.Options{Store: db, BridgeName: "one", Log: log})
	service := dynamic.New(dynamic.Options{
		Store: db, Registry: accounts.New(accounts.Options{Store: db, Directory: dir, Log: log}),
		Directory: dir, Keyring: key,
		BridgeName: "one", Log: log,
	})
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	var running sync.WaitGroup
	running.Go(func() {
		if err := service.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() { stop(); running.Wait() })
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if _, complete := service.List(); complete {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the dynamic accounts were not read")
		}
	}
	gone := dynamic.Definition{Name: "gone", AgentConfigJSON: "{}", Kubeconfig: []byte("{}")}
	if _, err := service.Add(t.Context(), dynamic.ChangeRequest{Actor: "x", Source: sourceScan, Origin: "stored:1"},
		gone, true); err != nil {
		t.Fatal(err)
	}
	d.Exec(t, `CREATE TABLE accounts (id varchar(255) PRIMARY KEY, type varchar(50), body json, last_modified_at bigint)`)
	d.Exec(t, `INSERT INTO accounts VALUES ('other', 'kubernetes', '{}', 1)`)
	return New(Options{Store: db, DynamicAccounts: service, BridgeName: "one", Rules: Rules{StoredPatterns: []string{"gone"}},
		Interval: time.Second, BatchSize: 1, Log: log})
}

// scanOnce scans the stored accounts once.
func (s *Scanner) scanOnce(t *testing.T) {
	t.Helper()
	if err := s.scan(t.Context(), StoredSource); err != nil {
		t.Fatal(err)
	}
}

// backdateMissing records the account as missing since an hour ago.
func (s *Scanner) backdateMissing(t *testing.T) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.missingSince[StoredSource]["gone"].IsZero() {
		t.Fatal("the account is not recorded as missing")
	}
	s.missingSince[StoredSource]["gone"] = time.Now().Add(-time.Hour)
}

func expectNotDeleted(t *testing.T, d *storetest.DB, when string) {
	t.Helper()
	if d.CountRows(t, "fairlead_dynamic", "name = 'gone' AND state NOT LIKE 'DELET%'") != 1 {
		t.Errorf("the account was deleted %s", when)
	}
}

func TestScanner_DeletesOnlyContinuouslyMissingAccounts(t *testing.T) {
	server := storetest.Start(t)
	t.Run("another bridge scanned in between", func(t *testing.T) {
		d := server.NewMigratedDatabase(t)
		s := newScannerWithMissingAccount(t, d)
		s.scanOnce(t)
		s.backdateMissing(t)
		d.Exec(t, `UPDATE fairlead_scan SET bridge = 'two', until = 9000000000000`)
		s.scanOnce(t)
		d.Exec(t, `UPDATE fairlead_scan SET until = 0`)
		s.scanOnce(t)
		expectNotDeleted(t, d, "although another bridge may have seen it a moment ago")
	})
	t.Run("a listing in between was empty", func(t *testing.T) {
		d := server.NewMigratedDatabase(t)
		s := newScannerWithMissingAccount(t, d)
		s.scanOnce(t)
		s.backdateMissing(t)
		d.Exec(t, `DELETE FROM accounts`)
		s.scanOnce(t)
		d.Exec(t, `INSERT INTO accounts VALUES ('other', 'kubernetes', '{}', 1)`)
		s.scanOnce(t)
		expectNotDeleted(t, d, "by the first account of a table that was empty")
	})
	t.Run("continuously missing", func(t *testing.T) {
		d := server.NewMigratedDatabase(t)
		s := newScannerWithMissingAccount(t, d)
		s.scanOnce(t)
		s.backdateMissing(t)
		s.scanOnce(t)
		if d.CountRows(t, "fairlead_dynamic", "name = 'gone' AND state NOT LIKE 'DELET%'") != 0 {
			t.Error("the account was not deleted")
		}
	})
	t.Run("gives up the lease without reported credentials", func(t *testing.T) {
		d := server.NewMigratedDatabase(t)
		s := newScannerWithMissingAccount(t, d)
		_, err := s.opts.DynamicAccounts.Add(t.Context(), dynamic.ChangeRequest{Actor: "x", Source: SourceAdoption,
			Origin: "stored:1+00"},
			dynamic.Definition{Name: "filed", AgentConfigJSON: "{}", Kubeconfig: []byte("{}")}, true)
		must.NoError(t, err)
		d.Exec(t, `INSERT INTO accounts VALUES ('filed', 'kubernetes', '{"kubeconfigFile": "/k"}', 1)`)
		keepsLease := func() bool {
			s.scanOnce(t)
			return d.CountRows(t, "fairlead_scan", "until > UNIX_TIMESTAMP(NOW(3)) * 1000") == 1
		}
		if keepsLease() {
			t.Error("the bridge kept the lease although it cannot detect changes to the file")
		}
		s.RecordPluginReport(
			PluginReport{Credentials: map[string]Credentials{"filed": {Problem: "the vault is sealed"}}})
		if !keepsLease() {
			t.Error("the bridge gave up the lease although the plugin reports the file")
		}
	})
}
