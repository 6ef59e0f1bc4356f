package deploy

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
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
	Reverter     *revert.Reverter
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

const (
	// busyMemberCount is the number of dry runs and applies above which rollouts divide maxActiveMembers between them.
	// Each rollout keeps at least minConcurrentMembers.
	busyMemberCount, maxActiveMembers, minConcurrentMembers = 256, 512, 4
	// minBurstRollouts is the number of rollouts from which the bridge uses its spare memory to save CPU time.
	minBurstRollouts = 20
	// These delays determine rollout.Signals.ProgressSaveDelay.
	progressSaveDelayPerObject                        = time.Millisecond
	progressSaveDelayPerRollout, maxProgressSaveDelay = 100 * time.Millisecond, 10 * time.Second
)

// load counts the work of all rollouts of a bridge, so that each one slows down while there are many.
type load struct {
	// activeMembers counts the dry runs and applies of all rollouts, including those that wait for admission.
	runningRollouts, activeMembers atomic.Int64
	// burst makes the bridge collect garbage less often while there are many rollouts.
	burst container.BurstTracker
}

func (l *load) addRollouts(n int) {
	l.runningRollouts.Add(int64(n))
	l.burst.Add(n)
}

// maxMembersPerRollout returns the number of members in which a rollout may run a dry run or an apply. The number is
// lower on a busy bridge, where further actions would only use memory and delay health checks in the same queue.
func (l *load) maxMembersPerRollout() int {
	if l.activeMembers.Load() < busyMemberCount {
		return member.MaxConcurrent
	}
	return min(max(maxActiveMembers/int(max(l.runningRollouts.Load(), 1)), minConcurrentMembers), member.MaxConcurrent)
}

// progressSaveDelay grows with the number of rollouts, and with the objects in all members of one rollout, because each
// save writes them all. Saving progress therefore takes a constant share of the CPU.
func (l *load) progressSaveDelay(objectCount int) time.Duration {
	return min(time.Duration(l.runningRollouts.Load()-1)*progressSaveDelayPerRollout+
		time.Duration(objectCount)*progressSaveDelayPerObject, maxProgressSaveDelay)
}
