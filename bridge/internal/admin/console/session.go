package console

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/limits"
)

const (
	// sessionTTL is how long a login lasts.
	sessionTTL = 12 * time.Hour
	// sessionEncryptionLabel is the name that is passed to Encrypt and Decrypt for session cookies.
	sessionEncryptionLabel = "console session"
	// teamSessionEncryptionLabel is the name for the sessions of team roles. It keeps such a session from being read as
	// one of a role that sees all accounts.
	teamSessionEncryptionLabel = "console team session"
	// maxCookieBytes is the largest cookie value that browsers accept, allowing for the cookie's name.
	maxCookieBytes = 3900
)

// session is the content of the encrypted session cookie.
type session struct {
	ExpiresAt time.Time `json:"ends"`
	// Token is the user token. It is verified on every request, so revocation takes effect.
	Token string `json:"token,omitempty"`
	// UserName, Role and AccountPatterns hold the identity that the bridge verified at login. The cookie stores this
	// identity instead of Token in two cases:
	//   - The user logged in with the admin token, which differs between bridges and changes when a container restarts.
	//   - The user logged in with an identity provider's token, which is too long for a cookie.
	UserName        string        `json:"name,omitempty"`
	Role            identity.Role `json:"role,omitempty"`
	AccountPatterns []string      `json:"patterns,omitempty"`
	// DisplayName and RoleHint are the optional fields of the same identity.
	DisplayName string `json:"displayName,omitempty"`
	RoleHint    string `json:"roleHint,omitempty"`
	// ReadAccess is set only for a team role.
	ReadAccess identity.ReadAccess `json:"read,omitzero"`
	// HasTeamLimits is the field of the same identity.
	HasTeamLimits bool `json:"teamLimits,omitempty"`
	// LoginID identifies a single sign-on login across its refreshes.
	LoginID string `json:"login,omitempty"`
	// Refresh is set if the identity provider can extend the session beyond ExpiresAt.
	Refresh *sessionRefresh `json:"refresh,omitempty"`
}

// newSession returns a session that stores a user's identity. It ends at endsAt, or earlier if the user's token does.
func newSession(user identity.Identity, endsAt time.Time) session {
	s := session{ExpiresAt: endsAt, UserName: user.Name, Role: user.Role, DisplayName: user.DisplayName,
		RoleHint: user.RoleHint, HasTeamLimits: user.HasTeamLimits}
	if user.Role.IsLimited() {
		s.ReadAccess = user.ReadAccess
	}
	if user.Role.IsManager() {
		// A user with many groups can match many rules with the same patterns. Other roles do not use patterns.
		s.AccountPatterns = slices.Compact(slices.Sorted(slices.Values(user.Patterns)))
	}
	if !user.ExpiresAt.IsZero() && user.ExpiresAt.Before(endsAt) {
		s.ExpiresAt = user.ExpiresAt
	}
	return s
}

func (s session) identity() identity.Identity {
	return identity.Identity{Name: s.UserName, DisplayName: s.DisplayName, Role: s.Role, RoleHint: s.RoleHint,
		Patterns: s.AccountPatterns, ReadAccess: s.ReadAccess, HasTeamLimits: s.HasTeamLimits}
}

// cookieName returns the name of the session cookie. The name includes the port, because browsers share cookies among
// ports and two installations may be forwarded to the same host.
func cookieName(r *http.Request) string {
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		return "fairlead_console_" + port
	}
	return "fairlead_console"
}

var errNoSession = errors.New("not logged in")

// authenticate returns the user who sent a request. It sets a new cookie if it has refreshed the session.
func (c *Console) authenticate(w http.ResponseWriter, r *http.Request) (identity.Identity, error) {
	var s session
	if !c.readSession(r, &s) {
		return identity.Identity{}, errNoSession
	}
	if c.isLoggedOut(w, r, s) {
		return identity.Identity{}, errNoSession
	}
	if s = c.refreshSession(w, r, s); !time.Now().Before(s.ExpiresAt) {
		return identity.Identity{}, errNoSession
	}
	if s.Token != "" {
		return c.backend.Authenticate(r.Context(), s.Token)
	}
	return s.identity(), nil
}

// encryptCookie returns the cookie value for content. The label keeps one kind of cookie from passing for another.
func (c *Console) encryptCookie(label string, content any) (string, error) {
	text, err := json.Marshal(content)
	if err != nil {
		return "", err
	}
	encrypted, err := c.opts.Encrypter.Encrypt(label, text)
	return base64.RawURLEncoding.EncodeToString(encrypted), err
}

