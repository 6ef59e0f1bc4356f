package capture

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxStateWrites is how often a rollout with autoRollback tries to store a previous state while its journal works.
const maxStateWrites = 15

// ObjectRead is an object together with its JSON. Both are nil if the object does not exist.
type ObjectRead struct {
	Object  kube.Object
	Content json.RawMessage
}

// Options describes the Apply action that a Recorder records.
type Options struct {
	Client member.Client
	States *journal.PreviousStates
	Lease  *journal.Lease
	Log    *slog.Logger
	Member string
	Steps  []plan.Step
	// Earlier is the attempt that a sync repeats.
	Earlier Attempt
	// IsRequired is true if the rollout has autoRollback. IsResumed is true if another owner may have run steps.
	IsRequired, IsResumed bool
	// OnReadFailure is called if an object cannot be read before the change.
	OnReadFailure func(member.Result)
}

// Recorder records the objects of one member during one Apply action. Its maps are indexed by kube.Ref.Key.
type Recorder struct {
	Options

	// Before has the objects that this action has read before its first change.
	Before   map[string]ObjectRead
	entries  []rollback.Entry
	outcomes map[string]rollback.Outcome
	// isStored is true once the entries are in the database.
	isStored bool
}

// NewRecorder returns a recorder that has read nothing.
func NewRecorder(opts Options) *Recorder {
	return &Recorder{Options: opts, Before: map[string]ObjectRead{},
		outcomes: map[string]rollback.Outcome{}}
}

// StorePreviousState stores the member's objects before the first change. If that fails, the rollout continues only if
// it has no automatic rollback.
func (r *Recorder) StorePreviousState(ctx context.Context, detail *history.MemberDetail,
	mayChange func() bool) rollout.Result {
	for attempt := 1; ; attempt++ {
		problem, temporary := r.tryStorePreviousState(ctx, detail)
		switch {
		case r.isStored:
			return rollout.Result{Code: rollout.Success}
		case !mayChange():
			return rollout.Result{Code: rollout.Deferred}
		case r.IsRequired && temporary && attempt < maxStateWrites && backoff.Sleep(ctx, member.RetryInterval) == nil:
			continue
		}
		r.States.NotStored.Inc()
		if r.IsRequired {
			return previousStateFailure(problem)
		}
		r.Log.Warn("cannot store the previous state; the cluster cannot be rolled back", "group", r.Lease.Row.Group,
			"rollout", r.Lease.Row.ID, "account", r.Member, "error", problem.Reason)
		return rollout.Result{Code: rollout.Success}
	}
}

