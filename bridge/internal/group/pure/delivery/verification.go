package delivery

import (
	"slices"
	"time"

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
	// Namespaces has the value of FailedStage.Namespaces.
	Namespaces []string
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
	r.forEachMember(v.Rollout, func(slot int, m rollout.Member) { e.recordVerification(slot, v, m) })
}

func (e *Entry) recordVerification(slot int, v Verification, m rollout.Member) {
	previous := e.blocker(slot)
	hasPassed := v.Succeeded && m.HasSucceeded()
	awaitsOnlyStage := e.isCurrent(slot) || previous.Jobs == v.Jobs
	if hasPassed && awaitsOnlyStage {
		e.set(slot, lacksManifest|unverified, false)
		e.set(slot, hasManifest, true)
		e.setBlocker(slot, Blocker{})
		return
	}
	if hasPassed {
		return // The member lacks more than this stage, which only a sync or a deploy makes up for.
	}

	next := v.nextBlocker(m, previous, awaitsOnlyStage)
	if awaitsOnlyStage {
		next.Jobs = v.Jobs
		e.markBehind(slot, next)
		e.set(slot, unverified, true)
		return
	}
	if next.Code != "" && !e.has(slot, hasManifest) {
		e.set(slot, lacksManifest, true)
	}
	e.setBlocker(slot, next)
}

// nextBlocker returns the blocker, without its Jobs, of a member that has not passed the stage.
func (v Verification) nextBlocker(m rollout.Member, previous Blocker, awaitsOnlyStage bool) Blocker {
	if IsFailedVerification(m.ReasonCode) {
		return Blocker{Code: m.ReasonCode, RolloutID: v.ID}
	}
	// A stage that has failed in another member blocks this member too, until a later run succeeds.
	if awaitsOnlyStage && !v.Succeeded && previous.Code == "" {
		return Blocker{Code: reasoncode.NotVerified, RolloutID: v.ID}
	}
	if awaitsOnlyStage && v.Succeeded && previous.Code == reasoncode.NotVerified {
		return Blocker{}
	}
	return Blocker{Code: previous.Code, RolloutID: previous.RolloutID}
}

// HasFailedEverywhere reports whether members have received an object, but none has passed its checks.
func (r *Record) HasFailedEverywhere(key string) bool { return r.validEntry(key).hasFailedEverywhere() }

func (e *Entry) hasFailedEverywhere() bool { return e.hasAny(unverified) && !e.hasAny(hasManifest) }

const maxFailedStages = 200

// FailedStage is a verification stage whose last run has failed. It is recorded by application, because the release
// that it tests can come from another group.
type FailedStage struct {
	Application string `json:"application,omitempty"`
	Jobs        string `json:"jobs"`
	RolloutID   string `json:"rollout"`
	// FailedAt is in Unix milliseconds.
	FailedAt int64 `json:"failedAt"`
	// Key and DeployedAt identify one stored object that the stage has tested, if any.
	Key        string `json:"key,omitempty"`
	DeployedAt int64  `json:"deployedAt,omitempty"`
	// Namespaces limits a stage without an application to the namespaces of its Jobs and of the objects that it has
	// tested. It is empty if the stage has no such limit.
	Namespaces []string `json:"namespaces,omitempty"`
}

// MayTest reports whether the stage may concern an object of another group. An empty namespace can be any namespace.
func (s FailedStage) MayTest(application, namespace string) bool {
	if s.Application != application {
		return false
	}
	coversAllNamespaces := len(s.Namespaces) == 0 || slices.Contains(s.Namespaces, "")
	return coversAllNamespaces || namespace == "" || slices.Contains(s.Namespaces, namespace)
}

// RecordStageResult replaces the earlier result of the same Jobs.
func (r *Record) RecordStageResult(v Verification, application, key string, now time.Time) {
	r.FailedStages = slices.DeleteFunc(r.FailedStages, func(s FailedStage) bool {
		return s.Application == application && s.Jobs == v.Jobs
	})
	if v.Succeeded {
		return
	}

	r.FailedStages = append(r.FailedStages, FailedStage{Application: application, Jobs: v.Jobs, RolloutID: v.ID,
		FailedAt: now.UnixMilli(), Key: key, DeployedAt: r.objects[key].DeployedAt, Namespaces: v.Namespaces})
	excess := max(0, len(r.FailedStages)-maxFailedStages)
	r.FailedStages = r.FailedStages[excess:]
}

// FailedStagesOf returns the failed stages of an application if no member has passed the checks of an object's last
// recorded deploy.
func (r *Record) FailedStagesOf(application, key string) []FailedStage {
	if !r.Entries[key].hasFailedEverywhere() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.FailedStages), func(s FailedStage) bool {
		return s.Application != application
	})
}
