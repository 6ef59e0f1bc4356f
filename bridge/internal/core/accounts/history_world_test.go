package accounts_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// world is a real registry and dynamic account service on a real database. Sessions, groups and comparisons are fakes.
type world struct {
	t        *testing.T
	db       *storetest.DB
	store    *store.Store
	keyring  *identity.Keyring
	registry *accounts.Registry
	dynamic  *dynamic.Service

	sessions     fakeSessions
	groups       []groupspec.Spec
	replaceAfter time.Duration
	// isPluginActive is false while the Armory Scale Agent may serve accounts.
	isPluginActive bool
	// comparisons counts the definitions that were compared with a built-in account.
	comparisons int
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, db: storetest.Migrated(t)}
	w.store = w.db.Open(t)
	w.db.Exec(t, "CREATE TABLE kubesvc_accounts (name varchar(90))")

	keyFile := filepath.Join(t.TempDir(), "key")
	must.NoError(t, identity.CreateKeyFile(keyFile))
	var err error
	w.keyring, err = identity.ReadKeyring(keyFile)
	must.NoError(t, err)
	return w
}

// reset starts a new installation.
func (w *world) reset(limits decision.Limits) {
	for _, table := range []string{"fairlead_account", "fairlead_claim", "fairlead_release", "fairlead_dynamic",
		"fairlead_builtin", "fairlead_pause", "fairlead_change", "kubesvc_accounts"} {
		w.db.Exec(w.t, "DELETE FROM "+table)
	}
	w.sessions = fakeSessions{served: map[string]bool{}}
	w.groups = nil
	w.replaceAfter = 0
	w.isPluginActive = true

	w.registry = accounts.New(accounts.Options{
		Store: w.store, Directory: w.sessions, Cache: &fakeCache{}, Log: slog.New(slog.DiscardHandler),
		ApplicationsTable: "cats_v1_applications", ClustersTable: "cats_v1_clusters",
		Limits:         limits,
		PolicyFor:      func(string) accounts.Policy { return accounts.Policy{ReplaceAfter: w.replaceAfter} },
		IsPluginActive: func() bool { return w.isPluginActive },
		GroupNames:     func() []string { return nil },
		CachedGroups:   func() []groupspec.Spec { return w.groups },
		LoadGroups:     func(context.Context) ([]groupspec.Spec, error) { return w.groups, nil },
		FindGroup:      w.findGroup,
	})
	w.poll()
	w.loadDynamicAccounts()
}

func (w *world) poll() {
	must.NoError(w.t, w.registry.Refresh(w.t.Context()))
	must.NoError(w.t, w.registry.BuiltIn().Refresh(w.t.Context()))
}

func (w *world) findGroup(_ context.Context, name string) (string, error) {
	i := slices.IndexFunc(w.groups, func(g groupspec.Spec) bool { return strings.EqualFold(g.Name, name) })
	if i < 0 {
		return "", nil
	}
	return w.groups[i].Name, nil
}

// loadDynamicAccounts leaves a service that has read the database, but assigns nothing.
func (w *world) loadDynamicAccounts() {
	log := slog.New(slog.DiscardHandler)
	w.dynamic = dynamic.New(dynamic.Options{Store: w.store, Registry: w.registry, Keyring: w.keyring, Log: log,
		Directory: directory.New(directory.Options{Store: w.store, Log: log}),
		CheckHandover: func(context.Context, dynamic.ChangeRequest, *dynamic.Definition) (string, string, error) {
			w.comparisons++
			return "", "", nil
		}})

	ctx, stop := context.WithCancel(w.t.Context())
	defer stop()
	done := make(chan error)
	go func() { done <- w.dynamic.Run(ctx) }()
	must.Eventually(w.t, time.Minute, "the dynamic accounts are loaded", func() bool {
		_, isComplete := w.dynamic.List()
		return isComplete
	})
	stop()
	must.NoError(w.t, <-done)
}

// assignedAccounts lets every agent serve the dynamic accounts of a world, as if they were active.
type assignedAccounts struct{ *world }

func (assignedAccounts) Admission() store.AdmissionFunc { return nil }

func (a assignedAccounts) Describe(name string) (decision.DynamicAccount, error) {
	return a.dynamic.Describe(name)
}

func (a assignedAccounts) CheckServable(_ context.Context, name string) (string, error) {
	if _, exists := a.dynamic.Get(name); !exists {
		return dynamic.CheckAdmission("", false), nil
	}
	return "", nil
}

// fakeSessions is the directory of a single bridge that has run for a week.
type fakeSessions struct {
	accounts.Directory

	served map[string]bool
}

func (s fakeSessions) IsServed(name string) bool          { return s.served[name] }
func (fakeSessions) RemoteSessions(string) []*store.Agent { return nil }
func (fakeSessions) LastServedAt(string) time.Time        { return time.Time{} }
func (fakeSessions) OtherBridges() []store.Bridge         { return nil }
func (fakeSessions) PollingSince() time.Time              { return time.Now().Add(-7 * 24 * time.Hour) }
func (fakeSessions) Refresh(context.Context) error        { return nil }

func (s fakeSessions) LocalSessions(name string) []*store.Agent {
	if !s.served[name] {
		return nil
	}
	return []*store.Agent{{SessionID: "session"}}
}
