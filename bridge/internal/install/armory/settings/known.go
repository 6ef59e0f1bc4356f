package settings

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// knownSetting holds the status and advice for a documented Armory setting. If includesNested is true, the setting is a
// section, and the status and advice also apply to every setting in that section.
type knownSetting struct {
	status         Status
	advice         string
	includesNested bool
	// isSatisfied reports whether Fairlead already behaves as a value of an Unsupported setting requires.
	isSatisfied func(value *yaml.Node) bool
}

func movedSetting(text string) knownSetting    { return knownSetting{status: Moved, advice: text} }
func obsoleteSetting(text string) knownSetting { return knownSetting{status: Obsolete, advice: text} }
func obsoleteSection(text string) knownSetting {
	return knownSetting{status: Obsolete, advice: text, includesNested: true}
}
func unsupportedUnless(isSatisfied func(*yaml.Node) bool, text string) knownSetting {
	return knownSetting{status: Unsupported, advice: text, isSatisfied: isSatisfied}
}

func isNotFalse(value *yaml.Node) bool { return !strings.EqualFold(value.Value, "false") }

// allowsTLS12 reports whether a list of protocols, or a string of them, includes the oldest one that bridges accept.
func allowsTLS12(value *yaml.Node) bool {
	hasTLS12 := func(n *yaml.Node) bool { return strings.Contains(n.Value, "TLSv1.2") }
	return isDisabledValue(value) || hasTLS12(value) || slices.ContainsFunc(value.Content, hasTLS12)
}

const (
	adviceDiscovery      = "bridges discover each other through the database"
	adviceHeartbeat      = "a single heartbeat (agents.heartbeat) detects disconnected agents"
	adviceEventCleanup   = "agents remove old events automatically"
	adviceAccountCleanup = "accounts.removeAfter, or accounts.policies[].removeAfter (by default, a disconnected account is kept)"
	adviceQueueLimits    = "queues are limited by size (cache.queueBytes), not by thread count (cache.workers)"
	adviceTLS            = "bridges accept TLS 1.3, and TLS 1.2 with Go's default ciphers; enforce other limits in a proxy (agents.proxied), or remove the setting"
	advicePolicyScope    = "(applies to the accounts that match the policy)"
)

