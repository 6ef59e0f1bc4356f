package session

import (
	"time"

	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// leastMeasure is the shortest interval at which an agent sends its metrics, whatever a bridge asks for.
	minMetricsInterval = time.Second
	// maximumMeasured is the largest text that bridges take.
	maxMetricsBytes = limits.MetricsBytes
)

// measure sends the agent's metrics at once and then at intervals, until the connection ends. Anything else goes first.
func (c *connection) sendMetrics(interval time.Duration) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	warned := false
	for {
		text, err := c.session.cfg.Metrics()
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
			default: // the former ones have not been sent yet
			}
		}
		select {
		case <-ticker.C:
		case <-c.ctx.Done():
			return
		}
	}
}
