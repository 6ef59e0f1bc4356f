// Package sso obtains ID tokens from an OpenID Connect provider, for the console and the CLI.
//
// Invariants:
//   - Every login uses PKCE with S256.
//   - This package grants nothing. It checks that an ID token answers its own request, and the bridge then verifies
//     the token like any other, with identity.OIDCAuthenticator.
//   - Requests use HTTPS, except to loopback addresses, and follow no redirects.
//   - Errors never contain a code, a token or a client secret.
//   - An access token is kept only if the ID token lacks a claim that a rule matches. The bridge then reads UserInfo
//     itself, because it cannot trust claims that the CLI relays.
//
// Tokens are refreshed shortly before the ID token expires. The console keeps the role, the values of rolesClaim and
// the refresh token in its cookie. If they exceed about 2.5 KB, it drops the values that no account uses, until the
// next refresh, and then the refresh token.
package sso

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
	"k8s.io/apimachinery/pkg/util/cache"

	"github.com/fairlead/fairlead/internal/netproxy"
	"github.com/fairlead/fairlead/internal/textfile"
)

const (
	requestTimeout   = 10 * time.Second
	maxResponseBytes = 1 << 20
	// maxConnections limits the load that unauthenticated visitors of the console can put on the provider.
	maxConnections = 16
)

// Options configure a Client.
type Options struct {
	Issuer, ClientID string
	// ClientSecretFile holds the secret of a confidential client. It is read for each request, so it can be rotated.
	ClientSecretFile string
	// PublicSecret is the secret that Google requires even from a public client. It is not confidential.
	PublicSecret string
	// RuleClaims are the claims that the bridge's rules match.
	RuleClaims []string
	// Scopes are requested in addition to "openid". If there are none, the provider's metadata selects them.
	Scopes []string
	// CAFile holds the CAs of the provider's certificate, and defaults to the system CAs.
	CAFile string
}

// Client is an OAuth client of one provider. It caches no metadata, so an outage of the provider is reported before a
// user is sent there.
type Client struct {
	opts Options
	http *http.Client

	userInfoResults *cache.LRUExpireCache
}

