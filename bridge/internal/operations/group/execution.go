package group

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// errTaken ends an execution whose rollout another process has taken over.
var errTaken = errors.New("another bridge has taken over the rollout")

// request is a rollout as its source describes it.
type request struct {
	id           string
	rule         *groupspec.Spec
	verb, target string
	task         string
	requestedAt  time.Time
	// command identifies a single command, so that only the same command can resume the rollout.
	command []byte

	// members are the candidates, in order. Each one has an entry in plans.
	members []string
	plans   map[string]memberPlan
	// replan and plannedWave are as in rollout.Config.
	replan      bool
	plannedWave int
	// earlier is what earlier stages of the pipeline left behind.
	earlier pipelineState

	// resumable reports that a caller whose connection breaks will resume the rollout.
	resumable bool
	// skipLastCheck leaves the health of the last wave to the caller.
	skipLastCheck bool
	// sync reports that the plans come from the desired state. Such a rollout yields to any other.
	sync bool

	// onRecorded is called once the journal has the rollout, and onProgress with lines for the caller. Both may be nil.
	onRecorded func()
	onProgress func(line string)
}

// memberPlan is a member's plan, or the reason why it has none.
type memberPlan struct {
	*plan.Plan

	problem      rollout.Problem
	disconnected bool
}

func (p memberPlan) failed() bool { return p.Plan == nil }

// result is how an execution ended.
type result struct {
	// replan is set if the rollout needs new plans before it can continue.
	replan   *rollout.Replan
	state    rollout.State
	failed   string
	warnings []string
	// outputs is nil if no step ran.
	outputs *outputs
}

// execution is one owner's run of a rollout.
type execution struct {
	request

	g *Groups
	// agentDeadline is until when the dry run waits for disconnected agents.
	agentDeadline time.Time
	// previous is the attempt that this rollout retries, or nil.
	previous *record
	// undoable limits an undo to the members that stopped rollouts changed. It is nil for no limit.
	undoable map[string][]tracked
	taken    atomic.Bool
	// anyDisconnected reports that a member failed because its agent is disconnected.
	anyDisconnected atomic.Bool
	// saveFailed reports that the last write to the journal failed. Only the goroutine of drive uses it.
	saveFailed bool

	// Only one Save runs at a time, and only it uses these fields.
	row      store.GroupChange
	excluded []string
	recorded bool
	// ordered reports that no older rollout is in the way any more.
	ordered bool

	mu     sync.Mutex
	detail detail
	// outputs are from the first member that applied the change.
	outputs      *outputs
	outputsSaved bool
	// failedObjects has the key of the object whose step failed, by member.
	failedObjects map[string]string
}

func (g *Groups) newExecution(ctx context.Context, r request) *execution {
	caller := call.CallerOf(ctx)
	return &execution{
		request: r, g: g, agentDeadline: g.agentDeadline(r.rule), failedObjects: map[string]string{},
		row: store.GroupChange{
			ID: r.id, Owner: rand.Text(), Group: r.rule.Name, Verb: r.verb, Target: r.target, User: caller.User,
			Execution: caller.Execution, Pipeline: pipelineID(caller.Execution), Task: r.task, Bridge: g.Bridge,
		},
		detail: detail{
			Claims: map[string]string{}, Deleted: map[string]bool{}, Members: map[string]*memberDetail{},
		},
	}
}

// run resumes an existing rollout, or starts a new one if existing is nil.
func (e *execution) run(ctx context.Context, existing *record) (result, error) {
	if existing != nil {
		return e.resume(ctx, existing)
	}
	return e.start(ctx)
}

// start runs a new rollout. An error means that the journal is unavailable or that the rollout can be resumed.
func (e *execution) start(ctx context.Context) (result, error) {
	if replan, err := e.consultHistory(ctx); err != nil || replan {
		return result{replan: &rollout.Replan{Wave: 1, Members: e.members}}, err
	}
	members, notes, err := e.selectMembers(ctx)
	if err != nil {
		return result{}, err
	}
	if len(members) == 0 {
		return result{state: rollout.State{Outcome: rollout.Complete}, warnings: notes}, nil
	}
	for _, note := range notes {
		e.progress(note)
	}
	// A rollout that is rejected before its dry run is recorded with its objects too.
	for _, member := range members {
		e.claim(member.Name, e.member(member.Name))
	}
	m := rollout.New(time.Now(), e.config(), members)
	if reason := e.g.stopReason(ctx, e.rule.Name, nil, true); reason != "" {
		m.Stop(reason)
	}
	return e.drive(ctx, m)
}

