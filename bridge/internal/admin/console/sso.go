package console

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
)

const (
	// ssoPathPrefix is the path of the attempts' cookies, so that no other page receives them.
	ssoPathPrefix   = PathPrefix + "login/"
	ssoStartPath    = ssoPathPrefix + "sso"
	ssoCallbackPath = ssoPathPrefix + "callback"

	// attemptCookiePrefix is followed by the attempt's state, so that several tabs can log in at the same time.
	attemptCookiePrefix    = "fairlead_login_"
	attemptEncryptionLabel = "console login"
	// maxAttempts and maxReturnURLBytes keep the attempts' cookies below the header limits of bridges and proxies.
	maxAttempts       = 4
	maxReturnURLBytes = 512
)

// loginAttempt is the content of the encrypted cookie that lets any bridge finish a login.
type loginAttempt struct {
	sso.Attempt

	ReturnURL string    `json:"to"`
	ExpiresAt time.Time `json:"ends"`
}

// ssoLink is the template data for the single sign-on button.
type ssoLink struct {
	// URL starts a login. It is a link, because the form-action policy blocks a form's redirect to the provider. It is
	// absolute, because the attempt's cookie must belong to the host that the provider redirects to.
	URL                   string
	ClientID, CallbackURL string
}

// newSSOLink returns nil if single sign-on is disabled.
func (c *Console) newSSOLink(returnURL string) *ssoLink {
	if c.opts.SSO == nil {
		return nil
	}
	return &ssoLink{URL: c.externalURL(ssoStartPath) + "?to=" + url.QueryEscape(returnURL),
		ClientID: c.opts.SSO.ClientID(), CallbackURL: c.externalURL(ssoCallbackPath)}
}

func (c *Console) externalURL(path string) string {
	return strings.TrimSuffix(c.opts.ExternalURL, "/") + path
}

func (c *Console) mountSSO(mux *http.ServeMux) {
	if c.opts.SSO != nil {
		mux.HandleFunc("GET "+ssoStartPath, c.handleSSOStart)
		mux.HandleFunc("GET "+ssoCallbackPath, c.handleSSOCallback)
	}
}

func (c *Console) handleSSOStart(w http.ResponseWriter, r *http.Request) {
	attempt := loginAttempt{ReturnURL: safeRedirectURL(r.URL.Query().Get("to")),
		ExpiresAt: time.Now().Add(sso.LoginTimeout)}
	if len(attempt.ReturnURL) > maxReturnURLBytes {
		attempt.ReturnURL = PathPrefix
	}
	var location, value string
	var err error
	if attempt.Attempt, location, err = c.opts.SSO.Begin(r.Context(), c.externalURL(ssoCallbackPath)); err == nil {
		value, err = c.encryptCookie(attemptEncryptionLabel, attempt)
	}
	if err != nil {
		c.renderSSOError(w, r, attempt.ReturnURL, err)
		return
	}
	var pending []string
	for _, cookie := range r.Cookies() {
		if state, found := strings.CutPrefix(cookie.Name, attemptCookiePrefix); found {
			pending = append(pending, state)
		}
	}
	// Browsers send the oldest cookies first.
	for _, state := range pending[:max(0, len(pending)-maxAttempts+1)] {
		c.setAttemptCookie(w, state, "")
	}
	c.setAttemptCookie(w, attempt.State, value)
	http.Redirect(w, r, location, http.StatusSeeOther)
}

// setAttemptCookie stores an attempt, or deletes it if value is empty. The cookie is SameSite=Lax, because the browser
// returns from another site.
func (c *Console) setAttemptCookie(w http.ResponseWriter, state, value string) {
	cookie := &http.Cookie{Name: attemptCookiePrefix + state, Value: value, Path: ssoPathPrefix, HttpOnly: true,
		MaxAge: int(sso.LoginTimeout / time.Second), SameSite: http.SameSiteLaxMode,
		Secure: strings.HasPrefix(c.opts.ExternalURL, "https:")}
	if value == "" {
		cookie.MaxAge = -1
	}
	http.SetCookie(w, cookie)
}

var errUnknownAttempt = errors.New("this login has expired, was already used, or was started in another browser; " +
	"allow cookies for this site and log in again")

func (c *Console) handleSSOCallback(w http.ResponseWriter, r *http.Request) {
	// Keep the code in this page's URL out of the Referer header.
	w.Header().Set("Referrer-Policy", "strict-origin")
	query := r.URL.Query()
	var attempt loginAttempt
	if !c.decryptCookie(r, attemptCookiePrefix+query.Get("state"), attemptEncryptionLabel, &attempt) ||
		!attempt.Matches(query) || !time.Now().Before(attempt.ExpiresAt) {
		c.renderSSOError(w, r, PathPrefix, errUnknownAttempt)
		return
	}
	c.setAttemptCookie(w, attempt.State, "")
	if err := c.startSSOSession(w, r, attempt.Attempt); err != nil {
		c.renderSSOError(w, r, attempt.ReturnURL, err)
		return
	}
	writeRedirectPage(w, attempt.ReturnURL)
}

func (c *Console) startSSOSession(w http.ResponseWriter, r *http.Request, attempt sso.Attempt) error {
	tokens, err := c.opts.SSO.Finish(r.Context(), attempt, r.URL.Query())
	if err != nil {
		return err
	}
	user, err := c.backend.LogIn(r, tokens.Credential())
	isRejected := err != nil && !errors.Is(err, identity.ErrUnavailable) && !identity.IsClaimError(err)
	if isRejected {
		return errors.New("the bridge rejected the identity provider's token; an operator can find the reason in the " +
			"bridge log, such as a wrong clock or wrong keys in admin.oidc")
	}
	if err != nil {
		return err
	}
	return c.saveSession(w, r, newSSOSession(user, tokens, time.Now().Add(sessionTTL)))
}

// renderSSOError shows the login page with the reason why single sign-on failed.
func (c *Console) renderSSOError(w http.ResponseWriter, r *http.Request, returnURL string, err error) {
	c.opts.Log.Warn("single sign-on failed", "remote", r.RemoteAddr, "reason", err.Error())
	status, message := http.StatusUnauthorized, err.Error()
	switch {
	case errors.Is(err, sso.ErrUnavailable), errors.Is(err, identity.ErrUnavailable):
		// The cause can name internal addresses, and the visitor is not authenticated.
		status, message = http.StatusServiceUnavailable, "the bridge cannot reach the identity provider. Try again "+
			`later, or log in with a token. An operator can run "fairlead doctor" for details`
	case errors.Is(err, sso.ErrExpired):
		message += "; log in again"
	case identity.IsClaimError(err):
		status, message = http.StatusForbidden, "your user has no role: "+message
	}
	c.renderLoginForm(w, r, status, loginPage{RedirectURL: returnURL, SSOError: "Cannot log in: " + message + "."})
}
