package rollback

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

// This file names the next step after an incomplete rollback.

// Command returns the CLI command that rolls back a rollout.
func Command(group, rolloutID string) string {
	return "fairlead group rollback " + shell.Quote(group) + " " + rolloutID + " --yes"
}

// NextStep returns what a user can do about an incomplete rollback. command is the command that repeats the rollback.
func (r *Report) NextStep(command string) string {
	if r.PredatesRestore() {
		return RestoreAdvice
	}
	isWaiting := func(m MemberResult) bool { return m.IsWaiting }
	if names := r.NameMembers(isWaiting); names != "" {
		step := names + " will be restored automatically unless the newer rollout replaces the change"
		if slices.ContainsFunc(r.Members, MemberResult.IsUnavailable) {
			step = fmt.Sprintf("%s will be restored automatically when available, for up to %.0f hours; "+
				"to stop waiting, abort the rollback", names, WaitTimeout.Hours())
		}
		others := Report{Members: slices.DeleteFunc(slices.Clone(r.Members), isWaiting)}
		if others.CountMembers(MemberNotRestored) > 0 {
			step += "; for the other clusters: " + others.NextStep(command)
		}
		return step
	}
	deploy := r.MissingStateAdvice()
	switch {
	case deploy == "":
		return r.retryAdvice(command)
	case !r.HasRestorableMembers():
		return deploy
	}
	return deploy + "; for the other clusters: " + r.retryAdvice(command+" --allow-partial")
}

func (r *Report) retryAdvice(command string) string {
	retry := `to retry, run "` + command + `"`
	if slices.ContainsFunc(r.Members, MemberResult.wasRejected) {
		retry = "a cluster rejects the previous state; deploy the version that you want, or remove the cause; " + retry
	}
	if r.hasNewerChange() {
		retry = `a rollback never overwrites a newer change; either deploy the version that you want, ` +
			`or undo that change and run "` + command + `"`
	}
	var steps []string
	if names := r.NameMembers(MemberResult.needsDeploy); names != "" {
		steps = append(steps, "a retry cannot restore "+names+"; deploy the version that you want")
	}
	if names := r.NameMembers(MemberResult.KeepsRelease); names != "" {
		steps = append(steps, "the release is still deployed in "+names+"; either deploy the version that you want, "+
			`or delete the kept resources that you do not need and run "`+command+`"`)
	}
	if len(steps) == 0 {
		return retry
	}
	if slices.ContainsFunc(r.Members, func(m MemberResult) bool {
		return !m.IsRestored() && !m.LacksPreviousState && !m.needsDeploy() && !m.KeepsRelease()
	}) {
		steps = append(steps, "for the other clusters: "+retry)
	}
	return strings.Join(steps, "; ")
}

func (m MemberResult) needsDeploy() bool {
	return slices.ContainsFunc(m.Objects, func(o ObjectResult) bool { return o.NeedsDeploy })
}

// wasRejected reports whether the API server or a webhook has found an object invalid, which a retry does not change.
func (m MemberResult) wasRejected() bool {
	return slices.ContainsFunc(m.Objects, func(o ObjectResult) bool {
		return o.State == Failed && (o.ReasonCode == "Invalid" || o.ReasonCode == "BadRequest")
	})
}

// hasNewerChange reports whether the first problem of any member is a skip. Later skips may follow from a failure.
func (r *Report) hasNewerChange() bool {
	return slices.ContainsFunc(r.Members, func(m MemberResult) bool {
		i := slices.IndexFunc(m.Objects, ObjectResult.IsProblem)
		isSkipped := i >= 0 && m.Objects[i].State == Skipped
		isSuperseded := m.IsObsolete && m.ReasonCode == reasoncode.Superseded
		return isSkipped || isSuperseded
	})
}

// RestoreAdvice is the next step if PredatesRestore is true.
const RestoreAdvice = "the database was restored, so the result of the rollback is outdated; " +
	"deploy the version that you want"

// PredatesRestore reports whether a database restore has stopped the rollback. A retry would skip the members that are
// recorded as restored, although they may have the release again.
func (r *Report) PredatesRestore() bool {
	return slices.ContainsFunc(r.Members, func(m MemberResult) bool {
		return m.ReasonCode == reasoncode.DatabaseRestored
	})
}

// MissingStateAdvice returns the next step for the members that lack their previous state, or "" if there are none.
func (r *Report) MissingStateAdvice() string {
	if names := r.NameMembers(func(m MemberResult) bool { return m.LacksPreviousState }); names != "" {
		return "deploy the previous version to " + names
	}
	return ""
}

// HasRestorableMembers reports whether any member has a stored previous state and is not restored yet.
func (r *Report) HasRestorableMembers() bool {
	return slices.ContainsFunc(r.Members, func(m MemberResult) bool { return !m.IsRestored() && !m.LacksPreviousState })
}

// NameMembers names the first members that match, and counts the other matches.
func (r *Report) NameMembers(matches func(MemberResult) bool) string {
	const maxNames = 3
	var names []string
	for _, m := range r.Members {
		if matches(m) {
			names = append(names, m.Name)
		}
	}
	return english.List(names, maxNames)
}
