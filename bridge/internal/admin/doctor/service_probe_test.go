package doctor

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
)

func TestServiceProbes_PassOnlyIfEachClouddriverWorks(t *testing.T) {
	for _, test := range []struct {
		check  string
		result cacheprobe.ServiceResult
		level  Level
		text   string
	}{
		{"clouddriver-tasks", cacheprobe.ServiceResult{State: cacheprobe.ServiceUnused}, OK, "read and write"},
		{"clouddriver-tasks", cacheprobe.ServiceResult{}, Skipped, "no current result"},
		{"clouddriver-tasks", cacheprobe.ServiceResult{State: cacheprobe.ServiceFailing, Error: "READONLY"}, Fault,
			"Clouddriver (b) cannot store tasks, so deployments fail: READONLY"},
		{"clouddriver-requests", cacheprobe.ServiceResult{State: cacheprobe.ServiceWorking}, OK, "serves requests"},
		{"clouddriver-requests", cacheprobe.ServiceResult{State: cacheprobe.ServiceRejecting}, Skipped, "TLS"},
		{"clouddriver-requests", cacheprobe.ServiceResult{State: cacheprobe.ServiceFailing}, Fault, "do not return"},
	} {
		target := targetWithReads(cacheprobe.Result{State: cacheprobe.Readable})
		results := map[string]cacheprobe.ServiceResult{"a": {State: cacheprobe.ServiceWorking}, "b": test.result}
		target.Plugin.TaskRepositories = results
		target.Plugin.WebServers = results
		findings := map[string]Finding{}
		for _, f := range run(t.Context(), newCheckInput(t.Context(), target), serviceProbeChecks()) {
			findings[f.Check] = f
		}

		f := findings[test.check]
		if f.Level != test.level || !strings.Contains(f.Text, test.text) {
			t.Errorf("%+v: got %#v", test, f)
		}
		if f.IsProblem() != (test.level == Fault) {
			t.Errorf("%+v: got the wrong kind of finding: %#v", test, f)
		}
	}
}

func TestClouddriverTasks_IsNoSecondProblemForAnUnreadableDatabase(t *testing.T) {
	target := targetWithReads(cacheprobe.Result{State: cacheprobe.Unreadable})
	target.Plugin.TaskRepositories = map[string]cacheprobe.ServiceResult{"b": {State: cacheprobe.ServiceFailing}}
	if got := Problems(target); len(got) != 1 || got[0].Check != "database-shared" {
		t.Errorf("got the problems %v, want only database-shared", got)
	}
}
