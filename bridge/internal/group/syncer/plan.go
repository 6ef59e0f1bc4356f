package syncer

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/deploy"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// planner decides what one sync applies.
type planner struct {
	*Syncer

	spec *groupspec.Spec
	// members lists all members of the group, including those that are not synced.
	members   []string
	visible   registry.Visibility
	overwrite bool
	// lease is nil unless the sync is automatic.
	lease *leasedSync

	// objects and outdated together are the desired state.
	objects, outdated []*compare.DeployedObject
	record            *delivery.Record
	clusters          []delivery.Cluster
	// gaps has what each synced member has missed, by key.
	gaps map[string]map[string]delivery.Gap
	// interrupted has the attempt that the sync repeats in each member.
	interrupted map[string]capture.Attempt
	// restoredAt is when the database was last restored before the sync, or 0.
	restoredAt int64
}

func (p *planner) isAutomatic() bool { return p.lease != nil }

// load reads the desired state, and what the given members have missed of it.
func (p *planner) load(ctx context.Context, accounts []string) error {
	state := p.Comparer.DesiredState
	all, err := p.Comparer.LoadDeployedObjects(ctx, p.visible, p.spec)
	if err != nil {
		return err
	}
	p.record, err = state.LoadDeliveries(ctx, p.spec.Name)
	if err != nil {
		return err
	}

	for _, o := range all {
		if p.isAutomatic() {
			o.UseDeployedValues()
		}
		if o.Problem == "" {
			p.objects = append(p.objects, o)
		} else {
			p.outdated = append(p.outdated, o)
		}
	}
	p.clusters = state.ClustersOf(p.spec)
	p.gaps = p.findGaps(accounts, keysOf(all))

	p.interrupted, err = p.findInterrupted(ctx)
	if err != nil {
		return err
	}
	p.restoredAt, err = state.RestoredAt(ctx)
	return err
}

// findGaps returns the gaps of the given members, by member and key.
func (p *planner) findGaps(accounts []string, inUse map[string]bool) map[string]map[string]delivery.Gap {
	gaps := map[string]map[string]delivery.Gap{}
	for _, cluster := range p.clusters {
		if !slices.Contains(accounts, cluster.Name) {
			continue
		}
		gaps[cluster.Name] = map[string]delivery.Gap{}
		for _, gap := range p.record.Gaps(cluster, inUse) {
			gaps[cluster.Name][gap.Key] = gap
		}
	}
	return gaps
}

// hasMissed reports whether a synced member has a gap of any kind for an object.
func (p *planner) hasMissed(account string, o *compare.DeployedObject) bool {
	_, hasGap := p.gaps[account][o.Key]
	return hasGap
}

func keysOf(objects []*compare.DeployedObject) map[string]bool {
	keys := map[string]bool{}
	for _, o := range objects {
		keys[o.Key] = true
	}
	return keys
}

// objectsOf returns the objects that the sync covers in a member. An automatic sync covers only the versions that it
// has leased.
func (p *planner) objectsOf(account string) []*compare.DeployedObject {
	if !p.isAutomatic() {
		return p.objects
	}
	return slices.DeleteFunc(slices.Clone(p.objects), func(o *compare.DeployedObject) bool {
		return p.lease.gaps[account][o.Key].Version != o.Version()
	})
}

// plan applies every rule, and sets the plans of a request. Its results are in the order of req.Members.
func (p *planner) plan(ctx context.Context, req *deploy.SyncRequest) ([][]*item, []unrepeatableChanges, error) {
	if err := p.load(ctx, req.Members); err != nil {
		return nil, nil, err
	}
	req.Interrupted = p.interrupted

	items, err := p.findItems(ctx, req.Members)
	if err != nil {
		return nil, nil, err
	}
	if p.isAutomatic() {
		req.Admit, err = p.applyCopyCheck(ctx, req.Members, items)
		if err != nil {
			return nil, nil, err
		}
	}

	unrepeatable, err := p.checkUnrepeatable(ctx, req.Members)
	if err != nil {
		return nil, nil, err
	}
	return items, unrepeatable, p.planMembers(ctx, *req, items)
}
