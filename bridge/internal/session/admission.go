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
	admitRate     = limits.SessionsASecond
	admitRateEach = limits.SessionsASecondEach
	admitWait     = limits.SessionWait
)

// admission has sessions begin one after the other.
type admission struct {
	all *rate.Limiter

	mu   *sync.Mutex
	each map[string]*rate.Limiter // by identity; those that are full again are not kept
}

func newAdmission() admission {
	return admission{all: rate.NewLimiter(admitRate, admitRate), mu: &sync.Mutex{}, each: map[string]*rate.Limiter{}}
}

// wait returns when it is the turn of a session of the identity.
func (a admission) wait(ctx context.Context, subject string) error {
	ctx, cancel := context.WithTimeout(ctx, admitWait)
	defer cancel()
	for _, l := range []*rate.Limiter{a.of(subject), a.all} {
		if err := l.Wait(ctx); err != nil {
			return status.Error(codes.Unavailable,
				"too many agents are connecting to this bridge; retry later")
		}
	}
	return nil
}

func (a admission) of(subject string) *rate.Limiter {
	a.mu.Lock()
	defer a.mu.Unlock()
	l := a.each[subject]
	if l == nil {
		maps.DeleteFunc(a.each, func(_ string, l *rate.Limiter) bool { return l.Tokens() >= admitRateEach })
		l = rate.NewLimiter(admitRateEach, admitRateEach)
		a.each[subject] = l
	}
	return l
}
