package builtin

import "slices"

// Property says what happens to a property of Clouddriver's ManagedAccount when an agent takes over the account.
type Property struct {
	// IsInherited is true if the agent's declaration must have the value. Any other property is irrelevant to it.
	IsInherited bool
	Reason      string
}

// Properties returns every known property by its name in JSON. The name of a nested property is "parent.child".
func Properties() map[string]Property {
	inherited := func(reason string) Property { return Property{IsInherited: true, Reason: reason} }
	irrelevant := func(reason string) Property { return Property{Reason: reason} }
	credentials := irrelevant("the agent has its own credentials; a handover compares their cluster, default namespace and access")
	polling := irrelevant("it tunes how Clouddriver fills the cache, which the bridge decides for agent accounts")
	derived := irrelevant("Clouddriver derives it from the expressions")

	return map[string]Property{
		"name":                             inherited("pipelines refer to it"),
		"defaultNamespace":                 inherited("Clouddriver uses it instead of the kubeconfig's namespace"),
		"environment":                      inherited("Deck and expressions read it"),
		"accountType":                      inherited("Deck and expressions read it"),
		"namespaces":                       inherited("it limits deploys and views"),
		"omitNamespaces":                   inherited("it limits deploys and views"),
		"kinds":                            inherited("it limits views"),
		"omitKinds":                        inherited("it limits views"),
		"onlySpinnakerManaged":             inherited("it limits views"),
		"cacheAllApplicationRelationships": inherited("it adds resources to applications"),
		"metrics":                          inherited("it adds pod metrics to views"),
		"debug":                            inherited("it selects how much operations log"),
		"namingStrategy":                   inherited("it assigns resources to applications"),
		"permissions":                      inherited("it limits who can use the account"),
		"requiredGroupMembership":          inherited("it limits who can use the account"),

		"customResources":                inherited("it registers kinds"),
		"customResources.kubernetesKind": inherited("it identifies the entry"),
		"customResources.spinnakerKind":  inherited("it selects the kind's view"),
		"customResources.deployPriority": inherited("it orders a deploy"),
		"customResources.versioned":      inherited("it changes the names of deployed resources"),
		"customResources.namespaced":     inherited("it decides whether a namespace override applies"),

		"cachingPolicies":                    inherited("it limits views"),
		"cachingPolicies.kubernetesKind":     inherited("it identifies the entry"),
		"cachingPolicies.maxEntriesPerAgent": inherited("it limits views"),

		"rawResourcesEndpointConfig":                     inherited("it limits the view of raw resources"),
		"rawResourcesEndpointConfig.kindExpressions":     inherited("it limits the view of raw resources"),
		"rawResourcesEndpointConfig.omitKindExpressions": inherited("it limits the view of raw resources"),
		"rawResourcesEndpointConfig.kindPatterns":        derived,
		"rawResourcesEndpointConfig.omitKindPatterns":    derived,

		"context":             credentials,
		"kubeconfigContents":  credentials,
		"kubeconfigFile":      credentials,
		"oauthScopes":         credentials,
		"oauthServiceAccount": credentials,
		"serviceAccount":      credentials,

		"cache": irrelevant("it has Clouddriver's global settings; a handover compares them with the caching policy"),

		"cacheIntervalSeconds": polling,
		"cacheThreads":         polling,
		"streamingCaching":     polling,

		"checkPermissionsOnStartup":    irrelevant("the agent always detects the kinds that it cannot read"),
		"kubectlExecutable":            irrelevant("the agent runs no kubectl"),
		"kubectlRequestTimeoutSeconds": irrelevant("the agent runs no kubectl, and each operation has a deadline"),
		"type":                         irrelevant("it is the same for every Kubernetes account"),
	}
}

// PropertyNames returns the sorted names of the properties of a ManagedAccount, as Properties spells them.
func PropertyNames(account map[string]any) []string {
	var names []string
	for name := range account {
		names = append(names, name)
	}
	for _, parent := range []string{"customResources", "cachingPolicies", "rawResourcesEndpointConfig"} {
		entries, isList := account[parent].([]any)
		if !isList {
			entries = []any{account[parent]}
		}
		for _, entry := range entries {
			children, _ := entry.(map[string]any)
			for child := range children {
				names = append(names, parent+"."+child)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
