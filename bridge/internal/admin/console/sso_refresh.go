package console

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
)

const (
	// refreshResultTTL is how long requests with the previous cookie get the result of its refresh.
	refreshResultTTL = 30 * time.Second
	// refreshRetryDelay is how long a failed refresh is not repeated.
	refreshRetryDelay = 3 * time.Second
	// expiredRefreshTTL keeps a page that stays open from sending an invalid token to the provider with every update.
	expiredRefreshTTL = 10 * time.Minute
	maxRefreshResults = 4096
)

// newSSOSession returns a session that lasts as long as the ID token, and that can be refreshed until refreshUntil.
func newSSOSession(user identity.Identity, tokens sso.Tokens, refreshUntil time.Time) session {
	s := newSession(user, refreshUntil)
	s.LoginID = rand.Text()
	if tokens.RefreshToken != "" && s.ExpiresAt.Before(refreshUntil) {
		s.Refresh = &sessionRefresh{Token: tokens.RefreshToken, At: tokens.RefreshAt, Until: refreshUntil}
	}
	return s
}

// sessionRefresh is the part of a session that renews it with the identity provider.
type sessionRefresh struct {
	Token string `json:"token"`
	// At is when the next refresh is due. Until is when the user must log in again.
	At    time.Time `json:"at"`
	Until time.Time `json:"until"`
}

// refreshSession renews a session if that is due, so that changes at the provider take effect. If the refresh fails,
// the session lasts until it expires. If the provider issued no tokens, the cookie stays unchanged, because another
// bridge may just have renewed it.
func (c *Console) refreshSession(w http.ResponseWriter, r *http.Request, s session) session {
	now := time.Now()
	if c.opts.SSO == nil || s.Refresh == nil || now.Before(s.Refresh.At) || !now.Before(s.Refresh.Until) {
		return s
	}
	tokens, err := c.refreshes.do(r.Context(), s.LoginID, s.Refresh.Token, c.opts.SSO.Refresh)
	var user identity.Identity
	if err == nil {
		user, err = c.backend.Authenticate(r.Context(), tokens.Credential())
	}
	if c.refreshes.hasEnded(s.LoginID) {
		// The user has logged out during the refresh.
		c.revoke(r, s, tokens.RefreshToken)
		return session{}
	}
	if identity.IsClaimError(err) {
		c.clearSession(w, r)
		return session{}
	}
	if errors.Is(err, identity.ErrUnavailable) && tokens.RefreshToken != "" && tokens.RefreshToken != s.Refresh.Token {
		// The provider has consumed the old refresh token. The new ID token is not verified, so keep the identity and
		// the expiry.
		s.Refresh = &sessionRefresh{Token: tokens.RefreshToken, At: time.Now().Add(refreshRetryDelay),
			Until: s.Refresh.Until}
		err = errors.Join(err, c.saveSession(w, r, s))
	}
	if err == nil && user.Name != s.UserName {
		err = errors.New("the identity provider returned a token for another user")
	}
	if err == nil {
		renewed := newSSOSession(user, tokens, s.Refresh.Until)
		renewed.LoginID = s.LoginID
		if err = c.saveSession(w, r, renewed); err == nil {
			return renewed
		}
	}
	c.opts.Log.Info("failed to refresh a console session", "actor", s.identity().Actor(), "error", err)
	return s
}

// refreshCache lets the requests of one browser share a refresh. Providers that rotate refresh tokens accept each one
// only once, and some end the login if one is used twice. The zero value is ready to use.
type refreshCache struct {
	mu      sync.Mutex
	results map[string]*refreshResult
	// logouts holds the time of each recent logout, by login ID.
	logouts map[string]time.Time
}

type refreshResult struct {
	loginID string
	// done is closed after tokens and err are set.
	done   chan struct{}
	tokens sso.Tokens
	err    error
	// expiresAt is zero while the refresh is running. refreshCache.mu guards it.
	expiresAt time.Time
}

// do returns the result of a running or recent refresh with token, and otherwise calls refresh.
func (c *refreshCache) do(ctx context.Context, loginID, token string,
	refresh func(context.Context, string) (sso.Tokens, error)) (sso.Tokens, error) {
	result, isNew := c.findOrAdd(loginID, token)
	if !isNew {
		select {
		case <-result.done:
			return result.tokens, result.err
		case <-ctx.Done():
			return sso.Tokens{}, ctx.Err()
		}
	}
	defer close(result.done)
	// Other requests may wait for the result. The client has its own timeout.
	result.tokens, result.err = refresh(context.WithoutCancel(ctx), token)
	ttl := refreshRetryDelay
	switch {
	case errors.Is(result.err, sso.ErrExpired):
		ttl = expiredRefreshTTL
	case result.err == nil && result.tokens.RefreshToken == token:
		ttl = min(refreshResultTTL, time.Until(result.tokens.RefreshAt)) // The next refresh has the same key.
	case result.err == nil:
		ttl = refreshResultTTL
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	result.expiresAt = time.Now().Add(ttl)
	return result.tokens, result.err
}

// findOrAdd returns the entry for token, and reports whether the caller must fill it. If the cache is full, the entry
// is not shared.
func (c *refreshCache) findOrAdd(loginID, token string) (result *refreshResult, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(c.results, func(_ string, r *refreshResult) bool {
		return !r.expiresAt.IsZero() && !now.Before(r.expiresAt)
	})
	if existing := c.results[token]; existing != nil {
		return existing, false
	}
	if c.results == nil {
		c.results = map[string]*refreshResult{}
	}
	result = &refreshResult{loginID: loginID, done: make(chan struct{})}
	if len(c.results) < maxRefreshResults {
		c.results[token] = result
	}
	return result, true
}
