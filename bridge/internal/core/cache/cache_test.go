package cache_test

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a running writer with its own database.
type fixture struct {
	*storetest.DB

	t      testing.TB
	store  *store.Store
	writer *cache.Writer
}

func newFixture(t testing.TB, d *storetest.DB, opts cache.Options) *fixture {
	t.Helper()
	b := newIdleFixture(t, d, opts)
	b.start()
	return b
}

// newIdleFixture returns a fixture whose writer only queues writes until start is called.
func newIdleFixture(t testing.TB, d *storetest.DB, opts cache.Options) *fixture {
	t.Helper()
	b := &fixture{DB: d, t: t, store: d.Open(t)}
	opts.Store = b.store
	b.writer = cache.New(opts)
	return b
}

func (b *fixture) start() {
	t := b.t
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	runErr := make(chan error, 1)
	go func() { runErr <- b.writer.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-runErr; err != nil {
			t.Error(err)
		}
	})
}

func (b *fixture) attach(account string) uint64 {
	b.t.Helper()
	epoch, _, err := b.store.Attach(b.t.Context(), account, "instance", 0)
	if err != nil {
		b.t.Fatal(err)
	}
	return epoch
}

// write submits changes and waits for the result.
func (b *fixture) write(account string, epoch uint64, changes ...*linkv1.Change) cache.Result {
	b.t.Helper()
	return b.await(b.submit(account, epoch, changes...))
}

func (b *fixture) submit(account string, epoch uint64, changes ...*linkv1.Change) <-chan cache.Result {
	b.t.Helper()
	done := make(chan cache.Result, 1)
	if err := b.writer.Submit(b.t.Context(), cache.Write{Account: account, AgentInstance: "instance", Epoch: epoch,
		Changes: changes}, func(r cache.Result) { done <- r }); err != nil {
		b.t.Fatal(err)
	}
	return done
}

func (b *fixture) await(done <-chan cache.Result) cache.Result {
	b.t.Helper()
	select {
	case r := <-done:
		return r
	case <-time.After(30 * time.Second):
		b.t.Fatal("the write did not end")
		return cache.Result{}
	}
}

// waitFor waits until f returns true.
func (b *fixture) waitFor(description string, f func() bool) {
	b.t.Helper()
	must.Eventually(b.t, 30*time.Second, description, f)
}

// awaitLockWait waits until a transaction is blocked on a row lock.
func (b *fixture) awaitLockWait() {
	b.t.Helper()
	b.waitFor("the writer waits for a lock", func() bool {
		if b.IsPostgres {
			return b.CountRows(b.t, "pg_locks", "NOT granted") > 0
		}
		time.Sleep(150 * time.Millisecond) // The server refreshes this table only after 100 ms without a read.
		return b.CountRows(b.t, "information_schema.innodb_trx", "trx_state = 'LOCK WAIT'") > 0
	})
}

