package history

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/proto/cats"
)

// This file decides whether two references name the same object. A manifest without a namespace goes to the default
// namespace of each account. Unless a cluster has reported that namespace, it is assumed to be "default".

// Object identifies an object in one member.
type Object struct {
	// Ref is the reference in the manifest or the command.
	kube.Ref
	// LiveNamespace is the namespace that the cluster assigned, or "" if that is unknown.
	LiveNamespace string
	// isClusterScoped is true if the cluster has ignored the namespace of the reference.
	isClusterScoped bool
}

// ResolvedKey returns the key that the object has, or probably has, in the cluster.
func (o Object) ResolvedKey() string {
	return kube.Ref{Kind: o.Kind, Namespace: o.namespace(), Name: o.Name}.Key()
}

func (o Object) namespace() string { return cmp.Or(o.Namespace, o.LiveNamespace, "default") }

func (o Object) isSame(other Object) bool {
	if o.Name != other.Name || !isSameKind(o.Kind, other.Kind) {
		return false
	}
	if o.isClusterScoped || other.isClusterScoped {
		return true
	}
	return o.Namespace == other.Namespace || o.namespace() == other.namespace()
}

// mayBe reports whether an object that was recorded incompletely can be the other object. A missing part matches
// everything.
func (o Object) mayBe(other Object) bool {
	if o.Name != "" && o.Name != other.Name {
		return false
	}
	if o.Kind != "" && !isSameKind(o.Kind, other.Kind) {
		return false
	}
	isOtherUnknown := other.Namespace == "" && other.LiveNamespace == ""
	return o.Namespace == "" || isOtherUnknown || o.Namespace == other.namespace()
}

// isSameKind also accepts the plural of a custom kind, and its name without the API group.
func isSameKind(a, b string) bool {
	if a == b {
		return true
	}

	a = kube.NormalizeKind(a)
	b = kube.NormalizeKind(b)
	if strings.EqualFold(a, b) {
		return true
	}
	if cats.Type(a).Native() || cats.Type(b).Native() {
		return false // A native kind has only one normalized name.
	}
	return kube.ParseKindName(a).Is(b) || kube.ParseKindName(b).Is(a)
}

// LookupKeys returns the keys under which a rollout may have the object in its write set.
func (o Object) LookupKeys() []string {
	return []string{kube.Ref{Kind: o.Kind, Name: o.Name}.Key(), o.ResolvedKey()}
}

// RefOf returns the reference for a key, with Clouddriver's spelling of the kind.
func RefOf(key string) kube.Ref {
	ref := parseKey(key)
	ref.Kind = kube.NormalizeKind(ref.Kind)
	return ref
}

// parseKey is the inverse of kube.Ref.Key.
func parseKey(key string) (ref kube.Ref) {
	ref.Kind, key, _ = strings.Cut(key, "/")
	ref.Namespace, ref.Name, _ = strings.Cut(key, "/")
	return ref
}

var versionSuffixPattern = regexp.MustCompile(`-v\d{3,}$`)

// WithoutVersion returns a key without the version that Clouddriver appends to a name.
func WithoutVersion(key string) string { return versionSuffixPattern.ReplaceAllString(key, "") }

// ManifestKeys returns the keys under which the desired state may have the objects of a write set. A stored manifest
// may not have specified a namespace.
func ManifestKeys(writeSet map[string]string) map[string]bool {
	keys := map[string]bool{}
	for key := range writeSet {
		ref := parseKey(key)
		keys[key] = true
		keys[ref.Kind+"//"+ref.Name] = true
	}
	return keys
}

// EquivalentKeys returns a key, and the other key that the object probably has if it is in the default namespace.
func EquivalentKeys(key string) []string {
	return slices.Compact([]string{strings.Replace(key, "/default/", "//", 1),
		strings.Replace(key, "//", "/default/", 1)})
}
