package convergence

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// rollbackPlan is what the oracle expects from the rollback of one cluster.
type rollbackPlan struct {
	before, after, current clusterState
	// want is the state if the cluster is restored.
	want clusterState
	// conflicts lists the writes because of which the cluster must stay untouched.
	conflicts []string
	// mayRefuse is true if it is correct both to restore the cluster and to leave it untouched.
	mayRefuse bool
	// isDeploy is true for the rollback of a deploy. wasScaled is true if the replicas were set after the rollout.
	isDeploy, wasScaled bool
	// keepsWidget is true if the rollout created the custom resource, which a rollback keeps.
	keepsWidget bool
	// leavesConfiguration is true if a created ConfigMap or Secret may stay, which does not block the other resources.
	leavesConfiguration bool
}

func planRollback(h history, r *record, n int, current clusterState) *rollbackPlan {
	p := &rollbackPlan{before: r.before[n], after: r.after[n], current: current, want: maps.Clone(current),
		isDeploy: r.verb == deployVerb}
	p.wasScaled = slices.ContainsFunc(h.after(r), func(later *record) bool {
		return later.verb == scaleVerb && later.touches(n, deployment)
	})
	p.mayRefuse = p.wasScaled && !p.isDeploy
	for _, k := range slices.Sorted(maps.Keys(r.stated)) {
		// A later deploy of the same values leaves no trace in the fields, but it still states them.
		p.mayRefuse = p.mayRefuse || h.after(r).lastDeploy(n, k) != nil
		// A rollback may also refuse after an edit of a deployed field that the rollout did not change.
		for _, other := range h {
			for _, path := range current[k].lacking(p.after[k]) {
				p.mayRefuse = p.mayRefuse || path != replicasPath && other.stated[k][path] != ""
			}
		}
		if p.before[k] == nil {
			p.planRemoval(k)
			p.leavesConfiguration = p.leavesConfiguration || k.isConfiguration() &&
				(h.after(r).lastDeploy(n, k) != nil || len(current[k].lacking(p.after[k])) > 0)
		} else {
			p.planRestore(k)
		}
	}
	// A webhook that stays needs its Service, and the Deployment that may serve it.
	if p.want[webhook] != nil && current[service] != nil {
		p.mayRefuse = p.mayRefuse || p.want[service] == nil || current[deployment] != nil && p.want[deployment] == nil
	}
	return p
}

func (p *rollbackPlan) planRemoval(k kind) {
	if p.current[k] == nil {
		return
	}
	for _, path := range p.current[k].lacking(p.after[k]) {
		// A deleted field has its earlier value, not a third one. A label does not keep a created resource.
		if k == widget || p.current[k][path] == "" || strings.HasPrefix(path, ".metadata.labels") {
			p.mayRefuse = true
		} else {
			p.addThirdValue(k, path)
		}
	}
	if k == widget {
		p.keepsWidget = true
	} else {
		delete(p.want, k)
	}
}

func (p *rollbackPlan) planRestore(k kind) {
	before, after, current := p.before[k], p.after[k], p.current[k]
	p.mayRefuse = p.mayRefuse || current[uidPath] != after[uidPath]
	for _, path := range before.differing(after) {
		if current == nil {
			p.conflicts = append(p.conflicts, string(k)+" was deleted")
			return
		}
		if current[path] != after[path] && current[path] != before[path] {
			p.addThirdValue(k, path)
		}
		p.want[k] = p.want[k].with(path, before[path])
	}
}

// addThirdValue classifies a later write to a field that the rollout changed.
func (p *rollbackPlan) addThirdValue(k kind, path string) {
	switch value := p.current[k][path]; {
	case path == restartPath:
	case path == replicasPath:
		// A scale never keeps a bad release. If the rollout only set the replicas, nothing is left to restore.
		p.wasScaled = p.wasScaled || value != autoscaledReplicas || p.current[autoscaler] == nil
		p.mayRefuse = p.mayRefuse || !p.isDeploy
	default:
		p.conflicts = append(p.conflicts, fmt.Sprintf("%s has %s %q", k, path, value))
	}
}

// mismatches returns the paths in which a restored resource is wrong. A later restart and an autoscaler's replicas can
// either stay or be reverted. A later scale stays too. The replicas of a removed autoscaler must be reverted.
func (p *rollbackPlan) mismatches(k kind, live fields) []string {
	if (p.keepsWidget || p.leavesConfiguration) && k.isConfiguration() && p.want[k] == nil && live != nil {
		return live.differing(p.current[k])
	}
	return slices.DeleteFunc(live.differing(p.want[k]), func(path string) bool {
		isKept, isReverted := live[path] == p.current[k][path], live[path] == p.before[k][path]
		switch path {
		case restartPath:
			return isKept && live[path] != p.after[k][path]
		case replicasPath:
			return isKept && (p.wasScaled || p.want[autoscaler] != nil) ||
				isReverted && p.want[autoscaler] == nil && p.current[autoscaler] != nil
		}
		return false
	})
}

func (k kind) isConfiguration() bool { return k == configMap || k == secret }
