// Package consoleproxy serves a bridge's console on a loopback port. The proxy logs in to the bridge on behalf of the
// user.
//
// Invariants:
//   - The browser never receives the token or the bridge's session cookie. It receives a separate cookie that only this
//     process accepts.
//   - Only the browser that presents the one-time login code gets that cookie. Other local users can connect to the
//     port, but they cannot use the console.
//   - Requests for a host name other than localhost (DNS rebinding) and requests from other origins are rejected.
//   - Only the console's pages are forwarded, never the admin API.
package consoleproxy

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"html"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/console"
	"github.com/fairlead/fairlead/internal/httplimits"
	"github.com/fairlead/fairlead/internal/limits"
)

const (
	loginCodePath     = "/login"
	maxConnections    = 64
	readHeaderTimeout = 10 * time.Second
	shutdownTimeout   = time.Second
)

// Options configure a Proxy.
type Options struct {
	// Port is the loopback port to listen on. If it is 0, a free port is used.
	Port int
	// BridgeURL is the base URL of the bridge's admin API. Transport sends the requests to that URL.
	BridgeURL *url.URL
	Transport http.RoundTripper
	// GetToken returns the token to log in with. The proxy calls it again when its session with the bridge has expired.
	GetToken func(context.Context) (string, error)
	// OnLogin is called when a browser has used the login URL.
	OnLogin func()
	// OnLogout is called with a new login URL when the user has logged out.
	OnLogout func(loginURL string)
}

// Proxy is a local server for the console.
type Proxy struct {
	options  Options
	listener net.Listener
	upstream *sessionTransport
	// cookieName contains the port, because browsers share cookies among the ports of a host.
	cookieName string

	mu sync.Mutex
	// loginCode is the one-time code in the login URL, and is set while no browser is logged in. sessionID is the value
	// of the browser's cookie, and is set after the login. Exactly one of the two fields is set.
	loginCode, sessionID string
}

// Listen logs in to the bridge's console and opens the local port. The caller must call Run.
func Listen(ctx context.Context, options Options) (*Proxy, error) {
	p := &Proxy{options: options, loginCode: rand.Text()}
	p.upstream = &sessionTransport{bridgeURL: options.BridgeURL, transport: options.Transport,
		getToken: options.GetToken}
	if err := p.upstream.logIn(ctx); err != nil {
		return nil, err
	}
	var err error
	p.listener, err = new(net.ListenConfig).Listen(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", options.Port))
	if err != nil {
		return nil, fmt.Errorf("%w; select another port with --port", err)
	}
	p.cookieName = fmt.Sprintf("fairlead_proxy_%d", p.listener.Addr().(*net.TCPAddr).Port)
	return p, nil
}

// LoginURL returns the URL that logs in one browser.
func (p *Proxy) LoginURL() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return fmt.Sprintf("http://%s%s?code=%s", p.listener.Addr(), loginCodePath, p.loginCode)
}

// Run serves the console until ctx ends.
func (p *Proxy) Run(ctx context.Context) error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+loginCodePath, p.handleLogin)
	home := p.requireSession(http.RedirectHandler(console.PathPrefix, http.StatusSeeOther))
	mux.Handle("GET /{$}", home)
	mux.Handle("GET "+loginPath, home)
	mux.Handle("POST "+loginPath, home)
	mux.Handle("POST "+console.PathPrefix+"logout", p.requireSession(http.HandlerFunc(p.handleLogout)))
	mux.Handle(console.PathPrefix, p.requireSession(bufferBody(&httputil.ReverseProxy{
		Rewrite:      p.rewriteRequest,
		Transport:    p.upstream,
		ErrorHandler: showProxyError,
		ErrorLog:     slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	})))
	server := &http.Server{
		Handler:           requireLocalhostHeader(http.NewCrossOriginProtection().Handler(mux)),
		ReadHeaderTimeout: readHeaderTimeout,
		BaseContext:       func(net.Listener) context.Context { return ctx },
	}
	return httplimits.Serve(ctx, server, p.listener, maxConnections, shutdownTimeout, nil)
}

