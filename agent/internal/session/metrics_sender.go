package session

import (
	"time"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// minMetricsInterval is the shortest interval at which the agent sends metrics, regardless of what the bridge
	// requests.
	minMetricsInterval = time.Second
	// maxMetricsBytes is the size of the largest metrics text that bridges accept.
	maxMetricsBytes = limits.MetricsBytes
)

// sendMetrics sends the agent's metrics immediately and then at each interval, until the connection closes. Metrics are
// sent only when the session stream has no other frame to send.
func (c *connection) sendMetrics(interval time.Duration) {
	warned := false
	for range wake.NowAndEvery(c.ctx, interval) {
		text, err := c.session.cfg.GatherMetrics()
		switch {
		case err != nil || len(text) > maxMetricsBytes:
			if !warned {
				c.session.cfg.Log.Warn("cannot send metrics to the bridge", "bytes", len(text), "error", err)
			}
			warned = true
		default:
			select {
			case c.metricsFrames <- &linkv1.SessionUp{
				Frame: &linkv1.SessionUp_Metrics{Metrics: &linkv1.Metrics{Text: text}}}:
			default: // Skip these metrics, because the previous metrics have not been sent yet.
			}
		}
	}
}
