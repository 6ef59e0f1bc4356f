package rollout

import (
	"encoding/json"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file decides when the verification Jobs of a member run, and when they can be deleted.

// Verification is the stored progress of a member's verification.
type Verification struct {
	// HasStarted is true if the member may have Jobs.
	HasStarted bool `json:"started,omitempty"`
	// CreatedJobCount counts the Jobs that are known to have been created. All but the last have passed.
	CreatedJobCount int  `json:"createdJobs,omitempty"`
	HasPassed       bool `json:"passed,omitempty"`
	// HasNoJobs is true if the member's plan has no Jobs, although other members of the same sync have some.
	HasNoJobs bool `json:"noJobs,omitempty"`
}

// HasEndedVerification reports whether the member's Jobs are no longer needed. Delete them only if this is true in the
// journal, because until then they are the only record of their result.
func (m Member) HasEndedVerification() bool { return m.Verification.HasStarted && m.Phase != Verifying }

// IsVerifying reports whether any member is being verified.
func (m *Machine) IsVerifying() bool { return m.state.CountMembers(Verifying) > 0 }

// verifyWave verifies the current wave, which has soaked. It returns the actions to start, and reports whether each
// member has passed or failed.
func (m *Machine) verifyWave(now time.Time) (actions []Action, complete bool) {
	for i := range m.state.Members {
		if member := &m.state.Members[i]; m.awaitsVerification(member) {
			member.Verification.HasStarted = true
			m.setPhase(i, Verifying, Problem{})
			m.journal.requiredVersion = m.journal.version
		}
	}
	mayStart := m.journal.savedVersion >= m.journal.requiredVersion && m.signalsAllowChange(now)
	for i := range m.state.Members {
		member, w := &m.state.Members[i], &m.memberRuntimes[i]
		if member.Phase == Verifying && !w.actionInFlight && mayStart {
			w.actionInFlight = true
			actions = append(actions, Verify{Member: member.Name, CreatedJobCount: member.Verification.CreatedJobCount})
		}
	}
	return actions, !m.IsVerifying()
}

func (m *Machine) awaitsVerification(member *Member) bool {
	return m.cfg.Verifies && !member.Verification.HasPassed && !member.Verification.HasNoJobs && member.HasSucceeded()
}

// RecordVerifyProgress reports how many Jobs a member has had, and what its verification is waiting for.
func (m *Machine) RecordVerifyProgress(member string, createdJobCount int, problem Problem) {
	if i := m.indexByName[member]; m.state.Outcome == Running {
		m.state.Members[i].Verification.CreatedJobCount, m.state.Members[i].Problem = createdJobCount, problem
		m.journal.version++
	}
}

// RecordVerifyResult reports the result of a Verify.
func (m *Machine) RecordVerifyResult(member string, r Result) {
	i := m.indexByName[member]
	m.memberRuntimes[i].actionInFlight = false
	switch {
	case m.state.Outcome != Running || r.Code == Deferred:
	case r.Code == Success:
		m.state.Members[i].Verification.HasPassed = true
		m.setHealthy(i)
	default:
		m.failMember(i, r)
	}
}

func (m *Machine) setHealthy(i int) {
	var note Problem
	if m.state.Members[i].Verification.HasPassed {
		note = Problemf(reasoncode.Verified, "verification passed")
	}
	m.setPhase(i, Healthy, note)
}

// stopVerifications keeps the unverified members of a stopped rollout from counting as healthy.
func (m *Machine) stopVerifications() {
	for i := range m.state.Members {
		if member := &m.state.Members[i]; member.Phase == Verifying || m.awaitsVerification(member) {
			m.setPhase(i, Progressing, Problemf(reasoncode.NotVerified, "not verified, because the rollout stopped"))
		}
	}
}

// storedPolicy is the JSON of a Policy. Release 0.3.0 would resume a rollout without its verification. Such a rollout
// therefore has a negative maxFailures, which makes that release stop at once, and its real limit in another field.
type storedPolicy struct {
	policyFields

	MaxFailuresWithVerification int `json:"maxFailuresWithVerification,omitempty"`
}

type policyFields Policy

// MarshalJSON implements json.Marshaler.
func (p *Policy) MarshalJSON() ([]byte, error) {
	stored := storedPolicy{policyFields: policyFields(*p)}
	if p.Verifies {
		stored.MaxFailures, stored.MaxFailuresWithVerification = -1, p.MaxFailures
	}
	return json.Marshal(stored)
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *Policy) UnmarshalJSON(content []byte) error {
	var stored storedPolicy
	err := json.Unmarshal(content, &stored)
	if *p = Policy(stored.policyFields); p.Verifies {
		p.MaxFailures = stored.MaxFailuresWithVerification
	}
	return err
}
