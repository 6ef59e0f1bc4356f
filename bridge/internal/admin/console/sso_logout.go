package console

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"
)

// Deleting the cookie does not end a single sign-on session, because the response to a concurrent refresh sets it
// again. The bridge that handles a logout therefore remembers the login. Other bridges find it in a second cookie.

const (
	// revokeTimeout is how long a logout waits for the identity provider.
	revokeTimeout = 3 * time.Second
	// maxLogouts limits the logouts that a bridge remembers.
	maxLogouts = 4096
)

func logoutCookieName(r *http.Request) string { return cookieName(r) + "_logout" }

// revokeSession ends the single sign-on session of a request, if it has one.
func (c *Console) revokeSession(w http.ResponseWriter, r *http.Request) {
	var s session
	if c.readSession(r, &s) && s.LoginID != "" {
		c.setNamedCookie(w, r, logoutCookieName(r), s.LoginID, time.Now().Add(sessionTTL))
		c.endLogin(r, s)
	}
}

// isLoggedOut reports whether the user has logged out of a session. If a refresh has restored the browser's session
// cookie, it completes the logout.
func (c *Console) isLoggedOut(w http.ResponseWriter, r *http.Request, s session) bool {
	if s.LoginID == "" {
		return false
	}
	if cookie, err := r.Cookie(logoutCookieName(r)); err == nil && cookie.Value == s.LoginID {
		c.endLogin(r, s)
		c.clearSession(w, r)
	}
	return c.refreshes.hasEnded(s.LoginID)
}

// endLogin rejects a session from now on. It revokes the refresh tokens, so that no bridge can renew a copy of the
// cookie.
func (c *Console) endLogin(r *http.Request, s session) {
	tokens := c.refreshes.end(s.LoginID)
	if s.Refresh != nil && !slices.Contains(tokens, s.Refresh.Token) {
		tokens = append(tokens, s.Refresh.Token)
	}
	c.revoke(r, s, tokens...)
}

func (c *Console) revoke(r *http.Request, s session, refreshTokens ...string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), revokeTimeout)
	defer cancel()
	for _, token := range refreshTokens {
		if token == "" || c.opts.SSO == nil {
			continue
		}
		if err := c.opts.SSO.Revoke(ctx, token); err != nil {
			c.opts.Log.Warn("failed to revoke a refresh token", "actor", s.identity().Actor(), "error", err)
		}
	}
}

// end records a logout. It drops the login's finished refreshes, and returns the refresh tokens that they yielded.
func (c *refreshCache) end(loginID string) (refreshTokens []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.logouts == nil {
		c.logouts = map[string]time.Time{}
	}
	if len(c.logouts) >= maxLogouts {
		oldest := slices.MinFunc(slices.Collect(maps.Values(c.logouts)), time.Time.Compare)
		maps.DeleteFunc(c.logouts, func(_ string, at time.Time) bool { return at.Equal(oldest) })
	}
	c.logouts[loginID] = time.Now()
	for token, r := range c.results {
		if r.loginID == loginID && !r.expiresAt.IsZero() {
			refreshTokens = append(refreshTokens, r.tokens.RefreshToken)
			delete(c.results, token)
		}
	}
	return refreshTokens
}

func (c *refreshCache) hasEnded(loginID string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, found := c.logouts[loginID]
	return found
}
