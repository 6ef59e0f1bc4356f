package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// scope is the set of namespaces and kinds that an account allows. As in Clouddriver, an empty allow list allows
// everything that is not omitted.
type scope struct {
	namespaces, omitNamespaces []string
	// kinds and omitKinds are normalized by kube.NormalizeKind.
	kinds, omitKinds []string
}

func accountScope(a *linkv1.Account) scope {
	return scope{
		namespaces:     a.GetNamespaces(),
		omitNamespaces: a.GetOmitNamespaces(),
		kinds:          normalizeKinds(a.GetKinds()),
		omitKinds:      normalizeKinds(a.GetOmitKinds()),
	}
}

// commonScope returns the scope that every member allows. If the members have no namespace or no kind in common, it
// returns a problem instead. Such a group must be hidden from Clouddriver, which treats an empty allow list as
// unrestricted.
//
// The result never has both an allow list and the corresponding omit list, because Clouddriver rejects such an account.
func commonScope(members []call.Account) (common scope, problem string) {
	const format = "account %q has no %s in common with the other members; change its %s, or exclude it from the group"
	for i, member := range members {
		if i > 0 && sameScope(members[i-1].Declaration, member.Declaration) {
			continue // Skip duplicates for speed: this runs for every command, and most members have the same scope.
		}
		memberScope, name := accountScope(member.Declaration), member.Declaration.GetName()
		namespaces, kinds := common.namespaces, common.kinds
		if len(namespaces) == 0 {
			namespaces = memberScope.namespaces
		}
		if len(kinds) == 0 {
			kinds = memberScope.kinds
		}
		next := scope{
			namespaces: filterAllowed(namespaces, common.allowsNamespace, memberScope.allowsNamespace),
			kinds:      filterAllowed(kinds, common.allowsKind, memberScope.allowsKind),
		}
		switch {
		case len(namespaces) == 0:
			next.omitNamespaces = union(common.omitNamespaces, memberScope.omitNamespaces, strings.Compare)
		case len(next.namespaces) == 0:
			return scope{}, fmt.Sprintf(format, name, "namespace", "namespaces or omitNamespaces")
		}
		switch {
		case len(kinds) == 0:
			next.omitKinds = union(common.omitKinds, memberScope.omitKinds, compareKinds)
		case len(next.kinds) == 0:
			return scope{}, fmt.Sprintf(format, name, "kind", "kinds or omitKinds")
		}
		common = next
	}
	common.namespaces = union(common.namespaces, nil, strings.Compare)
	common.kinds = union(common.kinds, nil, compareKinds)
	return common, ""
}

func sameScope(a, b *linkv1.Account) bool {
	return slices.Equal(a.GetNamespaces(), b.GetNamespaces()) &&
		slices.Equal(a.GetOmitNamespaces(), b.GetOmitNamespaces()) &&
		slices.Equal(a.GetKinds(), b.GetKinds()) && slices.Equal(a.GetOmitKinds(), b.GetOmitKinds())
}

// filterAllowed returns the values that both functions allow.
func filterAllowed(values []string, first, second func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool { return !first(v) || !second(v) })
}

// union returns the values of both lists, sorted and without duplicates.
func union(a, b []string, compare func(a, b string) int) []string {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, compare)
	return slices.CompactFunc(all, func(a, b string) bool { return compare(a, b) == 0 })
}

func (s scope) isUnrestricted() bool {
	return len(s.namespaces)+len(s.omitNamespaces)+len(s.kinds)+len(s.omitKinds) == 0
}

func (s scope) allowsNamespace(namespace string) bool {
	return (len(s.namespaces) == 0 || slices.Contains(s.namespaces, namespace)) &&
		!slices.Contains(s.omitNamespaces, namespace)
}

// allowsKind reports whether the scope allows a kind. An omitKinds entry covers every spelling that could refer to it.
func (s scope) allowsKind(kind string) bool {
	normalized, name := kube.NormalizeKind(kind), kube.ParseKindName(kind)
	isEqual := func(entry string) bool { return strings.EqualFold(entry, normalized) }
	return (len(s.kinds) == 0 || slices.ContainsFunc(s.kinds, isEqual)) &&
		!slices.ContainsFunc(s.omitKinds, func(entry string) bool {
			return isEqual(entry) || name.MayBe(kube.ParseKindName(entry))
		})
}

