package sso

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// LoginTimeout is how long a user may take to log in at the provider.
const LoginTimeout = 10 * time.Minute

// Attempt is the secret state of an authorization code login between Begin and Finish.
type Attempt struct {
	State       string `json:"state"`
	Nonce       string `json:"nonce"`
	Verifier    string `json:"verifier"`
	RedirectURL string `json:"redirectURL"`
}

// Matches reports whether the query of a request to the redirect URL belongs to the attempt.
func (a Attempt) Matches(query url.Values) bool {
	return a.State != "" && subtle.ConstantTimeCompare([]byte(query.Get("state")), []byte(a.State)) == 1
}

// Begin starts a login, and returns the provider's URL that the user must open.
func (c *Client) Begin(ctx context.Context, redirectURL string) (Attempt, string, error) {
	p, err := c.discover(ctx)
	if err != nil {
		return Attempt{}, "", err
	}
	a := Attempt{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), RedirectURL: redirectURL}
	p.RedirectURL = redirectURL
	return a, p.AuthCodeURL(a.State,
		append(p.authOptions, oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier))...), nil
}

// Finish redeems the code in the query that the provider sent to the redirect URL.
func (c *Client) Finish(ctx context.Context, a Attempt, query url.Values) (Tokens, error) {
	code := query.Get("code")
	switch {
	case !a.Matches(query):
		return Tokens{}, ErrExpired
	case query.Has("iss") && query.Get("iss") != c.opts.Issuer: // RFC 9207
		return Tokens{}, fmt.Errorf("the response is not from the identity provider %s; log in again", c.opts.Issuer)
	case query.Has("error"):
		return Tokens{}, c.explainErrorCode(cleanText(query.Get("error")), cleanText(query.Get("error_description")))
	case code == "":
		return Tokens{}, errors.New("the identity provider returned no authorization code; log in again")
	}
	p, err := c.discover(ctx)
	if err != nil {
		return Tokens{}, err
	}
	p.RedirectURL = a.RedirectURL
	response, err := p.Exchange(c.withHTTPClient(ctx), code, oauth2.VerifierOption(a.Verifier))
	if err != nil {
		return Tokens{}, c.explainError(ctx, err, code, a.Verifier, p.ClientSecret)
	}
	return c.readTokens(response, a.Nonce)
}

// LogInWithDevice runs the device flow (RFC 8628). It calls prompt with the page to open and the code to enter there,
// and waits until the user has logged in.
func (c *Client) LogInWithDevice(ctx context.Context, prompt func(link, userCode string)) (Tokens, error) {
	p, err := c.discover(ctx)
	if err != nil {
		return Tokens{}, err
	}
	if p.Endpoint.DeviceAuthURL == "" {
		return Tokens{}, fmt.Errorf("the identity provider at %s does not support the device flow; "+
			"use --no-browser instead, and forward the port that it prints", c.opts.Issuer)
	}
	ctx, cancel := context.WithTimeout(c.withHTTPClient(ctx), LoginTimeout)
	defer cancel()
	// Providers that require PKCE for a client also require it in this flow. Others ignore the parameters.
	verifier := oauth2.GenerateVerifier()
	device, err := p.DeviceAuth(ctx, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return Tokens{}, c.explainError(ctx, err)
	}
	device.Interval = min(max(device.Interval, 0), int64(LoginTimeout/time.Second)) // A ticker panics otherwise.
	prompt(cleanText(device.VerificationURI), cleanText(device.UserCode))
	response, err := p.DeviceAccessToken(ctx, device, oauth2.VerifierOption(verifier))
	if _, isRequestErr := errors.AsType[*url.Error](err); !isRequestErr && errors.Is(err, context.DeadlineExceeded) {
		return Tokens{}, errors.New("the code expired before the login was complete; log in again")
	}
	if err != nil {
		return Tokens{}, c.explainError(ctx, err, device.DeviceCode, verifier, p.ClientSecret)
	}
	return c.readTokens(response, "")
}
