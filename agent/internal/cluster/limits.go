package cluster

import (
	"cmp"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// inventoryRate (per second) and inventoryBurst are the default limits for the discovery, list and watch requests
	// of all accounts on one API server; see SetLimits.
	//
	// They are twice the limits for starting lists, because each list is followed by a watch request. Other requests
	// add little load: the pages of a list are requested one at a time, and a running watch costs one request every few
	// minutes.
	inventoryRate, inventoryBurst = 2 * listStartRate, 2 * listStartBurst
	// operationRate and operationBurst are the default limits for operations. kubectl allows 50 requests per second per
	// process, and busy accounts run several operations concurrently.
	operationRate, operationBurst = 1000, 2000
)

// SetLimits applies the bridge's request limits for the account. Unset limits revert to their defaults. Requests in
// flight are not interrupted.
func (c *Cluster) SetLimits(s *linkv1.AccountSettings) { c.limits.setAccountLimits(c, s) }

// setAccountLimits sets one account's limits, or removes them if settings is nil. The strictest limit among the
// server's accounts applies.
func (s *serverLimits) setAccountLimits(c *Cluster, settings *linkv1.AccountSettings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.accountSettings, c)
	if settings != nil {
		s.accountSettings[c] = settings
	}
	setRate(s.inventoryLimiter, inventoryRate, s.accountSettings, (*linkv1.AccountSettings).GetInventoryRate,
		(*linkv1.AccountSettings).GetInventoryBurst)
	s.watchCheckLimiter.SetLimit(watchCheckRateShare * s.inventoryLimiter.Limit())
	s.accessCheckLimiter.SetLimit(accessCheckRateShare * s.inventoryLimiter.Limit())
	setRate(s.operationLimiter, operationRate, s.accountSettings, (*linkv1.AccountSettings).GetRequestRate,
		(*linkv1.AccountSettings).GetRequestBurst)
	s.operationConcurrencyLimiter.SetLimit(int(lowestLimit(transport.DefaultConcurrencyLimit, s.accountSettings,
		(*linkv1.AccountSettings).GetRequestsAtOnce)))
}

// lowestLimit returns the lowest limit that any account sets, or fallback if no account sets one.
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

// setRate applies the lowest rate and burst to l. If an account sets only a rate, its burst is twice that rate.
func setRate(l *rate.Limiter, fallback uint32, settings map[*Cluster]*linkv1.AccountSettings, perSecond,
	burst func(*linkv1.AccountSettings) uint32) {
	l.SetLimit(rate.Limit(lowestLimit(fallback, settings, perSecond)))
	l.SetBurst(int(lowestLimit(2*fallback, settings, func(w *linkv1.AccountSettings) uint32 {
		return cmp.Or(burst(w), 2*perSecond(w))
	})))
}
