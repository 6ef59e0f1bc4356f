package store_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
)

func testAttachIncrementsEpoch(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s := d.Open(t)
	step := func(instance string, resume, wantEpoch uint64, wantResumed bool) {
		t.Helper()
		epoch, resumed, err := s.Attach(t.Context(), "prod", instance, resume)
		if err != nil || epoch != wantEpoch || resumed != wantResumed {
			t.Errorf("attach %q with epoch %d: epoch %d, resumed %v, %v; want %d, %v", instance, resume, epoch,
				resumed, err, wantEpoch, wantResumed)
		}
	}
	step("a", 0, 1, false)
	step("a", 1, 2, true)
	step("a", 1, 3, false) // the instance missed the result of its second attach
	step("b", 0, 4, false)
	step("a", 3, 5, false)
	step("a", 99, 100, false) // the database was restored to a state older than the agent's
	repaired := store.Fence{Account: "prod", HolderInstance: "a", Epoch: 100}
	if err := s.CompleteRepair(t.Context(), repaired, 0); err != nil {
		t.Fatal(err)
	}
	step("a", 100, 101, true)
	step("", 0, 102, false)
	step("", 102, 103, false)
}

func testAttachAfterModeChange(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	for i, step := range []struct{ isPolling, wantResumed bool }{
		{true, false}, {true, true}, {false, false}, {false, true}, {true, false},
	} {
		got, err := s.AttachUnlessHeld(t.Context(), store.AttachRequest{Account: "prod", Instance: "a",
			ResumeEpoch: uint64(i), IsPolling: step.isPolling})
		if err != nil || got.Resumed != step.wantResumed {
			t.Errorf("attach %d with %+v: got %+v, %v", i+1, step, got, err)
		}
	}
}

func testConcurrentAttaches(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s := d.Open(t)
	const attachesPerWorker, workers = 20, 4
	seen := sync.Map{}
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for range attachesPerWorker {
				epoch, _, err := s.Attach(t.Context(), "prod", "a", 0)
				if err != nil {
					t.Error(err)
					return
				}
				if _, duplicate := seen.LoadOrStore(epoch, true); duplicate {
					t.Errorf("epoch %d was issued twice", epoch)
				}
			}
		})
	}
	wg.Wait()
	fences, err := s.Fences(t.Context())
	if err != nil || fences["prod"].Epoch != attachesPerWorker*workers {
		t.Errorf("epoch %d after %d attaches (%v)", fences["prod"].Epoch, attachesPerWorker*workers, err)
	}
}

