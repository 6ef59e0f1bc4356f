package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// fakeDatabase returns a fixed result.
type fakeDatabase store.Diagnostics

func (d fakeDatabase) Diagnose(context.Context) (store.Diagnostics, error) {
	return store.Diagnostics(d), nil
}

func TestCacheLag_FailsAboveMaxBacklog(t *testing.T) {
	for name, c := range map[string]struct {
		backlog  *time.Duration
		database fakeDatabase
		level    Level
		text     string
	}{
		"delayed":        {new(95 * time.Second), fakeDatabase{}, Fault, "the database db:3306 are delayed by 1m35s"},
		"busy":           {new(time.Second), fakeDatabase{}, OK, "within the limit"},
		"a replica":      {new(time.Hour), fakeDatabase{ReadOnly: true}, Skipped, "not writable"},
		"no bridge runs": {nil, fakeDatabase{}, Skipped, "requires a running bridge"},
	} {
		findings := Run(t.Context(), &Target{Database: c.database, DatabaseAddress: "db:3306", CacheLag: c.backlog})
		if !slices.ContainsFunc(findings, func(f Finding) bool {
			return f.Check == "database-keeps-up" && f.Level == c.level && strings.Contains(f.Text, c.text)
		}) {
			t.Errorf("%s: want %s with %q in %+v", name, c.level, c.text, findings)
		}
	}
}

func TestDatabaseReachable_ReportsUntrustedCA(t *testing.T) {
	err := fmt.Errorf("examine: %w", &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}})
	findings := checkDatabaseReachable(t.Context(), &checkInput{Target: &Target{DatabaseAddress: "db:3306"},
		dbErr: err})
	if len(findings) != 1 || !strings.Contains(findings[0].Fix, "database.caFile") {
		t.Errorf("%+v", findings)
	}
}

func TestArmoryTables_OnlyWarnsDuringMigration(t *testing.T) {
	for connected, want := range map[bool][2]Level{false: {Warning, Warning}, true: {Fault, OK}} {
		findings := map[string]Finding{}
		for _, f := range Run(t.Context(), &Target{Database: fakeDatabase{OldPlugin: []string{"kubesvc_cache"}},
			Now: time.Now(), Plugin: &PluginStatus{Connected: connected, ListeningSince: time.Now().Add(-time.Hour)}}) {
			findings[f.Check] = f
		}
		tables, loaded := findings["old-plugin-tables"], findings["plugin-loaded"]
		if [2]Level{tables.Level, loaded.Level} != want || !strings.Contains(tables.Fix, "migrate-from-armory.md") {
			t.Errorf("plugin connected: %v\n%+v\n%+v", connected, tables, loaded)
		}
	}
}

func TestDatabaseReachable_NamesCredentialSettingsInUse(t *testing.T) {
	for want, database := range map[string]config.Database{
		"user in database.dsn and the password in database.dsn":           {},
		"user in database.user and the password in database.passwordFile": {User: "u", PasswordFile: "/p"},
	} {
		findings := checkDatabaseReachable(t.Context(), &checkInput{
			Target: &Target{Config: &config.Config{Database: database}}, dbErr: &mysql.MySQLError{Number: 1045}})
		if len(findings) != 1 || !strings.Contains(findings[0].Fix, want) {
			t.Errorf("want %q in %+v", want, findings)
		}
	}
}

func TestDatabaseReachable_AdviceFitsPollingMode(t *testing.T) {
	for number, want := range map[uint16]string{1044: "GRANT", 1049: "create the database", 1105: "server's log"} {
		findings := checkDatabaseReachable(t.Context(), &checkInput{
			Target: &Target{CacheMode: config.CacheModePolling}, dbErr: &mysql.MySQLError{Number: number}})
		if len(findings) != 1 || !strings.Contains(findings[0].Fix, want) ||
			strings.Contains(findings[0].Fix, "Clouddriver") && !strings.Contains(findings[0].Fix, "in SQL mode") {
			t.Errorf("error %d: want %q in %+v", number, want, findings)
		}
	}
}

// failingDatabase is a fake whose diagnosis fails.
type failingDatabase struct{ err error }

func (d failingDatabase) Diagnose(context.Context) (store.Diagnostics, error) {
	return store.Diagnostics{}, d.err
}

func TestRun_ReportsFullDiskAsStatusDoes(t *testing.T) {
	full := &mysql.MySQLError{Number: 1021}
	for _, target := range []*Target{
		{Database: fakeDatabase{}, WriteFailures: store.WriteFailures{DiskFull: full}},
		{Database: failingDatabase{full}, WriteFailures: store.WriteFailures{DiskFull: full}},
		{Database: failingDatabase{full}},
	} {
		got := ""
		for _, f := range Run(t.Context(), target) {
			if f.Fix == fullDiskFix {
				got += f.Check + " " + string(f.Code)
			}
		}
		if want := "database-writable DatabaseUnavailable"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
