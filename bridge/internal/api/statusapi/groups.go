package statusapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/api/groupapi"
	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

var errDatabaseUnavailable = errors.New("the database is unavailable")

// checkGroups returns the groups and rollouts that need attention, or nil if no groups are defined.
func (s *StatusHandler) checkGroups(ctx context.Context) *doctor.GroupsStatus {
	groups := &doctor.GroupsStatus{UnreadableManifests: map[string][]string{}}
	if !admin.VisibilityFromContext(ctx).IsLimited() {
		groups.UnreadableDefinitions, groups.SelfCheck = s.GroupRegistry.Unreadable(), s.Plugin.SelfCheck()
	}
	if len(s.GroupRegistry.Specs())+len(groups.UnreadableDefinitions) == 0 {
		return nil
	}
	if reason := groupapi.BreakerReason(ctx, s.Groups.Guard.Breaker); reason != "" {
		groups.RolloutFindings = append(groups.RolloutFindings, doctor.Finding{
			Text: reason, Code: reasoncode.CircuitBreakerOpen,
			Fix: `rollouts are rejected meanwhile; run "fairlead operations --outcome failed -o wide" for the cause`})
	}
	for _, state := range groupapi.VisibleStates(ctx, s.Groups) {
		if p := state.HiddenProblem; p.Reason != "" {
			groups.HiddenFindings = append(groups.HiddenFindings,
				doctor.Finding{Code: p.ReasonCode, Text: fmt.Sprintf("group %q: %s", state.Name, p.Reason)})
		}
		for _, o := range s.Manifests.Unreadable() {
			if o.Group == state.Name {
				groups.UnreadableManifests[o.Group] = append(groups.UnreadableManifests[o.Group], o.Object)
			}
		}
		if s.Groups.Guard.DescribeFreeze(state.Name) != "" {
			groups.FrozenGroups = append(groups.FrozenGroups, state.Name)
		}
		if state.WaveProblem.Reason != "" {
			groups.RolloutFindings = append(groups.RolloutFindings, doctor.Finding{
				Code: state.WaveProblem.ReasonCode,
				Text: fmt.Sprintf("group %q: %s", state.Name, state.WaveProblem.Reason),
				Fix:  waveProblemFix(state.Name, state.WaveProblem.ReasonCode),
			})
		}
	}
	if !s.Monitor.IsReady() || !s.Monitor.IsDatabaseUp() {
		groups.RolloutsErr = errDatabaseUnavailable
		return groups
	}
	warnings, err := groupapi.RolloutWarnings(ctx, s.Groups, s.Store)
	behind, behindErr := groupapi.BehindWarnings(ctx, s.Groups)
	groups.RolloutFindings = slices.Concat(groups.RolloutFindings, warnings, behind)
	if err = cmp.Or(err, behindErr); err != nil {
		groups.RolloutFindings = append(groups.RolloutFindings, doctor.Finding{Code: reasoncode.RequestFailed,
			Text: "cannot check rollouts: " + err.Error(), Fix: "if this persists, check the database's load and locks"})
	}
	return groups
}

// waveProblemFix returns the fix for a group whose rollouts are rejected.
func waveProblemFix(group string, code reasoncode.Code) string {
	if code == reasoncode.NoCommonRole {
		return fmt.Sprintf(`to allow rollouts, add a common role to the permissions of the accounts that `+
			`"fairlead group show %s" lists`, shell.Quote(group))
	}
	return fmt.Sprintf(`to allow rollouts, correct the selector with "fairlead group edit %s", or in accounts.groups `+
		`if the bridge configuration defines the group`, shell.Quote(group))
}
