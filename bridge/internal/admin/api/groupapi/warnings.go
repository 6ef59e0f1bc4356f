package groupapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/humantime"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

const (
	// rollbackGracePeriod is how long after the end of a rollout its rollback may run without being a problem.
	rollbackGracePeriod = 5 * time.Minute
	// maxHaltedRollouts limits the stopped, interrupted and paused rollouts that are read from the database.
	// maxWarnings limits the rollouts that get their own warning.
	maxHaltedRollouts, maxWarnings = 1000, 10
)

// RolloutWarnings returns the stopped, interrupted and paused rollouts that no later rollout has resolved, newest
// first. The number of queries does not depend on the number of groups. A partial rollout counts as a success.
func RolloutWarnings(ctx context.Context, groups *group.Groups, db *store.Store) ([]doctor.Finding, error) {
	halted, err := findUnresolvedRollouts(ctx, groups, db, db.HaltedRollouts, db.SucceededRollouts)
	if err != nil {
		return nil, err
	}
	var warnings []doctor.Finding
	statuses, err := loadStatuses(ctx, groups, halted[:min(len(halted), maxWarnings)])
	for _, status := range statuses {
		if warning, found := rolloutWarning(status); found {
			warnings = append(warnings, warning)
		}
	}
	if err == nil && len(halted) > maxWarnings {
		warnings = append(warnings, overflowWarning(halted[maxWarnings:]))
	}
	return warnings, err
}

// loadStatuses returns the status of each rollout whose group exists. With an error, it returns the statuses so far.
func loadStatuses(ctx context.Context, groups *group.Groups,
	rows []store.RolloutSummary) (statuses []rolloutstatus.Status, _ error) {
	for _, r := range rows {
		list, err := groups.Statuses.Rollouts(ctx, r.Group, r.ID, 1)
		if err != nil && !errors.Is(err, registry.ErrNoGroup) {
			return statuses, err
		}
		// A rollout and its incomplete rollback are two rows with the same status.
		isSame := func(s rolloutstatus.Status) bool { return s.ID == list[0].ID }
		if len(list) > 0 && !slices.ContainsFunc(statuses, isSame) {
			statuses = append(statuses, list[0])
		}
	}
	return statuses, nil
}

// findUnresolvedRollouts returns the visible rollouts of existing groups that findHalted finds, and that neither a
// rollback nor a rollout from findSucceeded has resolved. The rollbacks that raise an alert come first.
func findUnresolvedRollouts(ctx context.Context, groups *group.Groups, db *store.Store,
	findHalted func(context.Context, time.Duration, int) ([]store.RolloutSummary, error),
	findSucceeded func(context.Context, int64) ([]store.RolloutSummary, error),
) ([]store.RolloutSummary, error) {
	halted, err := findHalted(ctx, journal.TTL, maxHaltedRollouts)
	if err != nil {
		return nil, err
	}
	if halted, err = omitRolledBack(ctx, db, halted); err != nil {
		return nil, err
	}
	if len(halted) > 0 {
		succeeded, err := findSucceeded(ctx, halted[len(halted)-1].StartedAt)
		if err != nil {
			return nil, err
		}
		halted = unresolvedRollouts(halted, succeeded)
	}
	if halted, err = prependAlertingRollbacks(ctx, db, halted); err != nil || len(halted) == 0 {
		return nil, err
	}
	isVisible := visibleGroups(ctx, groups)
	statuses, _ := groups.Monitor.Check(ctx, admin.VisibilityFromContext(ctx)) // After an error, every stage is listed.
	halted = slices.DeleteFunc(halted, func(r store.RolloutSummary) bool {
		return !isVisible[r.Group] || slices.Contains(statuses[r.Group].RepairedStages, r.ID)
	})
	if !admin.VisibilityFromContext(ctx).IsLimited() {
		return halted, nil
	}
	var visible []store.RolloutSummary
	for _, r := range halted {
		switch _, _, err := groups.Statuses.ListRollouts(ctx, admin.VisibilityFromContext(ctx),
			rolloutstatus.Query{AllGroups: true, ID: r.ID}); {
		case err == nil:
			visible = append(visible, r)
		case !errors.Is(err, journal.ErrNoRollout):
			return nil, err
		}
	}
	return visible, nil
}

// omitRolledBack removes the rollouts that a rollback has undone. halted is sorted from newest to oldest.
func omitRolledBack(ctx context.Context, db *store.Store,
	halted []store.RolloutSummary) ([]store.RolloutSummary, error) {
	if len(halted) == 0 {
		return nil, nil
	}
	ids, err := db.HealthyRollbacks(ctx, halted[len(halted)-1].StartedAt)
	if err != nil {
		return nil, fmt.Errorf("cannot read rollbacks: %w", err)
	}
	isUndone := func(r store.RolloutSummary) bool { return slices.Contains(ids, journal.RollbackID(r.ID)) }
	return slices.DeleteFunc(halted, isUndone), nil
}

// prependAlertingRollbacks moves the rollbacks that need attention to the front, and adds those that halted lacks.
func prependAlertingRollbacks(ctx context.Context, db *store.Store,
	halted []store.RolloutSummary) (list []store.RolloutSummary, err error) {
	rows, err := db.UnresolvedRollbacks(ctx)
	isListed := map[string]bool{}
	for _, row := range rows {
		if report := journal.DecodeRollback(row); report != nil && report.NeedsAttention() {
			list = append(list, store.RolloutSummary{ID: row.ID, Group: row.Group})
			isListed[row.ID], isListed[report.RolloutID] = true, true
		}
	}
	return append(list, slices.DeleteFunc(halted, func(r store.RolloutSummary) bool { return isListed[r.ID] })...), err
}

