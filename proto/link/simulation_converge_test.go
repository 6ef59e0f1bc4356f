package link

import (
	"fmt"
	"strings"
	"time"
)

// converge stops all faults and checks that everything is in sync within an hour.
func (s *simulation) converge() {
	s.faultsStopped, s.db.unavailable = true, false
	for _, b := range s.bridges {
		b.paused = false
	}
	for _, n := range s.agents {
		if n.core.shutdownReason != "" {
			n.disconnect("it ended")
			n.start()
		}
	}
	s.agents[0].accountNames = s.accounts
	s.agents[0].declare(nil)
	for range 360 {
		for _, n := range s.agents {
			if n.session == nil {
				n.connect(s.randomBridge())
			}
		}
		s.runWithoutFaults()
		if s.divergence() == "" {
			return
		}
		s.now = s.now.Add(10 * time.Second)
		for _, n := range s.agents {
			n.tick()
		}
		for _, b := range s.bridges {
			b.tick()
			s.retryStandby(b)
		}
		if s.failure != "" {
			return
		}
	}
	s.fail("an hour after the last fault: %s", s.divergence())
}

// runWithoutFaults runs all nodes until none can make progress.
func (s *simulation) runWithoutFaults() {
	for progressed, rounds := true, 0; progressed && s.failure == ""; rounds++ {
		progressed = false
		if rounds > 100_000 {
			s.fail("frames are exchanged in an endless loop")
		}
		for _, n := range s.agents {
			for _, a := range n.accountNames {
				progressed = n.readNextEvent(a) || progressed
			}
			progressed = n.catchUp() || n.fetch() || progressed
			if n.session != nil {
				progressed = n.sendUp() || progressed
			}
			for _, id := range append([]string(nil), n.runOrder...) {
				before := n.runs[id]
				if before == nil {
					continue
				}
				previous := *before
				n.execute(id)
				s.checkEffect(strings.SplitN(id, "~", 2)[0])
				progressed = progressed || n.runs[id] == nil || *n.runs[id] != previous
			}
		}
		for _, b := range s.bridges {
			for len(b.requests) > 0 {
				progressed = true
				s.executeRandomRequest(b)
			}
		}
		for _, c := range s.connections() {
			c.openStreams()
			progressed = c.sendDown() || progressed
			progressed = c.deliverUp() || progressed
			if s.mutant == dropsWantFrames && len(c.inventoryDown) > 0 &&
				len(c.inventoryDown[0].GetWant().GetKeys()) > 0 {
				c.inventoryDown = c.inventoryDown[1:]
			}
			progressed = c.deliverDown() || progressed
		}
		s.checkLimits()
	}
}

// divergence describes the first thing that is out of sync. It returns "" if everything has converged.
func (s *simulation) divergence() string {
	for _, a := range s.accounts {
		if d := s.db.diff(s.clusters[a]); d != "" {
			return a + ": " + d
		}
	}
	for _, n := range s.agents {
		if n.session == nil {
			return n.name + " has no session"
		}
		for _, acc := range n.core.accountList {
			if acc.outbox.totalChanges > 0 || acc.requestedItemCount > 0 {
				return fmt.Sprintf("%s: %d changes of %s are in the outbox, %d items are wanted", n.name,
					acc.outbox.totalChanges, acc.name, acc.requestedItemCount)
			}
		}
	}
	for _, b := range s.bridges {
		if len(b.ops.byID) > 0 {
			return b.name + " has open operations"
		}
		for _, c := range b.sessions {
			minCredit := c.core.cfg.Window
			if c.core.cfg.Pipeline == 1 {
				minCredit /= 2
			}
			if missing := minCredit - (c.core.cfg.Window - c.core.creditUsed); missing > c.core.cfg.Window/64 &&
				!c.agentClosed && c.core.agent != nil {
				return fmt.Sprintf("%s: %d bytes of credit were not given back", c.id, missing)
			}
		}
	}
	if len(s.openOperations) > 0 {
		return fmt.Sprintf("%d callers still wait", len(s.openOperations))
	}
	return ""
}
