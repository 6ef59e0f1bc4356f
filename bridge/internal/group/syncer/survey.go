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

// This file finds out whether the recipients of an object still run it. They are the connected members that have received
// it. A recipient that cannot be read is ignored.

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
	s.isConfirmed, s.differing = map[*compare.DeployedObject]bool{}, map[*compare.DeployedObject][]string{}
	names := make([]string, len(s.clusters))
	for i, cluster := range s.clusters {
		names[i] = cluster.Name
	}
	return s.Comparer.CheckEach(ctx, s.spec, names, func(i int) []*compare.DeployedObject {
		if len(s.Comparer.Pool.AgentProcessIDs(names[i])) == 0 {
			return nil
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return slices.DeleteFunc(slices.Clone(objects), func(o *compare.DeployedObject) bool {
			return s.needsOneRecipient && s.isConfirmed[o] || !s.record.IsCurrent(s.clusters[i], o.Key)
		})
	}, func(i int, d compare.Difference) {
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case d.Action == diff.Unknown:
		case s.runs(names[i], d):
			s.isConfirmed[d.Object] = s.isConfirmed[d.Object] || !s.needsReadyPod || !d.HasNoReadyPod
		default:
			s.differing[d.Object] = append(s.differing[d.Object], names[i])
		}
	})
}

// findDisagreement returns a problem if a recipient of an object has changed or deleted that object, or one that it uses.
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

// hasOnlyWrites reports whether a live object has its manifest and nothing more, apart from the writes that isHarmless
// accepts.
func hasOnlyWrites(d compare.Difference, isHarmless func(diff.Write) bool) bool {
	return !d.HasAdditions && (d.Action == diff.Unchanged || d.Action == diff.Updated && len(d.Writes) > 0 &&
		!slices.ContainsFunc(d.Writes, func(w diff.Write) bool { return !isHarmless(w) }))
}

// applicationOf identifies the objects that are copied either together or not at all. An object that was deployed
// without Spinnaker has no application, and belongs with the other objects of its deploy.
func applicationOf(o *compare.DeployedObject) string { return cmp.Or(o.Application(), o.RolloutID()) }

// skipWithdrawn skips what a member has missed of each application with an object that no recipient would run after the
// sync. Unlike an automatic sync, a manual one proceeds if the recipients disagree with each other or cannot be read.
func (p *planner) skipWithdrawn(ctx context.Context, items [][]*item) error {
	type memberObject struct{ account, key string }
	var missed []*item
	isMissed, isRepaired := map[*compare.DeployedObject]bool{}, map[memberObject]bool{}
	for _, it := range slices.Concat(items...) {
		isRepaired[memberObject{it.account, it.Object.Key}] = it.problem.ReasonCode == ""
		if _, hasGap := p.gaps[it.account][it.Object.Key]; hasGap && it.Action != diff.Unchanged {
			missed, isMissed[it.Object] = append(missed, it), true
		}
	}
	if len(missed) == 0 {
		return nil
	}
	survey := recipientSurvey{planner: p, needsOneRecipient: true, runs: func(name string, d compare.Difference) bool {
		return isRepaired[memberObject{name, d.Object.Key}] || hasOnlyWrites(d, func(w diff.Write) bool {
			return w.IsRestart || w.IsReplicas && d.Fingerprint.Replicas > 0 || d.MayHaveDeployedValues && !w.IsEdit
		})
	}}
	if err := survey.read(ctx, slices.DeleteFunc(slices.Clone(p.objects), func(o *compare.DeployedObject) bool {
		return !isMissed[o]
	})); err != nil {
		return err
	}
	problems := map[memberObject]rollout.Problem{}
	for _, it := range missed {
		if name := (memberObject{it.account, applicationOf(it.Object)}); !survey.isConfirmed[it.Object] {
			problems[name] = cmp.Or(problems[name], survey.findDisagreement(it.Object))
		}
	}
	for _, it := range missed {
		if found := problems[memberObject{it.account, applicationOf(it.Object)}]; found.ReasonCode != "" {
			it.problem = cmp.Or(it.problem, rollout.Problemf(found.ReasonCode,
				"skipped: %s, and no other member runs it; %s", found.Reason, overwriteAdvice))
		}
	}
	return nil
}
