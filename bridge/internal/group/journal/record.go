package journal

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file defines how a rollout is stored in the journal.

// Summary is the JSON in the journal's "plan" column. It is not encrypted. Waves, AgentProcessIDs, Warnings and
// Error keep the format of release 0.2.0, so that bridges of that release can read them. State holds the complete
// state, and is nil in a row that release 0.2.0 wrote.
type Summary struct {
	Waves           [][]string          `json:"waves"`
	AgentProcessIDs map[string][]string `json:"processes,omitempty"`
	Warnings        []string            `json:"warnings,omitempty"`
	Error           string              `json:"said,omitempty"`

	State *rollout.State `json:"rollout,omitempty"`
	// OutcomeCode is State.OutcomeCode. It is empty in a row that an older bridge wrote.
	OutcomeCode reasoncode.Code `json:"outcomeCode,omitempty"`
	// ExcludedMembers are the members that were skipped because of an earlier stage of the pipeline.
	ExcludedMembers []string `json:"excluded,omitempty"`
	// Application and AutoRollback repeat fields of Detail, so that a list of rollouts needs no decryption.
	// AutoRollback is nil in a row that an older bridge wrote.
	Application  string `json:"application,omitempty"`
	AutoRollback *bool  `json:"autoRollback,omitempty"`
	// AwaitedObjects are the objects that Orca's own wait found unhealthy after the rollout had succeeded.
	AwaitedObjects []plan.Ref `json:"awaited,omitempty"`
	// Diff is the result of the preflight. It has only the values that viewers may see (diff.Public).
	Diff *diff.Report `json:"diff,omitempty"`
	// Rollback is set only in the row of a rollback.
	Rollback *rollback.Report `json:"rollback,omitempty"`
}

// Detail is the JSON in the journal's "detail" column. It is encrypted, because it contains hashes of Secrets,
// which could be used to guess their values.
type Detail struct {
	// ClaimedObjects is the union of the claims of all members' plans (see plan.Plan.ClaimedObjects). DeletedObjects
	// has the key of each object that the rollout deletes, and whether a member had the object.
	ClaimedObjects map[string]string        `json:"claims,omitempty"`
	DeletedObjects map[string]bool          `json:"deleted,omitempty"`
	Members        map[string]*MemberDetail `json:"members,omitempty"`
	// NewRevisions is the set of keys of the workloads that get a new pod template in any member.
	NewRevisions map[string]bool `json:"newRevisions,omitempty"`
	// Values holds the values that the rollout started with. It is nil if the rollout does not substitute.
	Values *substitution.Snapshot `json:"values,omitempty"`
	// IsPartialUndo is true if the rollout is an undo that rolls back only the members that an incomplete rollout
	// changed.
	IsPartialUndo bool `json:"restricted,omitempty"`
	// ConflictingMembers is the set of members that a conflicting rollout may have changed since the dry run.
	ConflictingMembers map[string]bool `json:"overlappedMembers,omitempty"`
	// ObjectsMarkedOutdated is true once this rollout has marked its objects as outdated in the desired state.
	ObjectsMarkedOutdated bool `json:"outdated,omitempty"`
	// AutoRollback is the group's setting when the rollout started. Caller is on whose behalf that rollback runs.
	AutoRollback bool        `json:"autoRollback,omitempty"`
	Caller       call.Caller `json:"caller,omitzero"`
	// RollbackPrepared is true once the previous desired state is stored.
	RollbackPrepared bool `json:"rollbackPrepared,omitempty"`
}

