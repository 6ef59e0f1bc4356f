package agent

import (
	"log/slog"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/fleet"
	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/agent/internal/metrics"
	"github.com/fairlead/fairlead/agent/internal/server"
	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/proto/certfile"
)

// newServer shows session and accounts to probes and people.
func newServer(
	cfg *config.Config,
	kept *identity.SecretCache,
	s *session.Session,
	f *fleet.Fleet,
	r *fleet.Reloader,
	registry *prometheus.Registry,
	log *slog.Logger,
) *server.Server {
	registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	rejected := func() map[string]string { return s.State().Refused }
	registry.MustRegister(r.Collectors(rejected)...)
	registry.MustRegister(s.Collectors()...)
	registry.MustRegister(
		prometheus.NewGaugeFunc(
			prometheus.GaugeOpts{Name: "fairlead_agent_info", Help: "Agent version, as a label. The value is always 1.",
				ConstLabels: prometheus.Labels{"version": Version()}},
			func() float64 { return 1 },
		),
	)
	var shownMetrics prometheus.Gatherer = registry
	if cfg.Prometheus.ReplacedNames {
		shownMetrics = metrics.WithArmoryNames(registry)
	}
	o := server.Options{Host: cfg.Server.Host, Port: cfg.Server.Port, Log: log}
	if ssl := cfg.Server.TLS; ssl != nil {
		o.TLS = &server.TLS{
			Files: certfile.Files{
				Certificate: ssl.CertFile,
				Key:         ssl.KeyFile,
				Password:    kept.Password(ssl.KeyPassword),
			},
			CAFile:     ssl.CAFile,
			ClientAuth: ssl.ClientAuth,
		}
	}
	if cfg.Prometheus.Enabled {
		o.MetricsPort = cfg.Prometheus.Port
	}
	if cfg.Pprof.Enabled {
		o.PprofPort = cfg.Pprof.Port
	}
	return server.New(o, server.Sources{
		Ready:      s.ReadinessChecks,
		Accounts:   func() []server.Account { return f.AccountStatuses(rejected()) },
		Operations: s.OperationStatuses,
		Config:     r.Status,
		Metrics:    shownMetrics,
		Version:    server.Version{Version: Version(), GoVersion: runtime.Version()},
	})
}
