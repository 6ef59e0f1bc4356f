package consoleproxy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/console"
)

const (
	loginPath    = console.PathPrefix + "login"
	loginTimeout = time.Minute
)

// ErrTokenRejected reports that the bridge's console did not accept the token.
var ErrTokenRejected = errors.New("the bridge rejected the token; it may have expired or been revoked")

// sessionTransport is an http.RoundTripper that stays logged in to the bridge's console.
type sessionTransport struct {
	bridgeURL *url.URL
	transport http.RoundTripper
	getToken  func(context.Context) (string, error)
	cookies   atomic.Pointer[[]*http.Cookie]
}

// RoundTrip sends a request with the session cookie. If the console redirects to its login page, RoundTrip logs in
// again and resends the request once. Resending is safe, because the console redirects before it acts on a request.
func (u *sessionTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := u.send(request.Clone(request.Context()))
	if err != nil || !redirectsToLogin(response) {
		return response, err
	}
	_ = response.Body.Close()
	if err := u.logIn(request.Context()); err != nil {
		return nil, err
	}
	request = request.Clone(request.Context())
	if request.GetBody != nil {
		if request.Body, err = request.GetBody(); err != nil {
			return nil, err
		}
	}
	if response, err = u.send(request); err == nil && redirectsToLogin(response) {
		_ = response.Body.Close()
		return nil, ErrTokenRejected
	}
	return response, err
}

// send sends a request with the bridge's session cookie instead of the browser's cookies. It removes Set-Cookie from
// the response, so that the browser never receives the bridge's cookie.
func (u *sessionTransport) send(request *http.Request) (*http.Response, error) {
	request.Header.Del("Cookie")
	for _, cookie := range *u.cookies.Load() {
		request.AddCookie(cookie)
	}
	response, err := u.transport.RoundTrip(request)
	if err == nil {
		response.Header.Del("Set-Cookie")
	}
	return response, err
}

func redirectsToLogin(response *http.Response) bool {
	path, _, _ := strings.Cut(response.Header.Get("Location"), "?")
	return response.StatusCode == http.StatusSeeOther && path == loginPath
}

// logIn starts a session with the bridge's console. It retries once if the token is rejected, because the token may be
// from a pod that has just been replaced.
func (u *sessionTransport) logIn(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	err := u.submitToken(ctx)
	if errors.Is(err, ErrTokenRejected) {
		err = u.submitToken(ctx)
	}
	return err
}

func (u *sessionTransport) submitToken(ctx context.Context) error {
	token, err := u.getToken(ctx)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, u.bridgeURL.JoinPath(loginPath).String(),
		strings.NewReader(url.Values{"token": {token}}.Encode()))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := u.transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch cookies := response.Cookies(); {
	case response.StatusCode == http.StatusUnauthorized:
		return ErrTokenRejected
	case response.StatusCode != http.StatusSeeOther || len(cookies) == 0:
		return fmt.Errorf("cannot log in to the console: the bridge returned %s; check the bridge log", response.Status)
	default:
		u.cookies.Store(&cookies)
		return nil
	}
}
