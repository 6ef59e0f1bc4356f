package admission

import (
	"context"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/internal/limits"
)

// New sessions are rate limited. When a bridge fails or all bridges restart, all agents reconnect at the same time, and
// each new session queries the database for all of its accounts. An agent that would wait longer than admissionTimeout
// is rejected and retries.
//
// The limit per identity is close to the total limit, because all agents of an installation may share one identity. It
// is lower than the total limit, so that an agent in a reconnect loop cannot starve the others.
const (
	maxSessionRate            = limits.SessionRate
	maxSessionRatePerIdentity = limits.SessionRatePerIdentity
	admissionTimeout          = limits.SessionQueueTimeout
)

// sessionRateLimiter limits the rate of new sessions, in total and per identity.
type sessionRateLimiter struct {
	global *rate.Limiter

	mu         sync.Mutex
	byIdentity map[string]*rate.Limiter
	// prunedAt is when limiterFor last deleted the entries of idle identities.
	prunedAt time.Time
}

func newSessionRateLimiter() *sessionRateLimiter {
	return &sessionRateLimiter{global: rate.NewLimiter(maxSessionRate, maxSessionRate),
		byIdentity: map[string]*rate.Limiter{}}
}

// wait blocks until the rate limits allow the identity to open a session.
func (a *sessionRateLimiter) wait(ctx context.Context, subject string) error {
	ctx, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	for _, l := range []*rate.Limiter{a.limiterFor(subject), a.global} {
		if err := l.Wait(ctx); err != nil {
			return ErrBusy
		}
	}
	return nil
}

func (a *sessionRateLimiter) limiterFor(subject string) *rate.Limiter {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now := time.Now(); now.Sub(a.prunedAt) >= time.Second {
		a.prunedAt = now
		maps.DeleteFunc(a.byIdentity, func(_ string, l *rate.Limiter) bool {
			return l.TokensAt(now) >= maxSessionRatePerIdentity
		})
	}

	l := a.byIdentity[subject]
	if l == nil {
		l = rate.NewLimiter(maxSessionRatePerIdentity, maxSessionRatePerIdentity)
		a.byIdentity[subject] = l
	}
	return l
}
