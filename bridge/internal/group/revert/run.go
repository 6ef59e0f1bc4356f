package revert

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

const (
	// rollbackHeartbeatInterval is how often a rollback writes to the journal and checks for a stop request.
	rollbackHeartbeatInterval = time.Second
	// abandonedRollbackTimeout is how long a rollback may go without a heartbeat before another bridge takes it over.
	// It is shorter than for a rollout, because a late write of the previous owner fails its preconditions.
	abandonedRollbackTimeout = rollout.LeaseTTL + 2*time.Second
	// maxRollbackReadinessTimeout limits how long a rollback waits for reverted workloads.
	maxRollbackReadinessTimeout = 10 * time.Minute
	// maxReportBytes limits a report in the journal. A larger report is stored without the results of its objects.
	maxReportBytes = 4 << 20
)

// rollbackRun is the in-memory state of a rollback while this bridge runs it.
type rollbackRun struct {
	*rollbackRequest
	*Options

	rollbacksByOutcome *prometheus.CounterVec
	// target is the rollout to roll back. existing is the rollback's earlier row, or nil.
	target, existing *journal.Record
	startedAt        time.Time
	lease            *journal.Lease
	detail           journal.Detail
	previousDesired  desired.Snapshot
	later            *history.LaterChanges
	// outdatedMu guards isMarkedOutdated, and makes all members wait for markDesiredStateOutdated.
	outdatedMu       sync.Mutex
	isMarkedOutdated bool
	// interrupted is the set of members in which an earlier attempt may have stopped between two writes.
	interrupted map[string]bool
	// neededVersions has the reason why a later rollout may depend on a version that the target created.
	neededVersions map[history.MemberObject]string
	// laterStages maps a member to the reason why a later stage of the pipeline may depend on the target.
	laterStages map[string]string
	// writeCtx is the context of writes. It outlives a stop, because canceling a write would make its result unknown.
	writeCtx context.Context

	mu     sync.Mutex
	report rollback.Report
	// isSaved is true if the journal has the current report.
	isSaved bool
	// leaseStartedAt is when the last journal write was sent that found no stop request.
	leaseStartedAt time.Time
	// abortReason is set once a journal write has found an abort.
	abortReason string
}

func (rv *Reverter) newRollbackRun(ctx context.Context, req *rollbackRequest, target,
	existing *journal.Record) *rollbackRun {
	r := &rollbackRun{rollbackRequest: req, Options: &rv.Options,
		rollbacksByOutcome: rv.rollbacksByOutcome, target: target, existing: existing, startedAt: time.Now(),
		interrupted: map[string]bool{},
		detail:      journal.Detail{Caller: target.Detail.Caller, WriteSet: map[string]string{}},
		report: rollback.Report{RolloutID: target.Row.ID, State: rollback.Running, IsAutomatic: !req.isManual,
			IsDryRun: req.DryRun}}
	r.report.WaitLimit = r.rowAge() + rollback.WaitTimeout
	if req.isManual {
		r.detail.Caller = call.CallerOf(ctx)
	} else if existing != nil {
		r.continueEarlierRun()
	}
	r.report.User = r.detail.Caller.Actor()

	// Leave the pipeline's ID empty, so that later stages do not mistake the rollback for a stage.
	r.lease = rv.Journal.NewLease(store.Rollout{
		ID: journal.RollbackID(target.Row.ID), Group: target.Row.Group, Verb: store.RollbackVerb,
		Target: target.Row.Target, User: r.report.User, ExecutionHeader: r.detail.Caller.Execution,
		TargetKey: target.Row.TargetKey, StartedWaveCount: 1, EncryptedCommand: []byte{},
	})
	r.initMembers()
	return r
}

// continueEarlierRun keeps the user and the wait limit of the existing rollback, which only a user's retry replaces.
func (r *rollbackRun) continueEarlierRun() {
	earlier := r.existing.Summary.Rollback
	r.detail.Caller = r.existing.Detail.Caller
	r.report.IsAutomatic = earlier.IsAutomatic
	r.report.WaitLimit = cmp.Or(earlier.WaitLimit, r.report.WaitLimit)
	r.report.IsUnresolved = earlier.IsUnresolved
	r.report.IsResumed = earlier.IsResumed || r.resumed != nil
}

// initMembers lists the members that the target changed. Those that this run must roll back are pending.
func (r *rollbackRun) initMembers() {
	earlier := map[string]rollback.MemberResult{}
	if r.existing != nil {
		for _, m := range r.existing.Summary.Rollback.Members {
			earlier[m.Name] = m
		}
	}

	for _, name := range r.target.ChangedMembers() {
		m, wasAttempted := earlier[name]
		if !wasAttempted || r.needsAnotherAttempt(m) {
			r.interrupted[name] = wasAttempted && mayBeInterrupted(m)
			// Keep the objects that are done, so that a later deploy of the same content is not rolled back too.
			done := slices.DeleteFunc(m.Objects, func(o rollback.ObjectResult) bool { return !isReverted(o.State) })
			m = rollback.MemberResult{Name: name, State: rollback.MemberPending, Objects: done,
				ResumeCount: m.ResumeCount, LateChangeLimit: m.LateChangeLimit}
		}
		if r.resumed[name] {
			m.ResumeCount++
		}
		r.report.Members = append(r.report.Members, m)
	}
}

