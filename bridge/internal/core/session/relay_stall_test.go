package session

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
)

// stalledAgent is a fake stream to an agent that never reads.
type stalledAgent struct {
	grpc.BidiStreamingServer[int, int]

	ctx context.Context
}

func (a stalledAgent) Send(*int) error {
	<-a.ctx.Done()
	return a.ctx.Err()
}

// endlessPeer is a fake stream from a bridge that always has another frame.
type endlessPeer struct {
	grpc.BidiStreamingClient[int, int]

	received int
}

func (p *endlessPeer) Recv() (*int, error) {
	p.received++
	return new(int), nil
}

func TestRelay_HoldsOneFrameAndClosesStalledStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		peer := &endlessPeer{}
		err := copyToAgent(stalledAgent{ctx: ctx}, &upstreamStream[int, int]{BidiStreamingClient: peer}, cancel)
		if err == nil || !errors.Is(context.Cause(ctx), errAgentNotReading) {
			t.Errorf("got %v with cause %v, want cause %v", err, context.Cause(ctx), errAgentNotReading)
		}
		if peer.received != 1 {
			t.Errorf("the relay read %d frames, want 1", peer.received)
		}
	})
}
