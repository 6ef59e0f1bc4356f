// Package agentmetrics stores the latest metrics of agents that cannot be scraped, and exposes them to Prometheus with
// an agent label.
//
// Agents are not trusted. Only fairlead_agent_* metrics and a few runtime metrics are accepted. The number of series
// and the length of labels are limited, and timestamps are removed. Everything else is dropped and counted. An agent's
// metrics are deleted when its session ends.
//
// One agent cannot suppress another agent's metrics:
//   - If agents disagree about a metric's type, the type that most identities report is used.
//   - A metric counts only toward the limits of the agent that sent it.
//   - If several identities use the same agent name, the identity is appended to the name.
//   - When the store is full, a session is evicted from the identity that has the most sessions.
package agentmetrics

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/truncate"
)

// Limits for the metrics of one agent.
const (
	MaxReportBytes = limits.MetricsBytes
	maxSeries      = limits.MetricSeries
	maxLabelBytes  = 128
	maxHelpBytes   = 512
	// maxAgents limits the number of agents whose metrics a bridge stores.
	maxAgents = limits.AgentsWithMetrics
)

// allowedRuntimeMetrics are accepted in addition to fairlead_agent_*.
var allowedRuntimeMetrics = []string{"process_resident_memory_bytes", "process_cpu_seconds_total",
	"process_start_time_seconds", "go_goroutines"}

// Store holds the metrics of agents. It is safe for concurrent use.
type Store struct {
	rejectedMetrics, typeConflicts prometheus.Counter
	maxAgents                      int
	now                            func() time.Time

	mu sync.Mutex
	// snapshots holds the latest metrics of each session, by session ID.
	snapshots map[string]agentSnapshot
	// sessionsPerIdentity counts the stored sessions of each identity.
	sessionsPerIdentity map[string]int
	// commitHistory holds the cache lag that agents have reported, for each recent minute.
	commitHistory commitHistory
}

// Agent identifies the sender of a metrics report.
type Agent struct {
	SessionID string
	// Name is the name that the agent reports for itself, and is not verified. Identity is the ID of the agent's
	// authenticated identity.
	Name, Identity string
}

type agentSnapshot struct {
	Agent
	families []*dto.MetricFamily
}

// New returns an empty Store. If r is not nil, the store's own metrics are registered with it.
func New(r prometheus.Registerer) *Store {
	s := &Store{
		maxAgents:           maxAgents,
		now:                 time.Now,
		snapshots:           map[string]agentSnapshot{},
		sessionsPerIdentity: map[string]int{},
		rejectedMetrics: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "forwarded_metrics_refused_total",
			Help:      "Agent metrics rejected because they were too many, too large, malformed or not agent metrics.",
		}),
		typeConflicts: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "fairlead",
			Subsystem: "bridge",
			Name:      "forwarded_metrics_contested_total",
			Help:      "Agent metrics dropped because most other agents report the same name with a different type.",
		}),
	}
	if r != nil {
		r.MustRegister(s.rejectedMetrics, s.typeConflicts)
	}
	return s
}

// Put replaces the metrics of a session's agent. It returns an error if any metrics were dropped.
func (s *Store) Put(from Agent, text []byte) error {
	if len(text) > MaxReportBytes {
		s.rejectedMetrics.Inc()
		return fmt.Errorf("metrics are too large (%d bytes, maximum %d)", len(text), MaxReportBytes)
	}
	parser := expfmt.NewTextParser(model.LegacyValidation)
	parsed, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		s.rejectedMetrics.Inc()
		return fmt.Errorf("cannot parse metrics: %w", err)
	}
	families := slices.Collect(maps.Values(parsed))
	slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
	accepted, rejected, series := make([]*dto.MetricFamily, 0, len(families)), 0, 0
	for _, f := range families {
		if !sanitizeFamily(f) || series+seriesCount(f) > maxSeries {
			rejected++
			continue
		}
		series += seriesCount(f)
		accepted = append(accepted, f)
	}
	from.Name = sanitizeName(from.Name)
	if !s.saveSnapshot(agentSnapshot{from, accepted}) {
		s.rejectedMetrics.Inc()
		return fmt.Errorf("the bridge already stores metrics for the maximum of %d agents", s.maxAgents)
	}
	if rejected > 0 {
		s.rejectedMetrics.Add(float64(rejected))
		return fmt.Errorf("%d of %d metrics were rejected", rejected, len(families))
	}
	return nil
}

