package agentmetrics

import (
	"fmt"
	"hash/maphash"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/truncate"
)

// maxAgents limits the number of agents whose metrics a bridge stores.
const maxAgents = limits.AgentsWithMetrics

// Store holds the metrics of agents. It is safe for concurrent use.
type Store struct {
	rejectedMetrics, typeConflicts prometheus.Counter
	maxAgents                      int
	now                            func() time.Time
	// layoutSeed is secret, so that an agent cannot choose a text with the key of another layout.
	layoutSeed maphash.Seed

	mu sync.Mutex
	// snapshots holds the latest metrics of each session, by session ID.
	snapshots map[string]agentSnapshot
	layouts   layoutTable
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
	report
}

// New returns an empty Store. If r is not nil, the store's own metrics are registered with it.
func New(r prometheus.Registerer) *Store {
	s := &Store{
		maxAgents:           maxAgents,
		now:                 time.Now,
		snapshots:           map[string]agentSnapshot{},
		layoutSeed:          maphash.MakeSeed(),
		layouts:             newLayoutTable(),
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
	latest, err := s.decodeReport(text)
	if err != nil {
		s.rejectedMetrics.Inc()
		return err
	}

	from.Name = sanitizeName(from.Name)
	if !s.saveSnapshot(from, latest) {
		s.rejectedMetrics.Inc()
		return fmt.Errorf("the bridge already stores metrics for the maximum of %d agents", s.maxAgents)
	}
	if rejected := latest.layout.rejectedCount; rejected > 0 {
		s.rejectedMetrics.Add(float64(rejected))
		return fmt.Errorf("%d of %d metrics were rejected", rejected, rejected+len(latest.layout.families))
	}
	return nil
}

// saveSnapshot stores the latest metrics of a session. It returns false if the store is full.
func (s *Store) saveSnapshot(from Agent, latest report) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, hasReported := s.snapshots[from.SessionID]
	needsSpace := !hasReported && len(s.snapshots) >= s.maxAgents
	if needsSpace && !s.tryEvictSession(from.Identity) {
		return false
	}

	if latest.layout != before.layout {
		latest.layout = s.layouts.acquire(latest.layout)
		defer s.layouts.release(before.layout)
	}
	s.snapshots[from.SessionID] = agentSnapshot{from, latest}
	if !hasReported {
		s.sessionsPerIdentity[from.Identity]++
		return true
	}

	s.commitHistory.add(s.now(), before.report, latest)
	recordIncreases(before.report, latest)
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

// sanitizeName truncates an agent name and replaces its parentheses. Otherwise an agent could imitate the "name
// (identity)" form that visibleAgents produces.
func sanitizeName(name string) string {
	name = strings.ReplaceAll(name, "(", "[")
	name = strings.ReplaceAll(name, ")", "]")
	return truncate.Bytes(name, maxNameBytes)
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
	s.layouts.release(h.layout)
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
