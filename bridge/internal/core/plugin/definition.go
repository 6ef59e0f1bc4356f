package plugin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/proto/cats"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// defaultDeployPriority is the deploy priority of a discovered custom resource that specifies none. It is the value
// that Clouddriver uses for unregistered custom resources, and makes Clouddriver deploy them last.
const defaultDeployPriority = "1000"

// accountToProto converts an account to the message that the plugin receives. See WatchAccountsRequest for compact.
func accountToProto(a call.Account, polling, compact bool) (*clouddriverv1.Account, error) {
	settings := accountDefinition(a, compact)
	var declaredKinds []string
	if polling && !a.IsGroup {
		settings["cacheThreads"] = 1
		for _, r := range a.Declaration.GetCustomResources() {
			declaredKinds = append(declaredKinds,
				qualifyKind(r.GetKubernetesKind(), a.ClusterInfo.GetCustomResources()))
		}
	}
	definition, err := structpb.NewStruct(settings)
	if err != nil {
		return nil, fmt.Errorf("account %q: %w", a.Declaration.GetName(), err)
	}
	m := &clouddriverv1.Account{Name: a.Declaration.GetName(), Definition: definition, Group: a.IsGroup,
		DeclaredCustomKinds: declaredKinds, DefaultNamespace: a.Declaration.GetDefaultNamespace()}
	if !compact {
		m.Types, m.CachingAgents = cacheTypesAndAgents(a)
	}
	return m, nil
}

// cacheTypesAndAgents returns the table types and the Clouddriver caching agent names that the account's rows may have.
// Clouddriver's cleanup deletes the rows of any caching agent that is not listed. A custom kind has one of two caching
// agent names, depending on whether it is declared. Both names are listed, because an extra name is harmless.
func cacheTypesAndAgents(a call.Account) (types, agents []string) {
	all := slices.Concat(cats.DefaultTypes(), []cats.Type{cats.Applications, cats.Clusters}, a.ExtraTableTypes)
	for _, kind := range a.Declaration.GetKinds() {
		all = append(all, cats.ParseType(kind))
	}
	for _, r := range a.Declaration.GetCustomResources() {
		all = append(all, cats.ParseType(r.GetKubernetesKind()))
	}
	// Always list the caching agent for undeclared custom kinds, because the account may start caching such a kind at
	// any time.
	addRowAgent := func(t cats.Type, custom bool) {
		// The dialects differ only if the name is long.
		for _, dialect := range []cats.Dialect{cats.MySQL, cats.PostgreSQL} {
			agent := dialect.AgentName(a.Declaration.GetName(), t, custom)
			agents = append(agents, agent)
			// Clouddriver's cleanup drops everything up to the first colon, even if it is part of the account name.
			if _, rest, found := strings.Cut(agent, ":"); found {
				agents = append(agents, rest)
			}
		}
	}
	addRowAgent("Any.example.com", false)
	add := func(t cats.Type, custom bool) {
		addRowAgent(t, custom)
		// A link's rel_agent column has the form "TYPE:AGENT", and Clouddriver's cleanup looks up only the AGENT part.
		// List that part too. It differs from the caching agent's name if the value was shortened to fit the column.
		if _, agent, found := strings.Cut(cats.RelAgentName(a.Declaration.GetName(), t, custom), ":"); found {
			agents = append(agents, agent)
		}
	}
	for _, t := range all {
		types = append(types, string(t))
		add(t, false)
		if !t.Native() && t != cats.Applications && t != cats.Clusters {
			add(t, true)
		}
	}
	return sortedUnique(types), sortedUnique(agents)
}

