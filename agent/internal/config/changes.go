package config

import (
	"slices"
	"strings"
)

// Change describes a configured key that behaves differently than in the Armory Scale Agent.
type Change struct{ Key, Before, Now string }

func (c Change) String() string { return c.Key + ": " + c.Before + " → " + c.Now }

// armoryBehaviorByKey describes what each ignored key did in the Armory Scale Agent. Keys that are not listed had no
// effect there either, or belong to Clouddriver.
func armoryBehaviorByKey() map[string]string {
	const (
		throttling = "limited concurrent list requests"
		pings      = "configured keepalive pings"
		retries    = "retried sending results"
		balancing  = "balanced agents across Clouddriver replicas"
		applied    = "changed how manifests were applied"
	)
	return map[string]string{
		"balanceConnection":                                     balancing,
		"certFile":                                              "specified a trusted certificate",
		"clouddriver.cacheRetryIntervalSeconds":                 "retried sending cache updates",
		"clouddriver.keepAliveHeartbeatSeconds":                 pings,
		"clouddriver.keepAliveOperationSeconds":                 "closed idle connections",
		"clouddriver.keepAliveTimeOutSeconds":                   "closed connections after a keepalive timeout",
		"clouddriver.responseRetries":                           retries,
		"clouddriver.retries":                                   retries,
		"clouddriver.tls.insecureSkipVerify":                    "skipped verification of Clouddriver's certificate",
		"clouddriverNamespace":                                  balancing,
		"domainName":                                            balancing,
		"hub":                                                   "connected to Armory Cloud",
		"kubernetes.accounts[].maxResumableResourceAgeMs":       "limited the age of resumable watches",
		"kubernetes.accounts[].oAuthScopes":                     "authenticated to GKE clusters",
		"kubernetes.accounts[].skipManifestDefaults":            applied,
		"kubernetes.accounts[].skipServerSideApply":             applied,
		"kubernetes.cacheGroupDelayMs":                          throttling,
		"kubernetes.cacheGroupSize":                             throttling,
		"kubernetes.retries":                                    "retried API server requests",
		"kubernetes.serverSideApply.clearManagedFields":         applied,
		"kubernetes.serverSideApply.manifestDefaults":           applied,
		"kubernetes.serverSideApply.kinds[].clearManagedFields": applied,
		"kubernetes.serverSideApply.kinds[].manifestDefaults":   applied,
		"logging.remote":                                        "sent logs to the vendor",
		"tasks":                                                 throttling,
	}
}

// buildMigrationChanges records the configured keys that behave differently than in the Armory Scale Agent.
func (b *builder) buildMigrationChanges(d *configDocument) {
	c := b.config
	add := func(key, before, now string) { c.Changes = append(c.Changes, Change{key, before, now}) }
	if d.Clouddriver.Insecure && !c.Clouddriver.Insecure {
		add("clouddriver.insecure", "plaintext", "TLS, verifying the bridge with "+c.Clouddriver.TLS.describeTrust())
	}
	before := armoryBehaviorByKey()
	for _, n := range c.Notes {
		if behavior, ok := before[n.Key]; ok && b.nonEmptyIgnoredKeys[n.Key] {
			now := strings.TrimPrefix(strings.TrimPrefix(n.Text, "obsolete: "), "ignored: ")
			add(n.Key, behavior, "no effect: "+now)
		}
	}
	if c.Clouddriver.Identity.ClientCertFile != "" {
		add("clouddriver.tls.clientCertFile", "authorized the agent for every account",
			"authorizes the agent for the accounts in agents.certificates in the bridge configuration")
	}
	if c.Prometheus.Enabled && !c.Prometheus.ReplacedNames {
		add("prometheus.enabled", "kubesvc_… metrics", "fairlead_agent_… metrics; set prometheus.replacedNames: true to also export the old names")
	}
	if c.Logging.File.Path != "" && d.Logging.MultiWrite == nil {
		add("logging.file", "logged only to the file", "logs to the file and to standard error; set logging.multiWrite: false to log only to the file")
	}
	if apply := c.Kubernetes.ServerSideApply; len(apply.conflictingKinds()) > 0 {
		add("kubernetes.serverSideApply.kinds", "no effect, because enabled is "+apply.Enabled,
			"overrides enabled for "+strings.Join(apply.conflictingKinds(), ", ")+
				"; remove these kinds to keep their apply mode")
	}
	anyAccount := func(match func(a Account) bool) bool { return slices.ContainsFunc(c.Accounts, match) }
	if anyAccount(func(a Account) bool { return len(a.OmitNamespaces) > 0 }) {
		add(accountsPath+"[].omitNamespaces", "no effect", "excludes these namespaces")
	}
	if anyAccount(func(a Account) bool { return a.OnlySpinnakerManaged }) {
		add(accountsPath+"[].onlySpinnakerManaged", "no effect", "caches only resources that Spinnaker deployed")
	}
	if anyAccount(func(a Account) bool { return slices.ContainsFunc(a.roles(), hasSpace) }) {
		add(accountsPath+"[].permissions", "allowed all users, because a role name contains whitespace",
			"allows only the listed roles")
	}
}

// roles returns all roles in the account's permissions.
func (a Account) roles() (all []string) {
	for _, roles := range a.Permissions {
		all = append(all, roles...)
	}
	return all
}

func hasSpace(role string) bool { return strings.ContainsAny(role, " \t") }

// buildSettingsToAdd fills Config.ToAdd with the settings that the user must add before the agent can connect to a
// bridge. Missing credentials are reported separately, in missingIdentityErr.
func (b *builder) buildSettingsToAdd() {
	c := &b.config.Clouddriver
	if !c.Insecure && c.TLS.Pin == "" && c.TLS.CACertFile == "" {
		b.config.ToAdd = append(b.config.ToAdd, "clouddriver.tls.pin: set the CA pin from `fairlead status` in this setting, in FAIRLEAD_PIN or in "+identityDir+"/"+pinFileName+" (not needed if a public CA signed the bridge certificates)")
	}
	if c.Identity.ClientCertFile != "" {
		b.config.ToAdd = append(b.config.ToAdd, "bridge configuration: set agents.tls.clientCaFile to the CA that issued clouddriver.tls.clientCertFile, and list the certificate's accounts in agents.certificates")
	}
}
