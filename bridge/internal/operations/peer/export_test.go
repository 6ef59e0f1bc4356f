package peer

import (
	"context"
	"time"
)

// ProbeAll runs one round of RunProbes at the given time.
func (c *Client) ProbeAll(ctx context.Context, now time.Time) { c.probeAll(ctx, now) }
