package rollback

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file defines the result of a rollback. A result is stored unencrypted, so it must not quote a Secret.

// ObjectState is the result of a rollback for one object.
type ObjectState string

// The states of an object.
const (
	// Unchanged means that the rollout did not change the object. Results omit such objects.
	Unchanged ObjectState = ""
	Restored  ObjectState = "restored"
	Removed   ObjectState = "removed"
	// Kept means that a rollback leaves the object, because deleting it is not shown to be safe.
	Kept ObjectState = "kept"
	// Skipped means that the object has a newer change, or that an object that was not rolled back may need it.
	Skipped ObjectState = "skipped"
	Failed  ObjectState = "failed"
)

// MemberState is the result of a rollback for one member.
type MemberState string

// The states of a member.
const (
	MemberPending  MemberState = "pending"
	MemberRestored MemberState = "restored"
	// MemberUnhealthy means that the member was restored, but a workload did not become healthy in time.
	MemberUnhealthy   MemberState = "unhealthy"
	MemberNotRestored MemberState = "not restored"
)

// State is the state of a whole rollback.
type State string

// The states of a rollback.
const (
	Pending    State = "pending"
	Running    State = "running"
	Complete   State = "complete"
	Incomplete State = "incomplete"
)

// ObjectResult is what a rollback did with one object.
type ObjectResult struct {
	Ref        kube.Ref        `json:"ref"`
	State      ObjectState     `json:"state"`
	Reason     string          `json:"reason,omitempty"`
	ReasonCode reasoncode.Code `json:"reasonCode,omitempty"`
	// IsDependent is true if a controller created the object for an object of the rollout.
	IsDependent bool `json:"dependent,omitempty"`
	// IsUnverified is true if the object is kept because a check could not run. A retry may remove the object.
	IsUnverified bool `json:"unverified,omitempty"`
	// NeedsDeploy is true if the object still has the rollout's change, and no retry can undo that safely.
	NeedsDeploy bool `json:"needsDeploy,omitempty"`
	// KeepsRelease is true if the object is kept, and may still run or replace what the rollback should undo.
	KeepsRelease bool `json:"keepsRelease,omitempty"`
	// IsFromEarlierRun is set by Report.MarkEarlierResults.
	IsFromEarlierRun bool `json:"-"`
}

// IsProblem reports whether the object makes a rollback incomplete.
func (o ObjectResult) IsProblem() bool {
	return o.State == Skipped || o.State == Failed || o.IsUnverified || o.NeedsDeploy || o.KeepsRelease
}

// MemberResult is what a rollback did in one member.
type MemberResult struct {
	Name  string      `json:"name"`
	State MemberState `json:"state"`
	// Reason is why the member is unhealthy, or why the rollback could not continue in the member.
	Reason     string          `json:"reason,omitempty"`
	ReasonCode reasoncode.Code `json:"reasonCode,omitempty"`
	Objects    []ObjectResult  `json:"objects,omitempty"`
	// OmittedKeptCount is the number of kept objects that Report.OmitObjects has removed from Objects.
	OmittedKeptCount int `json:"omittedKept,omitempty"`
	// NeedsOtherRollback is true if the rollout's change is undone, but the member counts as not restored because it
	// has the change of an earlier failed rollout, or a copy from a later sync.
	NeedsOtherRollback bool `json:"earlierFailure,omitempty"`
	// OtherRolloutID is the ID of that rollout or sync.
	OtherRolloutID string `json:"otherRollout,omitempty"`
	// LacksPreviousState is true if the member cannot be restored because its previous state is not available.
	LacksPreviousState bool `json:"noPreviousState,omitempty"`
	// IsWaiting is true if the rollback resumes in the member automatically. ResumeCount counts those attempts.
	IsWaiting   bool `json:"waiting,omitempty"`
	ResumeCount int  `json:"resumes,omitempty"`
	// AwaitsRollout is true if the member is waiting for the result of a newer rollout.
	AwaitsRollout bool `json:"awaitsRollout,omitempty"`
	// IsObsolete is true if a newer change has replaced the rollout's change.
	IsObsolete bool `json:"obsolete,omitempty"`
	// IsUntouched is true if every attempt has ended before its first write.
	IsUntouched bool `json:"untouched,omitempty"`
	// LateChangeKey is the plan key of an object whose unconfirmed write the rollback awaits, until LateChangeLimit.
	LateChangeKey   string        `json:"lateChange,omitempty"`
	LateChangeLimit time.Duration `json:"lateChangeLimit,omitempty"`
	// IsFromEarlierRun is set by Report.MarkEarlierResults.
	IsFromEarlierRun bool `json:"-"`
}