func rolloutWarning(s rolloutstatus.Status) (_ doctor.Finding, found bool) {
	subject := fmt.Sprintf("group %q: rollout %s (%s %s)", s.Group, s.ID, s.Verb, s.Target)
	f := doctor.Finding{Code: s.ReasonCode, Command: "fairlead group show " + rolloutArguments(s),
		Fix: "check what changed, then roll back or deploy again"}
	hasIncompleteRollback := s.Rollback != nil && s.Rollback.State == rollback.Incomplete
	if hasIncompleteRollback {
		f.Code = reasoncode.RollbackIncomplete
		f.Fix = s.Rollback.NextStep(rollback.Command(s.Group, s.ID))
	} else if s.Rollback != nil {
		f.Fix = "check why the rollout stopped, then deploy a fix"
		f.IsNote = isRollingBackOnTime(s)
	}

	switch outcome := rollout.Outcome(s.State); {
	case outcome.Succeeded() && hasIncompleteRollback:
		f.Text = subject + ": " + s.Rollback.Summary()
	case s.ReasonCode == reasoncode.Paused:
		f.Text = subject + " is " + s.Reason
		f.Fix = "abort the rollout if its pipeline has ended"
		f.Command = "fairlead group abort " + rolloutArguments(s)
	case outcome == rollout.Running && s.ReasonCode == reasoncode.Stalled:
		f.Text = subject + " has stalled, and its changes are still deployed: " + s.Reason
	case outcome == rollout.Running || outcome == rollout.Rejected || outcome.Succeeded():
		return doctor.Finding{}, false
	default:
		f.Text = subject + " was " + describeHalt(s)
	}
	return f, true
}

func isRollingBackOnTime(s rolloutstatus.Status) bool {
	if s.Rollback.State == rollback.Complete || s.Rollback.NeedsAttention() {
		return false
	}
	return time.Since(s.UpdatedAt) < rollbackGracePeriod
}

// describeHalt returns when and why a rollout was stopped or interrupted.
func describeHalt(s rolloutstatus.Status) string {
	text := s.State + " " + humantime.FormatAgo(s.UpdatedAt, time.Now())
	if s.StopDetail != "" {
		text += " " + s.StopDetail
	} else if s.Reason != "" {
		text += ": " + s.Reason
	}
	if i := slices.IndexFunc(s.Members, func(m rollout.Member) bool { return m.Phase == rollout.Failed }); i >= 0 {
		text += ", with a failure in " + s.Members[i].Name + ": " + s.Members[i].Reason
	}
	if s.Rollback != nil {
		text += " (" + s.Rollback.Summary() + ")"
	}
	return text
}

// rolloutArguments returns the arguments that select a rollout in a command.
func rolloutArguments(s rolloutstatus.Status) string {
	return shell.Quote(s.Group) + " --rollout " + shell.Quote(s.ID)
}

func overflowWarning(rest []store.RolloutSummary) doctor.Finding {
	var names []string
	for _, r := range rest {
		if !slices.Contains(names, r.Group) {
			names = append(names, r.Group)
		}
	}
	listed := english.List(names, maxWarnings)
	return doctor.Finding{
		Code:    reasoncode.Degraded,
		Text:    fmt.Sprintf("older rollouts are also stopped, interrupted or paused (%d in %s)", len(rest), listed),
		Fix:     "check each of these groups",
		Command: "fairlead group show " + shell.Quote(names[0]),
	}
}

// unresolvedRollouts returns the halted rollouts that no later successful rollout has resolved. If several rollouts
// attempted the same change, it returns only the first one in halted.
func unresolvedRollouts(halted, succeeded []store.RolloutSummary) (list []store.RolloutSummary) {
	type resource struct{ group, key string }
	successes := map[resource][]store.RolloutSummary{}
	for _, r := range succeeded {
		key := resource{r.Group, history.WithoutVersion(targetKey(r))}
		successes[key] = append(successes[key], r)
	}
	// A rollback is resolved with its rollout, even if the next deploy was requested before the rollback started.
	rolloutStarts := map[string]int64{}
	for _, r := range halted {
		rolloutStarts[journal.RollbackID(r.ID)] = r.StartedAt
	}
	attempts := map[resource][]string{}
	for _, r := range halted {
		r.StartedAt = cmp.Or(rolloutStarts[r.ID], r.StartedAt)
		key := resource{r.Group, history.WithoutVersion(targetKey(r))}
		resolved := slices.ContainsFunc(successes[key], func(s store.RolloutSummary) bool { return supersedes(s, r) })
		if !resolved && !slices.Contains(attempts[key], r.Verb) {
			attempts[key] = append(attempts[key], r.Verb)
			list = append(list, r)
		}
	}
	return list
}

// supersedes reports whether a successful rollout makes a halted rollout of the same resource obsolete. For a versioned
// resource, the two rollouts may name different versions.
func supersedes(success, halted store.RolloutSummary) bool {
	action := history.ActionOf(success.Verb)
	switch {
	case success.StartedAt <= halted.StartedAt:
		return false
	case targetKey(success) != targetKey(halted):
		return action == history.Deploy
	}
	return success.Verb == halted.Verb || !action.IsRoutine() && action != history.PauseOrResume
}

// targetKey returns the key of a rollout's main object without the API group, which a stored key can lack.
func targetKey(r store.RolloutSummary) string {
	kind, name, _ := strings.Cut(cmp.Or(r.TargetKey, r.Target), "/")
	kind, _, _ = strings.Cut(kind, ".")
	return kind + "/" + name
}
