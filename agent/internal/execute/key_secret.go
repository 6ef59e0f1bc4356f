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

// secretPathPattern captures the namespace of a Secret, and its name unless the path is that of the collection.
var secretPathPattern = regexp.MustCompile(`/api/v1/namespaces/([^/]+)/secrets(?:/([^/]+))?$`)

// keySecretGuard keeps operations from using the rules that let the agent create, get and update its key Secret. An
// operation can use them only if the account can access every Secret in the namespace.
type keySecretGuard struct {
	executor *Executor
	next     http.RoundTripper
}

func (e *Executor) guardKeySecret(next http.RoundTripper) http.RoundTripper {
	return keySecretGuard{executor: e, next: next}
}

// RoundTrip implements http.RoundTripper.
func (g keySecretGuard) RoundTrip(request *http.Request) (*http.Response, error) {
	access := g.requiredAccess(request)
	if access == nil {
		return g.next.RoundTrip(request)
	}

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

// requiredAccess returns the access to all Secrets that a request needs, or nil if it cannot use the agent's rules.
func (g keySecretGuard) requiredAccess(request *http.Request) *linkv1.Access {
	match := secretPathPattern.FindStringSubmatch(request.URL.Path)
	if match == nil {
		return nil
	}
	namespace, name := match[1], match[2]
	access := &linkv1.Access{Verb: "get", Resource: "secrets", Namespace: namespace}

	// RBAC cannot limit "create" to a name, so only another verb shows that the account has its own access.
	if request.Method == http.MethodPost && namespace == g.executor.keyNamespace {
		return access
	}
	if name != g.executor.keySecret {
		return nil
	}
	switch request.Method {
	case http.MethodGet:
		return access
	case http.MethodPut:
		access.Verb = "update"
		return access
	}
	return nil
}

// forbid returns the response with which an API server denies a request.
func (g keySecretGuard) forbid(request *http.Request) (*http.Response, error) {
	status := apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, g.executor.keySecret,
		errors.New("only the agent itself may use the access to its private key")).Status()
	status.APIVersion = "v1"
	status.Kind = "Status"
	body, err := json.Marshal(status)
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusForbidden, Request: request,
		Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(bytes.NewReader(body))}, nil
}