// requireLocalhostHeader rejects requests whose Host header is not 127.0.0.1 or localhost. This blocks DNS rebinding,
// in which another site's name resolves to the loopback address.
func requireLocalhostHeader(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host := (&url.URL{Host: r.Host}).Hostname(); host != "127.0.0.1" && host != "localhost" {
			showMessage(w, http.StatusForbidden, "The console is available only at 127.0.0.1.")
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (p *Proxy) requireSession(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Reject requests from other origins even if they have the cookie. Pages on other local ports count as
		// "same-site", so the browser sends the cookie with their requests.
		switch site := r.Header.Get("Sec-Fetch-Site"); {
		case site != "" && site != "none" && site != "same-origin":
			showMessage(w, http.StatusForbidden, "Other sites cannot open the console. Enter the address directly.")
		case !p.hasSession(r):
			showMessage(w, http.StatusUnauthorized,
				`You are not logged in. Open the link that "fairlead console" printed, or run the command again.`)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

func (p *Proxy) hasSession(r *http.Request) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(r.CookiesNamed(p.cookieName), func(cookie *http.Cookie) bool {
		return matchesSecret(cookie.Value, p.sessionID)
	})
}

func matchesSecret(presented, secret string) bool {
	return secret != "" && subtle.ConstantTimeCompare([]byte(presented), []byte(secret)) == 1
}

// redeemLoginCode exchanges the login code for a session ID. It returns "" if the code is wrong or was already used.
func (p *Proxy) redeemLoginCode(code string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !matchesSecret(code, p.loginCode) {
		return ""
	}
	p.loginCode, p.sessionID = "", rand.Text()
	return p.sessionID
}

func (p *Proxy) handleLogin(w http.ResponseWriter, r *http.Request) {
	if session := p.redeemLoginCode(r.URL.Query().Get("code")); session != "" {
		http.SetCookie(w, &http.Cookie{
			Name: p.cookieName, Value: session, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode,
		})
		p.options.OnLogin()
	} else if !p.hasSession(r) {
		showMessage(w, http.StatusUnauthorized,
			`This link is invalid or was already used. Run "fairlead console" again to get a new link.`)
		return
	}
	// Redirect with an HTML page. After an HTTP redirect, the browser would still treat the navigation as cross-site
	// and would not send the cookie.
	writePage(w, http.StatusOK, RedirectPage(console.PathPrefix))
}

func (p *Proxy) handleLogout(w http.ResponseWriter, _ *http.Request) {
	p.mu.Lock()
	p.loginCode, p.sessionID = rand.Text(), ""
	p.mu.Unlock()
	http.SetCookie(w, &http.Cookie{Name: p.cookieName, Path: "/", MaxAge: -1})
	p.options.OnLogout(p.LoginURL())
	showMessage(w, http.StatusOK, "You are logged out. To log in again, open the new link in your terminal.")
}

// rewriteRequest directs a request to the bridge. It keeps the headers that the console's CSRF check uses. If the
// Origin header names the proxy, rewriteRequest replaces it with the bridge's origin. Any other origin is left
// unchanged, so the console treats the request as cross-origin.
func (p *Proxy) rewriteRequest(r *httputil.ProxyRequest) {
	r.SetURL(p.options.BridgeURL)
	if r.In.Header.Get("Origin") == "http://"+r.In.Host {
		r.Out.Header.Set("Origin", p.options.BridgeURL.Scheme+"://"+p.options.BridgeURL.Host)
	}
	r.Out.Header.Del("Authorization")
}

// bufferBody reads the request body into memory, so that the request can be resent after the session with the bridge
// has expired.
func bufferBody(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		content, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limits.RequestBytes))
		if err != nil {
			showMessage(w, http.StatusBadRequest, "Cannot read the form, so nothing was changed: "+err.Error())
			return
		}
		if len(content) > 0 {
			r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil }
			r.Body = io.NopCloser(bytes.NewReader(content))
		}
		r.ContentLength, r.TransferEncoding = int64(len(content)), nil
		next.ServeHTTP(w, r)
	})
}

func showProxyError(w http.ResponseWriter, r *http.Request, err error) {
	status, advice := http.StatusBadGateway, "Reload the page to retry."
	switch {
	case errors.Is(err, ErrTokenRejected):
		status, advice = http.StatusUnauthorized, "Nothing was changed."
	case r.Method == http.MethodPost:
		advice = "Check whether the change was applied before you submit the form again."
	}
	showMessage(w, status, "Cannot load the console: "+strings.TrimSuffix(err.Error(), ".")+".", advice)
}

// RedirectPage returns an HTML page that immediately navigates to a URL.
func RedirectPage(target string) string {
	return fmt.Sprintf(`<!doctype html><html lang="en"><meta charset="utf-8"><title>Fairlead</title>`+
		`<meta http-equiv="refresh" content="0;url=%[1]s"><a href="%[1]s">Open the Fairlead console</a></html>`,
		html.EscapeString(target))
}

func showMessage(w http.ResponseWriter, status int, paragraphs ...string) {
	page := `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="color-scheme" content="light dark">` +
		`<title>Fairlead</title><h1>Fairlead console</h1>`
	for _, text := range paragraphs {
		page += "<p>" + html.EscapeString(text) + "</p>"
	}
	writePage(w, status, page+"</html>")
}

func writePage(w http.ResponseWriter, status int, page string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, page) // The browser may have disconnected.
}
