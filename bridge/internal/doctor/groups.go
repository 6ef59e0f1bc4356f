package doctor

import "context"

// Groups is what a running bridge knows about its groups.
type Groups struct {
	// Hidden explains each group that Clouddriver does not have.
	Hidden []string
	// Rollouts has the text and the fix for each rollout that needs attention.
	Rollouts []Finding
	// RolloutsErr is why Rollouts may be incomplete.
	RolloutsErr error
}

// groupChecks report only warnings. A fault would fail the scripts that check an installation, although a failed
// deploy or a group without members yet does not mean that the installation is broken.
func groupChecks() []check {
	needsGroups := func(v *visit) string {
		if v.Groups == nil {
			return "no groups are defined, or the bridge is not running"
		}
		return ""
	}
	return []check{
		{"groups-available", "every group is available to Clouddriver", needsGroups, hiddenGroups},
		{"groups-rollouts", "no rollout is stopped, interrupted or paused", needsGroups, haltedRollouts},
	}
}

func hiddenGroups(_ context.Context, v *visit) (found []Finding) {
	for _, problem := range v.Groups.Hidden {
		found = append(found, warning(problem, `Spinnaker cannot use the group until its definition or its accounts `+
			`are fixed; run "fairlead group list" to see its members`)...)
	}
	return found
}

func haltedRollouts(_ context.Context, v *visit) (found []Finding) {
	for _, f := range v.Groups.Rollouts {
		found = append(found, warning(f.Text, f.Fix)...)
	}
	if err := v.Groups.RolloutsErr; err != nil {
		found = append(found, Finding{Level: Skipped, Text: "cannot check rollouts: " + err.Error()})
	}
	return found
}
