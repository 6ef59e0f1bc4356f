package settings

// knownSetting describes a documented Armory setting. If includesNested is true, it also applies to all settings below
// it.
type knownSetting struct {
	status         Status
	advice         string
	includesNested bool
}

func moved(text string) knownSetting    { return knownSetting{status: Moved, advice: text} }
func obsolete(text string) knownSetting { return knownSetting{status: Obsolete, advice: text} }
func obsoleteSection(text string) knownSetting {
	return knownSetting{status: Obsolete, advice: text, includesNested: true}
}
func unsupported(text string) knownSetting { return knownSetting{status: Unsupported, advice: text} }

const (
	adviceDiscovery      = "bridges discover each other through the database"
	adviceHeartbeat      = "a single heartbeat (agents.heartbeat) detects disconnected agents"
	adviceEventCleanup   = "agents remove old events automatically"
	adviceAccountCleanup = "a disconnected account is kept until you run `fairlead account remove` or accounts.removeAfter expires"
	adviceQueueLimits    = "queues are limited by size (cache.queueBytes), not by thread count (cache.workers)"
	advicePolicyScope    = "(applies to the accounts that match the policy)"
)

// knownSettings returns every documented Armory setting, by path.
func knownSettings() map[string]knownSetting {
	return map[string]knownSetting{
		"enabled": obsolete(
			"spinnaker.extensibility.plugins.Fairlead.Bridge.enabled enables the plugin"),
		"cluster":            obsolete(adviceDiscovery),
		"cluster-kubernetes": obsoleteSection(adviceDiscovery),
		"loadBalancer": obsolete(
			"any bridge can route an operation to any agent, and agents are balanced across bridges automatically"),
		"disableV2Provider": unsupported(
			"Fairlead deploys through the built-in Kubernetes provider; remove the provider's accounts instead of disabling it"),
		"localShortCircuit":                    obsolete("a bridge always routes directly to the agents that are connected to it"),
		"credentials.poller.reloadFrequencyMs": obsolete("Clouddriver is notified of account changes immediately"),

		"cache.accountCleanupFrequencySeconds": obsolete(adviceAccountCleanup),
		"cache.agentCleanupFrequencySeconds":   obsolete(adviceHeartbeat),
		"cache.cleanDataWithUnusedAccounts":    obsolete(adviceAccountCleanup),
		"cache.eventsCleanupFrequencySeconds":  obsolete(adviceEventCleanup),
		"cache.namespaceExpiryMinutes":         obsolete("namespaces are watched"),
		"cache.onDemandQuickWaitMs":            obsolete("changes are cached continuously, without on-demand requests"),
		"cache.operationWaitMs": moved(
			"operations.absentWait (how long an operation waits for a disconnected agent)"),
		"cache.cacheDefaults":              obsolete("internal to the Armory plugin"),
		"cache.cacheKinds":                 moved("cache.policies[].kinds " + advicePolicyScope),
		"cache.cacheOmitKinds":             moved("cache.policies[].omitKinds " + advicePolicyScope),
		"cache.cacheAll":                   moved("cache.policies[].all " + advicePolicyScope),
		"cache.cacheStreamingPoolCoreSize": obsolete(adviceQueueLimits),
		"cache.cacheStreamingPoolMaxSize":  obsolete(adviceQueueLimits),

		"grpc.server.address":              moved(adviceAgentAddress),
		"grpc.server.port":                 moved(adviceAgentAddress),
		"grpc.server.healthServiceEnabled": obsolete("health checks are served at /readyz on admin.address"),
		"grpc.server.maxInboundMessageSize": obsolete(
			"cached resources are limited by cache.maximumBodyBytes, and manifests to about 16 MiB per operation; results have no size limit"),
		"grpc.server.security.enabled": obsolete("TLS is enabled by default; set agents.plaintext to disable it"),
		"grpc.server.security.certificateChain": moved(
			"agents.tls.certFile (if unset, the bridges generate a certificate)"),
		"grpc.server.security.privateKey":          moved("agents.tls.keyFile"),
		"grpc.server.security.privateKeyPassword":  moved("agents.tls.keyPasswordFile"),
		"grpc.server.security.trustCertCollection": moved("agents.tls.clientCaFile"),
		"grpc.server.security.clientAuth": obsolete(
			"agents always authenticate, with agents.certificates, agents.serviceAccounts, or a token"),
		"grpc.server.security.ciphers":                   obsolete("bridges use TLS 1.3, or TLS 1.2 with Go's default ciphers"),
		"grpc.server.security.protocols":                 obsolete("bridges use TLS 1.3, or TLS 1.2 with Go's default ciphers"),
		"grpc.server.security.keepAliveHeartbeatSeconds": obsolete(adviceHeartbeat),
		"grpc.server.security.KeepAliveTimeOutSeconds":   obsolete(adviceHeartbeat),
		"grpc.auth.x509.enabled":                         moved("agents.certificates"),
		"grpc.auth.x509.filters": moved(
			"agents.certificates (each rule also lists the accounts that a certificate may serve)"),

		"heartbeat": obsoleteSection(adviceHeartbeat),
		"locks": obsoleteSection(
			"Fairlead does not use these locks"),
		"operations.retry": obsoleteSection(
			"operations.absentWait sets how long an operation waits for a disconnected agent"),
		"operations.database":                obsoleteSection("operations are not routed through the database"),
		"jobs.operation-history.purge.weeks": moved("operations.retention"),
		"jobs.operation-history.purge.cron":  obsolete("expired history is deleted continuously"),
		"v2-cache-eviction": obsoleteSection(
			"rows left by Clouddriver's polling are deleted when an agent takes over the account"),
		"ops.processTime.metric.result.maxLength": obsolete("metrics do not include result text"),

		"runtime.defaults.onlySpinnakerManaged": moved("cache.policies[].onlySpinnakerManaged with accounts: [\"*\"]"),
		"runtime.defaults.customResources":      moved("cache.policies[].customResources with accounts: [\"*\"]"),
		"runtime.accounts": {
			status:         Moved,
			includesNested: true,
			advice:         "cache.policies[].onlySpinnakerManaged and customResources, in a policy for that account (the first matching policy applies)",
		},

		"dynamicAccounts.enabled": obsolete(
			"dynamic accounts are enabled by default; set accounts.dynamic.disabled to disable them"),
		"dynamicAccounts.scan": moved(
			"accounts.dynamic.scan (to enable the scan, specify patterns)"),
		"dynamicAccounts.interceptor.enabled": moved(
			"accounts.dynamic.scan.withoutInterception, with the opposite value"),
		"dynamicAccounts.namePatterns": moved(
			"accounts.dynamic.scan.stored, with * wildcards instead of regular expressions (accounts.dynamic.scan.except excludes names)"),
		"dynamicAccounts.credentialScanNamePatterns": moved(
			"accounts.dynamic.scan.configured, with * wildcards instead of regular expressions"),
		"dynamicAccounts.maxRetries": obsolete(
			"a failed account is retried until you remove it"),
		"dynamicAccounts.retryFrequencySeconds": obsolete(
			"a failed account is retried with exponential backoff, from 5 seconds to 5 minutes"),
		"dynamicAccounts.scanBatchSize":        moved("accounts.dynamic.scan.batch"),
		"dynamicAccounts.scanFrequencySeconds": moved("accounts.dynamic.scan.interval"),
	}
}

// adviceAgentAddress is for the address that agents connect to. Two containers in one pod cannot listen on the same
// port.
const adviceAgentAddress = "agents.address (use a different port while the Armory plugin is listening on this one)"
