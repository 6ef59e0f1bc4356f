package handover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/internal/english"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const valuesFix = `replace the agent's rbac values with these, in Helm or with "fairlead agent join --values"`

const unusableNamespaceFix = "an agent with Roles must not list it, so remove it from the built-in account, " +
	"or approve the difference in namespaces"

// accessComparison compares the access of the current owner with that of one candidate.
type accessComparison struct {
	*comparer

	result    *Comparison
	candidate Candidate
	contents  inspect.Contents
	profile   *accessProfile
}

// compareAccess adds the access that the account would lose or gain.
func (p *comparer) compareAccess(ctx context.Context, c *Comparison, candidate Candidate, declared *linkv1.Account,
	contents inspect.Contents, results []*linkv1.DryRunResult) error {
	deniedInDryRuns := accessSet{}
	for _, result := range results {
		deniedInDryRuns.addMessages(withoutUnprovenEscalation(result.GetDenied()))
	}
	profile, err := newAccessProfile(p.account, contents, deniedInDryRuns)
	if err != nil {
		return err
	}
	if err := profile.limitTo(ctx, p.ownerAccess); err != nil {
		return err
	}
	a := &accessComparison{comparer: p, result: c, candidate: candidate, contents: contents, profile: profile}

	optional := optionalAccess(p.account, contents)
	denied, err := a.review(ctx, combine(profile.required, optional, a.unlistedAccess()))
	if err != nil {
		return err
	}
	lost, err := p.ownerAccess.equivalent(ctx, combine(denied, deniedInDryRuns))
	if err != nil {
		return err
	}
	gained, err := a.findGained(ctx, declared)
	if err != nil {
		return err
	}

	isClusterWide := !denied[clusterWideRead]
	values := profile.values(isClusterWide)
	a.addLost(lost.filter(func(x access) bool { return profile.required[x] }), values)
	a.addGained(gained, values)
	a.warnOfUnusedAccess(lost, optional)
	a.warnOfNamespaces(lost, values)

	keepsWiderAccess := isClusterWide && len(gained) > 0
	if candidate.Assign == nil && !keepsWiderAccess {
		c.match.RBACValues = values.String()
	}
	return nil
}

// unlistedAccess returns samples of the access that Clouddriver does not check against the account's namespaces.
func (a *accessComparison) unlistedAccess() accessSet {
	return accessSet{clusterWideRead: true, a.defaultNamespaceDeploy(): true}
}

func (a *accessComparison) defaultNamespaceDeploy() access {
	return access{"create", "apps", "deployments", a.profile.defaultNamespace}
}

// review returns the access that the candidate lacks.
func (a *accessComparison) review(ctx context.Context, reviews accessSet) (accessSet, error) {
	denied := accessSet{}
	for part := range slices.Chunk(reviews.messages(), link.MaxHandoverReviews) {
		result, err := a.send(ctx, a.candidate, &linkv1.HandoverCheck{Access: part})
		if err != nil {
			return nil, err
		}
		denied.addMessages(result.GetDenied())
	}
	a.result.AccessReviews += len(reviews)
	return denied, nil
}

// findGained returns the access that only the candidate has. Clouddriver checks an account's namespaces for neither
// reads nor Run Job, and its kinds for nothing, so a pipeline can use whatever RBAC allows.
func (a *accessComparison) findGained(ctx context.Context, declared *linkv1.Account) (accessSet, error) {
	if a.records != nil {
		return nil, nil // The owner warns that its access is unknown.
	}
	namespaces := union(a.profile.namespaces, declared.GetNamespaces())
	namespaces = union(namespaces, []string{"", a.profile.defaultNamespace, declared.GetDefaultNamespace()})
	limited, err := a.ownerAccess.limitedNamespaces(ctx, namespaces)
	if err != nil {
		return nil, err
	}

	probes := a.gainProbes(limited)
	denied, err := a.review(ctx, probes)
	if err != nil {
		return nil, err
	}
	allowed := probes.minus(denied)
	owned, err := a.ownerAccess.allowed(ctx, allowed)
	return allowed.minus(owned), err
}

// gainProbes returns the access to review in some namespaces. The chart grants the same rules in each namespace, so the
// remaining kinds of the cluster are reviewed only across namespaces and in one of the account's own.
func (a *accessComparison) gainProbes(namespaces []string) accessSet {
	common := combine(a.profile.wanted.namespaced, accessSet{fullAccess(""): true})
	common.add(rbacGroup, "roles", "", "escalate", "bind")
	common.add(rbacGroup, "clusterroles", "", "bind")
	probes := common.in(namespaces...)

	var sample string
	for _, namespace := range without(a.profile.namespaces, a.profile.inaccessibleNamespaces()) {
		if slices.Contains(namespaces, namespace) {
			sample = cmp.Or(sample, namespace)
		}
	}
	if slices.Contains(namespaces, "") {
		probes = combine(probes, a.profile.wanted.clusterScoped)
		probes.add(rbacGroup, "clusterroles", "", "escalate")
		for _, k := range a.contents.Kinds {
			probes.addKind(k, "", deployVerbs...)
			probes.addKind(k, sample, deployVerbs...)
		}
	}

	// A watch shows what a list shows, and both API groups serve the same events.
	return probes.filter(func(x access) bool { return x.verb != "watch" && x.group != "events.k8s.io" })
}

