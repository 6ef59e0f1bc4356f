package credentials

import (
	"context"
	"net/http"
	"time"

	"golang.org/x/oauth2"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// tokenTimeout limits the time to fetch a token. Only the account's own requests wait for the token.
const tokenTimeout = 15 * time.Second

// tokenSource adapts a cloud.TokenFunc to the oauth2.TokenSource that client-go needs.
type tokenSource struct{ fetchToken cloud.TokenFunc }

// Token implements oauth2.TokenSource.
func (s tokenSource) Token() (*oauth2.Token, error) {
	ctx, cancel := context.WithTimeout(context.Background(), tokenTimeout)
	defer cancel()
	t, err := s.fetchToken(ctx)
	if err != nil {
		return nil, reasoncode.CredentialsUnavailable.Wrap(err)
	}
	return &oauth2.Token{AccessToken: t.Value, TokenType: "Bearer", Expiry: t.ExpiresAt}, nil
}

// hostScopedTransport sends tokens only to the API server, and never to another host that it redirects to.
type hostScopedTransport struct {
	// host is the API server's host, including the port if its URL has one.
	host                    string
	withToken, withoutToken http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (h *hostScopedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != h.host || r.URL.Scheme != "https" {
		return h.withoutToken.RoundTrip(r)
	}
	return h.withToken.RoundTrip(r)
}

// WrappedRoundTripper implements apimachinery's net.RoundTripperWrapper.
func (h *hostScopedTransport) WrappedRoundTripper() http.RoundTripper { return h.withToken }
