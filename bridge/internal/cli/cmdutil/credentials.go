package cmdutil

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/cli/loginstore"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
)

// findLogin returns the stored login for --bridge, or the last login if no URL is set. It returns nil if there is none.
func (o *Options) findLogin() (*loginstore.Login, error) {
	if login := o.selectedLogin(); login != nil {
		return login, nil
	}
	return loginstore.Default(o.Env.Get).Find(o.BridgeURL)
}

// selectedLogin returns the login of the selected route, or nil.
func (o *Options) selectedLogin() *loginstore.Login {
	if o.discoveryState == nil {
		return nil
	}
	return o.discoveryState.login.Load()
}

// LoginRoute selects the route to the bridge of a login.
func (o *Options) LoginRoute(login *loginstore.Login) (BridgeRoute, error) {
	o.discoveryState.login.Store(login)
	config, err := o.tlsConfig()
	if err != nil {
		return BridgeRoute{}, err
	}
	address, err := url.Parse(login.Bridge)
	if err != nil {
		return BridgeRoute{}, err
	}
	transport, err := o.directTransport(address, config)
	return BridgeRoute{URL: login.Bridge, Transport: transport, Login: login}, err
}

// Token returns the current token for a route: from the login, the token file or the bridge's pod.
func (o *Options) Token(ctx context.Context, r BridgeRoute) (string, error) {
	switch {
	case r.Login == nil && o.TokenFile == "":
		return r.PodClient.Token(ctx)
	case r.Login == nil:
		return o.ReadTokenFile()
	}
	token, err := loginstore.Default(o.Env.Get).Token(ctx, r.Login.Bridge)
	switch {
	case err == nil || errors.Is(err, context.Canceled):
		return token, err
	case errors.Is(err, sso.ErrUnavailable):
		return "", NewError(ExitUnreachable, fmt.Sprintf("cannot refresh your login to %s: %v; "+
			"retry later, or use --bridge with --token-file", r.URL, err))
	}
	return "", NewError(ExitDenied, fmt.Sprintf(`cannot refresh your login to %s: %v; run "fairlead login %[1]s"`,
		r.URL, err))
}

// httpClient returns a client that authenticates its requests to the bridge.
func (o *Options) httpClient(r BridgeRoute) (*http.Client, error) {
	switch {
	case r.Login != nil:
		return r.newBearerClient(func(ctx context.Context) (string, error) { return o.Token(ctx, r) }), nil
	case o.TokenFile == "":
		return &http.Client{Transport: r.PodClient.AdminTransport()}, nil
	}
	token, err := o.ReadTokenFile()
	return r.ClientWithToken(token), err
}

// ClientWithToken returns a client that sends token to the bridge, unless the token is empty.
func (r BridgeRoute) ClientWithToken(token string) *http.Client {
	return r.newBearerClient(func(context.Context) (string, error) { return token, nil })
}

func (r BridgeRoute) newBearerClient(getToken func(context.Context) (string, error)) *http.Client {
	client := &http.Client{Transport: bearerTransport{getToken, r.Transport}}
	if r.Login != nil {
		client.CheckRedirect = func(request *http.Request, _ []*http.Request) error {
			return NewError(ExitUnreachable, fmt.Sprintf("the server at %s redirects to %s://%s, but a login is valid "+
				"only for its own URL; log in to a URL that reaches the bridge without a redirect", r.URL,
				request.URL.Scheme, request.URL.Host))
		}
	}
	return client
}

// bearerTransport adds a token to requests.
type bearerTransport struct {
	getToken func(context.Context) (string, error)
	next     http.RoundTripper
}

// RoundTrip implements http.RoundTripper. After a redirect, it adds the token only if the host name is the same.
func (b bearerTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	for r := request; r.Response != nil; r = r.Response.Request {
		if !strings.EqualFold(r.Response.Request.URL.Hostname(), request.URL.Hostname()) {
			return b.next.RoundTrip(request)
		}
	}
	token, err := b.getToken(request.Context())
	if err != nil {
		if request.Body != nil {
			_ = request.Body.Close()
		}
		return nil, err
	}
	if token != "" {
		request = request.Clone(request.Context())
		bearer, accessToken := sso.SplitCredential(token)
		request.Header.Set("Authorization", "Bearer "+bearer)
		if accessToken != "" {
			request.Header.Set(sso.AccessTokenHeader, accessToken)
		}
	}
	return b.next.RoundTrip(request)
}
