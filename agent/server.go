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

// newServer creates the HTTP server for probes, status pages and metrics.
func newServer(
	cfg *config.Config,
	secretCache *identity.SecretCache,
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
	rejected := func() map[string]session.Rejection { return s.State().RejectedAccounts }
	registry.MustRegister(r.Collectors(rejected)...)
	registry.MustRegister(s.Collectors()...)
	registry.MustRegister(
		prometheus.NewGaugeFunc(
			prometheus.GaugeOpts{Name: "fairlead_agent_info", Help: "Agent version, as a label. The value is always 1.",
				ConstLabels: prometheus.Labels{"version": Version()}},
			func() float64 { return 1 },
		),
	)
	var gatherer prometheus.Gatherer = registry
	if cfg.Prometheus.ReplacedNames {
		gatherer = metrics.WithArmoryNames(registry)
	}
	opts := server.Options{Host: cfg.Server.Host, Port: cfg.Server.Port, Log: log}
	if ssl := cfg.Server.TLS; ssl != nil {
		opts.TLS = &server.TLS{
			Files: certfile.Files{
				Certificate: ssl.CertFile,
				Key:         ssl.KeyFile,
				Password:    secretCache.PasswordFunc(ssl.KeyPassword),
			},
			CAFile:     ssl.CAFile,
			ClientAuth: ssl.ClientAuth,
		}
	}
	if cfg.Prometheus.Enabled {
		opts.MetricsPort = cfg.Prometheus.Port
	}
	if cfg.Pprof.Enabled {
		opts.PprofPort = cfg.Pprof.Port
	}
	return server.New(opts, server.DataSources{
		ReadinessChecks: s.ReadinessChecks,
		Accounts:        func() []server.AccountStatus { return f.AccountStatuses(rejected()) },
		Operations:      s.OperationStatuses,
		ConfigStatus:    r.Status,
		Metrics:         gatherer,
		BuildInfo:       server.BuildInfo{Version: Version(), GoVersion: runtime.Version()},
	})
}
