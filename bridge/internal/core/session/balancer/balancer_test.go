package balancer

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

func TestExcessSessions_DrainsSessionsAboveShare(t *testing.T) {
	for _, c := range []struct{ mine, all, bridges, want int }{
		{500, 500, 1, 0},   // only bridge
		{0, 500, 3, 0},     // new bridge
		{167, 500, 3, 0},   // balanced
		{167, 500, 4, 31},  // a bridge was added
		{135, 500, 4, 10},  // almost balanced
		{131, 500, 4, 0},   // within the tolerance
		{2, 2, 2, 0},       // too few to matter
		{3, 3, 2, 0},       //
		{6, 6, 2, 3},       // all sessions are local
		{500, 500, 10, 20}, // limited by the batch size
	} {
		if got := excessSessions(c.mine, c.all, c.bridges); got != c.want {
			t.Errorf("%d of %d sessions, %d bridges: %d drained, want %d", c.mine, c.all, c.bridges, got, c.want)
		}
	}
	// Scaling from three to four bridges behind a round-robin load balancer converges within a minute of rounds.
	loads := []int{167, 167, 166, 0}
	for range 12 {
		out := 0
		for i, load := range loads {
			n := excessSessions(load, 500, len(loads))
			loads[i] -= n
			out += n
		}
		for i := range out {
			loads[i%len(loads)]++
		}
	}
	if loads[3] < 100 {
		t.Errorf("after a minute the new bridge has %d of %v", loads[3], loads)
	}
}

// A highly available Clouddriver has bridges that agents never connect to.
func TestEmptyRoundCounter_ExcludesBridgesWithoutAgents(t *testing.T) {
	f := roundsWithoutAgentsByBridge{}
	loads := map[string]int{"rw-2": 100, "ro": 0, "caching": 0}
	// All 200 agents are on two of four bridges, and only move between those two.
	for round := range maxRoundsWithoutAgents {
		if n := excessSessions(100, 200, f.countEligibleBridges(loads)); n != 20 {
			t.Errorf("round %d: %d drained, want 20", round, n)
		}
		excluded := f.recordRound(loads)
		slices.Sort(excluded)
		if last := round == maxRoundsWithoutAgents-1; last != slices.Equal(excluded, []string{"caching", "ro"}) {
			t.Errorf("round %d: excluded %v", round, excluded)
		}
	}
	if n := excessSessions(100, 200, f.countEligibleBridges(loads)); n != 0 {
		t.Errorf("after %d rounds %d are still sent away", maxRoundsWithoutAgents, n)
	}
	// A new bridge is eligible, and so is an excluded bridge once an agent connects to it.
	loads["rw-3"] = 0
	if got := f.countEligibleBridges(loads); got != 3 {
		t.Errorf("%d bridges are eligible, want 3", got)
	}
	loads["ro"] = 1
	f.recordRound(loads)
	loads["ro"] = 0
	if got := f.countEligibleBridges(loads); got != 4 {
		t.Errorf("%d bridges are eligible, want 4", got)
	}
	// A bridge that has stopped is removed.
	f.recordRound(map[string]int{})
	if len(f) > 0 {
		t.Errorf("remembered: %v", f)
	}
}

func TestSurgeDetector_SuspendsBalancingDuringSurge(t *testing.T) {
	var c surgeDetector
	for _, round := range []struct {
		what         string
		all          int
		moving, want bool
	}{
		{"the fleet starts", 700, false, true},
		{"more come", 2000, false, true},
		{"a few stragglers", 2005, false, true},
		{"the database may be late", 2005, false, true},
		{"all are there", 2005, false, false},
		{"some were sent away", 1850, true, false},
		{"they are at other bridges", 2005, true, false},
		{"a bridge is gone", 1340, false, false},
		{"its agents come back", 2005, false, true},
	} {
		if got := c.observe(round.all, round.moving); got != round.want {
			t.Errorf("%s: surge is %t", round.what, got)
		}
	}
}

// simulateBalancing runs the balancers of all bridges behind a random load balancer, while each agent reconnects about
// every 30 minutes. It updates loads, and returns the numbers of routine reconnects and of moved agents.
func simulateBalancing(loads []int, period time.Duration) (reconnects, moved int) {
	random := rand.New(rand.NewPCG(1, 1))
	balancers := make([]Balancer, len(loads))
	start := time.Now()
	for now := start; now.Sub(start) < period; now = now.Add(balanceInterval) {
		observed := slices.Clone(loads)
		for i, local := range observed {
			leaving := balancers[i].countSessionsToMove(now, local, simulatedPeers(observed, i))
			if leaving > 0 {
				balancers[i].lastDrainAt = now
			}
			moved += leaving
			for range local - leaving {
				if random.IntN(int(30*time.Minute/balanceInterval)) == 0 {
					reconnects++
					leaving++
				}
			}
			loads[i] -= leaving
			for range leaving {
				loads[random.IntN(len(loads))]++
			}
		}
	}
	return reconnects, moved
}

