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
	// sessionTime is how long a login lasts.
	sessionTime = 12 * time.Hour
	// sealedAs is the name under which sessions are sealed.
	sealedAs = "console session"
	// maximumCookie is what browsers take, with some room for the name.
	maximumCookie = 3900
)

// session is what a cookie says, sealed.
type session struct {
	Ends time.Time `json:"ends"`
	// Token is the person's own. Each request shows it again, so that it can be revoked.
	Token string `json:"token,omitempty"`
	// Otherwise the bridge where somebody logged in has vouched for them: the token of its file is known to no other
	// bridge, and not to the next container of its own pod; an identity provider's is too long for a cookie.
	Name     string        `json:"name,omitempty"`
	Role     identity.Role `json:"role,omitempty"`
	Patterns []string      `json:"patterns,omitempty"`
}

// cookieName has the port, which cookies do not know: two installs may be forwarded to one host.
func cookieName(r *http.Request) string {
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		return "fairlead_console_" + port
	}
	return "fairlead_console"
}

var errNoSession = errors.New("not logged in")

// known tells who makes a request.
func (c *Console) known(r *http.Request) (identity.Identity, error) {
	cookie, err := r.Cookie(cookieName(r))
	if err != nil {
		return identity.Identity{}, errNoSession
	}
	sealed, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	if err != nil {
		return identity.Identity{}, errNoSession
	}
	text, err := c.o.Key.Open(sealedAs, sealed)
	var s session
	if err != nil || json.Unmarshal(text, &s) != nil || !time.Now().Before(s.Ends) {
		return identity.Identity{}, errNoSession
	}
	if s.Token != "" {
		return c.door.Know(r.Context(), s.Token)
	}
	return identity.Identity{Name: s.Name, Role: s.Role, Patterns: s.Patterns}, nil
}

// seal makes the content of a cookie.
func (c *Console) seal(s session) (string, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return "", err
	}
	sealed, err := c.o.Key.Seal(sealedAs, text)
	if err != nil {
		return "", err
	}
	value := base64.RawURLEncoding.EncodeToString(sealed)
	if len(value) > maximumCookie {
		return "", errors.New(
			"cannot sign in because your list of allowed accounts is too long for a browser cookie; ask an operator to create a user token for you")
	}
	return value, nil
}

// loginPage is what the form to log in shows.
type loginPage struct {
	// To is where somebody wanted to go.
	To, Problem string
}

func (c *Console) askToLogIn(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Site") == "cross-site" {
		// A link in a chat: browsers show the cookie only when a page of ours asks again.
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = w.Write([]byte(`<!doctype html><title>Fairlead</title><meta http-equiv="refresh" content="0">`))
		return
	}
	to := Path + "login"
	if r.Method == http.MethodGet && r.URL.Path != Path {
		to += "?to=" + url.QueryEscape(r.URL.RequestURI())
	}
	http.Redirect(w, r, to, http.StatusSeeOther)
}

// within is an address of the console; anything else is its first page.
func within(to string) string {
	parsed, err := url.Parse(to)
	if err != nil || parsed.Host != "" || parsed.Scheme != "" || parsed.Opaque != "" ||
		!strings.HasPrefix(path.Clean(parsed.Path)+"/", Path) || strings.HasPrefix(parsed.Path, Path+"log") {
		return Path
	}
	return (&url.URL{Path: parsed.Path, RawPath: parsed.RawPath, RawQuery: parsed.RawQuery}).String()
}

func (c *Console) showLogin(w http.ResponseWriter, r *http.Request) {
	c.loginForm(w, r, http.StatusOK, loginPage{To: within(r.URL.Query().Get("to"))})
}

func (c *Console) loginForm(w http.ResponseWriter, r *http.Request, status int, form loginPage) {
	if err := c.show(&visit{r, w, identity.Identity{}}, status, "login",
		page{Title: "Log in", Still: true, Body: form}); err != nil {
		c.o.Log.Error("failed to render console page", "error", err)
	}
}

func (c *Console) login(w http.ResponseWriter, r *http.Request) {
	form := loginPage{To: within(r.FormValue("to"))}
	token := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(r.PostFormValue("token")), "Bearer "))
	who, err := c.door.Know(r.Context(), token)
	if err != nil {
		status := http.StatusUnauthorized
		form.Problem = "Invalid token. It may have expired or been revoked."
		if errors.Is(err, identity.ErrUnavailable) {
			status = http.StatusServiceUnavailable
			form.Problem = "The bridge cannot verify the token right now. Check the bridge log for details."
		}
		c.loginForm(w, r, status, form)
		return
	}
	s := session{Ends: time.Now().Add(sessionTime), Name: who.Name, Role: who.Role, Patterns: who.Patterns}
	if who.TokenID != "" {
		s = session{Ends: s.Ends, Token: token}
	}
	if !who.Until.IsZero() && who.Until.Before(s.Ends) {
		s.Ends = who.Until
	}
	value, err := c.seal(s)
	if err != nil {
		form.Problem = err.Error()
		c.loginForm(w, r, http.StatusInternalServerError, form)
		return
	}
	c.o.Log.Info("login", "actor", who.Name, "role", string(who.Role), "remote", r.RemoteAddr)
	c.setCookie(w, r, value, s.Ends)
	http.Redirect(w, r, form.To, http.StatusSeeOther)
}

func (c *Console) logout(w http.ResponseWriter, r *http.Request) {
	c.setCookie(w, r, "", time.Unix(1, 0))
	http.Redirect(w, r, Path+"login", http.StatusSeeOther)
}

func (c *Console) setCookie(w http.ResponseWriter, r *http.Request, value string, ends time.Time) {
	http.SetCookie(w, &http.Cookie{
		Name:     cookieName(r),
		Value:    value,
		Path:     Path,
		Expires:  ends,
		HttpOnly: true,
		Secure:   c.door.Encrypted(r),
		SameSite: http.SameSiteStrictMode,
	})
}
