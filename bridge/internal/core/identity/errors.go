package identity

import (
	"errors"
	"fmt"
)

// ErrUnauthenticated means that the credentials are missing or invalid.
var ErrUnauthenticated = errors.New(
	"the enrollment token is missing, unknown, expired or revoked; " +
		`create a new token with "fairlead token create --accounts PATTERN" and save it in the agent's clouddriver.auth.tokenFile`)

// AuthError is an ErrUnauthenticated with a specific reason that the client can log. A client that presents an unknown
// token gets only the generic ErrUnauthenticated.
type AuthError struct {
	Reason string
	// MalformedRequest is true if the request itself is invalid, regardless of who sent it.
	MalformedRequest bool
	// enrollmentClosed is true if the token has expired or reached its use limit, so that no further agent can enroll
	// with it.
	enrollmentClosed bool
}

func (r *AuthError) Error() string { return r.Reason }

// Is reports whether target is ErrUnauthenticated.
func (r *AuthError) Is(target error) bool { return target == ErrUnauthenticated }

func authErrorf(format string, arguments ...any) error {
	return &AuthError{Reason: fmt.Sprintf(format, arguments...)}
}

func revokedTokenError(id string) error {
	return authErrorf(`the enrollment token %s was revoked; create a new token with "fairlead token create --accounts PATTERN" and save it in the agent's clouddriver.auth.tokenFile`, id)
}

func expiredTokenError(id string) error {
	return authErrorf(`the enrollment token %s has expired; create a new token with "fairlead token create --accounts PATTERN" and save it in the agent's clouddriver.auth.tokenFile`, id)
}
