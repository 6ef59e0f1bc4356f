package cluster

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fairlead/fairlead/internal/backoff"
)

// namespaceScope is the state of a kind in one namespace that outlives a syncRound. An empty namespace means all
// namespaces.
type namespaceScope struct {
	namespace   string
	retrySignal *retrySignal
	// listBackoff grows until a watch works. It spans rounds, because a second list of the namespace ends the round.
	listBackoff backoff.Backoff
	// denial is the zero value unless access is forbidden.
	denial accessDenial
	// wasWatched is set once a watch has started in the namespace.
	wasWatched bool
}

// namespaceSync lists, watches and retries one namespace during one syncRound.
type namespaceSync struct {
	*namespaceScope

	round *syncRound
	// hasSentResources is set once a list has started in this round. The sink may then hold resources that a second
	// list would not return, and only a relist of the kind deletes those.
	hasSentResources bool
}

// run syncs the namespace until the round must end. slot permits the first list.
func (n *namespaceSync) run(ctx context.Context, slot listSlot) error {
	r := n.round
	for {
		err := n.listAndWatch(ctx, slot)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if needsRelist(err) {
			return err
		}
		if isForbidden(err) {
			n.recordDenial(ctx, err)
		} else {
			r.handleFailure(ctx, n.namespace, err)
		}
		phase := phaseFailed
		if n.denial.isFinal && !n.hasSentResources {
			phase = phaseOmitted
		}
		if err := r.recordFailure(n.namespace, phase, err); err != nil {
			return err
		}
		if n.denial.isFinal && n.hasSentResources {
			return errNamespaceChanged
		}
		delay := r.nextRetryDelay(&n.listBackoff, err, n.denial.isFinal)
		r.cluster.log.Debug("waiting to list again", "kind", r.kind, "namespace", n.namespace, "delay", delay)
		if err := n.retrySignal.sleep(ctx, delay, err); err != nil {
			return err
		}
		slot = listSlot{}
	}
}

// listAndWatch makes one attempt to list and watch the namespace. It releases slot after the list, and acquires a slot
// if slot is the zero value.
func (n *namespaceSync) listAndWatch(ctx context.Context, slot listSlot) error {
	r := n.round
	isSecondList := n.hasSentResources
	n.retrySignal.reset()
	version, err := n.list(ctx, slot)
	if err != nil {
		return err
	}
	r.state.progress.setRevision(n.namespace, version)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	return n.watch(ctx, version, sync.OnceFunc(func() {
		n.denial, n.wasWatched = accessDenial{}, true
		if isSecondList {
			cancel(errNamespaceChanged)
			return
		}
		r.setPhase(n.namespace, phaseWatching)
	}))
}

// list passes the namespace's resources to the sink, and returns the resource version to watch from.
func (n *namespaceSync) list(ctx context.Context, slot listSlot) (version string, err error) {
	r := n.round
	defer func() {
		if slot.release != nil {
			slot.release()
		}
	}()
	src := r.newListWatcher(r.client, n.namespace)
	src.slowDelay = r.cluster.timing.slowListDelay
	src.onSlow = func() {
		if slot.releaseAccountSlot != nil {
			slot.releaseAccountSlot()
		}
		if !n.denial.isFinal {
			r.setPhase(n.namespace, phaseSlow)
		}
	}
	// Probe a forbidden namespace first, so that a retry does not list all resources only to fail at the watch.
	if n.denial.count > 0 {
		switch err := src.checkAccess(ctx); {
		case isForbidden(err):
			return "", err
		case err == nil:
			n.denial = accessDenial{}
		}
	}
	if slot.release == nil {
		if slot, err = r.cluster.acquireListSlot(ctx); err != nil {
			return "", err
		}
	}
	r.versionIndexes[n.namespace].reset()
	startedAt, processingTime := time.Now(), time.Duration(0)
	version, count, err := src.list(ctx, func() {
		n.hasSentResources = true
		r.recordAcceptedList(src)
		r.begin()
		r.setPhase(n.namespace, phaseListing)
	}, func(raw []byte) error {
		defer func(start time.Time) { processingTime += time.Since(start) }(time.Now())
		_, err := r.handleEvent(ctx, watchEvent{raw: raw})
		return err
	})
	if err == nil {
		r.recordList(count, time.Since(startedAt)-processingTime)
	}
	return version, err
}

