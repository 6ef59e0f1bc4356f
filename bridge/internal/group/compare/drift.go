package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// This file runs "fairlead group drift", which compares the live objects of a group's members with its desired state.

// Errors for a drift check that has nothing to compare.
var (
	ErrNothingDeployed = errors.New("no deployed resources are stored; deploy to the group first")
	ErrEmptyGroup      = errors.New(`the group has no members; see "fairlead group list"`)
)

// DeployedObject is an object of the desired state that a drift check covers.
type DeployedObject struct {
	*desired.Object

	// Problem is why the object cannot be checked in any member.
	Problem string
	// MayBeCurrent is true if the only known problem is a successful change without a manifest, such as a patch.
	MayBeCurrent bool
	// isDeleted is true if the object must not exist.
	isDeleted bool
}

// MissedVersionChange is the problem of a member that has missed a scale or a patch of an earlier version.
const MissedVersionChange = "missed a change to this earlier version; run the stage again, or delete the version"

// NewDeletedObject returns an object that is unchanged if it does not exist.
func NewDeletedObject(key string) *DeployedObject {
	return &DeployedObject{Object: &desired.Object{Key: key, Step: plan.Step{Ref: history.RefOf(key)}}, isDeleted: true}
}

// Drift returns the differences between a group's last deployed state and the live objects in the given members. If
// accounts is empty, it checks all members. The report has confidential values (diff.Privileged).
func (cr *Comparer) Drift(ctx context.Context, visible registry.Visibility, name string,
	accounts []string) (*diff.Report, error) {
	spec, members, err := cr.Directory.RequireMembers(name, accounts)
	if err != nil {
		return nil, err
	}
	if len(accounts) > 0 {
		members = slices.Compact(slices.Sorted(slices.Values(accounts)))
	}
	if len(members) == 0 {
		return nil, fmt.Errorf("group %q: %w", name, ErrEmptyGroup)
	}
	run, done, err := cr.startComparison(ctx, name, members)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", name, err)
	}
	defer done()
	objects, err := cr.LoadDeployedObjects(ctx, visible, spec)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", name, err)
	}
	unrepeatable, err := cr.findMissed(ctx, spec)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", name, err)
	}
	if len(objects)+len(unrepeatable) == 0 {
		return nil, fmt.Errorf("group %q: %w", name, ErrNothingDeployed)
	}
	// Sort by namespace, so that consecutive objects share the list of autoscalers.
	slices.SortStableFunc(objects, func(a, b *DeployedObject) int {
		return strings.Compare(a.Step.Ref.Namespace, b.Step.Ref.Namespace)
	})
	return run.compare(ctx, driftCommand, func(c *memberComparison) {
		for _, o := range slices.Concat(objects, unrepeatable[c.member]) {
			d := c.checkObject(spec, o)
			if c.results = append(c.results, resourceResult{o.Step.Ref, d.Result}); c.problem.ReasonCode != "" {
				return
			}
		}
	})
}

// findMissed returns the deleted objects and the earlier versions whose change a member has missed, by member.
func (cr *Comparer) findMissed(ctx context.Context, spec *groupspec.Spec) (map[string][]*DeployedObject, error) {
	record, err := cr.DesiredState.LoadDeliveries(ctx, spec.Name)
	if err != nil {
		return nil, err
	}
	unrepeatable := map[string][]*DeployedObject{}
	for _, cluster := range cr.DesiredState.ClustersOf(spec) {
		for _, gap := range record.Gaps(cluster, nil) {
			if gap.Kind == delivery.MissedDelete {
				unrepeatable[cluster.Name] = append(unrepeatable[cluster.Name], NewDeletedObject(gap.Key))
			}
			if gap.IsEarlierVersion {
				version := &desired.Object{Key: gap.Key, Step: plan.Step{Ref: history.RefOf(gap.Key)}}
				unrepeatable[cluster.Name] = append(unrepeatable[cluster.Name],
					&DeployedObject{Object: version, Problem: MissedVersionChange})
			}
		}
	}
	return unrepeatable, nil
}