// validateKind returns an error unless the scope of an account certainly allows the kind of a step.
func (s scope) validateKind(step plan.Step, account call.Account) error {
	if !s.allowsKind(step.Ref.Kind) {
		return fmt.Errorf("kind %.253q is not allowed by the account's kinds or omitKinds", kube.NormalizeKind(step.Ref.Kind))
	}
	// A manifest has the exact kind. A step without an operation restores an object that has passed this check.
	name := kube.ParseKindName(step.Ref.Kind)
	isThisKind := func(r *linkv1.CustomResource) bool { return name.Is(r.GetKubernetesKind()) }
	if step.Manifest != nil || step.IsRecreate || step.Op == nil || name.IsBuiltin() ||
		slices.ContainsFunc(account.ClusterInfo.GetCustomResources(), isThisKind) ||
		slices.ContainsFunc(account.Declaration.GetCustomResources(), isThisKind) {
		return nil
	}
	// Only the cluster can resolve this name. It may be the short name of an omitted custom kind, or a custom kind that
	// looks like a listed built-in kind, as "services.apps" does.
	if len(s.kinds) > 0 && step.Ref.IsNativeKind() || slices.ContainsFunc(s.omitKinds, func(entry string) bool {
		omitted := kube.ParseKindName(entry)
		return !omitted.IsBuiltin() && name.MayShareGroup(omitted)
	}) {
		return fmt.Errorf("cannot check the unknown kind %.253q against the account's kinds or omitKinds; use the form "+
			"KIND.GROUP, and add the kind to the account's customResources if the agent cannot list CRDs", step.Ref.Kind)
	}
	return nil
}

func compareKinds(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) }

func normalizeKinds(kinds []string) (normalized []string) {
	for _, kind := range kinds {
		normalized = append(normalized, kube.NormalizeKind(kind))
	}
	return normalized
}

// ValidateScope returns an error unless the current definition of a member allows every step of a plan.
//
// The bridge cannot rely on Clouddriver for this check. Clouddriver validates only namespaces
// (KubernetesValidationUtil, 2026.2), its copy of the group's definition can be out of date, and it is not involved in
// a sync.
func (d *Directory) ValidateScope(ctx context.Context, member string, p *plan.Plan) error {
	account, found := d.Accounts.Find(ctx, member)
	if !found {
		return errors.New("cannot check the account's namespace and kind restrictions: account not found")
	}
	allowed := accountScope(account.Declaration)
	if allowed.isUnrestricted() {
		return nil
	}
	isTeam := call.CallerOf(ctx).IsTeam
	for _, step := range p.AllSteps() {
		if isTeam {
			if err := namespaces.CheckObject(account, step.Ref); err != nil {
				return err
			}
		}
		// Allow an empty namespace, as Clouddriver does for a single account. The resource is then cluster-scoped, or
		// it goes to the default namespace of the member's kubeconfig.
		if namespace := step.Ref.Namespace; namespace != "" && !allowed.allowsNamespace(namespace) {
			return fmt.Errorf("namespace %.63q is not allowed by the account's namespaces or omitNamespaces", namespace)
		}
		// Allow traffic patches of any kind. Clouddriver patches the pods of a workload that it enables or disables,
		// even if the account does not allow pods.
		if err := allowed.validateKind(step, account); err != nil && !step.IsTrafficPatch {
			return err
		}
	}
	return nil
}

// ResolveNamespace returns the namespace that an object has in a member, and whether the member allows it. The
// namespace is empty if the object is cluster-scoped, or if that or the member's default namespace is unknown.
func (d *Directory) ResolveNamespace(ctx context.Context, member string, ref kube.Ref) (string, bool) {
	account, found := d.Accounts.Find(ctx, member)
	if !found || !namespaces.IsNamespacedKind(account, kube.ParseKindName(ref.Kind)) {
		return "", true
	}
	namespace := cmp.Or(ref.Namespace, account.Declaration.GetDefaultNamespace())
	return namespace, namespace == "" || accountScope(account.Declaration).allowsNamespace(namespace)
}
