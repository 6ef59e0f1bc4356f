package session

import (
	"context"
	"maps"
	"sync"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/internal/limits"
)

// Sessions begin at a limited rate: when a bridge is gone or all are restarted, all agents come at once, and each asks
// the database for all of its accounts. One that would wait longer than admitWait comes back after its own pause. All
// agents of an install may share an identity, so that one may have most of the turns; never all, so that one that comes
// again and again keeps nobody else away.
const (
	maxSessionRate            = limits.SessionsASecond
	maxSessionRatePerIdentity = limits.SessionsASecondEach
	admissionTimeout          = limits.SessionWait
)

// admission has sessions begin one after the other.
type admissionLimiter struct {
	global *rate.Limiter

	mu         *sync.Mutex
	byIdentity map[string]*rate.Limiter // by identity; those that are full again are not kept
}

func newAdmissionLimiter() admissionLimiter {
	return admissionLimiter{global: rate.NewLimiter(maxSessionRate, maxSessionRate), mu: &sync.Mutex{},
		byIdentity: map[string]*rate.Limiter{}}
}

// wait returns when it is the turn of a session of the identity.
func (a admissionLimiter) wait(ctx context.Context, subject string) error {
	ctx, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	for _, l := range []*rate.Limiter{a.limiterFor(subject), a.global} {
		if err := l.Wait(ctx); err != nil {
			return status.Error(codes.Unavailable,
				"too many agents are connecting to this bridge; retry later")
		}
	}
	return nil
}

func (a admissionLimiter) limiterFor(subject string) *rate.Limiter {
	a.mu.Lock()
	defer a.mu.Unlock()
	l := a.byIdentity[subject]
	if l == nil {
		maps.DeleteFunc(a.byIdentity, func(_ string, l *rate.Limiter) bool {
			return l.Tokens() >= maxSessionRatePerIdentity
		})
		l = rate.NewLimiter(maxSessionRatePerIdentity, maxSessionRatePerIdentity)
		a.byIdentity[subject] = l
	}
	return l
}
