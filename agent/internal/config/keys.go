package config

import "maps"

// valueType is the expected type of a value.
type valueType int

const (
	typeAny valueType = iota
	typeString
	typeFile
	typeBool
	typeInt
	typeNumber
	typeStringList
	typeMapping
	typeMappingList
)

func (s valueType) String() string {
	return [...]string{"any value", "a string", "a file path", "true or false", "an integer", "a number",
		"a list of strings", "a mapping", "a list of mappings"}[s]
}

// keySpec describes one configuration key and how it is handled.
type keySpec struct {
	valueType valueType
	// obsoleteNote, if set, marks the key as ignored, and is logged once.
	obsoleteNote string
	// allowsReference is set if the value may be a secret reference.
	allowsReference bool
	// nullError is the error for a null value. If it is empty, a null value counts as unset.
	nullError string
	// unsafeNote, if set, marks a key that would weaken security. The key is ignored, with a warning unless its value
	// is false, empty or zero.
	unsafeNote string
	// children are the keys of a mapping, or of each mapping in a list.
	children map[string]keySpec
}

func supported(s valueType) keySpec           { return keySpec{valueType: s} }
func secretKey(s valueType) keySpec           { return keySpec{valueType: s, allowsReference: true} }
func mapping(keys map[string]keySpec) keySpec { return keySpec{valueType: typeMapping, children: keys} }
func obsolete(s valueType, reason string) keySpec {
	return keySpec{valueType: s, obsoleteNote: "obsolete: " + reason}
}
func unsafeKey(s valueType, instead string) keySpec {
	return keySpec{valueType: s, unsafeNote: instead}
}
func obsoleteMapping(reason string) keySpec {
	return keySpec{valueType: typeAny, obsoleteNote: "obsolete: " + reason}
}
func mappingList(keys map[string]keySpec) keySpec {
	return keySpec{valueType: typeMappingList, children: keys}
}
func supportedKeys(s valueType, names ...string) map[string]keySpec {
	keys := map[string]keySpec{}
	for _, n := range names {
		keys[n] = supported(s)
	}
	return keys
}

func mergeKeys(all ...map[string]keySpec) map[string]keySpec {
	keys := map[string]keySpec{}
	for _, m := range all {
		maps.Copy(keys, m)
	}
	return keys
}

const (
	noteResumesFromState   = "the agent resumes from its own state, or resyncs with the bridge if it has no state"
	noteNoThrottling       = "list requests are paginated and memory use is bounded, so startup needs no throttling"
	noteNoPolling          = "the agent uses watches instead of polling"
	noteUseContext         = "the context setting selects the cluster and user from the kubeconfig"
	noteNoKubectl          = "the agent calls the API server directly and does not run kubectl"
	noteHeartbeat          = "sessions use a bidirectional heartbeat, and the bridge sets its interval"
	noteDynamicAccountsAPI = "this setting belongs to the dynamic accounts API; " +
		"in the agent configuration, use the top-level zoneId and the account's kubeconfigFile"
	noteClouddriverSetting = "this setting belongs in the Clouddriver configuration"
	noteBridgeSetting      = "configure this feature in the bridge configuration (fairlead-bridge.yml)"
)

