package cache_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testPoisonRow(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{WorkerCount: 1})
	epoch, other := b.attach("a"), b.attach("b")
	b.mustWrite("a", epoch, putRowChange("a", podKey("0"), "1"))
	// Make the database reject a row that passes validation.
	b.Exec(t, "ALTER TABLE cats_v1_pod ADD CONSTRAINT picky CHECK (body NOT LIKE '%poison%')")
	var changes []*linkv1.Change
	for i := range 20 {
		changes = append(changes,
			putRowChange("a", podKey(fmt.Sprint("p", i)), map[bool]string{true: "poison", false: "fine"}[i == 13]))
	}
	first := b.submit("a", epoch, changes...)
	second := b.submit("a", epoch, putRowChange("a", podKey("later"), "fine"))
	third := b.submit("b", other, putRowChange("b", podKey("p"), "fine"))
	r := b.await(first)
	if r.Err != nil || len(r.Rejections) != 1 || r.Rejections[0].GetKey() != "web/p13" ||
		r.Rejections[0].GetEpoch() != epoch || !strings.Contains(r.Rejections[0].GetReason(), "picky") {
		t.Errorf("%v, %v", r.Err, r.Rejections)
	}
	for _, done := range []<-chan cache.Result{second, third} {
		if r := b.await(done); r.Err != nil || len(r.Rejections) > 0 {
			t.Errorf("%v, %v", r.Err, r.Rejections)
		}
	}
	if n := b.CountRows(t, "cats_v1_pod", "TRUE"); n != 1+19+1+1 {
		t.Errorf("%d rows, want 22", n)
	}
}

// writeUnderDisruption repeatedly updates two rows of each account while disrupt runs, and verifies that the last
// states are stored.
func writeUnderDisruption(t *testing.T, b *fixture, accounts, writes int, disrupt func(ctx context.Context)) {
	t.Helper()
	for i := range accounts {
		b.attach(fmt.Sprint("a", i))
		b.mustWrite(fmt.Sprint("a", i), 1, putRowChange(fmt.Sprint("a", i), podKey("x"), "0"),
			putRowChange(fmt.Sprint("a", i), podKey("y"),
				"0"))
	}
	ctx, stop := context.WithCancel(t.Context())
	var disruptors, writers sync.WaitGroup
	disruptors.Go(func() { disrupt(ctx) })
	for i := range accounts {
		account := fmt.Sprint("a", i)
		writers.Go(func() {
			for n := range writes {
				done := make(chan cache.Result, 1)
				err := b.writer.Submit(t.Context(), cache.Write{Account: account, AgentInstance: "instance", Epoch: 1,
					Changes: []*linkv1.Change{
						putRowChange(account, podKey("x"), fmt.Sprint(n)), putRowChange(account, podKey("y"), fmt.Sprint(n)),
						putLinkChange(newKey("replicaSet", "web", fmt.Sprint(n)), podKey("x")),
					}}, func(r cache.Result) { done <- r })
				if err != nil {
					t.Error(err)
					return
				}
				if r := <-done; r.Err != nil || len(r.Rejections) > 0 {
					t.Errorf("write %d of %s: %v, %v", n, account, r.Err, r.Rejections)
				}
			}
		})
	}
	writers.Wait()
	stop()
	disruptors.Wait()
	if n := b.CountRows(t, "cats_v1_pod", `JSON_VALUE(body, '$.attributes.manifest.x') = ?`,
		fmt.Sprint(writes-1)); n != 2*accounts {
		t.Errorf("%d rows have the last state, want %d", n, 2*accounts)
	}
	if n := b.CountRows(t, "cats_v1_replicaSet_rel", "TRUE"); n != accounts*writes {
		t.Errorf("%d links, want %d", n, accounts*writes)
	}
}

