// Package balancer balances agents across bridges. A Kubernetes Service or a load balancer distributes agents only when
// they connect, so a new bridge would get no agents until sessions reach their maximum age. Each bridge therefore
// counts the sessions of all bridges, and drains some of its own sessions if it has many more than its share.
//
// A drained agent is redirected to the least loaded bridges if those have their own addresses (destinations.go).
// Otherwise, the load balancer picks the bridge, so nothing is drained while that could be a full bridge.
//
// A bridge that never receives a drained agent is excluded from the calculation. Such a bridge is typically the sidecar
// of a Clouddriver that the agents' Service does not select, such as clouddriver-ro or clouddriver-caching.
package balancer

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/session/admission"
	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// balanceInterval is the time between two balancing rounds. Each round drains up to drainBatchSize sessions, or a
	// quarter of the average number of sessions per bridge if that is more.
	balanceInterval = admission.RefreshInterval
	drainBatchSize  = 20
	// maxRebalanceDelay caps the backoff between rounds that drain sessions. The backoff grows when drained agents
	// reconnect to this same bridge, because then no load balancer is distributing the connections.
	maxRebalanceDelay = 30 * time.Minute
	// reconnectCheckDelay is how long to wait before checking where a drained agent has reconnected.
	reconnectCheckDelay = 15 * time.Second
	// maxRoundsWithoutAgents is the number of rounds after which a bridge that has received no agent is excluded from
	// balancing. One round is not enough: if three agents are drained to two bridges, the second bridge gets none in
	// one case out of eight.
	maxRoundsWithoutAgents = 3
	// If more than surgeThreshold sessions open in one round, balancing pauses for surgeCooldownRounds. The counts are
	// unreliable during such a surge, because a busy database shows the sessions of other bridges up to 10 s late.
	surgeThreshold      = 20
	surgeCooldownRounds = 3
	// rebalancePeriod is how long after a drain a bridge keeps correcting differences that could be random.
	rebalancePeriod = 30 * time.Second
	// maxRandomDeviations is the difference between two bridges, in standard deviations, that random placement rarely
	// exceeds.
	maxRandomDeviations = 3.5
)

// excessSessions returns how many sessions a bridge should drain in one round. It returns 0 if the bridge is only
// slightly above its share.
func excessSessions(local, total, bridges int) int {
	if bridges < 2 {
		return 0
	}
	share := (total + bridges - 1) / bridges
	if excess := local - share; excess > max(2, share/20) {
		return min(excess, max(drainBatchSize, share/4))
	}
	return 0
}

// exceedsRandomDifference reports whether a bridge has more sessions than another one by more than chance explains. A
// load balancer places every reconnecting agent at random, so correcting a smaller difference would never end.
func exceedsRandomDifference(local, other int) bool {
	if other == 0 { // The other bridge is probably new.
		return true
	}
	return float64(local-other) > maxRandomDeviations*math.Sqrt(float64(local+other))
}

// surgeDetector tracks the total number of sessions on all bridges to detect connection surges.
type surgeDetector struct {
	totalSessions int
	// cooldownRounds is the number of remaining rounds in which the total is considered unreliable.
	cooldownRounds int
}

// observe records the current total of sessions, and reports whether a surge of connections is in progress. No session
// may be drained during a surge. Each bridge sees its own new sessions before those of other bridges, so each would
// conclude that it has too many.
//
// moving is true while drained agents are reconnecting. Their reconnects do not count as new sessions.
func (c *surgeDetector) observe(total int, moving bool) bool {
	c.cooldownRounds = max(0, c.cooldownRounds-1)
	if total-c.totalSessions > surgeThreshold {
		c.cooldownRounds = surgeCooldownRounds
	}
	if !moving || total > c.totalSessions {
		c.totalSessions = total
	}
	return c.cooldownRounds > 0
}

// Session is a session that can be moved to another bridge.
type Session interface {
	InstanceID() string
	StartedAt() time.Time
	// Drain asks the agent to reconnect to one of the addresses, or to its configured address if there are none.
	Drain(to []string, reason string)
}

// Directory knows the other bridges. It is implemented by directory.Directory.
type Directory interface {
	OtherBridges() []store.Bridge
	SessionCounts() map[string]int
	CheckWritable(ctx context.Context) error
}

// Options holds the dependencies of a Balancer.
type Options struct {
	BridgeName string
	Directory  Directory
	// ActiveSessions returns the sessions that have received a Hello and are not draining.
	ActiveSessions func() []Session
	// OnPeerReports receives the capacity of the other bridges before each round.
	OnPeerReports func(now time.Time, reports []capacity.Report)
	Log           *slog.Logger
}

// Balancer drains excess sessions. Only RedirectTargets and PeerReports may be called while it runs.
type Balancer struct {
	opts Options
	// drainedAt maps an agent's instance ID to the time at which its session was drained. checkDrainedAgents removes
	// the entry.
	drainedAt    map[string]time.Time
	lastDrainAt  time.Time
	drainBackoff time.Duration
	// roundsWithoutAgents counts, for each other bridge, the balancing rounds in which it received no agent.
	roundsWithoutAgents roundsWithoutAgentsByBridge
	surgeDetector       surgeDetector
}

// roundsWithoutAgentsByBridge maps the name of a bridge without sessions to its number of empty rounds. A round is
// empty for a bridge if agents were drained and none of them connected to that bridge.
type roundsWithoutAgentsByBridge map[string]int

