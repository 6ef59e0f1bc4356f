package convergence

import (
	"fmt"
	"slices"
	"strings"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// findVariant returns the result of a diff for one resource in one account, or nil.
func findVariant(diff *adminv1.Diff, k kind, account string) *adminv1.Diff_Variant {
	for _, resource := range diff.GetResources() {
		name, _, _ := strings.Cut(resource.GetKind(), ".")
		for _, v := range resource.GetVariants() {
			if strings.EqualFold(name, string(k)) && slices.Contains(v.GetAccounts(), account) {
				return v
			}
		}
	}
	return nil
}

// checkDiff checks the preview of a release that was just deployed.
func checkDiff(s *sequence, c change) {
	request := &adminv1.DiffManifestsRequest{Account: s.name}
	for _, apply := range c.commands {
		request.Manifests = fmt.Appendf(request.Manifests, "---\n%s\n", apply.GetStdin())
	}
	diff := callAdmin(s.scope, s.env.admin.DiffManifests, request).GetDiff()
	for _, n := range s.members {
		for _, k := range s.random.kinds {
			// The cluster can lack a lost port, or replicas that an autoscaler has changed during the rollout.
			if c.stated[k] == nil || len(s.live[n][k].lacking(c.stated[k])) > 0 {
				continue
			}
			if v := findVariant(diff, k, s.lane.accounts[n]); v.GetAction() != "unchanged" {
				s.report(diffIsEmptyAfterDeploy, "%s in %s: %v", k, s.lane.accounts[n], v)
			}
		}
	}
}

// checkDrift checks that drift reports exactly the resources that lack a part of the desired state.
func checkDrift(s *sequence) {
	if !s.hasDesiredState() {
		return
	}
	diff := callAdmin(s.scope, s.env.admin.GetGroupDrift, &adminv1.GetGroupDriftRequest{Group: s.name}).GetDiff()
	for _, k := range s.random.kinds {
		desired := s.history.desired(k)
		for _, n := range s.members {
			account, lacking := s.lane.accounts[n], s.live[n].driftFrom(k, desired.stated)
			v := findVariant(diff, k, account)
			isChecked, isReported := v != nil && v.GetAction() != "unknown", v.GetAction() != "unchanged"
			switch {
			case desired.isUnknown, desired.stated == nil && !isChecked:
			case !isChecked:
				s.report(driftIsChecked, "%s in %s: %v", k, account, v)
			case len(lacking) > 0 && !isReported:
				s.report(driftIsReported, "%s in %s: %s", k, account, s.live[n][k].describe(desired.stated, lacking))
			case len(lacking) == 0 && isReported && !s.live[n][k].hasDroppedOption(desired.stated):
				s.report(driftIsReal, "%s in %s: %v", k, account, v)
			}
		}
	}
}