// MemberDetail holds a rollout's data about the objects in one member.
type MemberDetail struct {
	// PlanDigest identifies the member's plan.
	PlanDigest string `json:"digest,omitempty"`
	// AppliedByEarlierAttempt is true if this rollout is a retry, and an earlier attempt has already applied the plan
	// to the member.
	AppliedByEarlierAttempt bool `json:"inherited,omitempty"`
	// EarlierAttemptID is the ID of that attempt. Release 0.3.0 did not store it.
	EarlierAttemptID string `json:"inheritedFrom,omitempty"`
	// LeftUnchanged is true if the plan was applied, but every object already had the change.
	LeftUnchanged bool `json:"unchanged,omitempty"`
	// UnconfirmedKey is the key of an object whose write got no response, and can still take effect.
	UnconfirmedKey string `json:"unconfirmed,omitempty"`
	// OtherUnconfirmedKeys has the keys of further such objects, whose writes were sent together.
	OtherUnconfirmedKeys []string `json:"otherUnconfirmed,omitempty"`
	// AgentProcessIDs lists the agent processes that served the member when its wave started. StartedAt is when that
	// wave started.
	AgentProcessIDs []string  `json:"processes,omitempty"`
	StartedAt       time.Time `json:"startedAt,omitzero"`
	// Objects maps the key of each step's object (plan.Ref.Key) to its fingerprints.
	Objects map[string]TrackedObject `json:"objects,omitempty"`
	// WasHealthy is true once the member has passed a health check. Restarts count from then on.
	WasHealthy bool `json:"wasHealthy,omitempty"`
	// FirstCheckAt is when this bridge began to check the member's health. It is not stored, because bridges do not
	// share a clock.
	FirstCheckAt time.Time `json:"-"`
}

// TrackedObject records the fingerprints of one object that a rollout changes in one member. Each fingerprint is nil
// until it has been read.
type TrackedObject struct {
	// Ref identifies the object. It includes the namespace that the cluster assigned if the manifest had none.
	Ref plan.Ref `json:"ref"`
	// Application is the object's Spinnaker application. Release 0.4.0 did not store it.
	Application string `json:"app,omitempty"`
	// FingerprintBefore is the fingerprint before the change. ExpectedFingerprint is the fingerprint that the dry run
	// predicted. FingerprintAfter is the fingerprint immediately after the change.
	FingerprintBefore   *plan.Fingerprint `json:"before,omitempty"`
	ExpectedFingerprint *plan.Fingerprint `json:"expected,omitempty"`
	FingerprintAfter    *plan.Fingerprint `json:"after,omitempty"`
	// GenerationAfter is metadata.generation at the time of FingerprintAfter, or 0 if it is unknown.
	GenerationAfter int64 `json:"generation,omitempty"`
	// RanToCompletion is true once a Job or a Pod has completed. Deleting the object after that is not a failure.
	RanToCompletion bool         `json:"finished,omitempty"`
	Soak            SoakedObject `json:"soak,omitzero"`
	// UptimeDeadline, if set, is when a command stops waiting for containers without a readiness probe to stay up.
	UptimeDeadline time.Time `json:"uptimeDeadline,omitzero"`
	// UnobservedVersion is the resourceVersion after the change, if the object's controller had not yet seen that
	// change. The first health check clears it.
	UnobservedVersion string `json:"-"`
}

// SoakedObject is what a rollout remembers about an object from the time when it was healthy.
type SoakedObject struct {
	// ReadyPods is the number of ready pods when a workload was last healthy. It is nil for other objects.
	ReadyPods *int64 `json:"readyPods,omitempty"`
	// DesiredPods is the number of desired pods at that time.
	DesiredPods int64 `json:"desiredPods,omitempty"`
	// Restarts has the restart count of each container that has restarted, by pod UID and container name. It is nil
	// until the pods have been read. It is stored, so that a resumed rollout finds the crashes that no bridge has seen.
	Restarts map[string]int64 `json:"restarts,omitzero"`

	// ReadyPodUIDs is the set of pods that were ready when a soak last listed the pods of the healthy workload.
	ReadyPodUIDs map[string]bool `json:"-"`
	PodsListedAt time.Time       `json:"-"`
	// HealthyVersion is the resourceVersion at the end of the previous check, if that check succeeded.
	HealthyVersion string `json:"-"`
}

// Clone returns a copy that the caller may modify. m may be nil.
func (m *MemberDetail) Clone() *MemberDetail {
	c := &MemberDetail{}
	if m != nil {
		*c = *m
	}
	if c.Objects = maps.Clone(c.Objects); c.Objects == nil {
		c.Objects = map[string]TrackedObject{}
	}
	return c
}

// AddUnconfirmed records that the write of an object got no response.
func (m *MemberDetail) AddUnconfirmed(key string) {
	if m.UnconfirmedKey == "" {
		m.UnconfirmedKey = key
	} else {
		m.OtherUnconfirmedKeys = append(slices.Clip(m.OtherUnconfirmedKeys), key)
	}
}

