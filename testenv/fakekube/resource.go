package fakekube

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Resource describes a kind that an API server serves.
type Resource struct {
	Group, Version, Kind string
	// Plural is the name in URL paths. Singular is an alias for kubectl, and defaults to Kind in lowercase.
	Plural, Singular string
	ShortNames       []string
	ClusterScoped    bool
	// Verbs lists the supported verbs. If it is nil, all verbs are supported.
	Verbs []string
	// Custom marks a custom resource. Its list items have apiVersion and kind, unlike those of built-in kinds.
	Custom bool
	// Versions lists additional versions that serve the same objects.
	Versions []string
	// Categories lists the kubectl categories of the kind, such as "all".
	Categories []string
	// Subresources appear in discovery, but a Cluster does not serve them.
	Subresources []Subresource
	// Fields lists the paths, such as spec.nodeName, that field selectors support in addition to the name and
	// namespace.
	Fields []string
	// Table defines the response to requests for a table. If it is nil, such requests get objects.
	Table *Table
}

// Subresource describes a subresource of a kind.
type Subresource struct {
	Name string
	// Group, Version and Kind identify the type that the subresource reads and writes.
	Group, Version, Kind string
	Verbs                []string
}

var allVerbs = []string{"create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"}

func (r *Resource) groupVersion() string { return groupVersion(r.Group, r.Version) }

func groupVersion(group, version string) string {
	if group == "" {
		return version
	}
	return group + "/" + version
}

// forGroupVersion returns the resource as served in the target group version. It returns false if it is not served
// there.
func (r *Resource) forGroupVersion(target string) (Resource, bool) {
	if r.groupVersion() == target {
		return *r, true
	}
	for _, version := range r.Versions {
		if groupVersion(r.Group, version) == target {
			versioned := *r
			versioned.Version = version
			return versioned, true
		}
	}
	return Resource{}, false
}

func (r *Resource) groupResource() schema.GroupResource {
	return schema.GroupResource{Group: r.Group, Resource: r.Plural}
}

func (r *Resource) singular() string {
	if r.Singular != "" {
		return r.Singular
	}
	return strings.ToLower(r.Kind)
}

func (r *Resource) verbs() []string {
	if r.Verbs == nil {
		return allVerbs
	}
	return r.Verbs
}

// builtinResources returns the resources of every cluster in a fleet: those that Clouddriver caches by default, and
// those that the agent itself reads.
func builtinResources() []Resource {
	list := []Resource{
		{Kind: "Namespace", Plural: "namespaces", ShortNames: []string{"ns"}, ClusterScoped: true,
			Verbs: slices.DeleteFunc(slices.Clone(allVerbs), func(v string) bool { return v == "deletecollection" })},
		{Kind: "Pod", Plural: "pods", ShortNames: []string{"po"}},
		{Kind: "Service", Plural: "services", ShortNames: []string{"svc"}},
		{Kind: "ConfigMap", Plural: "configmaps", ShortNames: []string{"cm"}},
		{Kind: "Secret", Plural: "secrets"},
		{Kind: "Event", Plural: "events", ShortNames: []string{"ev"}},
		{Kind: "ServiceAccount", Plural: "serviceaccounts", ShortNames: []string{"sa"}},
		{
			Group:         "apiextensions.k8s.io",
			Kind:          "CustomResourceDefinition",
			Plural:        "customresourcedefinitions",
			ShortNames:    []string{"crd", "crds"},
			ClusterScoped: true,
		},
		{Group: "apps", Kind: "Deployment", Plural: "deployments", ShortNames: []string{"deploy"}},
		{Group: "apps", Kind: "ReplicaSet", Plural: "replicasets", ShortNames: []string{"rs"}},
		{Group: "apps", Kind: "StatefulSet", Plural: "statefulsets", ShortNames: []string{"sts"}},
		{Group: "apps", Kind: "DaemonSet", Plural: "daemonsets", ShortNames: []string{"ds"}},
		{Group: "batch", Kind: "Job", Plural: "jobs"},
		{Group: "batch", Kind: "CronJob", Plural: "cronjobs", ShortNames: []string{"cj"}},
		{Group: "networking.k8s.io", Kind: "Ingress", Plural: "ingresses", ShortNames: []string{"ing"}},
		{Group: "networking.k8s.io", Kind: "NetworkPolicy", Plural: "networkpolicies", ShortNames: []string{"netpol"}},
	}
	for i := range list {
		list[i].Version = "v1"
	}
	return list
}
