package identity

import (
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// TokenState describes who can still use a token.
type TokenState string

// The states of a token.
const (
	// TokenActive is a valid user or plugin token, or a reusable agent token that will expire.
	TokenActive TokenState = "active"
	// TokenPermanent is an agent token with which a new agent can enroll at any time.
	TokenPermanent TokenState = "permanent"
	// TokenPending is a limited-use token with which a new agent can enroll until the token expires.
	TokenPending TokenState = "pending"
	// TokenBound is a token that works only for the agents that have enrolled. Their access does not expire.
	TokenBound   TokenState = "bound"
	TokenExpired TokenState = "expired"
	TokenRevoked TokenState = "revoked"
)

// StateOfToken returns the state of a token. It uses only fields that bridges of every release report.
func StateOfToken(t *adminv1.Token, now time.Time) TokenState {
	expired := t.GetExpires() != nil && !now.Before(t.GetExpires().AsTime())
	switch {
	case t.GetRevoked():
		return TokenRevoked
	case t.GetUsed() > 0 && (expired || t.GetUsed() >= t.GetUses()):
		return TokenBound
	case expired:
		return TokenExpired
	case t.GetRole() == "" && t.GetExpires() == nil:
		return TokenPermanent
	case t.GetUses() > 0:
		return TokenPending
	}
	return TokenActive
}