// decryptCookie reads the named cookie into content, and reports whether the cookie is valid.
func (c *Console) decryptCookie(r *http.Request, name, label string, content any) bool {
	cookie, err := r.Cookie(name)
	if err != nil {
		return false
	}
	encrypted, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	if err != nil {
		return false
	}
	text, err := c.opts.Encrypter.Decrypt(label, encrypted)
	return err == nil && json.Unmarshal(text, content) == nil
}

// readSession reads the session cookie into s, and reports whether the cookie is valid.
func (c *Console) readSession(r *http.Request, s *session) bool {
	return c.decryptCookie(r, cookieName(r), sessionEncryptionLabel, s) ||
		c.decryptCookie(r, cookieName(r), teamSessionEncryptionLabel, s)
}

// saveSession sets the session cookie. If the session does not fit, it omits the Spinnaker roles that no account uses,
// and then the refresh token.
func (c *Console) saveSession(w http.ResponseWriter, r *http.Request, s session) error {
	label := sessionEncryptionLabel
	if s.Token == "" && s.Role.IsLimited() {
		label = teamSessionEncryptionLabel
	}
	value, err := c.encryptCookie(label, s)
	if len(value) > maxCookieBytes && s.ReadAccess.ByRoles {
		c.backend.DropUnusedRoles(&s.ReadAccess)
		value, err = c.encryptCookie(label, s)
	}
	switch {
	case err != nil:
		return err
	case len(value) > maxCookieBytes && s.Refresh != nil:
		c.opts.Log.Warn("the refresh token does not fit in a cookie; the session ends when its ID token expires",
			"actor", s.identity().Actor())
		s.Refresh = nil
		return c.saveSession(w, r, s)
	case len(value) > maxCookieBytes:
		return errors.New("your list of allowed accounts is too long for a browser cookie; " +
			"ask an operator to use wildcard patterns in admin.oidc, or to create a user token for you")
	case s.Refresh != nil:
		c.setCookie(w, r, value, s.Refresh.Until)
	default:
		c.setCookie(w, r, value, s.ExpiresAt)
	}
	return nil
}

func (c *Console) clearSession(w http.ResponseWriter, r *http.Request) {
	c.setCookie(w, r, "", time.Unix(1, 0))
}

// loginPage is the template data for the login form.
type loginPage struct {
	// RedirectURL is the URL to open after the login.
	RedirectURL string
	// ErrorMessage explains why a token was rejected, and SSOError why single sign-on failed.
	ErrorMessage, SSOError string
	SSO                    *ssoLink
	// WasFormRejected is true if the user submitted a form without a valid session.
	WasFormRejected bool
}

// writeRedirectPage navigates to a page of the console. After an HTTP redirect, the browser would still treat a
// navigation from another site as cross-site, and would withhold the session cookie.
func writeRedirectPage(w http.ResponseWriter, target string) {
	if parsed, err := url.Parse(target); err != nil || startsDryRun(parsed) {
		writeContinuePage(w, target)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprintf(w, `<!doctype html><html lang="en"><meta name="color-scheme" content="light dark">`+
		`<title>Fairlead</title><meta http-equiv="refresh" content="0;url=%[1]s"><a href="%[1]s">Continue</a></html>`,
		html.EscapeString(target))
}

func (c *Console) redirectToLogin(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Site") == "cross-site" {
		// Browsers withhold the cookie when following an external link, so reload the page as a same-site request.
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = w.Write([]byte(`<!doctype html><title>Fairlead</title><meta http-equiv="refresh" content="0">`))
		return
	}
	location := PathPrefix + "login"
	if r.Method == http.MethodPost {
		location += "?expired=1&to=" + url.QueryEscape(formPageURL(r))
	} else if r.Method == http.MethodGet && r.URL.Path != PathPrefix {
		location += "?to=" + url.QueryEscape(r.URL.RequestURI())
	}
	http.Redirect(w, r, location, http.StatusSeeOther)
}

// formPageURL returns the address of the page that has the submitted form. All forms but one are submitted to the path
// of their page. The referrer adds the page's query, which fills in some forms.
func formPageURL(r *http.Request) string {
	if r.URL.Path == pagePath("join", "kubeconfig", "store") {
		return pagePath("join", "kubeconfig")
	}
	if referrer, err := url.Parse(r.Referer()); err == nil && referrer.Path == r.URL.Path && r.URL.RawQuery == "" {
		return referrer.RequestURI()
	}
	return r.URL.RequestURI()
}

