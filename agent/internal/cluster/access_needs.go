package cluster

import (
	"maps"
	"slices"
	"strings"

	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fairlead/fairlead/internal/accessreport"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
)

// This file selects the permissions that the access checks cover.

// permission is one verb on one resource.
type permission struct {
	verb, group, resource, subresource string
	isClusterScoped                    bool
}

// String returns the permission for users, such as "patch deployments.apps/scale".
func (p permission) String() string {
	resource := strings.TrimSuffix(p.resource+"."+p.group, ".")
	return p.verb + " " + strings.TrimSuffix(resource+"/"+p.subresource, "/")
}

// isGrantedBy reports whether an RBAC rule grants the permission.
func (p permission) isGrantedBy(rule authorizationv1.ResourceRule) bool {
	if len(rule.ResourceNames) > 0 && !slices.Contains(rule.ResourceNames, "*") {
		return false
	}
	if !matchesRuleField(rule.Verbs, p.verb) || !matchesRuleField(rule.APIGroups, p.group) {
		return false
	}
	if p.subresource == "" {
		return matchesRuleField(rule.Resources, p.resource)
	}
	return matchesRuleField(rule.Resources, p.resource+"/"+p.subresource) ||
		slices.Contains(rule.Resources, "*/"+p.subresource)
}

func matchesRuleField(field []string, value string) bool {
	return slices.Contains(field, value) || slices.Contains(field, "*")
}

// accessNeed is a set of permissions by the names of their kinds.
type accessNeed struct {
	verbs, kinds []string
	subresource  string
}

// accessNeeds returns what deploys and views use. The most important permissions come first, because only a few are
// reviewed if the cluster cannot list the account's rules.
func (r *watchManager) accessNeeds(plan watchPlan) []accessNeed {
	deployed := []string{"deployment", "service", "configMap", "secret", "replicaSet", "statefulSet", "daemonSet",
		"job", "cronJob", "ingress", "horizontalPodAutoscaler"}
	var cached, custom []string
	for _, t := range slices.Sorted(maps.Keys(plan.kindsToWatch)) {
		cached = append(cached, string(t))
	}
	for _, k := range r.cluster.account.CustomKinds {
		custom = append(custom, k.Kind)
	}

	deployVerbs := []string{"patch", "create", "get", "list", "update", "delete"}
	return []accessNeed{
		{verbs: []string{"patch"}, kinds: []string{"deployment"}},
		{verbs: []string{"list"}, kinds: []string{"pod"}},
		{verbs: []string{"create", "list"}, kinds: []string{"deployment"}},
		{verbs: deployVerbs, kinds: deployed},
		{verbs: []string{"get", "delete"}, kinds: []string{"pod"}},
		{verbs: []string{"get"}, kinds: []string{"pod"}, subresource: "log"},
		{verbs: []string{"patch"}, kinds: []string{"deployment", "replicaSet", "statefulSet"}, subresource: "scale"},
		{verbs: []string{"list"}, kinds: []string{"event"}},
		{verbs: deployVerbs, kinds: custom},
		{verbs: []string{"list", "watch"}, kinds: cached},
	}
}

// updateNeededPermissions passes the permissions for the account's kinds to the access checks.
func (r *watchManager) updateNeededPermissions(catalog *catalog, plan watchPlan) {
	var needed []permission
	if r.cluster.impersonates {
		needed = append(needed, permission{verb: "impersonate", resource: "users", isClusterScoped: true})
	}
	filter := r.kindFilter(catalog, nil) // The cache policy does not limit deploys.
	for _, need := range r.accessNeeds(plan) {
		for _, p := range need.resolve(catalog, filter.excludes) {
			if len(needed) < accessreport.MaxPermissions && !slices.Contains(needed, p) {
				needed = append(needed, p)
			}
		}
	}

	if previous := r.cluster.neededPermissions.Load(); previous == nil || !slices.Equal(*previous, needed) {
		r.cluster.neededPermissions.Store(&needed)
		wake.Notify(r.cluster.accessCheckRequests)
	}
}

// resolve returns the permissions for the kinds that the API server serves, verb by verb.
func (n accessNeed) resolve(catalog *catalog, isExcluded func(cats.Type) bool) (permissions []permission) {
	for _, verb := range n.verbs {
		for _, kind := range n.kinds {
			m, err := catalog.cachedMapping(kind)
			if err != nil || m == nil || isExcluded(cacheTypeOf(m)) {
				continue
			}
			permissions = append(permissions, permission{verb: verb, group: m.Resource.Group,
				resource: m.Resource.Resource, subresource: n.subresource,
				isClusterScoped: m.Scope.Name() != meta.RESTScopeNameNamespace})
		}
	}
	return permissions
}
