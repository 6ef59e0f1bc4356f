package logincmd

import (
	"cmp"
	"context"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/browser"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
	"github.com/fairlead/fairlead/internal/httplimits"
)

const (
	maxConnections    = 16
	readHeaderTimeout = 10 * time.Second
	shutdownTimeout   = time.Second
)

// listen opens the port of a loopback redirect URL (RFC 8252, section 7.3), and returns the URL with its port.
func listen(ctx context.Context, redirectURL string) (net.Listener, *url.URL, error) {
	u, err := url.Parse(redirectURL)
	if err != nil {
		return nil, nil, err
	}
	host := u.Hostname()
	if host == "localhost" {
		host = "127.0.0.1"
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(host, cmp.Or(u.Port(), "0")))
	if err != nil {
		return nil, nil, fmt.Errorf("%w; stop the program that uses the port of %s, or use --device", err, redirectURL)
	}
	u.Host = net.JoinHostPort(u.Hostname(), strconv.Itoa(listener.Addr().(*net.TCPAddr).Port))
	return listener, u, nil
}

// logInWithBrowser runs the authorization code flow. It calls complete before it answers the browser, so that the
// browser shows the real outcome.
func logInWithBrowser(o *cmdutil.Options, c *cobra.Command, client *sso.Client, redirectURL string, openBrowser bool,
	complete func(sso.Tokens) error) error {
	listener, callback, err := listen(c.Context(), redirectURL)
	if err != nil {
		return err
	}
	defer listener.Close()
	attempt, link, err := client.Begin(c.Context(), callback.String())
	if err != nil {
		return err
	}
	registration := fmt.Sprintf("the client %q and the redirect URL %s", client.ClientID(), redirectURL)
	if callback.String() != redirectURL {
		registration += " (if it requires a fixed port, as Okta does, set admin.sso.cliRedirectURL)"
	}
	fmt.Fprintln(c.ErrOrStderr(), output.Sanitize(fmt.Sprintf("To log in, open this link on this machine, or forward "+
		"port %s to it:\n\n  %s\n\nIf the provider shows an error, ask its administrator to check %s.",
		callback.Port(), link, registration)))
	if openBrowser {
		if removePage, err := browser.Launch(link, o.Env.Get); err != nil {
			cmdutil.Warnf(c, `cannot open a browser: %v; open the link yourself, or run "fairlead login --device"`, err)
		} else {
			defer removePage()
		}
	}

	ctx, cancel := context.WithTimeout(c.Context(), sso.LoginTimeout)
	var serving sync.WaitGroup
	defer serving.Wait()
	defer cancel()
	outcome := make(chan error, 2) // The handler and the server each send at most once.
	var isAnswered atomic.Bool
	server := &http.Server{ReadHeaderTimeout: readHeaderTimeout,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			// Any local program or web page can send a request, so one without the state must not end the login.
			if r.URL.Path != cmp.Or(callback.Path, "/") || !attempt.Matches(r.URL.Query()) || isAnswered.Swap(true) {
				writePage(w, http.StatusBadRequest, "This link has expired or was already used",
					`Open the last link that "fairlead login" printed.`)
				return
			}
			tokens, err := client.Finish(ctx, attempt, r.URL.Query())
			if err == nil {
				err = complete(tokens)
			}
			if err != nil {
				writePage(w, http.StatusUnauthorized, "Login failed", explainLoginError(err).Error())
			} else {
				writePage(w, http.StatusOK, "You are logged in", "You can close this tab and return to your terminal.")
			}
			outcome <- err
		})}
	serving.Go(func() {
		if err := httplimits.Serve(ctx, server, listener, maxConnections, shutdownTimeout, nil); err != nil {
			outcome <- err
		}
	})
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return cmp.Or(c.Context().Err(), fmt.Errorf("no response from the browser within %s; log in again, use "+
			"--device, or ask the provider's administrator to check %s", sso.LoginTimeout, registration))
	}
}

func writePage(w http.ResponseWriter, status int, heading, text string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	fmt.Fprintf(w, `<!doctype html><html lang="en"><meta name="color-scheme" content="light dark">`+
		`<title>Fairlead</title><h1>%s</h1><p>%s</p></html>`, heading, html.EscapeString(text))
}
