package identity

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// lockoutPeriod is the longest difference between the end of a token and the recorded end of its sessions.
const lockoutPeriod = 15 * time.Second

// ExplainDisconnect returns an error with a reason code if an account's agent is locked out by a revoked or expired
// token. lastSeen is when the account's last session ended, by the database clock. It reads only the cache.
//
// An account does not record its current token. A token for the account is therefore the cause if it ended together
// with the session, or if it ended later and the session cannot have used a valid token.
func (t *TokenManager) ExplainDisconnect(account string, lastSeen time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var cause *cachedToken
	distance := func(k *cachedToken) time.Duration { return k.endedAt().Sub(lastSeen).Abs() }
	covers := func(k *cachedToken) bool {
		return k.Role == "" && k.CreatedAt <= lastSeen.UnixMilli() && glob.MatchAny(k.AccountPatterns, account)
	}
	// Match patterns last, because this runs for every disconnected account of a fleet.
	for _, k := range t.byID {
		if k.invalidated && k.endedAt().After(lastSeen.Add(-lockoutPeriod)) &&
			(cause == nil || distance(k) < distance(cause)) && covers(k) {
			cause = k
		}
	}
	if cause == nil {
		return nil
	}
	for _, k := range t.byID {
		if distance(cause) > lockoutPeriod && !k.invalidated && covers(k) {
			return nil
		}
	}
	code, verb := reasoncode.Expired, "expired"
	if cause.RevokedAt != 0 {
		code, verb = reasoncode.Revoked, "was revoked"
	}
	return code.Wrap(fmt.Errorf("the enrollment token %s for this account %s at %s", cause.ID, verb,
		formatTime(cause.endedAt())))
}

// endedAt returns when an invalidated token was revoked or expired, by the database clock.
func (k cachedToken) endedAt() time.Time {
	if k.RevokedAt != 0 {
		return time.UnixMilli(k.RevokedAt)
	}
	return time.UnixMilli(k.ExpiresAt)
}