func (a *accessComparison) addLost(lost accessSet, values rbacValues) {
	for _, r := range groupByResource(lost.filter(values.grants)) {
		a.result.add(SubjectAccess, r.String(), a.offerValues(values, "grant this access to"))
	}
	for _, r := range groupByResource(lost.filter(func(x access) bool { return !values.grants(x) })) {
		a.result.add(SubjectAccess, r.String(), "bind a role with this access to the agent's identity, because the "+
			"chart grants the same rules in each namespace")
	}
	if len(lost.filter(func(x access) bool { return isEscalation(x.verb) })) > 0 {
		a.result.warn(`"escalate" and "bind" let the agent grant any access; ` +
			"limit them with rbac.namespaces, or give the agent the deployed roles' own rules instead")
	}
}

func (a *accessComparison) addGained(gained accessSet, values rbacValues) {
	for _, text := range describeGained(gained) {
		message := fmt.Sprintf("unlike %s, the agent can %s", a.owner, text)
		a.result.add(SubjectGainedAccess, message, a.offerValues(values, "revoke this access from"))
	}
}

// offerValues adds the values to the result if they apply to the candidate, and returns the fix.
func (a *accessComparison) offerValues(values rbacValues, action string) string {
	if a.candidate.Assign != nil {
		return action + " the identity that the agent gets from the kubeconfig"
	}
	a.result.RBACValues = values.String()
	return valuesFix
}

// describeGained returns one phrase for each set of verbs, such as "get, list secrets, pods in shop".
func describeGained(gained accessSet) []string {
	isImplied := func(x access) bool {
		clusterWide := access{x.verb, x.group, x.resource, ""}
		for _, wider := range []access{clusterWide, fullAccess(x.namespace), fullAccess("")} {
			if wider != x && gained[wider] {
				return true
			}
		}
		return false
	}
	byNamespace := map[string]accessSet{}
	var namespaces []string
	for x := range gained.filter(func(x access) bool { return !isImplied(x) }) {
		if byNamespace[x.namespace] == nil {
			byNamespace[x.namespace] = accessSet{}
			namespaces = append(namespaces, x.namespace)
		}
		byNamespace[x.namespace][x] = true
	}
	slices.Sort(namespaces)

	var phrases, actions []string
	places := map[string][]string{}
	for _, namespace := range namespaces {
		for _, action := range describeActions(byNamespace[namespace]) {
			if namespace == "" {
				phrases = append(phrases, action+" in the whole cluster")
				continue
			}
			actions = union(actions, []string{action})
			places[action] = append(places[action], namespace)
		}
	}
	for _, action := range actions {
		phrases = append(phrases, action+" in "+english.List(places[action], maxListedNames))
	}
	return phrases
}

// describeActions describes the access in one namespace. A shortened list always names Secrets and Jobs.
func describeActions(s accessSet) []string {
	var verbLists []string
	resources := map[string][]string{}
	for _, r := range groupByResource(s) {
		if r.first.resource == "*" {
			return []string{"do anything"}
		}
		verbs := strings.Join(r.verbs, ", ")
		verbLists = union(verbLists, []string{verbs})
		position := len(resources[verbs])
		if r.first.resource == "secrets" || r.first.resource == "jobs" {
			position = 0
		}
		resources[verbs] = slices.Insert(resources[verbs], position, r.first.qualifiedResource())
	}

	var actions []string
	for _, verbs := range verbLists {
		actions = append(actions, verbs+" "+english.List(resources[verbs], maxListedNames))
	}
	return actions
}

func (a *accessComparison) warnOfUnusedAccess(lost, optional accessSet) {
	var unused, used []string
	for x := range lost {
		if a.profile.required[x] {
			used = append(used, x.resource)
		} else if optional[x] {
			unused = union(unused, []string{x.resource})
		}
	}
	resources := strings.Join(without(unused, used), ", ")
	if resources == "" {
		return
	}
	if a.records != nil {
		a.result.warn("the agent cannot create %s; check whether pipelines deploy any", resources)
		return
	}
	a.result.warn("unlike %s, the agent cannot create %s; Spinnaker has none deployed now", a.owner, resources)
}

func (a *accessComparison) warnOfNamespaces(lost accessSet, values rbacValues) {
	if a.records != nil {
		return
	}
	listed := a.account.GetNamespaces()
	if len(listed) == 0 {
		if len(values.namespaces) > 0 {
			a.result.warn("%s lists no namespaces, and was found to have access only in %s; add any other namespace "+
				"in which it has a Role to rbac.namespaces, and then approve the difference in namespaces",
				a.owner, english.List(values.namespaces, maxListedNames))
		}
		return
	}

	for _, namespace := range listed {
		if slices.Contains(a.contents.MissingNamespaces, namespace) {
			a.result.warn("namespace %q does not exist; %s", namespace, unusableNamespaceFix)
		} else if slices.Contains(a.profile.inaccessibleNamespaces(), namespace) {
			a.result.warn("%s has no access to namespace %q, which may not exist; %s", a.owner, namespace,
				unusableNamespaceFix)
		}
	}
	if lost[clusterWideRead] {
		a.result.warn("unlike %s, the agent cannot read resources or run Jobs in other namespaces", a.owner)
	}
	if a.profile.defaultNamespace != "" && lost[a.defaultNamespaceDeploy()] {
		a.result.warn("unlike %s, the agent cannot deploy manifests without a namespace, which go to %q",
			a.owner, a.profile.defaultNamespace)
	}
}
