package deploy

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file builds a rollout's diff from the results of its dry runs. The diff never fails a rollout.

// rolloutDiff collects the diffs of a rollout's members, and then holds the folded report.
type rolloutDiff struct {
	mu sync.Mutex
	// collector is nil before the first dry run ends, and after the report is built.
	collector *diff.Collector
	report    *diff.Report
}

func (d *rolloutDiff) collect(add func(*diff.Collector)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.collector == nil {
		d.collector = &diff.Collector{Audience: diff.Public}
	}
	add(d.collector)
}

// fold folds the members' diffs. It must run before each Save action, and has an effect only before the first
// one, which follows the dry runs and precedes the first change.
func (d *rolloutDiff) fold(state rollout.State) {
	d.mu.Lock()
	collector := d.collector
	d.collector = nil
	d.mu.Unlock()
	if collector == nil {
		return
	}
	for _, m := range state.Members {
		if !collector.HasAccount(m.Name) {
			collector.AddNotCompared(m.Name, reasoncode.NotStarted, "no dry run was started")
		}
	}
	d.report = collector.Report()
}

// memberDiff is the diff of one member while its dry run is in progress.
type memberDiff struct {
	client member.Client
	member string
	// objects maps the key of each object (kube.Ref.Key) to its diff.
	objects map[string]*objectDiff
}

// objectDiff is the effect of one or more steps on one object.
type objectDiff struct {
	ref kube.Ref
	// live is the object in the cluster. It is valid if wasRead is true, and nil if the object does not exist.
	live    kube.Object
	wasRead bool
	// expected is the object after the steps so far, or nil if that is unknown.
	expected kube.Object
	result   diff.Result
}

func (m *memberDiff) object(ref kube.Ref) *objectDiff {
	key := ref.Key()
	if m.objects[key] == nil {
		m.objects[key] = &objectDiff{ref: ref}
	}
	return m.objects[key]
}

// setLive stores an object that the dry run has read anyway, which saves a second read.
func (m *memberDiff) setLive(ref kube.Ref, live kube.Object) {
	o := m.object(ref)
	o.live, o.wasRead = live, true
}

// mayChange reports whether the steps so far may change an object.
func (m *memberDiff) mayChange(ref kube.Ref) bool {
	o := m.objects[ref.Key()]
	return o == nil || o.result.Action != diff.Unchanged
}

// addStep records the effect of a step whose dry run passed or was inconclusive. expected is the object that the dry
// run returned, or nil.
func (m *memberDiff) addStep(ctx context.Context, step plan.Step, expected kube.Object, a member.Result) {
	// The dry run of a patch or an undo prints only kubectl's result line.
	isNoOp := step.Manifest == nil &&
		(bytes.Contains(a.Output, []byte("patched (no change)")) ||
			bytes.Contains(a.Output, []byte("skipped rollback")))
	if step.IsTrafficPatch { // The pods have different names in each cluster, so they share one entry.
		m.object(kube.Ref{Kind: "pod", Namespace: step.Ref.Namespace}).result = diff.Result{Action: diff.Updated,
			Note: "traffic labels"}
		return
	}
	o := m.object(step.Ref)
	switch {
	case step.Op.GetDelete() != nil && a.Inconclusive:
		o.result = diff.Result{Action: diff.Deleted, Note: "if it exists; " + diff.NoteNoResult}
	case step.Op.GetDelete() != nil:
		o.result = deletionResult(step, a.Outcome.GetEffects())
	case step.Op.GetRolloutRestart() != nil:
		o.result = diff.Result{Action: diff.Restarted}
	case isNoOp:
		if o.result.Action == "" {
			o.result = diff.Result{Action: diff.Unchanged}
		}
	case step.Op.GetRolloutUndo() != nil:
		o.result = diff.Result{Action: diff.Updated, Note: "pod template of an earlier revision; fields unknown"}
	case !m.readLive(ctx, o, expected):
	case step.Manifest != nil:
		o.expected, o.result = expected, diff.ManifestResult(step, o.live, expected, diff.Public)
	default:
		o.addModification(step.Op)
	}
	if a.Inconclusive {
		o.result.Note = cmp.Or(o.result.Note, diff.NoteNoResult)
	}
}

// readLive reads the live object unless it is already known, and reports whether it is known now.
func (m *memberDiff) readLive(ctx context.Context, o *objectDiff, expected kube.Object) bool {
	if o.wasRead || expected != nil && wasCreatedByDryRun(expected) {
		return true
	}
	live, a := m.client.InVersionOf(expected).GetObject(ctx, m.member, member.NewGet(o.ref))
	if o.live, o.wasRead = live, a.OK(); !o.wasRead {
		o.result = diff.Result{Action: diff.Unknown, ReasonCode: a.ReasonCode(), Note: "cannot read the live resource"}
		if a.FailedWith("Forbidden") {
			o.result.Note = "no permission to read the live resource"
		}
	}
	return o.wasRead
}

// addModification records a scale, a patch, a pause or a resume.
func (o *objectDiff) addModification(op *linkv1.Operation) {
	if o.result.Action == "" {
		o.expected = o.live
	}
	if o.expected = diff.Predict(o.expected, op); o.expected == nil {
		if o.result.Action == "" || o.result.Action == diff.Unchanged {
			o.result = diff.Result{Action: diff.Unknown, ReasonCode: reasoncode.NoDryRunResult, Note: diff.NoteNoResult}
		}
		return
	}
	if o.live == nil {
		o.result.Changes = diff.Highlights(o.expected).Changes(diff.Public)
		return
	}
	o.result.Changes = diff.Compare(o.live, o.expected).Changes(diff.Public)
	switch isPatch := op.GetPatch() != nil; {
	case o.result.Action == diff.Recreated:
	case len(o.result.Changes) > 0 && isPatch:
		o.result.Action, o.result.Note = diff.Updated, diff.NoteFromPatch
	case len(o.result.Changes) > 0:
		o.result.Action = diff.Updated
	case isPatch:
		o.result.Action, o.result.ReasonCode, o.result.Note = diff.Unknown, reasoncode.NoDryRunResult, diff.NoteNoResult
	default:
		o.result.Action = diff.Unchanged
	}
}

func deletionResult(step plan.Step, effects []*linkv1.Effect) diff.Result {
	switch {
	case len(effects) > 0 && step.Ref.Name == "":
		return diff.Result{Action: diff.Deleted,
			Note: fmt.Sprintf("%d matching %q", len(effects), step.Op.GetDelete().GetLabelSelector())}
	case len(effects) > 0:
		return diff.Result{Action: diff.Deleted}
	}
	return diff.Result{Action: diff.Unchanged, Note: "nothing to delete"}
}

// addTo adds the member's results to a collector. result is the result of the member's dry run.
func (m *memberDiff) addTo(c *diff.Collector, result rollout.Result, detail *history.MemberDetail) {
	switch {
	case result.Code == rollout.Skip:
		c.AddNotCompared(m.member, result.ReasonCode, diff.NoteDisconnected)
	case result.Code != rollout.Success:
		c.AddNotCompared(m.member, reasoncode.PreflightFailed, "the dry run failed")
	case detail.AppliedByEarlierAttempt:
		c.AddNotCompared(m.member, reasoncode.Skipped, "an earlier attempt already applied the change")
	default:
		for _, o := range m.objects {
			c.Add(m.member, o.ref, o.result)
		}
	}
}
