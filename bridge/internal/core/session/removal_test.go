package session_test

import (
	"log/slog"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// removeAccount reports that an account was removed from the agent's configuration, and waits for the verdict.
func (a *fakeAgent) removeAccount(account string, remaining ...string) {
	a.t.Helper()
	update := &linkv1.Accounts{Removed: []string{account}}
	for _, name := range remaining {
		update.Accounts = append(update.Accounts, &linkv1.Account{Name: name})
	}
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: update}})
	a.awaitFrame("the answer to the removal", func(f *linkv1.SessionDown) bool {
		return f.GetVerdict().GetRemoved() && f.GetVerdict().GetAccount() == account
	})
}

func (w *fixture) hasAccount(account string) bool {
	_, known := w.registry.Get(account)
	return known
}

func TestRemoval_KeepsAccountServedByAnotherAgent(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	one, two := newFixture(t, d, "one", cache.Options{}), newFixture(t, d, "two", cache.Options{})
	one.notifyRemovals.Store(true)
	two.notifyRemovals.Store(true)
	previous := one.connect("former", "here", "there", "own")
	for _, name := range []string{"here", "there", "own"} {
		previous.awaitAttached(name)
	}
	next, remote := one.connect("next", "here"), two.connect("far", "there")
	next.awaitStandby("here")
	remote.awaitStandby("there")
	one.waitFor("the directory has all sessions", func() bool {
		return d.CountRows(t, "fairlead_session", "TRUE") == 5
	})

	previous.removeAccount("here", "there", "own")
	next.awaitAttached("here")
	previous.removeAccount("there", "own")
	remote.awaitAttached("there")
	previous.removeAccount("own")
	if !one.hasAccount("here") || !one.hasAccount("there") || one.hasAccount("own") {
		t.Error("known:", one.hasAccount("here"), one.hasAccount("there"), one.hasAccount("own"))
	}
	if n := d.CountRows(t, "fairlead_account", "NOT removing"); n != 2 {
		t.Errorf("the database has %d accounts", n)
	}
}

func TestRemoval_KeepsAccountOfAnotherOwner(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	owner := identity.Identity{Name: "owner", Patterns: []string{"*"}}
	_, err := w.registry.Declare(t.Context(), &linkv1.Agent{Name: "owner"}, owner, nil,
		[]*linkv1.Account{{Name: "limited", Namespaces: []string{"web"}}, {Name: sharedTokenAccount}})
	must.NoError(t, err)
	for account, token := range map[string]identity.TokenSpec{
		"limited":          {Patterns: owner.Patterns, IssuerPatterns: owner.Patterns},
		sharedTokenAccount: {Patterns: owner.Patterns},
	} {
		other, _ := w.connectWaitingAgent(token)
		other.removeAccount(account)
		if !w.hasAccount(account) {
			t.Errorf("another agent removed account %s", account)
		}
	}
}

func testManagerLosesAccountToForeignGroup(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	shop := []string{"shop"}
	a, _ := w.connectWaitingAgent(identity.TokenSpec{Patterns: shop, ManagerPatterns: shop})
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{
		Accounts: []*linkv1.Account{{Name: "shop"}}}}})
	a.awaitAttached("shop")

	_, err := w.registry.Declare(t.Context(), &linkv1.Agent{Name: "operator"}, identity.Identity{Patterns: shop}, nil,
		[]*linkv1.Account{{Name: "shop", Labels: prodGroups()[0].Labels}})
	must.NoError(t, err)
	a.awaitFrame("the rejection", func(f *linkv1.SessionDown) bool {
		return f.GetVerdict() != nil && !f.GetVerdict().GetAccepted()
	})

	// The rejected declaration is kept, and is accepted after the account is removed.
	w.notifyRemovals.Store(true)
	_, _, err = w.registry.Remove(t.Context(), "shop")
	must.NoError(t, err)
	a.awaitAttached("shop")
}

func TestRemoval_RemovesAccountDroppedByAllReplicas(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	first, second := w.connect("first", "a", "b"), w.connect("second", "a", "b")
	first.awaitAttached("a")
	second.awaitStandby("a")
	for _, replica := range []*fakeAgent{first, second} {
		replica.mustSend(&linkv1.SessionUp{
			Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Removed: []string{"a"},
				Accounts: []*linkv1.Account{{Name: "b"}}}}})
	}
	w.waitFor("the account has left", func() bool { return !w.hasAccount("a") })
}

