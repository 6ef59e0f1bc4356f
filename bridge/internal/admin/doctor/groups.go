package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/internal/reasoncode"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// GroupsStatus is the status of a running bridge's groups and their rollouts.
type GroupsStatus struct {
	// HiddenFindings has one finding for each group that is unavailable to Clouddriver.
	HiddenFindings []Finding
	// OwnerFindings has one finding for each group that agents of an unnamed owner can join by label or zone.
	OwnerFindings []Finding
	// FrozenGroups are the names of the groups that have a freeze.
	FrozenGroups []string
	// RolloutFindings has one finding for each rollout that needs attention, and for each fault that blocks rollouts.
	RolloutFindings []Finding
	// RolloutsErr is the error from reading the rollouts. If it is set, RolloutFindings may be incomplete.
	RolloutsErr error
	// UnreadableDefinitions names the stored groups that the bridge cannot parse, and UnreadableManifests has the keys
	// of the resources that it cannot decrypt, by group. ManifestsErr is why a scan of the manifests failed.
	UnreadableDefinitions []string
	UnreadableManifests   map[string][]string
	ManifestsErr          error
	// SelfCheck is the last report of a plugin, or nil.
	SelfCheck *clouddriverv1.SelfCheck
}

// groupChecks returns the checks for groups and rollouts. These checks report only warnings, because a failed
// deployment or an empty group does not mean that the installation is broken. An error would fail the scripts that
// check an installation.
func groupChecks() []check {
	groupsSkipReason := func(env *checkInput) string {
		if env.Groups == nil {
			return "no groups are defined, or the bridge is not running"
		}
		return ""
	}
	return []check{
		{"groups-available", "every group is available to Clouddriver", groupsSkipReason, checkUnavailableGroups},
		{"groups-owners", "every group that selects by label or zone names its owners", groupsSkipReason, checkOwners},
		{"groups-rollouts", "no rollout is stopped, interrupted or paused, and no cluster is behind", groupsSkipReason, checkRollouts},
		{"groups-readable", "the bridge can read every stored group and its manifests", groupsSkipReason, checkReadable},
		{"groups-orca", "the plugin can ask Orca whether a pipeline was canceled", groupsSkipReason, checkOrca},
	}
}

func checkUnavailableGroups(_ context.Context, env *checkInput) (findings []Finding) {
	for _, f := range env.Groups.HiddenFindings {
		f.Level = Warning
		f.Fix = "correct the group's definition or its accounts, so that Spinnaker can use the group"
		f.Command = "fairlead group list"
		findings = append(findings, f)
	}
	return findings
}

func checkOwners(_ context.Context, env *checkInput) []Finding { return env.Groups.OwnerFindings }

func checkRollouts(_ context.Context, env *checkInput) (findings []Finding) {
	for _, f := range env.Groups.RolloutFindings {
		f.Level = Warning
		findings = append(findings, f)
	}
	if names := env.Groups.FrozenGroups; len(names) > 0 {
		findings = append(findings, noteFinding(reasoncode.Frozen,
			"a freeze rejects rollouts of "+summarizeNames(names),
			freezeAdvice)...)
	}
	if err := env.Groups.RolloutsErr; err != nil {
		findings = append(findings, Finding{Level: Skipped, Text: "cannot check rollouts: " + err.Error()})
	}
	return findings
}

func checkReadable(_ context.Context, env *checkInput) (findings []Finding) {
	if names := env.Groups.UnreadableDefinitions; len(names) > 0 {
		findings = warningFinding(reasoncode.InvalidConfiguration,
			"Spinnaker cannot use these groups, because this bridge cannot parse their definitions: "+summarizeNames(names),
			`upgrade the bridge, or replace the definition with "fairlead group set -f FILE"`)
	}
	for _, name := range slices.Sorted(maps.Keys(env.Groups.UnreadableManifests)) {
		findings = append(findings, warningFinding(reasoncode.PreviousStateMissing,
			fmt.Sprintf("group %q: these resources cannot be synced, because their manifests cannot be decrypted: %s",
				name, summarizeNames(env.Groups.UnreadableManifests[name])),
			"deploy the resources to the group again, or restore the encryption key "+
				"(see docs/reference/recovery.md#lost-encryption-key)")...)
	}
	if err := env.Groups.ManifestsErr; err != nil {
		findings = append(findings, Finding{Level: Skipped, Text: "cannot check the manifests: " + err.Error()})
	}
	return findings
}

// checkOrca shows the plugin's result, because only Clouddriver has Orca's address and the certificates for it.
func checkOrca(_ context.Context, env *checkInput) []Finding {
	if env.Groups.SelfCheck == nil || env.Groups.SelfCheck.OrcaError == nil {
		return []Finding{{Level: Skipped,
			Text: "no plugin has contacted Orca, so Clouddriver may be starting, or its plugin may be outdated"}}
	}
	if text := env.Groups.SelfCheck.GetOrcaError(); text != "" {
		return warningFinding(reasoncode.Unreachable,
			"the plugin cannot query Orca, so a canceled rollout ends only after 15 minutes: "+text,
			"check that Clouddriver can connect to Orca at its services.orca.baseUrl, and that the pipeline's user "+
				"has READ permission on the application")
	}
	return nil
}
