// Package namespaces keeps team roles within the namespaces and omitNamespaces of an account. Spinnaker's users are
// subject to Clouddriver's own rule, which also allows cluster-scoped resources.
//
// Invariants:
//   - the checks need no request to a cluster, so the limit holds with agents of every release;
//   - whatever only the cluster can resolve is denied: a default namespace, a category, or an unknown kind.
package namespaces

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// IsLimited reports whether an account excludes any namespace.
func IsLimited(account *linkv1.Account) bool {
	return len(account.GetNamespaces())+len(account.GetOmitNamespaces()) > 0
}

// Allows reports whether namespace is the name of a namespace that the account includes.
func Allows(account *linkv1.Account, namespace string) bool {
	return (len(account.GetNamespaces()) == 0 || slices.Contains(account.GetNamespaces(), namespace)) &&
		!slices.Contains(account.GetOmitNamespaces(), namespace) && len(validation.IsDNS1123Label(namespace)) == 0
}

// CheckObject returns an error unless an object is in one of the account's namespaces, or is one of them.
func CheckObject(account call.Account, ref kube.Ref) error {
	if !IsLimited(account.Declaration) {
		return nil
	}
	return describeDenial(account, checkObject(account, ref))
}

// checkCommand is like CheckObject, for every object of a user's command. A command cannot change a Namespace, whose
// labels decide which policies apply to its pods.
func checkCommand(account call.Account, op *linkv1.Operation, isMutation bool) error {
	if !IsLimited(account.Declaration) {
		return nil
	}
	refs, err := objectsOf(op)
	for _, ref := range refs {
		if err = checkObject(account, ref); err == nil && isMutation && kube.ParseKindName(ref.Kind).IsNamespaceKind() {
			err = errors.New("the command changes a Namespace")
		}
		if err != nil {
			break
		}
	}
	return describeDenial(account, err)
}

func describeDenial(account call.Account, cause error) error {
	if cause == nil {
		return nil
	}
	return fmt.Errorf("account %q limits team roles to the resources in its namespaces: %w",
		account.Declaration.GetName(), cause)
}

// IsNamespacedKind reports whether a kind is known to be namespaced in the account's cluster.
func IsNamespacedKind(account call.Account, kind kube.KindName) bool {
	return kind.IsNamespacedBuiltin() || isNamespacedCustomKind(account, kind)
}

func checkObject(account call.Account, ref kube.Ref) error {
	namespace := ref.Namespace
	switch kind := kube.ParseKindName(ref.Kind); {
	case kind.IsNamespaceKind() && ref.Name != "":
		namespace = ref.Name
	case IsNamespacedKind(account, kind):
	case kind.IsBuiltin():
		return fmt.Errorf("kind %.253q is cluster-scoped", ref.Kind)
	default:
		return fmt.Errorf("kind %.253q is not known to be namespaced; name a custom kind as KIND.GROUP", ref.Kind)
	}
	switch {
	case namespace == "":
		return errors.New("a namespace is required; use --namespace, or set metadata.namespace")
	case !Allows(account.Declaration, namespace):
		return fmt.Errorf("namespace %.63q is not one of them", namespace)
	}
	return nil
}

// isNamespacedCustomKind reports whether kind certainly names a namespaced custom kind. The cluster's CRDs take
// precedence over the account's customResources, which serve an agent that cannot list CRDs.
func isNamespacedCustomKind(account call.Account, kind kube.KindName) bool {
	for _, known := range [][]*linkv1.CustomResource{account.ClusterInfo.GetCustomResources(),
		account.Declaration.GetCustomResources()} {
		matches := slices.DeleteFunc(slices.Clone(known), func(r *linkv1.CustomResource) bool {
			return !kind.HasGroup() || !kind.Is(r.GetKubernetesKind())
		})
		if len(matches) > 0 {
			return !slices.ContainsFunc(matches, func(r *linkv1.CustomResource) bool { return !r.GetNamespaced() })
		}
	}
	return false
}

// objectsOf returns the objects that a command reads or changes. A reference without a name stands for any object of
// its kind. An unknown operation is an error, so that a new operation cannot bypass the limit.
func objectsOf(op *linkv1.Operation) (refs []kube.Ref, err error) {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_List:
		return listedObjects(o.List)
	case *linkv1.Operation_Get:
		return []kube.Ref{{Kind: o.Get.GetKind(), Namespace: o.Get.GetNamespace(), Name: o.Get.GetName()}}, nil
	case *linkv1.Operation_Logs:
		return []kube.Ref{{Kind: cmp.Or(o.Logs.GetKind(), "pod"), Namespace: o.Logs.GetNamespace()}}, nil
	case *linkv1.Operation_Top:
		return []kube.Ref{{Kind: "pod", Namespace: o.Top.GetNamespace()}}, nil
	case *linkv1.Operation_RolloutHistory:
		return []kube.Ref{{Kind: o.RolloutHistory.GetKind(), Namespace: o.RolloutHistory.GetNamespace()}}, nil
	}
	return kube.ChangedObjects(op)
}

func listedObjects(list *linkv1.List) (refs []kube.Ref, err error) {
	if list.GetAllNamespaces() {
		return nil, errors.New("--all-namespaces includes other namespaces; use --namespace")
	}
	for _, target := range slices.Concat(list.GetKinds(), list.GetObjects()) {
		kind, name, _ := strings.Cut(target, "/")
		refs = append(refs, kube.Ref{Kind: kind, Namespace: list.GetNamespace(), Name: name})
	}
	return refs, nil
}