// `fairlead-agent leave` acts on behalf of a release whose pods are still running. Another release may serve the same
// accounts.
func TestUninstall_RemovesOnlyOwnAccounts(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	w.notifyRemovals.Store(true)
	own := w.connect("own", "old", "moved")
	own.awaitAttached("old")
	own.awaitAttached("moved")
	_, token, err := w.tokens.Create(t.Context(), []string{"*"}, 0, "of another release")
	if err != nil {
		t.Fatal(err)
	}
	other := w.open("Bearer " + token)
	other.listen()
	other.mustSend(helloFrame("other", nil, "moved"))
	other.awaitStandby("moved")
	hook := w.connect("hook")
	hook.removeAccount("moved")
	hook.removeAccount("old")
	if w.hasAccount("old") || !w.hasAccount("moved") {
		t.Error("known:", w.hasAccount("old"), w.hasAccount("moved"))
	}
	// If the release's pods keep running after all, they are drained so that they declare the account again.
	own.awaitFrame("a drain", func(f *linkv1.SessionDown) bool { return f.GetDrain() != nil })
}

// A 0.1.0 bridge may store an agent's accounts before it stores the agent's identity.
func TestUninstall_KeepsRecentlyMovedAccount(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	one := newFixture(t, d, "one", cache.Options{})
	own := one.connect("own", "old", "moved")
	own.awaitAttached("old")
	own.awaitAttached("moved")
	own.disconnect()
	if err := one.store.RegisterBridge(t.Context(), store.Bridge{Name: "two"}); err != nil {
		t.Fatal(err)
	}
	next := []store.Agent{{SessionID: "next", BridgeName: "two", InstanceID: "next",
		Placement: "identity of another release", Accounts: []string{"moved"}}}
	if err := one.store.PutAgents(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	d.ExecAndLog(t, "DELETE FROM fairlead_agent WHERE session = 'next'")
	one.waitFor("the directory has the new agent's session alone", func() bool {
		return d.CountRows(t, "fairlead_session", "bridge = 'two'") == 1 &&
			d.CountRows(t, "fairlead_session", "TRUE") == 1
	})

	hook := one.connect("hook")
	hook.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{
		Removed: []string{"moved",
			"old"}}}})
	awaitVerdict := func(account string) {
		t.Helper()
		hook.awaitFrame("the answer about "+account, func(f *linkv1.SessionDown) bool {
			return f.GetVerdict().GetRemoved() && f.GetVerdict().GetAccount() == account
		})
	}
	accountExists := func() bool { return d.CountRows(t, "fairlead_account", "name = 'moved' AND NOT removing") == 1 }
	awaitVerdict("old")
	if !accountExists() {
		t.Fatal("the account left before anybody knew whose agent serves it")
	}
	if err := one.store.PutAgents(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	awaitVerdict("moved")
	if !accountExists() {
		t.Error("the account has left with the release that had it before")
	}
}

// One token was installed in two clusters by mistake. Uninstalling the rejected agent must not remove the account of
// the accepted agent.
func TestUninstall_RejectedAgentRemovesNoAccount(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	w.notifyRemovals.Store(true)
	declare := func(instance, cluster string) *fakeAgent {
		a := w.openAuthenticated()
		h := helloFrame(instance, nil, "prod")
		h.GetHello().Accounts[0].Cluster = []string{cluster}
		a.mustSend(h)
		return a
	}
	right := declare("right", "ca:a")
	right.awaitAttached("prod")
	wrong := declare("wrong", "ca:b")
	wrong.awaitFrame("a refusal", func(f *linkv1.SessionDown) bool {
		return f.GetVerdict() != nil && !f.GetVerdict().GetAccepted()
	})
	hook := w.connect("hook")
	hook.removeAccount("prod")
	if !w.hasAccount("prod") {
		t.Error("the account of the right cluster has left")
	}
	wrong.disconnect()
	w.waitFor("the refusal is over", func() bool { return len(w.service.Sessions()) == 2 })
	hook.removeAccount("prod")
	if w.hasAccount("prod") {
		t.Error("the right agent's own release does not take its account")
	}
}

func TestRemoval_FreesNameForRejectedAgent(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	w.notifyRemovals.Store(true)
	declare := func(instance, cluster string) *fakeAgent {
		a := w.openAuthenticated()
		h := helloFrame(instance, nil, "prod")
		h.GetHello().Accounts[0].Cluster = []string{cluster}
		a.mustSend(h)
		return a
	}
	right := declare("right", "ca:a")
	right.awaitAttached("prod")
	wrong := declare("wrong", "ca:b")
	wrong.awaitFrame("a refusal", func(f *linkv1.SessionDown) bool {
		return f.GetVerdict() != nil && !f.GetVerdict().GetAccepted()
	})
	right.disconnect()
	w.waitFor("its agent has gone", func() bool { known, _ := w.registry.Get("prod"); return !known.IsConnected() })
	w.sleepThroughChecks()
	if known, _ := w.registry.Get("prod"); known.IsConnected() {
		t.Error("the wrong agent got the account when the right one had gone")
	}
	if _, _, err := w.registry.Remove(t.Context(), "prod"); err != nil {
		t.Fatal(err)
	}
	wrong.awaitAttached("prod")
}