func sortedUnique(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// accountDefinition returns the account as a KubernetesAccountProperties.ManagedAccount. Fields that the agent left
// empty are omitted, so that Clouddriver's defaults apply. These fields are always set:
//   - kubectlExecutable routes every command to the plugin's executor.
//   - serviceAccount makes commands run without a kubeconfig or context.
//   - cacheThreads and checkPermissionsOnStartup keep Clouddriver from polling the cluster, except in polling mode.
//   - streamingCaching keeps Clouddriver from watching the cluster. Releases without that feature ignore the field.
//   - metrics is false unless the agent enables it, because it costs a "kubectl top" command on first use.
func accountDefinition(a call.Account, compact bool) map[string]any {
	d := a.Declaration
	m := map[string]any{
		"name":                      d.GetName(),
		"kubectlExecutable":         "agent://" + d.GetName(),
		"serviceAccount":            true,
		"cacheThreads":              0,
		"checkPermissionsOnStartup": false,
		"streamingCaching":          map[string]any{"enabled": false},
		"metrics":                   d.GetMetrics(),
	}
	setIfNotEmpty(m, "environment", d.GetEnvironment())
	setIfNotEmpty(m, "accountType", d.GetAccountType())
	setIfNotEmpty(m, "namingStrategy", d.GetNamingStrategy())
	setListIfNotEmpty(m, "namespaces", d.GetNamespaces())
	setListIfNotEmpty(m, "omitNamespaces", d.GetOmitNamespaces())
	setListIfNotEmpty(m, "kinds", d.GetKinds())
	setListIfNotEmpty(m, "omitKinds", d.GetOmitKinds())
	setListIfNotEmpty(m, "requiredGroupMembership", d.GetRequiredGroupMembership())
	setIfTrue(m, "onlySpinnakerManaged", d.GetOnlySpinnakerManaged())
	setIfTrue(m, "debug", d.GetDebug())
	setIfTrue(m, "cacheAllApplicationRelationships", d.GetCacheAllApplicationRelationships())
	if permissions := d.GetPermissions(); len(permissions) > 0 {
		p := map[string]any{}
		for authorization, roles := range permissions {
			p[authorization] = toAnySlice(roles.GetRoles())
		}
		m["permissions"] = p
	}
	if policies := d.GetCachingPolicies(); len(policies) > 0 {
		list := make([]any, 0, len(policies))
		for _, p := range policies {
			list = append(
				list,
				map[string]any{
					"kubernetesKind":     p.GetKubernetesKind(),
					"maxEntriesPerAgent": p.GetMaxEntriesPerAgent(),
				},
			)
		}
		m["cachingPolicies"] = list
	}
	if raw := d.GetRawResources(); raw != nil {
		// KubernetesRawResourceProvider (1.28 to 2026.3) filters cached resources with these expressions.
		config := map[string]any{}
		setListIfNotEmpty(config, "kindExpressions", raw.GetKindExpressions())
		setListIfNotEmpty(config, "omitKindExpressions", raw.GetOmitKindExpressions())
		m["rawResourcesEndpointConfig"] = config
	}
	if resources := customResourceDefinitions(a, compact); len(resources) > 0 {
		m["customResources"] = resources
	}
	return m
}

// undeclaredResources returns the custom resources that were discovered in the cluster and that the account does not
// declare. Clouddriver needs them because it does not poll these accounts. For a kind that it does not know,
// Clouddriver would try to delete "none/NAME".
func undeclaredResources(a call.Account) []*linkv1.CustomResource {
	discovered := a.ClusterInfo.GetCustomResources()
	if len(a.Declaration.GetCustomResources()) == 0 {
		return discovered
	}
	declared := map[string]bool{}
	for _, r := range a.Declaration.GetCustomResources() {
		declared[strings.ToLower(qualifyKind(r.GetKubernetesKind(), discovered))] = true
	}
	return slices.DeleteFunc(slices.Clone(discovered), func(r *linkv1.CustomResource) bool {
		return declared[strings.ToLower(r.GetKubernetesKind())]
	})
}

// customResourceDefinitions returns an account's customResources. Each entry costs Clouddriver about 17 KiB of heap, so
// the undeclared resources are included only for a plugin that does not support compact lists.
func customResourceDefinitions(a call.Account, compact bool) []any {
	// Keys are lowercase, because Clouddriver compares kinds case-insensitively and rejects an account with duplicates.
	byKind := map[string]map[string]any{}
	if !compact {
		for _, r := range undeclaredResources(a) {
			priority := cmp.Or(r.GetDeployPriority(), defaultDeployPriority)
			byKind[strings.ToLower(r.GetKubernetesKind())] = customResourceDefinition(r, priority)
		}
	}
	for _, r := range a.Declaration.GetCustomResources() {
		m := customResourceDefinition(r, r.GetDeployPriority())
		full := qualifyKind(r.GetKubernetesKind(), a.ClusterInfo.GetCustomResources())
		// Keep the declared spelling of the kind, unless qualifyKind added an API group. Clouddriver uses that spelling
		// in stage results (CanDelete.delete, 1.28 to 2026.3) and in spinnakerKindMap, and pipelines compare these
		// strings.
		if !strings.EqualFold(full, r.GetKubernetesKind()) {
			m["kubernetesKind"] = full
		}
		byKind[strings.ToLower(full)] = m
	}
	kinds := slices.Sorted(maps.Keys(byKind))
	list := make([]any, 0, len(kinds))
	for _, kind := range kinds {
		list = append(list, byKind[kind])
	}
	return list
}

// qualifyKind adds the API group to a kind that was declared without one, which is the form that Clouddriver required
// before 1.13. It returns kind unchanged unless exactly one discovered custom resource matches. Kinds that are built
// into Clouddriver need no API group.
func qualifyKind(kind string, discovered []*linkv1.CustomResource) string {
	if strings.Contains(kind, ".") || cats.ParseType(kind).Native() {
		return kind
	}
	full := ""
	for _, r := range discovered {
		name, _, _ := strings.Cut(r.GetKubernetesKind(), ".")
		switch {
		case !strings.EqualFold(name, kind):
		case full != "":
			return kind
		default:
			full = r.GetKubernetesKind()
		}
	}
	return cmp.Or(full, kind)
}

func customResourceDefinition(r *linkv1.CustomResource, priority string) map[string]any {
	m := map[string]any{
		"kubernetesKind": r.GetKubernetesKind(),
		"versioned":      r.GetVersioned(),
		"namespaced":     r.GetNamespaced(),
	}
	setIfNotEmpty(m, "spinnakerKind", r.GetSpinnakerKind())
	setIfNotEmpty(m, "deployPriority", priority)
	return m
}

func setIfNotEmpty(m map[string]any, key, value string) {
	if value != "" {
		m[key] = value
	}
}

func setListIfNotEmpty(m map[string]any, key string, values []string) {
	if len(values) > 0 {
		m[key] = toAnySlice(values)
	}
}

func setIfTrue(m map[string]any, key string, value bool) {
	if value {
		m[key] = true
	}
}

func toAnySlice(values []string) []any {
	list := make([]any, 0, len(values))
	for _, v := range values {
		list = append(list, v)
	}
	return list
}
