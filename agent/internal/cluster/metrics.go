package cluster

import (
	"errors"
	"net/http"
	"strconv"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fairlead/fairlead/proto/cats"
)

// maximumKinds bounds the values of the label kind: a cluster may have thousands of definitions. Those that come later
// count as "other".
const maxKindLabels = 64

// metrics count what all clusters of an agent do. They are never taken back when an account leaves, as counters must
// not.
type metrics struct {
	requests  *prometheus.CounterVec
	events    *prometheus.CounterVec
	watchEnds *prometheus.CounterVec
	skipped   prometheus.Counter

	mu         sync.Mutex
	kindLabels map[string]bool
}

// Why a kind has to be listed again.
const (
	reasonCompacted = "compacted"
	reasonForbidden = "forbidden"
	reasonGone      = "gone"
	reasonChanged   = "changed"
	reasonNotListed = "not_listed"
	reasonFailed    = "failed"
)

func newMetrics() *metrics {
	vec := func(name, help, label string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "agent",
			Name:      name,
			Help:      help,
		}, []string{label})
	}
	m := &metrics{
		requests: vec("kubernetes_requests_total",
			"Requests to API servers, by HTTP status class. The result is error if there was no response.", "result"),
		events: vec("watch_events_total", "Watch events received, by kind. Kinds after the first 64 are counted as other.",
			"kind"),
		watchEnds: vec("watch_ends_total",
			"Watches and list requests that ended and caused a relist, by reason.", "reason"),
		skipped: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "agent",
			Name:      "objects_unreadable_total",
			Help:      "Resources that could not be decoded. The agent log shows their kind.",
		}),
		kindLabels: map[string]bool{},
	}
	for _, result := range []string{"2xx", "3xx", "4xx", "5xx", "error"} {
		m.requests.WithLabelValues(result)
	}
	for _, reason := range []string{reasonCompacted, reasonForbidden, reasonGone, reasonChanged, reasonNotListed,
		reasonFailed} {
		m.watchEnds.WithLabelValues(reason)
	}
	m.eventCounter("pod")
	return m
}

// Collectors are the metrics of all clusters that share it.
func (s *Shared) Collectors() []prometheus.Collector {
	return []prometheus.Collector{s.metrics.requests, s.metrics.events, s.metrics.watchEnds, s.metrics.skipped}
}

// of returns the counter of a kind's events.
func (m *metrics) eventCounter(t cats.Type) prometheus.Counter {
	m.mu.Lock()
	defer m.mu.Unlock()
	kind := string(t)
	if !m.kindLabels[kind] {
		if len(m.kindLabels) >= maxKindLabels {
			kind = "other"
		} else {
			m.kindLabels[kind] = true
		}
	}
	return m.events.WithLabelValues(kind)
}

// ended counts why a kind has to be listed again.
func (m *metrics) observeWatchEnd(live bool, err error) {
	reason := reasonFailed
	var watchErr *watchForbiddenError
	switch {
	case errors.Is(err, errVersionExpired):
		reason = reasonCompacted
	case errors.Is(err, errAccessGranted), errors.Is(err, errRefillNeeded), errors.Is(err, errWatchBehind):
		reason = reasonChanged
	case apierrors.IsForbidden(err), errors.As(err, &watchErr):
		reason = reasonForbidden
	case isKindNotServed(err):
		reason = reasonGone
	case !live:
		reason = reasonNotListed
	}
	m.watchEnds.WithLabelValues(reason).Inc()
}

// answered counts a request.
func (m *metrics) observeRequest(response *http.Response, err error) {
	result := "error"
	if err == nil {
		result = strconv.Itoa(response.StatusCode/100) + "xx"
	}
	m.requests.WithLabelValues(result).Inc()
}
