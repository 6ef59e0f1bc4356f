package group

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
	"github.com/fairlead/fairlead/internal/container"
)

// deployOptions configures a Deployer.
type deployOptions struct {
	Directory    *Directory
	Guard        *Guard
	Pool         *Pool
	Journal      *Journal
	DesiredState *DesiredState
	Supervisor   *Supervisor
	Restorer     *Restorer
	Checker      *healthcheck.Checker
	HealthPolicy readiness.PolicyFunc
	Log          *slog.Logger
}

// Deployer runs the rollouts of all groups.
type Deployer struct {
	deployOptions

	load         load
	soakFailures prometheus.Counter
}

// newDeployer returns a Deployer.
func newDeployer(opts deployOptions, metrics prometheus.Registerer) *Deployer {
	d := &Deployer{deployOptions: opts, load: load{burst: container.BurstTracker{MinTasks: minBurstRollouts}}}
	d.soakFailures = prometheus.NewCounter(prometheus.CounterOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "group_soak_failures_total",
		Help:      "Group members that became unhealthy or lost their change during a soak.",
	})
	metrics.MustRegister(d.soakFailures)
	return d
}
