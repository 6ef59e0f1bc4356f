package sso

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

const (
	maxUserInfoResults = 512
	maxUserInfoBytes   = 64 << 10
	// userInfoRetryDelay is how long a failed request is not repeated.
	userInfoRetryDelay = 3 * time.Second
)

type userInfoResult struct {
	claims map[string]any
	err    error
}

// UserInfo implements identity.UserInfoSource. It caches results, because the bridge authenticates every request of the
// CLI, and providers rate limit the endpoint.
func (c *Client) UserInfo(ctx context.Context, accessToken string, expiresAt time.Time) (map[string]any, error) {
	key := sha256.Sum256([]byte(accessToken))
	cached, _ := c.userInfoResults.Get(key)
	if result, found := cached.(userInfoResult); found {
		return result.claims, result.err
	}
	// A canceled request must not leave its error in the cache. The transport has its own timeout.
	claims, err := c.requestUserInfo(context.WithoutCancel(ctx), accessToken)
	ttl := time.Until(expiresAt)
	if err != nil {
		ttl = userInfoRetryDelay
	}
	c.userInfoResults.Add(key, userInfoResult{claims, err}, ttl)
	return claims, err
}

func (c *Client) requestUserInfo(ctx context.Context, accessToken string) (map[string]any, error) {
	p, err := c.discover(ctx)
	if err != nil {
		return nil, userInfoUnavailableError(err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.userInfoURL, nil)
	if err != nil || !IsSecureURL(p.userInfoURL) {
		return nil, errors.New("the identity provider publishes no https:// endpoint for it")
	}
	request.Header.Set("Authorization", "Bearer "+accessToken)
	response, err := c.http.Do(request)
	if err != nil {
		return nil, userInfoUnavailableError(c.explainError(ctx, err, accessToken))
	}
	defer response.Body.Close()
	var claims map[string]any
	switch status := response.StatusCode; {
	case status >= http.StatusInternalServerError || status == http.StatusTooManyRequests:
		return nil, userInfoUnavailableError(c.unavailableError(fmt.Sprint("status ", status)))
	case status != http.StatusOK:
		return nil, fmt.Errorf("the identity provider returned status %d; log in again", status)
	case json.NewDecoder(http.MaxBytesReader(nil, response.Body, maxUserInfoBytes)).Decode(&claims) != nil:
		return nil, fmt.Errorf("the response must be unsigned JSON of at most %d KiB", maxUserInfoBytes>>10)
	}
	return claims, nil
}

func userInfoUnavailableError(cause error) error {
	return fmt.Errorf("%w: cannot read UserInfo: %w", identity.ErrUnavailable, cause)
}