// A failed query must neither remove an account nor confirm its removal.
func TestRemoval_RetriesFailedQuery(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for table, account := range map[string]string{
		"fairlead_release": sharedTokenAccount, // The owner is unknown.
		"fairlead_session": "a",                // The other agents are unknown.
		"fairlead_account": "a",                // The removal itself fails.
	} {
		t.Run(table, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, server.NewMigratedDatabase(t), "b", cache.Options{})
			key, chain := w.enroll(t, w.token)
			w.openAuthenticated = func() *fakeAgent { return w.openWithProof(t, key, chain) }
			a := w.connect("i", account)
			a.awaitAttached(account)

			w.db.Exec(t, "RENAME TABLE "+table+" TO away")
			a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{
				Removed: []string{account}}}})
			w.expectFailedRemoval(account)

			w.db.Exec(t, "RENAME TABLE away TO "+table)
			a.mustSend(declarationFrame()) // This skips the retry delay.
			a.awaitFrame("the verdict", func(f *linkv1.SessionDown) bool { return f.GetVerdict().GetRemoved() })
			if n := w.db.CountRows(t, "fairlead_account", "NOT removing"); n != 0 {
				t.Error("the removal was confirmed, but the account remains")
			}
		})
	}
}

func TestRemoval_DelayedCheckRemovesOnlyUnservedAccounts(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	a := w.connect("i", "served", "unserved")
	w.waitFor("both accounts are served", func() bool {
		return w.directory.IsServed("served") && w.directory.IsServed("unserved")
	})
	a.mustSend(declarationFrame("served"))
	w.waitFor("an account is withdrawn", func() bool { return !w.directory.IsServed("unserved") })

	w.db.Exec(t, "RENAME TABLE fairlead_session TO away")
	w.service.RemoveAccountsWithoutAgent(t.Context(), "served", "unserved")
	w.db.Exec(t, "RENAME TABLE away TO fairlead_session")
	if !w.hasAccount("served") || !w.hasAccount("unserved") {
		t.Fatal("an account was removed although its agents were unknown")
	}

	w.service.RemoveAccountsWithoutAgent(t.Context(), "served", "unserved")
	if !w.hasAccount("served") || w.hasAccount("unserved") {
		t.Error("known:", w.hasAccount("served"), w.hasAccount("unserved"))
	}
}

// Operations must not reach the former cluster through a replica that still has the old credentials.
func TestAccountMove_RejectsAgentOfFormerCluster(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	declare := func(instance string, account *linkv1.Account) *fakeAgent {
		a := w.connect(instance)
		a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{
			Accounts: []*linkv1.Account{account}}}})
		return a
	}
	former := declare("former", &linkv1.Account{Name: "a", Cluster: []string{"ca:a"}})
	former.awaitAttached("a")

	_, err := w.registry.AllowClusterMove(t.Context(), "a", "ca:b")
	must.NoError(t, err)
	declare("moved", &linkv1.Account{Name: "a", Cluster: []string{"ca:b"}, FormerCluster: []string{"ca:a"}})
	expectVerdicts(t, former, map[string]bool{"a": false})
}

// An account is accepted before the directory lists its session.
func TestRemoval_KeepsAccountOfUnlistedAgent(t *testing.T) {
	t.Parallel()
	resumed := make(chan struct{})
	defer close(resumed)
	w := newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{},
		func(c *session.Config) { c.Log = slog.New(slowDetachLog{c.Log.Handler(), resumed}) })
	next := w.connect("next", "other")
	next.awaitAttached("other")
	next.mustSend(declarationFrame("a"))
	next.awaitAttached("a")

	w.connect("hook").mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{
		Removed: []string{"a"}}}})
	w.expectFailedRemoval("a")
}

func (w *fixture) expectFailedRemoval(account string) {
	w.t.Helper()
	w.waitFor("the failure", func() bool {
		return w.log.Contains("failed to process the agent's accounts") || !w.hasAccount(account)
	})
	if !w.hasAccount(account) {
		w.t.Fatal("the account was removed")
	}
}