// knownSettings returns every documented Armory setting, by path.
func knownSettings() map[string]knownSetting {
	return map[string]knownSetting{
		"enabled": obsoleteSetting(
			"spinnaker.extensibility.plugins.Fairlead.Bridge.enabled enables the plugin"),
		"cluster":            obsoleteSetting(adviceDiscovery),
		"cluster-kubernetes": obsoleteSection(adviceDiscovery),
		"loadBalancer": obsoleteSetting(
			"any bridge can route an operation to any agent, and agents are balanced across bridges automatically"),
		"disableV2Provider": unsupportedUnless(isDisabledValue,
			"Fairlead deploys through the built-in Kubernetes provider; remove the provider's accounts instead of disabling it"),
		"localShortCircuit":                    obsoleteSetting("a bridge always routes directly to the agents that are connected to it"),
		"credentials.poller.reloadFrequencyMs": obsoleteSetting("Clouddriver is notified of account changes immediately"),

		"cache.accountCleanupFrequencySeconds": movedSetting(adviceAccountCleanup),
		"cache.agentCleanupFrequencySeconds":   obsoleteSetting(adviceHeartbeat),
		"cache.cleanDataWithUnusedAccounts":    movedSetting(adviceAccountCleanup),
		"cache.eventsCleanupFrequencySeconds":  obsoleteSetting(adviceEventCleanup),
		"cache.namespaceExpiryMinutes":         obsoleteSetting("namespaces are watched"),
		"cache.onDemandQuickWaitMs":            obsoleteSetting("changes are cached continuously, without on-demand requests"),
		"cache.operationWaitMs": movedSetting(
			"operations.agentWaitTimeout (how long an operation waits for a disconnected agent)"),
		"cache.cacheDefaults":              obsoleteSetting("internal to the Armory plugin"),
		"cache.cacheKinds":                 movedSetting("cache.policies[].kinds " + advicePolicyScope),
		"cache.cacheOmitKinds":             movedSetting("cache.policies[].omitKinds " + advicePolicyScope),
		"cache.cacheAll":                   movedSetting("cache.policies[].all " + advicePolicyScope),
		"cache.cacheStreamingPoolCoreSize": obsoleteSetting(adviceQueueLimits),
		"cache.cacheStreamingPoolMaxSize":  obsoleteSetting(adviceQueueLimits),

		"grpc.server.address": movedSetting(adviceAgentAddress),
		"grpc.server.port":    movedSetting(adviceAgentAddress),
		"grpc.server.healthServiceEnabled": unsupportedUnless(isNotFalse,
			"bridges always serve gRPC health checks on agents.address; remove the setting to accept that"),
		"grpc.server.maxInboundMessageSize": obsoleteSetting(
			"cached resources are limited by cache.maximumBodyBytes, and manifests to about 16 MiB per operation; results have no size limit"),
		"grpc.server.security.enabled": obsoleteSetting("TLS is enabled by default; set agents.plaintext to disable it"),
		"grpc.server.security.certificateChain": movedSetting(
			"agents.tls.certFile (if unset, the bridges generate a certificate)"),
		"grpc.server.security.privateKey":          movedSetting("agents.tls.keyFile"),
		"grpc.server.security.privateKeyPassword":  movedSetting("agents.tls.keyPasswordFile"),
		"grpc.server.security.trustCertCollection": movedSetting("agents.tls.clientCaFile"),
		"grpc.server.security.clientAuth": obsoleteSetting(
			"agents always authenticate, with agents.certificates, agents.serviceAccounts, or a token"),
		"grpc.server.security.ciphers":                   unsupportedUnless(isDisabledValue, adviceTLS),
		"grpc.server.security.protocols":                 unsupportedUnless(allowsTLS12, adviceTLS),
		"grpc.server.security.keepAliveHeartbeatSeconds": obsoleteSetting(adviceHeartbeat),
		"grpc.server.security.KeepAliveTimeOutSeconds":   obsoleteSetting(adviceHeartbeat),
		"grpc.auth.x509.enabled":                         movedSetting("agents.certificates"),
		"grpc.auth.x509.filters": movedSetting(
			"agents.certificates (each rule also lists the accounts that a certificate may serve)"),

		"heartbeat": obsoleteSection(adviceHeartbeat),
		"locks": obsoleteSection(
			"Fairlead does not use these locks"),
		"operations.retry": obsoleteSection(
			"operations.agentWaitTimeout sets how long an operation waits for a disconnected agent"),
		"operations.database":                obsoleteSection("operations are not routed through the database"),
		"jobs.operation-history.purge.weeks": movedSetting("operations.retention"),
		"jobs.operation-history.purge.cron":  obsoleteSetting("expired history is deleted continuously"),
		"v2-cache-eviction": obsoleteSection(
			"rows left by Clouddriver's polling are deleted when an agent takes over the account"),
		"v2-cache-eviction.disable": unsupportedUnless(isDisabledValue,
			"rows left by Clouddriver's polling are always deleted when an agent takes over the account; remove the setting to accept that"),
		"ops.processTime.metric.result.maxLength": obsoleteSetting("metrics do not include result text"),

		"runtime.defaults.onlySpinnakerManaged": movedSetting("cache.policies[].onlySpinnakerManaged with accounts: [\"*\"]"),
		"runtime.defaults.customResources":      movedSetting("cache.policies[].customResources with accounts: [\"*\"]"),
		"runtime.accounts": {
			status:         Moved,
			includesNested: true,
			advice:         "cache.policies[].onlySpinnakerManaged and customResources, in a policy for that account (the first matching policy applies)",
		},

		dynamicAccountsPath: movedSetting("accounts.dynamic.disabled, with the opposite value"),
		"dynamicAccounts.scan": movedSetting(
			"accounts.dynamic.scan (to enable the scan, specify patterns)"),
		"dynamicAccounts.interceptor.enabled": movedSetting(
			"accounts.dynamic.scan.withoutInterception, with the opposite value"),
		"dynamicAccounts.namePatterns": movedSetting(
			"accounts.dynamic.scan.stored, with * wildcards instead of regular expressions (accounts.dynamic.scan.except excludes names)"),
		"dynamicAccounts.credentialScanNamePatterns": movedSetting(
			"accounts.dynamic.scan.configured, with * wildcards instead of regular expressions"),
		"dynamicAccounts.maxRetries": obsoleteSetting(
			"a failed account is retried until you remove it"),
		"dynamicAccounts.retryFrequencySeconds": obsoleteSetting(
			"a failed account is retried with exponential backoff, from 5 seconds to 5 minutes"),
		"dynamicAccounts.scanBatchSize":        movedSetting("accounts.dynamic.scan.batch"),
		"dynamicAccounts.scanFrequencySeconds": movedSetting("accounts.dynamic.scan.interval"),
	}
}

// adviceAgentAddress is the advice for Armory's gRPC address and port. It suggests a different port, because the bridge
// and the Armory plugin run in the same pod and cannot listen on the same port.
const adviceAgentAddress = "agents.address (use a different port while the Armory plugin is listening on this one)"

const dynamicAccountsPath = "dynamicAccounts.enabled"
