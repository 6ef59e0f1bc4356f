package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// failureCause is a class of reasons why resources cannot be listed or watched.
type failureCause reasoncode.Code

const (
	causeRequestFailed     = failureCause(reasoncode.RequestFailed)
	causeServerError       = failureCause(reasoncode.ServerError)
	causeConversionWebhook = failureCause(reasoncode.ConversionWebhookFailed)
	causeStorageNotReady   = failureCause(reasoncode.StorageNotReady)
	causeAPIUnavailable    = failureCause(reasoncode.APIUnavailable)
	causeThrottled         = failureCause(reasoncode.Throttled)
	causeTimeout           = failureCause(reasoncode.Timeout)
	causeTooLarge          = failureCause(reasoncode.TooLarge)
	causeForbidden         = failureCause(reasoncode.Forbidden)
	// causeOmitted is a denial that is no longer assumed to be transient. It is the only cause whose cached rows are
	// deleted.
	causeOmitted = failureCause(reasoncode.KindForbidden)
	// causeNamespaceOmitted means that causeOmitted applies to every kind in a namespace.
	causeNamespaceOmitted = failureCause(reasoncode.NamespaceForbidden)
)

// describe returns the cause and its fix for users.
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

// classifyConnectionError returns the reason code for an error that affects every request to the API server.
func classifyConnectionError(err error) reasoncode.Code {
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, isNotTLS := errors.AsType[tls.RecordHeaderError](err)
	opErr, isOpErr := errors.AsType[*net.OpError](err)
	switch code := reasoncode.FromError(err); {
	case code != "":
		return code
	case isForbidden(err):
		return reasoncode.Forbidden
	case isAPIServerStatus(err):
		return reasoncode.ServerError
	case strings.Contains(err.Error(), "getting credentials: "): // client-go has no error type for exec plugins.
		return reasoncode.CredentialsUnavailable
	case isUntrusted, isNotTLS, isOpErr && opErr.Op == "remote error":
		return reasoncode.TLSFailed
	}
	return reasoncode.Unreachable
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
