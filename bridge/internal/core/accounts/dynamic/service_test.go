package dynamic

import (
	"encoding/base64"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const inlineKubeconfig = `{"apiVersion":"v1","kind":"Config","current-context":"c","clusters":[{"name":"c","cluster":{"server":"https://10.0.0.1:6443"}}],` +
	`"users":[{"name":"u","user":{"token":"s3cret"}}],"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`

// newTestService returns a Service that has loaded the database but is not running.
func newTestService(t *testing.T, d *storetest.DB) *Service {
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
	dir := directory.New(directory.Options{Store: db, BridgeName: "b", Log: log})
	s := New(Options{Store: db, Registry: accounts.New(accounts.Options{Store: db, Directory: dir, Log: log}),
		Directory: dir, Keyring: key, BridgeName: "b", Log: log})
	if err := s.refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestService_MetadataChangeKeepsTimer(t *testing.T) {
	d := storetest.Migrated(t)
	s := newTestService(t, d)
	if _, err := s.Add(t.Context(), ChangeRequest{Actor: "somebody", Source: "scan", Origin: "stored:1"},
		Definition{Name: "prod", AgentConfigJSON: "{}", Kubeconfig: []byte(inlineKubeconfig)}, true); err != nil {
		t.Fatal(err)
	}
	d.ExecAndLog(t, `UPDATE fairlead_dynamic SET state = 'ACTIVATING', due = due + 600000, version = version + 1`)
	due := d.QueryStrings(t, `SELECT due FROM fairlead_dynamic`)[0]
	if _, err := s.Transition(t.Context(), ChangeRequest{Actor: "somebody"}, "prod", Activate, "eu"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Import(t.Context(), ChangeRequest{Actor: "somebody", Source: "credentials", UpdateSource: true,
		Origin: "stored:1"},
		Definition{Name: "prod", AgentConfigJSON: "{}"}); err != nil {
		t.Fatal(err)
	}
	if n := d.CountRows(t, "fairlead_dynamic",
		"zone = 'eu' AND source = 'credentials' AND ABS(CAST(due AS SIGNED) - ?) < 5000", due); n != 1 {
		t.Errorf("it is due at %s, was at %s",
			d.QueryStrings(t, `SELECT CONCAT(due, ' ', zone, ' ', source) FROM fairlead_dynamic`), due)
	}
}

func TestService_EncryptsAndRotatesPreviousRevision(t *testing.T) {
	d := storetest.Migrated(t)
	s := newTestService(t, d)
	if _, err := s.Add(t.Context(), ChangeRequest{}, Definition{Name: "prod", AgentConfigJSON: "{}",
		Kubeconfig: []byte(inlineKubeconfig)},
		true); err != nil {
		t.Fatal(err)
	}
	d.ExecAndLog(t, `UPDATE fairlead_dynamic SET state = 'ACTIVE', version = version + 1`)
	for _, next := range []string{"bad", "worse"} {
		if _, _, err := s.CreateOrUpdate(t.Context(), ChangeRequest{}, Definition{Name: "prod", AgentConfigJSON: "{}",
			Kubeconfig: []byte(next)},
			false); err != nil {
			t.Fatal(err)
		}
	}
	const name = store.PreviousRevisionSecretPrefix + "prod"
	secrets, err := s.opts.Store.EncryptedSecrets(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	plaintext, err := s.opts.Keyring.Decrypt(name, secrets[name])
	if err != nil ||
		!strings.Contains(string(plaintext), base64.StdEncoding.EncodeToString([]byte(inlineKubeconfig))) ||
		strings.Contains(string(secrets[name]), "s3cret") {
		t.Fatalf("%s, %v", plaintext, err)
	}
	if done, err := s.opts.Store.ReplaceSecret(t.Context(), name, secrets[name], []byte("anew")); !done || err != nil ||
		d.CountRows(t, "fairlead_dynamic", "former_sealed = 'anew'") != 1 {
		t.Errorf("%t, %v", done, err)
	}
	row, _ := s.Get("prod")
	if done, err := s.applyEvent(t.Context(), row, Event{Kind: AccountServed, Agent: "one", Revision: row.Revision},
		systemActor); !done || err != nil ||
		d.CountRows(t, "fairlead_dynamic", "former = 0 AND former_sealed IS NULL") != 1 {
		t.Errorf("the previous revision outlived the change: %t, %v", done, err)
	}
}

func TestService_RetriesFailedAccountOnNewPlacement(t *testing.T) {
	d := storetest.Migrated(t)
	s := newTestService(t, d)
	for _, bridge := range []string{"b", "other"} {
		if err := s.opts.Store.RegisterBridge(t.Context(), store.Bridge{Name: bridge}); err != nil {
			t.Fatal(err)
		}
	}
	// The account has just failed in zone b, and its retry is due in an hour.
	if _, err := s.Add(t.Context(), ChangeRequest{}, Definition{Name: "prod", AgentConfigJSON: "{}",
		Kubeconfig: []byte(inlineKubeconfig)},
		true); err != nil {
		t.Fatal(err)
	}
	row, _ := s.Get("prod")
	failed := row
	failed.State, failed.Placement, failed.FailedPlacements = string(Failed), "zone b", []string{"zone b"}
	if done, err := s.writeRow(t.Context(), row, failed, nil, StepResult{TimerDelay: time.Hour}); !done || err != nil {
		t.Fatal(done, err)
	}
	connectAgent := func(zone string, local bool) []pendingEvent {
		t.Helper()
		if local {
			info, all := &linkv1.Agent{Capability: 2, Name: "agent-" + zone, Zone: zone},
				identity.Identity{Patterns: []string{"*"}}
			s.opts.Directory.AddSession("agent-"+zone, info, all, func(string) {})
			s.OnAccountsDeclared(Session{ID: "agent-" + zone, Agent: info, Identity: all}, nil)
		} else if a := newAgent("agent-"+zone, zone, "*"); s.opts.Store.PutAgents(t.Context(),
			[]store.Agent{{Capability: 2, SessionID: a.SessionID, BridgeName: "other", Name: a.Name, Zone: zone,
				Placement:       a.Placement,
				AccountPatterns: a.AccountPatterns}}) != nil {
			t.Fatal("the agent cannot be stored")
		}
		// The service reconciles on every change, so it can run before the new agent is in its list.
		early := s.pendingEvents()
		if err := errors.Join(s.opts.Directory.Refresh(t.Context()), s.refresh(t.Context())); err != nil {
			t.Fatal(err)
		}
		return append(early, s.pendingEvents()...)
	}
	for _, c := range []struct {
		zone       string
		here, want bool
	}{{"b", true, false}, {"a", true, true}, {"c", false, true}} {
		if got := connectAgent(c.zone, c.here); (len(got) == 1) != c.want {
			t.Errorf("agent connected in zone %s (local: %t): events %v", c.zone, c.here, got)
		}
		if got := s.pendingEvents(); len(got) != 0 {
			t.Errorf("events without a new agent after zone %s: %v", c.zone, got)
		}
	}
}

func TestService_WithdrawsAccountAfterItLeavesRegistry(t *testing.T) {
	registry := &allServedRegistry{account: accounts.Account{Declaration: &linkv1.Account{Dynamic: 1}}}
	s := New(Options{Registry: registry, Log: slog.New(slog.DiscardHandler)})
	var withdrawn []string
	s.sessions["session"] = &sessionState{placement: "zone a", declaredRevisions: map[string]uint64{"prod": 1},
		sentAssignments: map[string]assignment{},
		Session: Session{ID: "session", WithdrawAccount: func(name string) {
			withdrawn = append(withdrawn, name)
		}}}
	s.rows["prod"] = store.DynamicAccount{Name: "prod", State: string(Deactivating), Placement: "zone a", Revision: 1}
	syncWithdrawals := func() []string {
		if err := s.syncAssignments(t.Context()); err != nil {
			t.Fatal(err)
		}
		return withdrawn
	}
	if got := syncWithdrawals(); len(got) > 0 {
		t.Errorf("%v was withdrawn before the drain period ended", got)
	}
	registry.account = accounts.Account{}
	clear(s.sessions["session"].declaredRevisions)
	if got := syncWithdrawals(); len(got) != 1 {
		t.Errorf("withdrawn after the drain period: %v", got)
	}
}

func TestService_AdmissionSeesChangesByOtherBridges(t *testing.T) {
	d := storetest.Migrated(t)
	s := newTestService(t, d)
	registry := accounts.New(accounts.Options{Store: s.opts.Store, Directory: s.opts.Directory,
		ApplicationsTable: "cats_v1_applications", ClustersTable: "cats_v1_clusters",
		Log: slog.New(slog.DiscardHandler)})
	for name, activate := range map[string]bool{"deleted": true, "deactivated": true, "leaving": true,
		"activated": false} {
		if _, err := s.Add(t.Context(), ChangeRequest{}, Definition{Name: name, AgentConfigJSON: "{}",
			Kubeconfig: []byte(inlineKubeconfig)},
			activate); err != nil {
			t.Fatal(err)
		}
	}
	d.ExecAndLog(t, `DELETE FROM fairlead_dynamic WHERE name = 'deleted'`)
	d.ExecAndLog(t, `UPDATE fairlead_dynamic SET version = version + 1, state = CASE name WHEN 'activated' THEN 'ACTIVE' WHEN 'leaving' THEN 'DELETING' ELSE 'INACTIVE' END`)
	declare := func(name string) string {
		verdicts, err := registry.Declare(t.Context(), &linkv1.Agent{Capability: 2, Name: "agent"},
			identity.Identity{Patterns: []string{"*"}}, s, []*linkv1.Account{{Name: name, Dynamic: 1}})
		if err != nil {
			t.Fatal(err)
		}
		return verdicts[0].GetReason()
	}
	for name, want := range map[string]string{"deleted": "no longer exists", "deactivated": "is INACTIVE",
		"leaving": "is DELETING", "activated": ""} {
		got := declare(name)
		isUnexpected := want == "" && got != ""
		if isUnexpected || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	if listed := d.QueryStrings(t, `SELECT name FROM fairlead_account`); len(listed) != 1 || listed[0] != "activated" {
		t.Errorf("accounts listed for Clouddriver: %v", listed)
	}
}

func TestService_AcceptsRestoredDatabase(t *testing.T) {
	d := storetest.Migrated(t)
	s := newTestService(t, d)
	if _, err := s.Add(t.Context(), ChangeRequest{}, Definition{Name: "prod", AgentConfigJSON: "{}",
		Kubeconfig: []byte(inlineKubeconfig)},
		false); err != nil {
		t.Fatal(err)
	}
	before, _ := s.Get("prod")
	updated, _, err := s.CreateOrUpdate(t.Context(), ChangeRequest{},
		Definition{Name: "prod", AgentConfigJSON: "{}", Kubeconfig: []byte(strings.Replace(inlineKubeconfig, "s3cret", "other", 1))}, false)
	if err != nil {
		t.Fatal(err)
	}
	d.ExecAndLog(t, `UPDATE fairlead_dynamic SET version = ?, revision = ?, state = 'DELETING'`, before.Version-5,
		before.Revision)
	if err := s.refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	if row, _ := s.Get("prod"); row.State != string(Deleting) || row.Revision != before.Revision {
		t.Errorf("the bridge kept the stale row %+v", row)
	}
	d.ExecAndLog(t, `UPDATE fairlead_dynamic SET state = 'INACTIVE', version = version + 1`)
	afterRestore, _, err := s.CreateOrUpdate(t.Context(), ChangeRequest{}, Definition{Name: "prod",
		AgentConfigJSON: "{}", Kubeconfig: []byte(inlineKubeconfig)}, false)
	if err != nil || afterRestore.Revision <= updated.Revision {
		t.Errorf("want a revision above %d after the restore, got %d, %v", updated.Revision,
			afterRestore.Revision, err)
	}
}