// IsUnconfirmed reports whether AddUnconfirmed has recorded the key. m may be nil.
func (m *MemberDetail) IsUnconfirmed(key string) bool {
	return m != nil && (m.UnconfirmedKey == key || slices.Contains(m.OtherUnconfirmedKeys, key))
}

// FindObject returns the tracked object with the given key. It matches both the step's key, which may lack a namespace,
// and the key with the namespace that the cluster assigned.
func (m *MemberDetail) FindObject(key string) (TrackedObject, bool) {
	if m == nil {
		return TrackedObject{}, false
	}
	if t, found := m.Objects[key]; found {
		return t, true
	}
	for _, t := range m.Objects {
		if t.Ref.Key() == key {
			return t, true
		}
	}
	return TrackedObject{}, false
}

// Record is a decoded row of the journal, which describes one rollout.
type Record struct {
	Row     store.Rollout
	Summary Summary
	State   rollout.State
	Detail  Detail
	// Rollback is the rollout's rollback. It is nil if there is none, or if the caller has not looked it up.
	Rollback *rollback.Report
}

// IsUnfinished reports whether the rollout can still be resumed.
func (r *Record) IsUnfinished() bool {
	return r.Row.State == string(rollout.Running) || r.Row.State == StateInterrupted
}

// NewSummary returns the summary to store in the journal for a rollout's state.
func NewSummary(group string, state rollout.State, excluded []string) Summary {
	s := Summary{State: &state, OutcomeCode: state.OutcomeCode(), ExcludedMembers: excluded}
	for wave := range state.WaveCount() {
		s.Waves = append(s.Waves, state.MemberNamesInWave(wave+1))
	}
	s.Error, s.Warnings = ResultMessages(group, state, false)
	return s
}

// ResultMessages returns the error or the warnings of a finished rollout. If detailed is true, they may quote Secrets.
func ResultMessages(group string, state rollout.State, detailed bool) (errorMessage string, warnings []string) {
	switch {
	case state.Outcome == rollout.Running:
	case state.Outcome.Succeeded():
		for _, warning := range state.Warnings(detailed) {
			warnings = append(warnings, "group "+group+": "+warning)
		}
	default:
		errorMessage = "group " + group + ": " + state.Error(detailed)
	}
	return errorMessage, warnings
}

// IsRunning reports whether the rollout's owner may still change members.
func (r *Record) IsRunning() bool {
	return r.Row.State == string(rollout.Running) && r.Row.HeartbeatAge < rollout.OwnerHeartbeatTimeout
}

// ChangedMembers returns the members that have, or may have, at least a part of the rollout's change.
func (r *Record) ChangedMembers() (names []string) {
	for _, m := range r.State.Members {
		if r.HasChange(m) {
			names = append(names, m.Name)
		}
	}
	return names
}

// HasChange reports whether the rollout, or an earlier attempt that it continues, may have changed a member.
func (r *Record) HasChange(m rollout.Member) bool {
	detail := r.Detail.Members[m.Name]
	return m.Changed || r.State.StartedWaveCount > 0 && detail != nil && detail.AppliedByEarlierAttempt
}

// ChangedBy returns the ID of the rollout that applied the change to a member and stored its previous state.
func (r *Record) ChangedBy(member string) string {
	if detail := r.Detail.Members[member]; detail != nil && detail.EarlierAttemptID != "" {
		return detail.EarlierAttemptID
	}
	return r.Row.ID
}

// ChangedAnything reports whether the rollout may have changed an object. A repeated deploy changes none.
func (r *Record) ChangedAnything() bool {
	return slices.ContainsFunc(r.ChangedMembers(), func(name string) bool {
		return r.Detail.Members[name] == nil || !r.Detail.Members[name].LeftUnchanged
	})
}

// RestartCount returns the restarts of all containers.
func (s SoakedObject) RestartCount() (sum uint64) {
	for _, count := range s.Restarts {
		sum += uint64(count)
	}
	return sum
}

// IsAwaitedByStage reports whether the rollout had succeeded, but its stage then found an object that is not healthy.
func (r *Record) IsAwaitedByStage() bool { return len(r.Summary.AwaitedObjects) > 0 }
