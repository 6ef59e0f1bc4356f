package inspect

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	maxQueuedInspections = 512
	// dequeueTimeout limits how long an inspection waits for a busy plugin.
	dequeueTimeout = 10 * time.Minute
	// resultTimeout is how long a result may take after the command's own timeout.
	resultTimeout = 10 * time.Second
	// workerTTL covers the pause between two calls of one of the plugin's workers.
	workerTTL = 2 * time.Second
)

// ErrNoPlugin means that no plugin is available to run an inspection.
var ErrNoPlugin = errors.New("no Clouddriver is connected")

// Queue passes inspections to the plugins of this bridge. The number of their workers limits the concurrency.
type Queue struct {
	queued chan *clouddriverv1.Inspection

	mu      sync.Mutex
	results map[string]chan *clouddriverv1.InspectionResult // by ID
	// workers counts the workers that wait for an inspection or run one.
	workers      int
	workerSeenAt time.Time
}

// NewQueue returns an empty queue.
func NewQueue() *Queue {
	return &Queue{
		queued:  make(chan *clouddriverv1.Inspection),
		results: map[string]chan *clouddriverv1.InspectionResult{},
	}
}

// Run waits for the result of an inspection. It returns ErrNoPlugin if this bridge has no plugin that can dequeue it.
func (q *Queue) Run(ctx context.Context, request *clouddriverv1.Inspection) (*clouddriverv1.InspectionResult, error) {
	inspection := proto.CloneOf(request)
	inspection.Id = rand.Text()
	results, err := q.register(inspection.GetId())
	if err != nil {
		return nil, err
	}
	defer q.unregister(inspection.GetId())
	if err := q.enqueue(ctx, inspection); err != nil {
		return nil, err
	}

	q.addWorkers(1)
	defer q.addWorkers(-1)
	timeout := time.Duration(inspection.GetTimeoutMs())*time.Millisecond + resultTimeout
	select {
	case result := <-results:
		return result, nil
	case <-time.After(timeout):
		return nil, fmt.Errorf("the plugin returned no result within %s", timeout)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (q *Queue) enqueue(ctx context.Context, inspection *clouddriverv1.Inspection) error {
	deadline := time.After(dequeueTimeout)
	for q.hasWorkers() {
		select {
		case q.queued <- inspection:
			return nil
		case <-time.After(workerTTL):
		case <-deadline:
			return fmt.Errorf("the plugin was busy with other inspections for %s", dequeueTimeout)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return ErrNoPlugin
}

// Dequeue waits for an inspection. It returns nil when ctx ends or stop is closed. It serves the RPC
// ClaimInspection.
func (q *Queue) Dequeue(ctx context.Context, stop <-chan struct{}) *clouddriverv1.Inspection {
	q.addWorkers(1)
	defer q.addWorkers(-1)
	select {
	case inspection := <-q.queued:
		return inspection
	case <-ctx.Done():
		return nil
	case <-stop:
		return nil
	}
}

// Complete delivers a result, and reports whether a caller was waiting for it.
func (q *Queue) Complete(result *clouddriverv1.InspectionResult) bool {
	results := q.unregister(result.GetId())
	if results == nil {
		return false
	}
	results <- result
	return true
}

func (q *Queue) register(id string) (<-chan *clouddriverv1.InspectionResult, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.results) >= maxQueuedInspections {
		return nil, fmt.Errorf("%d other inspections are in progress; retry later", maxQueuedInspections)
	}
	q.results[id] = make(chan *clouddriverv1.InspectionResult, 1)
	return q.results[id], nil
}

func (q *Queue) unregister(id string) chan<- *clouddriverv1.InspectionResult {
	q.mu.Lock()
	defer q.mu.Unlock()
	results := q.results[id]
	delete(q.results, id)
	return results
}

func (q *Queue) addWorkers(delta int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.workers += delta
	q.workerSeenAt = time.Now()
}

func (q *Queue) hasWorkers() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.workers > 0 || time.Since(q.workerSeenAt) < workerTTL
}
