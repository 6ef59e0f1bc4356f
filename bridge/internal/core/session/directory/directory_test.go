package directory

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/base/dirty"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func startDirectory(t *testing.T, d *storetest.DB, bridge string) *Directory {
	t.Helper()
	dir := New(Options{Store: d.Open(t), BridgeName: bridge, Version: "1", Log: slog.New(slog.DiscardHandler)})
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)
	go func() { done <- dir.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return dir
}

// storedRows returns the content of both tables: "session" for each agent, and "session account" for each served
// account.
func storedRows(t *testing.T, d *storetest.DB) []string {
	t.Helper()
	return d.QueryStrings(t, `SELECT CONCAT(session, ' ', account) FROM fairlead_session UNION ALL
 SELECT session FROM fairlead_agent ORDER BY 1`)
}

func TestDirectory_ReconcilesTablesWithSessions(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	dir := startDirectory(t, d, "one")
	eu := identity.Identity{Name: "token x", Patterns: []string{"*"}}
	dir.AddSession("s1", &linkv1.Agent{Name: "agent", Instance: "i", Zone: "eu"}, eu, func(string) {})
	dir.AddSessionAccount("s1", "a")
	dir.AddSessionAccount("s1", "b")
	dir.AddSessionAccount("unknown", "c")
	want := []string{"s1", "s1 a", "s1 b"}
	rowsMatch := func() bool { return slices.Equal(storedRows(t, d), want) }
	must.Eventually(t, 30*time.Second, "both tables have the session", rowsMatch)
	d.ExecAndLog(t, "DELETE FROM fairlead_agent")
	must.Eventually(t, 30*time.Second, "an agent that a restore has lost is back", rowsMatch)
	d.ExecAndLog(t, "DELETE FROM fairlead_session WHERE account = 'b'")
	must.Eventually(t, 30*time.Second, "an account that a restore has lost is back", rowsMatch)
	d.ExecAndLog(t, `INSERT INTO fairlead_session (account, session, bridge, agent, instance, since) VALUES ('a', 'old', 'one', '', '', 1), ('z', 's1', 'one', '', '', 1)`)
	must.Eventually(t, 30*time.Second, "what a restore has brought back is gone", rowsMatch)
	dir.RemoveSessionAccount("s1", "a")
	want = []string{"s1", "s1 b"}
	must.Eventually(t, 30*time.Second, "an account that is served no more is gone", rowsMatch)
	dir.RemoveSession("s1")
	want = nil
	must.Eventually(t, 30*time.Second, "the session is gone", rowsMatch)
}

// An incomplete refresh would make connected agents look disconnected.
func TestRefresh_ReportsEveryFailedStatement(t *testing.T) {
	t.Parallel()
	const unsupportedStatement = 1235 // The store does not retry this MySQL error.
	proxy := storetest.Migrated(t).NewFaultProxy(t)
	opts := Options{Store: proxy.DB.Open(t), BridgeName: "one", Log: slog.New(slog.DiscardHandler)}
	for position := 1; ; position++ {
		proxy.InjectFault(position, storetest.Fault{ErrorNumber: unsupportedStatement})
		err := New(opts).Refresh(t.Context())
		statements := proxy.Statements()
		if position > len(statements) {
			must.NoError(t, err)
			return
		}
		failed := statements[position-1]
		hasFallback := strings.Contains(failed, "FROM fairlead_change") // A digest replaces an unreadable log.
		if err == nil && !hasFallback {
			t.Errorf("the refresh succeeded although %.100q failed", failed)
		}
	}
}

func TestDirectory_SeesSessionsOnOtherBridges(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	one, two := startDirectory(t, d, "one"), startDirectory(t, d, "two")
	agent := &linkv1.Agent{Name: "agent", Instance: "i", Version: "v1", Zone: "eu", Group: "replicas"}
	closed := make(chan string, 10)
	one.AddSession("s", agent, identity.Identity{Patterns: []string{"*"}}, func(reason string) { closed <- reason })
	one.AddSessionAccount("s", "a")
	must.Eventually(t, 30*time.Second, "the other bridge knows the session", func() bool { return len(two.RemoteSessions("a")) == 1 })
	if local := one.LocalSessions("a"); len(local) != 1 || len(one.RemoteSessions("a")) != 0 || local[0].Placement != "zone eu" {
		t.Errorf("at its own bridge: %+v", local)
	}
	for _, dir := range []*Directory{one, two} {
		agents := dir.Agents()
		if len(agents) != 1 || !slices.Equal(agents[0].Accounts, []string{"a"}) ||
			len(dir.Sessions("a")) != 1 || AgentDescription(agents[0]).GetGroup() != "replicas" {
			t.Errorf("%+v", agents)
		}
	}
	if n, err := two.Disconnect(t.Context(), "agent"); n != 1 || err != nil {
		t.Errorf("%d, %v", n, err)
	}
	<-closed
	one.RemoveSession("s")
	must.Eventually(t, 30*time.Second, "the other bridge knows that it ended", func() bool {
		return len(two.Agents()) == 0
	})
	for _, dir := range []*Directory{one, two} {
		if seen := dir.LastServedAt("a"); time.Since(seen) > time.Minute {
			t.Errorf("the account was seen %s", seen)
		}
	}
}

