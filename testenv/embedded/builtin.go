package embedded

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/testenv/fakekube"
)

var (
	allVerbs         = []string{"create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"}
	createOnlyVerbs  = []string{"create"}
	subresourceVerbs = []string{"get", "patch", "update"}
)

// builtinResources returns the resources that a new cluster serves: the stable Kubernetes resources that work without a
// node, network or cloud, and others that manifests commonly contain.
func builtinResources() []fakekube.Resource {
	list := []fakekube.Resource{
		{
			Kind: "Namespace", Plural: "namespaces", ShortNames: []string{"ns"}, ClusterScoped: true,
			Fields: []string{"status.phase"},
			Verbs:  slices.DeleteFunc(slices.Clone(allVerbs), func(v string) bool { return v == "deletecollection" }),
		},
		{
			Kind: "Pod", Plural: "pods", ShortNames: []string{"po"}, Categories: categoryAll, Fields: []string{
				"spec.nodeName", "spec.restartPolicy", "spec.schedulerName", "spec.serviceAccountName", "status.phase",
				"status.podIP",
			},
		},
		{
			Kind: "Service", Plural: "services", ShortNames: []string{"svc"}, Categories: categoryAll,
			Fields: []string{"spec.clusterIP", "spec.type"},
		},
		{Kind: "ConfigMap", Plural: "configmaps", ShortNames: []string{"cm"}},
		{Kind: "Secret", Plural: "secrets", Fields: []string{"type"}},
		{Kind: "Event", Plural: "events", ShortNames: []string{"ev"}, Fields: []string{
			"involvedObject.kind", "involvedObject.namespace", "involvedObject.name", "involvedObject.uid",
			"involvedObject.apiVersion", "involvedObject.fieldPath", "reason", "source", "type",
		}},
		{Kind: "ServiceAccount", Plural: "serviceaccounts", ShortNames: []string{"sa"}},
		{Kind: "Endpoints", Plural: "endpoints", ShortNames: []string{"ep"}},
		{Kind: "LimitRange", Plural: "limitranges", ShortNames: []string{"limits"}},
		{
			Kind: "Node", Plural: "nodes", ShortNames: []string{"no"}, ClusterScoped: true,
			Fields: []string{"spec.unschedulable"},
		},
		{Kind: "PersistentVolume", Plural: "persistentvolumes", ShortNames: []string{"pv"}, ClusterScoped: true},
		{Kind: "PersistentVolumeClaim", Plural: "persistentvolumeclaims", ShortNames: []string{"pvc"}},
		{Kind: "PodTemplate", Plural: "podtemplates"},
		{Kind: "ReplicationController", Plural: "replicationcontrollers", ShortNames: []string{"rc"},
			Categories: categoryAll},
		{Kind: "ResourceQuota", Plural: "resourcequotas", ShortNames: []string{"quota"}},
		{
			Group: "apiextensions.k8s.io", Kind: "CustomResourceDefinition", Plural: crdPlural,
			ShortNames: []string{"crd", "crds"}, ClusterScoped: true,
		},
		{Group: "apps", Kind: "Deployment", Plural: "deployments", ShortNames: []string{"deploy"},
			Categories: categoryAll},
		{Group: "apps", Kind: "ReplicaSet", Plural: "replicasets", ShortNames: []string{"rs"}, Categories: categoryAll},
		{Group: "apps", Kind: "StatefulSet", Plural: "statefulsets", ShortNames: []string{"sts"},
			Categories: categoryAll},
		{Group: "apps", Kind: "DaemonSet", Plural: "daemonsets", ShortNames: []string{"ds"}, Categories: categoryAll},
		{Group: "apps", Kind: "ControllerRevision", Plural: "controllerrevisions"},
		{Group: "batch", Kind: "Job", Plural: "jobs", Categories: categoryAll, Fields: []string{"status.successful"}},
		{Group: "batch", Kind: "CronJob", Plural: "cronjobs", ShortNames: []string{"cj"}, Categories: categoryAll},
		{
			Group: "autoscaling", Version: "v2", Kind: "HorizontalPodAutoscaler", Plural: "horizontalpodautoscalers",
			ShortNames: []string{"hpa"}, Categories: categoryAll,
		},
		{Group: "networking.k8s.io", Kind: "Ingress", Plural: "ingresses", ShortNames: []string{"ing"}},
		{Group: "networking.k8s.io", Kind: "IngressClass", Plural: "ingressclasses", ClusterScoped: true},
		{Group: "networking.k8s.io", Kind: "NetworkPolicy", Plural: "networkpolicies", ShortNames: []string{"netpol"}},
		{Group: "policy", Kind: "PodDisruptionBudget", Plural: "poddisruptionbudgets", ShortNames: []string{"pdb"}},
		{Group: "rbac.authorization.k8s.io", Kind: "ClusterRole", Plural: "clusterroles", ClusterScoped: true},
		{
			Group:         "rbac.authorization.k8s.io",
			Kind:          "ClusterRoleBinding",
			Plural:        "clusterrolebindings",
			ClusterScoped: true,
		},
		{Group: "rbac.authorization.k8s.io", Kind: "Role", Plural: "roles"},
		{Group: "rbac.authorization.k8s.io", Kind: "RoleBinding", Plural: "rolebindings"},
		{Group: "discovery.k8s.io", Kind: "EndpointSlice", Plural: "endpointslices"},
		{Group: "coordination.k8s.io", Kind: "Lease", Plural: "leases"},
		{
			Group: "scheduling.k8s.io", Kind: "PriorityClass", Plural: "priorityclasses", ShortNames: []string{"pc"},
			ClusterScoped: true,
		},
		{
			Group: "storage.k8s.io", Kind: "StorageClass", Plural: "storageclasses", ShortNames: []string{"sc"},
			ClusterScoped: true,
		},
		{
			Group: "admissionregistration.k8s.io", Kind: "MutatingWebhookConfiguration",
			Plural: "mutatingwebhookconfigurations", ClusterScoped: true,
		},
		{
			Group: "admissionregistration.k8s.io", Kind: "ValidatingWebhookConfiguration",
			Plural: "validatingwebhookconfigurations", ClusterScoped: true,
		},
		{
			Group:         "authentication.k8s.io",
			Kind:          "SelfSubjectReview",
			Plural:        "selfsubjectreviews",
			ClusterScoped: true,
			Verbs:         createOnlyVerbs,
		},
		{
			Group:         "authentication.k8s.io",
			Kind:          "TokenReview",
			Plural:        "tokenreviews",
			ClusterScoped: true,
			Verbs:         createOnlyVerbs,
		},
		{
			Group:  "authorization.k8s.io",
			Kind:   "LocalSubjectAccessReview",
			Plural: "localsubjectaccessreviews",
			Verbs:  createOnlyVerbs,
		},
		{
			Group: "authorization.k8s.io", Kind: "SelfSubjectAccessReview", Plural: "selfsubjectaccessreviews",
			ClusterScoped: true, Verbs: createOnlyVerbs,
		},
		{
			Group: "authorization.k8s.io", Kind: "SelfSubjectRulesReview", Plural: "selfsubjectrulesreviews",
			ClusterScoped: true, Verbs: createOnlyVerbs,
		},
		{
			Group:         "authorization.k8s.io",
			Kind:          "SubjectAccessReview",
			Plural:        "subjectaccessreviews",
			ClusterScoped: true,
			Verbs:         createOnlyVerbs,
		},
	}
	for i := range list {
		r := &list[i]
		if r.Version == "" {
			r.Version = "v1"
		}
		r.Subresources = subresourcesOf(r)
		r.Table = tables[r.Plural]
	}
	return list
}