// knownKeys returns all known keys. As in the Armory Scale Agent, keys are case-insensitive; its documentation spells
// some of them in two ways.
func knownKeys() map[string]keySpec {
	return map[string]keySpec{
		"clouddriver": mapping(clouddriverKeys()),
		"kubernetes":  mapping(kubernetesKeys()),
		"logging":     mapping(loggingKeys()),
		"pprof":       mapping(map[string]keySpec{"enabled": supported(typeBool), "port": supported(typeInt)}),
		"prometheus": mapping(map[string]keySpec{"enabled": supported(typeBool), "port": supported(typeInt),
			"replacedNames": supported(typeBool)}),
		"server": mapping(serverKeys()),
		"secrets": mapping(map[string]keySpec{"refreshSeconds": supported(typeInt), "vault": mapping(mergeKeys(
			supportedKeys(typeBool, "enabled", "noProxy"),
			supportedKeys(typeString, "url", "authMethod", "role", "path", "username", "password", "userAuthPath",
				"namespace", "token", "roleId", "secretId"),
			supportedKeys(typeFile, "passwordFile", "tokenFile", "secretIdFile", "serviceAccountTokenFile"),
			map[string]keySpec{"tls": mapping(mergeKeys(supportedKeys(typeBool, "insecureSkipVerify"), supportedKeys(typeString, "serverName"),
				supportedKeys(typeFile, "cacertFile", "clientCertFile", "clientKeyFile")))}))}),
		"tasks":          obsoleteMapping(noteNoThrottling),
		"timeoutSeconds": supported(typeInt),
		"zoneId":         supported(typeString),
		"dynamicAccountsEnabled": obsolete(typeBool,
			"the agent's identity determines which dynamic accounts can be assigned to it"),
		"dynamicAccounts":      obsoleteMapping(noteBridgeSetting),
		"balanceConnection":    obsolete(typeBool, "bridges balance agents automatically"),
		"clouddriverNamespace": obsolete(typeString, "bridges balance agents automatically"),
		"domainName":           obsolete(typeString, "bridges balance agents automatically"),
		"local":                obsoleteMapping("this was a development mode of the Armory Scale Agent"),
		"hub":                  obsoleteMapping("Armory Cloud has been discontinued; set the bridge address in clouddriver.grpc"),
		"certFile": unsafeKey(typeString,
			"this certificate is not trusted; set the CA in clouddriver.tls.cacertFile or the CA pin in clouddriver.tls.pin"),
	}
}

func clouddriverKeys() map[string]keySpec {
	return map[string]keySpec{
		"grpc":     supported(typeString),
		"insecure": supported(typeBool),
		"tls": mapping(map[string]keySpec{
			"serverName": supported(typeString),
			"cacertFile": supported(typeFile),
			"pin":        supported(typeString),
			"insecureSkipVerify": unsafeKey(typeBool,
				"the agent always verifies the bridge certificate to protect its token; set clouddriver.tls.pin to the CA pin from `fairlead status`"),
			"proxied":               supported(typeBool),
			"clientCertFile":        supported(typeFile),
			"clientKeyFile":         supported(typeFile),
			"clientKeyFilePassword": secretKey(typeString),
			"clientKeyPassword":     secretKey(typeString),
			"clientKeyPasswordFile": supported(typeFile),
		}),
		"auth": mapping(map[string]keySpec{
			"token":                   secretKey(typeString),
			"tokenFile":               secretKey(typeFile),
			"plaintext":               supported(typeBool),
			"serviceAccountTokenFile": supported(typeFile),
			"certificateFile":         supported(typeFile),
			"certificateSecret":       supported(typeString),
			"tokenCommand": mapping(map[string]keySpec{
				"command": supported(typeString), "args": supported(typeStringList), "format": supported(typeString),
				"refreshIntervalSeconds": supported(typeInt),
			}),
		}),
		"noProxy":                   supported(typeBool),
		"keepAliveHeartbeatSeconds": obsolete(typeInt, noteHeartbeat),
		"keepAliveTimeOutSeconds":   obsolete(typeInt, noteHeartbeat),
		"keepAliveOperationSeconds": obsolete(typeInt, noteHeartbeat),
		"backoff": mapping(map[string]keySpec{
			"baseDelay": supported(typeInt), "multiplier": supported(typeNumber), "jitter": supported(typeNumber),
			"maxDelay": supported(typeInt),
		}),
		"responseRetries":           obsoleteMapping("the agent keeps each result until the bridge acknowledges it"),
		"retries":                   obsoleteMapping("the agent keeps each result until the bridge acknowledges it"),
		"cacheRetryIntervalSeconds": obsolete(typeInt, "unacknowledged cache updates are resent automatically"),
		"dynamicAccountsEnabled": obsolete(typeBool,
			"the agent's identity determines which dynamic accounts can be assigned to it"),
	}
}

