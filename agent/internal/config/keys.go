package config

import "maps"

// shape is what a value must look like.
type shape int

const (
	anything shape = iota
	text
	file
	boolean
	whole
	number
	texts
	section
	sections
)

func (s shape) String() string {
	return [...]string{"any value", "a string", "a file path", "true or false", "an integer", "a number",
		"a list of strings", "a mapping", "a list of mappings"}[s]
}

// key is one key of the configuration and what becomes of it.
type key struct {
	shape shape
	// note: accepted, does nothing, and the log says this once.
	note string
	// secret: the value may be a reference to a secret.
	secret bool
	// never: what is wrong with the key when it has no value; "": it is as if it were not there.
	never string
	// declined: the key asks for less security. The agent does not do it, and warns of that unless the value is false,
	// empty or zero.
	declined string
	// keys of a section, or of each section of a list.
	keys map[string]key
}

func used(s shape) key                     { return key{shape: s} }
func secret(s shape) key                   { return key{shape: s, secret: true} }
func group(keys map[string]key) key        { return key{shape: section, keys: keys} }
func obsolete(s shape, why string) key     { return key{shape: s, note: "obsolete: " + why} }
func declined(s shape, instead string) key { return key{shape: s, declined: instead} }
func obsoleteGroup(why string) key         { return key{shape: anything, note: "obsolete: " + why} }
func list(keys map[string]key) key         { return key{shape: sections, keys: keys} }
func each(s shape, names ...string) map[string]key {
	keys := map[string]key{}
	for _, n := range names {
		keys[n] = used(s)
	}
	return keys
}

func merged(all ...map[string]key) map[string]key {
	keys := map[string]key{}
	for _, m := range all {
		maps.Copy(keys, m)
	}
	return keys
}

const (
	ownRecords = "the agent resumes from its own state, or resyncs with the bridge if it has no state"
	byBytes    = "list requests are paginated and memory use is bounded, so startup needs no throttling"
	polling    = "the agent uses watches instead of polling"
	byContext  = "the context setting selects the cluster and user from the kubeconfig"
	noKubectl  = "the agent calls the API server directly and does not run kubectl"
	oneRule    = "sessions use a bidirectional heartbeat, and the bridge sets its interval"
	ofTheAPI   = "this setting belongs to the dynamic accounts API; " +
		"in the agent configuration, use the top-level zoneId and the account's kubeconfigFile"
	ofClouddriver = "this setting belongs in the Clouddriver configuration"
	toTheBridge   = "configure this feature in the bridge configuration (fairlead-bridge.yml)"
)

// keys returns every key that is known. Keys are compared without regard to case, as the Armory Scale Agent did; its
// documentation spells some of them in two ways.
func keys() map[string]key {
	return map[string]key{
		"clouddriver": group(clouddriverKeys()),
		"kubernetes":  group(kubernetesKeys()),
		"logging":     group(loggingKeys()),
		"pprof":       group(map[string]key{"enabled": used(boolean), "port": used(whole)}),
		"prometheus": group(map[string]key{"enabled": used(boolean), "port": used(whole),
			"replacedNames": used(boolean)}),
		"server": group(serverKeys()),
		"secrets": group(map[string]key{"refreshSeconds": used(whole), "vault": group(merged(
			each(boolean, "enabled", "noProxy"),
			each(text, "url", "authMethod", "role", "path", "username", "password", "userAuthPath", "namespace",
				"token", "roleId", "secretId"),
			each(file, "passwordFile", "tokenFile", "secretIdFile", "serviceAccountTokenFile"),
			map[string]key{"tls": group(merged(each(boolean, "insecureSkipVerify"), each(text, "serverName"),
				each(file, "cacertFile", "clientCertFile", "clientKeyFile")))}))}),
		"tasks":          obsoleteGroup(byBytes),
		"timeoutSeconds": used(whole),
		"zoneId":         used(text),
		"dynamicAccountsEnabled": obsolete(boolean,
			"the agent's identity determines which dynamic accounts can be assigned to it"),
		"dynamicAccounts":      obsoleteGroup(toTheBridge),
		"balanceConnection":    obsolete(boolean, "bridges balance agents automatically"),
		"clouddriverNamespace": obsolete(text, "bridges balance agents automatically"),
		"domainName":           obsolete(text, "bridges balance agents automatically"),
		"local":                obsoleteGroup("this was a development mode of the Armory Scale Agent"),
		"hub":                  obsoleteGroup("Armory Cloud has been discontinued; set the bridge address in clouddriver.grpc"),
		"certFile": declined(text,
			"this certificate is not trusted; set the CA in clouddriver.tls.cacertFile or the CA pin in clouddriver.tls.pin"),
	}
}