// saveSnapshot stores the latest metrics of a session. It returns false if the store is full.
func (s *Store) saveSnapshot(h agentSnapshot) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if before, ok := s.snapshots[h.SessionID]; ok {
		s.commitHistory.add(s.now(), before.families, h.families)
	} else {
		if len(s.snapshots) >= s.maxAgents && !s.tryEvictSession(h.Identity) {
			return false
		}
		s.sessionsPerIdentity[h.Identity]++
	}
	s.snapshots[h.SessionID] = h
	return true
}

// tryEvictSession frees space for a new session of identity, and reports whether it succeeded. It evicts a session from
// the identity that has the most sessions. It evicts nothing unless that identity has at least two more sessions than
// the given identity. The caller holds s.mu.
func (s *Store) tryEvictSession(identity string) bool {
	if len(s.sessionsPerIdentity) == len(s.snapshots) {
		return false // No identity has more than one session, so there is none to evict.
	}
	largest := ""
	for id, n := range s.sessionsPerIdentity {
		if n > s.sessionsPerIdentity[largest] {
			largest = id
		}
	}
	if s.sessionsPerIdentity[largest] <= s.sessionsPerIdentity[identity]+1 {
		return false
	}
	for session, h := range s.snapshots {
		if h.Identity == largest {
			s.deleteSessionLocked(session)
			return true
		}
	}
	return false
}

// seriesCount returns the number of Prometheus series in a family.
func seriesCount(f *dto.MetricFamily) (n int) {
	for _, m := range f.GetMetric() {
		n++
		if h := m.GetHistogram(); h != nil {
			n += len(h.GetBucket()) + 1
		}
	}
	return n
}

// sanitizeFamily removes timestamps from a family and truncates its help text. It reports whether the family is
// acceptable.
func sanitizeFamily(f *dto.MetricFamily) bool {
	name := f.GetName()
	if !strings.HasPrefix(name, "fairlead_agent_") && !slices.Contains(allowedRuntimeMetrics, name) ||
		len(name) > maxLabelBytes {
		return false
	}
	if t := f.GetType(); t != dto.MetricType_COUNTER && t != dto.MetricType_GAUGE && t != dto.MetricType_HISTOGRAM {
		return false
	}
	seen := map[string]bool{}
	for _, m := range f.GetMetric() {
		m.TimestampMs = nil
		var key strings.Builder
		for _, l := range m.GetLabel() {
			// Reject an "agent" label, because the bridge adds a label with that name. Also reject invalid label
			// values.
			if l.GetName() == agentLabel || len(l.GetValue()) > limits.AccountNameBytes ||
				!utf8.ValidString(l.GetValue()) {
				return false
			}
			fmt.Fprintf(&key, "%q=%q,", l.GetName(), l.GetValue())
		}
		if seen[key.String()] || len(m.GetLabel()) > 4 {
			return false
		}
		seen[key.String()] = true
	}
	f.Help = proto.String(truncate.Bytes(f.GetHelp(), maxHelpBytes))
	return true
}

const agentLabel = "agent"

// sanitizeName truncates an agent name and replaces its parentheses. Otherwise an agent could imitate the "name
// (identity)" form that visibleSnapshots produces.
func sanitizeName(name string) string {
	return truncate.Bytes(strings.NewReplacer("(", "[", ")", "]").Replace(name), maxLabelBytes)
}

// Drop deletes the metrics of a session.
func (s *Store) Drop(session string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deleteSessionLocked(session)
}