// metricValue returns the sum of a metric's series. If label is not empty, it includes only series whose first label
// has that value.
func metricValue(t *testing.T, metrics prometheus.Gatherer, name, label string) (sum float64) {
	t.Helper()
	families, err := metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			if label == "" || m.GetLabel()[0].GetValue() == label {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

func (b *fixture) mustWrite(account string, epoch uint64, changes ...*linkv1.Change) {
	b.t.Helper()
	if r := b.write(account, epoch, changes...); r.Err != nil || len(r.Rejections) > 0 {
		b.t.Fatalf("write: %v, rejected %v", r.Err, r.Rejections)
	}
}

func newKey(typ, scope, name string) *linkv1.Key {
	return &linkv1.Key{Type: typ, Scope: scope, Name: name}
}

func podKey(name string) *linkv1.Key { return newKey("pod", "web", name) }

// renderBody returns a body that resembles what an agent renders.
func renderBody(account string, k *linkv1.Key, extra string) []byte {
	id := rowID(account, k)
	if k.GetType() == "applications" || k.GetType() == "clusters" {
		return fmt.Appendf(nil,
			`{"attributes":{"name":%q},"id":%q,"relationships":{"pod":[],"service":[]},"ttlSeconds":600}`, k.GetName(),
			id)
	}
	kind, wg, custom := strings.Cut(k.GetType(), ".")
	apiVersion := "v1"
	if custom {
		apiVersion = wg + "/v1"
	}
	return fmt.Appendf(nil,
		`{"attributes":{"apiVersion":"v1","fullResourceName":"%[1]s %[3]s","kind":"%[1]s","manifest":{"apiVersion":"%[6]s","kind":"%[7]s","metadata":{"name":"%[3]s","namespace":"%[2]s"},"x":%[4]q},"moniker":{"app":"web","cluster":"pod %[3]s","sequence":3},"name":"%[3]s","namespace":"%[2]s"},"id":"%[5]s","relationships":{"pod":[],"service":[]},"ttlSeconds":-1}`,
		k.GetType(), k.GetScope(), k.GetName(), extra, id, apiVersion, kind)
}

func rowID(account string, k *linkv1.Key) string {
	// The dialects have the same IDs, and PostgreSQL allows longer ones.
	id, err := cats.PostgreSQL.ID(cats.Key{Type: cats.Type(k.GetType()), Scope: k.GetScope(), Name: k.GetName()},
		account)
	if err != nil {
		panic(err)
	}
	return id
}

func putRowChange(account string, k *linkv1.Key, extra string) *linkv1.Change {
	return &linkv1.Change{Change: &linkv1.Change_PutRow{PutRow: &linkv1.Row{Key: k, Body: renderBody(account, k,
		extra)}}}
}

func putBodyChange(k *linkv1.Key, body string) *linkv1.Change {
	return &linkv1.Change{Change: &linkv1.Change_PutRow{PutRow: &linkv1.Row{Key: k, Body: []byte(body)}}}
}

func deleteRowChange(k *linkv1.Key) *linkv1.Change {
	return &linkv1.Change{Change: &linkv1.Change_DeleteRow{DeleteRow: k}}
}

func putLinkChange(from, to *linkv1.Key) *linkv1.Change {
	return &linkv1.Change{Change: &linkv1.Change_PutLink{PutLink: &linkv1.Link{From: from, To: to}}}
}

func deleteLinkChange(from, to *linkv1.Key) *linkv1.Change {
	return &linkv1.Change{Change: &linkv1.Change_DeleteLink{DeleteLink: &linkv1.Link{From: from, To: to}}}
}

var podGroup = &linkv1.Group{Type: "pod"}

func TestWriter_WithRealServer(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, *storetest.Server, *storetest.DB){
		"rows and links match Clouddriver's format":                        testRowAndLinkFormat,
		"a repeated write changes no row and keeps last_updated":           testRepeatedWrite,
		"fences a stale write without affecting its transaction":           testFencedWrite,
		"no write of the old epoch commits after an attach":                testAttachUnderLoad,
		"writes of an account take effect in order":                        testWriteOrder,
		"reads only the requested rows of its own caching agents":          testReadRows,
		"rejects only the invalid row":                                     testPoisonRow,
		"reports invalid bodies and stores the rest":                       testInvalidBodies,
		"names that collide under the collation":                           testCollationCollisions,
		"a snapshot is compared, listed and swept":                         testSnapshotResync,
		"leftovers of streaming are swept and removed":                     testStreamingLeftovers,
		"leftovers of polling are swept on request":                        testSweepLeftovers,
		"tells accounts apart whose caching agent names are shortened":     testShortenedAgentNames,
		"stores links to kinds with long names":                            testLinksToLongKinds,
		"removes only the specified account from every table":              testRemove,
		"concurrent removals do not mistake each other for an attach":      testConcurrentRemovals,
		"an account is removed completely while others write":              testRemoveUnderLoad,
		"an account that reattaches during removal keeps its new rows":     testAttachDuringRemoval,
		"finds rows and links that are foreign or edited":                  testForeignEntries,
		"a fenced caller deletes and links nothing":                        testFencedMaintenance,
		"reports a failure of any statement of a handover or a check":      testStatementFailures,
		"an account's groups are found":                                    testStoredGroups,
		"retries writes on killed connections":                             testKilledConnections,
		"retries writes after a deadlock":                                  testDeadlockRetry,
		"a locked row blocks only its own account":                         testLockedRow,
		"uses larger batches at 300 ms latency without blocking an attach": testHighLatency,
		"writes alongside the built-in provider without errors":            testAlongsideBuiltinProvider,
		"retries writes after failover errors":                             testFailoverErrors,
		"recovers from a failure of any statement in a transaction":        testFaultInjection,
		"drops connections to a read-only server":                          testReadOnlyServer,
		"updates the revisions of what it writes":                          testRevisions,
		"indexes new rows and those of older bridges":                      testIndexValues,
		"recreates a dropped table":                                        testDroppedTable,
		"a full queue blocks until space is available":                     testFullQueue,
		"concurrent digests are correct":                                   testConcurrentDigests,
		"a failed write stops only the later writes of its account":        testPersistentFailure,
		"an old epoch is fenced in the queue of a new one":                 testQueuedEpochs,
		"reads wait for the account's writes":                              testReadsWaitForWrites,
		"checks return the digests of comparisons":                         testGroupDigests,
		"verified digests change with edited rows":                         testVerifiedDigests,
		"scans list only the right tables and caching agents":              testTableScans,
		"keeps the links that polls use":                                   testRetainedCustomKinds,
		"links only valid relationships of polled rows":                    testPolledRelationships,
		"a removal or a return fences the agent in both modes":             testDetach,
		"a failed quota query rejects nothing":                             testFailedQuotaQuery,
		"a failed recount does not reset a quota":                          testFailedRecount,
		"a deletion ends if its rows reappear":                             testReappearingRows,
		"a fenced removal reports a failed read of the fence":              testFencedRemovalWithUnreadableFence,
		"a stopped writer fails the running transaction":                   testStoppedTransaction,
		"a stopped writer fails pending writes":                            testStoppedWriter,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := storetest.Start(t)
			test(t, server, server.NewMigratedDatabase(t))
		})
	}
}

