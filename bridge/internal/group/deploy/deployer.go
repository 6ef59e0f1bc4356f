package deploy

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/restore"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
	"github.com/fairlead/fairlead/bridge/internal/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
	"github.com/fairlead/fairlead/internal/container"
)

// Options configures a Deployer.
type Options struct {
	Directory    *registry.Directory
	Guard        *registry.Guard
	Pool         *member.Pool
	Journal      *journal.Journal
	DesiredState *desired.State
	Supervisor   *supervise.Supervisor
	Restorer     *restore.Restorer
	Checker      *healthcheck.Checker
	HealthPolicy readiness.PolicyFunc
	Log          *slog.Logger
}

// Deployer runs the rollouts of all groups.
type Deployer struct {
	Options

	load         load
	soakFailures prometheus.Counter
}

// New returns a Deployer.
func New(opts Options, metrics prometheus.Registerer) *Deployer {
	d := &Deployer{Options: opts, load: load{burst: container.BurstTracker{MinTasks: minBurstRollouts}}}
	d.soakFailures = prometheus.NewCounter(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "group_soak_failures_total",
		Help:      "Group members that became unhealthy or lost their change during a soak.",
	})
	metrics.MustRegister(d.soakFailures)
	return d
}
