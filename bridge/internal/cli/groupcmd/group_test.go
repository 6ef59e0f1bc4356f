package groupcmd

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestPrintGroups_ShowsWaves(t *testing.T) {
	wave := func(accounts ...string) *adminv1.Group_Wave { return &adminv1.Group_Wave{Accounts: accounts} }
	var out strings.Builder
	printGroups(&out, []*adminv1.Group{
		{Name: "eu", Waves: []*adminv1.Group_Wave{wave("eu-1"), wave("eu-2", "eu-3")}},
		{Name: "us", Actor: "ada", Problem: "no account matches us-*"},
	})
	for _, want := range []string{"eu\t3\teu-1, then 2\tconfiguration", "us\t0\t-\tada", "no account matches us-*"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, &out)
		}
	}
}

func TestPrintSync_ShowsStatusAndResults(t *testing.T) {
	outOfSync := func(object string, missing bool, problem string) *adminv1.SyncGroupResponse_Lacking {
		return &adminv1.SyncGroupResponse_Lacking{Object: object, Missing: missing, Problem: problem}
	}
	response := &adminv1.SyncGroupResponse{Objects: 5,
		Outdated: []string{"service/n/a", "deployment/n/old", "service/n/b"},
		OutdatedCauses: map[string]string{
			"service/n/a": "its last rollback is incomplete", "service/n/b": "its last rollback is incomplete"},
		Accounts: []*adminv1.SyncGroupResponse_Account{{Name: "eu-1"},
			{Name: "eu-2", Lacked: []*adminv1.SyncGroupResponse_Lacking{outOfSync("configmap/n/a", true, ""),
				{Object: "deployment/n/b", Differs: true}, {Object: "deployment/n/c", Unverified: true}}},
			{Name: "eu-3", Lacked: []*adminv1.SyncGroupResponse_Lacking{outOfSync("configmap/n/a", false, "its agent is away")}}}}
	for _, c := range []struct {
		dry  bool
		want []string
	}{
		{want: []string{"eu-2\tconfigmap/n/a\tmissing\tcreated", "eu-2\tdeployment/n/b\tdifferent\tupdated",
			"eu-3\tconfigmap/n/a\tunknown\tits agent is away",
			"eu-2\tdeployment/n/c\tunverified\tverified",
			"1 of 3 clusters already in sync (2 resources); skipped 3 outdated resources:\n",
			"  deployment/n/old: it changed after its last deploy, or no member runs it; deploy the version that you want",
			"  service/n/a, service/n/b: its last rollback is incomplete\n"}},
		{dry: true, want: []string{"missing\twould be created"}},
	} {
		var out strings.Builder
		request := &adminv1.SyncGroupRequest{Group: "eu", DryRun: c.dry}
		printSyncResult(&out, response, request)
		if err := syncError(response, request); err == nil || !strings.HasPrefix(err.Error(), "1 cluster ") {
			t.Errorf("got %v, want an error about 1 cluster", err)
		}
		for _, want := range c.want {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%q is not in\n%s", want, &out)
			}
		}
	}
}

func TestRunningOrLatestRollouts_IncludesDeployBehindAbortedScale(t *testing.T) {
	for code, want := range map[reasoncode.Code]int{reasoncode.Aborted: 2, reasoncode.PreflightFailed: 1} {
		list := []*adminv1.Rollout{{State: "refused", ReasonCode: string(code)}, {State: "stopped"},
			{State: "complete"}}
		if got := runningOrLatestRollouts(list); len(got) != want {
			t.Errorf("%s: got %d rollouts, want %d", code, len(got), want)
		}
	}
}

func TestPrintDriftAdvice_OmitsOverwriteIfAMemberNeedsAnotherStep(t *testing.T) {
	for code, want := range map[reasoncode.Code]bool{
		reasoncode.Behind: true, reasoncode.VersionConflict: false, reasoncode.Unknown: false,
	} {
		var out strings.Builder
		printDriftAdvice(&out, &adminv1.GetGroupDriftRequest{Group: "eu"}, &adminv1.Diff{HasChanges: true},
			[]*adminv1.BehindMembers{{ReasonCode: string(code)}})
		if strings.Contains(out.String(), "sync eu --overwrite") != want {
			t.Errorf("%s: got %q, want the advice: %t", code, &out, want)
		}
	}
}
