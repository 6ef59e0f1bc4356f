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

// maxReviews limits one command, because kubectl sends its requests one at a time.
const maxReviews = 1000

// Denied returns the access that the cluster denies to a built-in account. It runs one command for each 1,000 entries.
func (i *Inspector) Denied(ctx context.Context, name string, access []*linkv1.Access) ([]*linkv1.Access, error) {
	var denied []*linkv1.Access
	for batch := range slices.Chunk(access, maxReviews) {
		found, err := i.review(ctx, name, batch)
		if err != nil {
			return nil, fmt.Errorf("cannot review the access of built-in account %q: %w", name, err)
		}
		denied = append(denied, found...)
	}
	return denied, nil
}

func (i *Inspector) review(ctx context.Context, account string, access []*linkv1.Access) ([]*linkv1.Access, error) {
	reviews, err := encodeReviews(access)
	if err != nil {
		return nil, err
	}
	text, err := i.read(ctx, account, command{timeout: batchTimeout, stdin: string(reviews), arguments: []string{
		"create", "--validate=false", "--filename=-", `--output=jsonpath={.status.allowed}{"\n"}`}})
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

func encodeReviews(access []*linkv1.Access) ([]byte, error) {
	var items []any
	for _, a := range access {
		resource, subresource, _ := strings.Cut(a.GetResource(), "/")
		attributes := map[string]string{"verb": a.GetVerb(), "group": a.GetGroup(), "resource": resource,
			"subresource": subresource, "namespace": a.GetNamespace()}
		items = append(items, map[string]any{"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
			"spec": map[string]any{"resourceAttributes": attributes}})
	}
	return json.Marshal(map[string]any{"apiVersion": "v1", "kind": "List", "items": items})
}
