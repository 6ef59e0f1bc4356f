package kube

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/proto/cats"
)

// Ref names an object. Kind is in any form that kubectl accepts.
type Ref struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

// Target is a message that names one object, such as a Get or a Scale.
type Target interface {
	GetKind() string
	GetNamespace() string
	GetName() string
}

// RefOf returns the object that a message names.
func RefOf(t Target) Ref {
	return Ref{Kind: t.GetKind(), Namespace: t.GetNamespace(), Name: t.GetName()}
}

// Key returns an identifier of the object that is the same for all spellings of its kind, such as "deployment/shop/web"
// or "service.serving.knative.dev/shop/web".
func (r Ref) Key() string {
	return strings.ToLower(NormalizeKind(r.Kind)) + "/" + r.Namespace + "/" + r.Name
}

// String returns the kind and name for use in messages, such as "deployment web".
func (r Ref) String() string { return NormalizeKind(r.Kind) + " " + r.Name }

// HasKind reports whether the object has one of the kinds. The kinds must be in Clouddriver's spelling, such as
// "configMap".
func (r Ref) HasKind(kinds ...string) bool { return slices.Contains(kinds, NormalizeKind(r.Kind)) }

// IsController reports whether the object keeps pods running from a template.
func (r Ref) IsController() bool {
	return r.HasKind("deployment", "replicaSet", "statefulSet", "daemonSet")
}

// IsJobOrPod reports whether the object is a Job or a Pod. Creating such an object again would repeat its work.
func (r Ref) IsJobOrPod() bool { return r.HasKind("job", "pod") }

// IsWorkload reports whether the object runs pods or is a Pod. A rollout waits for workloads to become healthy.
func (r Ref) IsWorkload() bool { return r.IsController() || r.IsJobOrPod() }

// IsNativeKind reports whether Clouddriver has a built-in type for the object's kind. Such an object is never a custom
// resource.
func (r Ref) IsNativeKind() bool { return cats.Type(NormalizeKind(r.Kind)).Native() }

// NormalizeKind returns Clouddriver's name for a kind: "deploy", "deployments.v1.apps" and "Deployment.apps" all
// become "deployment".
func NormalizeKind(kind string) string {
	parsed := cats.ParseType(kind)
	if !parsed.Native() {
		parsed = cmp.Or(ParseKindName(string(parsed)).nativeType(), parsed)
	}
	return string(parsed)
}

// Plural returns the conventional resource name of a kind.
func Plural(kind string) string {
	kind = strings.ToLower(kind)
	hasSuffix := func(suffixes ...string) bool {
		return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(kind, suffix) })
	}
	switch {
	case hasSuffix("s", "x", "ch", "sh"):
		return kind + "es"
	case hasSuffix("y") && !hasSuffix("ay", "ey", "oy", "uy"):
		return kind[:len(kind)-1] + "ies"
	}
	return kind + "s"
}
