package session

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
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

// lossRecorder implements cachecheck.Repairs. Only runRepairs uses its maps.
type lossRecorder struct {
	service *Service
	// recentLosses holds each account's loss, for recentLossPeriod.
	recentLosses map[string]recentLoss
	// agentMarkedAt holds when all accounts of an agent process were marked, for fleetRepairInterval.
	agentMarkedAt    map[string]time.Time
	fleetMarkedAt    time.Time
	needsFleetRepair atomic.Bool
}

func newLossRecorder(s *Service) *lossRecorder {
	return &lossRecorder{service: s, recentLosses: map[string]recentLoss{}, agentMarkedAt: map[string]time.Time{}}
}

// RequestAll implements cachecheck.Repairs.
func (c *lossRecorder) RequestAll() { c.needsFleetRepair.Store(true) }

// queueLoss handles a comparison that found lost rows. Clouddriver routinely evicts applications, so their loss needs
// no repair.
func (s *Service) queueLoss(n link.Note) {
	isEviction := catslink.RowGroupFromProto(n.Group) == cats.Group{Type: cats.Applications}
	if s.repairsCache() && !isEviction {
		s.pending.losses.Add(n.Account)
	}
}

// recordLosses records the queued losses. The next call retries after an error.
func (c *lossRecorder) recordLosses(ctx context.Context) error {
	s := c.service
	ctx, cancel := context.WithTimeout(ctx, lossWriteTimeout)
	defer cancel()
	maps.DeleteFunc(c.recentLosses, func(_ string, l recentLoss) bool { return time.Since(l.at) > recentLossPeriod })
	s.handovers.expire(time.Now())

	accounts := s.pending.losses.Take()
	for i, account := range accounts {
		if err := c.recordLoss(ctx, account); err != nil {
			s.pending.losses.Add(accounts[i:]...)
			return err
		}
	}

	for _, account := range c.escalateLosses() {
		if sess := s.holders.find(account); sess != nil {
			s.pending.losses.Add(sess.accountsWithRepairState()...)
		}
	}
	if !c.needsFleetRepair.Load() {
		return nil
	}
	if err := s.cfg.Fences.MarkAllRowsLost(ctx); err != nil {
		return err
	}
	s.cfg.Log.Warn("the cache has lost a table or the rows of many accounts, so all accounts will be repaired")
	c.fleetMarkedAt = time.Now()
	c.needsFleetRepair.Store(false)
	return c.StartRecorded(ctx)
}

// escalateLosses decides whether the fleet needs a repair. If not, it returns one account of each agent process whose
// accounts all need a repair.
func (c *lossRecorder) escalateLosses() (representatives []string) {
	maps.DeleteFunc(c.agentMarkedAt, func(_ string, at time.Time) bool { return time.Since(at) > fleetRepairInterval })
	if time.Since(c.fleetMarkedAt) < fleetRepairInterval {
		return nil
	}
	byProcess := map[string][]string{}
	for account, loss := range c.recentLosses {
		byProcess[loss.processID] = append(byProcess[loss.processID], account)
	}
	if len(byProcess) >= minFleetLossAgents {
		c.RequestAll()
		return nil
	}

	for processID, accounts := range byProcess {
		if len(accounts) >= minAgentLossAccounts && c.agentMarkedAt[processID].IsZero() {
			c.agentMarkedAt[processID] = time.Now()
			representatives = append(representatives, accounts[0])
		}
	}
	return representatives
}

func (sess *session) accountsWithRepairState() (accounts []string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	for account, state := range sess.accounts {
		if state.repair != nil {
			accounts = append(accounts, account)
		}
	}
	return accounts
}

func (c *lossRecorder) recordLoss(ctx context.Context, account string) error {
	sess := c.service.holders.find(account)
	if sess == nil || sess.expectsMissingRows(account) {
		return nil
	}
	fence := store.Fence{Account: account, HolderInstance: sess.InstanceID(), Epoch: sess.epoch(account)}
	isNew, err := c.service.cfg.Fences.MarkRowsLost(ctx, fence)
	if err != nil || !isNew {
		return err
	}

	sess.log.Warn("the account has lost cached rows and will be repaired", "account", account)
	c.recentLosses[account] = recentLoss{processID: sess.ProcessID(), at: time.Now()}
	sess.requestRepair(account)
	return nil
}

// StartRecorded implements cachecheck.Repairs.
func (c *lossRecorder) StartRecorded(ctx context.Context) error {
	if !c.service.repairsCache() {
		return nil
	}
	lost, err := c.service.cfg.Fences.AccountsWithLostRows(ctx)
	for account := range lost {
		if sess := c.service.holders.find(account); sess != nil {
			sess.requestRepair(account)
		}
	}
	return err
}

func (sess *session) requestRepair(account string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if r := sess.accounts.get(account).repair; r != nil && !r.isPending {
		r.hasLostRows = true
		sess.service.pending.repairs.Add(account)
	}
}

// expectsMissingRows reports whether a repair, a handover or a change of customResources explains missing rows. The
// comparison that found them still restores them.
func (sess *session) expectsMissingRows(account string) bool {
	registry := sess.service.cfg.Accounts
	customResources := registry.Declaration(account).GetCustomResources()

	sess.mu.Lock()
	defer sess.mu.Unlock()
	r := sess.accounts.get(account).repair
	if r == nil || r.isPending || r.hasLostRows {
		return true
	}
	if sess.service.handovers.contains(account) {
		return true
	}
	return !slices.EqualFunc(r.customResources, customResources, func(a, b *linkv1.CustomResource) bool {
		return a.GetKubernetesKind() == b.GetKubernetesKind()
	})
}
