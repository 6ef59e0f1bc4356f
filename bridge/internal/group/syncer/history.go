package syncer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file reads the recorded changes of objects from the journal and from the operation history. Both use the
// database's clock, like the desired state.

const operationPageSize = 1000

// OperationStore is the operation history. It is implemented by store.Store.
type OperationStore interface {
	MutatingOperations(ctx context.Context, f store.OperationFilter,
		after store.OperationCursor) ([]store.Operation, error)
}

// change is a recorded change of one object in one member that was not rolled back.
type change struct {
	verb, description  string
	startedAt, endedAt time.Time
	// isDesired is true if the change wrote the desired state: it is the stored deploy, or a later sync or scale of the
	// group.
	isDesired bool
	// isInterrupted is true for a sync that was interrupted.
	isInterrupted bool
	// result is the object after the change, or nil if that is unknown.
	result *plan.Fingerprint
}

// loadRollouts adds the rollouts of one object to its items, which belong to different members.
func (p *planner) loadRollouts(ctx context.Context, items []*item) error {
	o, refs := items[0].Object, map[plan.Ref]bool{}
	for _, it := range items {
		refs[o.Step.Ref], refs[it.resolvedRef()] = true, true
	}
	var records []*journal.Record
	for ref := range refs {
		more, err := p.Journal.ObjectHistory(ctx, p.spec.Name, p.members, ref)
		if err != nil {
			return err
		}
		records = append(records, more...)
	}
	slices.SortStableFunc(records, func(a, b *journal.Record) int {
		return cmp.Compare(b.Row.StartedAt, a.Row.StartedAt)
	})
	var stored store.Rollout
	var hadJobs bool
	for _, r := range records {
		isDeploy := slices.Contains([]string{journal.DeployVerb, "apply", "replace"}, r.Row.Verb)
		if isDeploy && r.Row.Group == p.spec.Name &&
			stored.StartedAt < r.Row.StartedAt && r.Row.StartedAt <= o.DeployedAt.UnixMilli() {
			stored, hadJobs = r.Row, r.State.Policy != nil && r.State.Policy.Verifies
		}
	}
	for _, r := range records {
		c := change{verb: r.Row.Verb, startedAt: time.UnixMilli(r.Row.StartedAt), description: "another rollout"}
		c.endedAt, c.isInterrupted = c.startedAt.Add(r.Row.Age-r.Row.HeartbeatAge), journal.IsInterruptedSync(r.Row)
		c.isDesired = r.Row.ID == stored.ID || r.Row.Group == p.spec.Name && !c.startedAt.Before(o.DeployedAt) &&
			(c.verb == journal.SyncVerb || journal.IsScaleVerb(c.verb) && r.State.Outcome.Succeeded())
		if registry.CanViewMembers(p.visible, r.State.Members) {
			c.description = fmt.Sprintf("rollout %s (%s) of group %s", r.Row.ID, c.verb, r.Row.Group)
		}
		for _, it := range items {
			it.releaseID, it.hasUnknownJobs = stored.ID, hadJobs && o.RolloutID() == ""
			it.addRollout(r, c)
		}
	}
	return nil
}

// addRollout adds c, which describes a rollout, if that rollout changed the item's object in the item's member. The
// newest rollout must come first.
func (it *item) addRollout(r *journal.Record, c change) {
	detail := r.Detail.Members[it.account]
	t, found := detail.FindObject(it.Object.Key)
	if !found {
		t, _ = detail.FindObject(it.resolvedRef().Key())
	}
	// Each member of a sync has its own plan, and a rollout can fail before it reaches an object.
	if c.result = t.FingerprintAfter; c.result == nil && (c.isDesired || c.verb == journal.SyncVerb) {
		return
	}
	// A sync that only checked the object did not replace what another group had deployed.
	if before := t.FingerprintBefore; c.verb == journal.SyncVerb && !c.isDesired && before != nil &&
		before.FullHash == c.result.FullHash {
		return
	}
	isChanged := func(m rollout.Member) bool { return m.Name == it.account && r.HasChange(m) }
	isRestored := func(m rollback.MemberResult) bool {
		return m.Name == it.account && (m.IsRestored() || slices.ContainsFunc(m.Objects,
			func(o rollback.ObjectResult) bool { return o.State == rollback.Restored && it.hasRef(o.Ref) }))
	}
	switch {
	case !slices.ContainsFunc(r.State.Members, isChanged), c.isInterrupted && it.isRetryRolledBack:
	case r.Rollback != nil && slices.ContainsFunc(r.Rollback.Members, isRestored):
		it.isRetryRolledBack = c.verb == journal.SyncVerb
	default:
		it.changes, it.isRetryRolledBack = append(it.changes, c), false
	}
}

