package execute

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// secretPathPattern captures the namespace and the name of a Secret.
var secretPathPattern = regexp.MustCompile(`/api/v1/namespaces/([^/]+)/secrets/([^/]+)$`)

// keySecretGuard keeps operations from using the rule that lets the agent get and update its key Secret. An operation
// can access that Secret only if the account can access every Secret in the namespace.
type keySecretGuard struct {
	executor *Executor
	next     http.RoundTripper
}

func (e *Executor) guardKeySecret(next http.RoundTripper) http.RoundTripper {
	return keySecretGuard{executor: e, next: next}
}

// RoundTrip implements http.RoundTripper.
func (g keySecretGuard) RoundTrip(request *http.Request) (*http.Response, error) {
	match := secretPathPattern.FindStringSubmatch(request.URL.Path)
	verb := map[string]string{http.MethodGet: "get", http.MethodPut: "update"}[request.Method]
	if match == nil || match[2] != g.executor.keySecret || verb == "" {
		return g.next.RoundTrip(request)
	}

	access := &linkv1.Access{Verb: verb, Resource: "secrets", Namespace: match[1]}
	isAllowed, err := g.executor.IsAllowed(request.Context(), access, "")
	if isAllowed {
		return g.next.RoundTrip(request)
	}
	if request.Body != nil {
		_ = request.Body.Close() // A RoundTripper must close the body.
	}
	if err != nil {
		return nil, err
	}
	return g.forbid(request)
}

// forbid returns the response with which an API server denies a request.
func (g keySecretGuard) forbid(request *http.Request) (*http.Response, error) {
	status := apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, g.executor.keySecret,
		errors.New("it has the agent's private key, which only the agent itself may use")).Status()
	status.APIVersion = "v1"
	status.Kind = "Status"
	body, err := json.Marshal(status)
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusForbidden, Request: request,
		Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(bytes.NewReader(body))}, nil
}