// New validates the options. It does not contact the provider.
func New(opts Options) (*Client, error) {
	if !IsSecureURL(opts.Issuer) {
		return nil, fmt.Errorf("invalid issuer %q: must be an https:// URL", opts.Issuer)
	}
	transport := &http.Transport{DisableKeepAlives: true, MaxConnsPerHost: maxConnections,
		TLSHandshakeTimeout: requestTimeout}
	if opts.CAFile != "" {
		content, err := os.ReadFile(opts.CAFile)
		if err != nil {
			return nil, fmt.Errorf("cannot read the identity provider's CA: %w", err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(content) {
			return nil, fmt.Errorf("cannot read the identity provider's CA: no PEM certificate found in %s", opts.CAFile)
		}
	}
	c := &Client{opts: opts, userInfoResults: cache.NewLRUExpireCache(maxUserInfoResults), http: &http.Client{
		Transport:     boundedTransport{netproxy.FromEnvironment(os.Getenv).Transport(transport)},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if _, err := c.readSecret(); err != nil {
		return nil, err
	}
	return c, nil
}

// Issuer returns the URL of the provider.
func (c *Client) Issuer() string { return c.opts.Issuer }

// ClientID returns the ID under which the client is registered with the provider.
func (c *Client) ClientID() string { return c.opts.ClientID }

// IsSecureURL reports whether credentials may be sent to a URL, because it uses HTTPS or stays on this host.
func IsSecureURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Hostname() != "" && u.User == nil &&
		(u.Scheme == "https" || u.Scheme == "http" && isLoopback(u.Hostname()))
}

// IsLoopbackRedirectURL reports whether the CLI can listen on a redirect URL.
func IsLoopbackRedirectURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Scheme == "http" && isLoopback(u.Hostname()) && u.User == nil && u.RawQuery+u.Fragment == ""
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

func (c *Client) readSecret() (string, error) {
	if c.opts.ClientSecretFile == "" {
		return c.opts.PublicSecret, nil
	}
	secret, err := textfile.ReadSecret(c.opts.ClientSecretFile)
	if secret = strings.TrimSpace(secret); err == nil && secret == "" {
		err = fmt.Errorf("%s is empty; save the client secret in it", c.opts.ClientSecretFile)
	}
	if err != nil {
		return "", fmt.Errorf("admin.sso.clientSecretFile: %w", err)
	}
	return secret, nil
}

// provider is the result of OIDC discovery.
type provider struct {
	oauth2.Config

	revocationURL, userInfoURL string
	authOptions                []oauth2.AuthCodeOption
}

// discover reads the provider's metadata.
func (c *Client) discover(ctx context.Context) (*provider, error) {
	secret, err := c.readSecret()
	if err != nil {
		return nil, err
	}
	discovered, err := oidc.NewProvider(c.withHTTPClient(ctx), c.opts.Issuer)
	if mismatch, found := errors.AsType[*oidc.IssuerMismatchError](err); found {
		return nil, fmt.Errorf("the identity provider at %s calls itself %q; use exactly that issuer in admin.oidc",
			c.opts.Issuer, cleanText(mismatch.Discovered))
	}
	var metadata struct {
		Scopes           []string `json:"scopes_supported"`
		AuthMethods      []string `json:"token_endpoint_auth_methods_supported"`
		ChallengeMethods []string `json:"code_challenge_methods_supported"`
		RevocationURL    string   `json:"revocation_endpoint"`
	}
	if err == nil {
		err = discovered.Claims(&metadata)
	}
	if err != nil {
		return nil, c.explainError(ctx, err)
	}
	// Some providers, such as Microsoft Entra ID, support PKCE without listing it.
	if len(metadata.ChallengeMethods) > 0 && !slices.Contains(metadata.ChallengeMethods, "S256") {
		return nil, fmt.Errorf("the identity provider at %s does not support PKCE with S256; enable it", c.opts.Issuer)
	}
	p := &provider{revocationURL: metadata.RevocationURL, Config: oauth2.Config{ClientID: c.opts.ClientID,
		ClientSecret: secret, Endpoint: discovered.Endpoint(), Scopes: selectScopes(c.opts.Scopes, metadata.Scopes)}}
	p.userInfoURL = discovered.UserInfoEndpoint()
	if c.opts.Issuer == googleIssuer {
		p.adaptToGoogle(c.opts.ClientSecretFile != "")
	}
	endpoints := []string{p.Endpoint.AuthURL, p.Endpoint.TokenURL, p.Endpoint.DeviceAuthURL, p.revocationURL}
	for i, endpoint := range endpoints {
		if isOptional := i >= 2; !IsSecureURL(endpoint) && (endpoint != "" || !isOptional) {
			return nil, fmt.Errorf("the identity provider at %s has the invalid endpoint %q; "+
				"configure it to publish https:// URLs", c.opts.Issuer, cleanText(endpoint))
		}
	}
	// Without an explicit style, the library sends a rejected request twice, and reports only the second error.
	p.Endpoint.AuthStyle = oauth2.AuthStyleInHeader
	if c.opts.ClientSecretFile == "" || slices.Contains(metadata.AuthMethods, "client_secret_post") &&
		!slices.Contains(metadata.AuthMethods, "client_secret_basic") {
		p.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return p, nil
}

// Check returns an error if the provider is unreachable or cannot be used.
func (c *Client) Check(ctx context.Context) error {
	_, err := c.discover(ctx)
	return err
}

// selectScopes returns the scopes to request. No fixed default works everywhere: Dex and Okta send groups only for the
// "groups" scope, which other providers reject.
func selectScopes(configured, supported []string) []string {
	scopes := []string{oidc.ScopeOpenID}
	if len(configured) == 0 {
		configured = []string{"profile", "email"}
		if len(supported) > 0 {
			configured = slices.DeleteFunc(append(configured, "groups", oidc.ScopeOfflineAccess),
				func(scope string) bool { return !slices.Contains(supported, scope) })
		}
	}
	for _, scope := range configured {
		if !slices.Contains(scopes, scope) {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

func (c *Client) withHTTPClient(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, c.http)
}

// boundedTransport limits the duration of requests and the size of responses. It reads each response itself, because
// the oauth2 package does not close the response to a device authorization request.
type boundedTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (b boundedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	response, err := b.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(http.MaxBytesReader(nil, response.Body, maxResponseBytes))
	if err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}