func testKilledConnections(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	killed, random := 0, seed.Rand(t)
	writeUnderDisruption(t, b, 6, 60, func(ctx context.Context) {
		for ctx.Err() == nil {
			ids := b.QueryStrings(t, d.Pick(`SELECT id FROM information_schema.processlist WHERE db = ? AND id <> CONNECTION_ID() ORDER BY id`,
				`SELECT pid FROM pg_stat_activity WHERE datname = ? AND pid <> pg_backend_pid() ORDER BY pid`), b.Name)
			random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
			for _, id := range ids[:min(2, len(ids))] {
				if _, err := b.SQL.ExecContext(t.Context(), d.Pick("KILL "+id,
					"SELECT pg_terminate_backend("+id+")")); err == nil {
					killed++
				}
			}
			// Wait for a commit. On a busy machine, each new connection would otherwise be killed before it is usable.
			before, _ := b.writer.CommittedTotals()
			for rows := before; rows == before && ctx.Err() == nil; rows, _ = b.writer.CommittedTotals() {
				time.Sleep(20 * time.Millisecond)
			}
		}
	})
	t.Logf("%d connections killed", killed)
	if killed == 0 {
		t.Error("no connection was killed")
	}
}

func testDeadlockRetry(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	metrics := prometheus.NewRegistry()
	if d.IsPostgres { // The server checks only once, and by then the test must have closed the cycle.
		d.Exec(t, "ALTER DATABASE "+d.Name+" SET deadlock_timeout = '3s'")
	}
	b := newFixture(t, d, cache.Options{WorkerCount: 1, Metrics: metrics})
	epoch := b.attach("a")
	b.mustWrite("a", epoch, putRowChange("a", podKey("x"), "0"), putRowChange("a", podKey("y"), "0"))
	b.Exec(t, "CREATE TABLE weight (n INT PRIMARY KEY)")
	before := b.DeadlockCount(t)
	const rounds = 3
	for n := range rounds {
		tx, err := b.SQL.BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		touch := func(name string) {
			if _, err := tx.ExecContext(t.Context(), `UPDATE cats_v1_pod SET application = ? WHERE id = ?`,
				fmt.Sprint(n), rowID("a", podKey(name))); err != nil {
				t.Fatal(err)
			}
		}
		if d.IsPostgres { // PostgreSQL rolls back the transaction that checks for a deadlock first.
			if _, err := tx.ExecContext(t.Context(), "SET LOCAL deadlock_timeout = '1min'"); err != nil {
				t.Fatal(err)
			}
		}
		// InnoDB rolls back the smaller transaction, so make this one larger.
		for i := range 300 {
			if _, err := tx.ExecContext(t.Context(), "INSERT INTO weight VALUES (?)", 1000*(n+1)+i); err != nil {
				t.Fatal(err)
			}
		}
		touch("y")
		done := b.submit("a", epoch, putRowChange("a", podKey("x"), fmt.Sprint("new", n)),
			putRowChange("a", podKey("y"), fmt.Sprint("new", n)))
		b.awaitLockWait()
		touch("x")
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		if r := b.await(done); r.Err != nil || len(r.Rejections) > 0 {
			t.Errorf("the write ended with %v, rejected %v", r.Err, r.Rejections)
		}
	}
	if n := b.CountRows(t, "cats_v1_pod", "body LIKE ?", fmt.Sprintf(`%%"new%d"%%`, rounds-1)); n != 2 {
		t.Errorf("%d rows have the last state, want 2", n)
	}
	if n := b.DeadlockCount(t) - before; n != rounds {
		t.Errorf("%d deadlocks occurred, want %d", n, rounds)
	}
	if n := metricValue(t, metrics, "fairlead_bridge_cache_retries_total", "conflict"); n != rounds {
		t.Errorf("%g retries were counted, want %d", n, rounds)
	}
}

