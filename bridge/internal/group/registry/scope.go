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

// scope is the set of namespaces that an account allows. As in Clouddriver, an empty allow list allows everything that
// is not omitted. An account's kinds and omitKinds are not part of its scope, because they limit only caching.
type scope struct {
	namespaces, omitNamespaces []string
}

func accountScope(a *linkv1.Account) scope {
	return scope{namespaces: a.GetNamespaces(), omitNamespaces: a.GetOmitNamespaces()}
}

// commonScope returns the scope that every member allows. If the members have no namespace in common, it returns a
// problem instead. Such a group must be hidden from Clouddriver, which treats an empty allow list as unrestricted.
//
// The result never has both an allow list and an omit list, because Clouddriver rejects such an account.
func commonScope(members []call.Account) (common scope, problem string) {
	for i, member := range members {
		if i > 0 && sameScope(members[i-1].Declaration, member.Declaration) {
			continue // Skip duplicates for speed: this runs for every command, and most members have the same scope.
		}
		memberScope := accountScope(member.Declaration)
		namespaces := common.namespaces
		if len(namespaces) == 0 {
			namespaces = memberScope.namespaces
		}
		if len(namespaces) == 0 {
			common.omitNamespaces = union(common.omitNamespaces, memberScope.omitNamespaces, strings.Compare)
			continue
		}

		common = scope{namespaces: filterAllowed(namespaces, common.allowsNamespace, memberScope.allowsNamespace)}
		if len(common.namespaces) == 0 {
			return scope{}, fmt.Sprintf("account %q has no namespace in common with the other members; change its "+
				"namespaces or omitNamespaces, or exclude it from the group", member.Declaration.GetName())
		}
	}
	common.namespaces = union(common.namespaces, nil, strings.Compare)
	return common, ""
}

func sameScope(a, b *linkv1.Account) bool {
	return slices.Equal(a.GetNamespaces(), b.GetNamespaces()) &&
		slices.Equal(a.GetOmitNamespaces(), b.GetOmitNamespaces())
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
	return len(s.namespaces)+len(s.omitNamespaces) == 0
}

func (s scope) allowsNamespace(namespace string) bool {
	return (len(s.namespaces) == 0 || slices.Contains(s.namespaces, namespace)) &&
		!slices.Contains(s.omitNamespaces, namespace)
}

// ValidateScope returns an error unless the current definition of a member allows every step of a plan.
//
// The bridge cannot rely on Clouddriver for this check. Clouddriver's copy of the group's definition can be out of
// date, and Clouddriver is not involved in a sync.
func (d *Directory) ValidateScope(ctx context.Context, member string, p *plan.Plan) error {
	account, found := d.Accounts.Find(ctx, member)
	if !found {
		return errors.New("cannot check the account's namespace restrictions: account not found")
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
	}
	return nil
}

// ResolveNamespace returns the namespace that an object has in a member, and whether the member allows it. The
// namespace is empty if the object is not known to have one, or if the member's default namespace is unknown. Only a
// member without limits allows an unknown namespace.
func (d *Directory) ResolveNamespace(ctx context.Context, member string, ref kube.Ref) (string, bool) {
	account, found := d.Accounts.Find(ctx, member)
	if !found {
		return "", false
	}
	if !namespaces.IsNamespacedKind(account, kube.ParseKindName(ref.Kind)) {
		return "", true
	}

	s, namespace := accountScope(account.Declaration), cmp.Or(ref.Namespace, account.Declaration.GetDefaultNamespace())
	if namespace == "" {
		return "", len(s.namespaces) == 0 && len(s.omitNamespaces) == 0
	}
	return namespace, s.allowsNamespace(namespace)
}
