package session

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// Up to these limits, a batch has a noticeable overhead for its frame and its transaction.
	maxSmallBatchChanges, maxSmallBatchBytes = 16, 96 << 10
	// changeDelay is the pause that each change in a small batch adds, up to maxBatchDelay. The pauses stay short
	// below 1,000 changes per second, and reach the maximum above that rate.
	changeDelay, maxBatchDelay = time.Millisecond, 200 * time.Millisecond
)

// paceBatches returns a function like next that pauses when it has run out of frames, so that changes accumulate. The
// pause grows with the small batches since the last pause. An idle agent and a list are therefore not delayed.
func paceBatches(ctx context.Context, next func() *linkv1.InventoryUp) func() *linkv1.InventoryUp {
	var delay time.Duration
	return func() *linkv1.InventoryUp {
		frame := next()
		if frame == nil && delay > 0 {
			_ = backoff.Sleep(ctx, delay) // The caller notices a cancellation.
			delay = 0
		}
		n := len(frame.GetBatch().GetChanges())
		if n > 0 && n <= maxSmallBatchChanges && proto.Size(frame) <= maxSmallBatchBytes {
			delay = min(delay+time.Duration(n)*changeDelay, maxBatchDelay)
		}
		return frame
	}
}
