package delivery

import (
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file records a verification stage: a rollout that has verification Jobs and deploys no workload.

// Verification is a verification stage that has succeeded, or in which a Job has failed.
type Verification struct {
	Rollout

	// Jobs identifies the stage's Jobs.
	Jobs      string
	Succeeded bool
}

// IsFailedVerification reports whether a code means that a verification Job ran and did not pass.
func IsFailedVerification(code reasoncode.Code) bool {
	return code == reasoncode.VerificationFailed || code == reasoncode.VerificationTimeout
}

// RecordVerification records a stage that has tested an object. If the stage failed, no member has passed it, just as
// a failed deploy makes no member current. RecordVerification is idempotent.
func (r *Record) RecordVerification(v Verification, key string) {
	if _, exists := r.objects[key]; !exists || r.Entries[key].isAbsent() {
		return
	}
	e := r.adopt(key)
	r.forEachMember(v.Rollout, func(slot int, m rollout.Member) {
		previous, hasPassed := e.hold(slot), v.Succeeded && m.HasSucceeded()
		awaitsOnlyStage := e.isCurrent(slot) || previous.Jobs == v.Jobs
		next := Hold{Code: previous.Code, RolloutID: previous.RolloutID}
		switch {
		case IsFailedVerification(m.ReasonCode):
			next = Hold{Code: m.ReasonCode, RolloutID: v.ID}
		case !v.Succeeded && awaitsOnlyStage && next.Code == "":
			next = Hold{Code: reasoncode.NotVerified, RolloutID: v.ID}
		case v.Succeeded && awaitsOnlyStage && next.Code == reasoncode.NotVerified:
			next = Hold{}
		}
		switch {
		case hasPassed && awaitsOnlyStage:
			e.set(slot, lacksManifest|unverified, false)
			e.set(slot, hasManifest, true)
			e.setHold(slot, Hold{})
		case awaitsOnlyStage:
			next.Jobs = v.Jobs
			e.markBehind(slot, next)
			e.set(slot, unverified, true)
		case !hasPassed: // Only a sync or a deploy makes up for several stages.
			e.set(slot, lacksManifest, e.has(slot, lacksManifest) || next.Code != "" && !e.has(slot, hasManifest))
			e.setHold(slot, next)
		}
	})
}

// HasFailedEverywhere reports whether members have received an object, but none has passed its checks.
func (r *Record) HasFailedEverywhere(key string) bool { return r.validEntry(key).hasFailedEverywhere() }

func (e *Entry) hasFailedEverywhere() bool { return e.hasAny(unverified) && !e.hasAny(hasManifest) }

// activeHold returns the hold of a member. A hold for the failed verification of other members ends with that failure.
func (r *Record) activeHold(e *Entry, slot int) Hold {
	h := e.hold(slot)
	if h.Code == reasoncode.ReleaseFailed && !r.hasFailedRelease {
		return Hold{}
	}
	return h
}