func testLockedRow(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := &fixture{DB: d, t: t, store: d.Open(t)}
	b.writer = cache.New(cache.Options{Store: b.store, WorkerCount: 1})
	for _, account := range []string{"a", "b", "c"} {
		b.attach(account)
	}
	done := b.submit("a", 1, putRowChange("a", podKey("p"), "first"))
	var running sync.WaitGroup
	run := func() (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		running.Go(func() {
			if err := b.writer.Run(ctx); err != nil {
				t.Error(err)
			}
		})
		return func() { cancel(); running.Wait() }
	}
	stop := run()
	if r := b.await(done); r.Err != nil {
		t.Fatal(r.Err)
	}
	stop()
	b.writer = cache.New(cache.Options{Store: b.store, WorkerCount: 1})

	tx, err := b.SQL.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelReadCommitted}) // avoids gap locks
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tx.Rollback() }()
	if _, err := tx.ExecContext(t.Context(), "UPDATE cats_v1_pod SET application = 'x' WHERE id = ?",
		rowID("a", podKey("p"))); err != nil {
		t.Fatal(err)
	}
	// Both writes are queued before the writer starts, so they share its first transaction.
	second := b.submit("a", 1, putRowChange("a", podKey("p"), "second"))
	otherAccount := b.submit("b", 1, putRowChange("b", podKey("p"), "1"))
	defer run()()
	if r := b.await(otherAccount); r.Err != nil || len(r.Rejections) > 0 {
		t.Errorf("the other account's write: %v, %v", r.Err, r.Rejections)
	}
	third := b.submit("a", 1, putRowChange("a", podKey("p"), "third"))
	for n := range 3 {
		if r := b.await(b.submit("c", 1, putRowChange("c", podKey("p"), fmt.Sprint(n)))); r.Err != nil ||
			len(r.Rejections) > 0 {
			t.Errorf("a later write: %v, %v", r.Err, r.Rejections)
		}
	}
	select {
	case r := <-second:
		t.Errorf("the write finished while its row was locked: %v", r.Err)
	default:
	}
	if err := tx.Rollback(); err != nil {
		t.Fatal(err)
	}
	for _, done := range []<-chan cache.Result{second, third} {
		if r := b.await(done); r.Err != nil || len(r.Rejections) > 0 {
			t.Errorf("once the row is free: %v, %v", r.Err, r.Rejections)
		}
	}
	if b.CountRows(t, "cats_v1_pod", `id = ? AND body LIKE '%"third"%'`, rowID("a", podKey("p"))) != 1 {
		t.Error("the last write is not the stored state")
	}
}

func testDroppedTable(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	epoch := b.attach("a")
	b.mustWrite("a", epoch, putRowChange("a", podKey("p"), "1"))
	b.Exec(t, "DROP TABLE cats_v1_pod, cats_v1_pod_rel")
	if count, _, err := b.writer.Digest(t.Context(), "a", podGroup, cache.VerifyNever); err != nil || count != 0 {
		t.Errorf("digest of a missing table: %d, %v", count, err)
	}
	b.mustWrite("a", epoch, putRowChange("a", podKey("p"), "1"))
	if b.CountRows(t, "cats_v1_pod", "TRUE") != 1 {
		t.Error("the row was not recreated")
	}
	// Without the templates no table can be created, so the write waits for Clouddriver.
	b.Exec(t, "DROP TABLE cats_v1_pod, cats_v1_pod_rel")
	b.Exec(t, "RENAME TABLE cats_v1_resource_template TO away")
	done := b.submit("a", epoch, putRowChange("a", podKey("p"), "1"))
	select {
	case r := <-done:
		t.Errorf("ended without templates: %v", r.Err)
	case <-time.After(300 * time.Millisecond):
	}
	b.Exec(t, "RENAME TABLE away TO cats_v1_resource_template")
	if r := b.await(done); r.Err != nil {
		t.Error(r.Err)
	}
}

func testFullQueue(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{MaxQueueChanges: 10, WorkerCount: 2})
	epoch := b.attach("a")
	tx, err := b.SQL.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tx.Rollback() }()
	if _, err := tx.ExecContext(t.Context(), "SELECT * FROM fairlead_fence FOR UPDATE"); err != nil {
		t.Fatal(err)
	}
	var pending []<-chan cache.Result
	for i := range 10 {
		pending = append(pending, b.submit("a", epoch, putRowChange("a", podKey(fmt.Sprint(i)), "1")))
	}
	shortCtx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	err = b.writer.Submit(shortCtx, cache.Write{Account: "b", AgentInstance: "instance", Epoch: 1,
		Changes: []*linkv1.Change{putRowChange("b", podKey("x"), "1")}},
		func(cache.Result) { t.Error("done was called for a write that was not accepted") })
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the eleventh change: %v", err)
	}
	if b.writer.OldestWriteAge() < 200*time.Millisecond {
		t.Errorf("the oldest has waited %s", b.writer.OldestWriteAge())
	}
	if err := tx.Rollback(); err != nil {
		t.Fatal(err)
	}
	for _, done := range pending {
		if r := b.await(done); r.Err != nil {
			t.Error(r.Err)
		}
	}
	// A write that is larger than the whole queue is admitted once the queue is empty.
	var many []*linkv1.Change
	for i := range 25 {
		many = append(many, putRowChange("a", podKey(fmt.Sprint(i)), "2"))
	}
	b.mustWrite("a", epoch, many...)
}

