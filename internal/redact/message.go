package redact

import (
	"slices"
	"strings"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	omittedNotice = "(details omitted: may contain Secret data)"

	// These reasons are used if the API server returned no known status reason.
	reasonError       = "Error"
	reasonUnknownKind = "UnknownKind"
	reasonUnreachable = "Unreachable"

	// Warning replaces the warnings of an operation that succeeded.
	WarningMessage = "Warning " + omittedNotice
)

// fixedMessage is the allow list: it returns the only text that is stored for a failure with the given reason.
func fixedMessage(reason string) string {
	switch reason {
	case reasonUnknownKind, reasonUnreachable,
		// The values of metav1.StatusReason.
		"AlreadyExists", "BadRequest", "Conflict", "Expired", "Forbidden", "Gone", "InternalError", "Invalid",
		"MethodNotAllowed", "NotAcceptable", "NotFound", "RequestEntityTooLarge", "ServerTimeout", "ServiceUnavailable",
		"StorageReadError", "Timeout", "TooManyRequests", "Unauthorized", "UnsupportedMediaType":
		return reason + " " + omittedNotice
	}
	return reasonError + " " + omittedNotice
}

// Failure returns the message to store for a failure of an operation that may touch a Secret.
func FailureMessage(f *linkv1.Failure) string {
	switch f.GetCause() {
	case linkv1.Failure_CAUSE_UNKNOWN_KIND:
		return fixedMessage(reasonUnknownKind)
	case linkv1.Failure_CAUSE_UNREACHABLE:
		return fixedMessage(reasonUnreachable)
	default:
		return fixedMessage(f.GetReason())
	}
}

// StoredReason redacts the reason in a history row of an operation that may have touched a Secret.
func HistoryReason(outcome, reason string) string {
	// The reasons of these outcomes are written by the bridge or the agent and never quote the cluster.
	safeOutcomes := []string{"absent", "caller gone", "cancelled", "not_started", "refused", "result_lost", "unknown"}
	switch {
	case reason == "" || slices.Contains(safeOutcomes, outcome):
		return reason
	case outcome == "succeeded":
		return WarningMessage
	}
	status, _, _ := strings.Cut(reason, " ")
	return fixedMessage(status)
}

// unconfirmedMessage replaces a member's problem that is not recognized, which includes an unknown result.
const unknownResultMessage = "Failed or unknown result, check the resource " + omittedNotice

// StoredProblem redacts a member's problem in the journal of a group change that may have touched a Secret.
func MemberError(problem string) string {
	status, _, _ := strings.Cut(problem, " ")
	if problem == "" || problem == fixedMessage(status) {
		return problem
	}
	if rest, found := strings.CutPrefix(problem, "Error from server ("); found {
		status, _, _ = strings.Cut(rest, ")")
		return fixedMessage(status)
	}
	return unknownResultMessage
}

// Summary redacts the error of a group change that may have touched a Secret. The first line is the bridge's own and
// says how many clusters have the change. The lines after it quote the members.
func GroupChangeError(message string) string {
	if first, _, more := strings.Cut(message, "\n"); more {
		return first + "\n  " + omittedNotice
	}
	return message
}
