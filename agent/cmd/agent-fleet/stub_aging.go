package main

import (
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// drainBurstPeriod is how long drains can accumulate. It is the default interval between heartbeats.
const drainBurstPeriod = 15 * time.Second

// drainGracePeriod is the time that a bridge gives running operations.
const drainGracePeriod = 30 * time.Second

// agingCodec makes a new fleet reconnect as often as an old one, in which every agent is drained once in each
// agents.maximumAge. At that rate, it replaces a bridge's heartbeat with a Drain frame. Real drains mostly add to
// that rate.
type agingCodec struct {
	encoding.CodecV2

	isEnabled                     bool
	drains                        *rate.Limiter
	agents, sessions, comparisons atomic.Int64
}

func registerAgingCodec(isEnabled bool) *agingCodec {
	c := &agingCodec{CodecV2: encoding.GetCodecV2(grpcproto.Name), isEnabled: isEnabled, drains: rate.NewLimiter(0, 0)}
	encoding.RegisterCodecV2(c)
	return c
}

// Marshal implements encoding.CodecV2. It replaces each Goodbye, which a stub sends only after a Drain. A bridge that
// did not send the Drain would conclude that the agent is stopping, and the next attach could not resume.
func (c *agingCodec) Marshal(message any) (mem.BufferSlice, error) {
	switch frame := message.(type) {
	case *linkv1.SessionUp:
		if c.isEnabled && frame.GetGoodbye() != nil {
			message = &linkv1.SessionUp{Frame: &linkv1.SessionUp_Heartbeat{Heartbeat: &linkv1.Heartbeat{}}}
		}
	case *linkv1.InventoryUp:
		if frame.GetDigest() != nil {
			c.comparisons.Add(1)
		}
	}
	return c.CodecV2.Marshal(message)
}

// Unmarshal implements encoding.CodecV2.
func (c *agingCodec) Unmarshal(data mem.BufferSlice, message any) error {
	if err := c.CodecV2.Unmarshal(data, message); err != nil {
		return err
	}
	frame, _ := message.(*linkv1.SessionDown)
	switch {
	case frame.GetWelcome() != nil:
		c.sessions.Add(1)
		c.updateRate(time.Duration(frame.GetWelcome().GetMaximumAgeMs()) * time.Millisecond)
	case frame.GetDrain() != nil:
		c.drains.Allow()
	case frame.GetHeartbeat() != nil && c.drains.Allow():
		drain := &linkv1.Drain{Reason: "simulated maximum age", GraceMs: uint32(drainGracePeriod.Milliseconds())}
		frame.Frame = &linkv1.SessionDown_Drain{Drain: drain}
	}
	return nil
}

func (c *agingCodec) updateRate(maxAge time.Duration) {
	if !c.isEnabled || maxAge == 0 {
		return
	}
	perSecond := float64(c.agents.Load()) / maxAge.Seconds()
	c.drains.SetLimit(rate.Limit(perSecond))
	c.drains.SetBurst(2 + int(perSecond*drainBurstPeriod.Seconds()))
}
