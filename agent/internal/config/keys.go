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
	// obsoleteReason explains why the key has no effect. If it is set, the key is ignored and the explanation is logged
	// once.
	obsoleteReason string
	// allowsReference is set if the value may be a secret reference.
	allowsReference bool
	// nullErrorMessage is reported if the key's value is null. If the message is empty, a null value counts as unset.
	nullErrorMessage string
	// unsafeKeyWarning is set for a key that would weaken security, and explains what to use instead. Such a key is
	// always ignored. The explanation is logged as a warning unless the key's value is false, empty or zero.
	unsafeKeyWarning string
	// children are the keys of a mapping, or of each mapping in a list.
	children map[string]keySpec
}

func supportedKey(s valueType) keySpec { return keySpec{valueType: s} }
func keyAllowingSecretReference(s valueType) keySpec {
	return keySpec{valueType: s, allowsReference: true}
}
func mappingKey(keys map[string]keySpec) keySpec {
	return keySpec{valueType: typeMapping, children: keys}
}
func obsoleteKey(s valueType, reason string) keySpec {
	return keySpec{valueType: s, obsoleteReason: "obsolete: " + reason}
}
func unsafeKey(s valueType, instead string) keySpec {
	return keySpec{valueType: s, unsafeKeyWarning: instead}
}
func obsoleteMappingKey(reason string) keySpec {
	return keySpec{valueType: typeAny, obsoleteReason: "obsolete: " + reason}
}
func mappingListKey(keys map[string]keySpec) keySpec {
	return keySpec{valueType: typeMappingList, children: keys}
}
func supportedKeys(s valueType, names ...string) map[string]keySpec {
	keys := map[string]keySpec{}
	for _, n := range names {
		keys[n] = supportedKey(s)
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
	reasonResumesFromState    = "the agent resumes from its own state, or resyncs with the bridge if it has no state"
	reasonNoThrottling        = "list requests are paginated and memory use is bounded, so startup needs no throttling"
	reasonNoPolling           = "the agent uses watches instead of polling"
	reasonUseContext          = "the context setting selects the cluster and user from the kubeconfig"
	reasonNoKubectl           = "the agent calls the API server directly and does not run kubectl"
	reasonBridgeSetsHeartbeat = "sessions use a bidirectional heartbeat, and the bridge sets its interval"
	reasonDynamicAccountsAPI  = "this setting belongs to the dynamic accounts API; " +
		"in the agent configuration, use the top-level zoneId and the account's kubeconfigFile"
	reasonClouddriverSetting = "this setting belongs in the Clouddriver configuration"
	reasonBridgeSetting      = "configure this feature in the bridge configuration (fairlead-bridge.yml)"
)

// knownKeys returns all known keys. As in the Armory Scale Agent, keys are case-insensitive; its documentation spells
// some of them in two ways.
func knownKeys() map[string]keySpec {
	return map[string]keySpec{
		"clouddriver": mappingKey(clouddriverKeys()),
		"kubernetes":  mappingKey(kubernetesKeys()),
		"logging":     mappingKey(loggingKeys()),
		"pprof":       mappingKey(map[string]keySpec{"enabled": supportedKey(typeBool), "port": supportedKey(typeInt)}),
		"prometheus": mappingKey(map[string]keySpec{"enabled": supportedKey(typeBool), "port": supportedKey(typeInt),
			"replacedNames": supportedKey(typeBool)}),
		"server": mappingKey(serverKeys()),
		"secrets": mappingKey(map[string]keySpec{"refreshSeconds": supportedKey(typeInt), "vault": mappingKey(mergeKeys(
			supportedKeys(typeBool, "enabled", "noProxy"),
			supportedKeys(typeString, "url", "authMethod", "role", "path", "username", "password", "userAuthPath",
				"namespace", "token", "roleId", "secretId"),
			supportedKeys(typeFile, "passwordFile", "tokenFile", "secretIdFile", "serviceAccountTokenFile"),
			map[string]keySpec{"tls": mappingKey(mergeKeys(supportedKeys(typeBool, "insecureSkipVerify"), supportedKeys(typeString, "serverName"),
				supportedKeys(typeFile, "cacertFile", "clientCertFile", "clientKeyFile")))}))}),
		"tasks":                  obsoleteMappingKey(reasonNoThrottling),
		"timeoutSeconds":         supportedKey(typeInt),
		"zoneId":                 supportedKey(typeString),
		"dynamicAccountsEnabled": supportedKey(typeBool),
		"dynamicAccounts":        obsoleteMappingKey(reasonBridgeSetting),
		"balanceConnection":      obsoleteKey(typeBool, "bridges balance agents automatically"),
		"clouddriverNamespace":   obsoleteKey(typeString, "bridges balance agents automatically"),
		"domainName":             obsoleteKey(typeString, "bridges balance agents automatically"),
		"local":                  obsoleteMappingKey("this was a development mode of the Armory Scale Agent"),
		"hub":                    obsoleteMappingKey("Armory Cloud has been discontinued; set the bridge address in clouddriver.grpc"),
		"certFile": unsafeKey(typeString,
			"this certificate is not trusted; set the CA in clouddriver.tls.cacertFile or the CA pin in clouddriver.tls.pin"),
	}
}

func clouddriverKeys() map[string]keySpec {
	return map[string]keySpec{
		"grpc":     supportedKey(typeString),
		"insecure": supportedKey(typeBool),
		"tls": mappingKey(map[string]keySpec{
			"serverName": supportedKey(typeString),
			"cacertFile": supportedKey(typeFile),
			"pin":        supportedKey(typeString),
			"insecureSkipVerify": unsafeKey(typeBool,
				"the agent always verifies the bridge certificate to protect its token; set clouddriver.tls.pin to the CA pin from `fairlead status`"),
			"proxied":               supportedKey(typeBool),
			"clientCertFile":        supportedKey(typeFile),
			"clientKeyFile":         supportedKey(typeFile),
			"clientKeyFilePassword": keyAllowingSecretReference(typeString),
			"clientKeyPassword":     keyAllowingSecretReference(typeString),
			"clientKeyPasswordFile": supportedKey(typeFile),
		}),
		"auth": mappingKey(map[string]keySpec{
			"token":                   keyAllowingSecretReference(typeString),
			"tokenFile":               keyAllowingSecretReference(typeFile),
			"plaintext":               supportedKey(typeBool),
			"serviceAccountTokenFile": supportedKey(typeFile),
			"certificateFile":         supportedKey(typeFile),
			"certificateSecret":       supportedKey(typeString),
			"tokenCommand": mappingKey(map[string]keySpec{
				"command": supportedKey(typeString), "args": supportedKey(typeStringList),
				"format": supportedKey(typeString), "refreshIntervalSeconds": supportedKey(typeInt),
			}),
		}),
		"noProxy":                   supportedKey(typeBool),
		"keepAliveHeartbeatSeconds": obsoleteKey(typeInt, reasonBridgeSetsHeartbeat),
		"keepAliveTimeOutSeconds":   obsoleteKey(typeInt, reasonBridgeSetsHeartbeat),
		"keepAliveOperationSeconds": obsoleteKey(typeInt, reasonBridgeSetsHeartbeat),
		"backoff": mappingKey(map[string]keySpec{
			"baseDelay": supportedKey(typeInt), "multiplier": supportedKey(typeNumber),
			"jitter": supportedKey(typeNumber), "maxDelay": supportedKey(typeInt),
		}),
		"responseRetries":           obsoleteMappingKey("the agent keeps each result until the bridge acknowledges it"),
		"retries":                   obsoleteMappingKey("the agent keeps each result until the bridge acknowledges it"),
		"cacheRetryIntervalSeconds": obsoleteKey(typeInt, "unacknowledged cache updates are resent automatically"),
		"dynamicAccountsEnabled":    supportedKey(typeBool),
	}
}

func kubernetesKeys() map[string]keySpec {
	apply := map[string]keySpec{
		"enabled": supportedKey(typeString),
		"clearManagedFields": obsoleteKey(typeString,
			"as with kubectl, an apply never clears managed fields, so the fields that only another field manager owns stay"),
		"manifestDefaults": obsoleteKey(typeString, "since Kubernetes 1.22, applied manifests do not need default values"),
	}
	return map[string]keySpec{
		"accounts":           mappingListKey(accountKeys()),
		"noProxy":            supportedKey(typeBool),
		"reconnectTimeoutMs": supportedKey(typeInt),
		"watchCheckSeconds":  supportedKey(typeInt),
		"cacheFields":        {valueType: typeString, nullErrorMessage: "has no value; set it to reduced or full"},
		"execPlugins":        supportedKey(typeStringList),
		"impersonate": mappingKey(map[string]keySpec{"enabled": supportedKey(typeBool),
			"prefix": supportedKey(typeString), "groups": supportedKey(typeStringList)}),
		"cacheGroupSize":    obsoleteKey(typeInt, reasonNoThrottling),
		"cacheGroupDelayMs": obsoleteKey(typeInt, reasonNoThrottling),
		"retries": obsoleteMappingKey(
			"the agent retries conflicts as kubectl does, and callers retry reads"),
		// The following keys are accepted because users copy Clouddriver's entire kubernetes section into the agent
		// configuration (KubernetesConfigurationProperties, 1.26 to 2026.3).
		"enabled":                 obsoleteKey(typeBool, "all listed accounts are enabled"),
		"primaryAccount":          obsoleteKey(typeString, reasonClouddriverSetting),
		"kubectl":                 obsoleteMappingKey(reasonNoKubectl),
		"jobExecutor":             obsoleteMappingKey(reasonNoKubectl),
		"cache":                   obsoleteMappingKey("cache.policies in fairlead-bridge.yml controls what is cached"),
		"oAuth":                   obsoleteMappingKey(reasonClouddriverSetting),
		"loadNamespacesInAccount": obsoleteKey(typeBool, reasonClouddriverSetting),
		"verifyAccountHealth":     obsoleteKey(typeBool, reasonClouddriverSetting),
		"dynamicAccountsOnly":     supportedKey(typeBool),
		"serverSideApply": mappingKey(mergeKeys(apply, map[string]keySpec{
			"kinds": mappingListKey(mergeKeys(apply, map[string]keySpec{"kind": supportedKey(typeString)})),
		})),
	}
}

func loggingKeys() map[string]keySpec {
	return mergeKeys(supportedKeys(typeString, "level", "format", "file"), supportedKeys(typeBool, "multiWrite",
		"localTime", "compress"),
		supportedKeys(typeInt, "maxSizeMb", "maxAgeDays", "maxBackups"), map[string]keySpec{
			"fields": supportedKey(typeAny),
			"remote": obsoleteMappingKey("the agent does not send logs to a vendor"),
		})
}

func serverKeys() map[string]keySpec {
	return map[string]keySpec{
		"host": supportedKey(typeString), "port": supportedKey(typeInt),
		// Declare the file paths as typeString instead of typeFile, because they must be validated only if
		// server.ssl.enabled is true.
		"ssl": mappingKey(mergeKeys(supportedKeys(typeBool, "enabled"), supportedKeys(typeString, "certFile", "keyFile", "caCertFile", "clientAuth"),
			map[string]keySpec{"keyPassword": keyAllowingSecretReference(typeString), "keyFilePassword": keyAllowingSecretReference(typeString)})),
	}
}

// accountKeys returns the known keys of an account. Besides the keys of the Armory Scale Agent, it includes the keys of
// Clouddriver's ManagedAccount, because users copy accounts from the Clouddriver configuration.
func accountKeys() map[string]keySpec {
	return map[string]keySpec{
		"name": supportedKey(typeString), "kubeconfigFile": keyAllowingSecretReference(typeFile),
		"kubeconfigContents": keyAllowingSecretReference(typeString),
		"serviceAccount":     supportedKey(typeBool), "context": supportedKey(typeString),
		"insecure": supportedKey(typeBool), "noProxy": supportedKey(typeBool), "server": supportedKey(typeString),
		"defaultNamespace": supportedKey(typeString),
		"namespaces":       supportedKey(typeStringList), "omitNamespaces": supportedKey(typeStringList),
		"kinds": supportedKey(typeStringList), "omitKinds": supportedKey(typeStringList),
		"onlyNamespacedResources": supportedKey(typeBool), "onlySpinnakerManaged": supportedKey(typeBool),
		"metrics": supportedKey(typeBool),
		"customResourceDefinitions": mappingListKey(map[string]keySpec{"kind": supportedKey(typeString),
			"scope": supportedKey(typeString)}),
		"permissions": {valueType: typeAny, nullErrorMessage: noRolesMessage},

		"environment": supportedKey(typeString), "accountType": supportedKey(typeString),
		"debug": supportedKey(typeBool), "namingStrategy": supportedKey(typeString),
		"requiredGroupMembership": {valueType: typeStringList, nullErrorMessage: noRolesMessage}, "cacheAllApplicationRelationships": supportedKey(typeBool),
		"customResources": mappingListKey(map[string]keySpec{
			"kubernetesKind": supportedKey(typeString), "spinnakerKind": supportedKey(typeString),
			"deployPriority": supportedKey(typeString),
			"versioned":      supportedKey(typeBool), "namespaced": supportedKey(typeBool),
		}),
		"cachingPolicies": mappingListKey(map[string]keySpec{"kubernetesKind": supportedKey(typeString),
			"maxEntriesPerAgent": supportedKey(typeInt)}),
		"rawResourcesEndpointConfig": supportedKey(typeAny),
		"labels":                     supportedKey(typeAny),

		"zoneId":                       obsoleteKey(typeString, reasonDynamicAccountsAPI),
		"kubeconfigAgent":              obsoleteKey(typeString, reasonDynamicAccountsAPI),
		"kubectlRequestTimeoutSeconds": obsoleteKey(typeInt, reasonNoKubectl+"; use timeoutSeconds to limit short read requests"),
		"serviceAccountName":           obsoleteKey(typeString, "set serviceAccount: true to use the pod's service account"),
		"maxResumableResourceAgeMs":    obsoleteKey(typeInt, reasonResumesFromState),
		"skipServerSideApply": obsoleteKey(typeBool,
			"the agent uses client-side apply unless kubernetes.serverSideApply or the deploy stage enables server-side apply"),
		"skipManifestDefaults": obsoleteKey(typeBool, "the agent does not add default values to manifests"),
		"oAuthScopes": obsoleteKey(typeStringList,
			"Kubernetes clients no longer support the gcp auth provider; use a token or an exec plugin in the kubeconfig"),
		"oAuthServiceAccount": obsoleteKey(typeString,
			"Kubernetes clients no longer support the gcp auth provider; use a token or an exec plugin in the kubeconfig"),
		"kubectlExecutable": obsoleteKey(typeString, reasonNoKubectl),
		"kubectlPath":       obsoleteKey(typeString, reasonNoKubectl),
		"cluster":           obsoleteKey(typeString, reasonUseContext),
		"user":              obsoleteKey(typeString, reasonUseContext),
		"skin":              obsoleteKey(typeString, "only older versions of Deck used this setting"),
		"oAuthTokenCommand": obsoleteKey(typeAny, "use an exec plugin in the kubeconfig"),
		"streamingCaching": obsoleteKey(typeAny,
			"the agent always uses watches, regardless of how Clouddriver caches its own accounts"),
		"cacheThreads":         obsoleteKey(typeInt, reasonNoPolling),
		"cacheIntervalSeconds": obsoleteKey(typeInt, reasonNoPolling),
		"checkPermissionsOnStartup": obsoleteKey(typeBool,
			"the agent always checks each kind, and skips and reports forbidden kinds"),
		"liveManifestCalls":         obsoleteKey(typeBool, "Clouddriver always reads live manifests"),
		"providerVersion":           obsoleteKey(typeString, "Clouddriver has only one Kubernetes provider version"),
		"configureImagePullSecrets": obsoleteKey(typeBool, "only Clouddriver's legacy Kubernetes provider used this setting"),
		"dockerRegistries":          obsoleteKey(typeAny, "only Clouddriver's legacy Kubernetes provider used this setting"),
		"type":                      obsoleteKey(typeString, "all accounts are Kubernetes accounts"),
	}
}
