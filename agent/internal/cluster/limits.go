package cluster

import (
	"cmp"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// Requests per second, and at once after a pause, that one API server is sent for the inventory of all its
	// accounts, unless the bridge says otherwise (Limit): each listing is followed by a watch (startRate), pages follow
	// each other, watches cost one request every few minutes.
	inventoryRate, inventoryBurst = 2 * listStartRate, 2 * listStartBurst
	// The same for operations. kubectl allows 50 to each of its processes; busy accounts have several operations at
	// once.
	operationRate, operationBurst = 1000, 2000
)

// Limit bounds what the account asks of its API server, as the bridge's configuration says; what that leaves open is as
// it was at the start. Nothing that is under way is interrupted.
func (c *Cluster) SetLimits(s *linkv1.AccountSettings) { c.limits.setAccountLimits(c, s) }

// limit takes what one account wants of the API server; nil: nothing any more. Of the accounts that share it, the
// strictest holds.
func (s *serverLimits) setAccountLimits(c *Cluster, settings *linkv1.AccountSettings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.accountSettings, c)
	if settings != nil {
		s.accountSettings[c] = settings
	}
	setRate(s.inventoryLimiter, inventoryRate, s.accountSettings, (*linkv1.AccountSettings).GetInventoryRate,
		(*linkv1.AccountSettings).GetInventoryBurst)
	setRate(s.operationLimiter, operationRate, s.accountSettings, (*linkv1.AccountSettings).GetRequestRate,
		(*linkv1.AccountSettings).GetRequestBurst)
	s.operationGate.SetLimit(int(lowestLimit(transport.DefaultGateLimit, s.accountSettings,
		(*linkv1.AccountSettings).GetRequestsAtOnce)))
}

// strictest is the lowest that accounts want, otherwise if none wants anything.
func lowestLimit(fallback uint32, settings map[*Cluster]*linkv1.AccountSettings,
	getLimit func(*linkv1.AccountSettings) uint32) uint32 {
	lowest := uint32(0)
	for _, w := range settings {
		if n := getLimit(w); n > 0 && (lowest == 0 || n < lowest) {
			lowest = n
		}
	}
	return cmp.Or(lowest, fallback)
}

// setRate gives a limiter the strictest rate and burst; an account that names only its rate wants a burst of the
// requests of two seconds.
func setRate(l *rate.Limiter, fallback uint32, settings map[*Cluster]*linkv1.AccountSettings, perSecond,
	burst func(*linkv1.AccountSettings) uint32) {
	l.SetLimit(rate.Limit(lowestLimit(fallback, settings, perSecond)))
	l.SetBurst(int(lowestLimit(2*fallback, settings, func(w *linkv1.AccountSettings) uint32 {
		return cmp.Or(burst(w), 2*perSecond(w))
	})))
}
