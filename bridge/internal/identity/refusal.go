package identity

import (
	"errors"
	"fmt"
)

// ErrUnauthenticated says that what was shown proves nothing.
var ErrUnauthenticated = errors.New(
	"the enrollment token is missing, unknown, expired or revoked; " +
		`create a new token with "fairlead token create --accounts PATTERN" and save it in the agent's clouddriver.auth.tokenFile`)

// Refusal is ErrUnauthenticated with the reason, in words for the agent's log. Only who has shown something real is
// told more than the general text.
type AuthError struct {
	Reason string
	// Invalid: the request itself makes no sense, whoever sent it.
	Invalid bool
	// closed: the token takes no key that it has not seen before.
	enrollmentClosed bool
}

func (r *AuthError) Error() string { return r.Reason }

// Is makes a refusal an ErrUnauthenticated.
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
