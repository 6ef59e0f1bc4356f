package fakekube

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Resource is a kind that an API server has.
type Resource struct {
	Group, Version, Kind string
	// Plural is the name in paths, Singular another one that kubectl takes; "": Kind in lower case.
	Plural, Singular string
	ShortNames       []string
	ClusterScoped    bool
	// Verbs that discovery offers; nil: all.
	Verbs []string
	// Custom resources say in lists what they are; built-in kinds do not.
	Custom bool
	// Versions are further ones, in which the same objects are served.
	Versions []string
	// Categories, such as all, that kubectl takes for several kinds.
	Categories []string
	// Subresources are named by discovery; a cluster answers none of them.
	Subresources []Subresource
	// Fields are what field selectors may name beside an object's name and namespace: paths in it, such as
	// spec.nodeName.
	Fields []string
	// Table is how the kind is shown to people who ask for tables; nil: they get objects.
	Table *Table
}

// Subresource is a path below objects of a kind.
type Subresource struct {
	Name string
	// Group, Version and Kind are what is read and written there.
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

// in is the resource as it is in a group's version; false: it is not in it.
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

// builtIn are the kinds that every cluster has: those that Clouddriver caches by default, and those that the agent
// looks at.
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