// Azure's servers use this setting: table names are case-insensitive, and are listed in lowercase.
func TestWriter_SupportsLowercaseTableNames(t *testing.T) {
	server := storetest.StartMySQL(t, "--lower-case-table-names=1")
	for name, test := range map[string]func(*testing.T, *storetest.Server, *storetest.DB){"groups": testStoredGroups,
		"removal": testRemove, "leftovers": testSweepLeftovers} {
		t.Run(name, func(t *testing.T) { test(t, server, server.NewDatabase(t)) })
	}
}

func testRowAndLinkFormat(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	b.writer.SetCustomResources("prod", []string{"CronTab.stable.example.com"})
	epoch := b.attach("prod")
	replicaSet, cron := newKey("replicaSet", "web", "r"), newKey("CronTab.stable.example.com", "web", "c")
	app := newKey("applications", "", "web")
	b.mustWrite("prod", epoch, putRowChange("prod", podKey("p"), "1"), putRowChange("prod", replicaSet, "1"),
		putRowChange("prod", cron, "1"), putRowChange("prod", app, ""),
		putLinkChange(replicaSet, podKey("p")), putLinkChange(app, replicaSet))
	for query, want := range map[string]string{
		`SELECT CONCAT_WS(' ', id, agent, COALESCE(application, 'NULL')) FROM cats_v1_pod WHERE body_hash = SHA2(body, 256) AND ABS(last_updated - UNIX_TIMESTAMP() * 1000) < 60000`: "kubernetes.v2:infrastructure:pod:prod:web:p prod/KubernetesCoreCachingAgent[1/1] NULL",
		`SELECT CONCAT_WS(' ', id, agent) FROM cats_v1_CronTab_stable_example_com`:                                                                                                   "kubernetes.v2:infrastructure:CronTab.stable.example.com:prod:web:c prod/CustomKubernetes(CronTab.stable.example.com)[1/1]",
		`SELECT CONCAT_WS(' ', id, agent) FROM cats_v1_applications`:                                                                                                                 "kubernetes.v2:logical:applications:web prod/KubernetesCoreCachingAgent[1/1]",
		`SELECT CONCAT_WS(' ', LENGTH(uuid), id, rel_id, rel_agent, rel_type) FROM cats_v1_replicaSet_rel`:                                                                           "26 kubernetes.v2:infrastructure:replicaSet:prod:web:r kubernetes.v2:infrastructure:pod:prod:web:p pod:prod/KubernetesCoreCachingAgent[1/1] pod",
		`SELECT CONCAT_WS(' ', id, rel_type) FROM cats_v1_applications_rel`:                                                                                                          "kubernetes.v2:logical:applications:web replicaSet",
	} {
		if got := b.QueryStrings(t, query); len(got) != 1 || got[0] != want {
			t.Errorf("%s:\n got %q\nwant %q", query, got, want)
		}
	}
	b.mustWrite("prod", epoch, deleteRowChange(podKey("p")), deleteLinkChange(replicaSet, podKey("p")), deleteRowChange(cron))
	if b.CountRows(t, "cats_v1_pod", "TRUE")+b.CountRows(t, "cats_v1_replicaSet_rel", "TRUE")+b.CountRows(t,
		"cats_v1_CronTab_stable_example_com", "TRUE") != 0 {
		t.Error("deleted rows still exist")
	}
	if rows, links := b.writer.CommittedTotals(); rows != 4 || links != 2 {
		t.Errorf("totals: %d rows, %d links", rows, links)
	}
}

