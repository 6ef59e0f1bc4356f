package identity

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// lockoutPeriod is the longest difference between the end of a token and the recorded end of its sessions.
const lockoutPeriod = 15 * time.Second

// Lockouts is a snapshot of the enrollment tokens. It is indexed by account, because during an outage, every account of
// a fleet is looked up.
type Lockouts struct {
	byAccount     map[string][]*tokenLifetime
	withWildcards []*tokenLifetime
}

type tokenLifetime struct {
	id        string
	patterns  []string
	createdAt int64
	// endedAt is valid only if hasEnded is true.
	endedAt             time.Time
	hasEnded, isRevoked bool
}

// Lockouts returns a snapshot of the cached tokens.
func (t *TokenManager) Lockouts() *Lockouts {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.hasInvalidatedToken() {
		return &Lockouts{}
	}

	l := &Lockouts{byAccount: make(map[string][]*tokenLifetime, len(t.byID))}
	for _, k := range t.byID {
		if k.Role == "" {
			l.add(&tokenLifetime{id: k.ID, patterns: k.AccountPatterns, createdAt: k.CreatedAt, endedAt: k.endedAt(),
				hasEnded: k.invalidated, isRevoked: k.RevokedAt != 0})
		}
	}
	return l
}

// hasInvalidatedToken reports whether any enrollment token has ended. The caller must hold t.mu.
func (t *TokenManager) hasInvalidatedToken() bool {
	for _, k := range t.byID {
		if k.invalidated && k.Role == "" {
			return true
		}
	}
	return false
}

func (l *Lockouts) add(token *tokenLifetime) {
	if slices.ContainsFunc(token.patterns, func(pattern string) bool { return strings.Contains(pattern, "*") }) {
		l.withWildcards = append(l.withWildcards, token)
		return
	}
	for _, account := range token.patterns {
		l.byAccount[account] = append(l.byAccount[account], token)
	}
}

// findTokens returns the ended or the valid tokens that an account's last session can have used.
func (l *Lockouts) findTokens(account string, lastSeen time.Time, hasEnded bool) (found []*tokenLifetime) {
	for _, candidates := range [][]*tokenLifetime{l.byAccount[account], l.withWildcards} {
		for _, k := range candidates {
			if k.hasEnded == hasEnded && k.createdAt <= lastSeen.UnixMilli() && glob.MatchAny(k.patterns, account) {
				found = append(found, k)
			}
		}
	}
	return found
}

// ExplainDisconnect returns an error with a reason code if an account's agent is locked out by a revoked or expired
// token. lastSeen is when the account's last session ended, by the database clock.
//
// An account does not record its current token. A token for the account is therefore the cause if it ended together
// with the session, or if it ended later and the session cannot have used a valid token.
func (l *Lockouts) ExplainDisconnect(account string, lastSeen time.Time) error {
	var cause *tokenLifetime
	distance := func(k *tokenLifetime) time.Duration { return k.endedAt.Sub(lastSeen).Abs() }
	for _, k := range l.findTokens(account, lastSeen, true) {
		isCloser := cause == nil || distance(k) < distance(cause)
		if isCloser && k.endedAt.After(lastSeen.Add(-lockoutPeriod)) {
			cause = k
		}
	}
	if cause == nil {
		return nil
	}
	if distance(cause) > lockoutPeriod && len(l.findTokens(account, lastSeen, false)) > 0 {
		return nil
	}

	code, verb := reasoncode.Expired, "expired"
	if cause.isRevoked {
		code, verb = reasoncode.Revoked, "was revoked"
	}
	return code.Wrap(fmt.Errorf("the enrollment token %s for this account %s at %s", cause.id, verb,
		formatTime(cause.endedAt)))
}

// endedAt returns when an invalidated token was revoked or expired, by the database clock.
func (k cachedToken) endedAt() time.Time {
	if k.RevokedAt != 0 {
		return time.UnixMilli(k.RevokedAt)
	}
	return time.UnixMilli(k.ExpiresAt)
}
