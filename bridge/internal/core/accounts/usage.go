package accounts

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
)

func addUsage(u decision.Usage, a *accountEntry, sign int) decision.Usage {
	return decision.Usage{Accounts: u.Accounts + sign, Bytes: u.Bytes + sign*a.declarationBytes}
}

// updateUsage updates the total quota usage and the usage of the account's owner. It adds the account if sign is 1, and
// subtracts it if sign is -1. The caller must hold r.mu.
func (r *Registry) updateUsage(a *accountEntry, sign int) {
	r.totalUsage = addUsage(r.totalUsage, a, sign)
	if u := addUsage(r.usageByOwner[a.owner], a, sign); u.Accounts > 0 {
		r.usageByOwner[a.owner] = u
	} else {
		delete(r.usageByOwner, a.owner)
	}
}

func newOverLimitCounter(r prometheus.Registerer) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "accounts_over_limit_total",
		Help:      "Accounts rejected because a limit was exceeded, by the setting that defines the limit.",
	}, []string{"key"})
	for _, key := range decision.LimitLabels() {
		v.WithLabelValues(key)
	}
	if r != nil {
		r.MustRegister(v)
	}
	return v
}
