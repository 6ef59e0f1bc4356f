package handover

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const rbacGroup = "rbac.authorization.k8s.io"

// access is a comparable linkv1.Access.
type access struct{ verb, group, resource, namespace string }

func (a access) qualifiedResource() string {
	if a.group == "" {
		return a.resource
	}
	name, subresource, hasSubresource := strings.Cut(a.resource, "/")
	if hasSubresource {
		return name + "." + a.group + "/" + subresource
	}
	return name + "." + a.group
}

// ownerEquivalent returns the access with which the current owner does what the agent needs a for.
func (a access) ownerEquivalent() access {
	if a.group == "events.k8s.io" {
		a.group = "" // Both groups serve the same events.
	}
	switch a.verb {
	case "watch":
		a.verb = "list" // Clouddriver polls.
	case "escalate":
		a.verb = "patch" // An owner that has a role's permissions needs neither "escalate" nor "bind".
	case "bind":
		a.verb = "patch"
		a.resource = "rolebindings"
	}
	return a
}

type accessSet map[access]bool

func (s accessSet) add(group, resource, namespace string, verbs ...string) {
	for _, verb := range verbs {
		s[access{verb, group, resource, namespace}] = true
	}
}

// addKind ignores the namespace if the kind is cluster-scoped.
func (s accessSet) addKind(k inspect.Kind, namespace string, verbs ...string) {
	if !k.IsNamespaced {
		namespace = ""
	}
	s.add(k.Group, k.Resource, namespace, verbs...)
}

// in returns the same access in each of the namespaces.
func (s accessSet) in(namespaces ...string) accessSet {
	result := accessSet{}
	for _, namespace := range namespaces {
		for a := range s {
			result.add(a.group, a.resource, namespace, a.verb)
		}
	}
	return result
}

func (s accessSet) filter(keep func(access) bool) accessSet {
	result := maps.Clone(s)
	maps.DeleteFunc(result, func(a access, _ bool) bool { return !keep(a) })
	return result
}

func (s accessSet) minus(other accessSet) accessSet {
	return s.filter(func(a access) bool { return !other[a] })
}

func (s accessSet) includes(other accessSet) bool { return len(other.minus(s)) == 0 }

func combine(sets ...accessSet) accessSet {
	result := accessSet{}
	for _, s := range sets {
		maps.Copy(result, s)
	}
	return result
}

func (s accessSet) addMessages(list []*linkv1.Access) {
	for _, a := range list {
		s.add(a.GetGroup(), a.GetResource(), a.GetNamespace(), a.GetVerb())
	}
}

func (s accessSet) sorted() []access {
	return slices.SortedFunc(maps.Keys(s), func(a, b access) int {
		return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.resource, b.resource),
			cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.verb, b.verb))
	})
}

func (s accessSet) messages() []*linkv1.Access {
	var list []*linkv1.Access
	for _, a := range s.sorted() {
		list = append(list, &linkv1.Access{Verb: a.verb, Group: a.group, Resource: a.resource, Namespace: a.namespace})
	}
	return list
}

type resourceKind struct{ kind, group, resource string }

// viewKinds are the kinds in Spinnaker's views, which are cats.DefaultTypes.
var viewKinds = []resourceKind{
	{"cronJob", "batch", "cronjobs"},
	{"daemonSet", "apps", "daemonsets"},
	{"deployment", "apps", "deployments"},
	{"ingress", "networking.k8s.io", "ingresses"},
	{"job", "batch", "jobs"},
	{"networkPolicy", "networking.k8s.io", "networkpolicies"},
	{"pod", "", "pods"},
	{"replicaSet", "apps", "replicasets"},
	{"service", "", "services"},
	{"statefulSet", "apps", "statefulsets"},
}

// clusterWideRead is an access that every RBAC level of the chart grants, unless rbac.namespaces is set.
var clusterWideRead = access{verb: "list", resource: "pods"}

