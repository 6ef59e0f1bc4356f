package syncer

import (
	"cmp"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

// This file decides whether a gap is synced automatically. The status uses the same decision to name the next step.

// advisor decides for the members of one group.
type advisor struct {
	*Monitor

	spec *groupspec.Spec
	// command syncs the group, and runSync is the advice to run it.
	command, runSync string
	// groupProblem returns why the group rejects all rollouts.
	groupProblem func() rollout.Problem
	// restoredAt is when the database was last restored, or 0.
	restoredAt int64
	// connected returns the connected members, and hasRecipient caches whether one of them has an object, by key.
	connected    func() []delivery.Cluster
	hasRecipient map[string]bool
}

// newAdvisor returns an advisor for one version of the group's record.
func (m *Monitor) newAdvisor(spec *groupspec.Spec, restoredAt int64) advisor {
	command := "fairlead group sync " + shell.Quote(spec.Name)
	return advisor{Monitor: m, spec: spec, command: command, runSync: `run "` + command + `"`,
		restoredAt: restoredAt, hasRecipient: map[string]bool{},
		connected: sync.OnceValue(func() []delivery.Cluster {
			return slices.DeleteFunc(m.desiredState.ClustersOf(spec), func(c delivery.Cluster) bool {
				return len(m.pool.AgentProcessIDs(c.Name)) == 0
			})
		}),
		groupProblem: sync.OnceValue(func() rollout.Problem {
			state := m.guard.Directory.State(spec)
			return cmp.Or(state.HiddenProblem, state.WaveProblem)
		})}
}

// findObstacle returns why no automatic sync may start for a gap, or a Lag without a code.
func (a advisor) findObstacle(r *delivery.Record, account call.Account, gap delivery.Gap) Lag {
	switch {
	case gap.Kind == delivery.MissedDelete:
		return Lag{Code: reasoncode.NotDeleted, Fix: missedDeleteAdvice + a.runSync}
	case gap.Kind == delivery.Unknown:
		return Lag{Code: reasoncode.Unknown, Fix: "deploy again, or " + a.runSync}
	case gap.Kind == delivery.MissedPatch || gap.IsOutdated:
		return a.explainOutdated(gap)
	case gap.HasOtherVersion:
		return Lag{Code: reasoncode.VersionConflict, Reason: "a sync would not disable the version that runs there",
			Fix: "deploy the version that you want"}
	case gap.Blocker.Code != "":
		return a.explainBlocker(gap.Blocker, r.Lease)
	case r.HasFailedEverywhere(gap.Key):
		return a.explainBlocker(delivery.Blocker{Code: reasoncode.ReleaseFailed}, r.Lease)
	case !a.spec.SyncOnConnect || gap.DeployerID == "":
		return Lag{Code: reasoncode.Behind, Fix: a.runSync}
	case r.PredatesRestore(gap.Version, a.restoredAt):
		return a.explainBlocker(delivery.Blocker{Code: reasoncode.DatabaseRestored}, r.Lease)
	case !gap.WasTargeted && !a.spec.SelectsByName(account.Declaration.GetName()):
		return Lag{Code: reasoncode.NotApproved,
			Reason: "the cluster joined after the deploy, and the group does not select it by name",
			Fix:    "if it belongs in the group, " + a.runSync}
	case !canWrite(r.Deployers[gap.DeployerID], account):
		return Lag{Code: reasoncode.PermissionDenied,
			Reason: "the deployer is not known to have WRITE permission on the account",
			Fix:    "deploy as a user who has that permission, or " + a.runSync}
	case !a.hasConnectedRecipient(r, gap.Key):
		return Lag{Code: reasoncode.NoMemberAvailable, Reason: "no connected member is known to run it",
			Fix: "reconnect a member that does, or " + a.runSync}
	}
	return Lag{}
}

// canWrite reports whether every access that a deployer may have had allows changes to an account.
func canWrite(deployer delivery.Deployer, account call.Account) bool {
	for _, access := range deployer.PossibleAccess() {
		if !registry.CanWrite(access, account.Declaration) {
			return false
		}
	}
	return true
}

func (a advisor) hasConnectedRecipient(r *delivery.Record, key string) bool {
	isCurrent, isCached := a.hasRecipient[key]
	if !isCached {
		isCurrent = slices.ContainsFunc(a.connected(), func(c delivery.Cluster) bool { return r.IsCurrent(c, key) })
		a.hasRecipient[key] = isCurrent
	}
	return isCurrent
}

// findDelay returns what an automatic sync of a member waits for, other than running rollouts.
func (a advisor) findDelay(account call.Account) Lag {
	waitUntil := func(code reasoncode.Code, event string) Lag {
		return Lag{Code: code, Fix: "an automatic sync starts when " + event}
	}
	name := account.Declaration.GetName()
	switch {
	case len(a.pool.AgentProcessIDs(name)) == 0:
		return waitUntil(reasoncode.Disconnected, "the agent reconnects")
	case !a.spec.SyncOnConnect:
		return Lag{}
	case account.ClusterInfo.GetProblemCode() == string(reasoncode.Unreachable):
		return waitUntil(reasoncode.Unreachable, "the agent reaches its API server")
	case a.guard.DescribeFreeze(a.spec.Name) != "" || a.guard.DescribeFreeze(name) != "":
		return waitUntil(reasoncode.Frozen, "the freeze ends")
	case a.guard.Breaker.OpenReason() != "":
		return waitUntil(reasoncode.CircuitBreakerOpen, "the circuit breaker closes")
	case a.groupProblem().ReasonCode != "":
		return waitUntil(a.groupProblem().ReasonCode, "the group accepts rollouts")
	}
	return Lag{}
}
