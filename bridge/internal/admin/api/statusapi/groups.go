package statusapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/groupapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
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
			Fix:     "find the cause of the failures, because rollouts are rejected meanwhile",
			Command: "fairlead operations --outcome failed -o wide"})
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
		if f, found := s.ownerFinding(ctx, state.Name); found {
			groups.OwnerFindings = append(groups.OwnerFindings, f)
		}
		if state.WaveProblem.Reason != "" && state.WaveProblem.ReasonCode != reasoncode.UnnamedOwners {
			groups.RolloutFindings = append(groups.RolloutFindings, waveFinding(state.Name, state.WaveProblem))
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

// ownerFinding returns the finding for a group that does not name its owners.
func (s *StatusHandler) ownerFinding(ctx context.Context, group string) (_ doctor.Finding, found bool) {
	spec := s.Groups.Directory.FindSpec(group)
	if spec == nil {
		return doctor.Finding{}, false
	}
	exposure, found := s.Groups.Directory.FindExposure(spec)
	if !found {
		return doctor.Finding{}, false
	}

	f := doctor.Finding{Level: doctor.Warning, Code: reasoncode.UnnamedOwners,
		Fix:  "to allow rollouts, " + registry.ExposureFix,
		Text: exposure.Describe(admin.VisibilityFromContext(ctx)), Command: exposure.Command()}
	if _, isDynamic := s.GroupRegistry.FindDynamic(group); !isDynamic {
		f.Fix += ", in accounts.groups of the bridge configuration"
		f.Command = ""
	}
	return f, true
}

// waveFinding returns the finding for a group whose rollouts are rejected.
func waveFinding(group string, p rollout.Problem) doctor.Finding {
	f := doctor.Finding{Code: p.ReasonCode, Text: fmt.Sprintf("group %q: %s", group, p.Reason),
		Fix:     "to allow rollouts, correct the selector (in accounts.groups if the bridge configuration defines the group)",
		Command: "fairlead group edit " + shell.Quote(group)}
	if p.ReasonCode == reasoncode.NoCommonRole {
		f.Fix = "to allow rollouts, add a common role to the permissions of the group's accounts"
		f.Command = "fairlead group show " + shell.Quote(group)
	}
	return f
}