// fullAccess is every access in a namespace, or in the cluster if namespace is empty.
func fullAccess(namespace string) access { return access{"*", "*", "*", namespace} }

// deployVerbs are the verbs that deploys and views use.
var deployVerbs = []string{"get", "list", "watch", "create", "update", "patch", "delete"}

// requiredAccess returns the access that the account's views and pipelines need.
func requiredAccess(account *linkv1.Account, contents inspect.Contents) accessSet {
	required := accessSet{}
	for _, namespace := range without(namespacesOf(account), contents.MissingNamespaces) {
		for _, k := range viewKinds {
			if cachesKind(account, k.kind) {
				required.add(k.group, k.resource, namespace, "get", "list", "watch")
			}
		}
		required.add("", "events", namespace, "list")
		required.add("", "pods/log", namespace, "get")
		required.add("batch", "jobs", namespace, "create") // A Run Job stage often leaves no resource.

		for _, k := range customKinds(account, contents) {
			if slices.Contains(contents.Kinds, k) {
				required.addKind(k, namespace, deployVerbs...)
			}
		}
	}

	for _, r := range contents.Deployed {
		required.add(r.GetGroup(), r.GetResource(), r.GetNamespace(), deployVerbs...)
		if isScalable(r) {
			required.add(r.GetGroup(), r.GetResource()+"/scale", r.GetNamespace(), "patch")
		}
	}
	return required
}

// customKinds returns the kinds in the account's customResources. For a kind that the cluster does not serve yet, it
// assumes the regular plural.
func customKinds(account *linkv1.Account, contents inspect.Contents) []inspect.Kind {
	var kinds []inspect.Kind
	for _, r := range account.GetCustomResources() {
		name, group, _ := strings.Cut(strings.ToLower(r.GetKubernetesKind()), ".")
		i := slices.IndexFunc(contents.Kinds, func(k inspect.Kind) bool {
			hasGroup := group == "" || k.Group == group
			return hasGroup && strings.EqualFold(k.Name, name)
		})
		if i >= 0 {
			kinds = append(kinds, contents.Kinds[i])
		} else if group != "" {
			assumed := inspect.Kind{Group: group, Resource: kube.Plural(name), IsNamespaced: r.GetNamespaced()}
			kinds = append(kinds, assumed)
		}
	}
	return kinds
}

// optionalAccess returns the access to common kinds that the default RBAC level omits. A pipeline can need it although
// no such resource exists now.
func optionalAccess(account *linkv1.Account, contents inspect.Contents) accessSet {
	optional := accessSet{}
	for _, namespace := range without(namespacesOf(account), contents.MissingNamespaces) {
		optional.add(rbacGroup, "roles", namespace, "create")
		optional.add(rbacGroup, "rolebindings", namespace, "create")
	}
	optional.add("", "namespaces", "", "create")
	optional.add(rbacGroup, "clusterroles", "", "create")
	optional.add("apiextensions.k8s.io", "customresourcedefinitions", "", "create")
	return optional
}

// namespacesOf returns the account's namespaces. An empty name stands for all namespaces.
func namespacesOf(account *linkv1.Account) []string {
	if len(account.GetNamespaces()) == 0 {
		return []string{""}
	}
	return account.GetNamespaces()
}

func cachesKind(account *linkv1.Account, kind string) bool {
	isKind := func(name string) bool {
		unqualified, _, _ := strings.Cut(name, ".")
		return strings.EqualFold(unqualified, kind)
	}
	if len(account.GetKinds()) > 0 {
		return slices.ContainsFunc(account.GetKinds(), isKind)
	}
	return !slices.ContainsFunc(account.GetOmitKinds(), isKind)
}

func isScalable(r *linkv1.DeployedResource) bool {
	return r.GetGroup() == "apps" && slices.Contains([]string{"Deployment", "ReplicaSet", "StatefulSet"}, r.GetKind())
}
