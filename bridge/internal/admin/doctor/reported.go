package doctor

import (
	"context"
	"slices"
)

// These checks have findings in Target.Reports that the monitor of a running bridge produces.
const (
	CheckCertificate = "certificate"
	CheckKeyFile     = "key-file"
	CheckMetrics     = "metrics"
	CheckStarted     = "bridge-started"
)

// reportedChecks returns the checks that components run themselves. They pass unless Target.Reports has a finding.
func reportedChecks() []check {
	reported := func(name, successMessage string) check {
		return check{name, successMessage, bridgeSkipReason,
			func(context.Context, *checkInput) []Finding { return nil }}
	}
	return []check{
		reported(CheckStarted, "the bridge has started"),
		reported(CheckKeyFile, "the key file has the key that the database needs"),
		reported(CheckMetrics, "the metrics address is available"),
		reported("peers", "no other bridge is unreachable, hung or down"),
		reported("bridges-capacity", "the bridges have room for their agents, also if one of several fails"),
		reported("cache-audits", "the bridge can check the cache for lost rows"),
		reported("plugin-settings", "no plugin reports an invalid setting"),
		reported("clouddriver-accounts", "no plugin reports an account that Clouddriver has not loaded"),
		reported("clouddriver-authorization", "no plugin reports that Fiat is unavailable"),
		reported("agents-configuration", "no agent has an invalid configuration, or other settings than its replicas"),
		reported("agents-identity", "no agent reports that its stored identity is lost"),
		reported("agents-certificate", "no agent reports that its certificate is about to expire"),
		reported("accounts-certificate", "no agent reports that a cluster's client certificate is about to expire"),
	}
}

func bridgeSkipReason(env *checkInput) string {
	if env.Reports == nil {
		return requiresBridge
	}
	return ""
}

// addReport appends a component's finding, which replaces the result that its check has passed or was skipped.
func addReport(findings []Finding, report Finding) []Finding {
	isReplaced := func(f Finding) bool { return f.Check == report.Check && isPassedOrSkipped(f) }
	return append(slices.DeleteFunc(findings, isReplaced), report)
}
