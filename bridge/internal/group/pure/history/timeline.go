package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// retryDetectionPeriod is how long after an unsuccessful rollout the same change counts as a retry of that rollout.
const retryDetectionPeriod = time.Hour

// Timeline has the rollouts of one object, newest first. It serves the changes that must not be applied twice.
type Timeline struct {
	Object Object
	Events []*Event
}

// Attempt is a rollout that has, or may have, applied the same step to a member, and is not rolled back there.
type Attempt struct {
	RolloutID string
	Object    TrackedObject
	// IsRedeployed is true if a later rollout has deployed the object to the member.
	IsRedeployed bool
}

// FindAttempts returns the earlier attempts of a change by member. planDigests has the digest of each member's plan.
func (t Timeline) FindAttempts(action Action, planDigests map[string]string) map[string]Attempt {
	attempts := map[string]Attempt{}
	isDecided := map[string]bool{} // No older event matters in these members.
	isRedeployed := map[string]bool{}
	maxAge := retryDetectionPeriod
	for _, e := range t.Events {
		if e.Age > maxAge {
			break
		}

		changes := e.Changes(t.Object)
		isSameChange := e.Action == action && e.hasSamePlans(planDigests)
		if !isSameChange {
			if startsNewChange(action, changes) {
				break
			}
			addRedeployedMembers(isRedeployed, changes)
			continue
		}

		for _, c := range changes {
			name := c.Member.Name
			_, hasPlan := planDigests[name]
			if !hasPlan || isDecided[name] {
				continue
			}
			if e.succeededWithoutRollback() { // Repeating a success is a new change, not a retry.
				isDecided[name] = true
				continue
			}

			isDecided[name] = c.IsWritten
			maxAge = e.Age + retryDetectionPeriod // This attempt can itself be a retry.
			if c.countsAsAttempt() {
				attempts[name] = Attempt{RolloutID: cmp.Or(e.detail(name).EarlierAttemptID, e.ID),
					Object: c.TrackedObject, IsRedeployed: isRedeployed[name]}
			}
		}
	}
	return attempts
}

// startsNewChange reports whether another event's changes separate an action from its earlier attempts. A restart
// after another revision is a new change, although its command is the same.
func startsNewChange(action Action, between []Change) bool {
	if action != Restart {
		return false
	}
	return slices.ContainsFunc(between, func(c Change) bool {
		return c.hasManifestDigest() || c.mayHaveNewTemplate()
	})
}

func addRedeployedMembers(isRedeployed map[string]bool, changes []Change) {
	for _, c := range changes {
		if c.hasManifestDigest() && c.IsInEffect() {
			isRedeployed[c.Member.Name] = true
		}
	}
}

// countsAsAttempt reports whether a retry must take the change into account instead of just applying it again.
func (c Change) countsAsAttempt() bool {
	if c.Action == Restart && c.Member.Phase == rollout.Failed {
		return false // A second restart may make the member healthy.
	}
	return c.IsInEffect()
}

// hasSamePlans reports whether the event ran, or may have run, the same plans.
func (e *Event) hasSamePlans(planDigests map[string]string) bool {
	if e.Outcome == rollout.Rejected {
		return false
	}
	if e.Details == nil {
		return true // The plans are unknown, so they may be the same.
	}

	return slices.ContainsFunc(e.State.Members, func(m rollout.Member) bool {
		digest, hasPlan := planDigests[m.Name]
		hadPlan := m.Wave > 0 && e.Details[m.Name] != nil
		return hasPlan && hadPlan && digest == e.Details[m.Name].PlanDigest
	})
}
