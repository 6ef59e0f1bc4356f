package main

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/internal/testing/stubrpc"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// stubKind is a kind of a stub cluster. Its version is v1.
type stubKind struct{ group, name, plural string }

func namespaceKind() stubKind { return stubKind{"", "Namespace", "namespaces"} }

// cachedKinds returns the kinds of cats.DefaultTypes.
func cachedKinds() []stubKind {
	return []stubKind{
		{"apps", "Deployment", "deployments"},
		{"apps", "ReplicaSet", "replicasets"},
		{"apps", "StatefulSet", "statefulsets"},
		{"apps", "DaemonSet", "daemonsets"},
		{"batch", "CronJob", "cronjobs"},
		{"batch", "Job", "jobs"},
		{"networking.k8s.io", "Ingress", "ingresses"},
		{"networking.k8s.io", "NetworkPolicy", "networkpolicies"},
		{"", "Service", "services"},
		{"", "Pod", "pods"},
	}
}

func findKind(t cats.Type) (stubKind, error) {
	for _, kind := range cachedKinds() {
		if kind.catsType().Equal(t) {
			return kind, nil
		}
	}
	return stubKind{}, fmt.Errorf("a stub cluster has no kind %s", t)
}

func (k stubKind) groupVersionKind() schema.GroupVersionKind {
	return schema.GroupVersionKind{Group: k.group, Version: "v1", Kind: k.name}
}

func (k stubKind) catsType() cats.Type {
	return cats.TypeOf(k.groupVersionKind().ToAPIVersionAndKind())
}

// stubCRDs returns the custom kinds that every stub cluster reports.
func stubCRDs() (crds []*linkv1.CustomResource) {
	for n := range stubrpc.CRDCount {
		group, kind := stubrpc.CRD(n)
		crds = append(crds, &linkv1.CustomResource{KubernetesKind: kind + "." + group, Namespaced: true})
	}
	slices.SortFunc(crds, func(a, b *linkv1.CustomResource) int {
		return strings.Compare(a.GetKubernetesKind(), b.GetKubernetesKind())
	})
	return crds
}
