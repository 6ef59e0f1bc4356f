package discovery

import "fmt"

// ErrorReason classifies an Error.
type ErrorReason int

const (
	// Unavailable means that the cluster or the bridge cannot be reached. The request was not sent.
	Unavailable ErrorReason = iota
	// NotFound means that no pod has a bridge container. The request was not sent.
	NotFound
	// Denied means that the API server rejected the user's credentials or permissions. The request was not sent.
	Denied
	// Ambiguous means that the user must select an installation or provide a setting. The request was not sent.
	Ambiguous
	// ConnectionLost means that the connection failed during the request, so the request's outcome is unknown.
	ConnectionLost
)

// Error is a failure to reach a bridge. Its message names the context, the namespace and the fix.
type Error struct {
	Reason  ErrorReason
	Message string

	// cause is the underlying error. Callers unwrap it to detect a rejected certificate.
	cause error
}

func (e *Error) Error() string { return e.Message }

func (e *Error) Unwrap() error { return e.cause }

func errorf(reason ErrorReason, format string, args ...any) *Error {
	return &Error{Reason: reason, Message: fmt.Sprintf(format, args...)}
}
