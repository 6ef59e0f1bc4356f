package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/group/admission"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/container"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file shares the capacity of the bridge and its agents between all groups, and leaves room for single accounts.
// Watches and rollbacks have their own queues, so that no kind of work can use up the capacity of another. Journal
// writes, which carry leases and aborts, never wait for an operation.

const (
	// defaultAccountOperations and agentOperations are an agent's default limits of concurrent operations, for one
	// account and for all its accounts (link.LedgerConfig).
	defaultAccountOperations, agentOperations = 64, 256
	// Each queue may use a share of the limits of the bridge, an agent and an account. A share of 4 means a quarter.
	operationShare, watchShare, rollbackShare = 4, 4, 8
	// maxStartingOperations and operationStartTimeout are admission.Limits.MaxStarting and StartTimeout. However slow
	// the clusters are, they allow 640 operations per second while the CPU is not saturated.
	maxStartingOperations, operationStartTimeout = 32, 50 * time.Millisecond
	// busyMemberCount is the number of dry runs and applies above which rollouts divide maxActiveMembers between them.
	// Each rollout keeps at least minConcurrentMembers.
	busyMemberCount, maxActiveMembers, minConcurrentMembers = 256, 512, 4
	// minBurstRollouts is the number of rollouts from which the bridge uses its spare memory to save CPU time.
	minBurstRollouts = 20
	// operationQueueTimeout is how long an operation waits for capacity.
	operationQueueTimeout = 10 * time.Minute
)

var errBusy = errors.New("the operation was not started because the bridge is busy with other groups")

// capacity is the state that all groups of a bridge share to limit their load.
type capacity struct {
	operations, watches, rollbacks shareQueue
	saveSlots, heartbeatSlots      chan struct{}
	// rollbackListSlots limits the large lists that rollbacks hold while they search for dependents.
	rollbackListSlots chan struct{}
	// activeMembers counts the dry runs and applies of all rollouts, including those that wait for admission.
	runningRollouts, activeMembers atomic.Int64
	// burst counts the running rollouts, to collect garbage less often while there are many.
	burst *container.BurstTracker
	// applies admits an Apply before operations does, within lower limits (applyShareOf).
	applies *admission.Queue
	// comparisonSlots, listBytes and comparisonListSlot limit the memory of previews and drift checks. A list that does
	// not fit in listBytes takes comparisonListSlot.
	comparisonSlots, comparisonListSlot chan struct{}
	listBytes                           atomic.Int64
}

// applyShareOf returns the part of a limit that Apply actions may use. An Apply can wait for minutes, for example for a
// deletion, and must not hold up the reads and health checks of other rollouts.
func applyShareOf(limit int) int { return limit * 3 / 4 }

// shareQueue is a queue with the share of the limits that it may use.
type shareQueue struct {
	*admission.Queue

	share int
}

func newCapacity(registry prometheus.Registerer) *capacity {
	applies := admission.NewQueue(admission.Limits{MaxTotal: applyShareOf(limits.Operations / operationShare),
		MaxPerAgent: applyShareOf(agentOperations / operationShare)})
	newQueue := func(name string, share, starting int, upstream *admission.Queue) shareQueue {
		q := admission.NewQueue(admission.Limits{MaxTotal: limits.Operations / share,
			MaxPerAgent: agentOperations / share, MaxStarting: starting, StartTimeout: operationStartTimeout,
			IsCPUBusy: admission.IsCPUBusy})
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace:   "fairlead",
			Subsystem:   "bridge",
			Name:        "group_operations_waiting",
			Help:        "Operations of groups that wait for capacity, by queue: operations, watches, rollbacks.",
			ConstLabels: prometheus.Labels{"queue": name},
		}, func() float64 {
			if upstream != nil {
				return float64(upstream.Waiting() + q.Waiting())
			}
			return float64(q.Waiting())
		}))
		return shareQueue{Queue: q, share: share}
	}
	return &capacity{
		operations:        newQueue("operations", operationShare, maxStartingOperations, applies),
		watches:           newQueue("watches", watchShare, 0, nil),
		rollbacks:         newQueue("rollbacks", rollbackShare, maxStartingOperations, nil),
		saveSlots:         make(chan struct{}, maxConcurrentSaves),
		rollbackListSlots: make(chan struct{}, maxLargeLists),
		heartbeatSlots:    make(chan struct{}, maxConcurrentHeartbeats),
		applies:           applies,
		burst:             &container.BurstTracker{MinTasks: minBurstRollouts},

		comparisonSlots:    make(chan struct{}, maxConcurrentComparisons),
		comparisonListSlot: make(chan struct{}, 1),
	}
}

