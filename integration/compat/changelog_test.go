package compat

import (
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// stepTest names the function that tests a required upgrade step. phrase is a part of the step's first line.
type stepTest struct{ phrase, file, function string }

var stepTests = []stepTest{
	{"install Redis", "../../testenv/preflight_test.go", "TestPreflight_ListsEverythingThatIsMissing"},
	{"another field manager applied", "../../agent/internal/execute/property_test.go", "TestHistories_MatchKubectl"},
	{"custom resources or autoscalers", "../../bridge/internal/core/readiness/policy_test.go",
		"TestForRollouts_WaitsWithoutOptIn"},
	{"hotfixes that only add a field", "../groups/sync_on_connect_test.go",
		"TestSyncOnConnect_CopiesOnlyVerifiedReleaseOfOtherMembers"},
	{"may not list pods", "../../bridge/internal/group/soak_test.go",
		"TestRollout_FailsMemberWhosePodsCannotBeListed"},
	{"kubectl --timeout` on a group", "../../bridge/internal/group/timeout_test.go",
		"TestTimeout_NeverShortensDefaultSoak"},
	{"`operations.agentWaitTimeout`, or", "../../bridge/internal/core/operations/agent_wait_test.go",
		"TestRouter_WaitsOnlyForAReconnectAndExpectsARecentAgent"},
	{"waits for the health `healthy`", "../../bridge/internal/admin/accounthealth/sync_test.go",
		"TestEvaluate_IsHealthyOnlyWithCompleteCache"},
	{"separate copies of one", "../../agent/internal/identity/replicas_test.go", "TestSyncReplicas_FindsCopies"},
	{"Go packages in your own program", "compat_test.go", "TestUpgrade_WithoutClouddriver"}, // It builds that commit.
	{"Spinnaker 2026.4", "../operations/default_namespace_test.go", "TestDefaultNamespace_AppliesInEveryRelease"},
	{"a Role had limited", "../install/joinvalues_test.go", "joinWithQuota"},
	{"--approve freeze", "../../bridge/internal/cli/rollback_test.go", "TestRollback_NamesFreeze"},
	{"only waiting", "../../bridge/internal/core/readiness/workload_test.go",
		"TestAssess_AppliesOnlyTheAnnotationToAWaitingWorkload"},
	{"`omitKinds` to limit", "../install/joinvalues_test.go", "joinAfterDenial"},
	{"matches the text of `adopt`", "../../bridge/internal/cli/adopt_apply_test.go", "TestAdopt_ResumesAfterInterrupt"},
	{"or `uninstall`", "../../bridge/internal/cli/uninstall_test.go",
		"TestUninstall_ReleasesAccountsAndRestoresDatabase"},
	{"move the undo", "../../bridge/internal/group/undo_idle_test.go",
		"TestUndo_SucceedsWithoutChangeOnlyAfterOwnFailure"},
	{"remove the sidecar's probes", "../install/nodesidecar_test.go", "TestQuickstart_FailedSidecarKeepsPodReady"},
	{"kubectl rollout status", "../install/nodesidecar_test.go", "TestQuickstart_FailedSidecarKeepsPodReady"},
	{"builds Fairlead", "../../testenv/preflight_test.go", "TestPreflight_ListsEverythingThatIsMissing"},
	{"dynamicAccountsOnly", "steps_060_test.go", "removeIgnoredSettings"},
	{"manager roles created", "steps_060_test.go", "replaceManagersToken"},
	{"AGENT_CONTEXT", "steps_060_test.go", "selectAgentContext"},
	{"add `-o json`", "steps_060_test.go", "printSecretAsJSON"},
	{"room for one more", "../../bridge/internal/install/quota_test.go", "TestApply_NeedsRoomForOneMorePod"},
	{"rbac.namespaces", "../install/chartrender_test.go", "TestChart_EmptyNamespacesNeverSilentlyGrantTheCluster"},
	{"without pruning", "../install/chartupgrade_test.go", "TestChart_LeavesOnlyRenamedClusterRolesOf050"},
	{"--approve unchecked", "../../bridge/builtin_names_test.go", "TestBuiltInNames_ReplacementNeedsApproval"},
	{"cacheFields: full", "../cachefields/fleet_test.go", "TestCacheFields_SwitchesManyAccounts"},
	{".ci/run", "../../testenv/internal/testrun/tiers_test.go", "TestTier_GateHasRequiredStepsAndTestAllIncludesThem"},
	{"VAULT_NAMESPACE", "steps_050_test.go", "removeVaultVariables"},
	{"replace the enrollment tokens", "steps_050_test.go", "replaceTeamToken"},
	{"grant it `SELECT`", "steps_050_test.go", "grantSelect"},
	// These steps only apply the current manifests.
	{"Apply the alert rules", "../monitoring/rules_test.go", "TestAlerts_FireOnlyForTheirFault"},
	{"With Istio", "../../bridge/internal/install/istio_test.go",
		"TestIstio_LeavesAgentPortInMeshForUpgradeAndPlaintext"},
}

func TestChangelog_RequiresOnlyTestedSteps(t *testing.T) {
	steps := readRequiredSteps(t)
	if len(steps) == 0 {
		t.Fatal("found no required upgrade step")
	}
	for _, step := range steps {
		isTested := false
		for _, test := range stepTests {
			if !strings.Contains(step, test.phrase) {
				continue
			}
			isTested = true
			source, err := os.ReadFile(test.file)
			if err != nil || !strings.Contains(string(source), " "+test.function+"(t *testing.T") {
				t.Errorf("%s lacks %s (error: %v)", test.file, test.function, err)
			}
		}
		if !isTested {
			t.Errorf("perform this step on the previous release's installation, and add it to stepTests:\n%s", step)
		}
	}
	// If a heading changed, the steps under it would otherwise silently stop being checked.
	for _, test := range stepTests {
		if !strings.Contains(strings.Join(steps, ""), test.phrase) {
			t.Errorf("no required upgrade step contains %q", test.phrase)
		}
	}
}

// readRequiredSteps returns the first line of each required upgrade step of the releases after 0.4.0.
func readRequiredSteps(t *testing.T) (steps []string) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	must.NoError(t, err)
	recent, _, _ := strings.Cut(string(changelog), "\n## 0.4.0\n")
	var heading string
	for line := range strings.Lines(recent) {
		if strings.HasPrefix(line, "#") {
			heading = strings.TrimSpace(line)
		}
		isRequired := heading == "### Act if you use…" || heading == "### Required upgrade steps"
		if isRequired && strings.HasPrefix(line, "* ") {
			steps = append(steps, line)
		}
	}
	return steps
}
