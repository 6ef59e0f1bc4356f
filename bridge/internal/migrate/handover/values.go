package handover

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file derives the chart's rbac values from the access of the current owner.

// rbacValues is the rbac section of the chart's values.
type rbacValues struct {
	level string
	// namespaces is empty for a ClusterRole.
	namespaces []string
	// rules is everything that the role grants, and extraRules is the part that the level lacks.
	rules, extraRules accessSet
}

func (v rbacValues) grants(a access) bool {
	if len(v.namespaces) > 0 && !slices.Contains(v.namespaces, a.namespace) {
		return false
	}
	a.namespace = ""
	return v.rules[a]
}

// String returns the values as YAML.
func (v rbacValues) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "rbac:\n  level: %s\n", v.level)
	if len(v.namespaces) > 0 {
		fmt.Fprintf(&text, "  namespaces: %s\n", quoteList(v.namespaces...))
	}
	if len(v.extraRules) > 0 {
		text.WriteString("  extraRules:\n")
	}

	type key struct{ group, verbs string }
	var keys []key
	resources := map[key][]string{}
	for _, r := range groupByResource(v.extraRules) {
		k := key{quoteList(r.first.group), quoteList(r.verbs...)}
		if resources[k] == nil {
			keys = append(keys, k)
		}
		resources[k] = append(resources[k], r.first.resource)
	}
	for _, k := range keys {
		fmt.Fprintf(&text, "    - apiGroups: %s\n      resources: %s\n      verbs: %s\n",
			k.group, quoteList(resources[k]...), k.verbs)
	}
	return text.String()
}

// accessProfile is what an account needs, and how much of that its current owner has.
type accessProfile struct {
	account *linkv1.Account
	levels  levels
	// required is the access that the account uses. wanted adds the default RBAC level and the listed custom kinds.
	required accessSet
	wanted   ruleSet
	// namespaces lists the existing namespaces that the account uses, and defaultNamespace is empty unless it exists.
	namespaces       []string
	defaultNamespace string
	// owned is the part of wanted that the owner has, in those namespaces and across all namespaces.
	owned accessSet
}

// newAccessProfile returns a profile whose owner has all access. extra is access that dry runs have needed.
func newAccessProfile(account *linkv1.Account, contents inspect.Contents, extra accessSet) (*accessProfile, error) {
	l, err := loadLevels()
	if err != nil {
		return nil, err
	}
	p := &accessProfile{account: account, levels: l, required: combine(requiredAccess(account, contents), extra),
		wanted: ruleSet{namespaced: combine(l.deploy.namespaced), clusterScoped: combine(l.deploy.clusterScoped)}}
	for a := range p.required {
		p.want(a, a.namespace != "")
	}
	for _, k := range customKinds(account, contents) {
		for _, verb := range deployVerbs {
			p.want(access{verb: verb, group: k.Group, resource: k.Resource}, k.IsNamespaced)
		}
	}

	if !slices.Contains(contents.MissingNamespaces, account.GetDefaultNamespace()) {
		p.defaultNamespace = account.GetDefaultNamespace()
	}
	namespaces := slices.Clone(account.GetNamespaces())
	if len(namespaces) == 0 {
		namespaces = append(namespaces, p.defaultNamespace)
	}
	for _, r := range contents.Deployed {
		namespaces = append(namespaces, r.GetNamespace())
	}
	p.namespaces = without(union(namespaces, nil), append([]string{""}, contents.MissingNamespaces...))
	p.owned = combine(p.wanted.forRole(nil), p.wanted.namespaced.in(p.namespaces...),
		p.wanted.namespaced.in(p.defaultNamespace))
	return p, nil
}

func (p *accessProfile) want(a access, isNamespaced bool) {
	a.namespace = ""
	if isNamespaced {
		p.wanted.namespaced[a] = true
	} else {
		p.wanted.clusterScoped[a] = true
	}
}

// limitTo removes the access that the owner lacks.
func (p *accessProfile) limitTo(ctx context.Context, owner *ownerAccess) (err error) {
	p.owned, err = owner.equivalent(ctx, p.owned)
	return err
}

// inaccessibleNamespaces returns the namespaces in which the owner has no access. It cannot see whether they exist.
func (p *accessProfile) inaccessibleNamespaces() []string {
	accessible := map[string]bool{}
	for a := range p.owned {
		accessible[a.namespace] = true
	}
	return slices.DeleteFunc(slices.Clone(p.namespaces), func(namespace string) bool { return accessible[namespace] })
}

// values returns the values that keep the most of the owner's access, and add none. If Roles and a ClusterRole keep
// the same, it selects Roles unless prefersClusterRole is true.
func (p *accessProfile) values(prefersClusterRole bool) rbacValues {
	clusterRole := p.roleIn(nil)
	namespaces := without(p.namespaces, p.inaccessibleNamespaces())
	viewsAllNamespaces := len(p.account.GetNamespaces()) == 0 && p.owned[clusterWideRead]
	if viewsAllNamespaces || len(namespaces) == 0 {
		return clusterRole
	}

	roles := p.roleIn(namespaces)
	// Clouddriver does not check the default namespace against the account's namespaces.
	if p.defaultNamespace != "" && p.owned.includes(roles.rules.in(p.defaultNamespace)) {
		roles.namespaces = union(namespaces, []string{p.defaultNamespace})
	}

	used := combine(p.required, p.wanted.namespaced.in(namespaces...)).filter(func(a access) bool { return p.owned[a] })
	keptByRoles := len(used.filter(roles.grants))
	keptByClusterRole := len(used.filter(clusterRole.grants))
	if keptByClusterRole > keptByRoles {
		return clusterRole
	}
	if keptByClusterRole == keptByRoles && prefersClusterRole {
		return clusterRole
	}
	return roles
}

// roleIn returns the rules that the owner has in all of the namespaces, or in the cluster if namespaces is empty.
func (p *accessProfile) roleIn(namespaces []string) rbacValues {
	rules := p.wanted.forRole(namespaces).filter(func(a access) bool {
		if len(namespaces) == 0 {
			return p.owned[a]
		}
		return p.owned.includes(accessSet{a: true}.in(namespaces...))
	})

	v := rbacValues{level: levelNone, namespaces: namespaces, rules: rules, extraRules: rules}
	if deploy := p.levels.deploy.forRole(namespaces); rules.includes(deploy) {
		v.level = levelDeploy
		v.extraRules = rules.minus(deploy)
	} else if view := p.levels.view.forRole(namespaces); rules.includes(view) {
		v.level = levelView
		v.extraRules = rules.minus(view)
	}
	return v
}