// loadOperations adds the changes that went through a member's own account to the items of that member.
func (p *planner) loadOperations(ctx context.Context, items []*item) error {
	oldest := slices.MinFunc(items, func(a, b *item) int { return a.Object.DeployedAt.Compare(b.Object.DeployedAt) })
	// The cursor needs an ID. It includes the second of the deploy, within which managed fields show no order.
	cursor := store.OperationCursor{StartedAt: oldest.Object.DeployedAt.Add(-time.Second).UnixMilli(), ID: "0"}
	newest := map[[2]string]store.Operation{}
	for hasMore := true; hasMore; {
		queryCtx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
		page, err := p.Operations.MutatingOperations(queryCtx,
			store.OperationFilter{Account: oldest.account, Limit: operationPageSize}, cursor)
		cancel()
		if err != nil {
			return err
		}
		for _, op := range page {
			cursor = store.OperationCursor{StartedAt: op.Started, ID: op.ID}
			if op.Group == "" && !slices.Contains([]string{"failed", "absent", "refused", "not_started"}, op.Outcome) {
				newest[[2]string{op.Verb, op.Target}] = op
			}
		}
		hasMore = len(page) == operationPageSize
	}
	for _, op := range newest {
		for _, it := range items {
			if started := time.UnixMilli(op.Started); it.isTarget(op.Target) {
				it.changes = append(it.changes, change{verb: op.Verb, startedAt: started,
					endedAt:     started.Add(op.Duration),
					description: fmt.Sprintf("operation %s (%s) through the account", op.ID, op.Verb)})
			}
		}
	}
	return nil
}

// isTarget reports whether the target of an operation may be the item's object. A target has the form
// "[NAMESPACE/]KIND NAME" or "[NAMESPACE/]KIND -l SELECTOR", and the kind of a manifest has no API group.
func (it *item) isTarget(target string) bool {
	ref := it.resolvedRef()
	kind, name, _ := strings.Cut(target, " ")
	if text, isSelector := strings.CutPrefix(name, "-l "); isSelector {
		if selector, err := labels.Parse(text); err == nil && selector.Matches(labels.Set(it.Step.Manifest.Labels())) {
			name = ref.Name
		}
	}
	namespace, rest, hasNamespace := strings.Cut(kind, "/")
	if hasNamespace {
		kind = rest
	}
	if name != ref.Name || hasNamespace && it.Step.Ref.Namespace+it.LiveRef.Namespace != "" &&
		namespace != ref.Namespace {
		return false
	}
	kind, _, _ = strings.Cut(plan.NormalizeKind(kind), ".")
	own := it.Step.Manifest.StringField("kind")
	return strings.EqualFold(kind, own) || strings.EqualFold(kind, plan.Plural(own))
}

// resolvedRef returns the object's reference with the namespace that the cluster assigned, or probably would assign.
func (it *item) resolvedRef() plan.Ref {
	ref := it.Step.Ref
	if ref.Namespace = cmp.Or(ref.Namespace, "default"); it.Action == diff.Updated {
		ref.Namespace = it.LiveRef.Namespace
	}
	return ref
}

func (it *item) hasRef(ref plan.Ref) bool {
	return ref.Key() == it.Object.Key || ref.Key() == it.resolvedRef().Key()
}
