package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/admission"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file shares the capacity of the bridge and its agents between all groups, and leaves room for single accounts.
// Watches and rollbacks have their own queues, so that no kind of work can use up the capacity of another. Journal
// writes, which carry leases and aborts, never wait for an operation.

const (
	// DefaultAccountOperations and agentOperations are an agent's default limits of concurrent operations, for one
	// account and for all its accounts (link.LedgerConfig).
	DefaultAccountOperations, agentOperations = 64, 256
	// Each queue may use a share of the limits of the bridge, an agent and an account. A share of 4 means a quarter.
	OperationShare, watchShare, RollbackShare = 4, 4, 8
	// maxStartingOperations and operationStartTimeout are admission.Limits.MaxStarting and StartTimeout. However slow
	// the clusters are, they allow 640 operations per second while the CPU is not saturated.
	maxStartingOperations, operationStartTimeout = 32, 50 * time.Millisecond
	// maxSpareOperations limits the additional operations of all calls of RunTogether.
	maxSpareOperations = 256
	// OperationQueueTimeout is how long an operation waits for capacity.
	OperationQueueTimeout = 10 * time.Minute
)

// ErrBusy means that an operation got no capacity.
var ErrBusy = reasoncode.Throttled.Wrap(
	errors.New("the operation was not started because the bridge is busy with other groups"))

// PoolOptions configures a Pool.
type PoolOptions struct {
	// Runner runs operations on ordinary accounts.
	Runner call.Runner
	// AgentProcessIDs returns the sorted IDs of the agent processes that serve an account.
	AgentProcessIDs func(account string) []string
	// MaxOperations returns an account's limit of concurrent operations, or 0 for the default. It may be nil.
	MaxOperations func(account string) uint32
}

// Pool is the capacity that the clients of all groups share.
type Pool struct {
	PoolOptions

	operations, watches, rollbacks shareQueue
	// applies admits an Apply before operations does, within lower limits (applyShareOf).
	applies *admission.Queue
	// largeListSlots limits the large lists that are held during a search for dependents.
	largeListSlots chan struct{}
	// agentsDueAt is when the agents of a bridge that has stopped must have connected to another one.
	agentsDueAt atomic.Pointer[time.Time]
}

// applyShareOf returns the part of a limit that Apply actions may use. An Apply can wait for minutes, for example for a
// deletion, and must not hold up the reads and health checks of other rollouts.
func applyShareOf(limit int) int { return limit * 3 / 4 }

// shareQueue is a queue with the share of the limits that it may use.
type shareQueue struct {
	*admission.Queue

	share int
}

// NewPool returns an idle Pool.
func NewPool(opts PoolOptions, metrics prometheus.Registerer) *Pool {
	applies := admission.NewQueue(admission.Limits{MaxTotal: applyShareOf(limits.Operations / OperationShare),
		MaxPerAgent: applyShareOf(agentOperations / OperationShare)})
	newQueue := func(name string, share, starting int, upstream *admission.Queue) shareQueue {
		q := admission.NewQueue(admission.Limits{MaxTotal: limits.Operations / share,
			MaxPerAgent: agentOperations / share, MaxStarting: starting, StartTimeout: operationStartTimeout,
			IsCPUBusy: admission.IsCPUBusy, MaxSpare: maxSpareOperations})
		metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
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
	p := &Pool{
		PoolOptions: opts, applies: applies, largeListSlots: make(chan struct{}, maxLargeLists),
		operations: newQueue("operations", OperationShare, maxStartingOperations, applies),
		watches:    newQueue("watches", watchShare, 0, nil),
		rollbacks:  newQueue("rollbacks", RollbackShare, maxStartingOperations, nil),
	}
	p.agentsDueAt.Store(new(time.Now().Add(ReconnectTimeout)))
	return p
}

// Admit waits until an operation on a member may start. Operations that run one after another with the returned client
// do not wait again. The caller must call release.
func (c Client) Admit(ctx context.Context, member string) (_ Client, release func(), err error) {
	if c.admittedMember == member {
		return c, func() {}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, OperationQueueTimeout)
	defer cancel()
	if release, err = c.queue.Acquire(ctx, c.admissionRequest(ctx, c.queue, member)); err != nil {
		return c, nil, fmt.Errorf("%w: %w", ErrBusy, err)
	}
	c.admittedMember = member
	return c, release, nil
}

// AdmitApply is like admit for all operations of an Apply action. It waits until ctx is done.
func (c Client) AdmitApply(ctx context.Context, member string) (_ Client, release func(), err error) {
	request := c.admissionRequest(ctx, c.queue, member)
	// Use a separate flow, so that the changes and the health checks of one wave do not delay each other.
	request.Flow += " apply"
	limited := request
	limited.MaxPerAccount = applyShareOf(request.MaxPerAccount)
	releaseApply, err := c.pool.applies.Acquire(ctx, limited)
	if err != nil {
		return c, nil, err
	}
	releaseOperation, err := c.queue.Acquire(ctx, request)
	if err != nil {
		releaseApply()
		return c, nil, err
	}
	c.admittedMember = member
	return c, func() {
		releaseOperation()
		releaseApply()
	}, nil
}

// admitWatch admits a read that waits for a change, and returns the read to send. If the read cannot start its watch
// within the time that it would have watched, it reads the object without a watch.
func (c Client) admitWatch(ctx context.Context, member string, get *linkv1.Get) (_ Client, _ *linkv1.Get,
	release func()) {
	if get.GetWaitMs() == 0 {
		return c, get, func() {}
	}
	until := time.Now().Add(time.Duration(get.GetWaitMs()) * time.Millisecond)
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	get = proto.CloneOf(get)
	// An account's limit can be too low to spare an operation.
	if request := c.admissionRequest(ctx, c.pool.watches, member); request.MaxPerAccount > 0 {
		if release, err := c.pool.watches.Acquire(ctx, request); err == nil {
			get.WaitMs = uint32(max(time.Until(until)+time.Millisecond-1, 0).Milliseconds())
			c.admittedMember = member
			return c, get, release
		}
	}
	get.WaitMs = 0
	return c, get, func() {}
}

// admissionRequest returns a request in the flow of the caller's group and Orca task.
func (c Client) admissionRequest(ctx context.Context, queue shareQueue, member string) admission.Request {
	r := admission.Request{Flow: c.options.Group + " " + call.CallerOf(ctx).Execution, Account: member}
	if processes := c.pool.AgentProcessIDs(member); len(processes) > 0 {
		r.Agent = processes[0]
	}
	maxOperations := DefaultAccountOperations
	if c.pool.MaxOperations != nil {
		maxOperations = cmp.Or(int(c.pool.MaxOperations(member)), maxOperations)
	}
	r.MaxPerAccount = maxOperations / queue.share
	return r
}

// agentDeadline returns the time until which an operation that starts now waits for disconnected agents.
func (p *Pool) agentDeadline(r *groupspec.Spec) time.Time {
	return time.Now().Add(max(r.WaitForDisconnected, time.Until(*p.agentsDueAt.Load())))
}

// ReconnectDeadline returns the time until which a step of a running rollout waits for a disconnected agent.
func (p *Pool) ReconnectDeadline() time.Time {
	return time.Now().Add(max(ReconnectTimeout, time.Until(*p.agentsDueAt.Load())))
}

// ExpectFailover makes rollouts wait for the agents that were connected to the bridge in a lost Clouddriver pod.
func (p *Pool) ExpectFailover() { p.agentsDueAt.Store(new(time.Now().Add(failoverTimeout))) }
