package cats

import "strings"

// Type is the name of a Clouddriver table: "applications", "clusters", or a kind as Clouddriver's KubernetesKind class
// spells it, such as "replicaSet" or "CronTab.stable.example.com".
type Type string

// The logical types, which are not Kubernetes kinds.
const (
	Applications Type = "applications"
	Clusters     Type = "clusters"
)

// Kinds that need special handling.
const (
	typeDeployment  Type = "deployment"
	typeEvent       Type = "event"
	typeIngress     Type = "ingress"
	typeReplicaSet  Type = "replicaSet"
	typeSecret      Type = "secret"
	typeService     Type = "service"
	typeStatefulSet Type = "statefulSet"
	typePod         Type = "pod"
)

// SpinnakerKind is Spinnaker's category for a set of Kubernetes kinds.
type SpinnakerKind string

// The values of Clouddriver's SpinnakerKind enum.
const (
	ServerGroupManagers SpinnakerKind = "serverGroupManagers"
	ServerGroups        SpinnakerKind = "serverGroups"
	Instances           SpinnakerKind = "instances"
	LoadBalancers       SpinnakerKind = "loadBalancers"
	SecurityGroups      SpinnakerKind = "securityGroups"
	Configs             SpinnakerKind = "configs"
	Unclassified        SpinnakerKind = "unclassified"
)

// kindWithoutHandler marks kinds that Clouddriver recognizes but has no handler for. Its cacheAll setting skips them.
const kindWithoutHandler SpinnakerKind = ""

// builtinKinds lists the kinds that Clouddriver recognizes by name (KubernetesKind, and each handler's
// spinnakerKind()).
var builtinKinds = []struct {
	kind  Type
	alias string
	group SpinnakerKind
}{
	{"apiService", "", Unclassified},
	{"clusterRole", "", Unclassified},
	{"clusterRoleBinding", "", Unclassified},
	{"configMap", "cm", Configs},
	{"controllerRevision", "", Unclassified},
	{"cronJob", "", ServerGroups},
	{"csiDriver", "", kindWithoutHandler},
	{"csiNode", "", kindWithoutHandler},
	{"customResourceDefinition", "crd", Unclassified},
	{"daemonSet", "ds", ServerGroups},
	{typeDeployment, "deploy", ServerGroupManagers},
	{typeEvent, "", Unclassified},
	{"horizontalpodautoscaler", "hpa", Unclassified},
	{typeIngress, "", LoadBalancers},
	{"job", "", ServerGroups},
	{"limitRange", "", Unclassified},
	{"mutatingWebhookConfiguration", "", Unclassified},
	{"namespace", "ns", Unclassified},
	{"networkPolicy", "netpol", SecurityGroups},
	{"persistentVolume", "pv", Configs},
	{"persistentVolumeClaim", "pvc", Configs},
	{typePod, "po", Instances},
	{"podDisruptionBudget", "", Unclassified},
	{"podPreset", "", Unclassified},
	{"podSecurityPolicy", "", Unclassified},
	{typeReplicaSet, "rs", ServerGroups},
	{"role", "", Unclassified},
	{"roleBinding", "", Unclassified},
	{typeSecret, "", Configs},
	{typeService, "svc", LoadBalancers},
	{"serviceAccount", "sa", Unclassified},
	{typeStatefulSet, "", ServerGroups},
	{"storageClass", "sc", Unclassified},
	{"validatingWebhookConfiguration", "", Unclassified},
}

// builtinAPIGroups holds the API groups that are omitted from a type's name (KubernetesApiGroup.NATIVE_GROUPS).
var builtinAPIGroups = map[string]bool{
	"": true, "core": true, "batch": true, "apps": true, "extensions": true, "storage.k8s.io": true,
	"apiextensions.k8s.io": true, "apiregistration.k8s.io": true, "autoscaling": true,
	"admissionregistration.k8s.io": true, "policy": true, "scheduling.k8s.io": true, "settings.k8s.io": true,
	"authorization.k8s.io": true, "authentication.k8s.io": true, "rbac.authorization.k8s.io": true,
	"certificates.k8s.io": true, "networking.k8s.io": true,
}

var typesByName, spinnakerKinds = func() (map[string]Type, map[Type]SpinnakerKind) {
	kinds, groups := make(map[string]Type), make(map[Type]SpinnakerKind)
	for _, n := range builtinKinds {
		kinds[strings.ToLower(string(n.kind))] = n.kind
		groups[n.kind] = n.group
		if n.alias != "" {
			kinds[n.alias] = n.kind
		}
	}
	// Clouddriver uses "none" for an object without a kind.
	kinds["none"] = "none"
	return kinds, groups
}()

// TypeOf returns the type for an object's apiVersion and kind. For example, TypeOf("apps/v1", "ReplicaSet") is
// "replicaSet", and TypeOf("stable.example.com/v1", "CronTab") is "CronTab.stable.example.com". Built-in kinds are
// matched case-insensitively and by alias, such as "rs".
func TypeOf(apiVersion, kind string) Type {
	group := ""
	if i := strings.IndexByte(apiVersion, '/'); i > 0 {
		group = apiVersion[:i]
	}
	return typeOf(group, kind)
}

// ParseType parses a kind as written in configuration, such as "rs" or "CronTab.stable.example.com".
func ParseType(qualified string) Type {
	kind, group, _ := strings.Cut(qualified, ".")
	return typeOf(group, kind)
}

func typeOf(group, kind string) Type {
	if kind == "" {
		return "none"
	}
	group = strings.ToLower(group)
	if !builtinAPIGroups[group] {
		return Type(kind + "." + group)
	}
	if t, ok := typesByName[kind]; ok {
		return t
	}
	if t, ok := typesByName[strings.ToLower(kind)]; ok {
		return t
	}
	return Type(kind)
}

// Equal reports whether two types are the same to Clouddriver, which ignores case.
func (t Type) Equal(other Type) bool { return strings.EqualFold(string(t), string(other)) }

// Native reports whether the type is a built-in kind that Clouddriver recognizes by name. Clouddriver's core caching
// agent caches such kinds.
func (t Type) Native() bool {
	_, ok := spinnakerKinds[t]
	return ok
}

// SpinnakerKind returns the type's category in Clouddriver's global KubernetesSpinnakerKindMap. The spinnakerKind in an
// account's customResources affects only handlers, not the cache.
func (t Type) SpinnakerKind() SpinnakerKind {
	if k := spinnakerKinds[t]; k != kindWithoutHandler {
		return k
	}
	return Unclassified
}

// isLogical reports whether the type is Applications or Clusters.
func (t Type) isLogical() bool { return t == Applications || t == Clusters }

// NativeTypes returns the sorted kinds that Clouddriver has a handler for. Its cacheAll setting caches these kinds and
// custom resources.
func NativeTypes() []Type {
	types := make([]Type, 0, len(builtinKinds))
	for _, n := range builtinKinds {
		if n.group != kindWithoutHandler {
			types = append(types, n.kind)
		}
	}
	return types
}

// DefaultTypes returns the sorted kinds that Clouddriver caches by default (KubernetesCachingAgent.SPINNAKER_UI_KINDS).
func DefaultTypes() []Type {
	var types []Type
	for _, n := range builtinKinds {
		switch n.group {
		case ServerGroupManagers, ServerGroups, Instances, LoadBalancers, SecurityGroups:
			types = append(types, n.kind)
		}
	}
	return types
}
