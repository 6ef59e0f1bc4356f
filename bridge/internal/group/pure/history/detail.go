package history

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// This file defines what a rollout records about each member. The journal stores it, so JSON names never change.

// MemberDetail has a rollout's data about the objects in one member.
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
	// Objects maps the key of each step's object (kube.Ref.Key) to its fingerprints.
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
	Ref kube.Ref `json:"ref"`
	// Application is the object's Spinnaker application. Release 0.4.0 did not store it.
	Application string `json:"app,omitempty"`
	// FingerprintBefore is the fingerprint before the change. ExpectedFingerprint is the fingerprint that the dry run
	// predicted. FingerprintAfter is the fingerprint immediately after the change.
	FingerprintBefore   *kube.Fingerprint `json:"before,omitempty"`
	ExpectedFingerprint *kube.Fingerprint `json:"expected,omitempty"`
	FingerprintAfter    *kube.Fingerprint `json:"after,omitempty"`
	// WrittenBefore and WrittenAfter are the results of diff.WrittenHash at the time of those fingerprints. Release
	// 0.7.0 did not store them.
	WrittenBefore string `json:"writtenBefore,omitempty"`
	WrittenAfter  string `json:"writtenAfter,omitempty"`
	// GenerationAfter is metadata.generation at the time of FingerprintAfter, or 0 if it is unknown.
	GenerationAfter int64 `json:"generation,omitempty"`
	// JobVersion is the resourceVersion of a Job after the change. With it, an agent finds the result of the Job even
	// after its deletion. It is empty if the Job was already being deleted, because that result is an earlier run's.
	JobVersion string `json:"jobVersion,omitempty"`
	// RanToCompletion is true once a Job or a Pod has completed. Deleting the object after that is not a failure.
	RanToCompletion bool         `json:"finished,omitempty"`
	Soak            SoakedObject `json:"soak,omitzero"`
	// AutoscaledGeneration is the last generation in which a controller was found to have removed replicas, or 0.
	AutoscaledGeneration int64 `json:"autoscaledGeneration,omitempty"`
	// WasEmpty is true once a check has found a new revision healthy without any replicas.
	WasEmpty bool `json:"wasEmpty,omitempty"`
	// UnobservedVersion is the resourceVersion after the change, if the object's controller had not yet seen that
	// change. The first health check clears it.
	UnobservedVersion string `json:"-"`
	// MaxUpdatedPods is the most pods that have been updated and available, or nil. ProgressedAt is when it last rose.
	MaxUpdatedPods *int64    `json:"-"`
	ProgressedAt   time.Time `json:"-"`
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
	c.Objects = maps.Clone(c.Objects)
	if c.Objects == nil {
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
	if m == nil {
		return false
	}
	return m.UnconfirmedKey == key || slices.Contains(m.OtherUnconfirmedKeys, key)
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

// RestartCount returns the restarts of all containers.
func (s SoakedObject) RestartCount() (sum uint64) {
	for _, count := range s.Restarts {
		sum += uint64(count)
	}
	return sum
}
