package sso

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

// maxRefreshMargin is how long before its expiry an ID token is refreshed, if it lasts at least twice as long.
const maxRefreshMargin = time.Minute

// Tokens are the result of a login or a refresh.
type Tokens struct {
	// IDToken is not verified yet.
	IDToken string `json:"idToken"`
	// AccessToken is empty unless the bridge may need it to read UserInfo.
	AccessToken string `json:"accessToken,omitempty"`
	// RefreshToken is empty if the provider issued none.
	RefreshToken string `json:"refreshToken,omitempty"`
	// ExpiresAt is when IDToken expires. RefreshAt is the earlier time from which it should be refreshed.
	ExpiresAt time.Time `json:"expiresAt"`
	RefreshAt time.Time `json:"refreshAt"`
}

// credentialSeparator cannot occur in a JWT.
const credentialSeparator = "~"

// Credential returns the ID token and the access token, if there is one, as one string for the bridge to authenticate.
func (t Tokens) Credential() string {
	if t.AccessToken == "" {
		return t.IDToken
	}
	return t.IDToken + credentialSeparator + t.AccessToken
}

// SplitCredential reverses Tokens.Credential. It returns any other token unchanged.
func SplitCredential(credential string) (token, accessToken string) {
	if token, accessToken, _ = strings.Cut(credential, credentialSeparator); identity.LooksLikeJWT(token) {
		return token, accessToken
	}
	return credential, ""
}

var errNoIDToken = errors.New("the identity provider returned no ID token; " +
	"an operator must enable OpenID Connect for the client")

// readTokens checks that a response has an ID token for this client, and for the request with the nonce, if there is
// one. The bridge's rules can accept other issuers and audiences too, so its verification does not cover this.
func (c *Client) readTokens(response *oauth2.Token, nonce string) (Tokens, error) {
	idToken, _ := response.Extra("id_token").(string)
	parts := strings.Split(idToken, ".")
	if len(parts) != 3 {
		return Tokens{}, errNoIDToken
	}
	var claims struct {
		jwt.Claims

		Nonce string `json:"nonce"`
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	switch {
	case err != nil || json.Unmarshal(payload, &claims) != nil || claims.Expiry == nil:
		return Tokens{}, errors.New("the identity provider returned a malformed ID token; check the provider's log")
	case claims.Issuer != c.opts.Issuer || !claims.Audience.Contains(c.opts.ClientID):
		return Tokens{}, fmt.Errorf("the ID token is from issuer %q for audience %q, but must be from %q for %q; "+
			"an operator must check the client's settings at the provider", cleanText(claims.Issuer),
			cleanText(strings.Join(claims.Audience, ", ")), c.opts.Issuer, c.opts.ClientID)
	case nonce != "" && claims.Nonce != nonce:
		return Tokens{}, errors.New("the ID token belongs to another login (wrong nonce); log in again")
	}
	expiresAt := claims.Expiry.Time()
	tokens := Tokens{IDToken: idToken, RefreshToken: response.RefreshToken, ExpiresAt: expiresAt}
	if c.mayNeedUserInfo(payload) {
		tokens.AccessToken = response.AccessToken
		if !response.Expiry.IsZero() && response.Expiry.Before(expiresAt) {
			expiresAt = response.Expiry
		}
	}
	tokens.RefreshAt = expiresAt.Add(-min(maxRefreshMargin, max(time.Until(expiresAt)/2, 0)))
	return tokens, nil
}

// mayNeedUserInfo reports whether an ID token lacks the claim of a rule, and has the at_hash that the bridge requires.
func (c *Client) mayNeedUserInfo(payload []byte) bool {
	var claims map[string]any
	return json.Unmarshal(payload, &claims) == nil && claims["at_hash"] != nil &&
		slices.ContainsFunc(c.opts.RuleClaims, func(path string) bool { return !identity.HasClaim(claims, path) })
}

// Refresh returns new tokens. The provider may invalidate refreshToken as soon as it receives the request, so the
// caller must keep the result. For the same reason, canceling ctx does not stop the request.
func (c *Client) Refresh(ctx context.Context, refreshToken string) (Tokens, error) {
	p, err := c.discover(ctx)
	if err != nil {
		return Tokens{}, err
	}
	ctx = c.withHTTPClient(context.WithoutCancel(ctx))
	response, err := p.TokenSource(ctx, &oauth2.Token{RefreshToken: refreshToken}).Token()
	if err != nil {
		return Tokens{}, c.explainError(ctx, err, refreshToken, p.ClientSecret)
	}
	return c.readTokens(response, "")
}

// Revoke invalidates a refresh token (RFC 7009). It does nothing if the provider has no revocation endpoint.
func (c *Client) Revoke(ctx context.Context, refreshToken string) error {
	p, err := c.discover(ctx)
	if err != nil || p.revocationURL == "" {
		return err
	}
	form := url.Values{"token": {refreshToken}, "token_type_hint": {"refresh_token"}}
	if p.Endpoint.AuthStyle == oauth2.AuthStyleInParams {
		form.Set("client_id", p.ClientID)
		if p.ClientSecret != "" {
			form.Set("client_secret", p.ClientSecret)
		}
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.revocationURL, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if p.Endpoint.AuthStyle == oauth2.AuthStyleInHeader {
		request.SetBasicAuth(url.QueryEscape(p.ClientID), url.QueryEscape(p.ClientSecret))
	}
	response, err := c.http.Do(request)
	if err != nil {
		return c.explainError(ctx, err)
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("the identity provider at %s returned status %d", c.opts.Issuer, response.StatusCode)
	}
	return nil
}