// IsRestored reports whether this rollback has nothing left to do in the member. The member may still be unhealthy, or
// need the rollback of another rollout.
func (m MemberResult) IsRestored() bool {
	return m.State == MemberRestored || m.State == MemberUnhealthy || m.NeedsOtherRollback
}

// KeepsRelease reports whether that field of any object is true.
func (m MemberResult) KeepsRelease() bool {
	return slices.ContainsFunc(m.Objects, func(o ObjectResult) bool { return o.KeepsRelease })
}

// Report is the progress or the result of the rollback of one rollout.
type Report struct {
	RolloutID   string `json:"rollout"`
	State       State  `json:"state"`
	IsAutomatic bool   `json:"automatic,omitempty"`
	User        string `json:"user,omitempty"`
	// IsUnresolved is true from the end of an incomplete rollback until it is complete, obsolete or aborted. The store
	// selects rows by this field. Releases up to 0.3.0 do not set it, so their rollbacks never resume.
	IsUnresolved bool `json:"unresolved,omitempty"`
	// WaitLimit is the age of the rollback's row at which its members stop waiting.
	WaitLimit time.Duration `json:"waitLimit,omitempty"`
	// IsResumed is true if the last run started because a waiting member became available.
	IsResumed bool `json:"resumed,omitempty"`
	// IsDryRun is true if the report is a prediction. Such a report is never stored.
	IsDryRun bool `json:"-"`
	// Members lists the members that the rollout changed.
	Members []MemberResult `json:"members,omitempty"`
}

// RestoredMembers returns the set of members that have their previous state. The report may be nil.
func (r *Report) RestoredMembers() map[string]bool {
	restored := map[string]bool{}
	for i := 0; r != nil && i < len(r.Members); i++ {
		if m := &r.Members[i]; m.IsRestored() {
			restored[m.Name] = true
		}
	}
	return restored
}

// FindMember returns the result of a member, or the zero value. The report may be nil.
func (r *Report) FindMember(name string) MemberResult {
	for i := 0; r != nil && i < len(r.Members); i++ {
		if r.Members[i].Name == name {
			return r.Members[i]
		}
	}
	return MemberResult{}
}

// HasUndoneRollout reports whether the rollback has ended, and every member has its previous state. The report may be
// nil.
func (r *Report) HasUndoneRollout() bool {
	return r != nil && (r.State == Complete || r.State == Incomplete) &&
		!slices.ContainsFunc(r.Members, func(m MemberResult) bool { return !m.IsRestored() })
}

// MayHaveChangedMembers reports false if the rollback has ended and has certainly left every member as it was. The
// report may be nil.
func (r *Report) MayHaveChangedMembers() bool {
	return r != nil && (r.State != Incomplete || slices.ContainsFunc(r.Members, func(m MemberResult) bool {
		return m.IsRestored() || m.Reason != "" || slices.ContainsFunc(m.Objects, func(o ObjectResult) bool {
			return o.State != Skipped && o.State != Kept
		})
	}))
}

// MarkEarlierResults marks the members and the objects that an earlier run of the rollback had already completed.
// earlier may be nil.
func (r *Report) MarkEarlierResults(earlier *Report) {
	byName := map[string]MemberResult{}
	for i := 0; earlier != nil && i < len(earlier.Members); i++ {
		byName[earlier.Members[i].Name] = earlier.Members[i]
	}
	for i := range r.Members {
		m, before := &r.Members[i], byName[r.Members[i].Name]
		m.IsFromEarlierRun = before.State == MemberRestored && m.State == MemberRestored
		for j, o := range m.Objects {
			m.Objects[j].IsFromEarlierRun = m.IsFromEarlierRun ||
				(o.State == Restored || o.State == Removed) && slices.Contains(before.Objects, o)
		}
	}
}

// CountMembers returns the number of members that are in any of the states.
func (r *Report) CountMembers(states ...MemberState) int {
	return countFunc(r.Members, func(m MemberResult) bool { return slices.Contains(states, m.State) })
}

// Finish sets the final state from the results of the members.
func (r *Report) Finish() {
	if r.State = Complete; r.CountMembers(MemberPending, MemberNotRestored) > 0 {
		r.State = Incomplete
	}
	r.IsUnresolved = slices.ContainsFunc(r.Members, MemberResult.IsUnresolved)
}