func kubernetesKeys() map[string]keySpec {
	apply := map[string]keySpec{
		"enabled": supported(typeString),
		"clearManagedFields": obsolete(typeString,
			"the agent takes ownership of fields that another field manager applied for Spinnaker, so managed fields do not need to be cleared"),
		"manifestDefaults": obsolete(typeString, "since Kubernetes 1.22, applied manifests do not need default values"),
	}
	return map[string]keySpec{
		"accounts":           mappingList(accountKeys()),
		"noProxy":            supported(typeBool),
		"reconnectTimeoutMs": supported(typeInt),
		"execPlugins":        supported(typeStringList),
		"impersonate": mapping(map[string]keySpec{"enabled": supported(typeBool), "prefix": supported(typeString),
			"groups": supported(typeStringList)}),
		"cacheGroupSize":    obsolete(typeInt, noteNoThrottling),
		"cacheGroupDelayMs": obsolete(typeInt, noteNoThrottling),
		"retries": obsoleteMapping(
			"the agent retries conflicts as kubectl does, and callers retry reads"),
		// These keys are from Clouddriver's kubernetes section, which users paste as a whole
		// (KubernetesConfigurationProperties, 1.26 to 2026.3).
		"enabled":                 obsolete(typeBool, "all listed accounts are enabled"),
		"primaryAccount":          obsolete(typeString, noteClouddriverSetting),
		"kubectl":                 obsoleteMapping(noteNoKubectl),
		"jobExecutor":             obsoleteMapping(noteNoKubectl),
		"cache":                   obsoleteMapping("cache.policies in fairlead-bridge.yml controls what is cached"),
		"oAuth":                   obsoleteMapping(noteClouddriverSetting),
		"loadNamespacesInAccount": obsolete(typeBool, noteClouddriverSetting),
		"verifyAccountHealth":     obsolete(typeBool, noteClouddriverSetting),
		"dynamicAccountsOnly": obsolete(typeBool,
			"an agent with no configured accounts serves only dynamic accounts"),
		"serverSideApply": mapping(mergeKeys(apply, map[string]keySpec{
			"kinds": mappingList(mergeKeys(apply, map[string]keySpec{"kind": supported(typeString)})),
		})),
	}
}

func loggingKeys() map[string]keySpec {
	return mergeKeys(supportedKeys(typeString, "level", "format", "file"), supportedKeys(typeBool, "multiWrite",
		"localTime", "compress"),
		supportedKeys(typeInt, "maxSizeMb", "maxAgeDays", "maxBackups"), map[string]keySpec{
			"fields": supported(typeAny),
			"remote": obsoleteMapping("the agent does not send logs to a vendor"),
		})
}

func serverKeys() map[string]keySpec {
	return map[string]keySpec{
		"host": supported(typeString), "port": supported(typeInt),
		// File paths are plain strings here, because they are validated only if ssl is enabled.
		"ssl": mapping(mergeKeys(supportedKeys(typeBool, "enabled"), supportedKeys(typeString, "certFile", "keyFile", "caCertFile", "clientAuth"),
			map[string]keySpec{"keyPassword": secretKey(typeString), "keyFilePassword": secretKey(typeString)})),
	}
}

