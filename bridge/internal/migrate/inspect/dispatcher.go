package inspect

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// A plugin behind a load balancer moves between bridges, so one search can miss it.
const (
	maxPluginSearches = 4
	pluginSearchDelay = 400 * time.Millisecond
)

// Peers reaches the queues of the other bridges. It is implemented by PeerClient.
type Peers interface {
	// RunInspection returns ErrNoPlugin if no reachable bridge has a plugin.
	RunInspection(context.Context, *clouddriverv1.Inspection) (*clouddriverv1.InspectionResult, error)
	CompleteInspection(context.Context, *clouddriverv1.InspectionResult)
}

// Dispatcher runs inspections on this bridge's plugin, or else on that of another bridge.
type Dispatcher struct {
	Local *Queue
	Peers Peers
}

// Run implements Runner.
func (d *Dispatcher) Run(ctx context.Context, inspection *clouddriverv1.Inspection,
) (*clouddriverv1.InspectionResult, error) {
	for search := 1; ; search++ {
		result, err := d.Local.Run(ctx, inspection)
		if errors.Is(err, ErrNoPlugin) {
			result, err = d.Peers.RunInspection(ctx, inspection)
		}
		if !errors.Is(err, ErrNoPlugin) || search == maxPluginSearches {
			return result, err
		}
		if backoff.Sleep(ctx, pluginSearchDelay) != nil {
			return nil, err
		}
	}
}

// Complete delivers a result to the bridge that waits for it.
func (d *Dispatcher) Complete(ctx context.Context, result *clouddriverv1.InspectionResult) {
	if !d.Local.Complete(result) {
		d.Peers.CompleteInspection(ctx, result)
	}
}
