package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Phase is the state of one member in a rollout.
type Phase string

// The phases of a member. They are stored in the journal and shown by the admin API.
const (
	Pending     Phase = "pending"
	Applying    Phase = "applying"
	Progressing Phase = "progressing"
	// Soaking means that the member has become healthy and must stay healthy. Only a running rollout has this phase.
	Soaking Phase = "soaking"
	// Verifying means that the member has soaked, and that its verification Jobs are running.
	Verifying Phase = "verifying"
	Healthy   Phase = "healthy"
	// Applied means that the member has the change and that the rollout does not check its health.
	Applied Phase = "applied"
	Failed  Phase = "failed"
	Skipped Phase = "skipped"
)

// Outcome is the state of a whole rollout.
type Outcome string

// The outcomes of a rollout. They are stored in the journal and used as metric labels.
const (
	Running  Outcome = "running"
	Complete Outcome = "complete"
	// Partial is a success in which members failed or were skipped.
	Partial Outcome = "partial"
	// Rejected means that the rollout ended before its first wave.
	Rejected Outcome = "refused"
	Stopped  Outcome = "stopped"
)

// Succeeded reports whether the outcome is Complete or Partial.
func (o Outcome) Succeeded() bool { return o == Complete || o == Partial }

// Problem explains why a member failed, was skipped or is not healthy yet.
type Problem struct {
	ReasonCode reasoncode.Code `json:"reasonCode,omitempty"`
	// Reason is the redacted explanation. It quotes no Secret, so it can be stored and shown to any user.
	Reason string `json:"reason,omitempty"`
	// Summary is Reason without the parts that are specific to one member, such as pod names. It is set only for the
	// reasons of health checks, which messages fold.
	Summary string `json:"summary,omitempty"`
	// Detail is Reason with the cluster's message, shown only to the caller who supplied the manifests. It is never
	// stored, because redaction cannot recognize every Secret value in that message.
	Detail string `json:"-"`
	// IsDegraded is true if waiting is unlikely to resolve the problem. It affects only how the member is displayed.
	IsDegraded bool `json:"degraded,omitempty"`
}

// WithPrefix returns the problem with a prefix for each text that is not empty.
func (p Problem) WithPrefix(prefix string) Problem {
	for _, text := range []*string{&p.Reason, &p.Summary, &p.Detail} {
		if *text != "" {
			*text = prefix + *text
		}
	}
	return p
}

// Problemf returns a problem with a formatted reason. Use it only for text that the bridge generates, because the
// reason is not redacted.
func Problemf(code reasoncode.Code, format string, args ...any) Problem {
	return Problem{ReasonCode: code, Reason: fmt.Sprintf(format, args...)}
}

// ProblemOf returns the problem for an error of the bridge that has a reason code.
func ProblemOf(err error) Problem {
	return Problemf(cmp.Or(reasoncode.FromError(err), reasoncode.Unknown), "%s", err)
}

// InterruptedChange returns the problem of a member whose change was in flight when its rollout lost its owner.
func InterruptedChange() Problem {
	return Problemf(reasoncode.OutcomeUnknown, "outcome unknown: the bridge stopped during the change")
}

// IsTransient reports whether a problem says nothing about the change, so that a later attempt can succeed.
func (p Problem) IsTransient() bool {
	return slices.Contains([]reasoncode.Code{reasoncode.Disconnected, reasoncode.Unreachable, reasoncode.Throttled,
		reasoncode.Frozen, reasoncode.CircuitBreakerOpen, reasoncode.MemberNotFound, reasoncode.NoMemberAvailable,
		reasoncode.OutcomeUnknown}, p.ReasonCode)
}

// Member is one account in a rollout.
type Member struct {
	Problem

	Name string `json:"name"`
	// Wave is the number of the member's wave, starting at 1. It is 0 if the member is in no wave.
	Wave  int   `json:"wave,omitempty"`
	Phase Phase `json:"phase"`
	// Changed reports whether the member has, or may have, at least a part of the change.
	Changed      bool         `json:"changed,omitempty"`
	Verification Verification `json:"verification,omitzero"`
	// IsUnproven is true if a new revision had no replicas in the member during a part of its wave.
	IsUnproven bool `json:"unproven,omitempty"`
}

