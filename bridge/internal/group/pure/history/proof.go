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
	changes := e.Changes(p.Workload)
	if len(changes) == 0 {
		return
	}
	if provesNothing(e) {
		p.ignoredCount++
		if p.ignoredCount == MaxProofEvents {
			p.doubtEverywhere()
		}
		return
	}

	switch {
	case e.Rollback != nil && e.Rollback.State != rollback.Complete: // Any member may still run the failed revision.
		p.doubtEverywhere()
	case e.Rollback != nil || e.Outcome == rollout.Complete: // No member is in doubt.
		p.IsDecided = true
	default:
		p.IsDecided = true
		p.proven = provenMembers(e, changes)
	}
}

func (p *Proof) doubtEverywhere() {
	p.IsDecided = true
	p.proven = map[string]bool{}
}

// provesNothing reports whether an event shows nothing about the health of the current revision.
func provesNothing(e *Event) bool {
	if e.Outcome == rollout.Rejected {
		return true // It has changed nothing.
	}
	return e.Action == Scale && e.Outcome == rollout.Complete // A scale can succeed between two crashes.
}

// provenMembers returns the members whose workload is not in doubt after a rollout that did not succeed everywhere. If
// the rollout stopped, these members kept a pod template with which an unchanged member passed its wave.
func provenMembers(e *Event, changes []Change) map[string]bool {
	proven := map[string]bool{}
	keptTemplates := map[string]string{} // The hash of each member's pod template.
	hasPassed := map[string]bool{}       // The set of hashes.
	for _, c := range changes {
		if c.Member.Phase == rollout.Failed {
			continue
		}
		if e.Outcome.Succeeded() {
			proven[c.Member.Name] = true
			continue
		}
		if !c.isKnownUnchanged() {
			continue
		}

		before := c.FingerprintBefore
		keptTemplates[c.Member.Name] = before.PodTemplateHash
		hasPassedWave := c.Member.Phase == rollout.Healthy && e.State.Wave(c.Member.Wave).SoakLeft == 0
		hadPods := before.Replicas > 0 && !c.Member.IsUnproven
		if hasPassedWave && hadPods { // Without pods, every template is healthy.
			hasPassed[before.PodTemplateHash] = true
		}
	}

	for name, hash := range keptTemplates {
		proven[name] = hasPassed[hash]
	}
	return proven
}
