package group

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file records a member's objects before and after an Apply action, so that the action can be rolled back.

// maxStateWrites is how often a rollout with autoRollback tries to store a previous state while its journal works.
const maxStateWrites = 15

// objectRead is an object together with its JSON. Both are nil if the object does not exist.
type objectRead struct {
	object  plan.Object
	content json.RawMessage
}

// recorderOptions describes the Apply action that a stateRecorder records.
type recorderOptions struct {
	client Client
	states *previousStates
	lease  *Lease
	log    *slog.Logger
	member string
	steps  []plan.Step
	// isRequired is true if the rollout has autoRollback. isResumed is true if another owner may have run steps.
	isRequired, isResumed bool
	// onReadFailure is called if an object cannot be read before the change.
	onReadFailure func(memberResult)
}

// stateRecorder records the objects of one member during one Apply action. Its maps are indexed by plan.Ref.Key.
type stateRecorder struct {
	recorderOptions

	// before has the objects that this action has read before its first change.
	before   map[string]objectRead
	entries  []rollback.Entry
	outcomes map[string]rollback.Outcome
	// isStored is true once the entries are in the database.
	isStored bool
}

// newRecorder returns a recorder that has read nothing.
func newRecorder(opts recorderOptions) *stateRecorder {
	return &stateRecorder{recorderOptions: opts, before: map[string]objectRead{},
		outcomes: map[string]rollback.Outcome{}}
}

// storePreviousState stores the member's objects before the first change. If that fails, the rollout continues only if
// it has no automatic rollback.
func (r *stateRecorder) storePreviousState(ctx context.Context, detail *memberDetail,
	mayChange func() bool) rollout.Result {
	for attempt := 1; ; attempt++ {
		problem, temporary := r.tryStorePreviousState(ctx, detail)
		switch {
		case r.isStored:
			return rollout.Result{Code: rollout.Success}
		case !mayChange():
			return rollout.Result{Code: rollout.Deferred}
		case r.isRequired && temporary && attempt < maxStateWrites && backoff.Sleep(ctx, retryInterval) == nil:
			continue
		}
		r.states.notStored.Inc()
		if r.isRequired {
			return previousStateFailure(problem)
		}
		r.log.Warn("cannot store the previous state; the cluster cannot be rolled back", "group", r.lease.Row.Group,
			"rollout", r.lease.Row.ID, "account", r.member, "error", problem.Reason)
		return rollout.Result{Code: rollout.Success}
	}
}

// tryStorePreviousState sets isStored, or returns the problem and whether another attempt may succeed.
func (r *stateRecorder) tryStorePreviousState(ctx context.Context, detail *memberDetail) (_ rollout.Problem,
	temporary bool) {
	if r.isResumed {
		// Keep what the previous owner stored, because the live objects may already have the rollout's change.
		var outcomes []rollback.Outcome
		found, err := r.states.loadState(ctx, r.lease.Row.ID, r.member, &r.entries, &outcomes)
		if err != nil {
			return problemf("%s", err), !errors.Is(err, errStateUnreadable)
		}
		if r.isStored = found; found {
			for _, o := range outcomes {
				if !o.IsUnchanged { // This action may still run the steps that the previous owner did not reach.
					r.outcomes[o.Ref.Key()] = o
				}
			}
			return rollout.Problem{}, false
		}
	}
	if problem, ok := r.readEntries(ctx, detail); !ok {
		return problem, false
	}
	if err := r.states.storeState(ctx, r.row(store.BeforeChange, r.lease.Row.Owner), r.entries); err != nil {
		return problemf("%s", err), !errors.Is(err, rollback.ErrTooLarge)
	}
	r.isStored = true
	return rollout.Problem{}, false
}

func (r *stateRecorder) row(part store.StatePart, writer string) store.PreviousState {
	return store.PreviousState{RolloutID: r.lease.Row.ID, Group: r.lease.Row.Group, Account: r.member, Part: part,
		Writer: writer}
}

