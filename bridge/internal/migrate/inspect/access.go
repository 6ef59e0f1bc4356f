package inspect

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxReviews limits one command, because kubectl sends its requests one at a time.
	maxReviews = 1000
	// maxDirectReviews is the number of access reviews above which reading the account's rules is cheaper.
	maxDirectReviews = 100
)

// Denied returns the access that the cluster denies to a built-in account. For a long list, it reads the account's
// rules with one command. It runs one command for each 1,000 entries that the rules do not decide.
func (i *Inspector) Denied(ctx context.Context, name string, access []*linkv1.Access) ([]*linkv1.Access, error) {
	var denied []*linkv1.Access
	undecided := access
	if len(access) > maxDirectReviews {
		denied, undecided = i.decideByRules(ctx, name, access)
	}
	for batch := range slices.Chunk(undecided, maxReviews) {
		found, err := i.review(ctx, name, batch)
		if err != nil {
			return nil, fmt.Errorf("cannot review the access of built-in account %q: %w", name, err)
		}
		denied = append(denied, found...)
	}
	return denied, nil
}

func (i *Inspector) review(ctx context.Context, account string, access []*linkv1.Access) ([]*linkv1.Access, error) {
	var specs []any
	for _, a := range access {
		resource, subresource, _ := strings.Cut(a.GetResource(), "/")
		attributes := map[string]string{"verb": a.GetVerb(), "group": a.GetGroup(), "resource": resource,
			"subresource": subresource, "namespace": a.GetNamespace()}
		specs = append(specs, map[string]any{"resourceAttributes": attributes})
	}
	text, err := i.createReviews(ctx, account, "SelfSubjectAccessReview", specs, ".status.allowed")
	if err != nil {
		return nil, err
	}
	verdicts := strings.Fields(text)
	if len(verdicts) != len(access) {
		return nil, errUnexpectedOutput
	}

	var denied []*linkv1.Access
	for n, verdict := range verdicts {
		isAllowed, err := strconv.ParseBool(verdict)
		if err != nil {
			return nil, errUnexpectedOutput
		}
		if !isAllowed {
			denied = append(denied, access[n])
		}
	}
	return denied, nil
}

// createReviews creates a review for each spec, and returns one field of each result on its own line.
func (i *Inspector) createReviews(ctx context.Context, account, kind string, specs []any,
	field string) (string, error) {
	var items []any
	for _, spec := range specs {
		items = append(items, map[string]any{"apiVersion": "authorization.k8s.io/v1", "kind": kind, "spec": spec})
	}
	list, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "List", "items": items})
	if err != nil {
		return "", err
	}
	return i.read(ctx, account, command{timeout: batchTimeout, stdin: string(list), arguments: []string{
		"create", "--validate=false", "--filename=-", `--output=jsonpath={` + field + `}{"\n"}`}})
}
