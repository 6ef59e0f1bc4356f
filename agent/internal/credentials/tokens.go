package credentials

import (
	"context"
	"net/http"
	"time"

	"golang.org/x/oauth2"

	"github.com/fairlead/fairlead/agent/internal/cloud"
)

// tokenLimit bounds the fetching of a token. Requests of the account wait for it, those of others do not.
const tokenTimeout = 15 * time.Second

// tokenSource makes Tokens what client-go takes.
type tokenSource struct{ tokens cloud.TokenFunc }

// Token implements oauth2.TokenSource.
func (s tokenSource) Token() (*oauth2.Token, error) {
	ctx, cancel := context.WithTimeout(context.Background(), tokenTimeout)
	defer cancel()
	t, err := s.tokens(ctx)
	if err != nil {
		return nil, err
	}
	return &oauth2.Token{AccessToken: t.Value, TokenType: "Bearer", Expiry: t.Expires}, nil
}

// only shows tokens to the server that they are for, and to none that it redirects to.
type hostScopedTransport struct {
	// host is the server's, with its port if the address has one.
	host string
	// with shows the token, without does not.
	withToken, withoutToken http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (h *hostScopedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != h.host || r.URL.Scheme != "https" {
		return h.withoutToken.RoundTrip(r)
	}
	return h.withToken.RoundTrip(r)
}

// WrappedRoundTripper implements net.RoundTripperWrapper of apimachinery.
func (h *hostScopedTransport) WrappedRoundTripper() http.RoundTripper { return h.withToken }
