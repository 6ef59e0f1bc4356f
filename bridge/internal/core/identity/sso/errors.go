package sso

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"golang.org/x/oauth2"

	"github.com/fairlead/fairlead/internal/truncate"
)

var (
	// ErrUnavailable means that the provider did not respond properly, so that a retry can succeed. The error can name
	// internal addresses.
	ErrUnavailable = errors.New("the identity provider is unavailable")
	// ErrExpired means that a code or a refresh token is no longer valid, so that the user must log in again.
	ErrExpired = errors.New("the login has expired, was revoked or was already used")
)

// maxProviderTextLength limits text from the provider in an error.
const maxProviderTextLength = 300

// explainError converts the error of a request to the provider. It removes secrets, which a provider can quote.
func (c *Client) explainError(ctx context.Context, err error, secrets ...string) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	rejected, isResponse := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case !isResponse:
		return c.unavailableError(cleanText(err.Error(), secrets...))
	case rejected.Response.StatusCode >= 500 || rejected.Response.StatusCode == http.StatusTooManyRequests ||
		rejected.ErrorCode == "":
		return c.unavailableError("status " + cleanText(rejected.Response.Status, secrets...))
	}
	return c.explainErrorCode(cleanText(rejected.ErrorCode, secrets...),
		cleanText(rejected.ErrorDescription, secrets...))
}

func (c *Client) unavailableError(cause string) error {
	return fmt.Errorf("%w at %s (%s)", ErrUnavailable, c.opts.Issuer, cause)
}

// explainErrorCode returns the error for an OAuth error code (RFC 6749, sections 4.1.2.1 and 5.2), with the fix.
func (c *Client) explainErrorCode(code, description string) error {
	cause := code
	if description != "" {
		cause += ": " + description
	}
	switch code {
	case "server_error", "temporarily_unavailable":
		return c.unavailableError(cause)
	case "invalid_grant", "expired_token":
		return fmt.Errorf("%w (%s)", ErrExpired, cause)
	case "access_denied", "consent_required", "authorization_declined":
		return fmt.Errorf("the identity provider denied access (%s); log in again and approve the request, "+
			"or ask the provider's administrator to give you access to the client %q", cause, c.opts.ClientID)
	case "invalid_client", "unauthorized_client":
		return fmt.Errorf("the identity provider rejected the client %q (%s); an operator must check the client ID and "+
			"secret in admin.sso, and the client's type and grant types at the provider", c.opts.ClientID, cause)
	case "invalid_request":
		if c.opts.Issuer == googleIssuer && c.opts.ClientSecretFile+c.opts.PublicSecret == "" {
			return fmt.Errorf("the identity provider requires the secret of the client %q (%s); an operator must set "+
				"admin.sso.cliPublicSecret for the CLI, and clientSecretFile for the console", c.opts.ClientID, cause)
		}
	case "invalid_scope":
		return fmt.Errorf("the identity provider rejected the requested scopes (%s); "+
			"an operator must set admin.sso.scopes to scopes that the client %q may use", cause, c.opts.ClientID)
	}
	return fmt.Errorf("the identity provider rejected the request (%s); log in again, or ask an operator to check "+
		"the redirect URLs and other settings of the client %q at the provider", cause, c.opts.ClientID)
}

// cleanText returns text from the provider as one short line, without the secrets.
func cleanText(text string, secrets ...string) string {
	for _, secret := range secrets {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "[redacted]")
		}
	}
	return truncate.Text(strings.Join(strings.Fields(text), " "), maxProviderTextLength)
}