// needsAnotherAttempt reports whether this run covers a member that has a result in the existing rollback.
func (r *rollbackRun) needsAnotherAttempt(earlier rollback.MemberResult) bool {
	if earlier.State == rollback.MemberPending || r.resumed[earlier.Name] {
		return true
	}
	isUserRetry := r.isManual && !r.existing.IsUnfinished()
	return isUserRetry && earlier.State != rollback.MemberRestored
}

// mayBeInterrupted reports whether an earlier attempt in a member may have stopped between two writes.
func mayBeInterrupted(earlier rollback.MemberResult) bool {
	if earlier.IsUntouched {
		return false
	}
	if earlier.State == rollback.MemberPending || earlier.Reason != "" {
		return true
	}
	return slices.ContainsFunc(earlier.Objects, func(o rollback.ObjectResult) bool {
		return o.State == rollback.Failed
	})
}

// rowAge returns the time since the first run of the rollback started.
func (r *rollbackRun) rowAge() time.Duration {
	return cmp.Or(r.existing, &journal.Record{}).Row.Age + time.Since(r.startedAt)
}

// forEachPendingMember calls updatePendingMember concurrently for all members.
func (r *rollbackRun) forEachPendingMember(fn func(m *rollback.MemberResult)) {
	member.ForEach(r.target.ChangedMembers(), func(i int, _ string) { r.updatePendingMember(i, fn) })
}

// updatePendingMember calls fn with a copy of member i's result if that member is pending, and then stores the copy.
func (r *rollbackRun) updatePendingMember(i int, fn func(m *rollback.MemberResult)) {
	r.mu.Lock()
	m := r.report.Members[i]
	r.mu.Unlock()
	if m.State != rollback.MemberPending {
		return
	}

	m.Objects = slices.Clone(m.Objects)
	fn(&m)
	if m.State == rollback.MemberNotRestored && !r.DryRun {
		m.Classify(r.report.IsAutomatic, r.later != nil && r.later.IsRedeploying[m.Name])
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Members[i] = m
	r.isSaved = false
}

// execute runs the rollback to its end. An error means that the rollback can be resumed.
func (r *rollbackRun) execute(ctx context.Context) (*rollback.Report, error) {
	// Look for other rollouts before the write set is committed too, so that a running rollout does not stop the whole
	// rollback because of the members that the rollback leaves to it.
	if err := r.checkOtherRollouts(ctx); err != nil {
		return nil, err
	}
	if r.DryRun {
		return r.executeDryRun(ctx)
	}

	if err := r.acquireRow(ctx); err != nil {
		return nil, err
	}
	r.reportRecorded()
	if err := r.checkOtherRollouts(ctx); err != nil {
		return nil, err
	}

	writeCtx, cancelWrites := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelWrites()
	workCtx, stop := context.WithCancelCause(writeCtx)
	defer stop(nil)
	r.writeCtx = writeCtx
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.revertMembers(workCtx)
	}()
	err := r.keepLease(ctx, done, stop)
	if err == nil {
		return r.finish(writeCtx, context.Cause(workCtx))
	}

	// Suspend the rollback, and give the writes in progress some time to end.
	stop(err)
	timer := time.AfterFunc(journal.SuspendTimeout, cancelWrites)
	defer timer.Stop()
	<-done
	if !errors.Is(err, journal.ErrTakenOver) {
		_, _ = r.save(context.WithoutCancel(ctx)) // If the progress is lost, the next owner repeats the decisions.
	}
	return nil, err
}

func (r *rollbackRun) executeDryRun(ctx context.Context) (*rollback.Report, error) {
	r.writeCtx = ctx
	r.revertMembers(ctx)

	err := r.loadLaterChanges(ctx)
	if err == nil {
		err = r.reportOtherRollouts(ctx)
	}
	r.report.Finish()
	return &r.report, cmp.Or(err, ctx.Err())
}

// revertMembers reverts the existing objects of each member, and then completes that member. Each step has its own
// concurrency limit, so that no member waits for an unhealthy or unavailable member. A member stays pending if ctx ends
// first.
func (r *rollbackRun) revertMembers(ctx context.Context) {
	var timeout time.Duration
	if spec := r.Directory.FindSpec(r.target.Row.Group); spec != nil {
		timeout = min(spec.ReadinessTimeout, maxRollbackReadinessTimeout)
	}
	var completions sync.WaitGroup
	defer completions.Wait()
	slots := make(chan struct{}, member.MaxConcurrent)

	names := r.target.ChangedMembers()
	order := r.connectedFirst(names)
	member.ForEach(names, func(turn int, _ string) {
		r.updatePendingMember(order[turn], func(m *rollback.MemberResult) { r.newReverter(m).revertExisting(ctx) })
		startedAt := time.Now()
		completions.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			r.updatePendingMember(order[turn], func(m *rollback.MemberResult) {
				r.newReverter(m).completeMember(ctx, startedAt, timeout)
			})
		})
	})
}

// connectedFirst returns the indexes of the members, starting with the connected ones. A disconnected member occupies
// its slot while it waits for its agent.
func (r *rollbackRun) connectedFirst(names []string) []int {
	var connected, disconnected []int
	for i, name := range names {
		if len(r.Pool.AgentProcessIDs(name)) > 0 {
			connected = append(connected, i)
		} else {
			disconnected = append(disconnected, i)
		}
	}
	return slices.Concat(connected, disconnected)
}
