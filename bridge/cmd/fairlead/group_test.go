package main

import (
	"strings"
	"testing"
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestGroupsAreListedWithTheirWaves(t *testing.T) {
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

func TestASyncSaysWhatAccountsLackedAndWhatTheyStillLack(t *testing.T) {
	lacking := func(object string, missing bool, problem string) *adminv1.SyncGroupResponse_Lacking {
		return &adminv1.SyncGroupResponse_Lacking{Object: object, Missing: missing, Problem: problem}
	}
	response := &adminv1.SyncGroupResponse{Objects: 3, Outdated: []string{"deployment/n/old"},
		Accounts: []*adminv1.SyncGroupResponse_Account{{Name: "eu-1"},
			{Name: "eu-2", Lacked: []*adminv1.SyncGroupResponse_Lacking{lacking("configmap/n/a", true, ""),
				lacking("deployment/n/b", false, "")}},
			{Name: "eu-3", Lacked: []*adminv1.SyncGroupResponse_Lacking{lacking("configmap/n/a", false, "its agent is away")}}}}
	for _, c := range []struct {
		dry  bool
		want []string
	}{
		{want: []string{"eu-2\tconfigmap/n/a\tmissing\tcreated", "eu-2\tdeployment/n/b\tdifferent\tupdated",
			"eu-3\tconfigmap/n/a\tunknown\tits agent is away",
			"1 of 3 clusters already in sync (2 resources).", "deploy them again: deployment/n/old"}},
		{dry: true, want: []string{"missing\twould be created"}},
	} {
		var out strings.Builder
		request := &adminv1.SyncGroupRequest{Group: "eu", DryRun: c.dry}
		printSync(&out, response, request)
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

func TestGroupSet_AcceptsNewAndReleasedNames(t *testing.T) {
	f := newGroupFixture(t)
	f.connect("shop-1")
	for name, flags := range map[string]string{
		"new": "--readiness-timeout 1d --max-failures 2 --skip-disconnected --wait-for-disconnected 5m",
		"old": "--settle 1d --maximum-failures 2 --skip-absent --await-absent 5m",
	} {
		expectOutput(t, "group set "+name+" --accounts shop-* "+flags, 0, "Saved group "+name)
		f.await("group list -o name", name+"\n")
		out, _ := typed(t, "group show "+name+" -o json")
		for _, want := range []string{`settle\":\"24h`, `maximumFailures\":2`, `skipAbsent\":true`, `awaitAbsent\":\"5m`} {
			if !strings.Contains(out, want) {
				t.Errorf("%s: the definition lacks %s:\n%s", flags, want, out)
			}
		}
		expectOutput(t, "group delete "+name, 0, "Deleted group "+name)
	}
	expectOutput(t, "group set g --accounts a --readiness-timeout 1day", exitUsage, `invalid duration "1day"`)
	expectOutput(t, "group reset", 0, "Reset the circuit breaker")
	expectOutput(t, "group release", 0, "Reset the circuit breaker")
}

func TestGroupName_IsRecognizedWhereAnAccountIsExpected(t *testing.T) {
	newGroupFixture(t).connect("shop-1")
	expectOutput(t, "account show shops", exitNotFound, `"shops" is a group, not an account`)
	expectOutput(t, "kubectl empty -- get pods", exitFailed, `group "empty" is unavailable`)
	if out := expectOutput(t, "freeze shops --for 1h --reason test", 0); strings.Contains(out, "warning") {
		t.Error("freezing a group prints a warning")
	}

	var stdout, stderr strings.Builder
	c := newCommand(&options{patience: time.Hour, terminal: func(w any) bool { return w == any(&stderr) }})
	c.SetOut(&stdout)
	c.SetErr(&stderr)
	c.SetArgs(strings.Fields("kubectl shops -- get pod missing"))
	_ = c.ExecuteContext(t.Context()) // The pod does not exist.
	if text := stderr.String(); !strings.Contains(text, `"shops" is a group`) || strings.Contains(text, "-o json") {
		t.Errorf("got %q, want a note about the group and no complaint about -o json", text)
	}
}

func TestGroupSet_ErrorsUseTheTermsOfTheCommand(t *testing.T) {
	begin(t, "test")
	const set = "group set g --accounts a "
	expectOutput(t, set+"--readiness-timeout foo", exitUsage, `--readiness-timeout: invalid duration "foo"`)
	expectOutput(t, set+"--wait-for-disconnected=-5m", exitUsage, "--wait-for-disconnected must not be negative")
	expectOutput(t, set+"--max-failures=-1", exitUsage, `"--max-failures" flag: must be a non-negative integer`)
	expectOutput(t, set+"--waves many", exitUsage, `nothing was changed: waves: invalid value "many"`)
}