// resume continues a rollout from the journal, or returns its result if it has ended.
func (e *execution) resume(ctx context.Context, r *record) (result, error) {
	if r.unfinished() {
		within, cancel := context.WithTimeout(ctx, journalTimeout)
		defer cancel()
		mine, err := e.g.Journal.TakeGroupChange(within, r.row.ID, r.row.Owner, e.row.Owner, e.g.Bridge,
			string(rollout.Running))
		if err != nil {
			return result{}, err
		}
		// The previous owner may have written until now.
		if r, err = e.g.find(ctx, r.row.ID); err != nil {
			return result{}, err
		}
		if r == nil || !mine && r.unfinished() {
			return result{}, errTaken
		}
	}
	outputs, err := e.g.storedOutputs(r.row)
	if err != nil {
		return result{}, err
	}
	if !r.unfinished() {
		return result{state: r.state, failed: r.summary.Error, warnings: r.summary.Warnings, outputs: outputs}, nil
	}
	e.row, e.excluded, e.recorded = r.row, r.summary.Excluded, true
	e.outputs, e.outputsSaved = outputs, outputs != nil
	if e.onRecorded != nil {
		e.onRecorded()
	}
	if len(r.state.Members) == 0 { // Release 0.2.0 recorded a rollout before its dry run.
		return e.start(ctx)
	}
	claims, deleted, members := e.detail.Claims, e.detail.Deleted, e.detail.Members
	maps.Copy(claims, r.detail.Claims)
	maps.Copy(deleted, r.detail.Deleted)
	maps.Copy(members, r.detail.Members)
	e.detail = r.detail
	e.detail.Claims, e.detail.Deleted, e.detail.Members = claims, deleted, members
	if e.plannedWave == 0 {
		e.g.Log.Warn("resuming a rollout that was interrupted", "group", e.rule.Name, "rollout", e.id,
			"change", r.row.Verb+" "+r.row.Target, "wavesStarted", r.state.Started)
	}
	return e.drive(ctx, rollout.Resume(time.Now(), e.config(), r.state))
}

func (e *execution) config() rollout.Config {
	c := rollout.Config{
		Split: e.rule.SplitWaves, MaxFailures: max(0, e.rule.MaximumFailures-e.earlier.failures),
		MaxConcurrent: maxConcurrent, HealthTimeout: e.rule.Settle,
		LastWaveTimeout: max(e.rule.Settle, e.rule.LastWaveSettle), Replan: e.replan, PlannedWave: e.plannedWave,
	}
	if e.skipLastCheck {
		c.LastWaveTimeout = 0
	}
	return c
}

// selectMembers returns the members that take part. It returns none if there is nothing to do.
func (e *execution) selectMembers(ctx context.Context) (members []rollout.Member, notes []string, err error) {
	candidates := e.members
	if e.undoable != nil {
		if candidates, err = e.membersToUndo(ctx); err != nil {
			return nil, nil, err
		}
		note := fmt.Sprintf("only the %d of %d clusters that still have its pod template are rolled back",
			len(candidates), len(e.members))
		if len(candidates) == 0 {
			note = "nothing was rolled back, because no cluster has a pod template from that rollout. " +
				"An undo restores only pod templates; to restore replicas or other resources, or to go further back, deploy again"
		}
		notes = append(notes, fmt.Sprintf("group %s: a recent rollout of %s did not complete: %s", e.rule.Name,
			e.target, note))
	}
	active, idle, outOfScope := 0, 0, e.outOfScope(ctx)
	for _, name := range candidates {
		p := e.plans[name]
		if !p.failed() && len(p.Steps) == 0 {
			idle++
			continue
		}
		if !p.disconnected || !e.rule.SkipAbsent {
			active++
		}
		member := rollout.Member{Name: name, Phase: rollout.Pending}
		if err := outOfScope[name]; err != nil {
			member.Phase, member.Problem = rollout.Failed, reason("%s", err)
		}
		members = append(members, member)
	}
	if active == 0 && (idle > 0 || len(candidates) == 0 && len(e.members) > 0) {
		return nil, notes, nil
	}
	for _, name := range slices.Sorted(maps.Keys(e.earlier.excluded)) {
		e.excluded = append(e.excluded, name)
		members = append(members, rollout.Member{
			Name: name, Phase: rollout.Skipped, Problem: rollout.Problem{Reason: e.earlier.excluded[name]},
		})
	}
	return members, notes, nil
}

// finish reports a rollout that has just ended.
func (e *execution) finish(ctx context.Context, state rollout.State) result {
	e.g.metrics.ended(state.Outcome)
	level := slog.LevelWarn
	if state.Outcome == rollout.Complete {
		level = slog.LevelInfo
	}
	stored, _ := messages(e.rule.Name, state, false)
	e.g.Log.Log(ctx, level, "rollout ended", "group", e.rule.Name, "rollout", e.id, "outcome", state.Outcome,
		"change", e.verb+" "+e.target, "succeeded", state.Count(rollout.Healthy, rollout.Applied),
		"failed", state.Count(rollout.Failed), "skipped", state.Count(rollout.Skipped),
		"notStarted", state.Count(rollout.Pending), "reason", stored, "duration", time.Since(e.requestedAt))
	e.mu.Lock()
	defer e.mu.Unlock()
	r := result{state: state, outputs: e.outputs}
	r.failed, r.warnings = messages(e.rule.Name, state, !e.sync)
	return r
}

func (e *execution) progress(line string) {
	if e.onProgress != nil {
		e.onProgress(line)
	}
}

// member returns a copy of what is known about a member. Only one action runs on a member at a time.
func (e *execution) member(name string) *memberDetail {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.detail.Members[name].clone()
}

func (e *execution) setMember(name string, m *memberDetail) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.detail.Members[name] = m.clone()
}

// stepFailure returns the result for a step that failed in a member.
func (e *execution) stepFailure(member string, step plan.Step, problem rollout.Problem) rollout.Result {
	e.mu.Lock()
	e.failedObjects[member] = step.Ref.Key()
	e.mu.Unlock()
	if len(e.plans[member].Steps) > 1 {
		problem.Reason = step.Ref.String() + ": " + problem.Reason
		if problem.Detail != "" {
			problem.Detail = step.Ref.String() + ": " + problem.Detail
		}
	}
	return rollout.Result{Problem: problem}
}

// reason returns a problem in the bridge's own words.
func reason(format string, args ...any) rollout.Problem {
	return rollout.Problem{Reason: fmt.Sprintf(format, args...)}
}