func clouddriverKeys() map[string]key {
	return map[string]key{
		"grpc":     used(text),
		"insecure": used(boolean),
		"tls": group(map[string]key{
			"serverName": used(text),
			"cacertFile": used(file),
			"pin":        used(text),
			"insecureSkipVerify": declined(boolean,
				"the agent always verifies the bridge certificate to protect its token; set clouddriver.tls.pin to the CA pin from `fairlead status`"),
			"proxied":               used(boolean),
			"clientCertFile":        used(file),
			"clientKeyFile":         used(file),
			"clientKeyFilePassword": secret(text),
			"clientKeyPassword":     secret(text),
			"clientKeyPasswordFile": used(file),
		}),
		"auth": group(map[string]key{
			"token":                   secret(text),
			"tokenFile":               secret(file),
			"plaintext":               used(boolean),
			"serviceAccountTokenFile": used(file),
			"certificateFile":         used(file),
			"certificateSecret":       used(text),
			"tokenCommand": group(map[string]key{
				"command": used(text), "args": used(texts), "format": used(text), "refreshIntervalSeconds": used(whole),
			}),
		}),
		"noProxy":                   used(boolean),
		"keepAliveHeartbeatSeconds": obsolete(whole, oneRule),
		"keepAliveTimeOutSeconds":   obsolete(whole, oneRule),
		"keepAliveOperationSeconds": obsolete(whole, oneRule),
		"backoff": group(map[string]key{
			"baseDelay": used(whole), "multiplier": used(number), "jitter": used(number), "maxDelay": used(whole),
		}),
		"responseRetries":           obsoleteGroup("the agent keeps each result until the bridge acknowledges it"),
		"retries":                   obsoleteGroup("the agent keeps each result until the bridge acknowledges it"),
		"cacheRetryIntervalSeconds": obsolete(whole, "unacknowledged cache updates are resent automatically"),
		"dynamicAccountsEnabled": obsolete(boolean,
			"the agent's identity determines which dynamic accounts can be assigned to it"),
	}
}

func kubernetesKeys() map[string]key {
	apply := map[string]key{
		"enabled": used(text),
		"clearManagedFields": obsolete(text,
			"the agent takes ownership of fields that another field manager applied for Spinnaker, so managed fields do not need to be cleared"),
		"manifestDefaults": obsolete(text, "since Kubernetes 1.22, applied manifests do not need default values"),
	}
	return map[string]key{
		"accounts":           list(accountKeys()),
		"noProxy":            used(boolean),
		"reconnectTimeoutMs": used(whole),
		"execPlugins":        used(texts),
		"impersonate": group(map[string]key{"enabled": used(boolean), "prefix": used(text),
			"groups": used(texts)}),
		"cacheGroupSize":    obsolete(whole, byBytes),
		"cacheGroupDelayMs": obsolete(whole, byBytes),
		"retries": obsoleteGroup(
			"the agent retries conflicts as kubectl does, and callers retry reads"),
		// Clouddriver's kubernetes section, which people paste as a whole (KubernetesConfigurationProperties, 1.26 to
		// 2026.3).
		"enabled":                 obsolete(boolean, "all listed accounts are enabled"),
		"primaryAccount":          obsolete(text, ofClouddriver),
		"kubectl":                 obsoleteGroup(noKubectl),
		"jobExecutor":             obsoleteGroup(noKubectl),
		"cache":                   obsoleteGroup("cache.policies in fairlead-bridge.yml controls what is cached"),
		"oAuth":                   obsoleteGroup(ofClouddriver),
		"loadNamespacesInAccount": obsolete(boolean, ofClouddriver),
		"verifyAccountHealth":     obsolete(boolean, ofClouddriver),
		"dynamicAccountsOnly": obsolete(boolean,
			"an agent with no configured accounts serves only dynamic accounts"),
		"serverSideApply": group(merged(apply, map[string]key{
			"kinds": list(merged(apply, map[string]key{"kind": used(text)})),
		})),
	}
}

