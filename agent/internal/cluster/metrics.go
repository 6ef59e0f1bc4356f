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

// maxKindLabels limits the cardinality of the kind label, because a cluster can have thousands of CRDs. Further kinds
// are counted as "other".
const maxKindLabels = 64

// metrics holds the counters for all clusters of an agent. They are not reset when an account is removed, because
// counters must not decrease.
type metrics struct {
	requests           *prometheus.CounterVec
	watchEvents        *prometheus.CounterVec
	watchEnds          *prometheus.CounterVec
	watchChecks        *prometheus.CounterVec
	watchRepairs       *prometheus.CounterVec
	undecodableObjects prometheus.Counter

	mu         sync.Mutex
	kindLabels map[string]bool
}

// These constants are the values of the reason label, which records why a kind was relisted.
const (
	reasonCompacted       = "compacted"
	reasonForbidden       = "forbidden"
	reasonKindNotServed   = "gone"
	reasonRelistRequested = "changed"
	reasonNotSynced       = "not_listed"
	reasonFailed          = "failed"
)

// These constants are the values of the cause label, which records why a watch check started a repair.
const (
	repairMissedChanges = "missed_changes"
	repairRestored      = "restored"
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
		watchEvents: vec("watch_events_total", "Watch events received, by kind. Kinds after the first 64 are counted as other.",
			"kind"),
		watchEnds: vec("watch_ends_total",
			"Watches and list requests that ended and caused a relist, by reason.", "reason"),
		watchChecks: vec("watch_checks_total",
			"Checks of a watch against the cluster, by result: in_sync, stale, postponed or failed.", "result"),
		watchRepairs: vec("watch_repairs_total",
			"Relists that a watch check started, by cause: missed_changes (one kind) or restored (all kinds).", "cause"),
		undecodableObjects: prometheus.NewCounter(prometheus.CounterOpts{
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
	for _, reason := range []string{reasonCompacted, reasonForbidden, reasonKindNotServed, reasonRelistRequested,
		reasonNotSynced, reasonFailed} {
		m.watchEnds.WithLabelValues(reason)
	}
	for _, result := range []checkResult{checkInSync, checkStale, checkPostponed, checkFailed} {
		m.watchChecks.WithLabelValues(string(result))
	}
	m.watchRepairs.WithLabelValues(repairMissedChanges)
	m.watchRepairs.WithLabelValues(repairRestored)
	m.eventCounter("pod")
	return m
}

// Collectors returns the metrics of all clusters that use s.
func (s *SharedState) Collectors() []prometheus.Collector {
	return []prometheus.Collector{s.metrics.requests, s.metrics.watchEvents, s.metrics.watchEnds,
		s.metrics.watchChecks, s.metrics.watchRepairs, s.metrics.undecodableObjects}
}

// eventCounter returns the watch event counter for kind t.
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
	return m.watchEvents.WithLabelValues(kind)
}

// observeWatchEnd counts a relist by its reason.
func (m *metrics) observeWatchEnd(synced bool, err error) {
	reason := reasonFailed
	var watchErr *watchForbiddenError
	switch {
	case errors.Is(err, errResourceVersionExpired):
		reason = reasonCompacted
	case errors.Is(err, errNamespaceChanged), errors.Is(err, errRefillNeeded), errors.Is(err, errWatchBehind):
		reason = reasonRelistRequested
	case apierrors.IsForbidden(err), errors.As(err, &watchErr):
		reason = reasonForbidden
	case isKindNotServed(err):
		reason = reasonKindNotServed
	case !synced:
		reason = reasonNotSynced
	}
	m.watchEnds.WithLabelValues(reason).Inc()
}

// observeRequest counts a request by its status class.
func (m *metrics) observeRequest(response *http.Response, err error) {
	result := "error"
	if err == nil {
		result = strconv.Itoa(response.StatusCode/100) + "xx"
	}
	m.requests.WithLabelValues(result).Inc()
}
