// Package related reads the objects on which the health of another object depends, for single accounts and for the
// members of a group alike.
package related

import (
	"encoding/json"
	"errors"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var (
	errInvalidResponse = errors.New("the cluster's response is not a Kubernetes object")
	errForbidden       = errors.New("the agent is not permitted to list this kind; add it to the agent's RBAC rules")
)

// Reader runs a read in one account. It implements readiness.Cluster.
type Reader func(op *linkv1.Operation) (outcome *linkv1.Outcome, output []byte, err error)

// Get returns an object, or nil if the object does not exist.
func (read Reader) Get(kind, namespace, name string) (map[string]any, error) {
	outcome, output, err := read(&linkv1.Operation{Operation: &linkv1.Operation_Get{
		Get: &linkv1.Get{Kind: kind, Namespace: namespace, Name: name}}})
	if isMissing(outcome) {
		return nil, nil
	}
	if message := kubectl.ErrorMessage(nil, outcome, err); message != "" {
		return nil, errors.New(message)
	}
	return decode(output)
}

// List calls visit for each object of a kind. A kind that the account is not permitted to list has no objects, because
// the account does not manage that kind, and no retry can succeed.
func (read Reader) List(kind, namespace string, visit func(map[string]any)) error {
	err := StrictReader{read}.List(kind, namespace, visit)
	if errors.Is(err, errForbidden) {
		return nil
	}
	return err
}

// StrictReader is a Reader for a check that must not pass without having run.
type StrictReader struct{ Reader }

// List calls visit for each object of a kind. It fails if the account is not permitted to list the kind.
func (r StrictReader) List(kind, namespace string, visit func(map[string]any)) error {
	outcome, output, err := r.Reader(&linkv1.Operation{Operation: &linkv1.Operation_List{
		List: &linkv1.List{Kinds: []string{kind}, Namespace: namespace}}})
	if isMissing(outcome) {
		return nil
	}
	if onlyFailure(outcome).GetReason() == "Forbidden" {
		return errForbidden
	}
	if message := kubectl.ErrorMessage(nil, outcome, err); message != "" {
		return errors.New(message)
	}

	var list struct{ Items []json.RawMessage }
	if err := json.Unmarshal(output, &list); err != nil {
		return errInvalidResponse
	}
	for _, item := range list.Items { // Decode one item at a time, because a decoded list is many times larger.
		object, err := decode(item)
		if err != nil {
			return err
		}
		visit(object)
	}
	return nil
}

func decode(content []byte) (map[string]any, error) {
	object, err := kube.Decode(content)
	if err != nil {
		return nil, errInvalidResponse // The decoder's error can quote the object.
	}
	return object, nil
}

// isMissing reports whether an object or its kind certainly does not exist.
func isMissing(outcome *linkv1.Outcome) bool {
	failure := onlyFailure(outcome)
	if failure.GetCause() == linkv1.Failure_CAUSE_UNKNOWN_KIND {
		return !failure.GetDiscoveryFailed()
	}
	return failure.GetReason() == "NotFound"
}

// onlyFailure returns the failure of an outcome that has exactly one, or else nil.
func onlyFailure(outcome *linkv1.Outcome) *linkv1.Failure {
	if failures := outcome.GetFailures(); len(failures) == 1 {
		return failures[0]
	}
	return nil
}
