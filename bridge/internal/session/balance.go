package session

import (
	"context"
	"slices"
	"time"
)

// This file spreads agents over bridges. What stands between them (a Service, a balancer) does so when they connect; a
// bridge that is added would have none until sessions are old. So each bridge counts the sessions of all, and sends
// some of its own away if it has many more than its share: to the bridges that have fewest, where agents reach those by
// addresses of their own (destinations.go), else where the balancer says. Bridges to which none of them goes are not
// there for agents, and have no share: those of Clouddrivers that the Service for agents does not select (-ro,
// -caching).

const (
	// balanceInterval is how often sessions are counted; maximumMoved of them are sent away at once, or a quarter of
	// the share if that is more.
	balanceInterval = 5 * time.Second
	moveBatchSize   = 20
	// maximumPause is how rarely it is tried when those that are sent away come back: then nothing balances.
	maxRebalanceDelay = 30 * time.Minute
	// comeBack is how long one that was sent away may take to show where it goes.
	reconnectDelay = 15 * time.Second
	// maximumForsaken is in how many rounds nobody goes to a bridge until it has no share any more. Of three that are
	// sent away to two bridges, one in eight times none goes to the second.
	maxEmptyRounds = 3
	// More than crowd new sessions in one round stop the balancing for settlingRounds: a busy database shows those of
	// other bridges up to 10 s late.
	surgeThreshold      = 20
	surgeCooldownRounds = 3
)

// surplus is how many of its sessions a bridge sends away: what it has above its share, unless that is little.
func excessSessions(local, total, bridges int) int {
	if bridges < 2 {
		return 0
	}
	share := (total + bridges - 1) / bridges
	if excess := local - share; excess > max(2, share/20) {
		return min(excess, max(moveBatchSize, share/4))
	}
	return 0
}

// census follows how many sessions all bridges have.
type surgeDetector struct {
	total int
	// unsettled is for how many more rounds the number is not trusted.
	cooldownRounds int
}

// arriving notes how many there are now, and tells whether a crowd of agents is still connecting. Nobody is sent away
// then: a bridge knows its own sessions sooner than those of others, so each would find that it has too many. While
// agents are moving, those that come back are no newcomers.
func (c *surgeDetector) observe(total int, moving bool) bool {
	c.cooldownRounds = max(0, c.cooldownRounds-1)
	if total-c.total > surgeThreshold {
		c.cooldownRounds = surgeCooldownRounds
	}
	if !moving || total > c.total {
		c.total = total
	}
	return c.cooldownRounds > 0
}

// balancing sends sessions away. It belongs to Service.balance.
type balancer struct {
	service *Service
	// sent are the processes that were sent away, and when, until it is known where they went.
	movedAt    map[string]time.Time
	lastMoveAt time.Time
	backoff    time.Duration
	// forsaken are the bridges to which nobody goes.
	emptyRounds emptyRoundCounter
	surge       surgeDetector
}

// forsaken counts, of each other bridge without a session, the rounds in which sessions were sent away and none went
// there.
type emptyRoundCounter map[string]int

// note counts a round; loads are the sessions of each other bridge after it. It returns the bridges that have no share
// from now on.
func (f emptyRoundCounter) recordRound(loads map[string]int) (excluded []string) {
	for name := range f {
		if _, ok := loads[name]; !ok {
			delete(f, name)
		}
	}
	for name, sessions := range loads {
		if sessions > 0 {
			delete(f, name)
			continue
		}
		if f[name]++; f[name] == maxEmptyRounds {
			excluded = append(excluded, name)
		}
	}
	return excluded
}

// sharing is how many of the bridges have a share, this one included.
func (f emptyRoundCounter) eligibleBridges(loads map[string]int) int {
	n := 1
	for name, sessions := range loads {
		if sessions > 0 || f[name] < maxEmptyRounds {
			n++
		}
	}
	return n
}

func (s *Service) runBalancer(ctx context.Context) {
	b := &balancer{service: s, movedAt: map[string]time.Time{}, backoff: balanceInterval,
		emptyRounds: emptyRoundCounter{}}
	ticker := time.NewTicker(balanceInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			b.rebalance(now)
		}
	}
}

func (b *balancer) rebalance(now time.Time) {
	local := b.service.activeSessions()
	if b.checkMoves(local, now) {
		for _, name := range b.emptyRounds.recordRound(b.service.peerSessionCounts()) {
			b.service.cfg.Log.Info("no agents are connecting to a bridge; excluding it from rebalancing until an agent connects",
				"bridge", name)
		}
	}
	total, others := len(local), b.service.peerSessionCounts()
	for _, n := range others {
		total += n
	}
	if b.surge.observe(total, len(b.movedAt) > 0) || !b.lastMoveAt.IsZero() && now.Sub(b.lastMoveAt) < b.backoff {
		return
	}
	n := excessSessions(len(local), total, b.emptyRounds.eligibleBridges(others))
	if n == 0 {
		return
	}
	// The oldest first: those that were moved are young, and stay.
	slices.SortFunc(local, func(x, y *session) int { return x.startedAt.Compare(y.startedAt) })
	b.lastMoveAt = now
	to := b.service.destinations()
	for _, sess := range local[:min(n, len(local))] {
		b.movedAt[sess.instanceID()] = now
		sess.drain(to.next(), "another bridge has fewer agents")
	}
	b.service.cfg.Log.Info("moving agents to bridges that have fewer agents", "agents", n, "total", len(local))
}

// learn looks where those went that were sent away a while ago, and tells whether there were any.
func (b *balancer) checkMoves(local []*session, now time.Time) bool {
	if len(b.movedAt) == 0 {
		return false
	}
	isLocal := map[string]bool{}
	for _, sess := range local {
		isLocal[sess.instanceID()] = true
	}
	moved, returned := 0, 0
	for instance, at := range b.movedAt {
		if now.Sub(at) < reconnectDelay {
			continue
		}
		delete(b.movedAt, instance)
		if isLocal[instance] {
			returned++
		} else {
			moved++
		}
	}
	switch {
	case returned > 0 && returned >= 4*moved:
		b.backoff = min(max(2*b.backoff, time.Minute), maxRebalanceDelay)
		b.service.cfg.Log.Warn("agents that were moved to other bridges reconnected here; the load balancer is not distributing connections", "returned", returned, "total", returned+moved, "next_try", b.backoff.String())
	case moved > 0:
		b.backoff = balanceInterval
	}
	return moved+returned > 0
}

// greeted are the sessions whose agents have said Hello and that are not on their way out.
func (s *Service) activeSessions() []*session {
	return slices.DeleteFunc(s.allSessions(), func(sess *session) bool {
		sess.mu.Lock()
		defer sess.mu.Unlock()
		return sess.agent == nil || sess.draining
	})
}