// accountKeys returns the account keys of the Armory Scale Agent, and those of Clouddriver's ManagedAccount, which
// users paste.
func accountKeys() map[string]keySpec {
	return map[string]keySpec{
		"name": supported(typeString), "kubeconfigFile": secretKey(typeFile),
		"kubeconfigContents": secretKey(typeString),
		"serviceAccount":     supported(typeBool), "context": supported(typeString),
		"insecure": supported(typeBool), "noProxy": supported(typeBool),
		"namespaces": supported(typeStringList), "omitNamespaces": supported(typeStringList),
		"kinds": supported(typeStringList), "omitKinds": supported(typeStringList),
		"onlyNamespacedResources": supported(typeBool), "onlySpinnakerManaged": supported(typeBool),
		"metrics": supported(typeBool),
		"customResourceDefinitions": mappingList(map[string]keySpec{"kind": supported(typeString),
			"scope": supported(typeString)}),
		"permissions": {valueType: typeAny, nullError: noRolesMessage},

		"environment": supported(typeString), "accountType": supported(typeString), "debug": supported(typeBool),
		"namingStrategy":          supported(typeString),
		"requiredGroupMembership": {valueType: typeStringList, nullError: noRolesMessage}, "cacheAllApplicationRelationships": supported(typeBool),
		"customResources": mappingList(map[string]keySpec{
			"kubernetesKind": supported(typeString), "spinnakerKind": supported(typeString),
			"deployPriority": supported(typeString),
			"versioned":      supported(typeBool), "namespaced": supported(typeBool),
		}),
		"cachingPolicies": mappingList(map[string]keySpec{"kubernetesKind": supported(typeString),
			"maxEntriesPerAgent": supported(typeInt)}),
		"rawResourcesEndpointConfig": supported(typeAny),
		"labels":                     supported(typeAny),

		"zoneId":                       obsolete(typeString, noteDynamicAccountsAPI),
		"kubeconfigAgent":              obsolete(typeString, noteDynamicAccountsAPI),
		"kubectlRequestTimeoutSeconds": obsolete(typeInt, noteNoKubectl+"; use timeoutSeconds to limit short read requests"),
		"serviceAccountName":           obsolete(typeString, "set serviceAccount: true to use the pod's service account"),
		"maxResumableResourceAgeMs":    obsolete(typeInt, noteResumesFromState),
		"skipServerSideApply": obsolete(typeBool,
			"the agent uses client-side apply unless kubernetes.serverSideApply or the deploy stage enables server-side apply"),
		"skipManifestDefaults": obsolete(typeBool, "the agent does not add default values to manifests"),
		"oAuthScopes": obsolete(typeStringList,
			"Kubernetes clients no longer support the gcp auth provider; use a token or an exec plugin in the kubeconfig"),
		"oAuthServiceAccount": obsolete(typeString,
			"Kubernetes clients no longer support the gcp auth provider; use a token or an exec plugin in the kubeconfig"),
		"kubectlExecutable": obsolete(typeString, noteNoKubectl),
		"kubectlPath":       obsolete(typeString, noteNoKubectl),
		"cluster":           obsolete(typeString, noteUseContext),
		"user":              obsolete(typeString, noteUseContext),
		"skin":              obsolete(typeString, "only older versions of Deck used this setting"),
		"oAuthTokenCommand": obsolete(typeAny, "use an exec plugin in the kubeconfig"),
		"server":            obsolete(typeString, "the API server address comes from the kubeconfig"),
		"streamingCaching": obsolete(typeAny,
			"the agent always uses watches, regardless of how Clouddriver caches its own accounts"),
		"cacheThreads":         obsolete(typeInt, noteNoPolling),
		"cacheIntervalSeconds": obsolete(typeInt, noteNoPolling),
		"checkPermissionsOnStartup": obsolete(typeBool,
			"the agent always checks each kind, and skips and reports forbidden kinds"),
		"liveManifestCalls":         obsolete(typeBool, "Clouddriver always reads live manifests"),
		"providerVersion":           obsolete(typeString, "Clouddriver has only one Kubernetes provider version"),
		"configureImagePullSecrets": obsolete(typeBool, "only Clouddriver's legacy Kubernetes provider used this setting"),
		"dockerRegistries":          obsolete(typeAny, "only Clouddriver's legacy Kubernetes provider used this setting"),
		"type":                      obsolete(typeString, "all accounts are Kubernetes accounts"),
	}
}
