package desired

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/english"
)

// This file finds out why the desired state of an object is outdated, so that a drift check or a sync can name the next
// step. The step is never to repeat the last deploy, which may be the release that a user is rolling back.

// UnknownOutdatedCause is the cause if the rollout that made an object outdated is not among the recent rollouts.
const UnknownOutdatedCause = "the stored state is outdated because of a patch, an undo, an incomplete rollout or " +
	"rollback, or a deploy without a common manifest; deploy the version that you want"

// OutdatedCause is why the stored state of an object is outdated.
type OutdatedCause struct {
	Text string
	// IsIncomplete is true if the object's last rollout or rollback has not succeeded.
	IsIncomplete bool

	isDeploy bool
}

// ExplainOutdated returns the cause for each key that a recent rollout of the group explains. If the journal cannot be
// read, it logs the error and returns the causes that it has, because the other objects can still be checked or synced.
func (s *State) ExplainOutdated(ctx context.Context, visible registry.Visibility, group string,
	keys []string) map[string]OutdatedCause {
	causes := map[string]OutdatedCause{}
	if len(keys) == 0 {
		return causes
	}

	sources, listErr := s.Journal.ListSources(ctx, group, "")
	visitErr := s.Journal.VisitSources(ctx, sources, func(e *history.Event) bool {
		if !e.ChangesManifests || !registry.CanViewMembers(visible, e.State.Members) {
			return true
		}
		cause := OutdatedCause{Text: outdatedCause(e.Source), IsIncomplete: e.Rollback != nil || !e.Outcome.Succeeded()}
		cause.isDeploy = e.Action == history.Deploy
		for key := range history.ManifestKeys(e.WriteSet) {
			if cause.Text != "" && causes[key].Text == "" && slices.Contains(keys, key) {
				causes[key] = cause
			}
		}
		return len(causes) < len(keys)
	})
	rowsErr := s.explainUnstoredPatches(ctx, group, keys, causes)
	if err := cmp.Or(listErr, visitErr, rowsErr); err != nil {
		s.Log.Warn("cannot find out why resources are outdated", "group", group, "error", err)
	}
	return causes
}

// explainUnstoredPatches names the patched fields of each object whose last successful deploy has kept them.
func (s *State) explainUnstoredPatches(ctx context.Context, group string, keys []string,
	causes map[string]OutdatedCause) error {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := s.FindGroupObjects(ctx, group, keys)
	for _, row := range rows {
		cause, isExplained := causes[row.Object]
		isSuccessfulDeploy := cause.isDeploy && !cause.IsIncomplete
		if isExplained && !isSuccessfulDeploy {
			continue
		}
		if paths := s.releaseOf(row).UnstoredPaths; len(paths) > 0 {
			causes[row.Object] = OutdatedCause{Text: "a patch that cannot be stored has set " +
				english.AndMore(paths[0], len(paths)-1) + "; deploy a manifest that sets the patched fields, " +
				"or remove them with a patch and deploy again"}
		}
	}
	return err
}

const deployAdvice = "deploy the version that you want"

// outdatedCause returns why a rollout leaves its objects outdated, or "" if they must have been outdated before the
// rollout.
func outdatedCause(r *history.Source) string {
	switch {
	case r.Rollback != nil:
		return outdatedCauseAfterRollback(r)
	case r.IsUnfinished():
		return fmt.Sprintf("rollout %s is still running; retry after it finishes", r.ID)
	case !r.Outcome.Succeeded():
		return fmt.Sprintf(`its last rollout did not succeed; %s, or run "%s"`, deployAdvice,
			rollback.Command(r.Group, r.ID))
	case r.Action == history.Scale: // Only the scales of older bridges mark their object.
		return ""
	case r.Action == history.Deploy || r.Action == history.Create:
		return fmt.Sprintf("rollout %s stored no manifest that is common to all members; "+
			"see docs/groups/syncs.md", r.ID)
	}
	return r.Description + " changed it without a manifest; " + deployAdvice
}

func outdatedCauseAfterRollback(r *history.Source) string {
	report := r.Rollback
	switch {
	case report.HasUndoneRollout():
		return ""
	case report.PredatesRestore():
		return rollback.RestoreAdvice
	case report.State != rollback.Incomplete:
		return fmt.Sprintf("rollout %s is being rolled back; retry after the rollback finishes", r.ID)
	}

	cause := "its last rollback is incomplete in " +
		report.NameMembers(func(m rollback.MemberResult) bool { return !m.IsRestored() })
	if advice := report.MissingStateAdvice(); advice != "" {
		// Only a deploy through the group updates the desired state.
		return cause + "; " + advice + " through the group"
	}
	return fmt.Sprintf(`%s; %s, or finish it with "%s"`, cause, deployAdvice, rollback.Command(r.Group, r.ID))
}
