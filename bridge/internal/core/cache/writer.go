package cache

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ErrFenced means that nothing was written, because the account was attached again with a newer epoch.
var ErrFenced = errors.New("a newer session has attached the account")

// ErrStopped means that the writer has stopped.
var ErrStopped = errors.New("the cache writer has stopped")

// Options configures a Writer. A zero limit selects the default.
type Options struct {
	Store *store.Store
	// TableNamespace is Clouddriver's sql.table-namespace.
	TableNamespace string
	// MaxBodyBytes is the maximum size of a stored body. The default is 1 MiB.
	MaxBodyBytes int
	// MaxQueueBytes and MaxQueueChanges limit the queued and running writes. The defaults are 64 MiB and 200,000.
	MaxQueueBytes, MaxQueueChanges int
	// MaxTransactionBytes and MaxTransactionChanges limit the size of a transaction, but a single write is never split.
	// The defaults are 1 MiB and 1,000. Every account waits for the running transactions, so they must be short.
	MaxTransactionBytes, MaxTransactionChanges int
	// WorkerCount is the number of concurrent transactions. The default is 4.
	WorkerCount int
	// PolicyForAccount returns an account's cache policy. Rows of kinds that the policy does not cache are rejected,
	// and no table
	// is created for them. If PolicyForAccount is nil, all kinds are allowed.
	PolicyForAccount func(account string) *linkv1.CachePolicy
	// MaxApplications and MaxLinks are per-account limits. The defaults are 10,000 and 5,000,000.
	MaxApplications, MaxLinks int
	// VerifyEntriesPerSecond is how many rows and links per second FindEditedGroups reads. The default is 1,000, and a
	// negative value disables it.
	VerifyEntriesPerSecond int
	// BridgeCount returns the number of running bridges. VerifyEntriesPerSecond is divided evenly among them. If
	// BridgeCount is nil, the count is 1.
	BridgeCount func() int
	Log         *slog.Logger
	// Metrics registers the writer's metrics. It may be nil.
	Metrics prometheus.Registerer
}

// Writer writes Clouddriver's cache tables. It is safe for concurrent use, and makes progress only while Run is
// running.
type Writer struct {
	opts          Options
	dialect       cats.Dialect
	queue         *writeQueue
	pacer         pacer
	digestBatcher *digestBatcher
	// waitingCallers counts the calls of submitAndWait in progress.
	waitingCallers atomic.Int64
	// entryReadSlots is a semaphore that limits concurrent reads of whole row groups.
	entryReadSlots chan struct{}
	tables         knownTables
	removals       removalHistory
	// customResources holds each account's custom resource kinds. The account registry updates it through
	// SetCustomResources.
	customResources customResourceIndex
	quotas          *quotaTracker
	metrics         *metrics

	layoutMu sync.Mutex
	layout   tableLayout
	// writtenRowGroups has a rowGroupKey for each row group that this writer has written to.
	writtenRowGroups sync.Map
	layoutOutdated   atomic.Bool
}

// New returns a Writer.
func New(opts Options) *Writer {
	opts.MaxBodyBytes = cmp.Or(opts.MaxBodyBytes, 1<<20)
	opts.MaxQueueBytes = cmp.Or(opts.MaxQueueBytes, 64<<20)
	opts.MaxQueueChanges = cmp.Or(opts.MaxQueueChanges, 200_000)
	opts.MaxTransactionBytes = cmp.Or(opts.MaxTransactionBytes, 1<<20)
	opts.MaxTransactionChanges = cmp.Or(opts.MaxTransactionChanges, 1000)
	opts.WorkerCount = cmp.Or(opts.WorkerCount, 4)
	opts.VerifyEntriesPerSecond = max(cmp.Or(opts.VerifyEntriesPerSecond, 1000), 0)
	if opts.BridgeCount == nil {
		opts.BridgeCount = func() int { return 1 }
	}
	if opts.PolicyForAccount == nil {
		opts.PolicyForAccount = func(string) *linkv1.CachePolicy { return nil }
	}
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	w := &Writer{
		opts:           opts,
		queue:          newWriteQueue(opts.MaxQueueBytes, opts.MaxQueueChanges, opts.WorkerCount),
		digestBatcher:  newDigestBatcher(),
		entryReadSlots: make(chan struct{}, maxConcurrentEntryReads),
		removals:       removalHistory{epochs: map[string]uint64{}},
		quotas: &quotaTracker{
			maxApplications: cmp.Or(opts.MaxApplications, 10_000),
			maxLinks:        cmp.Or(opts.MaxLinks, 5_000_000),
			policyFor:       opts.PolicyForAccount,
			accounts:        map[string]*accountUsage{},
		},
	}
	if opts.Store != nil {
		w.dialect = opts.Store.Dialect()
	}
	w.metrics = newMetrics(opts.Metrics, w.queue, opts.WorkerCount)
	return w
}

