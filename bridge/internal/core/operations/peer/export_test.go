package peer

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// ProbeAll runs one round of RunProbes at the given time.
func (c *Client) ProbeAll(ctx context.Context, now time.Time) { c.probeAll(ctx, now) }

// QueryPeers finds sessions as Run does during a database outage.
func (c *Client) QueryPeers(ctx context.Context, account string) []store.Agent {
	return c.queryPeers(ctx, []string{account})
}

// ForwardFrames opens a relay to a session, and returns the reason why it closed.
func (c *Client) ForwardFrames(ctx context.Context, session store.Agent) error {
	return c.forwardFrames(ctx, c.trackSession(session))
}