// safeRedirectURL returns target if it is a page of the console, and the home page otherwise.
func safeRedirectURL(target string) string {
	parsed, err := url.Parse(target)
	if err != nil || parsed.Host != "" || parsed.Scheme != "" || parsed.Opaque != "" ||
		!strings.HasPrefix(parsed.EscapedPath(), PathPrefix) {
		return PathPrefix
	}
	// Check the path before and after cleaning, because a browser reads "///example.com/../console/" as another host.
	if clean := path.Clean(parsed.Path) + "/"; !strings.HasPrefix(clean, PathPrefix) ||
		strings.HasPrefix(clean, PathPrefix+"log") {
		return PathPrefix
	}
	return (&url.URL{Path: parsed.Path, RawPath: parsed.RawPath, RawQuery: parsed.RawQuery}).String()
}

func (c *Console) handleLoginForm(w http.ResponseWriter, r *http.Request) {
	c.renderLoginForm(w, r, http.StatusOK, loginPage{RedirectURL: safeRedirectURL(r.URL.Query().Get("to")),
		WasFormRejected: r.URL.Query().Has("expired")})
}

func (c *Console) renderLoginForm(w http.ResponseWriter, r *http.Request, status int, form loginPage) {
	form.SSO = c.newSSOLink(form.RedirectURL)
	if err := c.render(&pageRequest{r, w, identity.Identity{}}, status, "login",
		page{Title: "Log in", DisableAutoRefresh: true, Body: form}); err != nil {
		c.opts.Log.Error("failed to render console page", "error", err)
	}
}

func (c *Console) handleLogin(w http.ResponseWriter, r *http.Request) {
	// The caller is not authenticated, so the request has no share of the bridge's budget.
	r.Body = &drainingBody{ReadCloser: http.MaxBytesReader(w, r.Body, limits.LoginFormBytes), originalBody: r.Body}
	form := loginPage{RedirectURL: safeRedirectURL(r.FormValue("to"))}
	token := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(r.PostFormValue("token")), "Bearer "))
	user, err := c.backend.LogIn(r, token)
	if err != nil {
		status := http.StatusUnauthorized
		form.ErrorMessage = "Invalid token. It may have expired or been revoked."
		if errors.Is(err, identity.ErrUnavailable) {
			status = http.StatusServiceUnavailable
			form.ErrorMessage = "The bridge cannot verify the token right now. Check the bridge log for details."
		}
		if claimErr := (*identity.ClaimError)(nil); errors.As(err, &claimErr) {
			status, form.ErrorMessage = http.StatusForbidden, "The token grants no role: "+claimErr.Error()+"."
		}
		c.renderLoginForm(w, r, status, form)
		return
	}
	s := newSession(user, time.Now().Add(sessionTTL))
	if user.TokenID != "" {
		s = session{ExpiresAt: s.ExpiresAt, Token: token}
	}
	if err := c.saveSession(w, r, s); err != nil {
		form.ErrorMessage = "Cannot log in: " + err.Error() + "."
		c.renderLoginForm(w, r, http.StatusInternalServerError, form)
		return
	}
	http.Redirect(w, r, form.RedirectURL, http.StatusSeeOther)
}

func (c *Console) handleLogout(w http.ResponseWriter, r *http.Request) {
	c.revokeSession(w, r)
	c.clearSession(w, r)
	http.Redirect(w, r, PathPrefix+"login", http.StatusSeeOther)
}

func (c *Console) setCookie(w http.ResponseWriter, r *http.Request, value string, expiresAt time.Time) {
	c.setNamedCookie(w, r, cookieName(r), value, expiresAt)
}

func (c *Console) setNamedCookie(w http.ResponseWriter, r *http.Request, name, value string, expiresAt time.Time) {
	http.SetCookie(w, &http.Cookie{
		Name:     name,
		Value:    value,
		Path:     PathPrefix,
		Expires:  expiresAt,
		HttpOnly: true,
		Secure:   c.backend.IsTLS(r) || strings.EqualFold(c.externalURL(""), "https://"+r.Host),
		SameSite: http.SameSiteStrictMode,
	})
}
