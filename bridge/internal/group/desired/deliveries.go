package desired

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/glob"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file reads and writes the records of package delivery.

// LoadDeliveries returns the record of a group.
func (s *State) LoadDeliveries(ctx context.Context, group string) (*delivery.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	row, err := s.FindGroupDelivery(ctx, group)
	if err != nil {
		return nil, err
	}
	return s.decodeDeliveries(group, row), nil
}

// UpdateDeliveries changes the record of a group atomically. update can run more than once, and must not block.
func (s *State) UpdateDeliveries(ctx context.Context, group string, update func(*delivery.Record)) error {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	var clusters []delivery.Cluster
	if spec := s.Directory.FindSpec(group); spec != nil {
		clusters = s.ClustersOf(spec)
	}
	return s.UpdateGroupDelivery(ctx, group, func(row store.GroupDelivery) ([]byte, error) {
		r := s.decodeDeliveries(group, row)
		r.AddMembers(clusters)
		update(r)
		r.Prune(time.Now())
		return json.Marshal(r)
	})
}

// decodeDeliveries replaces a damaged record with an empty one, so that it does not block deploys.
func (s *State) decodeDeliveries(group string, row store.GroupDelivery) *delivery.Record {
	r := &delivery.Record{}
	if err := json.Unmarshal(row.Content, r); err != nil && len(row.Content) > 0 {
		s.Log.Warn("cannot read which members are behind", "group", group, "error", err)
		r = &delivery.Record{}
	}
	objects := make(map[string]delivery.Object, len(row.Objects))
	for _, o := range row.Objects {
		if !RefOf(o.Object).IsJobOrPod() { // Only release 0.2.0 stored Jobs and Pods.
			objects[o.Object] = delivery.Object{Version: delivery.NewVersion(o.AppliedAt, o.Replicas),
				IsOutdated: o.UntrackedChangeCount > 0}
		}
	}
	r.Init(objects)
	return r
}

// RestoredAt returns when the database was last restored from a backup, in Unix milliseconds, or 0.
func (s *State) RestoredAt(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	return s.LastRestore(ctx)
}

// ClustersOf returns the identities of a group's members.
func (s *State) ClustersOf(spec *groupspec.Spec) (clusters []delivery.Cluster) {
	all, _ := s.Directory.Accounts.List()
	for _, m := range registry.MembersOf(spec, all) {
		clusters = append(clusters, ClusterOf(m))
	}
	return clusters
}

// ClusterOf returns the identity of a member.
func ClusterOf(account call.Account) delivery.Cluster {
	c := delivery.Cluster{Name: account.Declaration.GetName()}
	for _, identifier := range account.Declaration.GetCluster() {
		if uid, isUID := strings.CutPrefix(identifier, "uid:"); isUID {
			c.UID = uid
		}
	}
	return c
}

// RefOf returns the object that has a key.
func RefOf(key string) plan.Ref {
	kind, rest, _ := strings.Cut(key, "/")
	namespace, name, _ := strings.Cut(rest, "/")
	return plan.Ref{Kind: plan.NormalizeKind(kind), Namespace: namespace, Name: name}
}

// EquivalentKeys returns a key, and the other key that the object probably has if it is in the default namespace.
func EquivalentKeys(key string) []string {
	return slices.Compact([]string{strings.Replace(key, "/default/", "//", 1),
		strings.Replace(key, "//", "/default/", 1)})
}

// Version returns the version of the object's desired state.
func (o *Object) Version() delivery.Version {
	return delivery.NewVersion(o.DeployedAt.UnixMilli(), o.Replicas)
}

// Begin returns the objects with the given keys and their deliveries, before the rollout changes them.
func (u *Update) Begin(ctx context.Context, keys []string) (Snapshot, error) {
	previous, err := u.state.snapshot(ctx, u.Spec.Name, keys)
	if err != nil || len(keys) == 0 {
		return previous, err
	}
	deployed := map[string]bool{}
	for _, p := range u.Plans {
		for i := 0; !p.PlanningFailed() && i < len(p.Steps); i++ {
			if step := p.Steps[i]; step.Manifest != nil && !step.Ref.IsJobOrPod() {
				deployed[step.Ref.Key()] = true
			}
		}
	}
	err = u.state.UpdateDeliveries(ctx, u.Spec.Name, func(r *delivery.Record) {
		previous.Deliveries = r.Begin(keys, deployed, time.Now())
	})
	return previous, err
}

// RecordDeliveries records which members got the changes that Commit has stored. deleted has the key of each
// deleted object, and whether a member had it.
func (u *Update) RecordDeliveries(ctx context.Context, rolloutID string, state rollout.State, steps []plan.Step,
	deleted map[string]bool) error {
	var declarations []*linkv1.Account
	all, _ := u.state.Directory.Accounts.List()
	for _, m := range registry.MembersOf(u.Spec, all) {
		if _, isPlanned := u.Plans[m.Declaration.GetName()]; isPlanned {
			declarations = append(declarations, m.Declaration)
		}
	}
	caller := call.CallerOf(ctx)
	c := delivery.Rollout{ID: rolloutID, Members: state.Members,
		Deployer: delivery.NewDeployer(caller.User, caller.Access, declarations)}
	c.Deployer.IsTeam = caller.IsTeam
	// Without Fiat, the list has every account of the installation that the user can deploy to.
	c.Deployer.Accounts = slices.DeleteFunc(c.Deployer.Accounts, func(name string) bool {
		return !glob.MatchAny(u.Spec.Accounts, name)
	})
	return u.state.UpdateDeliveries(ctx, u.Spec.Name, func(r *delivery.Record) {
		for deletedKey, existed := range deleted {
			keys := slices.DeleteFunc(EquivalentKeys(deletedKey), func(k string) bool { return r.Entries[k] == nil })
			if len(keys) == 0 && existed && !RefOf(deletedKey).IsJobOrPod() {
				keys = []string{deletedKey}
			}
			for _, key := range keys {
				r.RecordDelete(c, key, time.Now())
			}
		}
		for _, step := range steps {
			if step.Manifest != nil {
				r.RecordDeploy(c, step.Ref.Key(), step.Manifest.IsVersioned())
				for _, s := range u.failedStages[step.Ref.Key()] {
					r.RecordVerification(delivery.Verification{Jobs: s.Jobs,
						Rollout: delivery.Rollout{ID: s.RolloutID, Members: state.Members}}, step.Ref.Key())
				}
			}
			for _, key := range EquivalentKeys(step.Ref.Key()) {
				switch op := step.Op; {
				case op.GetScale() != nil:
					r.RecordScale(c, key)
				case op.GetPatch() != nil && !step.IsRoutine(), op.GetRolloutUndo() != nil:
					r.RecordPatch(c, key)
				}
			}
		}
	})
}
