package journal

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file defines how a rollout is stored in the journal.

// Summary is the JSON in the journal's "plan" column. It is not encrypted.
type Summary struct {
	Waves    [][]string `json:"waves"`
	Warnings []string   `json:"warnings,omitempty"`
	Error    string     `json:"said,omitempty"`

	State *rollout.State `json:"rollout,omitempty"`
	// OutcomeCode is State.OutcomeCode. It is empty in a row that an older bridge wrote.
	OutcomeCode reasoncode.Code `json:"outcomeCode,omitempty"`
	// ExcludedMembers are the members that were skipped because of an earlier stage of the pipeline.
	ExcludedMembers []string `json:"excluded,omitempty"`
	// Application and AutoRollback repeat fields of Detail, so that a list of rollouts needs no decryption.
	// AutoRollback is nil in a row that an older bridge wrote.
	Application  string `json:"application,omitempty"`
	AutoRollback *bool  `json:"autoRollback,omitempty"`
	// AwaitedObjects are the objects that Orca's own wait found unhealthy after the rollout had succeeded, or the
	// Job of a failed Run Job stage.
	AwaitedObjects []kube.Ref `json:"awaited,omitempty"`
	// Diff is the result of the preflight. It has only the values that viewers may see (diff.Public).
	Diff *diff.Report `json:"diff,omitempty"`
	// Rollback is set only in the row of a rollback.
	Rollback *rollback.Report `json:"rollback,omitempty"`
}

// Detail is the JSON in the journal's "detail" column. It is encrypted, because it contains hashes of Secrets,
// which could be used to guess their values.
type Detail struct {
	// WriteSet is the union of the write sets of all members' plans (see plan.Plan.WriteSet). DeletedObjects
	// has the key of each object that the rollout deletes, and whether a member had the object. WriteSet keeps the JSON
	// key that releases have stored.
	WriteSet       map[string]string                `json:"claims,omitempty"`
	DeletedObjects map[string]bool                  `json:"deleted,omitempty"`
	Members        map[string]*history.MemberDetail `json:"members,omitempty"`
	// NewRevisions is the set of keys of the workloads that get a new pod template in any member.
	NewRevisions map[string]bool `json:"newRevisions,omitempty"`
	// KeepsPodTemplates is true if the plans have only patches outside pod templates. A rejected patch has no
	// fingerprints that show this. Release 0.6.0 did not store it.
	KeepsPodTemplates bool `json:"keepsPodTemplates,omitempty"`
	// Values holds the values that the rollout started with. It is nil if the rollout does not substitute.
	Values *substitution.Snapshot `json:"values,omitempty"`
	// Selection is nil unless the rollout has a dynamic target.
	Selection *history.Selection `json:"selection,omitempty"`
	// UndoRevisions has the revision to which an undo returns each member. Release 0.5.0 did not store it.
	UndoRevisions map[string]int64 `json:"undoRevisions,omitempty"`
	// UndoReleasesBack is the number of releases that an undo goes back. It is 0 for an undo to a revision number.
	// Release 0.6.0 did not store it.
	UndoReleasesBack int `json:"undoReleasesBack,omitempty"`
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

// IsAwaitedByStage reports whether the rollout had succeeded, but its stage then found an object that is not healthy.
func (r *Record) IsAwaitedByStage() bool { return len(r.Summary.AwaitedObjects) > 0 }

// Describe names a rollout in a message.
func Describe(row store.Rollout) string {
	return fmt.Sprintf("rollout %s (%s %s)", row.ID, row.Verb, row.Target)
}

// ApplicationOf returns the application of one of the rollout's objects. If that is unknown, it returns the application
// of the rollout's pipeline, which Clouddriver assigns by default.
func (r *Record) ApplicationOf(t history.TrackedObject) string {
	return cmp.Or(t.Application, r.Detail.Caller.Application)
}

// BelongsTo reports whether an application has the rollout's pipeline or all of its objects. Only then may a response
// for that application include the rollout's reasons, which can describe any of the objects.
//
// Clouddriver passes a response to every user who can read the application of the object in that response. A manifest
// can name any application.
func (r *Record) BelongsTo(application string) bool {
	if application == "" {
		return false
	}
	if strings.EqualFold(application, r.Detail.Caller.Application) {
		return true
	}
	hasObjects := false
	for _, m := range r.Detail.Members {
		if m == nil {
			continue
		}
		for _, t := range m.Objects {
			if !strings.EqualFold(application, r.ApplicationOf(t)) {
				return false
			}
			hasObjects = true
		}
	}
	return hasObjects
}

// StopRequest returns a stored stop request, or the zero Problem if there is none.
func StopRequest(code reasoncode.Code, reason string) rollout.Problem {
	if reason == "" {
		return rollout.Problem{}
	}
	return rollout.Problem{ReasonCode: reasoncode.OfMessage(code, reason), Reason: reason}
}
