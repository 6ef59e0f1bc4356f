package link

import (
	"strconv"
	"strings"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file implements the random steps of the simulation.

func (s *simulation) randomAgent() *agentNode   { return s.agents[s.random.IntN(len(s.agents))] }
func (s *simulation) randomBridge() *bridgeNode { return s.bridges[s.random.IntN(len(s.bridges))] }

func (s *simulation) randomConnection() *connection {
	list := s.connections()
	if len(list) == 0 {
		return nil
	}
	return list[s.random.IntN(len(list))]
}

func (s *simulation) step() {
	s.steps++
	switch p := s.random.IntN(1000); {
	case p < 40:
		s.changeCluster()
	case p < 150:
		n := s.randomAgent()
		n.readNextEvent(n.accountNames[s.random.IntN(len(n.accountNames))])
	case p < 180:
		n := s.randomAgent()
		n.catchUp()
		n.fetch()
	case p < 350:
		n := s.randomAgent()
		if c := n.session; c != nil && len(c.sessionUp)+len(c.inventoryUp)+len(c.operationsUp) < 12 {
			n.sendUp()
		}
	case p < 780:
		s.moveFrame()
	case p < 900:
		if b := s.randomBridge(); !b.paused && len(b.requests) > 0 {
			s.executeRandomRequest(b)
		}
	case p < 960:
		s.operationStep()
	case p < 980:
		s.advanceClock()
	case p < 993:
		s.connect()
	case s.steps > 300:
		s.injectFault()
	}
	s.checkLimits()
}

func (s *simulation) changeCluster() {
	c := s.clusters[s.accounts[s.random.IntN(len(s.accounts))]]
	name := s.objectNames[s.random.IntN(len(s.objectNames))]
	if s.random.IntN(3) == 0 {
		c.delete(name)
	} else {
		c.put(name)
	}
	s.log("cluster %s: %s is at %d", c.account, name, c.objects[name])
}

// moveFrame moves one frame on a random connection, trying the streams from a random starting point.
func (s *simulation) moveFrame() {
	c := s.randomConnection()
	if c == nil {
		return
	}
	c.openStreams()
	first := s.random.IntN(8)
	for i := range 8 {
		if s.moveStream(c, (first+i)%8) {
			break
		}
	}
	if n := c.agent; s.mutant == forgetsOperations && n.session == nil {
		n.core.operations = newLedger(n.core.cfg.Ledger, n.core.emit)
	}
}

func (s *simulation) moveStream(c *connection, stream int) bool {
	running := !c.bridge.paused
	switch stream {
	case 0:
		return c.deliverSessionDown()
	case 1:
		if s.mutant == dropsWantFrames && len(c.inventoryDown) > 0 && len(c.inventoryDown[0].GetWant().GetKeys()) > 0 {
			c.inventoryDown = c.inventoryDown[1:]
		}
		return c.deliverInventoryDown()
	case 2:
		return c.deliverOperationDown()
	case 3:
		return running && len(c.sessionDown)+len(c.inventoryDown)+len(c.operationsDown) < 12 && c.sendDown()
	case 4:
		return running && c.deliverSessionUp()
	case 5:
		return running && c.deliverInventoryUp()
	case 6:
		return running && c.deliverOperationUp()
	default:
		return running && c.deliverEnd()
	}
}

// executeRandomRequest executes one database request. Requests for the same account and session run in order, and
// others in any order.
func (s *simulation) executeRandomRequest(b *bridgeNode) {
	i := s.random.IntN(len(b.requests))
	account, conn := accountOf(b.requests[i].action), b.requests[i].conn
	for j := range b.requests[:i] {
		if accountOf(b.requests[j].action) == account && b.requests[j].conn == conn {
			i = j
			break
		}
	}
	// The directory reports who holds an account. While faults are injected, it is sometimes stale.
	s.useDirectory = s.faultsStopped || s.random.IntN(4) > 0
	if w, ok := b.requests[i].action.(Write); ok && s.mutant == acksBeforeCommit && s.random.IntN(20) == 0 {
		conn.core.WriteDone(b.clock(), WriteResult{Account: w.Account, Epoch: w.Epoch, Seq: w.Seq})
		conn.runActions()
		return
	}
	text := requestText(b.requests[i].action)
	b.executeRequest(i)
	s.log("%s: %s of %s%s", b.name, text, account, b.lastResult)
}

func accountOf(a Action) string {
	switch a := a.(type) {
	case Attach:
		return a.Account
	case Write:
		return a.Account
	case ReadDigest:
		return a.Account
	case ReadEntries:
		return a.Account
	case ReadGroups:
		return a.Account
	case Sweep:
		return a.Account
	}
	return ""
}

// operationStep submits, cancels or executes an operation.
func (s *simulation) operationStep() {
	switch s.random.IntN(6) {
	case 0:
		if b := s.randomBridge(); !b.paused && len(s.openOperations) < 8 {
			s.submit(b)
		}
	case 1:
		if b := s.randomBridge(); !b.paused && len(b.ops.operationList) > 0 && s.random.IntN(4) == 0 {
			b.ops.Cancel(b.clock(), b.ops.operationList[s.random.IntN(len(b.ops.operationList))].ID,
				"its caller went away")
			b.deliverEvents()
		}
	default:
		n := s.randomAgent()
		if len(n.runOrder) > 0 {
			id := n.runOrder[s.random.IntN(len(n.runOrder))]
			n.execute(id)
			s.checkEffect(strings.SplitN(id, "~", 2)[0])
		}
	}
}

func (s *simulation) submit(b *bridgeNode) {
	s.lastOperationID++
	r := Request{ID: "m" + strconv.Itoa(s.lastOperationID), Account: s.accounts[s.random.IntN(len(s.accounts))],
		Mutation:  true,
		Operation: &linkv1.Operation{}, Deadline: b.clock().Add(time.Duration(5+s.random.IntN(120)) * time.Second),
		AgentWaitTimeout: time.Duration(s.random.IntN(15)) * time.Second}
	if s.random.IntN(2) == 0 {
		r.ID, r.Mutation = "r"+strconv.Itoa(s.lastOperationID), false
	}
	s.openOperations[r.ID] = b
	if err := b.ops.Submit(b.clock(), r); err != nil {
		s.fail("operation %s was refused: %v", r.ID, err)
	}
	b.deliverEvents()
}

// advanceClock advances the time by a random amount. Only some processes get a tick.
func (s *simulation) advanceClock() {
	s.now = s.now.Add(time.Duration(s.random.IntN(1500)) * time.Millisecond)
	for _, n := range s.agents {
		if s.random.IntN(3) > 0 {
			n.tick()
		}
	}
	for _, b := range s.bridges {
		if !b.paused && s.random.IntN(3) > 0 {
			b.tick()
			s.retryStandby(b)
		}
	}
}

// retryStandby acts as the directory: it attaches standby accounts whose holder is gone.
func (s *simulation) retryStandby(b *bridgeNode) {
	for _, c := range b.sessions {
		for _, account := range s.accounts {
			if acc := c.core.accounts[account]; acc != nil && acc.phase == phaseStandby && !s.isHolderAlive(account) {
				c.core.AttachAgain(b.clock(), account)
				c.runActions()
			}
		}
	}
}

func (s *simulation) connect() {
	n, b := s.randomAgent(), s.randomBridge()
	if n.session == nil && !b.paused && n.core.shutdownReason == "" {
		s.log("%s connects to %s", n.name, b.name)
		n.connect(b)
	}
}
