package cacherepair

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/link"
)

// This file records lost rows in the fences. Every bridge then reports the account as degraded, and its repair survives
// reconnects and restarts.

const (
	// The whole fleet is repaired if minFleetLossAgents agents of one bridge lose rows within recentLossPeriod.
	// One agent causes at most the repair of its own accounts, if minAgentLossAccounts of them lose rows.
	minFleetLossAgents   = 10
	minAgentLossAccounts = 10
	recentLossPeriod     = time.Minute
	// fleetRepairInterval limits the cost of constant damage.
	fleetRepairInterval = 5 * time.Minute
	lossWriteTimeout    = 20 * time.Second
)

type recentLoss struct {
	processID string
	at        time.Time
}

// escalation decides when the losses of single accounts cause a wider repair. Only Run uses it, except for
// needsFleetRepair.
type escalation struct {
	// recentLosses holds each account's loss, for recentLossPeriod.
	recentLosses map[string]recentLoss
	// agentMarkedAt holds when all accounts of an agent process were marked, for fleetRepairInterval.
	agentMarkedAt    map[string]time.Time
	fleetMarkedAt    time.Time
	needsFleetRepair atomic.Bool
}

// decide sets needsFleetRepair if many agents have lost rows. Otherwise, it returns one account of each agent process
// whose accounts all need a repair.
func (e *escalation) decide(now time.Time) (representatives []string) {
	maps.DeleteFunc(e.recentLosses, func(_ string, l recentLoss) bool { return now.Sub(l.at) > recentLossPeriod })
	maps.DeleteFunc(e.agentMarkedAt, func(_ string, at time.Time) bool { return now.Sub(at) > fleetRepairInterval })
	if now.Sub(e.fleetMarkedAt) < fleetRepairInterval {
		return nil
	}

	byProcess := map[string][]string{}
	for account, loss := range e.recentLosses {
		byProcess[loss.processID] = append(byProcess[loss.processID], account)
	}
	if len(byProcess) >= minFleetLossAgents {
		e.needsFleetRepair.Store(true)
		return nil
	}

	for processID, accounts := range byProcess {
		if len(accounts) >= minAgentLossAccounts && e.agentMarkedAt[processID].IsZero() {
			e.agentMarkedAt[processID] = now
			representatives = append(representatives, accounts[0])
		}
	}
	return representatives
}

// RequestAll requests the repair of all accounts on all bridges.
func (r *Repairer) RequestAll() { r.escalation.needsFleetRepair.Store(true) }

// StartRecorded requests the repair of this bridge's accounts for which any bridge has recorded a loss.
func (r *Repairer) StartRecorded(ctx context.Context) error {
	if !r.isEnabled() {
		return nil
	}
	lost, err := r.opts.Fences.AccountsWithLostRows(ctx)
	for account := range lost {
		if sess := r.opts.Sessions.Caching(account); sess != nil {
			r.request(sess, account)
		}
	}
	return err
}

func (r *Repairer) request(sess Session, account string) {
	sess.UpdateAttach(account, func(a *Attach) {
		if !a.isPending {
			a.hasLostRows = true
			r.unfinished.Add(account)
		}
	})
}

// queueLoss handles a comparison that found lost rows. Clouddriver routinely evicts applications, so their loss needs
// no repair.
func (r *Repairer) queueLoss(n link.Note) {
	isEviction := catslink.RowGroupFromProto(n.Group) == cats.Group{Type: cats.Applications}
	if r.isEnabled() && !isEviction {
		r.losses.Add(n.Account)
	}
}

// recordLosses records the queued losses. The next call retries after an error.
func (r *Repairer) recordLosses(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lossWriteTimeout)
	defer cancel()
	accounts := r.losses.Take()
	for i, account := range accounts {
		if err := r.recordLoss(ctx, account); err != nil {
			r.losses.Add(accounts[i:]...)
			return err
		}
	}

	for _, account := range r.escalation.decide(time.Now()) {
		if sess := r.opts.Sessions.Caching(account); sess != nil {
			sess.UpdateAttaches(func(_ time.Time, _ *link.Bridge, a *Attach, _ Progress) { r.losses.Add(a.account) })
		}
	}
	if !r.escalation.needsFleetRepair.Load() {
		return nil
	}

	if err := r.opts.Fences.MarkAllRowsLost(ctx); err != nil {
		return err
	}
	r.opts.Log.Warn("the cache has lost a table or the rows of many accounts, so all accounts will be repaired")
	r.escalation.fleetMarkedAt = time.Now()
	r.escalation.needsFleetRepair.Store(false)
	return r.StartRecorded(ctx)
}

func (r *Repairer) recordLoss(ctx context.Context, account string) error {
	sess := r.opts.Sessions.Caching(account)
	if sess == nil {
		return nil
	}
	customResources := r.opts.Declaration(account).GetCustomResources()
	var damaged *Attach
	sess.UpdateAttach(account, func(a *Attach) {
		if !a.expectsMissingRows(customResources) {
			damaged = a
		}
	})
	if damaged == nil {
		return nil
	}

	fence := store.Fence{Account: account, HolderInstance: sess.InstanceID(), Epoch: damaged.epoch}
	isNew, err := r.opts.Fences.MarkRowsLost(ctx, fence)
	if err != nil || !isNew {
		return err
	}
	sess.Log().Warn("the account has lost cached rows and will be repaired", "account", account)
	r.escalation.recentLosses[account] = recentLoss{processID: sess.ProcessID(), at: time.Now()}
	r.request(sess, account)
	return nil
}