// Summary returns one line, such as "rolled back 2 of 2 changed clusters".
func (r *Report) Summary() string {
	counts := fmt.Sprintf("%d of %d changed clusters", r.CountMembers(MemberRestored, MemberUnhealthy), len(r.Members))
	var summary string
	switch {
	case r.State == Pending:
		return "the rollback is about to start"
	case r.State == Running:
		return "rolling back: " + counts + " restored"
	case r.IsDryRun && r.State == Complete:
		summary = "would roll back " + counts
	case r.IsDryRun:
		summary = "would be incomplete: " + counts + " would be restored"
	case r.State == Complete:
		summary = "rolled back " + counts
	default:
		summary = "rollback incomplete: " + counts + " restored"
	}
	if n := r.CountMembers(MemberUnhealthy); n > 0 {
		summary += fmt.Sprintf(", %d not healthy", n)
	}
	if n := r.countKept(); n > 0 {
		summary += ", " + english.Pluralize(n, "resource") + " kept"
	}
	if n := r.CountWaiting(); n > 0 {
		summary += fmt.Sprintf(", %d waiting", n)
	}
	return summary
}

func (r *Report) countKept() (n int) {
	for _, m := range r.Members {
		n += m.countKept()
	}
	return n
}

func (m MemberResult) countKept() int {
	return m.OmittedKeptCount + countFunc(m.Objects, func(o ObjectResult) bool { return o.State == Kept })
}

func countFunc[T any](items []T, matches func(T) bool) (n int) {
	for _, item := range items {
		if matches(item) {
			n++
		}
	}
	return n
}

// OmitObjects shortens the report by the objects that match, without changing its summary. It replaces the members'
// lists of objects instead of modifying them.
func (r *Report) OmitObjects(matches func(ObjectResult) bool) {
	for i := range r.Members {
		m := &r.Members[i]
		kept := m.countKept()
		m.Objects = slices.DeleteFunc(slices.Clone(m.Objects), matches)
		m.OmittedKeptCount += kept - m.countKept()
		if m.State == MemberNotRestored && m.Reason == "" && !slices.ContainsFunc(m.Objects, ObjectResult.IsProblem) {
			m.ReasonCode, m.Reason = reasoncode.NotRestorable, "not every resource was restored"
		}
	}
}

// Message returns the summary, followed by one line for each different result. Members with the same result share a
// line, and the problems and the kept objects come first.
func (r *Report) Message() string {
	var problems, kept, others []rollout.Member
	add := func(list *[]rollout.Member, member, text string) {
		*list = append(*list, rollout.Member{Name: member, Problem: rollout.Problem{Reason: text, Summary: text}})
	}
	for _, m := range r.Members {
		switch {
		case m.State == MemberUnhealthy:
			add(&problems, m.Name, "restored, but "+m.Reason)
		case m.Reason != "":
			add(&problems, m.Name, "not restored ("+m.Reason+")")
		case len(m.Objects) == 0 && m.IsRestored():
			add(&others, m.Name, "nothing to restore")
		}
		for _, state := range []ObjectState{Restored, Removed} {
			if names := m.plainObjects(state); names != "" {
				add(&others, m.Name, string(state)+" "+names)
			}
		}
		for _, o := range m.Objects {
			switch {
			case o.State == Kept && o.IsProblem():
				add(&problems, m.Name, fmt.Sprintf("kept %s (%s)", o.Ref, o.Reason))
			case o.State == Kept:
				add(&kept, m.Name, fmt.Sprintf("kept %s (%s)", o.Ref, o.Reason))
			case o.IsProblem():
				add(&problems, m.Name, fmt.Sprintf("did not roll back %s (%s)", o.Ref, o.Reason))
			case o.Reason != "" && !o.IsDependent:
				add(&others, m.Name, fmt.Sprintf("%s %s (%s)", o.State, o.Ref, o.Reason))
			}
		}
	}
	return r.Summary() + rollout.FormatList(slices.Concat(rollout.SummarizeReasons(problems),
		rollout.SummarizeReasons(kept), rollout.SummarizeReasons(others)))
}

// plainObjects names the objects that are in a state and have no reason. It counts pods and dependents instead of
// naming them, because their names differ between members.
func (m MemberResult) plainObjects(state ObjectState) string {
	const maxNames = 5
	var names []string
	count, noun := 0, "pod"
	for _, o := range m.Objects {
		switch {
		case o.State == state && o.IsDependent:
			count, noun = count+1, "dependent"
		case o.State != state || o.Reason != "":
		case o.Ref.HasKind("pod") && state == Restored:
			count++
		default:
			names = append(names, o.Ref.String())
		}
	}
	if len(names) > maxNames {
		names = append(names[:maxNames], fmt.Sprintf("%d more", len(names)-maxNames))
	}
	if count > 0 {
		names = append(names, english.Pluralize(count, noun))
	}
	return strings.Join(names, ", ")
}
