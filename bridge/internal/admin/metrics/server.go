package metrics

import (
	"context"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/gzhttp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/internal/wake"
)

// Server serves the metrics of the bridge and its agents.
type Server struct {
	address      string
	registry     *prometheus.Registry
	agentMetrics iter.Seq[*dto.MetricFamily]
	log          *slog.Logger
	// listenErr is nil unless the port cannot be opened.
	listenErr atomic.Pointer[error]
}

// NewServer returns a server that listens on address. An empty address disables the endpoint.
func NewServer(address string, registry *prometheus.Registry, agents iter.Seq[*dto.MetricFamily],
	log *slog.Logger) *Server {
	return &Server{address: address, registry: registry, agentMetrics: agents, log: log}
}

// ListenErr returns the reason why the metrics port cannot be opened, or nil.
func (s *Server) ListenErr() error {
	if err := s.listenErr.Load(); err != nil {
		return *err
	}
	return nil
}

// Run serves /metrics until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	if s.address == "" {
		<-ctx.Done()
		return nil
	}
	listener := s.listen(ctx)
	if listener == nil {
		return nil
	}
	mux := http.NewServeMux()
	mux.Handle("/metrics/agents", newAgentsHandler(s.agentMetrics))
	// Both endpoints share gzhttp's compressors, which take about a megabyte each.
	options := promhttp.HandlerOpts{Registry: s.registry, DisableCompression: true}
	mux.Handle("/metrics", gzhttp.GzipHandler(promhttp.HandlerFor(s.registry, options)))
	return admin.Serve(ctx, listener, mux, s.log)
}

// listenRetryInterval is the time between attempts to open a port that is in use.
const listenRetryInterval = 10 * time.Second

// listen opens the port, and retries until it succeeds. It returns nil if ctx ends first. A port conflict, for example
// with another container in the pod, must not stop the bridge from serving agents.
func (s *Server) listen(ctx context.Context) net.Listener {
	for range wake.NowAndEvery(ctx, listenRetryInterval) {
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", s.address)
		if err == nil {
			s.listenErr.Store(nil)
			return listener
		}
		if s.listenErr.Load() == nil {
			s.listenErr.Store(&err)
			s.log.Error("cannot serve metrics", "metrics.address", s.address, "error", err)
		}
	}
	return nil
}
