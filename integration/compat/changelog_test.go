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
	{"older than 0.7.0", "../../bridge/internal/install/upgrade/defaults_test.go",
		"TestChecks_RejectPeersBeforeThePreviousRelease"},
	{"An earlier name of", "../../bridge/internal/core/config/defaults_test.go", "TestLoad_RejectsRemovedNames"},
	{"requireMoveApproval", "../../bridge/internal/core/config/defaults_test.go", "TestLoad_RejectsRemovedNames"},
	{"Clusters that you rebuild", "../accounts/binding_test.go", "TestClusterMove_RequiresApproval"},
	{"agents of several owners", "../../bridge/internal/cli/group_owners_test.go", "TestUnnamedOwners_AreRejected"},
	{"health.failAfter: 0s", "../../bridge/internal/core/config/defaults_test.go", "TestLoad_HasSafeDefaults"},
	{"summarizeAgents: false", "../../bridge/internal/core/config/defaults_test.go", "TestLoad_HasSafeDefaults"},
	{"cacheFields: full", "../cachefields/fleet_test.go", "TestCacheFields_SwitchesManyAccounts"},
	{"rbac.namespaces: []", "../install/chartrender_test.go", "TestChart_EmptyNamespacesNeverGrantTheCluster"},
	{"a manager role created", "../../bridge/internal/core/store/convert_test.go",
		"TestConversion_GivesTokensTheLimitsOfTheirCreators"},
	{"detailedState", "../../bridge/internal/cli/move_states_test.go", "TestMoveStates_AreNoProblem"},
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

// readRequiredSteps returns the first line of each required upgrade step of the next release.
func readRequiredSteps(t *testing.T) (steps []string) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	must.NoError(t, err)
	var heading string
	for line := range strings.Lines(string(changelog)) {
		if strings.HasPrefix(line, "#") {
			heading = strings.TrimSpace(line)
		}
		if heading == "### Act if you use…" && strings.HasPrefix(line, "* ") {
			steps = append(steps, line)
		}
	}
	return steps
}
