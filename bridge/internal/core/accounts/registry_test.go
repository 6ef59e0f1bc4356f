package accounts_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRegistry_WithDatabase(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for name, test := range map[string]func(*testing.T, *storetest.DB){
		"returns a verdict for each account":              testVerdicts,
		"notifies only of changes visible to Clouddriver": testChangeNotifications,
		"cleanup blocks the first attach":                 testBlockNewAccounts,
		"syncs between bridges":                           testTwoBridges,
		"keeps accounts across a restart":                 testRestart,
		"resumes a failed removal":                        testFailedRemovalIsResumed,
		"waits one pass for a live bridge's removal":      testRemovalByLiveBridge,
		"accepts known accounts without the database":     testDatabaseUnavailable,
		"replaces a stale entry from the database":        testStaleEntryIsReplaced,
		"write keeps another bridge's change":             testWriteKeepsOtherBridgesChange,
		"remembers lost access":                           testLostAccess,
		"remembers a blocked change":                      testBlockedChange,
		"remembers a crash loop":                          testCrashLoop,
		"declaration keeps concurrent facts":              testDeclarationKeepsConcurrentFacts,
		"is connected while any session is open":          testConnected,
		"is incomplete before the first poll":             testIncompleteBeforeLoad,
		"rejects case variants of Clouddriver accounts":   testCaseConflictWithClouddriver,
		"limits the agents of managers and teams":         testRoleLimits,
		"keeps managers from members of foreign groups":   testForeignGroupMember,
		"a manager cannot change a foreign member":        testServedForeignMember,
		"a manager keeps only its current assignments":    testServedAssignments,
		"a manager loses an account to an operator":       testManagerOwnership,
		"hides other accounts from a team":                testTeamCaseConflict,
		"accepts nothing that it cannot check":            testFailedLookups,
		"sends its settings with the verdict":             testVerdictSettings,
		"a definition reserves its name":                  testDefinedName,
		"pauses accounts that Armory serves":              testArmoryPause,
		"keeps the last declaration that it could decode": testUndecodableRow,
		"reports a failure of any statement":              testStatementFailures,
		"sends no verdict after a failed statement":       testDeclarationFailures,
		"keeps Armory pauses after a failed statement":    testArmoryResumeFailures,
		"reports a failed removal of a contested name":    testContestedRemovalFailures,
		"leaves a contested name to its remover":          testContestedNameInRemoval,
		"a poll keeps an account declared meanwhile":      testDeclarationDuringPoll,
		"a resumed removal keeps a new declaration":       testDeclarationDuringResumedRemoval,
		"an expiry rechecks each account":                 testChangesDuringExpiry,
		"a declaration does not keep restored facts":      testRestoredFacts,
		"a replacement waits for the database clock":      testLaggingDatabaseClock,
		"ignores fields from a newer bridge":              testUnknownFields,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.NewMigratedDatabase(t))
		})
	}
}

