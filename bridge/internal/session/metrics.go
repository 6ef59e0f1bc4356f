package session

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/session/agentmetrics"
	"github.com/fairlead/fairlead/proto/busy"
	"github.com/fairlead/fairlead/proto/link"
)

// What agents are refused.
const (
	refusedHandshake = "handshake"
	refusedSession   = "session"
	refusedEnrolment = "enrolment"
	refusedStream    = "stream"
	refusedAccount   = "account"
	refusedRemoval   = "removal"
	refusedFacts     = "facts"
	refusedInventory = "inventory"
	refusedItem      = "item"
	refusedEpoch     = "epoch"
	refusedOperation = "operation"
	refusedProcess   = "process"
	// refusedLate is what came when it was over: ordinary when an account or an operation has moved.
	refusedLate       = "late"
	refusedProtocol   = "protocol"
	refusedRevocation = "revoked"
)

// newRefusals counts what agents asked for and did not get.
func newRefusals(r prometheus.Registerer) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "agents_refused_total",
		Help:      "Agent requests that were rejected. The log has the agent and the reason.",
	}, []string{"what"})
	for _, what := range []string{refusedHandshake, refusedSession, refusedEnrolment, refusedStream, refusedAccount,
		refusedRemoval, refusedFacts, refusedInventory, refusedItem, refusedEpoch, refusedOperation, refusedProcess,
		refusedLate, refusedProtocol, refusedRevocation} {
		v.WithLabelValues(what)
	}
	if r != nil {
		r.MustRegister(v)
	}
	return v
}

// counts are what happens to sessions and to the comparison of what is cached.
type counts struct {
	opened   prometheus.Counter
	ended    *prometheus.CounterVec
	lasted   prometheus.Histogram
	attached *prometheus.CounterVec
	groups   *prometheus.CounterVec
	relayed  prometheus.Gauge
	loops    loops
}

// loops are those that each session has; all sessions' are one.
type loops struct{ actor, reader, writer, relay busy.Loop }

func newLoops(r prometheus.Registerer) loops {
	of := func(loop string) busy.Loop { return busy.New("fairlead_bridge", loop) }
	l := loops{
		actor:  of("session_actor"),
		reader: of("session_reader"),
		writer: of("session_writer"),
		relay:  of("operations_relay"),
	}
	if r != nil {
		r.MustRegister(l.actor, l.reader, l.writer, l.relay)
	}
	return l
}

// timed counts the time that sending a frame takes.
func timed[F any](l busy.Loop, send func(F) error) func(F) error {
	return func(frame F) error {
		defer l.Since(time.Now())
		return send(frame)
	}
}

// endings are the words of link's codes; a stream that breaks is "lost".
var endings = []string{"lost", "drained", "retry", "refused", "replaced", "protocol", "silence", "other"}

func newCounts(r prometheus.Registerer) *counts {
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
	c := &counts{
		loops: newLoops(r),
		opened: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "sessions_opened_total",
			Help:      "Agent sessions opened on this bridge.",
		}),
		ended: vec("sessions_ended_total", "Sessions that ended, by reason. Drained sessions were asked to reconnect to another bridge.",
			"code", endings...),
		lasted: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "session_age_seconds",
			Help:      "Duration of sessions that ended.",
			Buckets:   []float64{1, 10, 60, 300, 900, 1800, 3600, 86400},
		}),
		relayed: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "relayed_streams",
			Help:      "Agent streams that this bridge relays because the load balancer sent their session to another bridge.",
		}),
		attached: vec("attaches_total",
			"Times that a session took over caching an account: continued (resumed from the previous state) or compared (full resync).", "how", "continued", "compared"),
		groups: vec("comparisons_total",
			"Comparisons of a kind's cached rows with the cluster, by result. With gave_up, the rows still differ.", "result", "agreed", "differed", "gave_up"),
	}
	if r != nil {
		r.MustRegister(c.opened, c.ended, c.lasted, c.attached, c.groups, c.relayed)
	}
	return c
}

func (c *counts) over(code string, age time.Duration) {
	word := strings.ToLower(strings.TrimPrefix(code, "CODE_"))
	switch {
	case word == "" || word == "unspecified":
		word = "lost"
	case !slices.Contains(endings, word):
		word = "other"
	}
	c.ended.WithLabelValues(word).Inc()
	c.lasted.Observe(age.Seconds())
}

func (c *counts) note(n link.Note) {
	switch n.What {
	case link.NoteAttached:
		c.attached.WithLabelValues("compared").Inc()
	case link.NoteContinued:
		c.attached.WithLabelValues("continued").Inc()
	case link.NoteDiffers:
		c.groups.WithLabelValues("differed").Inc()
	case link.NoteGaveUp:
		c.groups.WithLabelValues("gave_up").Inc()
	case link.NoteChecked:
		if n.Reason == "agreed" {
			c.groups.WithLabelValues("agreed").Inc()
		}
	default: // not counted
	}
}

// leastMeasured is the shortest time between two texts of metrics of one session that are read.
const leastMeasured = 500 * time.Millisecond

// measured takes the agent's metrics. It is called by the session's reader alone.
func (e *session) measured(text []byte) {
	cfg := &e.service.cfg
	now := time.Now()
	if cfg.Forwarded == nil || cfg.MetricsInterval == 0 || now.Sub(e.measuredAt) < leastMeasured || e.name() == "" {
		return
	}
	e.measuredAt = now
	if err := cfg.Forwarded.Put(agentmetrics.Agent{
		Session:  e.id,
		Name:     e.name(),
		Identity: e.identity.ID(),
	}, text); err != nil && !e.unmeasured {
		e.unmeasured = true
		e.log.Warn("dropped agent metrics", "agent", e.name(), "reason", err.Error())
	}
}