// maxConsecutiveServerErrors is the number of consecutive server errors on a watch that triggers a relist.
const maxConsecutiveServerErrors = 3

// watch watches from version and resumes whenever the watch ends. It returns when a new list is needed.
func (n *namespaceSync) watch(ctx context.Context, version string, onStart func()) error {
	r := n.round
	defer r.registerForChecks(ctx, n.namespace, version)()
	retry := r.newBackoff()
	serverErrors, started := 0, false
	for {
		before := version
		var worked bool
		var err error
		version, worked, err = n.watchOnce(ctx, version, func() {
			started = true
			onStart()
		})
		// An idle watch counts as working. Otherwise, the gaps between its requests would grow to maxRetryDelay.
		if worked {
			retry.Reset()
			n.listBackoff.Reset()
			r.watchWorked.Store(true)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if version != before {
			serverErrors = 0
		}
		var status apierrors.APIStatus
		// Throttling is no reason for a relist, which would add load. A custom kind that the API server cannot load is
		// an exception, because the response to a list names the cause.
		if errors.As(err, &status) &&
			(status.Status().Code != http.StatusTooManyRequests || isStorageNotReady(err) && !r.kind.Native()) {
			serverErrors++
		}
		switch {
		case err == nil:
			r.state.recordResume()
			r.markRecovered(n.namespace)
		case isForbidden(err):
			return &watchForbiddenError{err}
		case needsRelist(err), serverErrors >= maxConsecutiveServerErrors:
			return err
		default:
			r.handleFailure(ctx, n.namespace, err)
			if !started {
				r.setPhase(n.namespace, phaseSlow)
			}
		}
		if err := n.retrySignal.sleep(ctx, r.nextRetryDelay(&retry, err, false), err); err != nil {
			return err
		}
		n.retrySignal.reset()
	}
}

// watchOnce sends one watch request, and returns the last resource version. worked reports whether the watch
// delivered an event or stayed open for watchRecoveryDelay, which also ends an earlier failure.
func (n *namespaceSync) watchOnce(ctx context.Context, version string, onStart func()) (lastVersion string, worked bool,
	err error) {
	r := n.round
	index := r.versionIndexes[n.namespace]
	markRecovered := sync.OnceFunc(func() {
		worked = true
		r.markRecovered(n.namespace)
	})
	stopTimer := func() {}
	lastVersion, err = r.newListWatcher(r.client, n.namespace).watch(ctx, version, func() {
		r.cluster.reachability.recordSuccess()
		onStart()
		stopTimer = callAfter(r.cluster.timing.watchRecoveryDelay, markRecovered)
	}, func(revision string) {
		index.setRevision(revision)
		markRecovered()
		r.state.progress.setRevision(n.namespace, revision)
	}, func(e watchEvent) (string, error) {
		r.eventCounter.Inc()
		index.beginEvent()
		defer index.endEvent()
		return r.handleEvent(ctx, e)
	})
	stopTimer() // The timer's goroutine may be setting worked.
	return lastVersion, worked, err
}

// callAfter calls f after delay. The returned function cancels the call, or waits for the call if it has started.
func callAfter(delay time.Duration, f func()) (stop func()) {
	done := make(chan struct{})
	timer := time.AfterFunc(delay, func() {
		defer close(done)
		f()
	})
	return func() {
		if !timer.Stop() {
			<-done
		}
	}
}

func (w *kindWatch) newBackoff() backoff.Backoff {
	return backoff.Backoff{BaseDelay: w.cluster.timing.retryDelay}
}

// nextRetryDelay returns the wait after an attempt that ended with err. isOmitted is true if err is a final denial.
func (w *kindWatch) nextRetryDelay(retry *backoff.Backoff, err error, isOmitted bool) time.Duration {
	timing := &w.cluster.timing
	switch {
	case isOmitted:
		retry.MaxDelay = timing.denialRetryInterval
	case isForbidden(err):
		retry.MaxDelay = min(timing.maxRetryDelay, max(w.denialGracePeriod/4, time.Millisecond))
	default:
		retry.MaxDelay = timing.maxRetryDelay
	}
	seconds, _ := apierrors.SuggestsClientDelay(err)
	return max(retry.Next(), min(time.Duration(seconds)*time.Second, retry.MaxDelay))
}