func testAbandonedTransactionTimesOut(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s := d.Open(t)
	for range 2 { // this includes the connection that ran the migrations
		if seconds, err := s.WaitTimeout(t.Context()); err != nil || seconds != 30 {
			t.Errorf("the server waits %d s for the next statement, want 30 (%v)", seconds, err)
		}
	}
	// Verify the effect of the timeout, shortened to one second.
	if _, _, err := s.Attach(t.Context(), "one", "a", 0); err != nil {
		t.Fatal(err)
	}
	conn, err := d.SQL.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, statement := range []string{"BEGIN",
		"SELECT epoch FROM fairlead_fence WHERE account = 'one' " + d.Pick("LOCK IN SHARE MODE", "FOR SHARE"),
		d.Pick("SET SESSION wait_timeout = 1", "SET LOCAL idle_in_transaction_session_timeout = '1s'")} {
		if _, err := conn.ExecContext(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := s.Attach(t.Context(), "one", "b", 0); err != nil {
		t.Errorf("attach: %v", err)
	}
}

func testAttachWaitsForWrite(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s := d.Open(t)
	ctx := t.Context()
	for _, account := range []string{"one", "two"} {
		if _, _, err := s.Attach(ctx, account, "a", 0); err != nil {
			t.Fatal(err)
		}
	}
	entered, proceed, written := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	go func() {
		_, err := s.WriteCache(ctx, []store.Fence{{Account: "one", HolderInstance: "a", Epoch: 1},
			{Account: "two", HolderInstance: "a", Epoch: 1}}, func(fenced map[string]bool) []store.TableChange {
			if len(fenced) > 0 {
				t.Errorf("fenced: %v", fenced)
			}
			close(entered)
			<-proceed
			return nil
		})
		written <- err
	}()
	<-entered
	attached := make(chan time.Time, 1)
	go func() {
		if _, _, err := s.Attach(ctx, "one", "b", 0); err != nil {
			t.Error(err)
		}
		attached <- time.Now()
	}()
	select {
	case <-attached:
		t.Error("the attach did not wait for the write")
	case <-time.After(300 * time.Millisecond):
	}
	// An attach of an unrelated account is not blocked.
	if _, _, err := s.Attach(ctx, "three", "a", 0); err != nil {
		t.Error(err)
	}
	committed := time.Now()
	close(proceed)
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	if at := <-attached; at.Before(committed) {
		t.Error("attached before the commit")
	}
	result, err := s.WriteCache(ctx, []store.Fence{{Account: "one", HolderInstance: "a", Epoch: 1},
		{Account: "two", HolderInstance: "a", Epoch: 1}, {Account: "unknown", HolderInstance: "a", Epoch: 1}},
		func(map[string]bool) []store.TableChange { return nil })
	if err != nil || len(result.FencedAccounts) != 2 || !result.FencedAccounts["one"] ||
		!result.FencedAccounts["unknown"] {
		t.Errorf("fenced %v, %v; want one and unknown", result.FencedAccounts, err)
	}
}

func testNameCaseConflicts(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	if _, err := s.PutAccount(t.Context(), "Prod", "{}", "agent", store.AccountPreconditions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.PutAccount(t.Context(), "prod", "{}", "agent",
		store.AccountPreconditions{}); !errors.Is(err, store.ErrNameConflict) ||
		!strings.Contains(err.Error(), `"Prod"`) {
		t.Errorf("PutAccount with a case conflict: %v", err)
	}
	first, err := s.AccountRevisions(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.PutAccount(t.Context(), "Prod", `{"name":"Prod"}`, "agent",
		store.AccountPreconditions{}); err != nil {
		t.Fatal(err)
	}
	second, err := s.AccountRevisions(t.Context())
	if err != nil || second["Prod"] <= first["Prod"] {
		t.Errorf("revision went from %d to %d (%v)", first["Prod"], second["Prod"], err)
	}
	// Accounts of the built-in provider are detected by their cached rows.
	if err := s.EnsureTables(t.Context(), "cats_v1_applications"); err != nil {
		t.Fatal(err)
	}
	for _, agent := range []string{"STAGE/KubernetesCoreCachingAgent[1/1]", "stage2/KubernetesCoreCachingAgent[1/1]"} {
		d.Exec(t, `INSERT INTO cats_v1_applications (id, agent, body_hash, body, last_updated) VALUES ('x', ?, '', '', 0)`, agent)
	}
	if others, err := s.ConflictingCachedNames(t.Context(), "cats_v1_applications", "cats_v1_clusters",
		"stage"); err != nil ||
		len(others) != 1 || others[0] != "STAGE" {
		t.Errorf("conflicts with stage: %v, %v", others, err)
	}
	if others, err := s.ConflictingCachedNames(t.Context(), "cats_v1_applications", "cats_v1_clusters",
		"STAGE"); err != nil ||
		len(others) != 0 {
		t.Errorf("conflicts with STAGE: %v, %v", others, err)
	}
}

func testDeclareDuringRemoval(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	if _, err := s.PutAccount(ctx, "a", "{}", "agent", store.AccountPreconditions{}); err != nil {
		t.Fatal(err)
	}
	if existed, err := s.MarkAccountRemoving(ctx, "a"); err != nil || !existed {
		t.Fatal(existed, err)
	}
	if existed, err := s.MarkAccountRemoving(ctx, "b"); err != nil || existed {
		t.Fatal(existed, err)
	}
	if revisions, err := s.AccountRevisions(ctx); err != nil || revisions["a"] != 0 {
		t.Error(revisions, err)
	}
	if row, err := s.PutClusterInfo(ctx, "a", `{"serverVersion":"v1"}`, 0); err != nil || row.Revision != 0 {
		t.Errorf("facts of a removed account: revision %d, %v", row.Revision, err)
	}
	if _, err := s.PutAccount(ctx, "a", "{}", "agent", store.AccountPreconditions{}); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteAccount(ctx, "a"); err != nil {
		t.Fatal(err)
	}
	if list, err := s.Accounts(ctx, []string{"a"}); err != nil || len(list) != 1 || list[0].RemovalInProgress {
		t.Error(list, err)
	}
}