// tryStorePreviousState sets isStored, or returns the problem and whether another attempt may succeed.
func (r *Recorder) tryStorePreviousState(ctx context.Context, detail *history.MemberDetail) (_ rollout.Problem,
	temporary bool) {
	if r.IsResumed {
		// Keep what the previous owner stored, because the live objects may already have the rollout's change.
		var outcomes []rollback.Outcome
		found, err := r.States.Load(ctx, r.Lease.Row.ID, r.Member, &r.entries, &outcomes)
		if err != nil {
			return rollout.Problemf(reasoncode.PreviousStateMissing, "%s", err),
				!errors.Is(err, journal.ErrStateUnreadable)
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
	if err := r.inheritAttempt(ctx); err != nil {
		return rollout.Problemf(reasoncode.PreviousStateMissing, "%s", err), true
	}
	if err := r.States.Store(ctx, r.row(store.BeforeChange, r.Lease.Row.Owner), r.entries); err != nil {
		return rollout.Problemf(reasoncode.PreviousStateMissing, "%s", err), !errors.Is(err, rollback.ErrTooLarge)
	}
	r.isStored = true
	return rollout.Problem{}, false
}

func (r *Recorder) row(part store.StatePart, writer string) store.PreviousState {
	return store.PreviousState{RolloutID: r.Lease.Row.ID, Group: r.Lease.Row.Group, Account: r.Member, Part: part,
		Writer: writer}
}

// Attempt is an interrupted sync that has changed a member. The zero value means that there is none.
//
// The rollback of a retried sync also undoes the interrupted attempt, which was not rolled back.
type Attempt struct {
	RolloutID string
	// Keys is the set of objects that the attempt may have delivered, and that have not passed their checks since.
	Keys map[string]bool
}

// inheritAttempt takes the previous state of each object from the earlier attempt, if the object is as that attempt
// left it.
func (r *Recorder) inheritAttempt(ctx context.Context) error {
	if len(r.Earlier.Keys) == 0 {
		return nil
	}
	var entries []rollback.Entry
	var outcomes []rollback.Outcome
	_, err := r.States.Load(ctx, r.Earlier.RolloutID, r.Member, &entries, &outcomes)
	if err != nil && !errors.Is(err, journal.ErrStateUnreadable) {
		return err
	}
	for _, outcome := range outcomes {
		key := outcome.Ref.Key()
		hasKey := func(e rollback.Entry) bool { return e.Ref.Key() == key }
		own, earlier := slices.IndexFunc(r.entries, hasKey), slices.IndexFunc(entries, hasKey)
		after, _ := kube.Decode(outcome.After) // It is nil if the attempt left the object unchanged.
		if r.Earlier.Keys[key] && own >= 0 && earlier >= 0 && after != nil &&
			after.Fingerprint().Matches(r.Before[key].Object.Fingerprint()) {
			r.entries[own], r.outcomes[key] = entries[earlier], outcome
			delete(r.Before, key) // The object differs from its previous state, even if this action writes nothing.
		}
	}
	return nil
}

// readEntries sets entries to the objects that the member's plan changes. It reuses the objects in before.
func (r *Recorder) readEntries(ctx context.Context, detail *history.MemberDetail) (_ rollout.Problem, ok bool) {
	r.entries = nil
	// Without autoRollback, the previous owner may have changed the member without storing its state.
	mayBeChanged := r.IsResumed && !r.IsRequired
	indexByKey, size := map[string]int{}, 0
	objectOf := r.readAhead(ctx)
	var creations []plan.Step
	for _, step := range r.Steps {
		refs, result := r.readStepObjects(ctx, step, objectOf)
		if !result.OK() {
			r.OnReadFailure(result)
			problem := result.ToProblem(nil, step.MayTouchSecret)
			return problem.WithPrefix(step.Ref.String() + ": "), false
		}
		if mayBeChanged && step.Ref.Name == "" {
			r.entries = append(r.entries, rollback.Entry{Ref: step.Ref, IsUncertain: true})
		}
		for _, ref := range refs {
			key := ref.Key()
			read, t := r.Before[key], detail.Objects[key]
			if _, found := indexByKey[key]; !found {
				indexByKey[key], size = len(r.entries), size+len(read.Content)
				r.entries = append(r.entries, rollback.Entry{Ref: ref, Before: read.Content})
			}
			entry := &r.entries[indexByKey[key]]
			entry.Intent.AddStep(step)
			if step.Manifest != nil && ref.IsController() && (read.Object == nil || entry.Intent.Deletes) {
				creations = append(creations, step)
			}
			entry.IsUncertain = entry.IsUncertain || mayBeChanged && mayHaveStep(read.Object, step, t)
			if t.ExpectedFingerprint != nil {
				entry.Intent.ExpectedHash = t.ExpectedFingerprint.ContentHash
			}
		}
		if size > rollback.MaxDecodedBytes {
			return rollout.Problemf(reasoncode.PreviousStateMissing, "%s", rollback.ErrTooLarge), false
		}
	}
	adoptableOf := member.RunTogether(ctx, r.Client, r.Member, creations,
		func(c member.Client, step plan.Step) (*rollback.Adoptable, bool) {
			return r.listAdoptable(ctx, c, step), true
		})
	for i, step := range creations {
		r.entries[indexByKey[step.Ref.Key()]].Adoptable = adoptableOf(i)
	}
	return rollout.Problem{}, true
}

// readAhead reads the named objects that are not in Before. The returned function gives the result for each of them.
func (r *Recorder) readAhead(ctx context.Context) func(key string) member.ObjectResult {
	var steps []plan.Step
	indexByKey := map[string]int{}
	for _, step := range r.Steps {
		_, wasRead := r.Before[step.Ref.Key()]
		if _, isListed := indexByKey[step.Ref.Key()]; !wasRead && !isListed && step.Ref.Name != "" {
			indexByKey[step.Ref.Key()], steps = len(steps), append(steps, step)
		}
	}
	var size atomic.Int64
	objectOf := member.RunTogether(ctx, r.Client, r.Member, steps,
		func(c member.Client, step plan.Step) (member.ObjectResult, bool) {
			live, result := c.InVersionOf(step.Manifest).Get(ctx, r.Member, step.Ref)
			return member.ObjectResult{Live: live, Result: result},
				result.OK() && size.Add(int64(len(result.Output))) <= rollback.MaxDecodedBytes
		})
	return func(key string) member.ObjectResult { return objectOf(indexByKey[key]) }
}

// listAdoptable returns what the workload that a step creates could adopt, or nil if a list fails.
func (r *Recorder) listAdoptable(ctx context.Context, client member.Client, step plan.Step) *rollback.Adoptable {
	adoptable := &rollback.Adoptable{}
	add := func(o kube.Object) { adoptable.UIDs = append(adoptable.UIDs, rollback.IdentityOf(o).UID) }
	client = client.WithRepeatedReads() // Keep the lists out of the history.
	for _, q := range rollback.DependentQueries(step.Manifest) {
		if result := client.VisitObjects(ctx, r.Member, step.Ref.Namespace, q, add); !result.OK() {
			return nil
		}
	}
	return adoptable
}

// mayHaveStep reports whether a step may already have changed a live object.
func mayHaveStep(live kube.Object, step plan.Step, t history.TrackedObject) bool {
	switch {
	case t.FingerprintBefore != nil:
		return *t.FingerprintBefore != live.Fingerprint()
	case step.Manifest != nil:
		return live != nil && (live.LastApplied() == nil || diff.HasContent(live, step.Manifest))
	case step.Op.GetDelete() != nil:
		return live == nil
	}
	return true
}

// readStepObjects adds the objects that a step changes to before, and returns their references.
func (r *Recorder) readStepObjects(ctx context.Context, step plan.Step,
	objectOf func(key string) member.ObjectResult) (refs []kube.Ref, result member.Result) {
	if step.Ref.Name == "" {
		items, result := r.Client.ListObjects(ctx, r.Member, step.Ref, step.Op.GetDelete().GetLabelSelector())
		for _, item := range items {
			content, _ := json.Marshal(item) // Marshal cannot fail on decoded JSON.
			ref := kube.Ref{Kind: step.Ref.Kind, Namespace: item.Ref().Namespace, Name: item.Ref().Name}
			refs, r.Before[ref.Key()] = append(refs, ref), ObjectRead{Object: item, Content: content}
		}
		return refs, result
	}
	if _, found := r.Before[step.Ref.Key()]; !found {
		read := objectOf(step.Ref.Key())
		if !read.OK() {
			return nil, read.Result
		}
		r.Before[step.Ref.Key()] = ObjectRead{Object: read.Live, Content: read.Output}
	}
	return []kube.Ref{step.Ref}, member.Success(r.Member)
}

// RecordSuccess records what a successful step left behind. after is the step's object if the caller has read it.
func (r *Recorder) RecordSuccess(ctx context.Context, step plan.Step, result member.Result, after ObjectRead) {
	key := step.Ref.Key()
	before, wasRead := r.Before[key]
	switch previous, found := r.outcomes[key]; {
	case !r.isStored:
		return
	case step.Ref.Name == "":
		r.recordDeletedBySelector(step, result.Outcome.GetEffects())
		return
	case r.IsResumed && found && previous.After != nil && !step.IsRecreate && step.Op.GetScale() == nil:
		return // Keep the previous owner's record, because someone may have changed the object since.
	case step.Op.GetDelete() != nil:
		r.outcomes[key] = rollback.Outcome{Ref: step.Ref}
		return
	case r.IsResumed && step.Manifest == nil:
		return // The step may have run long ago, so a read would not show what it left.
	}
	// Read the object if the step did not print it, or printed it in another API version than its previous state has.
	if after.Object == nil || before.Object != nil && before.Object["apiVersion"] != after.Object["apiVersion"] {
		live, result := r.Client.InVersionOf(before.Object).GetObject(ctx, r.Member, member.NewGet(step.Ref))
		after = ObjectRead{Object: live, Content: result.Output}
	}
	switch {
	case after.Object == nil:
		delete(r.outcomes, key)
	case wasRead && !r.IsResumed && isUnchanged(before.Object, after.Object):
		r.outcomes[key] = rollback.Outcome{Ref: step.Ref, IsUnchanged: true}
	default:
		r.outcomes[key] = rollback.Outcome{Ref: step.Ref, After: after.Content,
			WasCreated: r.wasCreated(step, result, after.Object)}
	}
}

// isUnchanged reports whether a step has left an object as it was. A status write also changes the resourceVersion.
func isUnchanged(before, after kube.Object) bool {
	if version := after.ResourceVersion(); version != "" && version == before.ResourceVersion() {
		return true
	}
	return rollback.IsSameObject(before, after)
}

// wasCreated returns the value of Outcome.WasCreated for the object that a successful step has left.
func (r *Recorder) wasCreated(step plan.Step, result member.Result, after kube.Object) *bool {
	if previous := r.outcomes[step.Ref.Key()]; previous.After != nil && result.Outcome.GetCreatedCount() == 0 {
		earlier, _ := kube.Decode(previous.After) // The API server returned this object for an earlier step.
		if rollback.IdentityOf(earlier).UID != rollback.IdentityOf(after).UID {
			return new(false)
		}
		return previous.WasCreated
	}
	count := result.Outcome.CreatedCount
	if count == nil || *count == 0 && r.IsResumed { // A repeated step finds what its first attempt has created.
		return nil
	}
	return new(*count > 0)
}

func (r *Recorder) recordDeletedBySelector(step plan.Step, effects []*linkv1.Effect) {
	for _, effect := range effects {
		ref := kube.Ref{Kind: step.Ref.Kind, Namespace: effect.GetNamespace(), Name: effect.GetName()}
		r.outcomes[ref.Key()] = rollback.Outcome{Ref: ref}
	}
}

// RecordFailure records that step i has failed, and that the later steps change nothing unless their results follow.
// changedNothing is true if the step certainly had no effect.
func (r *Recorder) RecordFailure(i int, changedNothing bool) {
	steps := r.Steps
	for _, step := range steps[i:] {
		// In a resumed action, the previous owner may have run the later steps.
		if _, found := r.outcomes[step.Ref.Key()]; !found && !r.IsResumed && step.Ref.Name != "" {
			r.outcomes[step.Ref.Key()] = rollback.Outcome{Ref: step.Ref, IsUnchanged: true}
		}
	}
	if !changedNothing {
		delete(r.outcomes, steps[i].Ref.Key())
	}
}

// StoreOutcomes stores what the steps left behind. If that fails, a rollback decides from the live objects instead.
func (r *Recorder) StoreOutcomes(ctx context.Context, detail *history.MemberDetail) {
	if !r.isStored || r.Lease.IsLost() {
		return
	}
	detail.LeftUnchanged = len(r.outcomes) == len(r.entries)
	for _, o := range r.outcomes {
		detail.LeftUnchanged = detail.LeftUnchanged && o.IsUnchanged
	}
	// Every owner uses the same writer, so that a resumed action can complete the outcomes of the previous owner.
	err := r.States.Store(ctx, r.row(store.AfterChange, ""), slices.Collect(maps.Values(r.outcomes)))
	if err != nil {
		r.Log.Warn("cannot store the result of a change for a rollback", "group", r.Lease.Row.Group, "rollout", r.Lease.Row.ID,
			"account", r.Member, "error", err.Error())
	}
}

// CheckPreviousState fails the dry run of a member whose previous state an automatic rollback could not use. It reads
// nothing for a small plan that only applies manifests, because the dry run of an apply has already read its object.
func (r *Recorder) CheckPreviousState(ctx context.Context, detail *history.MemberDetail) rollout.Result {
	size, onlyApplies := 0, true
	for _, step := range r.Steps {
		size, onlyApplies = size+len(kube.Manifests(step.Op)), onlyApplies && step.Op.GetApply() != nil
	}
	if onlyApplies && size < rollback.MaxStoredBytes/4 || !r.IsRequired {
		return rollout.Result{Code: rollout.Success}
	}
	if problem, ok := r.readEntries(ctx, detail); !ok {
		return previousStateFailure(problem)
	}
	if _, err := r.States.Codec.Encode(r.entries); err != nil {
		return previousStateFailure(rollout.Problemf(reasoncode.PreviousStateMissing, "%s", err))
	}
	return rollout.Result{Code: rollout.Success}
}

func previousStateFailure(problem rollout.Problem) rollout.Result {
	return rollout.Result{NothingChanged: true,
		Problem: problem.WithPrefix("cannot store the previous state, which autoRollback requires: ")}
}
