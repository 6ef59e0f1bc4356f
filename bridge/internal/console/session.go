package console

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/identity"
)

const (
	// sessionTTL is how long a login lasts.
	sessionTTL = 12 * time.Hour
	// sessionEncryptionLabel is the name that is passed to Encrypt and Decrypt for session cookies.
	sessionEncryptionLabel = "console session"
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

// authenticate returns the user who sent a request.
func (c *Console) authenticate(r *http.Request) (identity.Identity, error) {
	cookie, err := r.Cookie(cookieName(r))
	if err != nil {
		return identity.Identity{}, errNoSession
	}
	encrypted, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	if err != nil {
		return identity.Identity{}, errNoSession
	}
	text, err := c.opts.Encrypter.Decrypt(sessionEncryptionLabel, encrypted)
	var s session
	if err != nil || json.Unmarshal(text, &s) != nil || !time.Now().Before(s.ExpiresAt) {
		return identity.Identity{}, errNoSession
	}
	if s.Token != "" {
		return c.backend.Authenticate(r.Context(), s.Token)
	}
	return identity.Identity{Name: s.UserName, DisplayName: s.DisplayName, Role: s.Role, RoleHint: s.RoleHint,
		Patterns: s.AccountPatterns}, nil
}

// encryptSession returns the cookie value for a session.
func (c *Console) encryptSession(s session) (string, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return "", err
	}
	encrypted, err := c.opts.Encrypter.Encrypt(sessionEncryptionLabel, text)
	if err != nil {
		return "", err
	}
	value := base64.RawURLEncoding.EncodeToString(encrypted)
	if len(value) > maxCookieBytes {
		return "", errors.New(
			"cannot sign in because your list of allowed accounts is too long for a browser cookie; ask an operator to create a user token for you")
	}
	return value, nil
}

// loginPage is the template data for the login form.
type loginPage struct {
	// RedirectURL is the URL to open after the login.
	RedirectURL, ErrorMessage string
}

func (c *Console) redirectToLogin(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Site") == "cross-site" {
		// Browsers withhold the cookie when following an external link, so reload the page as a same-site request.
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = w.Write([]byte(`<!doctype html><title>Fairlead</title><meta http-equiv="refresh" content="0">`))
		return
	}
	location := PathPrefix + "login"
	if r.Method == http.MethodGet && r.URL.Path != PathPrefix {
		location += "?to=" + url.QueryEscape(r.URL.RequestURI())
	}
	http.Redirect(w, r, location, http.StatusSeeOther)
}

// safeRedirectURL returns target if it is a page of the console, and the home page otherwise.
func safeRedirectURL(target string) string {
	parsed, err := url.Parse(target)
	if err != nil || parsed.Host != "" || parsed.Scheme != "" || parsed.Opaque != "" ||
		!strings.HasPrefix(path.Clean(parsed.Path)+"/", PathPrefix) || strings.HasPrefix(parsed.Path, PathPrefix+"log") {
		return PathPrefix
	}
	return (&url.URL{Path: parsed.Path, RawPath: parsed.RawPath, RawQuery: parsed.RawQuery}).String()
}

func (c *Console) handleLoginForm(w http.ResponseWriter, r *http.Request) {
	c.renderLoginForm(w, r, http.StatusOK, loginPage{RedirectURL: safeRedirectURL(r.URL.Query().Get("to"))})
}

func (c *Console) renderLoginForm(w http.ResponseWriter, r *http.Request, status int, form loginPage) {
	if err := c.render(&pageRequest{r, w, identity.Identity{}}, status, "login",
		page{Title: "Log in", DisableAutoRefresh: true, Body: form}); err != nil {
		c.opts.Log.Error("failed to render console page", "error", err)
	}
}

func (c *Console) handleLogin(w http.ResponseWriter, r *http.Request) {
	form := loginPage{RedirectURL: safeRedirectURL(r.FormValue("to"))}
	token := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(r.PostFormValue("token")), "Bearer "))
	user, err := c.backend.Authenticate(r.Context(), token)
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
	s := session{ExpiresAt: time.Now().Add(sessionTTL), UserName: user.Name, Role: user.Role,
		AccountPatterns: user.Patterns, DisplayName: user.DisplayName, RoleHint: user.RoleHint}
	if user.TokenID != "" {
		s = session{ExpiresAt: s.ExpiresAt, Token: token}
	}
	if !user.ExpiresAt.IsZero() && user.ExpiresAt.Before(s.ExpiresAt) {
		s.ExpiresAt = user.ExpiresAt
	}
	value, err := c.encryptSession(s)
	if err != nil {
		form.ErrorMessage = err.Error()
		c.renderLoginForm(w, r, http.StatusInternalServerError, form)
		return
	}
	c.opts.Log.Info("login", "actor", user.Actor(), "role", string(user.Role), "remote", r.RemoteAddr)
	c.setCookie(w, r, value, s.ExpiresAt)
	http.Redirect(w, r, form.RedirectURL, http.StatusSeeOther)
}

func (c *Console) handleLogout(w http.ResponseWriter, r *http.Request) {
	c.setCookie(w, r, "", time.Unix(1, 0))
	http.Redirect(w, r, PathPrefix+"login", http.StatusSeeOther)
}

func (c *Console) setCookie(w http.ResponseWriter, r *http.Request, value string, expiresAt time.Time) {
	http.SetCookie(w, &http.Cookie{
		Name:     cookieName(r),
		Value:    value,
		Path:     PathPrefix,
		Expires:  expiresAt,
		HttpOnly: true,
		Secure:   c.backend.IsTLS(r),
		SameSite: http.SameSiteStrictMode,
	})
}
