package prefetch

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

const (
	// resultTTL is less than the 5 seconds that Orca sleeps, so a result never reaches a later poll.
	resultTTL = 2 * time.Second
	// taskIdleTimeout is more than a hold and the sleep after it.
	taskIdleTimeout = time.Minute
	// lookupTimeout limits how long the database or another bridge can delay a read.
	lookupTimeout = 500 * time.Millisecond

	maxTasks        = 4096
	maxReadsPerTask = 256
	// maxBytes limits all tasks and results together.
	maxBytes       = 16 << 20
	maxResultBytes = 4 << 20
	// entryBytes estimates the size of a task or an expected read without its strings.
	entryBytes = 256
)

// History lists the operations of all bridges. It is implemented by store.Store.
type History interface {
	Operations(ctx context.Context, filter store.OperationFilter) ([]store.Operation, error)
}

// Options configures a Prefetcher.
type Options struct {
	// Runner runs operations on single accounts.
	Runner  call.Runner
	History History
	// WriteVersion returns a value that changes whenever a write to the account starts or ends on any bridge.
	WriteVersion func(ctx context.Context, account string) (string, error)
	// MaxOperations returns an account's limit of concurrent operations, or 0 for the agent's default.
	MaxOperations func(account string) uint32
}

// Prefetcher keeps the expected reads of Orca's tasks. It is safe for concurrent use. A nil Prefetcher has no tasks.
type Prefetcher struct {
	opts   Options
	memory *semaphore.Weighted

	mu               sync.Mutex
	tasks            map[taskKey]*Task
	runningReads     int
	runningByAccount map[string]int
}

type taskKey struct {
	account, user, execution string
	isStatus                 bool
}

// New returns a Prefetcher.
func New(opts Options) *Prefetcher {
	return &Prefetcher{opts: opts, memory: semaphore.NewWeighted(maxBytes), tasks: map[taskKey]*Task{},
		runningByAccount: map[string]int{}}
}

// findOrAddTask returns the task with a key, and calls listReads if that task is new. It returns nil at a limit.
func (p *Prefetcher) findOrAddTask(key taskKey, listReads func() []kube.Ref) *Task {
	if t := p.findTask(key); t != nil {
		return t
	}
	t := p.addTask(key)
	if t == nil {
		return nil
	}
	reads := listReads()

	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ref := range reads {
		t.expectLocked(ref)
	}
	return t
}

func (p *Prefetcher) findTask(key taskKey) *Task {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tasks[key]
	if t == nil || !t.idleTimer.Stop() {
		return nil
	}
	t.idleTimer.Reset(taskIdleTimeout)
	return t
}

func (p *Prefetcher) addTask(key taskKey) *Task {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tasks[key] != nil || len(p.tasks) >= maxTasks {
		return nil
	}
	size := int64(entryBytes + len(key.account) + len(key.user) + len(key.execution))
	if !p.memory.TryAcquire(size) {
		return nil
	}

	t := &Task{prefetcher: p, key: key, size: size}
	t.idleTimer = time.AfterFunc(taskIdleTimeout, func() { p.removeTask(t) })
	p.tasks[key] = t
	return t
}

func (p *Prefetcher) removeTask(t *Task) {
	t.stop()

	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.tasks, t.key)
	p.memory.Release(t.size)
}