func TestDirectory_HidesAndPrunesDeadBridges(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	s := d.Open(t)
	for name, silent := range map[string]time.Duration{"dead": 2 * time.Hour, "away": 50 * time.Minute, "alive": 0} {
		if err := s.RegisterBridge(t.Context(), store.Bridge{Name: name, Version: "1"}); err != nil {
			t.Fatal(err)
		}
		if err := s.PutAgents(t.Context(), []store.Agent{{SessionID: "of " + name, BridgeName: name,
			Accounts: []string{"a"}}}); err != nil {
			t.Fatal(err)
		}
		d.Exec(t, `UPDATE fairlead_bridge SET heartbeat = heartbeat - ? WHERE name = ?`, silent.Milliseconds(), name)
	}
	dir := startDirectory(t, d, "b")
	must.Eventually(t, 30*time.Second, "the dead bridge's rows are gone", func() bool {
		return slices.Equal(storedRows(t, d), []string{"of alive", "of alive a", "of away", "of away a"})
	})
	must.Eventually(t, 30*time.Second, "the live one is known", func() bool { return len(dir.OtherBridges()) == 1 })
	if agents := dir.Agents(); len(agents) != 1 || agents[0].SessionID != "of alive" {
		t.Errorf("%+v", agents)
	}
}

func TestDirectory_ResetsPollingSinceAfterOutage(t *testing.T) {
	t.Parallel()
	d := New(Options{Store: storetest.Migrated(t).Open(t), Log: slog.New(slog.DiscardHandler)})
	refresh := func() time.Time {
		if err := d.Refresh(t.Context()); err != nil {
			t.Fatal(err)
		}
		return d.PollingSince()
	}
	first := refresh()
	if second := refresh(); first.IsZero() || !second.Equal(first) {
		t.Errorf("the time was reset by a regular refresh: %s, %s", first, second)
	}
	d.refreshedAt = d.refreshedAt.Add(-time.Minute)
	if after := refresh(); !after.After(first) {
		t.Errorf("the time was not reset after an outage: %s, %s", first, after)
	}
}

func TestDirectory_ReconnectAffectsOnlyItsAccount(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	proxy := d.NewFaultProxy(t)
	s, ctx := proxy.DB.Open(t), t.Context()
	must.NoError(t, s.RegisterBridge(ctx, store.Bridge{Name: "one"}))
	one := New(Options{Store: s, BridgeName: "one"})
	two := New(Options{Store: d.Open(t), BridgeName: "two"})
	connect := func(session, account string) {
		one.AddSession(session, &linkv1.Agent{}, identity.Identity{}, nil)
		one.AddSessionAccount(session, account)
		_, err := s.AttachUnlessHeld(ctx, store.AttachRequest{Account: account, Instance: account})
		must.NoError(t, err)
		must.NoError(t, one.writeRows(ctx))
	}
	for i := range 3 {
		connect(fmt.Sprint("session-", i), fmt.Sprint("account-", i))
	}
	must.NoError(t, two.Refresh(ctx))
	var changed dirty.Set
	two.Watch(&changed)
	changed.Take()

	proxy.InjectFault(0, storetest.Fault{})
	one.RemoveSession("session-1")
	connect("next", "account-1")
	const maxStatements = 15
	if got := proxy.Statements(); len(got) > maxStatements {
		t.Errorf("got %d statements, want at most %d: %q", len(got), maxStatements, got)
	}

	must.NoError(t, two.Refresh(ctx))
	if got := changed.Take(); !slices.Equal(got, []string{"account-1"}) {
		t.Errorf("got the changed accounts %q", got)
	}
	if got := two.Sessions("account-1"); len(got) != 1 || got[0].SessionID != "next" {
		t.Errorf("got the sessions %+v", got)
	}
	two.AddSession("standby", &linkv1.Agent{}, identity.Identity{}, func(string) {})
	two.AddSessionAccount("standby", "account-1") // The refresh must read the fence that it has skipped.
	must.NoError(t, two.Refresh(t.Context()))
	if epoch, count := two.Fence("account-1").Epoch, two.SessionCounts()["one"]; epoch != 2 || count != 3 {
		t.Errorf("got epoch %d and %d sessions, want 2 and 3", epoch, count)
	}
}

func TestDirectory_KeepsBridgesWhileNoHeartbeatCanBeWritten(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	dir := New(Options{Store: d.Open(t), BridgeName: "here", Log: slog.New(slog.DiscardHandler)})
	for _, name := range []string{"here", "there"} {
		must.NoError(t, dir.opts.Store.RegisterBridge(t.Context(), store.Bridge{Name: name}))
	}
	must.NoError(t, dir.opts.Store.PutAgents(t.Context(),
		[]store.Agent{{SessionID: "remote", BridgeName: "there", Accounts: []string{"a"}}}))
	must.NoError(t, dir.Refresh(t.Context()))

	d.Exec(t, `UPDATE fairlead_bridge SET heartbeat = heartbeat - 60000`)
	must.NoError(t, dir.Refresh(t.Context()))
	if !dir.IsServed("a") {
		t.Error("a read-only database disconnected the other bridge's account")
	}

	must.NoError(t, dir.heartbeat(t.Context()))
	must.NoError(t, dir.Refresh(t.Context()))
	if dir.IsServed("a") {
		t.Error("the other bridge still counts, although only its heartbeats are missing")
	}
}

func TestDirectory_CannotPublishUntilHeartbeatSucceeds(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	dir := New(Options{Store: d.Open(t), BridgeName: "here", Log: slog.New(slog.DiscardHandler)})

	d.Exec(t, "ALTER TABLE fairlead_bridge RENAME TO other")
	if err := dir.CheckWritable(t.Context()); err == nil || !dir.CannotPublish() {
		t.Errorf("got %v and %t after a failed heartbeat", err, dir.CannotPublish())
	}

	d.Exec(t, "ALTER TABLE other RENAME TO fairlead_bridge")
	if err := dir.CheckWritable(t.Context()); err != nil || dir.CannotPublish() {
		t.Errorf("got %v and %t after the repair", err, dir.CannotPublish())
	}
}
