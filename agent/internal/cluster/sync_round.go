package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"
)

// namespacePhase is the progress of one namespace in a syncRound.
type namespacePhase int

const (
	phaseListing namespacePhase = iota
	// phaseSlow means that a list request has had no response for slowListDelay, or that the watch has not
	// started at its first attempt.
	phaseSlow
	phaseWatching
	// phaseFailed means that the namespace waits for a retry. Its rows are kept.
	phaseFailed
	// phaseOmitted means that the namespace is forbidden and counts as empty.
	phaseOmitted
	phaseCount
)

// syncRound is one list of a kind, and the watches that continue from it. Each namespace is listed, watched and retried
// in its own goroutine, so that a failing namespace does not interrupt the others. The round ends when the kind needs a
// relist, or when every namespace has failed.
type syncRound struct {
	*kindWatch

	client    *rest.RESTClient
	startedAt time.Time
	// transport holds the credentials with which the round started.
	transport *credentialedTransport
	beginOnce sync.Once
	// settled is closed once the first attempt in every namespace has ended or is slow, and a watch has started.
	settled chan struct{}

	mu          sync.Mutex
	phases      map[string]namespacePhase
	phaseCounts [phaseCount]int
	// failure is the error that ends the round if every namespace fails.
	failure error
	// objectCount and listDuration add up the lists of all namespaces.
	objectCount  int
	listDuration time.Duration
	// watchedNamespace is a namespace whose watch has started.
	watchedNamespace             string
	isSettled, isPartial, synced bool
}

// listAndWatch runs one syncRound. synced reports whether the kind was marked as synced.
func (w *kindWatch) listAndWatch(ctx context.Context) (synced bool, err error) {
	client, err := newInventoryClient(ctx, w.cluster.connection)
	if err != nil {
		return false, err
	}
	slot, err := w.cluster.acquireListSlot(ctx)
	if err != nil {
		return false, err
	}
	w.state.progress.discardRelistRequest()
	r := &syncRound{kindWatch: w, client: client, startedAt: time.Now(), settled: make(chan struct{}),
		transport: w.cluster.connection.transports.current.Load(), phases: map[string]namespacePhase{}}
	r.phaseCounts[phaseListing] = len(w.namespaces)
	g, ctx := errgroup.WithContext(ctx)
	r.startNamespaces(ctx, g, slot)
	select {
	case <-r.settled:
		r.startMaintenance(ctx, g)
	case <-ctx.Done():
	}
	err = g.Wait()
	return r.synced, err
}

// startNamespaces starts the goroutine of each namespace, and releases slot. The first lists run one after another,
// except that a slow list is not waited for.
func (r *syncRound) startNamespaces(ctx context.Context, g *errgroup.Group, slot listSlot) {
	defer slot.release()
	r.cluster.sharedState.OnActiveListsChange(1)
	defer r.cluster.sharedState.OnActiveListsChange(-1)
	for _, scope := range r.scopes {
		if ctx.Err() != nil {
			return
		}
		done := make(chan struct{})
		finishTurn := sync.OnceFunc(func() { close(done) })
		n := &namespaceSync{namespaceScope: scope, round: r}
		g.Go(func() error {
			return n.run(ctx, listSlot{release: finishTurn, releaseAccountSlot: func() {
				slot.releaseAccountSlot()
				if len(r.scopes) > 1 {
					finishTurn()
				}
			}})
		})
		<-done
	}
}

// startMaintenance starts the goroutines that expire Events and that end the round when a relist is needed.
func (r *syncRound) startMaintenance(ctx context.Context, g *errgroup.Group) {
	g.Go(func() error {
		select {
		case <-r.state.progress.relistRequests:
			return errWatchBehind
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	if r.eventExpirer != nil {
		g.Go(func() error {
			return r.eventExpirer.run(ctx, func(path string) error { return r.removePath(ctx, path) })
		})
	}
	if r.quota != nil {
		g.Go(func() error { return r.waitForRefill(ctx) })
	}
}

// begin notifies the sink that the list has started. It is called whenever the API server accepts a list request.
func (r *syncRound) begin() {
	r.beginOnce.Do(func() {
		r.kindDropped, r.loggedAllForbidden = false, false
		r.state.markListing()
		r.quota.reset()
		r.state.progress.beginList()
		r.sink.Begin(r.kind)
	})
}

func (r *syncRound) recordList(objects int, duration time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.objectCount += objects
	r.listDuration += duration
}

// setPhase records the progress of a namespace, and marks the kind as synced once every namespace is watched or
// omitted.
func (r *syncRound) setPhase(namespace string, phase namespacePhase) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setPhaseLocked(namespace, phase)
}

// recordFailure is like setPhase, for a namespace that err has put into phaseFailed or phaseOmitted. If every namespace
// has failed, recordFailure returns the error that ends the round.
func (r *syncRound) recordFailure(namespace string, phase namespacePhase, err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Prefer any other error to a denial, because the kind is dropped only if it is forbidden everywhere.
	if r.failure == nil || !isForbidden(err) {
		r.failure = err
	}
	r.setPhaseLocked(namespace, phase)
	if r.phaseCounts[phaseFailed]+r.phaseCounts[phaseOmitted] == len(r.namespaces) {
		return r.failure
	}
	return nil
}

func (r *syncRound) setPhaseLocked(namespace string, phase namespacePhase) {
	r.phaseCounts[r.phases[namespace]]--
	r.phaseCounts[phase]++
	r.phases[namespace] = phase
	if phase == phaseWatching {
		r.watchedNamespace = namespace
	}
	if r.phaseCounts[phaseListing] > 0 || r.phaseCounts[phaseWatching] == 0 {
		return
	}
	r.publishLocked()
	if !r.isSettled {
		r.isSettled = true
		r.state.progress.markSettled(r.startedAt)
		close(r.settled)
	}
}

// publishLocked passes the round's progress to the sink and to the kind's status. The caller must hold r.mu.
func (r *syncRound) publishLocked() {
	if r.phaseCounts[phaseWatching]+r.phaseCounts[phaseOmitted] < len(r.namespaces) {
		if sink, ok := r.sink.(PartialSink); ok && !r.synced && !r.isPartial {
			r.isPartial = true
			sink.MarkPartlySynced(r.kind)
		}
		return
	}
	omitted := slices.DeleteFunc(slices.Sorted(slices.Values(r.namespaces)),
		func(namespace string) bool { return r.phases[namespace] != phaseOmitted })
	r.state.recordList(r.objectCount, omitted, r.listDuration)
	if !r.synced || !r.hasStaleRows() {
		r.state.markSynced()
	}
	r.state.setProbeTarget(r.mapping, r.namespaces)
	r.state.setLastSyncedListWatcher(r.newListWatcher(r.client, r.watchedNamespace))
	if !r.synced {
		r.synced = true
		r.cluster.setCredentialsProblem(r.transport, accountProblem{})
		r.sink.MarkSynced(r.kind)
		r.state.progress.markSynced(r.startedAt)
	}
}

// markRecovered records that the watch of namespace works. The kind is live again if no other namespace fails.
func (r *syncRound) markRecovered(namespace string) {
	r.clearFailure(namespace)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.synced && !r.hasStaleRows() {
		r.state.markRecovered()
	}
}

// needsRelist reports whether err concerns the whole kind, so that a retry of one namespace cannot resolve it.
func needsRelist(err error) bool {
	return errors.Is(err, errResourceVersionExpired) || errors.Is(err, errNamespaceChanged) || isKindNotServed(err) ||
		errors.As(err, new(*sinkError))
}
