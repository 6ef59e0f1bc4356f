package settings

// entry is a known setting. below: whatever is below of it shares its fate.
type entry struct {
	fate  Fate
	text  string
	below bool
}

func moved(text string) entry         { return entry{fate: Moved, text: text} }
func obsolete(text string) entry      { return entry{fate: Obsolete, text: text} }
func obsoleteBelow(text string) entry { return entry{fate: Obsolete, text: text, below: true} }
func refused(text string) entry       { return entry{fate: Refused, text: text} }

const (
	directory = "bridges discover each other through the database"
	oneBeat   = "a single heartbeat (agents.heartbeat) detects disconnected agents"
	ownTables = "agents remove old events automatically"
	withAgent = "a disconnected account is kept until you run `fairlead account remove` or accounts.removeAfter expires"
	bounded   = "queues are limited by size (cache.queueBytes), not by thread count (cache.workers)"
	policies  = "(applies to the accounts that match the policy)"
)

// settings returns every documented one.
func settings() map[string]entry {
	return map[string]entry{
		"enabled": obsolete(
			"spinnaker.extensibility.plugins.Fairlead.Bridge.enabled enables the plugin"),
		"cluster":            obsolete(directory),
		"cluster-kubernetes": obsoleteBelow(directory),
		"loadBalancer": obsolete(
			"any bridge can route an operation to any agent, and agents are balanced across bridges automatically"),
		"disableV2Provider": refused(
			"Fairlead deploys through the built-in Kubernetes provider; remove the provider's accounts instead of disabling it"),
		"localShortCircuit":                    obsolete("a bridge always routes directly to the agents that are connected to it"),
		"credentials.poller.reloadFrequencyMs": obsolete("Clouddriver is notified of account changes immediately"),

		"cache.accountCleanupFrequencySeconds": obsolete(withAgent),
		"cache.agentCleanupFrequencySeconds":   obsolete(oneBeat),
		"cache.cleanDataWithUnusedAccounts":    obsolete(withAgent),
		"cache.eventsCleanupFrequencySeconds":  obsolete(ownTables),
		"cache.namespaceExpiryMinutes":         obsolete("namespaces are watched"),
		"cache.onDemandQuickWaitMs":            obsolete("changes are cached continuously, without on-demand requests"),
		"cache.operationWaitMs": moved(
			"operations.absentWait (how long an operation waits for a disconnected agent)"),
		"cache.cacheDefaults":              obsolete("internal to the Armory plugin"),
		"cache.cacheKinds":                 moved("cache.policies[].kinds " + policies),
		"cache.cacheOmitKinds":             moved("cache.policies[].omitKinds " + policies),
		"cache.cacheAll":                   moved("cache.policies[].all " + policies),
		"cache.cacheStreamingPoolCoreSize": obsolete(bounded),
		"cache.cacheStreamingPoolMaxSize":  obsolete(bounded),

		"grpc.server.address":              moved(besideArmory),
		"grpc.server.port":                 moved(besideArmory),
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
		"grpc.server.security.keepAliveHeartbeatSeconds": obsolete(oneBeat),
		"grpc.server.security.KeepAliveTimeOutSeconds":   obsolete(oneBeat),
		"grpc.auth.x509.enabled":                         moved("agents.certificates"),
		"grpc.auth.x509.filters": moved(
			"agents.certificates (each rule also lists the accounts that a certificate may serve)"),

		"heartbeat": obsoleteBelow(oneBeat),
		"locks": obsoleteBelow(
			"Fairlead does not use these locks"),
		"operations.retry": obsoleteBelow(
			"operations.absentWait sets how long an operation waits for a disconnected agent"),
		"operations.database":                obsoleteBelow("operations are not routed through the database"),
		"jobs.operation-history.purge.weeks": moved("operations.retention"),
		"jobs.operation-history.purge.cron":  obsolete("expired history is deleted continuously"),
		"v2-cache-eviction": obsoleteBelow(
			"rows left by Clouddriver's polling are deleted when an agent takes over the account"),
		"ops.processTime.metric.result.maxLength": obsolete("metrics do not include result text"),

		"runtime.defaults.onlySpinnakerManaged": moved("cache.policies[].onlySpinnakerManaged with accounts: [\"*\"]"),
		"runtime.defaults.customResources":      moved("cache.policies[].customResources with accounts: [\"*\"]"),
		"runtime.accounts": {
			fate:  Moved,
			below: true,
			text:  "cache.policies[].onlySpinnakerManaged and customResources, in a policy for that account (the first matching policy applies)",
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

// besideArmory is for the address that agents dial: two programs of one pod cannot listen on one port.
const besideArmory = "agents.address (use a different port while the Armory plugin is listening on this one)"
