package cluster

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
)

// failureCause is a class of reasons why resources cannot be listed or watched.
type failureCause int

const (
	causeRequestFailed failureCause = iota
	causeServerError
	causeConversionWebhook
	causeStorageNotReady
	causeAPIUnavailable
	causeThrottled
	causeTimeout
	causeTooLarge
	causeForbidden
	// causeOmitted is a denial that is no longer assumed to be transient. It is the only cause whose cached rows are
	// deleted.
	causeOmitted
	// causeNamespaceOmitted means that causeOmitted applies to every kind in a namespace.
	causeNamespaceOmitted
)

// describe returns the cause and its fix for users. Older bridges suggest checking the network if a problem contains a
// word such as "refused" or "timeout", so the causes avoid those words.
func (c failureCause) describe() (cause, fix string) {
	switch c {
	case causeServerError:
		return "the API server responds with an error", "check the API server's log"
	case causeConversionWebhook:
		return "the conversion webhook fails", "repair the webhook that the CRD names in spec.conversion"
	case causeStorageNotReady:
		return "the API server has not loaded the resources",
			"check the API server's log, and the conversion webhook if the kind has one"
	case causeAPIUnavailable:
		return "the API that serves the resources is unavailable",
			`run "kubectl get apiservices", and repair or delete the unavailable API service`
	case causeThrottled:
		return "the API server has too many requests",
			"check the API server's load and its API Priority and Fairness settings"
	case causeTimeout:
		return "the request timed out",
			"check the API server's load, and any webhook, API service or proxy that the request passes"
	case causeTooLarge:
		return "a resource is too large or too deeply nested", "shrink or delete the resource, or add the kind to omitKinds"
	case causeForbidden:
		return "access is forbidden", "grant the account's user the list and watch permissions"
	case causeOmitted:
		return "access is forbidden, so the resources are not cached",
			"grant the account's user the list and watch permissions, or add the kind to omitKinds"
	case causeNamespaceOmitted:
		return "access is forbidden; the namespace or its RoleBinding may have been deleted",
			"restore the namespace and its RoleBinding, or remove the namespace from the account's namespaces setting"
	default:
		return "the request fails", "check the agent's log, and any proxy between the agent and the API server"
	}
}

// classifyFailure returns the cause of a failed list or watch request.
func classifyFailure(err error) failureCause {
	var code int32
	if status := apierrors.APIStatus(nil); errors.As(err, &status) {
		code = status.Status().Code
	}
	var netErr net.Error
	switch {
	case errors.Is(err, kubejson.ErrTooLarge), errors.Is(err, kubejson.ErrTooDeep),
		errors.Is(err, transport.ErrBodyTooLarge):
		return causeTooLarge
	case isForbidden(err):
		return causeForbidden
	// The API server has no status reason for a failed conversion.
	case code != 0 && strings.Contains(err.Error(), "conversion webhook"):
		return causeConversionWebhook
	case isStorageNotReady(err):
		return causeStorageNotReady
	case code == http.StatusTooManyRequests:
		return causeThrottled
	case code == http.StatusServiceUnavailable, isKindNotServed(err):
		return causeAPIUnavailable
	case code == http.StatusGatewayTimeout, apierrors.IsServerTimeout(err), errors.Is(err, transport.ErrHeaderTimeout),
		errors.Is(err, transport.ErrStalled), errors.Is(err, context.DeadlineExceeded),
		errors.As(err, &netErr) && netErr.Timeout():
		return causeTimeout
	case isAPIServerStatus(err):
		return causeServerError
	}
	return causeRequestFailed
}

// isAPIServerStatus reports whether err is a Status from the API server itself, and not a response from a gateway.
func isAPIServerStatus(err error) bool {
	var status apierrors.APIStatus
	return errors.As(err, &status) && !apierrors.IsUnexpectedServerError(err)
}

// isStorageNotReady reports whether the API server rejected a request because its own cache of the kind is not filled.
// That state lasts as long as the kind's conversion webhook is down.
func isStorageNotReady(err error) bool {
	return apierrors.IsTooManyRequests(err) && strings.Contains(err.Error(), "storage is (re)initializing")
}
