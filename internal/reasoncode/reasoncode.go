// Package reasoncode defines the reason codes of accounts, agents, groups, rollouts, checks and API errors.
//
// Like the reason of a Kubernetes condition, a code is an UpperCamelCase word that accompanies a message. Programs
// decide on the code, and the message is only for people. Codes are stored and are part of the API, so a released
// value never changes, and every reader must accept values that it does not know.
package reasoncode

import (
	"errors"
	"regexp"
)

// Code is a machine-readable reason.
type Code string

// These codes describe a request to a server, such as an API server or the database.
const (
	// Unreachable means that no connection could be made.
	Unreachable Code = "Unreachable"
	// TLSFailed means that the TLS handshake failed.
	TLSFailed Code = "TLSFailed"
	// CredentialsUnavailable means that the credentials could not be loaded.
	CredentialsUnavailable Code = "CredentialsUnavailable"
	// Unauthorized means that the server rejected the credentials.
	Unauthorized Code = "Unauthorized"
	// Forbidden means that the server denied the request.
	Forbidden Code = "Forbidden"
	// Throttled means that the server is too busy.
	Throttled Code = "Throttled"
	// Timeout means that the request timed out.
	Timeout Code = "Timeout"
	// TooLarge means that the request or response exceeds a limit.
	TooLarge Code = "TooLarge"
	// ServerError means that the server responded with an error.
	ServerError Code = "ServerError"
	// APIUnavailable means that an API group, such as an aggregated API, is unavailable.
	APIUnavailable Code = "APIUnavailable"
	// StorageNotReady means that the API server is still initializing its storage for the kind.
	StorageNotReady Code = "StorageNotReady"
	// ConversionWebhookFailed means that the conversion webhook of a CRD failed.
	ConversionWebhookFailed Code = "ConversionWebhookFailed"
	// RequestFailed means that the request failed for another reason.
	RequestFailed Code = "RequestFailed"
)

// These codes describe an account.
const (
	// InvalidConfiguration means that a setting is invalid.
	InvalidConfiguration Code = "InvalidConfiguration"
	// ListFailed means that a kind cannot be listed or watched.
	ListFailed Code = "ListFailed"
	// KindForbidden means that the agent is not permitted to list a kind.
	KindForbidden Code = "KindForbidden"
	// NamespaceForbidden means that the agent is not permitted to list anything in a namespace.
	NamespaceForbidden Code = "NamespaceForbidden"
	// NamespaceMissing means that a namespace that the account lists does not exist or is being deleted.
	NamespaceMissing Code = "NamespaceMissing"
	// AccessLost means that the cluster denies the agent a permission that it had before.
	AccessLost Code = "AccessLost"
	// AgentUnstable means that the agent keeps restarting or losing its connection.
	AgentUnstable Code = "AgentUnstable"
	// KindsPending means that some kinds are not synced yet.
	KindsPending Code = "KindsPending"
	// CacheRepairPending means that the cache has lost rows or writes, and is not yet repaired.
	CacheRepairPending Code = "CacheRepairPending"
	// CacheMismatch means that cached rows still differ from the cluster after repeated resyncs.
	CacheMismatch Code = "CacheMismatch"
	// ResourcesOmitted means that some resources cannot be stored in the cache.
	ResourcesOmitted Code = "ResourcesOmitted"
	// PollsFailed means that Clouddriver's polls fail.
	PollsFailed Code = "PollsFailed"
	// PollsDenied means that the cluster denies Clouddriver's polls.
	PollsDenied Code = "PollsDenied"
	// PollsMissing means that Clouddriver sends no polls.
	PollsMissing Code = "PollsMissing"
	// Disconnected means that no agent is connected.
	Disconnected Code = "Disconnected"
	// DeclarationRejected means that the bridge rejected an agent's declaration of the account.
	DeclarationRejected Code = "DeclarationRejected"
	// WaitingForHandover means that an agent is connected, and a built-in account serves the name until it is moved.
	WaitingForHandover Code = "WaitingForHandover"
	// ServedByArmory means that the Armory Scale Agent still serves the account.
	ServedByArmory Code = "ServedByArmory"
	// Paused means that caching is paused, or a rollout waits for its pipeline.
	Paused Code = "Paused"
	// Frozen means that a freeze blocks changes.
	Frozen Code = "Frozen"
	// Returning means that the account is moving back to the built-in provider.
	Returning Code = "Returning"
	// Released means that the account was moved back to the built-in provider.
	Released Code = "Released"
	// Deactivated means that the dynamic account is deactivated.
	Deactivated Code = "Deactivated"
	// NoEligibleAgent means that no connected agent is authorized for the account and in its zone.
	NoEligibleAgent Code = "NoEligibleAgent"
	// AssignmentRejected means that the agent could not use the dynamic account.
	AssignmentRejected Code = "AssignmentRejected"
	// ActivationTimedOut means that no agent accepted the dynamic account in time.
	ActivationTimedOut Code = "ActivationTimedOut"
	// RemovalFailed means that the account could not be removed from Clouddriver.
	RemovalFailed Code = "RemovalFailed"
)