// testQueuedEpochs queues the writes of two sessions, so that they could share a transaction and its fence.
func testQueuedEpochs(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	invariant.Fencing(t)
	b := newIdleFixture(t, d, cache.Options{WorkerCount: 1})
	old, current := b.attach("a"), b.attach("a")
	var results []<-chan cache.Result
	for i, epoch := range []uint64{current, old, current} {
		results = append(results, b.submit("a", epoch, putRowChange("a", podKey(fmt.Sprint(i)), "1")))
	}
	b.start()
	for i, want := range []error{nil, cache.ErrFenced, nil} {
		if err := b.await(results[i]).Err; !errors.Is(err, want) {
			t.Errorf("write %d: got %v, want %v", i, err, want)
		}
	}
	expectEqual(t, "stored pods", b.QueryStrings(t, "SELECT id FROM cats_v1_pod ORDER BY id"),
		[]string{rowID("a", podKey("0")), rowID("a", podKey("2"))})
}

func testRepeatedWrite(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	epoch := b.attach("a")
	replicaSet := newKey("replicaSet", "web", "r")
	changes := []*linkv1.Change{putRowChange("a", podKey("p"), "1"), putRowChange("a", replicaSet, "1"),
		putLinkChange(replicaSet, podKey("p"))}
	b.mustWrite("a", epoch, changes...)
	b.Exec(t, "UPDATE cats_v1_pod SET last_updated = 7")
	before := b.RowsChanged(t)
	b.mustWrite("a", epoch, changes...)
	b.mustWrite("a", epoch, changes...)
	if n := b.RowsChanged(t) - before; n != 0 {
		t.Errorf("%d rows changed", n)
	}
	if got := b.QueryStrings(t, "SELECT last_updated FROM cats_v1_pod"); got[0] != "7" {
		t.Errorf("last_updated is %v", got)
	}
	b.mustWrite("a", epoch, putRowChange("a", podKey("p"), "2"))
	if got := b.QueryStrings(t, "SELECT last_updated FROM cats_v1_pod"); got[0] == "7" {
		t.Error("last_updated is unchanged although the body changed")
	}
	if n := b.RowsChanged(t) - before; n != 1 {
		t.Errorf("%d rows changed by one new body", n)
	}
}

