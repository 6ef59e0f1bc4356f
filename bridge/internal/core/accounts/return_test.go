package accounts_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// returnFixture is a database with a fake Clouddriver, which responds with confirmationErr once confirmed is closed.
type returnFixture struct {
	*storetest.DB

	confirmed       chan struct{}
	confirmationErr error
}

func (f *returnFixture) startBridge(t *testing.T, name string) *accounts.Registry {
	t.Helper()
	opts := accounts.Options{
		DrainPeriod: 100 * time.Millisecond,
		GroupNames:  func() []string { return nil },
		Cache:       &fakeCache{err: errors.New("a return must not delete the rows")},
	}
	return startRegistryWithOptions(t, f.DB, name, opts, func(r *accounts.Registry) {
		r.FakeConfirmation(func(ctx context.Context) error {
			select {
			case <-f.confirmed:
				return f.confirmationErr
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	})
}

// replaceBuiltIn declares an account that owns the name of a stored built-in account.
func (f *returnFixture) replaceBuiltIn(t *testing.T, r *accounts.Registry, name string) {
	t.Helper()
	declare(t, r, prefixScope{""}, name)
	must.NoError(t, f.Open(t).AddReservations(t.Context(), []store.ReservationKey{{Name: name}},
		builtin.ReasonMigrated))
	f.Exec(t, fmt.Sprintf(`INSERT INTO accounts VALUES ('%s', 'kubernetes', '{}', 1)`, name))
}

// beginReturn calls Return or Remove, and returns the channel of its result once the account is unlisted.
func beginReturn(t *testing.T, r *accounts.Registry, name string,
	call func(context.Context, string) (int, bool, error)) <-chan error {
	t.Helper()
	result := make(chan error, 1)
	go func() {
		_, _, err := call(t.Context(), name)
		result <- err
	}()
	must.Eventually(t, time.Minute, "the account is unlisted", func() bool { return r.IsUnlisted(name) })
	return result
}

func expectOutcome(t *testing.T, r *accounts.Registry, name string, want store.ReturnOutcome) {
	t.Helper()
	if got := r.ReturnOutcome(name); got != want || r.Has(name) {
		t.Errorf("account %s: got outcome %q, want %q; still registered: %t", name, got, want, r.Has(name))
	}
}

func TestReturn(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for name, test := range map[string]func(*testing.T, *returnFixture){
		"agents serve until Clouddriver confirms":     testConcurrentReturns,
		"a running operation delays the removal":      testReturnDrains,
		"an old plugin leaves it unconfirmed":         testUnconfirmedReturn,
		"a restarted bridge completes it":             testReturnAfterRestart,
		"it and a cleanup exclude each other":         testReturnDuringCleanup,
		"a phase ends only if all its steps succeed":  testReturnPhases,
		"it completes an older bridge's return":       testReturnByOlderBridge,
		"it needs a built-in account that can load":   testRemovalsWithoutReturn,
		"an expiry does not give a name away":         testExpiryKeepsSharedNames,
		"a contested name is removed without it":      testContestedName,
		"another return joins it while it is pending": testJoinedReturn,
		"a failed start is not a cancellation":        testFailedReturnStart,
		"a resume cancels it":                         testCanceledReturn,
		"it ends if the built-in account is deleted":  testReturnWithoutBuiltIn,
		"it ends after the first poll":                testReturnAwaitsFirstPoll,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := &returnFixture{DB: server.NewMigratedDatabase(t), confirmed: make(chan struct{})}
			f.Exec(t, `CREATE TABLE accounts (id varchar(255), type varchar(50), body json, last_modified_at bigint)`)
			test(t, f)
		})
	}
}

func testConcurrentReturns(t *testing.T, f *returnFixture) {
	one := f.startBridge(t, "one")
	two := f.startBridge(t, "two")
	results := map[string]<-chan error{}
	for i := range 15 {
		name := fmt.Sprint("prod-", i)
		f.replaceBuiltIn(t, one, name)
		results[name] = beginReturn(t, one, name, one.Return)
	}

	must.NoError(t, two.Refresh(t.Context()))
	if reason := declare(t, two, prefixScope{""}, "prod-0")[0]; reason != "" || !two.IsUnlisted("prod-0") {
		t.Errorf("want an unlisted account that accepts its agent, got rejection %q", reason)
	}
	if _, _, err := f.Open(t).Attach(t.Context(), "prod-0", "agent", 0); !errors.Is(err, store.ErrCachingPaused) {
		t.Errorf("got %v for an attach during the return", err)
	}

	close(f.confirmed)
	for name, result := range results {
		must.NoError(t, <-result)
		expectOutcome(t, one, name, store.ReturnConfirmed)
		if declare(t, one, prefixScope{""}, name)[0] == "" {
			t.Errorf("returned account %s was accepted", name)
		}
	}
	if n := f.CountRows(t, "fairlead_pause", "TRUE"); n != 0 {
		t.Errorf("%d accounts are still paused", n)
	}
}

func testReturnDrains(t *testing.T, f *returnFixture) {
	r := f.startBridge(t, "one")
	f.replaceBuiltIn(t, r, "busy")
	f.replaceBuiltIn(t, r, "idle")
	must.Eventually(t, time.Minute, "the bridge is registered",
		func() bool { return f.CountRows(t, "fairlead_bridge", "TRUE") == 1 })
	must.NoError(t, f.Open(t).PutOperations(t.Context(), []store.Operation{
		{ID: "1", Account: "busy", Bridge: "one", Outcome: "running", Duration: -1},
		{ID: "2", Account: "idle", Bridge: "crashed", Outcome: "running", Duration: -1},
	}))

	close(f.confirmed)
	busy := beginReturn(t, r, "busy", r.Remove)
	_, _, err := r.Remove(t.Context(), "idle")
	must.NoError(t, err)
	if !r.Has("busy") {
		t.Error("the account was removed during an operation")
	}

	f.Exec(t, `UPDATE fairlead_operation SET outcome = 'succeeded'`)
	must.NoError(t, <-busy)
}

func testUnconfirmedReturn(t *testing.T, f *returnFixture) {
	f.confirmationErr = builtin.ErrCannotConfirm
	close(f.confirmed)
	r := f.startBridge(t, "one")
	f.replaceBuiltIn(t, r, "prod")

	for range 2 { // A repeated removal must not delete the built-in account's rows.
		_, _, err := r.Remove(t.Context(), "prod")
		must.NoError(t, err)
		expectOutcome(t, r, "prod", store.ReturnUnconfirmed)
	}
	if declare(t, r, prefixScope{""}, "prod")[0] == "" {
		t.Error("the agent took the name again")
	}
}

func testReturnAfterRestart(t *testing.T, f *returnFixture) {
	var result <-chan error
	t.Run("first process", func(t *testing.T) {
		r := f.startBridge(t, "one")
		f.replaceBuiltIn(t, r, "prod")
		result = beginReturn(t, r, "prod", r.Return)
	})
	if err := <-result; !errors.Is(err, accounts.ErrReturnPending) {
		t.Errorf("got %v without a confirmation", err)
	}

	r := f.startBridge(t, "one")
	if !r.IsUnlisted("prod") {
		t.Error("the restarted bridge lists the account again")
	}
	close(f.confirmed)
	must.Eventually(t, time.Minute, "the return completes",
		func() bool { return r.IsReturned("prod") && !r.Has("prod") })
}

func testReturnAwaitsFirstPoll(t *testing.T, f *returnFixture) {
	close(f.confirmed)
	report := func(r *accounts.Registry, status builtin.PollStatus) {
		account := builtin.Account{Name: "prod", Provider: "kubernetes", Owner: builtin.OwnerBuiltIn,
			Polls: map[string]builtin.PollStatus{"prod/KubernetesCoreCachingAgent[1/1]": status}}
		_, err := r.BuiltIn().Record(t.Context(), "a",
			builtin.Report{Host: "a", ReportsPolls: true, Accounts: []builtin.Account{account}}, nil)
		must.NoError(t, err)
	}
	var result <-chan error
	t.Run("first process", func(t *testing.T) {
		r := f.startBridge(t, "one")
		f.replaceBuiltIn(t, r, "prod")
		report(r, builtin.PollPending)
		result = beginReturn(t, r, "prod", r.Return)
		must.Eventually(t, time.Minute, "the account waits for its first poll",
			func() bool { return r.Returning()["prod"].Phase == store.PhaseSweeping })
	})
	if err := <-result; err == nil {
		t.Error("the return succeeded without a poll")
	}

	r := f.startBridge(t, "one")
	for _, repeat := range []func(context.Context, string) (int, bool, error){r.Return, r.Remove} {
		if _, _, err := repeat(must.Context(t, time.Second), "prod"); err == nil {
			t.Error("a repeated command succeeded without a poll")
		}
	}
	report(r, builtin.PollSucceeded)
	_, _, err := r.Return(t.Context(), "prod")
	must.NoError(t, err)
	expectOutcome(t, r, "prod", store.ReturnConfirmed)
	if got := r.FirstPoll("prod"); got != builtin.PollSucceeded || len(r.Returning()) > 0 {
		t.Errorf("got the first poll %q, and the returning accounts %v", got, r.Returning())
	}
}

func testCanceledReturn(t *testing.T, f *returnFixture) {
	r := f.startBridge(t, "one")
	f.replaceBuiltIn(t, r, "prod")
	result := beginReturn(t, r, "prod", r.Return)

	_, err := r.ResumeAccount(t.Context(), "prod")
	must.NoError(t, err)
	if err := <-result; !errors.Is(err, accounts.ErrReturnCanceled) {
		t.Errorf("got %v for a canceled return", err)
	}
	_, _, err = f.Open(t).Attach(t.Context(), "prod", "agent", 0)
	must.NoError(t, err)
}

func testReturnWithoutBuiltIn(t *testing.T, f *returnFixture) {
	f.confirmationErr = context.DeadlineExceeded
	close(f.confirmed)
	r := f.startBridge(t, "one")
	f.replaceBuiltIn(t, r, "prod")
	result := beginReturn(t, r, "prod", r.Remove)

	f.Exec(t, `DELETE FROM accounts`)
	must.NoError(t, <-result)
	expectOutcome(t, r, "prod", store.ReturnWithoutBuiltIn)
}

// A cleanup deletes the rows of all caching agents that did not exist when it started.
func testReturnDuringCleanup(t *testing.T, f *returnFixture) {
	r := f.startBridge(t, "one")
	f.replaceBuiltIn(t, r, "prod")
	s := f.Open(t)
	must.NoError(t, s.BlockNewAccounts(t.Context(), "cleanup", time.Hour))
	must.NoError(t, s.BeginReturn(t.Context(), "prod", store.CauseExplicitReturn))

	errStarted := errors.New("a cleanup started during the return")
	err := r.BlockNewAccounts(t.Context(), func([]accounts.Account) error { return errStarted })
	if errors.Is(err, errStarted) {
		t.Error(err)
	}
	if _, _, err := r.Return(must.Context(t, time.Second), "prod"); err == nil || r.IsUnlisted("prod") {
		t.Errorf("the account switched during a cleanup: %v", err)
	}

	must.NoError(t, s.UnblockNewAccounts(t.Context(), "cleanup"))
	must.Eventually(t, time.Minute, "the account is unlisted", func() bool { return r.IsUnlisted("prod") })
}

// In testJoinedReturn, no built-in account takes the name, so only the pending return delays Return.
func testJoinedReturn(t *testing.T, f *returnFixture) {
	r := newIdleRegistry(t, f.DB, "b", accounts.Options{})
	declare(t, r, operatorAgent, "prod")
	must.NoError(t, f.Open(t).BeginReturn(t.Context(), "prod", store.CauseRemoval))

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() {
		_, _, err := r.Return(ctx, "prod")
		result <- err
	}()
	must.Eventually(t, time.Minute, "the second return joins the first or ends", func() bool {
		return len(result) > 0 || f.CountRows(t, "fairlead_return", "cause = ?", string(store.CauseExplicitReturn)) == 1
	})
	cancel()
	if err := <-result; err == nil || !r.Has("prod") {
		t.Errorf("the second return did not wait for the first: %v", err)
	}
}

func testFailedReturnStart(t *testing.T, f *returnFixture) {
	r := newIdleRegistry(t, f.DB, "b", accounts.Options{})
	f.replaceBuiltIn(t, r, "prod")
	f.Exec(t, "ALTER TABLE fairlead_return ADD CONSTRAINT picky CHECK (account <> 'prod')")
	if _, _, err := r.Return(t.Context(), "prod"); err == nil || errors.Is(err, accounts.ErrReturnCanceled) {
		t.Errorf("got %v, want the database's error", err)
	}
}
