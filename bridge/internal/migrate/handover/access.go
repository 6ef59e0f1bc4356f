package handover

import (
	"cmp"
	"maps"
	"slices"
	"strings"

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

// requiredAccess returns the access that the account's views and pipelines need.
func requiredAccess(account *linkv1.Account, deployed []*linkv1.DeployedResource) accessSet {
	required := accessSet{}
	for _, namespace := range namespacesOf(account) {
		for _, k := range viewKinds {
			if includesKind(account, k.kind) {
				required.add(k.group, k.resource, namespace, "get", "list", "watch")
			}
		}
		required.add("", "events", namespace, "list")
		required.add("", "pods/log", namespace, "get")
		if includesKind(account, "job") {
			required.add("batch", "jobs", namespace, "create") // A Run Job stage often leaves no resource.
		}
	}

	for _, r := range deployed {
		required.add(r.GetGroup(), r.GetResource(), r.GetNamespace(),
			"get", "list", "watch", "create", "update", "patch", "delete")
		if isScalable(r) {
			required.add(r.GetGroup(), r.GetResource()+"/scale", r.GetNamespace(), "patch")
		}
	}
	return required
}

// optionalAccess returns the access to common kinds that the default RBAC level omits. A pipeline can need it although
// no such resource exists now.
func optionalAccess(account *linkv1.Account) accessSet {
	optional := accessSet{}
	add := func(k resourceKind, namespace string) {
		if includesKind(account, k.kind) {
			optional.add(k.group, k.resource, namespace, "create")
		}
	}
	for _, namespace := range namespacesOf(account) {
		add(resourceKind{"role", rbacGroup, "roles"}, namespace)
		add(resourceKind{"roleBinding", rbacGroup, "rolebindings"}, namespace)
	}
	add(resourceKind{"namespace", "", "namespaces"}, "")
	add(resourceKind{"clusterRole", rbacGroup, "clusterroles"}, "")
	add(resourceKind{"customResourceDefinition", "apiextensions.k8s.io", "customresourcedefinitions"}, "")
	return optional
}

// namespacesOf returns the account's namespaces. An empty name stands for all namespaces.
func namespacesOf(account *linkv1.Account) []string {
	if len(account.GetNamespaces()) == 0 {
		return []string{""}
	}
	return account.GetNamespaces()
}

func includesKind(account *linkv1.Account, kind string) bool {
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