func testFencedWrite(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	invariant.Fencing(t)
	// While the only worker is busy, all submitted writes share the next transaction.
	b := newFixture(t, d, cache.Options{WorkerCount: 1})
	old, other := b.attach("old"), b.attach("other")
	b.mustWrite("old", old, putRowChange("old", podKey("p"), "1"))
	b.attach("old")
	conn, err := b.SQL.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, q := range []string{"BEGIN", "SELECT * FROM fairlead_fence WHERE account = 'other' FOR UPDATE"} {
		if _, err := conn.ExecContext(t.Context(), q); err != nil {
			t.Fatal(err)
		}
	}
	first := b.submit("other", other, putRowChange("other", podKey("0"), "1"))
	b.awaitLockWait()
	late := b.submit("old", old, putRowChange("old", podKey("p"), "2"), putRowChange("old", podKey("q"), "2"))
	good := b.submit("other", other, putRowChange("other", podKey("1"), "1"))
	unattached := b.submit("nobody", 1, putRowChange("nobody", podKey("1"), "1"))
	if _, err := conn.ExecContext(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	for _, done := range []<-chan cache.Result{first, good} {
		if r := b.await(done); r.Err != nil {
			t.Error(r.Err)
		}
	}
	for _, done := range []<-chan cache.Result{late, unattached} {
		if r := b.await(done); !errors.Is(r.Err, cache.ErrFenced) {
			t.Errorf("an old epoch's write ended with %v", r.Err)
		}
	}
	if n := b.CountRows(t, "cats_v1_pod", "agent LIKE 'old/%' AND body LIKE '%\"x\":\"2\"%'"); n != 0 {
		t.Errorf("%d rows of the old epoch were written", n)
	}
	if n := b.CountRows(t, "cats_v1_pod", "agent LIKE 'other/%'"); n != 2 {
		t.Errorf("%d rows of the other account, want 2", n)
	}
	if _, err := b.writer.Sweep(t.Context(), store.Fence{Account: "old", HolderInstance: "instance", Epoch: old},
		podGroup, []string{"web/p"}); !errors.Is(err, cache.ErrFenced) {
		t.Errorf("an old epoch's sweep ended with %v", err)
	}
}

func testAttachUnderLoad(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	invariant.Fencing(t)
	b := newFixture(t, d, cache.Options{})
	const accounts = 8
	epochs := make([]uint64, accounts)
	for i := range epochs {
		account := fmt.Sprint("a", i)
		epochs[i] = b.attach(account)
		b.mustWrite(account, epochs[i], putRowChange(account, podKey("p"), "first"))
	}
	// Each writer runs until it is fenced.
	writing := must.Context(t, time.Minute)
	var wg sync.WaitGroup
	for i := range accounts {
		wg.Go(func() {
			account := fmt.Sprint("a", i)
			for n := 0; ; n++ {
				if writing.Err() != nil {
					t.Errorf("the old epoch of account %s was never fenced", account)
					return
				}
				done := make(chan cache.Result, 1)
				err := b.writer.Submit(t.Context(), cache.Write{Account: account, AgentInstance: "instance",
					Epoch: epochs[i], Changes: []*linkv1.Change{putRowChange(account, podKey("p"), fmt.Sprint(n))}},
					func(r cache.Result) { done <- r })
				if err != nil {
					t.Error(err)
					return
				}
				if r := <-done; r.Err != nil {
					if !errors.Is(r.Err, cache.ErrFenced) {
						t.Error(r.Err)
					}
					return
				}
			}
		})
	}
	after := make([]string, accounts)
	for i := range accounts {
		b.attach(fmt.Sprint("a", i))
		after[i] = b.QueryStrings(t, "SELECT body_hash FROM cats_v1_pod WHERE agent = ?",
			fmt.Sprintf("a%d/KubernetesCoreCachingAgent[1/1]", i))[0]
	}
	wg.Wait()
	for i := range accounts {
		if now := b.QueryStrings(t, "SELECT body_hash FROM cats_v1_pod WHERE agent = ?",
			fmt.Sprintf("a%d/KubernetesCoreCachingAgent[1/1]", i))[0]; now != after[i] {
			t.Errorf("account a%d was written at its old epoch after the attach", i)
		}
	}
}

func testWriteOrder(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{MaxTransactionChanges: 7})
	epoch := b.attach("a")
	const writes = 200
	var mu sync.Mutex
	var completed []int
	var wg sync.WaitGroup
	for n := range writes {
		wg.Add(1)
		change := putRowChange("a", podKey(fmt.Sprint(n%3)), fmt.Sprint(n))
		if n%10 == 9 {
			change = deleteRowChange(podKey(fmt.Sprint(n % 3)))
		}
		err := b.writer.Submit(t.Context(), cache.Write{Account: "a", AgentInstance: "instance", Epoch: epoch,
			Changes: []*linkv1.Change{change}}, func(r cache.Result) {
			defer wg.Done()
			mu.Lock()
			defer mu.Unlock()
			if r.Err != nil {
				t.Error(r.Err)
			}
			completed = append(completed, n)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	wg.Wait()
	if !slices.IsSorted(completed) {
		t.Errorf("writes ended out of order: %v", completed)
	}
	// The last write for each pod wins: 199 deletes pod 1, 198 writes pod 0, and 197 writes pod 2.
	got := b.QueryStrings(t, `SELECT CONCAT(SUBSTRING_INDEX(id, ':', -1), '=', JSON_VALUE(body, '$.attributes.manifest.x')) FROM cats_v1_pod ORDER BY id`)
	if want := []string{"0=198", "2=197"}; !slices.Equal(got, want) {
		t.Errorf("rows %v, want %v", got, want)
	}
}

// xorHashes returns the XOR of the body hashes, as an agent computes it.
func xorHashes(bodies ...[]byte) (x uint64) {
	for _, body := range bodies {
		sum := sha256.Sum256(body)
		x ^= binary.BigEndian.Uint64(sum[:8])
	}
	return x
}

func hashHex(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

func rejectionReasons(r cache.Result) string {
	var list []string
	for _, rejected := range r.Rejections {
		list = append(list, fmt.Sprintf("%s %s: %s", rejected.GetGroup().GetType(), rejected.GetKey(),
			rejected.GetReason()))
	}
	return strings.Join(list, "\n")
}