func testStoppedWriter(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	s := d.Open(t)
	w := cache.New(cache.Options{Store: s, MaxQueueChanges: 2})
	results := make(chan cache.Result, 2)
	submit := func() error {
		return w.Submit(t.Context(), cache.Write{Account: "a", AgentInstance: "instance", Epoch: 1,
			Changes: []*linkv1.Change{putRowChange("a", podKey("x"), "1")}}, func(r cache.Result) { results <- r })
	}
	for range 2 {
		if err := submit(); err != nil {
			t.Fatal(err)
		}
	}
	blocked := make(chan error, 1)
	go func() { blocked <- submit() }()
	time.Sleep(50 * time.Millisecond)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := w.Run(ctx); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if r := <-results; !errors.Is(r.Err, cache.ErrStopped) {
			t.Errorf("queued write: got %v, want ErrStopped", r.Err)
		}
	}
	if err := <-blocked; !errors.Is(err, cache.ErrStopped) {
		t.Errorf("blocked Submit: got %v, want ErrStopped", err)
	}
	if err := submit(); !errors.Is(err, cache.ErrStopped) {
		t.Errorf("submit after stop: %v", err)
	}
	if _, _, err := w.Digest(t.Context(), "a", podGroup, cache.VerifyNever); !errors.Is(err, cache.ErrStopped) {
		t.Errorf("digest after stop: %v", err)
	}
	_, err := w.Sweep(must.Context(t, time.Minute), store.Fence{Account: "a"}, podGroup, []string{"web/x"})
	if !errors.Is(err, cache.ErrStopped) {
		t.Errorf("sweep after stop: %v", err)
	}
}

// testPersistentFailure queues three writes for one transaction. The first cannot be stored, whatever is retried.
func testPersistentFailure(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	setup, service := newFixture(t, d, cache.Options{}), newKey("service", "web", "s")
	setup.mustWrite("c", setup.attach("c"), putRowChange("c", podKey("p"), "1"), putRowChange("c", service, "1"))
	d.Exec(t, `ALTER TABLE cats_v1_pod ADD CONSTRAINT picky CHECK (body NOT LIKE '%"poison"%')`)
	d.Exec(t, "ALTER TABLE cats_v1_service DROP COLUMN last_updated")
	for _, content := range []string{"fine", "poison"} { // An invalid row makes the writer split the write.
		t.Run(content, func(t *testing.T) {
			t.Parallel()
			b, broken, other := newIdleFixture(t, d, cache.Options{WorkerCount: 1}), "a-"+content, "b-"+content
			epoch := b.attach(broken)
			first := b.submit(broken, epoch, putRowChange(broken, service, "1"),
				putRowChange(broken, podKey("p"), content))
			second := b.submit(broken, epoch, putRowChange(broken, podKey("q"), "1"))
			unrelated := b.submit(other, b.attach(other), putRowChange(other, podKey("p"), "1"))
			b.start()

			if b.await(first).Err == nil || b.await(second).Err == nil {
				t.Error("a write succeeded although it or an earlier write was not stored")
			}
			must.NoError(t, b.await(unrelated).Err)
			got := b.QueryStrings(t, "SELECT id FROM cats_v1_pod WHERE agent LIKE ?", "%-"+content+"/%")
			expectEqual(t, "stored pods", got, []string{rowID(other, podKey("p"))})
		})
	}
}

func testStoppedTransaction(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newIdleFixture(t, d, cache.Options{})
	done := b.submit("a", b.attach("a"), putRowChange("a", podKey("p"), "1"))
	tx, err := b.SQL.BeginTx(t.Context(), nil)
	must.NoError(t, err)
	defer func() { _ = tx.Rollback() }()
	_, err = tx.ExecContext(t.Context(), "SELECT * FROM fairlead_fence FOR UPDATE")
	must.NoError(t, err)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	runErr := make(chan error, 1)
	go func() { runErr <- b.writer.Run(ctx) }()
	b.awaitLockWait()
	stop()
	if err := b.await(done).Err; !errors.Is(err, cache.ErrStopped) {
		t.Errorf("got %v, want ErrStopped", err)
	}
	must.NoError(t, <-runErr)
}