func simulatedPeers(loads []int, local int) (peers []peerBridge) {
	for i, sessions := range loads {
		if i != local {
			target := redirectTarget{sessionCount: sessions, room: capacity.Unlimited}
			peers = append(peers, peerBridge{target, capacity.Report{Bridge: fmt.Sprint(i)}})
		}
	}
	return peers
}

func TestBalancer_ToleratesRandomPlacement(t *testing.T) {
	for _, bridges := range []int{2, 6} {
		for _, share := range []int{10, 43, 500} {
			reconnects, moved := simulateBalancing(slices.Repeat([]int{share}, bridges), 10*time.Hour)
			if moved > reconnects/20 {
				t.Errorf("%d bridges of %d agents: %d moves for %d reconnects", bridges, share, moved, reconnects)
			}
		}
	}
}

func TestBalancer_FillsNewBridgeWithinMinute(t *testing.T) {
	loads := []int{167, 167, 166, 1}
	simulateBalancing(loads, time.Minute)
	if loads[3] < 100 {
		t.Errorf("after a minute, the bridges have %v agents", loads)
	}
}

func TestBalancer_ExcludesFullBridgeFromShare(t *testing.T) {
	peers := simulatedPeers([]int{100, 100, 0}, 0)
	peers[0].address = unreachable.Host
	peers[1].room = 0
	if n := new(Balancer).countSessionsToMove(time.Now(), 100, peers); n != 0 {
		t.Errorf("%d agents are moved between two bridges with equal loads", n)
	}
}

func TestBalancer_BacksOffIfDrainedAgentReturns(t *testing.T) {
	local := []Session{&fakeSession{instance: "i"}}
	b := New(Options{Log: slog.New(slog.DiscardHandler)})
	drainedAt := time.Now()
	b.drainedAt["i"] = drainedAt

	if b.checkDrainedAgents(local, drainedAt.Add(reconnectCheckDelay-1)) || b.drainBackoff != balanceInterval {
		t.Errorf("the agent was checked before it could reconnect; the backoff is %s", b.drainBackoff)
	}
	if !b.checkDrainedAgents(local, drainedAt.Add(reconnectCheckDelay)) || b.drainBackoff != time.Minute {
		t.Errorf("the agent has returned, and the backoff is %s", b.drainBackoff)
	}
}

func TestBalancer_MovesNoAgentDuringSurgeOrBackoff(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	startDirectory := func(name string) *directory.Directory {
		dir := directory.New(directory.Options{Store: d.Open(t), BridgeName: name, Version: "1",
			Log: slog.New(slog.DiscardHandler)})
		stopped := make(chan error, 1)
		go func() { stopped <- dir.Run(t.Context()) }()
		t.Cleanup(func() { must.NoError(t, <-stopped) })
		return dir
	}
	startDirectory("there")
	here := startDirectory("here")
	must.Eventually(t, 2*time.Minute, "both bridges are registered", func() bool {
		return len(here.OtherBridges()) == 1 && here.CheckWritable(t.Context()) == nil
	})

	for name, c := range map[string]struct {
		sessions       int
		sinceLastDrain time.Duration
		wantMoved      bool
	}{
		"steady":  {surgeThreshold, balanceInterval, true},
		"surge":   {surgeThreshold + 1, balanceInterval, false},
		"backoff": {surgeThreshold, balanceInterval - 1, false},
	} {
		moved := 0
		var sessions []Session
		for i := range c.sessions {
			sessions = append(sessions, &fakeSession{instance: fmt.Sprint("agent", i), onDrain: func() { moved++ }})
		}
		b := New(Options{BridgeName: "here", Directory: here, ActiveSessions: func() []Session { return sessions },
			Log: slog.New(slog.DiscardHandler)})
		now := time.Now()
		b.lastDrainAt = now.Add(-c.sinceLastDrain)

		b.Rebalance(t.Context(), now)
		if (moved > 0) != c.wantMoved {
			t.Errorf("%s: %d agents were moved", name, moved)
		}
	}
}

type fakeSession struct {
	instance string
	onDrain  func()
}

func (s *fakeSession) InstanceID() string     { return s.instance }
func (s *fakeSession) StartedAt() time.Time   { return time.Time{} }
func (s *fakeSession) Drain([]string, string) { s.onDrain() }
