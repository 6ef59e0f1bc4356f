package link

import (
	"time"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file moves frames over fake connections. Each function performs one step and reports whether it made progress.

// sendUp moves at most one frame from each of the agent's streams onto the connection.
func (n *agentNode) sendUp() (progressed bool) {
	c := n.session
	if c == nil {
		return false
	}
	if f := n.core.NextSession(); f != nil {
		progressed = true
		if !c.cutUp {
			c.sessionUp = append(c.sessionUp, f)
		}
	}
	if !c.streamsOpen {
		return progressed
	}
	return n.sendInventory() || n.sendOperation() || progressed
}

func (n *agentNode) sendInventory() bool {
	c := n.session
	f := n.core.NextInventory()
	n.runActions()
	if f == nil {
		return false
	}
	if n.w.hooks.onSend != nil {
		n.w.hooks.onSend(n, f)
	}
	if !c.cutUp {
		c.inventoryUp = append(c.inventoryUp, f)
	}
	return true
}

func (n *agentNode) sendOperation() bool {
	c := n.session
	if c == nil {
		return false
	}
	f := n.core.NextOperation()
	if f == nil {
		return false
	}
	if !c.cutUp {
		c.operationsUp = append(c.operationsUp, f)
	}
	return true
}

// sendDown moves at most one frame from each of the bridge's streams onto the connection.
func (c *connection) sendDown() (progressed bool) {
	if c.bridgeClosed {
		return false
	}
	if f := c.core.NextSession(); f != nil {
		progressed = true
		if !c.cutDown {
			c.sessionDown = append(c.sessionDown, f)
		}
	}
	if f := c.core.NextInventory(); f != nil {
		progressed = true
		c.runActions()
		if !c.cutDown {
			c.inventoryDown = append(c.inventoryDown, f)
		}
	}
	if !c.streamsOpen {
		return progressed
	}
	if f := c.bridge.ops.Next(c.bridge.clock(), c.id); f != nil {
		progressed = true
		if !c.cutDown {
			c.operationsDown = append(c.operationsDown, f)
		}
	}
	return progressed
}

// deliverUp delivers one in-flight frame to the bridge.
func (c *connection) deliverUp() (progressed bool) {
	return c.deliverSessionUp() || c.deliverInventoryUp() || c.deliverOperationUp()
}

func (c *connection) deliverSessionUp() bool {
	if c.bridgeClosed || len(c.sessionUp) == 0 {
		return false
	}
	f := c.sessionUp[0]
	c.sessionUp = c.sessionUp[1:]
	c.callTap(sessionStream, true, f)
	c.core.ReceivedSession(c.bridge.clock(), f)
	c.runActions()
	return true
}

func (c *connection) deliverInventoryUp() bool {
	if c.bridgeClosed || len(c.inventoryUp) == 0 {
		return false
	}
	f := c.inventoryUp[0]
	c.inventoryUp = c.inventoryUp[1:]
	c.callTap(inventoryStream, true, f)
	c.core.ReceivedInventory(c.bridge.clock(), f)
	c.runActions()
	return true
}

func (c *connection) deliverOperationUp() bool {
	b := c.bridge
	if c.bridgeClosed || len(c.operationsUp) == 0 {
		return false
	}
	f := c.operationsUp[0]
	c.operationsUp = c.operationsUp[1:]
	c.callTap(operationStream, true, f)
	c.core.RecordActivity(b.clock())
	if err := b.ops.Received(b.clock(), c.id, f); err != nil {
		c.core.Close(b.clock(), linkv1.Close_CODE_PROTOCOL, err.Error(), 0)
	}
	b.deliverEvents()
	c.runActions()
	return true
}

// deliverDown delivers one in-flight frame to the agent, or else a pending disconnect.
func (c *connection) deliverDown() bool {
	return c.deliverSessionDown() || c.deliverInventoryDown() || c.deliverOperationDown() || c.deliverEnd()
}

func (c *connection) deliverSessionDown() bool {
	if c.agentClosed || len(c.sessionDown) == 0 {
		return false
	}
	f := c.sessionDown[0]
	c.sessionDown = c.sessionDown[1:]
	c.callTap(sessionStream, false, f)
	c.agent.core.ReceivedSession(c.agent.clock(), f)
	c.agent.runActions()
	return true
}

func (c *connection) deliverInventoryDown() bool {
	if c.agentClosed || len(c.inventoryDown) == 0 {
		return false
	}
	f := c.inventoryDown[0]
	c.inventoryDown = c.inventoryDown[1:]
	c.callTap(inventoryStream, false, f)
	if ack := f.GetAck(); ack != nil && c.agent.w.hooks.onAck != nil {
		c.agent.w.hooks.onAck(c.agent, ack)
	}
	c.agent.core.ReceivedInventory(c.agent.clock(), f)
	c.agent.runActions()
	return true
}

func (c *connection) deliverOperationDown() bool {
	if c.agentClosed || len(c.operationsDown) == 0 {
		return false
	}
	f := c.operationsDown[0]
	c.operationsDown = c.operationsDown[1:]
	c.callTap(operationStream, false, f)
	if f.GetStart() != nil {
		c.lastStart = f
	}
	c.agent.core.ReceivedOperation(c.agent.clock(), f)
	c.agent.runActions()
	return true
}

// deliverEnd notifies one side that the other has disconnected, once all in-flight frames have arrived.
func (c *connection) deliverEnd() bool {
	switch {
	case c.bridgeClosed && !c.agentClosed && !c.cutDown && len(c.sessionDown)+len(c.inventoryDown)+
		len(c.operationsDown) == 0 && c.agent.session == c:
		c.agent.disconnect("the bridge hung up")
		return true
	case c.agentClosed && !c.bridgeClosed && !c.cutUp && len(c.sessionUp)+len(c.inventoryUp)+len(c.operationsUp) == 0:
		c.closeBridgeSide()
		return true
	}
	return false
}

// openStreams registers the operations stream with the bridge, once.
func (c *connection) openStreams() {
	if c.streamsOpen && !c.bridgeClosed && !c.agentClosed && c.bridge.ops.sessions[c.id] == nil || c.streamsOpen &&
		!c.bridgeClosed && !c.bridge.ops.ensureSession(c.id).streamOpen {
		c.bridge.ops.Open(c.bridge.clock(), c.id, c.instance)
		c.bridge.deliverEvents()
	}
}

// runUntilIdle runs all nodes until none can make progress, without advancing the clock.
func (w *world) runUntilIdle() {
	for progressed := true; progressed; {
		progressed = false
		for _, n := range w.agents {
			for _, a := range n.accountNames {
				progressed = n.readNextEvent(a) || progressed
			}
			progressed = n.catchUp() || n.fetch() || n.sendUp() || progressed
			for _, id := range append([]string(nil), n.runOrder...) {
				left := n.runs[id].chunksLeft
				n.execute(id)
				progressed = progressed || n.runs[id] == nil || n.runs[id].chunksLeft < left || n.runs[id].applied &&
					left == 3
			}
		}
		for _, b := range w.bridges {
			if b.paused {
				continue
			}
			for len(b.requests) > 0 {
				progressed = true
				b.executeRequest(0)
			}
		}
		for _, c := range w.connections() {
			if !c.bridge.paused {
				c.openStreams()
				progressed = c.sendDown() || c.deliverUp() || progressed
			}
			progressed = c.deliverDown() || progressed
		}
	}
}

// connections returns the connections that are still open on at least one side.
func (w *world) connections() []*connection {
	var list []*connection
	for _, b := range w.bridges {
		list = append(list, b.sessions...)
	}
	for _, n := range w.agents {
		if c := n.session; c != nil && c.bridgeClosed {
			list = append(list, c)
		}
	}
	return list
}

// advanceTime advances the clock by d, with one tick per second.
func (w *world) advanceTime(d time.Duration) {
	for ; d > 0; d -= time.Second {
		w.now = w.now.Add(min(d, time.Second))
		for _, n := range w.agents {
			n.tick()
		}
		for _, b := range w.bridges {
			if !b.paused {
				b.tick()
			}
		}
		w.runUntilIdle()
	}
}

func (c *connection) callTap(kind int, up bool, frame proto.Message) {
	if c.tap != nil {
		c.tap(kind, up, frame)
	}
}
