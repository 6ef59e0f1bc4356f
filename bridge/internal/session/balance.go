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
	maximumMoved    = 20
	// maximumPause is how rarely it is tried when those that are sent away come back: then nothing balances.
	maximumPause = 30 * time.Minute
	// comeBack is how long one that was sent away may take to show where it goes.
	comeBack = 15 * time.Second
	// maximumForsaken is in how many rounds nobody goes to a bridge until it has no share any more. Of three that are
	// sent away to two bridges, one in eight times none goes to the second.
	maximumForsaken = 3
	// More than crowd new sessions in one round stop the balancing for settlingRounds: a busy database shows those of
	// other bridges up to 10 s late.
	crowd          = 20
	settlingRounds = 3
)

// surplus is how many of its sessions a bridge sends away: what it has above its share, unless that is little.
func surplus(mine, all, bridges int) int {
	if bridges < 2 {
		return 0
	}
	share := (all + bridges - 1) / bridges
	if above := mine - share; above > max(2, share/20) {
		return min(above, max(maximumMoved, share/4))
	}
	return 0
}

// census follows how many sessions all bridges have.
type census struct {
	all int
	// unsettled is for how many more rounds the number is not trusted.
	unsettled int
}

// arriving notes how many there are now, and tells whether a crowd of agents is still connecting. Nobody is sent away
// then: a bridge knows its own sessions sooner than those of others, so each would find that it has too many. While
// agents are moving, those that come back are no newcomers.
func (c *census) arriving(all int, moving bool) bool {
	c.unsettled = max(0, c.unsettled-1)
	if all-c.all > crowd {
		c.unsettled = settlingRounds
	}
	if !moving || all > c.all {
		c.all = all
	}
	return c.unsettled > 0
}

// balancing sends sessions away. It belongs to Service.balance.
type balancing struct {
	s *Service
	// sent are the processes that were sent away, and when, until it is known where they went.
	sent  map[string]time.Time
	at    time.Time
	pause time.Duration
	// forsaken are the bridges to which nobody goes.
	forsaken forsaken
	census   census
}

// forsaken counts, of each other bridge without a session, the rounds in which sessions were sent away and none went
// there.
type forsaken map[string]int

// note counts a round; loads are the sessions of each other bridge after it. It returns the bridges that have no share
// from now on.
func (f forsaken) note(loads map[string]int) (now []string) {
	for name := range f {
		if _, there := loads[name]; !there {
			delete(f, name)
		}
	}
	for name, sessions := range loads {
		if sessions > 0 {
			delete(f, name)
			continue
		}
		if f[name]++; f[name] == maximumForsaken {
			now = append(now, name)
		}
	}
	return now
}

// sharing is how many of the bridges have a share, this one included.
func (f forsaken) sharing(loads map[string]int) int {
	n := 1
	for name, sessions := range loads {
		if sessions > 0 || f[name] < maximumForsaken {
			n++
		}
	}
	return n
}

func (s *Service) balance(ctx context.Context) {
	b := &balancing{s: s, sent: map[string]time.Time{}, pause: balanceInterval, forsaken: forsaken{}}
	ticker := time.NewTicker(balanceInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			b.round(now)
		}
	}
}

func (b *balancing) round(now time.Time) {
	mine := b.s.greeted()
	if b.learn(mine, now) {
		for _, name := range b.forsaken.note(b.s.elsewhere()) {
			b.s.cfg.Log.Info("no agents are connecting to a bridge; excluding it from rebalancing until an agent connects",
				"bridge", name)
		}
	}
	all, others := len(mine), b.s.elsewhere()
	for _, n := range others {
		all += n
	}
	if b.census.arriving(all, len(b.sent) > 0) || !b.at.IsZero() && now.Sub(b.at) < b.pause {
		return
	}
	n := surplus(len(mine), all, b.forsaken.sharing(others))
	if n == 0 {
		return
	}
	// The oldest first: those that were moved are young, and stay.
	slices.SortFunc(mine, func(x, y *session) int { return x.since.Compare(y.since) })
	b.at = now
	to := b.s.destinations()
	for _, e := range mine[:min(n, len(mine))] {
		b.sent[e.instance()] = now
		e.drain(to.next(), "another bridge has fewer agents")
	}
	b.s.cfg.Log.Info("moving agents to bridges that have fewer agents", "agents", n, "total", len(mine))
}

// learn looks where those went that were sent away a while ago, and tells whether there were any.
func (b *balancing) learn(mine []*session, now time.Time) bool {
	if len(b.sent) == 0 {
		return false
	}
	here := map[string]bool{}
	for _, e := range mine {
		here[e.instance()] = true
	}
	went, back := 0, 0
	for instance, at := range b.sent {
		if now.Sub(at) < comeBack {
			continue
		}
		delete(b.sent, instance)
		if here[instance] {
			back++
		} else {
			went++
		}
	}
	switch {
	case back > 0 && back >= 4*went:
		b.pause = min(max(2*b.pause, time.Minute), maximumPause)
		b.s.cfg.Log.Warn("agents that were moved to other bridges reconnected here; the load balancer is not distributing connections", "returned", back, "total", back+went, "next_try", b.pause.String())
	case went > 0:
		b.pause = balanceInterval
	}
	return went+back > 0
}

// greeted are the sessions whose agents have said Hello and that are not on their way out.
func (s *Service) greeted() []*session {
	return slices.DeleteFunc(s.all(), func(e *session) bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.agent == nil || e.draining
	})
}
