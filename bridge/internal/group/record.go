package group

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/substitution"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file defines how a rollout is stored in the journal.

// rolloutSummary is the JSON in the journal's "plan" column. It is not encrypted. Waves, AgentProcessIDs, Warnings and
// Error keep the format of release 0.2.0, so that bridges of that release can read them. State holds the complete
// state, and is nil in a row that release 0.2.0 wrote.
type rolloutSummary struct {
	Waves           [][]string          `json:"waves"`
	AgentProcessIDs map[string][]string `json:"processes,omitempty"`
	Warnings        []string            `json:"warnings,omitempty"`
	Error           string              `json:"said,omitempty"`

	State *rollout.State `json:"rollout,omitempty"`
	// ExcludedMembers are the members that were skipped because of an earlier stage of the pipeline.
	ExcludedMembers []string `json:"excluded,omitempty"`
	// Application and AutoRollback repeat fields of rolloutDetail, so that a list of rollouts needs no decryption.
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

// rolloutDetail is the JSON in the journal's "detail" column. It is encrypted, because it contains hashes of Secrets,
// which could be used to guess their values.
type rolloutDetail struct {
	// ClaimedObjects is the union of the claims of all members' plans (see plan.Plan.ClaimedObjects). DeletedObjects is
	// the set of keys of the objects that the rollout deletes.
	ClaimedObjects map[string]string        `json:"claims,omitempty"`
	DeletedObjects map[string]bool          `json:"deleted,omitempty"`
	Members        map[string]*memberDetail `json:"members,omitempty"`
	// NewRevisions is the set of keys of the workloads that get a new pod template in any member (see revision.go).
	NewRevisions map[string]bool `json:"newRevisions,omitempty"`
	// Values holds the values that the rollout started with. It is nil if the rollout does not substitute.
	Values *substitution.Snapshot `json:"values,omitempty"`
	// IsPartialUndo is true if the rollout is an undo that rolls back only the members that an incomplete rollout
	// changed.
	IsPartialUndo bool `json:"restricted,omitempty"`
	// ConflictingMembers is the set of members that a conflicting rollout may have changed since the dry run.
	ConflictingMembers map[string]bool `json:"overlappedMembers,omitempty"`
	// ObjectsMarkedOutdated is true once this rollout has marked its objects as outdated in the desired state.
	// ObjectWasUpToDate applies only to a rollout that scales an object. It is true if the object was not already
	// marked as outdated before this rollout.
	ObjectsMarkedOutdated bool `json:"outdated,omitempty"`
	ObjectWasUpToDate     bool `json:"wasCurrent,omitempty"`
	// AutoRollback is the group's setting when the rollout started. Caller is on whose behalf that rollback runs.
	AutoRollback bool        `json:"autoRollback,omitempty"`
	Caller       call.Caller `json:"caller,omitzero"`
	// RollbackPrepared is true once the previous desired state is stored.
	RollbackPrepared bool `json:"rollbackPrepared,omitempty"`
}

// memberDetail holds a rollout's data about the objects in one member.
type memberDetail struct {
	// PlanDigest identifies the member's plan.
	PlanDigest string `json:"digest,omitempty"`
	// AppliedByEarlierAttempt is true if this rollout is a retry, and an earlier attempt has already applied the plan
	// to the member.
	AppliedByEarlierAttempt bool `json:"inherited,omitempty"`
	// LeftUnchanged is true if the plan was applied, but every object already had the change.
	LeftUnchanged bool `json:"unchanged,omitempty"`
	// AgentProcessIDs lists the agent processes that served the member when its wave started. StartedAt is when that
	// wave started.
	AgentProcessIDs []string  `json:"processes,omitempty"`
	StartedAt       time.Time `json:"startedAt,omitzero"`
	// Objects maps the key of each step's object (plan.Ref.Key) to its fingerprints.
	Objects map[string]trackedObject `json:"objects,omitempty"`
	// WasHealthy is true once the member has passed a health check. Restarts count from then on.
	WasHealthy bool `json:"wasHealthy,omitempty"`
	// firstCheckAt is when this bridge began to check the member's health. It is not stored, because bridges do not
	// share a clock.
	firstCheckAt time.Time `json:"-"`
}

// trackedObject records the fingerprints of one object that a rollout changes in one member. Each fingerprint is nil
// until it has been read.
type trackedObject struct {
	// Ref identifies the object. It includes the namespace that the cluster assigned if the manifest had none.
	Ref plan.Ref `json:"ref"`
	// FingerprintBefore is the fingerprint before the change. ExpectedFingerprint is the fingerprint that the dry run
	// predicted. FingerprintAfter is the fingerprint immediately after the change.
	FingerprintBefore   *plan.Fingerprint `json:"before,omitempty"`
	ExpectedFingerprint *plan.Fingerprint `json:"expected,omitempty"`
	FingerprintAfter    *plan.Fingerprint `json:"after,omitempty"`
	// RanToCompletion is true once a Job or a Pod has completed. Deleting the object after that is not a failure.
	RanToCompletion bool         `json:"finished,omitempty"`
	Soak            soakedObject `json:"soak,omitzero"`
	// unobservedVersion is the resourceVersion after the change, if the object's controller had not yet seen that
	// change. The first health check clears it.
	unobservedVersion string `json:"-"`
}

func (m *memberDetail) clone() *memberDetail {
	c := &memberDetail{}
	if m != nil {
		*c = *m
	}
	if c.Objects = maps.Clone(c.Objects); c.Objects == nil {
		c.Objects = map[string]trackedObject{}
	}
	return c
}

// findObject returns the tracked object with the given key. It matches both the step's key, which may lack a namespace,
// and the key with the namespace that the cluster assigned.
func (m *memberDetail) findObject(key string) (trackedObject, bool) {
	if m == nil {
		return trackedObject{}, false
	}
	for stepKey, t := range m.Objects {
		if stepKey == key || t.Ref.Key() == key {
			return t, true
		}
	}
	return trackedObject{}, false
}

// journalRecord is a decoded row of the journal, which describes one rollout.
type journalRecord struct {
	row     store.Rollout
	summary rolloutSummary
	state   rollout.State
	detail  rolloutDetail
	// rollback is the rollout's rollback. It is nil if there is none, or if the caller has not looked it up.
	rollback *rollback.Report
}

func rolloutEncryptionContext(id string) string { return store.RolloutSecretPrefix + id }

func (j *Journal) encryptJSON(id string, value any) ([]byte, error) {
	content, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	return j.encrypter.Encrypt(rolloutEncryptionContext(id), content)
}

// encryptDetail is like encryptJSON, but compresses the detail, because a rollout writes it with each save and its
// members have mostly the same fingerprints. Other columns are not compressed, because release 0.2.0 reads them.
func (j *Journal) encryptDetail(id string, detail rolloutDetail) ([]byte, error) {
	content, err := j.Previous.codec.Encode(detail)
	if err != nil { // The detail exceeds the limits of the codec.
		return j.encryptJSON(id, detail)
	}
	return j.encrypter.Encrypt(rolloutEncryptionContext(id), content)
}

// decryptJSON is the inverse of encryptJSON and encryptDetail.
func (j *Journal) decryptJSON(id string, ciphertext []byte, value any) error {
	content, err := j.encrypter.Decrypt(rolloutEncryptionContext(id), ciphertext)
	if err != nil {
		return err
	}
	if rollback.IsCompressed(content) {
		return j.Previous.codec.Decode(content, value)
	}
	return json.Unmarshal(content, value)
}

// findRecord returns the rollout with the given ID, or nil if there is none.
func (j *Journal) findRecord(ctx context.Context, id string) (*journalRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	rows, err := j.FindRollout(ctx, id)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return j.decodeRecord(ctx, rows[0])
}

// decodeRecord decodes a row of the journal.
func (j *Journal) decodeRecord(ctx context.Context, row store.Rollout) (*journalRecord, error) {
	r := &journalRecord{row: row}
	err := json.Unmarshal([]byte(row.Plan), &r.summary)
	switch {
	case err != nil:
	case r.summary.State == nil:
		err = j.convertLegacyRecord(ctx, r)
	case len(row.EncryptedDetail) > 0:
		err = j.decryptJSON(row.ID, row.EncryptedDetail, &r.detail)
		fallthrough
	default:
		r.state = *r.summary.State
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read rollout %s of group %s: %w", row.ID, row.Group, err)
	}
	return r, nil
}

// saveRecord stores a modified state of a rollout that no execution runs.
func (j *Journal) saveRecord(ctx context.Context, r *journalRecord) error {
	r.summary.State = &r.state
	r.summary.Error, r.summary.Warnings = resultMessages(r.row.Group, r.state, false)
	content, err := json.Marshal(r.summary)
	if err != nil {
		return err
	}
	r.row.State, r.row.Plan, r.row.EncryptedOutput = string(r.state.Outcome), string(content), nil
	lease := Lease{Row: r.row, journal: j}
	err = lease.Save(ctx)
	r.row = lease.Row
	return err
}

// encryptCommand encrypts the value that identifies the command of a rollout.
func (j *Journal) encryptCommand(id string, commandID []byte) ([]byte, error) {
	return j.encrypter.Encrypt(rolloutEncryptionContext(id), commandID)
}

// hasCommand reports whether a rollout was started by the given command.
func (j *Journal) hasCommand(row store.Rollout, commandID []byte) bool {
	stored, err := j.encrypter.Decrypt(rolloutEncryptionContext(row.ID), row.EncryptedCommand)
	return err == nil && bytes.Equal(stored, commandID)
}

// isUnfinished reports whether the rollout can still be resumed.
func (r *journalRecord) isUnfinished() bool {
	return r.row.State == string(rollout.Running) || r.row.State == stateInterrupted
}

// convertLegacyRecord fills in the state of a rollout that release 0.2.0 stored as a list of waves and one result row
// for each member.
func (j *Journal) convertLegacyRecord(ctx context.Context, r *journalRecord) error {
	parts, err := j.LegacyMemberResults(ctx, r.row.ID)
	if err != nil {
		return err
	}
	problems := map[string]string{}
	for _, part := range parts {
		problems[part.Account] = part.ErrorMessage
	}
	r.state = rollout.State{StartedWaveCount: r.row.StartedWaveCount, Outcome: rollout.Outcome(r.row.State)}
	if r.isUnfinished() {
		r.state.Outcome = rollout.Running
	}
	r.detail.Members = map[string]*memberDetail{}
	for i, wave := range r.summary.Waves {
		for _, name := range wave {
			m := rollout.Member{Name: name, Wave: i + 1, Phase: rollout.Applied, Changed: true}
			switch problem, ended := problems[name]; {
			case m.Wave > r.row.StartedWaveCount:
				m.Phase, m.Changed = rollout.Pending, false
			case !ended:
				m.Phase = rollout.Applying
			case problem != "":
				m.Phase, m.Reason = rollout.Failed, problem
			case m.Wave == r.row.StartedWaveCount && r.isUnfinished():
				m.Phase = rollout.Progressing
			}
			r.state.Members = append(r.state.Members, m)
			if m.Changed {
				r.detail.Members[name] = &memberDetail{
					AgentProcessIDs: r.summary.AgentProcessIDs[name], StartedAt: time.Now().Add(-r.row.Age),
				}
			}
		}
	}
	return nil
}

// newRolloutSummary returns the summary to store in the journal for a rollout's state.
func newRolloutSummary(group string, state rollout.State, excluded []string) rolloutSummary {
	s := rolloutSummary{State: &state, ExcludedMembers: excluded}
	for wave := range state.WaveCount() {
		s.Waves = append(s.Waves, state.MemberNamesInWave(wave+1))
	}
	s.Error, s.Warnings = resultMessages(group, state, false)
	return s
}