func (s *Store) deleteSessionLocked(session string) {
	h, ok := s.snapshots[session]
	if !ok {
		return
	}
	delete(s.snapshots, session)
	if s.sessionsPerIdentity[h.Identity]--; s.sessionsPerIdentity[h.Identity] == 0 {
		delete(s.sessionsPerIdentity, h.Identity)
	}
}

// AgentCount returns the number of agents whose metrics are stored.
func (s *Store) AgentCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.snapshots)
}

// Gather implements prometheus.Gatherer. If two agents have the same name and identity, only one is included.
func (s *Store) Gather() ([]*dto.MetricFamily, error) {
	all := map[string]*dto.MetricFamily{}
	snapshots := s.visibleSnapshots()
	types := majorityTypes(snapshots)
	for _, h := range snapshots {
		for _, f := range h.families {
			t := types[f.GetName()]
			if f.GetType() != t {
				s.typeConflicts.Inc()
				continue
			}
			merged := all[f.GetName()]
			if merged == nil {
				merged = &dto.MetricFamily{Name: f.Name, Help: f.Help, Type: &t}
				all[f.GetName()] = merged
			}
			for _, m := range f.GetMetric() {
				labeled := &dto.Metric{Counter: m.GetCounter(), Gauge: m.GetGauge(), Histogram: m.GetHistogram()}
				labeled.Label = append([]*dto.LabelPair{{Name: proto.String(agentLabel), Value: proto.String(h.Name)}},
					m.GetLabel()...)
				slices.SortFunc(labeled.Label, func(x, y *dto.LabelPair) int {
					return cmp.Compare(x.GetName(), y.GetName())
				})
				merged.Metric = append(merged.Metric, labeled)
			}
		}
	}
	list := slices.Collect(maps.Values(all))
	slices.SortFunc(list, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return list, nil
}

// visibleSnapshots returns the snapshots to expose, sorted by session ID and with unique agent names.
func (s *Store) visibleSnapshots() []agentSnapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.SortedFunc(maps.Values(s.snapshots), func(a, b agentSnapshot) int {
		return cmp.Compare(a.SessionID, b.SessionID)
	})
	identitiesByName := map[string]map[string]bool{}
	list = slices.DeleteFunc(list, func(h agentSnapshot) bool {
		if identitiesByName[h.Name] == nil {
			identitiesByName[h.Name] = map[string]bool{}
		}
		duplicate := identitiesByName[h.Name][h.Identity]
		identitiesByName[h.Name][h.Identity] = true
		return duplicate
	})
	for i, h := range list {
		if len(identitiesByName[h.Name]) > 1 {
			list[i].Name += " (" + h.Identity + ")"
		}
	}
	return list
}

// majorityTypes returns, for each metric name, the type that most identities report. The number of agents breaks ties.
func majorityTypes(snapshots []agentSnapshot) map[string]dto.MetricType {
	type votes struct {
		identities map[string]bool
		agents     int
	}
	votesByName := map[string]map[dto.MetricType]*votes{}
	for _, h := range snapshots {
		for _, f := range h.families {
			votesByType := votesByName[f.GetName()]
			if votesByType == nil {
				votesByType = map[dto.MetricType]*votes{}
				votesByName[f.GetName()] = votesByType
			}
			v := votesByType[f.GetType()]
			if v == nil {
				v = &votes{identities: map[string]bool{}}
				votesByType[f.GetType()] = v
			}
			v.identities[h.Identity] = true
			v.agents++
		}
	}
	types := make(map[string]dto.MetricType, len(votesByName))
	for name, votesByType := range votesByName {
		types[name] = slices.MaxFunc(slices.Collect(maps.Keys(votesByType)), func(a, b dto.MetricType) int {
			x, y := votesByType[a], votesByType[b]
			return cmp.Or(cmp.Compare(len(x.identities), len(y.identities)), cmp.Compare(x.agents, y.agents),
				cmp.Compare(b, a))
		})
	}
	return types
}