// recordRound updates the counters after a round. loads holds the number of sessions on each other bridge. It returns
// the bridges that have just reached maxRoundsWithoutAgents.
func (f roundsWithoutAgentsByBridge) recordRound(loads map[string]int) (excluded []string) {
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
		if f[name]++; f[name] == maxRoundsWithoutAgents {
			excluded = append(excluded, name)
		}
	}
	return excluded
}

// countEligibleBridges returns the number of bridges that share the load, including this bridge.
func (f roundsWithoutAgentsByBridge) countEligibleBridges(loads map[string]int) int {
	n := 1
	for name, sessions := range loads {
		if f.isEligible(name, sessions) {
			n++
		}
	}
	return n
}

func (f roundsWithoutAgentsByBridge) isEligible(name string, sessions int) bool {
	return sessions > 0 || f[name] < maxRoundsWithoutAgents
}

// New returns a Balancer.
func New(opts Options) *Balancer {
	return &Balancer{opts: opts, drainedAt: map[string]time.Time{}, drainBackoff: balanceInterval,
		roundsWithoutAgents: roundsWithoutAgentsByBridge{}}
}

// Run balances the agents until ctx is canceled.
func (b *Balancer) Run(ctx context.Context) {
	for now := range wake.Every(ctx, balanceInterval) {
		b.opts.OnPeerReports(now, b.PeerReports())
		b.Rebalance(ctx, now)
	}
}

// Rebalance runs one round.
func (b *Balancer) Rebalance(ctx context.Context, now time.Time) {
	local := b.opts.ActiveSessions()
	if b.checkDrainedAgents(local, now) {
		for _, name := range b.roundsWithoutAgents.recordRound(b.peerSessionCounts()) {
			b.opts.Log.Info("no agents are connecting to a bridge; excluding it from rebalancing until an agent connects",
				"bridge", name)
		}
	}
	total := len(local)
	for _, n := range b.peerSessionCounts() {
		total += n
	}
	isSurge := b.surgeDetector.observe(total, len(b.drainedAt) > 0)
	isBackingOff := !b.lastDrainAt.IsZero() && now.Sub(b.lastDrainAt) < b.drainBackoff
	if isSurge || isBackingOff {
		return
	}
	n := b.countSessionsToMove(now, len(local), b.listPeers())
	if n == 0 {
		return
	}
	if err := b.opts.Directory.CheckWritable(ctx); err != nil {
		return // No other bridge could find a moved agent.
	}
	// Drain the oldest sessions first, so that recently moved agents are not moved again.
	slices.SortFunc(local, func(x, y Session) int { return x.StartedAt().Compare(y.StartedAt()) })
	b.lastDrainAt = now
	to := b.RedirectTargets()
	for _, sess := range local[:min(n, len(local))] {
		b.drainedAt[sess.InstanceID()] = now
		sess.Drain(to.Next(), "another bridge has fewer agents")
	}
	b.opts.Log.Info("moving agents to bridges that have fewer agents", "agents", n, "total", len(local))
}

// countSessionsToMove returns how many sessions to drain in this round. Only bridges with room share the load.
func (b *Balancer) countSessionsToMove(now time.Time, local int, peers []peerBridge) int {
	total := local
	loads := map[string]int{}
	// Redirected agents can use all of directRoom. A load balancer may pick the bridge with the smallest room.
	directRoom := 0
	smallestRoom := local
	for _, p := range peers {
		smallestRoom = min(smallestRoom, p.room)
		if p.room == 0 {
			continue
		}
		total += p.sessionCount
		loads[p.report.Bridge] = p.sessionCount
		if p.address != "" {
			directRoom += min(p.room, local)
		}
	}

	if !b.needsRebalance(now, local, loads) {
		return 0
	}
	excess := excessSessions(local, total, b.roundsWithoutAgents.countEligibleBridges(loads))
	return min(excess, max(directRoom, smallestRoom))
}

// needsRebalance reports whether a rebalance is in progress or must start. loads has the sessions of the other bridges.
func (b *Balancer) needsRebalance(now time.Time, local int, loads map[string]int) bool {
	if now.Sub(b.lastDrainAt) < rebalancePeriod {
		return true
	}
	for name, sessions := range loads {
		if b.roundsWithoutAgents.isEligible(name, sessions) && exceedsRandomDifference(local, sessions) {
			return true
		}
	}
	return false
}

// checkDrainedAgents checks where drained agents have reconnected, and increases the backoff if most of them returned
// to this bridge. It skips agents that were drained less than reconnectCheckDelay ago. It reports whether it checked
// any agent.
func (b *Balancer) checkDrainedAgents(local []Session, now time.Time) bool {
	if len(b.drainedAt) == 0 {
		return false
	}
	isLocal := map[string]bool{}
	for _, sess := range local {
		isLocal[sess.InstanceID()] = true
	}
	moved, returned := 0, 0
	for instance, at := range b.drainedAt {
		if now.Sub(at) < reconnectCheckDelay {
			continue
		}
		delete(b.drainedAt, instance)
		if isLocal[instance] {
			returned++
		} else {
			moved++
		}
	}
	switch {
	case returned > 0 && returned >= 4*moved:
		b.drainBackoff = min(max(2*b.drainBackoff, time.Minute), maxRebalanceDelay)
		b.opts.Log.Warn("agents that were moved to other bridges reconnected here; "+
			"the load balancer is not distributing connections",
			"returned", returned, "total", returned+moved, "next_try", b.drainBackoff.String())
	case moved > 0:
		b.drainBackoff = balanceInterval
	}
	return moved+returned > 0
}
