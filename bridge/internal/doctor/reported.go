package doctor

import (
	"context"
	"slices"
)

// These checks show the findings in Target.Reports, which components of a running bridge produce themselves.
const (
	CheckAgents      = "agents-work"
	CheckCertificate = "certificate"
	CheckClouddriver = "clouddriver-works"
	CheckKeyFile     = "key-file"
	CheckMetrics     = "metrics"
	CheckPeers       = "bridges-reach"
	CheckStarted     = "bridge-started"
)

func reportedChecks() []check {
	reported := func(name, successMessage string) check {
		return check{name, successMessage,
			func(env *checkInput) string {
				if env.Reports == nil {
					return requiresBridge
				}
				return ""
			},
			func(_ context.Context, env *checkInput) []Finding { return slices.Clone(env.Reports[name]) }}
	}
	return []check{
		reported(CheckStarted, "the bridge has started"),
		reported(CheckKeyFile, "the key file has the key that the database needs"),
		reported(CheckMetrics, "the metrics address is available"),
		reported(CheckPeers, "the bridge can reach every other bridge"),
		reported(CheckClouddriver, "no plugin reports a missing account or a failing dependency"),
		reported(CheckAgents, "no agent reports a problem with its configuration or identity"),
	}
}
