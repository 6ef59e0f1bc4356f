package doctor

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// serviceProbeChecks returns the checks of the parts of Clouddriver that every deployment needs.
func serviceProbeChecks() []check {
	return []check{
		{"clouddriver-tasks", "each Clouddriver that runs operations can read and write its task repository",
			pluginSkipReason, checkTaskRepositories},
		{"clouddriver-requests", "each Clouddriver's web server serves requests", pluginSkipReason, checkWebServers},
	}
}

func checkTaskRepositories(_ context.Context, env *checkInput) []Finding {
	results := env.Plugin.TaskRepositories
	names := namesInState(results, cacheprobe.ServiceFailing)
	if len(names) == 0 {
		return skipUnlessVerified(results)
	}

	f := describeFailedService(names, results, "cannot store tasks, so deployments fail")
	f.Fix = "check that the database or Redis server of Clouddriver's task repository is reachable and writable, " +
		"and check the privileges and locks on its tables and the connection pool named tasks"
	// If these Clouddrivers cannot read their cache either, that is the problem.
	f.IsNote = !slices.ContainsFunc(names, func(name string) bool {
		return env.Plugin.CacheReads[name].State != cacheprobe.Unreadable
	})
	return []Finding{f}
}

func checkWebServers(_ context.Context, env *checkInput) []Finding {
	results := env.Plugin.WebServers
	if names := namesInState(results, cacheprobe.ServiceFailing); len(names) > 0 {
		f := describeFailedService(names, results,
			"does not serve requests, so the deployments and views that use it fail")
		f.Fix = "check Clouddriver's log and a dump of its threads, and then restart Clouddriver"
		return []Finding{f}
	}

	if names := namesInState(results, cacheprobe.ServiceRejecting); len(names) > 0 {
		return []Finding{{Level: Skipped, Text: nameClouddrivers(names...) + " responds, but its TLS settings, " +
			"its ok-http-client settings or its authentication reject the plugin's request"}}
	}
	return skipUnlessVerified(results)
}

// describeFailedService returns a finding without a fix. It has the error of the first Clouddriver.
func describeFailedService(names []string, results map[string]cacheprobe.ServiceResult, failure string) Finding {
	text := nameClouddrivers(names...) + " " + failure + ": "
	if cause := results[names[0]].Error; cause != "" {
		return Finding{Code: reasoncode.Failed, Text: text + cause}
	}
	return Finding{Code: reasoncode.Timeout, Text: text + "the plugin's attempts do not return"}
}

// skipUnlessVerified returns no finding only if the service works in each Clouddriver that needs it.
func skipUnlessVerified(results map[string]cacheprobe.ServiceResult) []Finding {
	if len(results) == 0 || len(namesInState(results, cacheprobe.ServiceUnknown)) > 0 {
		return []Finding{{Level: Skipped, Text: noProbeResult}}
	}
	if len(namesInState(results, cacheprobe.ServiceWorking)) == 0 {
		return []Finding{{Level: Skipped, Text: "no Clouddriver of this bridge is known to run operations"}}
	}
	return nil
}

func namesInState(results map[string]cacheprobe.ServiceResult, state cacheprobe.ServiceState) (names []string) {
	for name, result := range results {
		if result.State == state {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
