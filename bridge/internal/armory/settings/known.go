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
	directory = "bridges find each other through the database"
	oneBeat   = "one heartbeat tells whether an agent is connected (agents.heartbeat)"
	ownTables = "agents remove old events by themselves"
	withAgent = "an account whose agent is away stays until you remove it (`fairlead account remove`) or accounts.removeAfter is over"
	bounded   = "queues are bounded in bytes (cache.queueBytes), not in threads (cache.workers)"
	policies  = "for the accounts that its patterns name"
)

// settings returns every documented one.
func settings() map[string]entry {
	return map[string]entry{
		"enabled": obsolete(
			"spinnaker.extensibility.plugins.Fairlead.Bridge.enabled enables the plugin"),
		"cluster":            obsolete(directory),
		"cluster-kubernetes": obsoleteBelow(directory),
		"loadBalancer": obsolete(
			"operations reach an agent at any bridge, and bridges share the agents by themselves"),
		"disableV2Provider": refused(
			"Clouddriver's own Kubernetes provider does the deploys; remove its accounts instead"),
		"localShortCircuit":                    obsolete("a bridge always serves the agents that it has"),
		"credentials.poller.reloadFrequencyMs": obsolete("a change is told to Clouddriver at once"),

		"cache.accountCleanupFrequencySeconds": obsolete(withAgent),
		"cache.agentCleanupFrequencySeconds":   obsolete(oneBeat),
		"cache.cleanDataWithUnusedAccounts":    obsolete(withAgent),
		"cache.eventsCleanupFrequencySeconds":  obsolete(ownTables),
		"cache.namespaceExpiryMinutes":         obsolete("namespaces are watched"),
		"cache.onDemandQuickWaitMs":            obsolete("changes are in the tables without a request"),
		"cache.operationWaitMs": moved(
			"operations.absentWait, how long an operation waits for an agent that is away"),
		"cache.cacheDefaults":              obsolete("it was internal"),
		"cache.cacheKinds":                 moved("cache.policies[].kinds " + policies),
		"cache.cacheOmitKinds":             moved("cache.policies[].omitKinds " + policies),
		"cache.cacheAll":                   moved("cache.policies[].all " + policies),
		"cache.cacheStreamingPoolCoreSize": obsolete(bounded),
		"cache.cacheStreamingPoolMaxSize":  obsolete(bounded),

		"grpc.server.address":              moved(besideArmory),
		"grpc.server.port":                 moved(besideArmory),
		"grpc.server.healthServiceEnabled": obsolete("/readyz at admin.address tells health"),
		"grpc.server.maxInboundMessageSize": obsolete(
			"a cached object may have cache.maximumBodyBytes, the manifests of one operation about 16 MiB; results have no limit"),
		"grpc.server.security.enabled": obsolete("TLS is on; agents.plaintext turns it off"),
		"grpc.server.security.certificateChain": moved(
			"agents.tls.certFile; without one the bridges make their own"),
		"grpc.server.security.privateKey":          moved("agents.tls.keyFile"),
		"grpc.server.security.privateKeyPassword":  moved("agents.tls.keyPasswordFile"),
		"grpc.server.security.trustCertCollection": moved("agents.tls.clientCaFile"),
		"grpc.server.security.clientAuth": obsolete(
			"every agent proves who it is (agents.certificates, agents.serviceAccounts, or a token)"),
		"grpc.server.security.ciphers":                   obsolete("TLS 1.3, or 1.2 with Go's choice of ciphers"),
		"grpc.server.security.protocols":                 obsolete("TLS 1.3, or 1.2 with Go's choice of ciphers"),
		"grpc.server.security.keepAliveHeartbeatSeconds": obsolete(oneBeat),
		"grpc.server.security.KeepAliveTimeOutSeconds":   obsolete(oneBeat),
		"grpc.auth.x509.enabled":                         moved("agents.certificates"),
		"grpc.auth.x509.filters": moved(
			"agents.certificates, whose rules also say which accounts a certificate is for"),

		"heartbeat": obsoleteBelow(oneBeat),
		"locks": obsoleteBelow(
			"there are no such locks"),
		"operations.retry": obsoleteBelow(
			"operations.absentWait is how long an operation waits for an agent"),
		"operations.database":                obsoleteBelow("operations do not go through the database"),
		"jobs.operation-history.purge.weeks": moved("operations.retention"),
		"jobs.operation-history.purge.cron":  obsolete("old history is deleted all the time"),
		"v2-cache-eviction": obsoleteBelow(
			"rows that polling left are deleted when an agent takes the account over"),
		"ops.processTime.metric.result.maxLength": obsolete("metrics hold no texts"),

		"runtime.defaults.onlySpinnakerManaged": moved("cache.policies[].onlySpinnakerManaged with accounts: [\"*\"]"),
		"runtime.defaults.customResources":      moved("cache.policies[].customResources with accounts: [\"*\"]"),
		"runtime.accounts": {
			fate:  Moved,
			below: true,
			text:  "cache.policies[].onlySpinnakerManaged and customResources with the account's name; the first policy that covers an account counts",
		},

		"dynamicAccounts.enabled": obsolete(
			"dynamic accounts are on; accounts.dynamic.disabled switches them off"),
		"dynamicAccounts.scan": moved(
			"accounts.dynamic.scan: patterns there switch the scan on"),
		"dynamicAccounts.interceptor.enabled": moved(
			"accounts.dynamic.scan.withoutInterception, with the opposite value"),
		"dynamicAccounts.namePatterns": moved(
			"accounts.dynamic.scan.stored, with * for any characters instead of regular expressions; accounts.dynamic.scan.except excludes names"),
		"dynamicAccounts.credentialScanNamePatterns": moved(
			"accounts.dynamic.scan.configured, with * for any characters instead of regular expressions"),
		"dynamicAccounts.maxRetries": obsolete(
			"a failed account is tried again until you delete it"),
		"dynamicAccounts.retryFrequencySeconds": obsolete(
			"a failed account is tried again after 5 s, 10 s … 5 min"),
		"dynamicAccounts.scanBatchSize":        moved("accounts.dynamic.scan.batch"),
		"dynamicAccounts.scanFrequencySeconds": moved("accounts.dynamic.scan.interval"),
	}
}

// besideArmory is for the address that agents dial: two programs of one pod cannot listen on one port.
const besideArmory = "agents.address, but do not copy it while the Armory Scale Agent's plugin has that port"
