package bridge_test

import (
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// releasedInstalls match the recorded installs of releases. Each has the database (dump.sql), the key file (key), and
// the API responses of the released bridge as JSON.
var releasedInstalls = []string{"testdata/installs/*", "../../shared/compat/*"}

// postgresSuffix ends the name of an install that was recorded on PostgreSQL.
const postgresSuffix = "-postgres"

// isBefore040 reports whether an install predates 0.4.0, the first release that was recorded with unfinished work.
func isBefore040(install string) bool {
	return slices.Contains([]string{"e9634e3", "0.2.0", "0.3.0"},
		strings.TrimSuffix(filepath.Base(install), postgresSuffix))
}

// newInstallDatabase returns an empty database on the kind of server that an install uses.
func newInstallDatabase(t *testing.T, install string) *storetest.DB {
	t.Helper()
	if strings.HasSuffix(install, postgresSuffix) {
		return storetest.StartPostgres(t).NewDatabase(t)
	}
	return storetest.StartMySQL(t).NewDatabase(t)
}

func TestUpgrade_ReadsWhatAReleaseStored(t *testing.T) {
	t.Parallel()
	if *recordRelease != "" {
		recordInstall(t, filepath.Join("testdata/installs", *recordRelease))
		recordInstall(t, filepath.Join("testdata/installs", *recordRelease+postgresSuffix))
	}
	var installs []string
	for _, pattern := range releasedInstalls {
		found, err := filepath.Glob(filepath.Join(pattern, "dump.sql"))
		if err != nil {
			t.Fatal(err)
		}
		installs = append(installs, found...)
	}
	if len(installs) == 0 {
		t.Fatal("there is no install")
	}
	for _, dump := range installs {
		install := filepath.Dir(dump)
		t.Run(install, func(t *testing.T) {
			t.Parallel() // Most of the time is spent waiting.
			verifyInstall(t, install, loadInstall(t, install))
		})
		t.Run(install+" interrupted", func(t *testing.T) {
			t.Parallel()
			d := loadInstall(t, install)
			migrateWithInterruptions(t, d)
			verifyInstall(t, install, d)
		})
	}
}

// loadInstall returns the database of an install whose bridges have stopped.
func loadInstall(t *testing.T, install string) *storetest.DB {
	d := newInstallDatabase(t, install)
	loadDump(t, d, filepath.Join(install, "dump.sql"))
	d.Exec(t, "UPDATE fairlead_bridge SET heartbeat = heartbeat - ?", store.BridgeHeartbeatTimeout.Milliseconds()*2)
	d.DSN = pinClock(t, d, install)
	return d
}

// migrateWithInterruptions starts one store after another. Each loses its connection one statement later than the
// previous store, and then stops, until one completes the migration.
func migrateWithInterruptions(t *testing.T, d *storetest.DB) {
	proxy := d.NewFaultProxy(t)
	const maxAttempts = 500
	for statement := 1; statement <= maxAttempts; statement++ {
		proxy.InjectFault(statement, storetest.Fault{DisconnectAfterExecution: true})
		s, err := store.Open(store.Options{DSN: proxy.DB.DSN, Log: slog.New(slog.DiscardHandler)})
		must.NoError(t, err)
		err = s.Migrate(t.Context())
		_ = s.Close() // The proxy has closed a connection.
		if err == nil && len(proxy.Statements()) < statement {
			return
		}
	}
	t.Fatalf("the migration is incomplete after %d attempts", maxAttempts)
}

func verifyInstall(t *testing.T, install string, d *storetest.DB) {
	c := bridgetest.NewConfig(t, d.DSN)
	key, err := os.ReadFile(filepath.Join(install, "key"))
	if err != nil {
		t.Fatal(err)
	}
	c.KeyFile = filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(c.KeyFile, key, 0o600); err != nil {
		t.Fatal(err)
	}
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	verifySecretScrubbed(t, b, d, install)

	// fetch decodes the recorded response and the current response to the same request.
	fetch := func(file, method, request string, recorded, current proto.Message) {
		t.Helper()
		content, err := os.ReadFile(filepath.Join(install, file))
		if err != nil {
			t.Fatal(err)
		}
		lenient := protojson.UnmarshalOptions{DiscardUnknown: true} // Responses are not stored, and can lose fields.
		if err := lenient.Unmarshal(content, recorded); err != nil {
			t.Fatalf("%s: cannot parse the recorded response: %v", file, err)
		}
		code, body := b.Post("/fairlead.admin.v1.AdminService/"+method, request)
		if err := protojson.Unmarshal([]byte(body), current); code != 200 || err != nil {
			t.Fatalf("%s: %d %v %s", method, code, err, body)
		}
	}

	var tokens, tokensNow adminv1.ListTokensResponse
	fetch("token-list.json", "ListTokens", "{}", &tokens, &tokensNow)
	for _, token := range append(tokens.GetTokens(), tokensNow.GetTokens()...) {
		token.LastUsed = nil // LastUsed is written asynchronously.
	}
	checkPreserved(t, tokens.GetTokens(), tokensNow.GetTokens(), (*adminv1.Token).GetId, nil)

	var accounts, accountsNow adminv1.ListAccountsResponse
	b.WaitFor("the accounts are loaded", func() bool {
		accounts.Reset()
		fetch("account-list.json", "ListAccounts", "{}", &accounts, &accountsNow)
		return len(accountsNow.GetAccounts()) == len(accounts.GetAccounts())
	})
	// No agent is connected, so compare only the state that users have set.
	state := func(a *adminv1.Account) string {
		return fmt.Sprint(a.GetName(), ", released: ", a.GetState() == "released")
	}
	checkPreserved(t, accounts.GetAccounts(), accountsNow.GetAccounts(), state, func(*adminv1.Account) proto.Message {
		return nil
	})
	for _, a := range accounts.GetAccounts() {
		if a.GetState() == "paused" && d.CountRows(t, "fairlead_pause", fmt.Sprintf("account = '%s'",
			a.GetName())) != 1 {
			t.Errorf("%s is no longer paused", a.GetName())
		}
	}

	var dynamic, dynamicNow adminv1.ListDynamicAccountsResponse
	fetch("account-dynamic.json", "ListDynamicAccounts", "{}", &dynamic, &dynamicNow)
	checkPreserved(t, dynamic.GetAccounts(), dynamicNow.GetAccounts(), (*adminv1.DynamicAccount).GetName,
		func(a *adminv1.DynamicAccount) proto.Message {
			return &adminv1.DynamicAccount{Definition: a.GetDefinition(), Labels: a.GetLabels(), Zone: a.GetZone(),
				Source: a.GetSource(), Created: a.GetCreated()}
		})

	var modes, modesNow adminv1.ListOperationsModesResponse
	fetch("modes.json", "ListOperationsModes", "{}", &modes, &modesNow)
	if !proto.Equal(&modes, &modesNow) {
		t.Errorf("modes are %v, and were %v", &modesNow, &modes)
	}

	if _, err := os.Stat(filepath.Join(install, "operations.json")); err == nil { // Not every recording has operations.
		var operations, operationsNow adminv1.ListOperationsResponse
		fetch("operations.json", "ListOperations", `{"limit":1000}`, &operations, &operationsNow)
		for _, want := range operations.GetOperations() {
			want.Reason = afterRedaction(install, want.GetReason())
		}
		checkPreserved(t, operations.GetOperations(), operationsNow.GetOperations(), (*adminv1.Operation).GetId, nil)
	}

	var audit, auditNow adminv1.ListAuditResponse
	fetch("audit.json", "ListAudit", `{"limit":1000}`, &audit, &auditNow)
	for _, e := range auditNow.GetEntries() {
		if e.GetOutcomeCode() == "" {
			t.Errorf("audit entry %d has no outcome code", e.GetId())
		}
		if isBefore040(install) { // The migration adds these fields.
			e.OutcomeCode, e.DryRun, e.NoWait, e.RolloutId = "", false, false, ""
		}
	}
	checkPreserved(t, audit.GetEntries(), auditNow.GetEntries(), func(e *adminv1.AuditEntry) string {
		return fmt.Sprint("entry ", e.GetId())
	}, nil)

	if !strings.HasSuffix(install, "e9634e3") { // 0.1.0 had no groups, freezes or receipts
		verifyChanges(t, b, d, install)
	}

	// RotateKey reports each kubeconfig that it cannot decrypt.
	b.WaitFor("all secrets are re-encrypted", func() bool {
		code, body := b.Post("/fairlead.admin.v1.AdminService/RotateKey", "{}")
		if code != 200 && !strings.Contains(body, "cannot be rotated yet") {
			t.Fatalf("%d %s", code, body)
		}
		return code == 200
	})
}

// clockFile holds the time of the recording, in seconds since 1970.
const clockFile = "recorded-at"

// pinClock returns a DSN whose sessions see the time at which the install was recorded. Retention and expiry use the
// database's clock, so the stored rows never age. Installs without a recorded time use the real clock.
func pinClock(t *testing.T, d *storetest.DB, install string) string {
	t.Helper()
	seconds, err := os.ReadFile(filepath.Join(install, clockFile))
	if errors.Is(err, fs.ErrNotExist) {
		return d.DSN
	}
	must.NoError(t, err)
	if d.IsPostgres {
		// A function hides the built-in one if its schema precedes pg_catalog in the search path.
		d.Exec(t, fmt.Sprintf(`CREATE FUNCTION public.statement_timestamp() RETURNS timestamptz LANGUAGE sql STABLE
 AS 'SELECT to_timestamp(%s)'; ALTER DATABASE %s SET search_path = public, pg_catalog`, seconds, d.Name))
		return d.DSN
	}
	c, err := mysql.ParseDSN(d.DSN)
	must.NoError(t, err)
	if c.Params == nil {
		c.Params = map[string]string{}
	}
	c.Params["timestamp"] = strings.TrimSpace(string(seconds))
	return c.FormatDSN()
}

// checkPreserved fails the test if a recorded item is missing or has changed. If project is not nil, only the part that
// it returns is compared.
func checkPreserved[T proto.Message](t *testing.T, recorded, current []T, name func(T) string,
	project func(T) proto.Message) {
	t.Helper()
	if len(recorded) == 0 {
		t.Error("the recording is empty")
	}
	for _, want := range recorded {
		i := slices.IndexFunc(current, func(got T) bool { return name(got) == name(want) })
		switch {
		case i < 0:
			t.Errorf("%s is missing", name(want))
		case project == nil && !proto.Equal(want, current[i]):
			t.Errorf("%s\nis  %v\nwas %v", name(want), current[i], want)
		case project != nil && project(want) != nil && !proto.Equal(project(want), project(current[i])):
			t.Errorf("%s\nis  %v\nwas %v", name(want), project(current[i]), project(want))
		}
	}
}

// loadDump executes an SQL dump.
func loadDump(t *testing.T, d *storetest.DB, file string) {
	t.Helper()
	if d.IsPostgres {
		testenv.RestorePostgres(t, d.DSN, file)
		return
	}
	dump, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c, err := mysql.ParseDSN(d.DSN)
	if err != nil {
		t.Fatal(err)
	}
	c.MultiStatements = true
	db, err := sql.Open("mysql", c.FormatDSN())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), string(dump)); err != nil {
		t.Fatal(err)
	}
}