// IsParticipant reports whether the rollout has changed the member or intends to.
func (m Member) IsParticipant() bool { return m.Wave > 0 && m.Phase != Skipped }

// HasSucceeded reports whether the member has the change, and has passed every check.
func (m Member) HasSucceeded() bool { return m.Phase == Healthy || m.Phase == Applied }

// State is everything that a machine needs to resume.
type State struct {
	Members []Member `json:"members"`
	// Waves, WaveWarnings and Policy are set when the dry run has passed. An older bridge does not store them.
	Waves        []Wave   `json:"waves,omitempty"`
	WaveWarnings []string `json:"waveWarnings,omitempty"`
	Policy       *Policy  `json:"policy,omitempty"`
	// LastCanaryWave extends the canary beyond the first wave, if that wave does not run the new revision.
	LastCanaryWave int `json:"lastCanaryWave,omitempty"`
	// StartedWaveCount is the number of waves that have started.
	StartedWaveCount int     `json:"started"`
	Outcome          Outcome `json:"outcome"`
	// Reason is why the rollout stopped, or what it waits for. It is empty if members' failures explain the outcome.
	Reason string `json:"reason,omitempty"`
	// ReasonCode is the code of Reason.
	ReasonCode reasoncode.Code `json:"reasonCode,omitempty"`
	// Stopping is true if the rollout starts no more changes and only waits for the changes in flight. Reason no longer
	// changes after that.
	Stopping bool `json:"stopping,omitempty"`
}

// SetReason sets Reason and ReasonCode.
func (s *State) SetReason(p Problem) { s.ReasonCode, s.Reason = p.ReasonCode, p.Reason }

// OutcomeCode returns why the rollout has its outcome. Unlike ReasonCode, it is never empty.
func (s State) OutcomeCode() reasoncode.Code {
	return cmp.Or(s.ReasonCode, map[Outcome]reasoncode.Code{
		Running: reasoncode.Progressing, Complete: reasoncode.Succeeded, Partial: reasoncode.PartiallySucceeded,
		Rejected: reasoncode.PreflightFailed, Stopped: reasoncode.MembersFailed,
	}[s.Outcome], reasoncode.Unknown)
}

// Clone returns a copy that shares only the values that are never modified in place.
func (s State) Clone() State {
	s.Members, s.Waves = slices.Clone(s.Members), slices.Clone(s.Waves)
	return s
}

// SuccessfulOutcome returns the outcome that the rollout has if it succeeds.
func (s State) SuccessfulOutcome() Outcome {
	if s.CountMembers(Failed, Skipped) > 0 {
		return Partial
	}
	return Complete
}

// WasInterrupted reports whether a rollout has not succeeded for a reason other than its change, a timeout or an abort.
func (s State) WasInterrupted() bool {
	final := []reasoncode.Code{reasoncode.Aborted, reasoncode.Timeout, reasoncode.SoakTooLong}
	return !s.Outcome.Succeeded() && !slices.Contains(final, s.ReasonCode) &&
		!slices.ContainsFunc(s.Members, func(m Member) bool { return m.Phase == Failed && !m.IsTransient() })
}

// WaveCount returns the number of waves.
func (s State) WaveCount() (n int) {
	for _, m := range s.Members {
		n = max(n, m.Wave)
	}
	return n
}

// CountMembers returns the number of members that are in any of the phases.
func (s State) CountMembers(phases ...Phase) (n int) {
	for i := range s.Members {
		if slices.Contains(phases, s.Members[i].Phase) {
			n++
		}
	}
	return n
}

// MemberNamesInWave returns the names of the members in a wave.
func (s State) MemberNamesInWave(wave int) (names []string) {
	for _, m := range s.Members {
		if m.Wave == wave {
			names = append(names, m.Name)
		}
	}
	return names
}

// ParticipantNames returns the names of the members that the rollout has changed or intends to change.
func (s State) ParticipantNames() (names []string) {
	for _, m := range s.Members {
		if m.IsParticipant() {
			names = append(names, m.Name)
		}
	}
	return names
}

// AbortEffect is what happens to the changes of an aborted rollout. The admin API shows its value.
type AbortEffect string

// The effects of an abort.
const (
	ChangesKept     AbortEffect = "changes-kept"
	RollbackFollows AbortEffect = "rollback-follows"
	RollbackStopped AbortEffect = "rollback-stopped"
)