// Write is one batch of an account's changes.
type Write struct {
	Account string
	// AgentInstance is the ID of the agent process, and Epoch is the epoch of its attach. Both must match the account's
	// fence when the write commits.
	AgentInstance string
	Epoch         uint64
	Changes       []*linkv1.Change
}

// Result is the result of a Write.
type Result struct {
	// Rejected lists the changes that cannot be stored. All other changes were stored.
	Rejections []*linkv1.Rejected
	// Err is set if the write failed and will not be retried. It is ErrFenced, ErrStopped or a database error.
	Err error
}

// Submit validates a write and queues it. It blocks while the queue is full.
//
// Another goroutine calls done once the write has committed or failed. The callbacks of one account are called in
// submission order. done must not block. If Submit returns an error, done is never called.
func (w *Writer) Submit(ctx context.Context, write Write, done func(Result)) error {
	t := w.newTask(write)
	w.enforceQuotas(ctx, t)
	release := func() {
		for _, f := range t.cleanups {
			f()
		}
	}
	t.onDone = func(o taskResult) {
		release()
		done(Result{Rejections: o.rejections, Err: o.err})
	}
	err := w.queue.push(ctx, t)
	if err != nil {
		release()
	}
	return err
}

// submitAndWait queues a task and waits for its outcome.
func (w *Writer) submitAndWait(ctx context.Context, t *writeTask) (taskResult, error) {
	w.waitingCallers.Add(1)
	defer w.waitingCallers.Add(-1)
	result := make(chan taskResult, 1)
	t.onDone = func(o taskResult) { result <- o }
	if err := w.queue.push(ctx, t); err != nil {
		return taskResult{}, err
	}
	select {
	case o := <-result:
		return o, o.err
	case <-ctx.Done():
		return taskResult{}, ctx.Err()
	}
}

// Run processes writes until ctx is done. Writes that have not committed by then fail with ErrStopped.
func (w *Writer) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for range w.opts.WorkerCount {
		group.Go(func() error { return w.runWorker(ctx) })
	}
	for range maxDigestQueries {
		group.Go(func() error { return w.digestBatcher.run(ctx, w.opts.Store) })
	}
	group.Go(func() error { w.runBackfill(ctx); return nil })
	err := group.Wait()
	w.queue.stop()
	w.digestBatcher.stop()
	return err
}

// CommittedTotals returns how many rows and links this writer has committed.
func (w *Writer) CommittedTotals() (rows, links uint64) {
	return w.metrics.totalRows.Load(), w.metrics.totalLinks.Load()
}

// agentName returns the value of the agent column for the account's rows of a type.
func (w *Writer) agentName(account string, t cats.Type) string {
	return w.dialect.AgentName(account, t, w.customResources.contains(account, t))
}

// relAgentName returns the value of the rel_agent column for the account's links to a type.
func (w *Writer) relAgentName(account string, to cats.Type) string {
	return w.dialect.RelAgentName(account, to, w.customResources.contains(account, to))
}

func (w *Writer) rowTable(t cats.Type) string {
	return w.dialect.TableName(w.opts.TableNamespace, t, false)
}

func (w *Writer) linkTable(t cats.Type) string {
	return w.dialect.TableName(w.opts.TableNamespace, t, true)
}

// OldestWriteAge returns the age of the oldest unfinished write, or 0 if there is none.
func (w *Writer) OldestWriteAge() time.Duration {
	if oldest := w.queue.currentStats().oldestEnqueuedAt; !oldest.IsZero() {
		return time.Since(oldest)
	}
	return 0
}
