package session

import (
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"

	"github.com/fairlead/fairlead/proto/compress"
)

func (c *connection) readSession(stream agentv1.AgentService_SessionClient, activity *streamActivity) {
	for {
		frame, err := stream.Recv()
		if err != nil {
			c.session.dropRejectedCredentials(err)
			c.failStream(activity, err)
			return
		}
		activity.recordReceived()
		c.session.feedStateMachine(func(now time.Time) {
			c.session.keepDatabaseMark(frame.GetDatabaseMark())
			c.session.stateMachine.ReceivedSession(now, frame)
		})
		if w := frame.GetWelcome(); w != nil && c.isAccepted() {
			c.handleWelcome(w)
		}
		if served := frame.GetServedElsewhere(); served != nil {
			c.session.startupGate.setServedElsewhere(served.GetAccounts())
		}
		if check := frame.GetReplicaCheck(); check != nil {
			c.session.queueReplicaCheck(check)
		}
		if v := frame.GetVerdict(); v.GetRemoved() && c.session.onAccountRemoved != nil {
			c.session.onAccountRemoved(v)
		}
	}
}

// handleWelcome marks the session as connected and starts sending metrics and problem reports.
func (c *connection) handleWelcome(w *linkv1.Welcome) {
	s := c.session
	s.startupGate.reset(w.GetAcceptsProblemReports())
	if w.GetAcceptsProblemReports() && s.cfg.ListProblems != nil {
		c.wg.Go(c.sendProblemReports)
	}
	s.mu.Lock()
	s.state.Connected, s.state.Problem = true, ""
	s.mu.Unlock()
	s.metrics.connections.Inc()
	if interval := time.Duration(w.GetMetricsIntervalMs()) * time.Millisecond; interval > 0 &&
		s.cfg.GatherMetrics != nil {
		c.wg.Go(func() { c.sendMetrics(max(interval, minMetricsInterval)) })
	}
	s.cfg.Log.Info("connected to a bridge", "bridge", w.GetBridge(), "session", w.GetSession())
}

func (c *connection) writeSession(stream agentv1.AgentService_SessionClient, activity *streamActivity) {
	s := c.session
	reporter := trustReporter{trust: s.cfg.Trust, plaintext: s.cfg.Plaintext}
	for {
		// Call isClosing before nextFrame. Once isClosing returns true, the state machine has queued its final frames,
		// so nextFrame cannot miss any of them.
		closing := c.isClosing()
		frame := nextFrame(s, s.nextSessionFrame)
		if frame == nil {
			if closing {
				c.closeSend(stream)
				return
			}
			select {
			case <-s.wakeSessionWriter:
				continue
			case frame = <-c.metricsFrames:
			case frame = <-c.reportFrames:
			case <-c.ctx.Done():
				return
			}
		}
		reporter.addPins(frame)
		if err := stream.Send(frame); err != nil {
			c.handleSendError(err)
			return
		}
		activity.recordSent()
	}
}

// closeSend half-closes the stream and waits for the bridge to close it. Canceling immediately could discard the last
// frames.
func (c *connection) closeSend(stream agentv1.AgentService_SessionClient) {
	_ = stream.CloseSend() // Ignore the error, because the bridge may already have disconnected.
	select {
	case <-c.ctx.Done():
	case <-time.After(closeTimeout):
		c.fail(errSessionClosed)
	}
}

// handleSendError closes the connection. It waits briefly first, because only the stream's reader receives the status
// that explains the failure.
func (c *connection) handleSendError(err error) {
	select {
	case <-c.ctx.Done():
	case <-time.After(time.Second):
		c.fail(err)
	}
}

// openStreams opens the session's inventory and operations streams.
func (c *connection) openStreams(secret string) {
	s := c.session
	ctx := metadata.AppendToOutgoingContext(c.ctx, "fairlead-session", secret)
	inventory, err := c.client.Inventory(ctx, grpc.UseCompressor(compress.Name))
	if err != nil {
		c.fail(err)
		return
	}
	operations, err := c.client.Operations(ctx)
	if err != nil {
		c.fail(err)
		return
	}
	inventoryActivity, operationsActivity := newStreamActivity("inventory"), newStreamActivity("operations")
	c.wg.Go(func() {
		receiveLoop(c, inventoryActivity, inventory.Recv, func(now time.Time, f *linkv1.InventoryDown) {
			s.stateMachine.ReceivedInventory(now, f)
		})
	})
	c.wg.Go(func() {
		receiveLoop(c, operationsActivity, operations.Recv, func(now time.Time, f *linkv1.OperationDown) {
			s.keepDatabaseMark(f.GetDatabaseMark())
			s.stateMachine.ReceivedOperation(now, f)
		})
	})
	c.wg.Go(func() {
		next := paceBatches(c.ctx, s.nextInventoryFrame)
		sendLoop(c, inventoryActivity, s.wakeInventoryWriter, next, s.metrics.instrumentSend(inventory.Send))
	})
	c.wg.Go(func() {
		next := func() *linkv1.OperationUp { return nextFrame(s, s.stateMachine.NextOperation) }
		sendLoop(c, operationsActivity, s.wakeOperationWriter, next, operations.Send)
	})
}

// receiveLoop passes a stream's frames to feed until the stream closes.
func receiveLoop[F any](c *connection, activity *streamActivity, recv func() (*F, error), feed func(time.Time, *F)) {
	for {
		frame, err := recv()
		if err != nil {
			c.failStream(activity, err)
			return
		}
		activity.recordReceived()
		c.session.feedStateMachine(func(now time.Time) { feed(now, frame) })
	}
}

// sendLoop sends a stream's frames until the connection closes.
func sendLoop[F any](c *connection, activity *streamActivity, wakeup <-chan struct{}, next func() *F,
	send func(*F) error) {
	for {
		frame := next()
		if frame == nil {
			select {
			case <-wakeup:
			case <-c.ctx.Done():
				return
			}
			continue
		}
		if err := send(frame); err != nil {
			c.handleSendError(err)
			return
		}
		activity.recordSent()
	}
}
