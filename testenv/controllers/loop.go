package controllers

import (
	"context"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/workqueue"

	"golang.org/x/sync/errgroup"
)

const (
	// settle is how long a change of a part, a replica set's pod for instance, waits for others, so that a thousand
	// pods do not write a thousand states.
	debounceDelay = 5 * time.Millisecond
	// parallel is how many of a plan's changes are under way at a time.
	maxConcurrentWrites = 16
	// retryFirst and retryLast bound the pauses after which a plan that failed is made again.
	minRetryDelay, maxRetryDelay = 2 * time.Millisecond, 2 * time.Second
)

// workers is how many objects of a kind are looked at at a time.
const workersPerKind = 8

// loop looks after the objects of one kind.
type controller struct {
	name string
	// idle: somebody else looks after these objects.
	disabled bool
	queue    workqueue.TypedRateLimitingInterface[key]
	// plan tells what the object with the name needs; nothing if there is none.
	plan  func(key, time.Time) plan
	write func(context.Context, change) error
}

func newController(name string, write func(context.Context, change) error, plan func(key, time.Time) plan) *controller {
	backoff := workqueue.NewTypedItemExponentialFailureRateLimiter[key](minRetryDelay, maxRetryDelay)
	return &controller{name: name, plan: plan, write: write, queue: workqueue.NewTypedRateLimitingQueue(backoff)}
}

// look asks for a look at an object that has changed.
func (l *controller) enqueue(k key) { l.queue.Add(k) }

// lookSoon asks for a look at an object of which a part has changed.
func (l *controller) enqueueDebounced(k key) { l.queue.AddAfter(k, debounceDelay) }

// run returns when the context has ended and nothing is under way.
func (l *controller) run(ctx context.Context) {
	if l.disabled {
		l.queue.ShutDown()
		return
	}
	var workers errgroup.Group
	for range workersPerKind {
		workers.Go(func() error {
			for l.processNext(ctx) {
			}
			return nil
		})
	}
	<-ctx.Done()
	l.queue.ShutDown()
	_ = workers.Wait() // they return no errors
}

func (l *controller) processNext(ctx context.Context) bool {
	k, shutdown := l.queue.Get()
	if shutdown {
		return false
	}
	defer l.queue.Done(k)
	if ctx.Err() != nil {
		return true
	}
	p := l.plan(k, time.Now())
	if err := l.apply(ctx, p); err != nil {
		if !isRaceError(err) && ctx.Err() == nil {
			slog.WarnContext(ctx, "a controller could not write; it tries again", "kind", l.name, "object", k,
				"error", err)
		}
		l.queue.AddRateLimited(k)
		return true
	}
	l.queue.Forget(k)
	if p.requeueDelay > 0 {
		l.queue.AddAfter(k, p.requeueDelay)
	}
	return true
}

func (l *controller) apply(ctx context.Context, p plan) error {
	if len(p.changes) == 1 {
		return l.write(ctx, p.changes[0])
	}
	var writes errgroup.Group
	writes.SetLimit(maxConcurrentWrites)
	for _, c := range p.changes {
		writes.Go(func() error { return l.write(ctx, c) })
	}
	return writes.Wait()
}

// expected tells whether an error only says that someone else was faster: the next plan knows.
func isRaceError(err error) bool {
	return apierrors.IsConflict(err) || apierrors.IsNotFound(err) || apierrors.IsAlreadyExists(err) ||
		apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
}