// categoryAll is the category that "kubectl get all" lists.
var categoryAll = []string{"all"}

// scalableResources lists the built-in resources that have a scale subresource.
var scalableResources = []string{"deployments", "replicasets", "replicationcontrollers", "statefulsets"}

func subresourcesOf(r *fakekube.Resource) []fakekube.Subresource {
	var list []fakekube.Subresource
	switch r.Plural {
	case "pods":
		list = append(list,
			fakekube.Subresource{Name: "binding", Version: "v1", Kind: "Binding", Verbs: createOnlyVerbs},
			fakekube.Subresource{Name: "eviction", Group: "policy", Version: "v1", Kind: "Eviction",
				Verbs: createOnlyVerbs},
			fakekube.Subresource{Name: "log", Version: "v1", Kind: "Pod", Verbs: []string{"get"}})
	case "serviceaccounts":
		list = append(list, fakekube.Subresource{
			Name: "token", Group: "authentication.k8s.io", Version: "v1", Kind: "TokenRequest", Verbs: createOnlyVerbs,
		})
	case "namespaces":
		list = append(
			list, fakekube.Subresource{Name: "finalize", Version: "v1", Kind: "Namespace", Verbs: []string{"update"}},
		)
	}
	if slices.Contains(scalableResources, r.Plural) {
		list = append(list, scaleSubresource)
	}
	if hasStatus(r) {
		list = append(
			list, fakekube.Subresource{
				Name:    "status",
				Group:   r.Group,
				Version: r.Version,
				Kind:    r.Kind,
				Verbs:   subresourceVerbs,
			},
		)
	}
	return list
}

var (
	scaleResource    = fakekube.Resource{Group: "autoscaling", Version: "v1", Kind: "Scale"}
	scaleSubresource = fakekube.Subresource{
		Name: "scale", Group: "autoscaling", Version: "v1", Kind: "Scale", Verbs: subresourceVerbs,
	}
)

// hasStatus reports whether a built-in resource has a status subresource.
func hasStatus(r *fakekube.Resource) bool {
	switch r.Group {
	case "apps":
		return r.Plural != "controllerrevisions"
	case "apiextensions.k8s.io", "autoscaling", "batch", "policy":
		return true
	case "networking.k8s.io":
		return r.Plural == "ingresses"
	case "":
		return slices.Contains(strings.Fields(
			"namespaces nodes persistentvolumes persistentvolumeclaims pods replicationcontrollers resourcequotas services",
		), r.Plural)
	}
	return false
}