func loggingKeys() map[string]key {
	return merged(each(text, "level", "format", "file"), each(boolean, "multiWrite", "localTime", "compress"),
		each(whole, "maxSizeMb", "maxAgeDays", "maxBackups"), map[string]key{
			"fields": used(anything),
			"remote": obsoleteGroup("the agent does not send logs to a vendor"),
		})
}

func serverKeys() map[string]key {
	return map[string]key{
		"host": used(text), "port": used(whole),
		// Files are texts here: what they are counts only where ssl is enabled.
		"ssl": group(merged(each(boolean, "enabled"), each(text, "certFile", "keyFile", "caCertFile", "clientAuth"),
			map[string]key{"keyPassword": secret(text), "keyFilePassword": secret(text)})),
	}
}

// accountKeys are those of the Armory Scale Agent and those of Clouddriver's ManagedAccount, which people paste.
func accountKeys() map[string]key {
	return map[string]key{
		"name": used(text), "kubeconfigFile": secret(file), "kubeconfigContents": secret(text),
		"serviceAccount": used(boolean), "context": used(text),
		"insecure": used(boolean), "noProxy": used(boolean),
		"namespaces": used(texts), "omitNamespaces": used(texts), "kinds": used(texts), "omitKinds": used(texts),
		"onlyNamespacedResources": used(boolean), "onlySpinnakerManaged": used(boolean), "metrics": used(boolean),
		"customResourceDefinitions": list(map[string]key{"kind": used(text), "scope": used(text)}),
		"permissions":               {shape: anything, never: noRoles},

		"environment": used(text), "accountType": used(text), "debug": used(boolean), "namingStrategy": used(text),
		"requiredGroupMembership": {shape: texts, never: noRoles}, "cacheAllApplicationRelationships": used(boolean),
		"customResources": list(map[string]key{
			"kubernetesKind": used(text), "spinnakerKind": used(text), "deployPriority": used(text),
			"versioned": used(boolean), "namespaced": used(boolean),
		}),
		"cachingPolicies": list(map[string]key{"kubernetesKind": used(text),
			"maxEntriesPerAgent": used(whole)}),
		"rawResourcesEndpointConfig": used(anything),
		"labels":                     used(anything),

		"zoneId":                       obsolete(text, ofTheAPI),
		"kubeconfigAgent":              obsolete(text, ofTheAPI),
		"kubectlRequestTimeoutSeconds": obsolete(whole, noKubectl+"; use timeoutSeconds to limit short read requests"),
		"serviceAccountName":           obsolete(text, "set serviceAccount: true to use the pod's service account"),
		"maxResumableResourceAgeMs":    obsolete(whole, ownRecords),
		"skipServerSideApply": obsolete(boolean,
			"the agent uses client-side apply unless kubernetes.serverSideApply or the deploy stage enables server-side apply"),
		"skipManifestDefaults": obsolete(boolean, "the agent does not add default values to manifests"),
		"oAuthScopes": obsolete(texts,
			"Kubernetes clients no longer support the gcp auth provider; use a token or an exec plugin in the kubeconfig"),
		"oAuthServiceAccount": obsolete(text,
			"Kubernetes clients no longer support the gcp auth provider; use a token or an exec plugin in the kubeconfig"),
		"kubectlExecutable": obsolete(text, noKubectl),
		"kubectlPath":       obsolete(text, noKubectl),
		"cluster":           obsolete(text, byContext),
		"user":              obsolete(text, byContext),
		"skin":              obsolete(text, "only older versions of Deck used this setting"),
		"oAuthTokenCommand": obsolete(anything, "use an exec plugin in the kubeconfig"),
		"server":            obsolete(text, "the API server address comes from the kubeconfig"),
		"streamingCaching": obsolete(anything,
			"the agent always uses watches, regardless of how Clouddriver caches its own accounts"),
		"cacheThreads":         obsolete(whole, polling),
		"cacheIntervalSeconds": obsolete(whole, polling),
		"checkPermissionsOnStartup": obsolete(boolean,
			"the agent always checks each kind, and skips and reports forbidden kinds"),
		"liveManifestCalls":         obsolete(boolean, "Clouddriver always reads live manifests"),
		"providerVersion":           obsolete(text, "Clouddriver has only one Kubernetes provider version"),
		"configureImagePullSecrets": obsolete(boolean, "only Clouddriver's legacy Kubernetes provider used this setting"),
		"dockerRegistries":          obsolete(anything, "only Clouddriver's legacy Kubernetes provider used this setting"),
		"type":                      obsolete(text, "all accounts are Kubernetes accounts"),
	}
}
