package sidecar

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/metrics"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
)

// reportFailure serves the reason on the bridge's ports until ctx is done. Each port is optional, because its address
// can be the reason.
func (s Supervisor) reportFailure(ctx context.Context, cfg *config.Config, reason error) {
	var servers sync.WaitGroup
	for _, serve := range []func() error{
		func() error {
			return admin.ServeUnavailable(ctx, cfg.Admin.Address, cfg.Admin.TokenFile, reason, s.Log)
		},
		func() error { return s.servePlugin(ctx, cfg.Plugin, reason) },
		func() error { return s.serveMetrics(ctx, cfg.Metrics.Address) },
	} {
		servers.Go(func() {
			if err := serve(); err != nil {
				s.Log.Warn("cannot report the failure on a port", "error", err)
			}
		})
	}
	<-ctx.Done()
	servers.Wait()
}

func (s Supervisor) servePlugin(ctx context.Context, cfg config.Plugin, reason error) error {
	handler, err := plugin.NewUnavailableHandler(cfg.Address, cfg.SecretFile, reason, s.Log)
	if err != nil {
		return err
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", cfg.Address)
	if err != nil {
		return fmt.Errorf("plugin.address: %w", err)
	}
	return admin.Serve(ctx, listener, handler, s.Log)
}

// serveMetrics lets FairleadBridgeNotReady fire. Kubernetes has no alert for the failure, because the container runs.
func (s Supervisor) serveMetrics(ctx context.Context, address string) error {
	registry := prometheus.NewRegistry()
	metrics.RegisterReadiness(registry, s.Version, func() bool { return false })
	noAgents := slices.Values([]*dto.MetricFamily{})
	return metrics.NewServer(address, registry, noAgents, s.Log).Run(ctx)
}
