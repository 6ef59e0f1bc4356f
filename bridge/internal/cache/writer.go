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
	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ErrFenced says that the account's caching belongs to a later attach: nothing was written.
var ErrFenced = errors.New("a newer session has attached the account")

// ErrStopped says that the writer has stopped.
var ErrStopped = errors.New("the cache writer has stopped")

// Options is what a Writer is made of. Zero limits take the defaults that are named beside them.
type Options struct {
	Store *store.Store
	// TableNamespace is Clouddriver's sql.table-namespace.
	TableNamespace string
	// MaximumBody (1 MiB) is the largest body that is stored.
	MaxBodyBytes int
	// QueueBytes (64 MiB) and QueueChanges (200,000) bound what waits or is being written.
	MaxQueueBytes, MaxQueueChanges int
	// TransactionBytes (4 MiB) and TransactionChanges (1,000) end a transaction; a write is never cut for them.
	MaxTransactionBytes, MaxTransactionChanges int
	// Workers (4) transactions run at once.
	Workers int
	// Policy is what an account's agent is told to cache: what else it sends is rejected, and gets no table; nil: no
	// limit to kinds.
	Policy func(account string) *linkv1.CachePolicy
	// MaximumApplications (10,000) and MaximumLinks (5,000,000) are the most that one account may have.
	MaxApplications, MaxLinks int
	// VerifyRate (1,000) rows and links a second are compared with their hashes when their groups are checked; less
	// than 0: none.
	VerifyRate int
	// Bridges is how many share the rate; nil: this one has it alone.
	BridgeCount func() int
	Log         *slog.Logger
	// Metrics takes the writer's metrics; nil: nobody sees them.
	Metrics prometheus.Registerer
}

// Writer writes Clouddriver's tables. Its methods may be called from any goroutine; they need Run to make progress.
type Writer struct {
	opts    Options
	queue   *queue
	digests *digestBatcher
	// readers are the reads of whole groups under way.
	readerSlots chan struct{}
	tables      knownTables
	removals    removalHistory
	// declared is what the registry of accounts tells.
	customResources customResourceIndex
	quotas          *quotas
	metrics         *metrics
	// verify allows to read the rows of a group instead of an index alone.
	verifyLimiter *rate.Limiter

	layoutMu sync.Mutex
	layout   tableLayout
	// written has a writtenGroup key for each group that this writer has stored.
	writtenGroups  sync.Map
	layoutOutdated atomic.Bool
}

// New makes a writer.
func New(opts Options) *Writer {
	opts.MaxBodyBytes = cmp.Or(opts.MaxBodyBytes, 1<<20)
	opts.MaxQueueBytes = cmp.Or(opts.MaxQueueBytes, 64<<20)
	opts.MaxQueueChanges = cmp.Or(opts.MaxQueueChanges, 200_000)
	opts.MaxTransactionBytes = cmp.Or(opts.MaxTransactionBytes, 4<<20)
	opts.MaxTransactionChanges = cmp.Or(opts.MaxTransactionChanges, 1000)
	opts.Workers = cmp.Or(opts.Workers, 4)
	opts.VerifyRate = max(cmp.Or(opts.VerifyRate, 1000), 0)
	if opts.BridgeCount == nil {
		opts.BridgeCount = func() int { return 1 }
	}
	if opts.Policy == nil {
		opts.Policy = func(string) *linkv1.CachePolicy { return nil }
	}
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	w := &Writer{
		opts:        opts,
		queue:       newQueue(opts.MaxQueueBytes, opts.MaxQueueChanges, opts.Workers),
		digests:     newDigestBatcher(),
		readerSlots: make(chan struct{}, maxEntryReaders),
		removals:    removalHistory{epochs: map[string]uint64{}},
		quotas: &quotas{
			applications: cmp.Or(opts.MaxApplications, 10_000),
			links:        cmp.Or(opts.MaxLinks, 5_000_000),
			policy:       opts.Policy,
			accounts:     map[string]*accountUsage{},
		},
	}
	// Nothing at first: a bridge that starts has every group compared at once.
	w.verifyLimiter = rate.NewLimiter(rate.Limit(opts.VerifyRate), verifyBurst(opts.VerifyRate))
	w.verifyLimiter.AllowN(time.Now(), w.verifyLimiter.Burst())
	w.metrics = newMetrics(opts.Metrics, w.queue, opts.Workers)
	return w
}

// verifyBurst is what the rate allows in five minutes, the usual interval of checks. A larger group is not verified,
// unless somebody asks.
func verifyBurst(perSecond int) int { return perSecond * 300 }

// Write is one batch of an account's changes.
type Write struct {
	Account string
	// Instance attached the account with Epoch; the write is valid while that is so.
	Instance string
	Epoch    uint64
	Changes  []*linkv1.Change
}

// Result is how a Write ended.
type Result struct {
	// Rejected names the changes that cannot be stored; the others are.
	Rejected []*linkv1.Rejected
	// Err: nothing was written, and nobody will try again. ErrFenced, ErrStopped, or what the database said.
	Err error
}

// Submit checks a write and queues it; it blocks while the queue is full. done is called once, from another goroutine,
// after the commit, for an account's writes in their order; it must not block. When Submit returns an error, done is
// never called.
func (w *Writer) Submit(ctx context.Context, write Write, done func(Result)) error {
	t := w.newTask(write)
	w.enforceQuotas(ctx, t)
	release := func() {
		for _, f := range t.cleanups {
			f()
		}
	}
	t.onDone = func(o outcome) {
		release()
		done(Result{Rejected: o.rejected, Err: o.err})
	}
	err := w.queue.push(ctx, t)
	if err != nil {
		release()
	}
	return err
}

// submitAndWait queues a task and waits for its end.
func (w *Writer) submitAndWait(ctx context.Context, t *task) (outcome, error) {
	result := make(chan outcome, 1)
	t.onDone = func(o outcome) { result <- o }
	if err := w.queue.push(ctx, t); err != nil {
		return outcome{}, err
	}
	select {
	case o := <-result:
		return o, o.err
	case <-ctx.Done():
		return outcome{}, ctx.Err()
	}
}

// Run writes until ctx ends. Writes that have not committed by then end with ErrStopped.
func (w *Writer) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for range w.opts.Workers {
		group.Go(func() error { return w.runWorker(ctx) })
	}
	for range maxDigestQueries {
		group.Go(func() error { return w.digests.run(ctx, w.opts.Store) })
	}
	err := group.Wait()
	w.queue.stop()
	w.digests.stop()
	return err
}

// Totals returns how many rows and links were committed since the start.
func (w *Writer) Totals() (rows, links uint64) {
	return w.metrics.rowsPut.Load(), w.metrics.linksPut.Load()
}

// agent is the name in the agent column of the account's rows of a type.
func (w *Writer) agentName(account string, t cats.Type) string {
	return cats.AgentName(account, t, w.customResources.contains(account, t))
}

// relAgent is the name in the rel_agent column of the account's links to a type.
func (w *Writer) relAgentName(account string, to cats.Type) string {
	return cats.RelAgentName(account, to, w.customResources.contains(account, to))
}

func (w *Writer) rowTable(t cats.Type) string  { return cats.TableName(w.opts.TableNamespace, t, false) }
func (w *Writer) linkTable(t cats.Type) string { return cats.TableName(w.opts.TableNamespace, t, true) }

// Oldest is how long the write that has waited longest has waited.
func (w *Writer) OldestWriteAge() time.Duration {
	if oldest := w.queue.currentStats().oldestEnqueuedAt; !oldest.IsZero() {
		return time.Since(oldest)
	}
	return 0
}
