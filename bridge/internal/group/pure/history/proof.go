package history

import (
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// MaxProofEvents limits the search for the rollout that deployed a workload's current revision.
const MaxProofEvents = 5

// Proof finds the members in which the last rollout of a workload has succeeded. When a failed stage is run again, the
// other members already have its pod template, and a container may be between two crashes.
type Proof struct {
	Workload Object
	// IsDecided is true once no older event matters.
	IsDecided bool

	ignoredCount int
	// proven is nil if the workload is not in doubt anywhere.
	proven map[string]bool
}

// IsProven reports whether the workload is not in doubt in a member.
func (p *Proof) IsProven(member string) bool { return p.proven == nil || p.proven[member] }

// Add adds the next older event.
func (p *Proof) Add(e *Event) {
	if p.IsDecided {
		return
	}
	switch changes := e.Changes(p.Workload); {
	case len(changes) == 0:
	// A rejected rollout has changed nothing, and a scale can succeed between two crashes.
	case e.Outcome == rollout.Rejected || e.Action == Scale && e.Outcome == rollout.Complete:
		if p.ignoredCount++; p.ignoredCount == MaxProofEvents {
			p.IsDecided, p.proven = true, map[string]bool{}
		}
	case e.Rollback != nil && e.Rollback.State != rollback.Complete:
		p.IsDecided, p.proven = true, map[string]bool{}
	case e.Rollback != nil || e.Outcome == rollout.Complete:
		p.IsDecided = true
	default:
		p.IsDecided, p.proven = true, provenMembers(e, changes)
	}
}

// provenMembers returns the members whose workload is not in doubt after a rollout that did not succeed everywhere. If
// the rollout stopped, these members kept a pod template with which an unchanged member passed its wave.
func provenMembers(e *Event, changes []Change) map[string]bool {
	proven, keptTemplates, hasPassed := map[string]bool{}, map[string]string{}, map[string]bool{}
	for _, c := range changes {
		switch m, before, after := c.Member, c.FingerprintBefore, c.FingerprintAfter; {
		case m.Phase == rollout.Failed:
		case e.Outcome.Succeeded():
			proven[m.Name] = true
		case before != nil && (!c.IsWritten || after != nil && *before == *after):
			keptTemplates[m.Name] = before.PodTemplateHash
			if m.Phase == rollout.Healthy && e.State.Wave(m.Wave).SoakLeft == 0 && before.Replicas > 0 {
				hasPassed[before.PodTemplateHash] = true
			}
		}
	}
	for name, hash := range keptTemplates {
		proven[name] = hasPassed[hash]
	}
	return proven
}