// CheckEach runs the checks of Drift, and calls visit for each result in the order of the member's objects. The calls
// for different members are concurrent. The results of a member that cannot be reached end with that failure. The
// changes in a result have confidential values.
func (cr *Comparer) CheckEach(ctx context.Context, spec *groupspec.Spec, members []string,
	objectsOf func(memberIndex int) []*DeployedObject, visit func(memberIndex int, d Difference)) error {
	run, done, err := cr.startComparison(ctx, spec.Name, members)
	if err != nil {
		return fmt.Errorf("group %q: %w", spec.Name, err)
	}
	defer done()
	member.ForEach(members, func(i int, _ string) {
		c := run.states[i]
		for _, o := range objectsOf(i) {
			if visit(i, c.checkObject(spec, o)); c.problem.ReasonCode != "" {
				return
			}
		}
	})
	return ctx.Err()
}

// LoadDeployedObjects returns the objects of a group's desired state, in the order in which they can be applied.
func (cr *Comparer) LoadDeployedObjects(ctx context.Context, visible registry.Visibility,
	spec *groupspec.Spec) ([]*DeployedObject, error) {
	queryCtx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := cr.DesiredState.GroupObjects(queryCtx, spec.Name, store.MaxGroupObjects)
	if err != nil {
		return nil, err
	}
	var objects []*DeployedObject
	var outdatedKeys []string
	for _, row := range rows {
		stored, err := cr.DesiredState.Decode(ctx, spec, row)
		if stored == nil {
			return nil, fmt.Errorf("resource %s: %w", row.Object, err)
		}
		o := &DeployedObject{Object: stored}
		switch {
		case o.Step.Ref.IsJobOrPod(): // Only release 0.2.0 stored Jobs and Pods.
			continue
		case err != nil:
			o.Problem = err.Error()
		case row.UntrackedChangeCount > 0:
			outdatedKeys = append(outdatedKeys, row.Object)
		}
		objects = append(objects, o)
	}
	slices.SortStableFunc(objects, func(a, b *DeployedObject) int { return a.CompareOrder(b.Object) })
	objects = withoutUnusedVersions(objects)
	causes := cr.DesiredState.ExplainOutdated(ctx, visible, spec.Name, outdatedKeys)
	for _, o := range objects {
		if slices.Contains(outdatedKeys, o.Key) {
			o.Problem = cmp.Or(causes[o.Key].Text, desired.UnknownOutdatedCause)
			o.MayBeCurrent = !causes[o.Key].IsIncomplete
		}
	}
	if len(rows) >= store.MaxGroupObjects {
		objects = append(objects, &DeployedObject{
			Object: &desired.Object{Key: "*//*", Step: plan.Step{Ref: kube.Ref{Kind: "*", Name: "*"}}},
			Problem: fmt.Sprintf("only the last %d deployed resources are stored, so older resources may be missing; "+
				"deploy fewer resources to each group", store.MaxGroupObjects),
		})
	}
	// The rows are sorted by their last deploy, so a namespace or a CRD can come after the objects that need it.
	rank := func(o *DeployedObject) int {
		if o.Step.Ref.HasKind("namespace", "customResourceDefinition") {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(objects, func(a, b *DeployedObject) int { return rank(a) - rank(b) })
	return objects, nil
}

// withoutUnusedVersions removes the earlier versions of versioned objects, which Spinnaker disables and deletes. It
// keeps a ConfigMap or a Secret that a current manifest or its Jobs name. objects must be in deploy order.
func withoutUnusedVersions(objects []*DeployedObject) []*DeployedObject {
	newest, isEarlier := map[string]*DeployedObject{}, map[*DeployedObject]bool{}
	for _, o := range objects {
		if base := o.Step.Ref; o.Step.Manifest.IsVersioned() {
			base.Name, _, _ = o.Step.Manifest.Version()
			isEarlier[newest[base.Key()]] = true
			newest[base.Key()] = o
		}
	}
	return slices.DeleteFunc(slices.Clone(objects), func(o *DeployedObject) bool {
		ref := o.Step.Ref
		isUser := func(user *DeployedObject) bool {
			return !isEarlier[user] && user.Step.Ref.Namespace == ref.Namespace && user.Mentions(ref.Name)
		}
		return isEarlier[o] && !(ref.HasKind("configMap", "secret") && slices.ContainsFunc(objects, isUser))
	})
}
