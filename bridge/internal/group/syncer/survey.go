package syncer

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file finds out whether the recipients of an object still run it. They are the connected members that have
// received the stored version and passed its checks. A recipient that cannot be read is ignored.

// recipientSurvey compares objects with the live objects of their recipients.
type recipientSurvey struct {
	*planner

	// runs reports whether a recipient that was read still runs the object.
	runs func(name string, d compare.Difference) bool
	// needsOneRecipient stops reading an object once a recipient runs it.
	needsOneRecipient bool
	// needsReadyPod keeps a workload without a ready pod from confirming its manifest.
	needsReadyPod bool

	mu          sync.Mutex
	isConfirmed map[*compare.DeployedObject]bool
	// differing lists the recipients that have changed or deleted an object.
	differing map[*compare.DeployedObject][]string
}

func (s *recipientSurvey) read(ctx context.Context, objects []*compare.DeployedObject) error {
	s.isConfirmed = map[*compare.DeployedObject]bool{}
	s.differing = map[*compare.DeployedObject][]string{}
	names := make([]string, len(s.clusters))
	for i, cluster := range s.clusters {
		names[i] = cluster.Name
	}
	return s.Comparer.CheckEach(ctx, s.spec, names,
		func(i int) []*compare.DeployedObject { return s.objectsToRead(s.clusters[i], objects) },
		func(i int, d compare.Difference) { s.add(names[i], d) })
}

// objectsToRead returns the undecided objects of which a member is a recipient.
func (s *recipientSurvey) objectsToRead(c delivery.Cluster,
	objects []*compare.DeployedObject) []*compare.DeployedObject {
	if len(s.Comparer.Pool.AgentProcessIDs(c.Name)) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(objects), func(o *compare.DeployedObject) bool {
		isDecided := s.needsOneRecipient && s.isConfirmed[o]
		return isDecided || !s.record.IsCurrent(c, o.Key)
	})
}

// add records whether a recipient runs an object.
func (s *recipientSurvey) add(name string, d compare.Difference) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.Action == diff.Unknown {
		return // A member that cannot be read neither confirms nor contradicts.
	}
	if !s.runs(name, d) {
		s.differing[d.Object] = append(s.differing[d.Object], name)
		return
	}
	if s.needsReadyPod && d.HasNoReadyPod {
		return
	}
	s.isConfirmed[d.Object] = true
}

// findDisagreement returns a problem if a recipient of an object has changed or deleted that object, or one that
// it uses.
func (s *recipientSurvey) findDisagreement(o *compare.DeployedObject, used ...*compare.DeployedObject) rollout.Problem {
	for _, changed := range append([]*compare.DeployedObject{o}, used...) {
		names := slices.DeleteFunc(slices.Clone(s.differing[changed]), func(name string) bool {
			return !s.record.IsCurrent(delivery.Cluster{Name: name}, o.Key)
		})
		if len(names) > 0 {
			return rollout.Problemf(reasoncode.MembersDisagree, "%s was changed or deleted in %s",
				formatKey(changed.Key), english.AndMore(slices.Min(names), len(names)-1))
		}
	}
	return rollout.Problem{}
}

// hasOnlyWrites reports whether a live object has its manifest, apart from the writes that isHarmless accepts.
func hasOnlyWrites(d compare.Difference, isHarmless func(diff.Write) bool) bool {
	if d.Action == diff.Unchanged {
		return true
	}
	if d.Action != diff.Updated || len(d.Writes) == 0 {
		return false
	}
	return !slices.ContainsFunc(d.Writes, func(w diff.Write) bool { return !isHarmless(w) })
}

// applicationOf identifies the objects that are copied either together or not at all. An object that was deployed
// without Spinnaker has no application, and belongs with the other objects of its deploy.
func applicationOf(o *compare.DeployedObject) string { return cmp.Or(o.Application(), o.RolloutID()) }