// These codes describe a bridge.
const (
	// CacheUnavailable means that the bridge cannot use Clouddriver's cache tables.
	CacheUnavailable Code = "CacheUnavailable"
	// CacheLagging means that cache updates are waiting for the database.
	CacheLagging Code = "CacheLagging"
	// MetricsUnavailable means that the bridge cannot listen on its metrics address.
	MetricsUnavailable Code = "MetricsUnavailable"
)

// These codes describe the version of an agent, a plugin or a bridge.
const (
	// Outdated means that the component should be upgraded, or a sync cannot repeat the last change of a resource.
	Outdated Code = "Outdated"
	// MissingFeatures means that the agent is supported, but lacks newer features.
	MissingFeatures Code = "MissingFeatures"
	// Unsupported means that the component is too old, or lacks a required feature.
	Unsupported Code = "Unsupported"
	// UnsupportedOperation means that the agent is too old for the operation.
	UnsupportedOperation Code = "UnsupportedOperation"
)

// These codes describe the result of a check, whose name identifies the subject.
const (
	// Skipped means that the check did not run.
	Skipped Code = "Skipped"
	// BridgeRequired means that the check needs a running bridge.
	BridgeRequired Code = "BridgeRequired"
	// Missing means that the subject does not exist.
	Missing Code = "Missing"
	// Mismatch means that two values that must agree differ.
	Mismatch Code = "Mismatch"
	// Degraded means that the subject works only in part.
	Degraded Code = "Degraded"
	// ReadOnly means that the database accepts no writes.
	ReadOnly Code = "ReadOnly"
	// CapacityExceeded means that no bridge has room for more agents.
	CapacityExceeded Code = "CapacityExceeded"
	// NearLimit means that a limit is almost reached.
	NearLimit Code = "NearLimit"
	// NotYetValid means that a certificate is not valid yet.
	NotYetValid Code = "NotYetValid"
	// Expiring means that a certificate expires soon.
	Expiring Code = "Expiring"
	// Expired means that a certificate or token has expired.
	Expired Code = "Expired"
	// NeverExpires means that an agent token is permanent and reusable.
	NeverExpires Code = "NeverExpires"
	// NameConflict means that the name is already in use.
	NameConflict Code = "NameConflict"
	// NotApproved means that an account needs approval to move from the built-in provider, or to be synced.
	NotApproved Code = "NotApproved"
	// ClusterMoved means that an account has moved to another cluster without approval.
	ClusterMoved Code = "ClusterMoved"
	// ClusterMismatch means that the kubeconfig of a dynamic account is for another cluster than the account's.
	ClusterMismatch Code = "ClusterMismatch"
)

// These codes describe the result of a request to the admin API.
const (
	// Succeeded means that the request, check or rollout succeeded.
	Succeeded Code = "Succeeded"
	// Failed means that the request failed.
	Failed Code = "Failed"
	// PermissionDenied means that the user lacks a permission.
	PermissionDenied Code = "PermissionDenied"
	// InvalidField means that a field of the request is invalid.
	InvalidField Code = "InvalidField"
	// AccountNotFound means that the account does not exist.
	AccountNotFound Code = "AccountNotFound"
	// AccountNotPaused means that the account is neither paused nor in the state Released.
	AccountNotPaused Code = "AccountNotPaused"
	// AgentNotFound means that no such agent is connected.
	AgentNotFound Code = "AgentNotFound"
	// FreezeNotFound means that no freeze has that pattern.
	FreezeNotFound Code = "FreezeNotFound"
	// GroupNotFound means that the group does not exist.
	GroupNotFound Code = "GroupNotFound"
	// MemberNotFound means that the account is not a member of the group.
	MemberNotFound Code = "MemberNotFound"
	// ResourceNotFound means that the resource does not exist.
	ResourceNotFound Code = "ResourceNotFound"
	// RolloutNotFound means that the rollout does not exist or has expired.
	RolloutNotFound Code = "RolloutNotFound"
	// TokenNotFound means that the token does not exist.
	TokenNotFound Code = "TokenNotFound"
)

// Unknown is the code of a problem whose cause could not be determined.
const Unknown Code = "Unknown"

// IsListFailure reports whether an account with this problem code has no problem other than its list failures.
func (c Code) IsListFailure() bool { return c == ListFailed || c == NamespaceForbidden }

var codePattern = regexp.MustCompile(`^([A-Z][A-Za-z0-9]{0,63})?$`)

// Parse returns the code that another process sent, which can be empty. It returns Unknown for a malformed code.
func Parse(text string) Code {
	if !codePattern.MatchString(text) {
		return Unknown
	}
	return Code(text)
}

// OfMessage is like Parse for the code that accompanies a message. A message without a code has the code Unknown.
func OfMessage[C ~string](code C, message string) Code {
	if code == "" && message != "" {
		return Unknown
	}
	return Parse(string(code))
}

type codedError struct {
	error

	code Code
}

func (e codedError) Unwrap() error { return e.error }

// Wrap attaches the code to err without changing its message. It returns nil if err is nil.
func (c Code) Wrap(err error) error {
	if err == nil {
		return nil
	}
	return codedError{err, c}
}

// FromError returns the outermost code that Wrap attached to err, or "".
func FromError(err error) Code {
	coded, _ := errors.AsType[codedError](err)
	return coded.code
}

// IsPollFailure reports whether the code describes Clouddriver's polls of an account.
func (c Code) IsPollFailure() bool { return c == PollsFailed || c == PollsDenied || c == PollsMissing }