type (
	// admittedKey is the context key of the member on which the context's operations are already admitted.
	admittedKey struct{}
	rollbackKey struct{}
)

// withRollbackCapacity makes the operations of the returned context use the capacity that is reserved for rollbacks.
func withRollbackCapacity(ctx context.Context) context.Context {
	return context.WithValue(ctx, rollbackKey{}, true)
}

// admit waits until an operation on a member may start. Operations that run one after another with the returned context
// do not wait again. The caller must call release.
func (g *Groups) admit(ctx context.Context, member string) (_ context.Context, release func(), err error) {
	if ctx.Value(admittedKey{}) == member {
		return ctx, func() {}, nil
	}
	queue := g.capacity.operations
	if ctx.Value(rollbackKey{}) != nil {
		queue = g.capacity.rollbacks
	}
	waitCtx, cancel := context.WithTimeout(ctx, operationQueueTimeout)
	defer cancel()
	if release, err = queue.Acquire(waitCtx, g.admissionRequest(ctx, queue, member)); err != nil {
		return ctx, nil, fmt.Errorf("%w: %w", errBusy, err)
	}
	return context.WithValue(ctx, admittedKey{}, member), release, nil
}

// admitGet is like admit for a read, and returns the read to send. If a read cannot start its watch within the time
// that it would have watched, it reads the object without a watch.
func (g *Groups) admitGet(ctx context.Context, member string, get *linkv1.Get) (_ context.Context, _ *linkv1.Get,
	release func(), err error) {
	if get.GetWaitMs() > 0 {
		until := time.Now().Add(time.Duration(get.GetWaitMs()) * time.Millisecond)
		get = proto.CloneOf(get)
		if release = g.acquireWatch(ctx, member, until); release != nil {
			get.WaitMs = uint32(max(time.Until(until)+time.Millisecond-1, 0).Milliseconds())
			return context.WithValue(ctx, admittedKey{}, member), get, release, nil
		}
		get.WaitAfterVersion, get.WaitMs = "", 0
	}
	ctx, release, err = g.admit(ctx, member)
	return ctx, get, release, err
}

// acquireWatch returns nil if no watch may start in a member before the deadline.
func (g *Groups) acquireWatch(ctx context.Context, member string, deadline time.Time) (release func()) {
	request := g.admissionRequest(ctx, g.capacity.watches, member)
	if request.MaxPerAccount == 0 { // The account's limit is too low to spare an operation.
		return nil
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	release, _ = g.capacity.watches.Acquire(ctx, request) // After an error, release is nil.
	return release
}

// admissionRequest returns a request in the flow of the caller's group and Orca task.
func (g *Groups) admissionRequest(ctx context.Context, queue shareQueue, member string) admission.Request {
	r := admission.Request{Flow: call.GroupOf(ctx) + " " + call.CallerOf(ctx).Execution, Account: member}
	if processes := g.AgentProcessIDs(member); len(processes) > 0 {
		r.Agent = processes[0]
	}
	maxOperations := defaultAccountOperations
	if g.MaxOperations != nil {
		maxOperations = cmp.Or(int(g.MaxOperations(member)), maxOperations)
	}
	r.MaxPerAccount = maxOperations / queue.share
	return r
}

// maxMembersPerRollout returns the number of members in which a rollout may run a dry run or an apply. The number is
// lower on a busy bridge, where further actions would only use memory and delay health checks in the same queue.
func (c *capacity) maxMembersPerRollout() int {
	if c.activeMembers.Load() < busyMemberCount {
		return maxConcurrentMembers
	}
	return min(max(maxActiveMembers/int(max(c.runningRollouts.Load(), 1)), minConcurrentMembers), maxConcurrentMembers)
}