// testBlockNewAccounts checks that a bridge loads all accounts before a cleanup runs. During the cleanup, no bridge can
// attach a
// new account, but accounts that already have rows can still attach.
func testBlockNewAccounts(t *testing.T, d *storetest.DB) {
	failing := &fakeCache{err: errors.New("its rows cannot be deleted yet")}
	one, two, db := startRegistry(t, d, "one", &fakeCache{}), startRegistry(t, d, "two", failing), d.Open(t)
	attach := func(account string) error {
		_, _, err := db.Attach(t.Context(), account, "i", 0)
		return err
	}
	declare(t, two, prefixScope{""}, "old", "new", "gone")
	if err := attach("old"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := two.Remove(t.Context(), "gone"); !errors.Is(err, failing.err) {
		t.Fatal(err)
	}
	ctx, finish := context.WithCancel(t.Context())
	held, errCh := make(chan []string, 1), make(chan error, 1)
	go func() {
		errCh <- one.BlockNewAccounts(ctx, func(leaving []accounts.Account) error {
			all := accountNames(one)
			for _, a := range leaving {
				all = append(all, "leaving "+a.Declaration.GetName())
			}
			held <- all
			return nil
		})
	}()
	if got := <-held; !slices.Equal(got, []string{"new", "old", "leaving gone"}) {
		t.Errorf("accounts at the start of the cleanup: %v", got)
	}
	if err := attach("new"); !errors.Is(err, store.ErrCleanupInProgress) {
		t.Errorf("an account that never had rows: %v", err)
	}
	if err := attach("old"); err != nil {
		t.Errorf("an account that had rows before: %v", err)
	}
	// A second Clouddriver runs a cleanup through the same bridge, and finishes first.
	done := errors.New("done")
	if err := one.BlockNewAccounts(t.Context(), func([]accounts.Account) error { return done }); !errors.Is(err, done) {
		t.Error(err)
	}
	if err := attach("new"); !errors.Is(err, store.ErrCleanupInProgress) {
		t.Errorf("after the first of two cleanups: %v", err)
	}
	finish()
	if err := <-errCh; err != nil {
		t.Error(err)
	}
	if err := attach("new"); err != nil {
		t.Errorf("after the cleanup: %v", err)
	}
	// A bridge shutdown does not release the hold, because the cleanup may still be running.
	shutdownCtx, stop := context.WithCancelCause(t.Context())
	if err := one.BlockNewAccounts(shutdownCtx, func([]accounts.Account) error {
		stop(errors.New("the bridge stops"))
		return nil
	}); err != nil {
		t.Error(err)
	}
	declare(t, two, prefixScope{""}, "newer")
	if err := attach("newer"); !errors.Is(err, store.ErrCleanupInProgress) {
		t.Errorf("attach after the bridge shut down during a cleanup: %v", err)
	}
}

func testVerdicts(t *testing.T, d *storetest.DB) {
	r := startRegistry(t, d, "b", &fakeCache{})
	reasons := declare(t, r, prefixScope{"prod", "Prod", "pröd", "-", strings.Repeat("p", 3)}, "prod", "Prod", "other",
		"-x,y", strings.Repeat("p", 254), "", "prod/x", strings.Repeat("p", 253), "pröd")
	for i, want := range []string{"", "differ by more than case", `does not cover account "other"`, "with commas",
		"254 bytes", "must not be empty", "URL paths", "", `declares both "prod" and "pröd"`} {
		if want == "" && reasons[i] != "" || !strings.Contains(reasons[i], want) {
			t.Errorf("account %d: %q, want %q", i, reasons[i], want)
		}
	}
	if reasons := declare(t, r, prefixScope{"P"}, "PROD"); !strings.Contains(reasons[0],
		`differs from account "prod" only by case`) {
		t.Errorf("declaring PROD when prod exists: %q", reasons[0])
	}
	if got := accountNames(r); len(got) != 2 {
		t.Errorf("accounts %v", got)
	}
}

func testChangeNotifications(t *testing.T, d *storetest.DB) {
	cached := &fakeCache{}
	r := startRegistry(t, d, "b", cached)
	step := func(description string, want bool, f func()) {
		t.Helper()
		changed := r.Changed()
		_, before, _ := r.List()
		f()
		_, after, _ := r.List()
		if isClosed(changed) != want || (before != after) != want {
			t.Errorf("%s: fired %v, revision %s to %s, want a change: %v", description, isClosed(changed), before, after, want)
		}
	}
	setFacts := func(f *linkv1.Facts) func() {
		return func() {
			t.Helper()
			if err := r.SetFacts(t.Context(), f); err != nil {
				t.Fatal(err)
			}
		}
	}
	all := prefixScope{""}
	step("a new account", true, func() { declare(t, r, all, "a") })
	step("the same again", false, func() { declare(t, r, all, "a") })
	step("its cluster's namespaces", false,
		setFacts(&linkv1.Facts{Account: "a", Namespaces: []string{"x"}, ServerVersion: "v1"}))
	if a, found := r.Get("a"); !found || a.Facts.GetServerVersion() != "v1" || a.DeclaringAgent != "agent" {
		t.Errorf("%+v", a)
	}
	crd := []*linkv1.CustomResource{{KubernetesKind: "X.example.com"}}
	step("its cluster's custom resources", true, setFacts(&linkv1.Facts{Account: "a", CustomResources: crd}))
	step("a failed list of CRDs", false, setFacts(&linkv1.Facts{Account: "a", Namespaces: []string{"x"},
		Problem: "cannot cache customResourceDefinition: the request timed out"}))
	step("facts of an account that is not there", false, setFacts(&linkv1.Facts{Account: "zz", CustomResources: crd}))
	step("another declaration", true, func() {
		if _, err := r.Declare(t.Context(), testAgent, all, nil,
			[]*linkv1.Account{{Name: "a", Metrics: true, CustomResources: crd}}); err != nil {
			t.Fatal(err)
		}
	})
	if notified := cached.customResourcesOf("a"); !slices.Equal(notified, []string{"X.example.com"}) {
		t.Errorf("the cache received custom resources %v", notified)
	}
	step("a session", false, func() { addSession(r, "s", "a") })
	step("its end", false, func() { r.Directory().RemoveSession("s") })
	step("its removal", true, func() {
		if n, found, err := r.Remove(t.Context(), "a"); n != 7 || !found || err != nil {
			t.Errorf("removed %d rows, found %v, %v", n, found, err)
		}
	})
	step("its removal again", false, func() {
		if _, found, err := r.Remove(t.Context(), "a"); found || err != nil {
			t.Errorf("found %v, %v", found, err)
		}
	})
	step("quiet polls", false, func() { time.Sleep(3 * time.Second) })
}

func testTwoBridges(t *testing.T, d *storetest.DB) {
	left := make(chan string, 10)
	one, two := startRegistry(t, d, "one", &fakeCache{}), startRegistry(t, d, "two", &fakeCache{})
	one.SetRemovalListener(func(name string) { left <- name })
	declare(t, one, prefixScope{""}, "a", "b")
	// Clouddriver can get an account from one bridge and send its commands to the other.
	for _, name := range []string{"a", "b"} {
		if _, found := two.Find(t.Context(), name); !found {
			t.Errorf("the other bridge does not find %s", name)
		}
	}
	if _, found := two.Find(t.Context(), "c"); found {
		t.Error("the other bridge finds an account that does not exist")
	}
	must.Eventually(t, time.Minute, "the other bridge knows the accounts", func() bool { return slices.Equal(accountNames(two), []string{"a", "b"}) })
	addSession(one, "s1", "a")
	must.Eventually(t, time.Minute, "the other bridge knows the session", func() bool {
		a, _ := two.Get("a")
		return a.IsConnected() && slices.Equal(a.OtherBridges, []string{"one"}) && len(a.LocalSessionIDs) == 0
	})
	if a, _ := one.Get("a"); !slices.Equal(a.LocalSessionIDs, []string{"s1"}) || len(a.OtherBridges) != 0 {
		t.Errorf("at its own bridge: %+v", a)
	}
	one.Directory().RemoveSession("s1")
	must.Eventually(t, time.Minute, "the other bridge knows that it ended, and when", func() bool {
		a, _ := two.Get("a")
		return !a.IsConnected() && time.Since(a.LastSeen) < time.Minute
	})
	s := d.Open(t)
	if _, _, err := two.Remove(t.Context(), "b"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := two.Remove(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Attach(t.Context(), "a", "i", 0); !errors.Is(err, store.ErrAccountRemoving) {
		t.Errorf("attach of an account that is being removed: %v", err)
	}
	must.Eventually(t, time.Minute, "the other bridge sees all removals", func() bool {
		return len(accountNames(one)) == 0
	})
	// Without this notification, the sessions would declare the accounts again.
	notified := []string{must.Receive(t, time.Minute, "the first removal notification", left),
		must.Receive(t, time.Minute, "the second removal notification", left)}
	if !slices.Contains(notified, "a") || !slices.Contains(notified, "b") {
		t.Errorf("sessions were notified of the removal of %v", notified)
	}
	must.Eventually(t, time.Minute, "their rows are gone", func() bool {
		return d.CountRows(t, "fairlead_account", "TRUE") == 0
	})
	// A new declaration survives a poll that started before it.
	for range 5 {
		declare(t, one, prefixScope{""}, "again")
		time.Sleep(500 * time.Millisecond)
		if !slices.Equal(accountNames(one), []string{"again"}) {
			t.Fatalf("accounts %v", accountNames(one))
		}
		if _, _, err := one.Remove(t.Context(), "again"); err != nil {
			t.Fatal(err)
		}
	}
}

func testRestart(t *testing.T, d *storetest.DB) {
	t.Run("first", func(t *testing.T) {
		r := startRegistry(t, d, "b", &fakeCache{})
		declare(t, r, prefixScope{""}, "a")
		if err := r.SetFacts(t.Context(), &linkv1.Facts{Account: "a", Namespaces: []string{"x", "y"}}); err != nil {
			t.Fatal(err)
		}
		addSession(r, "s", "a")
		must.Eventually(t, time.Minute, "the session is stored", func() bool {
			return d.CountRows(t, "fairlead_session", "TRUE") == 1
		})
	})
	if n := d.CountRows(t, "fairlead_session", "TRUE") + d.CountRows(t, "fairlead_bridge", "TRUE"); n != 0 {
		t.Errorf("%d rows of a bridge that stopped are left", n)
	}
	r := startRegistry(t, d, "b", &fakeCache{})
	a, found := r.Get("a")
	if !found || a.IsConnected() || len(a.Facts.GetNamespaces()) != 2 || a.Declaration.GetKinds()[0] != "pod" ||
		time.Since(a.LastSeen) > time.Minute {
		t.Errorf("after a restart: %+v", a)
	}
}

func testFailedRemovalIsResumed(t *testing.T, d *storetest.DB) {
	failing := &fakeCache{err: errors.New("no database")}
	t.Run("fails", func(t *testing.T) {
		r := startRegistry(t, d, "b", failing)
		declare(t, r, prefixScope{""}, "a")
		if _, _, err := r.Remove(t.Context(), "a"); err == nil {
			t.Error("the removal did not fail")
		}
		if _, found := r.Get("a"); found {
			t.Error("the account is still listed")
		}
	})
	healthy := &fakeCache{}
	r := startRegistry(t, d, "b", healthy)
	must.Eventually(t, time.Minute, "the removal completes", func() bool {
		return d.CountRows(t, "fairlead_account", "TRUE") == 0
	})
	if !slices.Equal(healthy.removed, []string{"a"}) || len(accountNames(r)) != 0 {
		t.Errorf("removed %v, accounts %v", healthy.removed, accountNames(r))
	}
}

func testRemovalByLiveBridge(t *testing.T, d *storetest.DB) {
	failing := &fakeCache{err: errors.New("its rows cannot be deleted yet")}
	one := startRegistry(t, d, "one", failing)
	healthy := &fakeCache{}
	two := accounts.New(accounts.Options{Store: d.Open(t), Directory: newDirectory(t, d, "two"), Cache: healthy,
		Log: slog.New(slog.DiscardHandler)})
	declare(t, one, prefixScope{""}, "a", "b", "c")
	for name, finish := range map[string]func(context.Context, string) (int, bool, error){"a": one.Remove,
		"b": one.Remove, "c": one.Return} {
		if _, _, err := finish(t.Context(), name); !errors.Is(err, failing.err) {
			t.Fatal(err)
		}
	}
	runPass := func(want ...string) {
		t.Helper()
		if err := two.ResumeRemovals(t.Context()); err != nil {
			t.Fatal(err)
		}
		slices.Sort(healthy.removed)
		if !slices.Equal(slices.Compact(healthy.removed), want) {
			t.Errorf("removed %v, want %v", healthy.removed, want)
		}
	}
	runPass()
	declare(t, one, prefixScope{""}, "b") // The agent declares the account again.
	runPass("a", "c")
	if _, found := one.Get("b"); !found {
		t.Error("the account that was declared again is gone")
	}
}

func testDatabaseUnavailable(t *testing.T, d *storetest.DB) {
	r := startRegistry(t, d, "b", &fakeCache{})
	declare(t, r, prefixScope{""}, "a")
	d.Exec(t, "RENAME TABLE fairlead_account TO away")
	if reasons := declare(t, r, prefixScope{""}, "a"); reasons[0] != "" {
		t.Errorf("a known declaration: %q", reasons[0])
	}
	verdicts, err := r.Declare(t.Context(), testAgent, prefixScope{"a"}, nil,
		[]*linkv1.Account{{Name: "new"}, {Name: "a", Kinds: []string{"pod"}}, {Name: "another"}})
	if err == nil || len(verdicts) != 2 || verdicts[0].GetAccepted() || !verdicts[1].GetAccepted() {
		t.Errorf("out-of-scope, known and unknown accounts: %v, %v", verdicts, err)
	}
	if _, err := r.Declare(t.Context(), testAgent, prefixScope{""}, nil, []*linkv1.Account{{Name: "a"}}); err == nil {
		t.Error("a changed declaration was accepted without the database")
	}
	if _, found := r.Get("a"); !found {
		t.Error("the account was forgotten")
	}
	d.Exec(t, "RENAME TABLE away TO fairlead_account")
}

func testConnected(t *testing.T, d *storetest.DB) {
	r := startRegistry(t, d, "b", &fakeCache{})
	declare(t, r, prefixScope{""}, "a")
	addSession(r, "s1", "a")
	addSession(r, "s2", "a")
	must.Eventually(t, time.Minute, "both are stored", func() bool {
		return d.CountRows(t, "fairlead_session", "TRUE") == 2
	})
	r.Directory().RemoveSessionAccount("s1", "a")
	if a, _ := r.Get("a"); !a.IsConnected() || !slices.Equal(a.LocalSessionIDs, []string{"s2"}) {
		t.Errorf("%+v", a)
	}
	r.Directory().RemoveSession("s2")
	if a, _ := r.Get("a"); a.IsConnected() || time.Since(a.LastSeen) > time.Minute {
		t.Errorf("%+v", a)
	}
	must.Eventually(t, time.Minute, "both are gone", func() bool {
		return d.CountRows(t, "fairlead_session", "TRUE") == 0
	})
}

func testIncompleteBeforeLoad(t *testing.T, d *storetest.DB) {
	r := accounts.New(accounts.Options{Store: d.Open(t), Directory: newDirectory(t, d, "b"),
		Log: slog.New(slog.DiscardHandler)})
	if all, _, complete := r.List(); complete || len(all) != 0 {
		t.Errorf("%v, complete %v", all, complete)
	}
}

func testCaseConflictWithClouddriver(t *testing.T, d *storetest.DB) {
	r := startRegistry(t, d, "b", &fakeCache{})
	d.Exec(t, "CREATE TABLE cats_v1_applications LIKE cats_v1_resource_template")
	d.Exec(t, `INSERT INTO cats_v1_applications (id, agent, body_hash, body, last_updated) VALUES ('x', 'Stock/KubernetesCoreCachingAgent[1/1]', '', '', 0)`)
	if reasons := declare(t, r, prefixScope{""}, "stock"); !strings.Contains(reasons[0], `from account "Stock"`) {
		t.Errorf("stock: %q", reasons)
	}
	if reasons := declare(t, r, prefixScope{""}, "Stock"); !strings.Contains(reasons[0], "built-in account") {
		t.Errorf("Stock: %q", reasons)
	}
}

func testUnknownFields(t *testing.T, d *storetest.DB) {
	t.Run("first", func(t *testing.T) { declare(t, startRegistry(t, d, "b", &fakeCache{}), prefixScope{""}, "a") })
	d.Exec(t, `UPDATE fairlead_account SET declaration = '{"name":"a","ofTheFuture":{"x":1},"kinds":["pod"]}'`)
	r := startRegistry(t, d, "b", &fakeCache{})
	if a, found := r.Get("a"); !found || a.Declaration.GetKinds()[0] != "pod" {
		t.Errorf("%+v", a)
	}
}

func testUndecodableRow(t *testing.T, d *storetest.DB) {
	r := startRegistry(t, d, "b", &fakeCache{})
	declare(t, r, prefixScope{""}, "a")
	d.ExecAndLog(t, `UPDATE fairlead_account SET declaration = '{"kinds":7}', revision = revision + 1`)
	must.NoError(t, r.Refresh(t.Context()))
	if kinds := r.Declaration("a").GetKinds(); !slices.Equal(kinds, []string{"pod"}) {
		t.Errorf("got the kinds %q, want the last declaration", kinds)
	}
	if _, err := r.AllowClusterMove(t.Context(), "a", "uid:b"); err == nil {
		t.Error("a move was approved on top of a declaration that cannot be decoded")
	}
}

// testStatementFailures fails each statement of each call in turn. The registry does not run, so it sends no others.
func testStatementFailures(t *testing.T, d *storetest.DB) {
	const unsupportedStatement = 1235 // The store does not retry this MySQL error.
	ctx, proxy := t.Context(), d.NewFaultProxy(t)
	opts := newReplacementPolicy(time.Hour).options()
	opts.Store, opts.Directory, opts.Cache = proxy.DB.Open(t), newDirectory(t, proxy.DB, "b"), &fakeCache{}
	opts.ApplicationsTable, opts.ClustersTable = "cats_v1_applications", "cats_v1_clusters"
	opts.Log = slog.New(slog.DiscardHandler)
	opts.DisconnectedRetention = time.Hour
	r, owner := accounts.New(opts), agentWithKey("owner")
	declareName := func(name string) (any, error) {
		return r.Declare(ctx, testAgent, owner, nil, []*linkv1.Account{{Name: name}})
	}
	withoutCount := func(_ int, found bool, err error) (any, error) { return found, err }

	accountCount := 0
	for method, call := range map[string]func(name string) (any, error){
		"Declare":            func(name string) (any, error) { return declareName(name + "-new") },
		"Remove":             func(name string) (any, error) { return withoutCount(r.Remove(ctx, name)) },
		"Return":             func(name string) (any, error) { return withoutCount(r.Return(ctx, name)) },
		"RemoveUnlessShared": func(name string) (any, error) { return r.RemoveUnlessShared(ctx, name) },
		"CheckRemoval":       func(name string) (any, error) { return r.CheckRemoval(ctx, name) },
		"CheckAgentRemoval":  func(name string) (any, error) { return r.CheckAgentRemoval(ctx, name, owner.key) },
		"AllowClusterMove":   func(name string) (any, error) { return r.AllowClusterMove(ctx, name, "uid:b") },
		"Pause":              func(name string) (any, error) { return r.Pause(ctx, name) },
		"ResumeAccount":      func(name string) (any, error) { return r.ResumeAccount(ctx, name) },
		"Acknowledge":        func(name string) (any, error) { return r.Acknowledge(ctx, name) },
		"RemoveExpired":      func(string) (any, error) { return nil, r.RemoveExpired(ctx) },
		"ResumeRemovals":     func(string) (any, error) { return nil, r.ResumeRemovals(ctx) },
		"SetFacts": func(name string) (any, error) {
			return nil, r.SetFacts(ctx, &linkv1.Facts{Account: name, ServerVersion: "1"})
		},
		"BlockNewAccounts": func(string) (any, error) {
			ctx, release := context.WithCancelCause(ctx)
			defer release(nil)
			return nil, r.BlockNewAccounts(ctx, func([]accounts.Account) error { release(io.EOF); return nil })
		},
	} {
		for position := 1; ; position++ {
			accountCount++
			name := fmt.Sprint("a", accountCount)
			d.Exec(t, "DELETE FROM fairlead_hold") // BlockNewAccounts leaves its lock, which would fail later calls.
			proxy.InjectFault(0, storetest.Fault{})
			_, err := declareName(name)
			must.NoError(t, err)

			proxy.InjectFault(position, storetest.Fault{ErrorNumber: unsupportedStatement})
			_, err = call(name)
			statements := proxy.Statements()
			if position > len(statements) {
				must.NoError(t, err)
				break
			}
			failed := statements[position-1]
			hasFallback := strings.Contains(failed, "FROM fairlead_change") // A digest replaces an unreadable log.
			if err == nil && !hasFallback {
				t.Errorf("%s succeeded although %.100q failed", method, failed)
			}
		}
	}
}
