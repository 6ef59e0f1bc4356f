package supervise

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/tasklease"
)

// Supervisor stops and cleans up rollouts from outside, including those that no bridge runs.
type Supervisor struct {
	Directory    *registry.Directory
	Journal      *journal.Journal
	DesiredState *desired.State
	TaskLeases   *tasklease.Leases
	Log          *slog.Logger
	// Outcomes is the result of NewOutcomeCounter.
	Outcomes *prometheus.CounterVec
}

// NewOutcomeCounter registers the counter of finished rollouts.
func NewOutcomeCounter(metrics prometheus.Registerer) *prometheus.CounterVec {
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "group_changes_total",
		Help: "Finished group changes, by outcome: complete, partial (clusters were skipped or failed within the group's limits), " +
			"refused (nothing was changed), stopped (before all clusters were updated).",
	}, []string{"outcome"})
	for _, outcome := range []rollout.Outcome{rollout.Complete, rollout.Partial, rollout.Rejected, rollout.Stopped} {
		counter.WithLabelValues(string(outcome)) // Initialize to 0, so that the first increase is visible.
	}
	metrics.MustRegister(counter)
	return counter
}

// RecordOutcome counts a rollout that has ended.
func (s *Supervisor) RecordOutcome(outcome rollout.Outcome) {
	s.Outcomes.WithLabelValues(string(outcome)).Inc()
}
