package session

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/session/agentmetrics"
	"github.com/fairlead/fairlead/proto/busy"
	"github.com/fairlead/fairlead/proto/link"
)

// The rejection types. They are the values of the "what" label of the agents_refused_total metric.
const (
	rejectedHandshake   = "handshake"
	rejectedSession     = "session"
	rejectedCapacity    = "capacity"
	rejectedEnrollment  = "enrolment"
	rejectedStream      = "stream"
	rejectedAccount     = "account"
	rejectedRemoval     = "removal"
	rejectedClusterInfo = "facts"
	rejectedInventory   = "inventory"
	rejectedCacheItem   = "item"
	rejectedEpoch       = "epoch"
	rejectedOperation   = "operation"
	rejectedInstanceID  = "process"
	// rejectedLateFrame is the type for frames that arrive after their account or operation has moved to another
	// session. Such frames are normal.
	rejectedLateFrame       = "late"
	rejectedProtocol        = "protocol"
	rejectedRevokedIdentity = "revoked"
)

// newRejectionCounter returns the counter of rejected agent requests.
func newRejectionCounter(r prometheus.Registerer) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "agents_refused_total",
		Help:      "Agent requests that were rejected. The log has the agent and the reason.",
	}, []string{"what"})
	for _, kind := range []string{rejectedHandshake, rejectedSession, rejectedEnrollment, rejectedStream,
		rejectedAccount, rejectedCapacity,
		rejectedRemoval, rejectedClusterInfo, rejectedInventory, rejectedCacheItem, rejectedEpoch, rejectedOperation,
		rejectedInstanceID, rejectedLateFrame, rejectedProtocol, rejectedRevokedIdentity} {
		v.WithLabelValues(kind)
	}
	if r != nil {
		r.MustRegister(v)
	}
	return v
}

// sessionMetrics holds the metrics for sessions and cache comparisons.
type sessionMetrics struct {
	sessionsOpened   prometheus.Counter
	sessionsEnded    *prometheus.CounterVec
	sessionAge       prometheus.Histogram
	attaches         *prometheus.CounterVec
	cacheComparisons *prometheus.CounterVec
	relayedStreams   prometheus.Gauge
	loopBusyTime     loopMetrics
}

// loopMetrics measures the busy time of the per-session loops, summed over all sessions.
type loopMetrics struct{ actionRunner, reader, writer, relay busy.Loop }

func newLoopMetrics(r prometheus.Registerer) loopMetrics {
	newLoop := func(loop string) busy.Loop { return busy.New("fairlead_bridge", loop) }
	l := loopMetrics{
		actionRunner: newLoop("session_actor"),
		reader:       newLoop("session_reader"),
		writer:       newLoop("session_writer"),
		relay:        newLoop("operations_relay"),
	}
	if r != nil {
		r.MustRegister(l.actionRunner, l.reader, l.writer, l.relay)
	}
	return l
}

// timedSend wraps send so that the duration of each call is added to the busy time metric l.
func timedSend[F any](l busy.Loop, send func(F) error) func(F) error {
	return func(frame F) error {
		defer l.Since(time.Now())
		return send(frame)
	}
}

// closeCodeLabels are the values of the "code" label of sessions_ended_total. "lost" means that the stream broke
// without a close code.
var closeCodeLabels = []string{"lost", "drained", "retry", "refused", "replaced", "protocol", "silence", "other"}

func newSessionMetrics(r prometheus.Registerer) *sessionMetrics {
	vec := func(name, help, label string, values ...string) *prometheus.CounterVec {
		v := prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      name,
			Help:      help,
		}, []string{label})
		for _, value := range values {
			v.WithLabelValues(value)
		}
		return v
	}
	c := &sessionMetrics{
		loopBusyTime: newLoopMetrics(r),
		sessionsOpened: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "sessions_opened_total",
			Help:      "Agent sessions opened on this bridge.",
		}),
		sessionsEnded: vec("sessions_ended_total", "Sessions that ended, by reason. Drained sessions were asked to reconnect to another bridge.",
			"code", closeCodeLabels...),
		sessionAge: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "session_age_seconds",
			Help:      "Duration of sessions that ended.",
			Buckets:   []float64{1, 10, 60, 300, 900, 1800, 3600, 86400},
		}),
		relayedStreams: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "relayed_streams",
			Help:      "Agent streams that this bridge relays because the load balancer sent their session to another bridge.",
		}),
		attaches: vec("attaches_total",
			"Times that a session took over caching an account: continued (resumed from the previous state) or compared (full resync).", "how", "continued", "compared"),
		cacheComparisons: vec("comparisons_total",
			"Comparisons of a kind's cached rows with the cluster, by result. With gave_up, the rows still differ.", "result", "agreed", "differed", "gave_up"),
	}
	if r != nil {
		r.MustRegister(c.sessionsOpened, c.sessionsEnded, c.sessionAge, c.attaches, c.cacheComparisons,
			c.relayedStreams)
	}
	return c
}

func (c *sessionMetrics) observeSessionEnd(code string, age time.Duration) {
	label := strings.ToLower(strings.TrimPrefix(code, "CODE_"))
	switch {
	case label == "" || label == "unspecified":
		label = "lost"
	case !slices.Contains(closeCodeLabels, label):
		label = "other"
	}
	c.sessionsEnded.WithLabelValues(label).Inc()
	c.sessionAge.Observe(age.Seconds())
}

func (c *sessionMetrics) observeEvent(n link.Note) {
	switch n.What {
	case link.NoteAttached:
		c.attaches.WithLabelValues("compared").Inc()
	case link.NoteContinued:
		c.attaches.WithLabelValues("continued").Inc()
	case link.NoteDiffers:
		c.cacheComparisons.WithLabelValues("differed").Inc()
	case link.NoteGaveUp:
		c.cacheComparisons.WithLabelValues("gave_up").Inc()
	case link.NoteChecked:
		if n.Reason == "agreed" {
			c.cacheComparisons.WithLabelValues("agreed").Inc()
		}
	default: // The remaining event types have no metric.
	}
}

// minMetricsInterval is the minimum time between two metrics reports from one session. A report that arrives sooner is
// dropped.
const minMetricsInterval = 500 * time.Millisecond

// storeAgentMetrics stores a metrics report from the agent. Only the session's reader goroutine calls it.
func (sess *session) storeAgentMetrics(text []byte) {
	cfg := &sess.service.cfg
	now := time.Now()
	if cfg.AgentMetrics == nil || cfg.MetricsInterval == 0 || now.Sub(sess.lastMetricsAt) < minMetricsInterval ||
		sess.AgentName() == "" {
		return
	}
	sess.lastMetricsAt = now
	if err := cfg.AgentMetrics.Put(agentmetrics.Agent{
		SessionID: sess.id,
		Name:      sess.AgentName(),
		Identity:  sess.identity.ID(),
	}, text); err != nil && !sess.metricsDropLogged {
		sess.metricsDropLogged = true
		sess.log.Warn("dropped agent metrics", "agent", sess.AgentName(), "reason", err.Error())
	}
	if sess.ctx.Err() != nil {
		cfg.AgentMetrics.Drop(sess.id) // The session's cleanup may have run before Put.
	}
}