// readEntries sets entries to the objects that the member's plan changes. It reuses the objects in before.
func (r *stateRecorder) readEntries(ctx context.Context, detail *memberDetail) (_ rollout.Problem, ok bool) {
	r.entries = nil
	// Without autoRollback, the previous owner may have changed the member without storing its state.
	mayBeChanged := r.isResumed && !r.isRequired
	indexByKey, size := map[string]int{}, 0
	for _, step := range r.steps {
		refs, result := r.readStepObjects(ctx, step)
		if !result.ok() {
			r.onReadFailure(result)
			problem := result.toProblem(nil, step.MayTouchSecret)
			return problem.WithPrefix(step.Ref.String() + ": "), false
		}
		if mayBeChanged && step.Ref.Name == "" {
			r.entries = append(r.entries, rollback.Entry{Ref: step.Ref, IsUncertain: true})
		}
		for _, ref := range refs {
			key := ref.Key()
			read, t := r.before[key], detail.Objects[key]
			if _, found := indexByKey[key]; !found {
				indexByKey[key], size = len(r.entries), size+len(read.content)
				r.entries = append(r.entries, rollback.Entry{Ref: ref, Before: read.content})
			}
			entry := &r.entries[indexByKey[key]]
			entry.Intent.AddStep(step)
			if step.Manifest != nil && ref.IsController() && (read.object == nil || entry.Intent.Deletes) {
				entry.Adoptable = r.listAdoptable(ctx, step)
			}
			entry.IsUncertain = entry.IsUncertain || mayBeChanged && mayHaveStep(read.object, step, t)
			if t.ExpectedFingerprint != nil {
				entry.Intent.ExpectedHash = t.ExpectedFingerprint.ContentHash
			}
		}
		if size > rollback.MaxDecodedBytes {
			return problemf("%s", rollback.ErrTooLarge), false
		}
	}
	return rollout.Problem{}, true
}

// listAdoptable returns what the workload that a step creates could adopt, or nil if a list fails.
func (r *stateRecorder) listAdoptable(ctx context.Context, step plan.Step) *rollback.Adoptable {
	adoptable := &rollback.Adoptable{}
	add := func(o plan.Object) { adoptable.UIDs = append(adoptable.UIDs, rollback.IdentityOf(o).UID) }
	client := r.client.WithRepeatedReads() // Keep the lists out of the history.
	for _, q := range rollback.DependentQueries(step.Manifest) {
		if result := client.visitObjects(ctx, r.member, step.Ref.Namespace, q, add); !result.ok() {
			return nil
		}
	}
	return adoptable
}

// mayHaveStep reports whether a step may already have changed a live object.
func mayHaveStep(live plan.Object, step plan.Step, t trackedObject) bool {
	switch {
	case t.FingerprintBefore != nil:
		return *t.FingerprintBefore != live.Fingerprint()
	case step.Manifest != nil:
		return live != nil && (live.LastApplied() == nil || live.HasContent(step.Manifest))
	case step.Op.GetDelete() != nil:
		return live == nil
	}
	return true
}

// readStepObjects adds the objects that a step changes to before, and returns their references.
func (r *stateRecorder) readStepObjects(ctx context.Context, step plan.Step) (refs []plan.Ref, result memberResult) {
	if step.Ref.Name == "" {
		items, result := r.client.listObjects(ctx, r.member, step.Ref, step.Op.GetDelete().GetLabelSelector())
		for _, item := range items {
			content, _ := json.Marshal(item) // Marshal cannot fail on decoded JSON.
			ref := plan.Ref{Kind: step.Ref.Kind, Namespace: item.Ref().Namespace, Name: item.Ref().Name}
			refs, r.before[ref.Key()] = append(refs, ref), objectRead{object: item, content: content}
		}
		return refs, result
	}
	if _, found := r.before[step.Ref.Key()]; !found {
		live, result := r.client.getObjectWithRetry(ctx, time.Now().Add(reconnectTimeout), r.member, step.Ref)
		if !result.ok() {
			return nil, result
		}
		r.before[step.Ref.Key()] = objectRead{object: live, content: result.output}
	}
	return []plan.Ref{step.Ref}, successResult(r.member)
}

// recordSuccess records what a successful step left behind. after is the step's object if the caller has read it.
func (r *stateRecorder) recordSuccess(ctx context.Context, step plan.Step, result memberResult, after objectRead) {
	key := step.Ref.Key()
	before, wasRead := r.before[key]
	switch previous, found := r.outcomes[key]; {
	case !r.isStored:
		return
	case step.Ref.Name == "":
		r.recordDeletedBySelector(step, result.outcome.GetEffects())
		return
	case r.isResumed && found && previous.After != nil && !step.IsRecreate && step.Op.GetScale() == nil:
		return // Keep the previous owner's record, because someone may have changed the object since.
	case step.Op.GetDelete() != nil:
		r.outcomes[key] = rollback.Outcome{Ref: step.Ref}
		return
	case r.isResumed && step.Manifest == nil:
		return // The step may have run long ago, so a read would not show what it left.
	}
	// Read the object if the step did not print it, or printed it in another API version than a read returns.
	if after.object == nil || before.object != nil && before.object["apiVersion"] != after.object["apiVersion"] {
		live, result := r.client.getObject(ctx, r.member, newGet(step.Ref))
		after = objectRead{object: live, content: result.output}
	}
	switch version := rollback.ResourceVersion(after.object); {
	case after.object == nil:
		delete(r.outcomes, key)
	case wasRead && !r.isResumed && version != "" && version == rollback.ResourceVersion(before.object):
		r.outcomes[key] = rollback.Outcome{Ref: step.Ref, IsUnchanged: true}
	default:
		r.outcomes[key] = rollback.Outcome{Ref: step.Ref, After: after.content,
			WasCreated: r.wasCreated(step, result, after.object)}
	}
}

