package inspect

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	authorizationv1 "k8s.io/api/authorization/v1"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// impossibleNamespace is not a valid name, so only cluster-wide rules apply to it. A rules review needs a namespace.
const impossibleNamespace = "fairlead.none"

// decideByRules returns the access that the account's rules deny, and the access that needs a review. A cluster with
// an authorization webhook cannot list all rules, and the webhook can also deny what a rule allows.
func (i *Inspector) decideByRules(ctx context.Context, account string,
	access []*linkv1.Access) (denied, undecided []*linkv1.Access) {
	rules, err := i.readRules(ctx, account, access)
	if err != nil {
		return nil, access // The access reviews report the failure.
	}

	for _, a := range access {
		status := rules[a.GetNamespace()]
		if status.Incomplete || status.EvaluationError != "" {
			undecided = append(undecided, a)
			continue
		}
		isGrantedBy := func(rule authorizationv1.ResourceRule) bool { return grants(rule, a) }
		if !slices.ContainsFunc(status.ResourceRules, isGrantedBy) {
			denied = append(denied, a)
		}
	}
	return denied, undecided
}

// readRules returns the account's rules in each namespace of access.
func (i *Inspector) readRules(ctx context.Context, account string,
	access []*linkv1.Access) (map[string]authorizationv1.SubjectRulesReviewStatus, error) {
	var namespaces []string
	var specs []any
	for _, a := range access {
		if !slices.Contains(namespaces, a.GetNamespace()) {
			namespaces = append(namespaces, a.GetNamespace())
			specs = append(specs, map[string]string{"namespace": cmp.Or(a.GetNamespace(), impossibleNamespace)})
		}
	}
	text, err := i.createReviews(ctx, account, "SelfSubjectRulesReview", specs, ".status")
	if err != nil {
		return nil, err
	}

	rules := map[string]authorizationv1.SubjectRulesReviewStatus{}
	decoder := json.NewDecoder(strings.NewReader(text))
	for _, namespace := range namespaces {
		var status authorizationv1.SubjectRulesReviewStatus
		if err := decoder.Decode(&status); err != nil {
			return nil, errUnexpectedOutput
		}
		rules[namespace] = status
	}
	return rules, nil
}

// grants reports whether a rule grants the access for resources of every name.
func grants(rule authorizationv1.ResourceRule, a *linkv1.Access) bool {
	includes := func(values []string, value string) bool {
		return slices.Contains(values, value) || slices.Contains(values, "*")
	}
	if len(rule.ResourceNames) > 0 {
		return false
	}
	if !includes(rule.Verbs, a.GetVerb()) || !includes(rule.APIGroups, a.GetGroup()) {
		return false
	}
	_, subresource, hasSubresource := strings.Cut(a.GetResource(), "/")
	if hasSubresource && slices.Contains(rule.Resources, "*/"+subresource) {
		return true
	}
	return includes(rule.Resources, a.GetResource())
}