// wasCreated returns the value of Outcome.WasCreated for the object that a successful step has left.
func (r *stateRecorder) wasCreated(step plan.Step, result memberResult, after plan.Object) *bool {
	if previous := r.outcomes[step.Ref.Key()]; previous.After != nil && result.outcome.GetCreatedCount() == 0 {
		earlier, _ := plan.Decode(previous.After) // The API server returned this object for an earlier step.
		if rollback.IdentityOf(earlier).UID != rollback.IdentityOf(after).UID {
			return new(false)
		}
		return previous.WasCreated
	}
	count := result.outcome.CreatedCount
	if count == nil || *count == 0 && r.isResumed { // A repeated step finds what its first attempt has created.
		return nil
	}
	return new(*count > 0)
}

func (r *stateRecorder) recordDeletedBySelector(step plan.Step, effects []*linkv1.Effect) {
	for _, effect := range effects {
		ref := plan.Ref{Kind: step.Ref.Kind, Namespace: effect.GetNamespace(), Name: effect.GetName()}
		r.outcomes[ref.Key()] = rollback.Outcome{Ref: ref}
	}
}

// recordFailure records that step i has failed, so that the later steps do not run. changedNothing is true if the step
// certainly had no effect.
func (r *stateRecorder) recordFailure(i int, changedNothing bool) {
	steps := r.steps
	for _, step := range steps[i:] {
		// In a resumed action, the previous owner may have run the later steps.
		if _, found := r.outcomes[step.Ref.Key()]; !found && !r.isResumed && step.Ref.Name != "" {
			r.outcomes[step.Ref.Key()] = rollback.Outcome{Ref: step.Ref, IsUnchanged: true}
		}
	}
	if !changedNothing {
		delete(r.outcomes, steps[i].Ref.Key())
	}
}

// storeOutcomes stores what the steps left behind. If that fails, a rollback decides from the live objects instead.
func (r *stateRecorder) storeOutcomes(ctx context.Context, detail *memberDetail) {
	if !r.isStored || r.lease.IsLost() {
		return
	}
	detail.LeftUnchanged = len(r.outcomes) == len(r.entries)
	for _, o := range r.outcomes {
		detail.LeftUnchanged = detail.LeftUnchanged && o.IsUnchanged
	}
	// Every owner uses the same writer, so that a resumed action can complete the outcomes of the previous owner.
	err := r.states.storeState(ctx, r.row(store.AfterChange, ""), slices.Collect(maps.Values(r.outcomes)))
	if err != nil {
		r.log.Warn("cannot store the result of a change for a rollback", "group", r.lease.Row.Group, "rollout", r.lease.Row.ID,
			"account", r.member, "error", err.Error())
	}
}

// checkPreviousState fails the dry run of a member whose previous state an automatic rollback could not use. It reads
// nothing for a small plan that only applies manifests, because the dry run of an apply has already read its object.
func (r *stateRecorder) checkPreviousState(ctx context.Context, detail *memberDetail) rollout.Result {
	size, onlyApplies := 0, true
	for _, step := range r.steps {
		size, onlyApplies = size+len(plan.Manifests(step.Op)), onlyApplies && step.Op.GetApply() != nil
	}
	if onlyApplies && size < rollback.MaxStoredBytes/4 || !r.isRequired {
		return rollout.Result{Code: rollout.Success}
	}
	if problem, ok := r.readEntries(ctx, detail); !ok {
		return previousStateFailure(problem)
	}
	if _, err := r.states.codec.Encode(r.entries); err != nil {
		return previousStateFailure(problemf("%s", err))
	}
	return rollout.Result{Code: rollout.Success}
}

func previousStateFailure(problem rollout.Problem) rollout.Result {
	return rollout.Result{NothingChanged: true,
		Problem: problem.WithPrefix("cannot store the previous state, which autoRollback requires: ")}
}
