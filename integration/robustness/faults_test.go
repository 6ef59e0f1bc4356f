package robustness

import (
	"errors"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// These are the names of components. Those of processes are testenv's.
const (
	bridgeProcess   = "bridge"
	agentProcess    = "agent"
	hostProcess     = "clouddriver"
	databaseProcess = "mysql"
	agentPath       = "network of agent"
	peerPath        = "peer network of bridge"
	databasePath    = "database network of bridge"
	apiServer       = "API server of account"
	accountFreeze   = "freeze of account"
)

// faultKind is a failure, or an operator's action, that a plan can include.
type faultKind struct {
	name     string
	severity severity
	targets  []component
	// minDuration makes a fault outlast the timeout that it is meant to trigger.
	minDuration time.Duration
	// inject causes the fault, and returns when it has ended.
	inject func(t *testing.T, h *history, f fault)
	// isDecision is true for an operator's action. A database that loses writes may undo it.
	isDecision bool
}

func (k *faultKind) isAllowedIn(s severity) bool {
	if k.isDecision && s == damaging {
		return false
	}
	return k.severity <= s
}

// faultKinds returns the most severe kinds first.
func faultKinds() []*faultKind {
	const (
		brief         = time.Second
		beyondSilence = 2*heartbeatInterval + 2*time.Second
		beyondWait    = beyondSilence + agentWaitTimeout
	)
	var (
		bridges       = components(bridgeProcess, 0, 1)
		hosts         = components(hostProcess, 0, 1)
		agents        = components(agentProcess, 0, 1, soleAgent)
		replicas      = components(agentProcess, 0, 1)
		agentPaths    = components(agentPath, 0, 1, soleAgent)
		peerPaths     = components(peerPath, 0, 1)
		databasePaths = components(databasePath, 0, 1)
		database      = components(databaseProcess, 0)
		apiServers    = components(apiServer, 0, 1, 2)
		presets       = faultnet.Presets()
		cut           = injectNetwork(faultnet.Faults{Cut: true})
	)
	kind := func(s severity, name string, targets []component, minDuration time.Duration,
		inject func(*testing.T, *history, fault)) *faultKind {
		return &faultKind{name: name, severity: s, targets: targets, minDuration: minDuration, inject: inject}
	}
	decision := func(name string, targets []component, inject func(*testing.T, *history, fault)) *faultKind {
		k := kind(disruptive, name, targets, 3*time.Second, inject)
		k.isDecision = true
		return k
	}
	return []*faultKind{
		kind(damaging, "restore the database", database, 2*time.Second, restoreDatabase),
		kind(damaging, "fail over the database", database, 2*time.Second, failOverDatabase),

		decision("freeze an account", components(accountFreeze, 0, 1), freezeAccount),
		decision("revoke and join an agent", components(agentProcess, soleAgent), revokeAndJoin),
		kind(disruptive, "kill a bridge", bridges, brief, killProcess),
		kind(disruptive, "pause a bridge", bridges, beyondSilence, pauseProcess),
		kind(disruptive, "kill a replica", replicas, 7*time.Second, killProcess),
		kind(disruptive, "pause an agent", agents, beyondSilence, pauseProcess),
		kind(disruptive, "kill the sole agent", components(agentProcess, soleAgent), brief, killDuringWrite),
		kind(disruptive, "kill a plugin host", hosts, 0, killProcess),
		kind(disruptive, "partition the sole agent", components(agentPath, soleAgent), beyondWait, cut),
		kind(disruptive, "leave connections half-open", agentPaths, beyondSilence, injectNetwork(presets["half-open"])),
		kind(disruptive, "forget idle connections", agentPaths, brief,
			injectNetwork(faultnet.Faults{NATTimeout: 30 * time.Millisecond})),
		kind(disruptive, "partition the bridges", peerPaths, beyondSilence, cut),
		kind(disruptive, "move agents from a stalled bridge", databasePaths, 5*time.Second, strandBridge),
		kind(disruptive, "lose responses of the API server", apiServers, 3*time.Second, loseResponses),

		kind(harmless, "restart a bridge", bridges, 0, restartProcess),
		kind(harmless, "restart a replica", replicas, 0, restartProcess),
		kind(harmless, "reset connections", agentPaths, 3*time.Second,
			injectNetwork(faultnet.Faults{MaxAge: 1500 * time.Millisecond})),
		kind(harmless, "cut connections briefly", agentPaths, brief, cut),
		kind(harmless, "slow down the network", agentPaths, brief, injectNetwork(presets["slow"])),
		kind(harmless, "lose packets", agentPaths, brief, injectNetwork(presets["lossy"])),
		kind(harmless, "skew a clock", bridges, brief, skewClock),
		kind(harmless, "compact the watch history", apiServers, 3*time.Second, compactWatches),
		kind(harmless, "slow down the database", databasePaths, 2*time.Second, injectNetwork(presets["slow"])),
		kind(harmless, "kill the database", database, 0, killProcess),
		kind(harmless, "pause the database", database, brief, pauseProcess),
		kind(harmless, "lock the database", database, 2*time.Second, lockDatabase),
		kind(harmless, "make the database read-only", database, 2*time.Second, makeDatabaseReadOnly),
	}
}

func components(name string, indexes ...int) (list []component) {
	for _, index := range indexes {
		list = append(list, component{name, index})
	}
	return list
}

func killProcess(t *testing.T, h *history, f fault) {
	must.NoError(t, h.Stop(t.Context(), f.target.name, f.target.index, true))
	time.Sleep(f.duration)
	must.NoError(t, h.Start(t.Context(), f.target.name, f.target.index))
}

// killDuringWrite kills the sole agent while the API server has one of its writes, unless other faults prevent writes.
func killDuringWrite(t *testing.T, h *history, f fault) {
	ctx := must.Context(t, agentWaitTimeout)
	for h.apis[soleAccount].pendingWrites.Load() == 0 {
		if !sleep(ctx, 10*time.Millisecond) {
			break
		}
	}
	killProcess(t, h, f)
}

func restartProcess(t *testing.T, h *history, f fault) {
	must.NoError(t, h.Stop(t.Context(), f.target.name, f.target.index, false))
	must.NoError(t, h.Start(t.Context(), f.target.name, f.target.index))
}

func pauseProcess(t *testing.T, h *history, f fault) {
	must.NoError(t, h.Pause(f.target.name, f.target.index))
	time.Sleep(f.duration)
	must.NoError(t, h.Resume(f.target.name, f.target.index))
}

func skewClock(t *testing.T, h *history, f fault) {
	for _, skew := range []time.Duration{10 * time.Minute, -10 * time.Minute} {
		h.setClock(t, f.target, skew)
		h.paths[component{agentPath, soleAgent}].Reset() // A new session checks certificates and heartbeats.
		time.Sleep(f.duration)
	}
	h.setClock(t, f.target, 0)
}

func (i *install) setClock(t *testing.T, process component, skew time.Duration) {
	t.Helper()
	err := i.SetClock(process.name, process.index, skew)
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip("needs vdso:", err)
	}
	must.NoError(t, err)
}

func injectNetwork(faults faultnet.Faults) func(*testing.T, *history, fault) {
	return func(_ *testing.T, h *history, f fault) {
		h.paths[f.target].SetFaults(faults)
		time.Sleep(f.duration)
		h.paths[f.target].SetFaults(faultnet.Faults{})
	}
}

// strandBridge delays a bridge's statements while its agents continue on the other bridge. The bridge then has writes
// that are older than the rows, and only the fence stops them.
func strandBridge(_ *testing.T, h *history, f fault) {
	stalled, other := h.bridges[f.target.index], h.bridges[1-f.target.index]
	h.connectAgentsTo(stalled.Agents)
	time.Sleep(2 * time.Second)

	h.paths[f.target].SetFaults(faultnet.Faults{Delay: f.duration})
	time.Sleep(time.Second)
	h.connectAgentsTo(other.Agents)
	time.Sleep(f.duration)
	h.paths[f.target].SetFaults(faultnet.Faults{})
	h.balanceAgents()
}

func loseResponses(_ *testing.T, h *history, f fault) {
	api := h.apis[accountNames()[f.target.index]]
	api.losesResponses.Store(true)
	time.Sleep(f.duration)
	api.losesResponses.Store(false)
}

func compactWatches(_ *testing.T, h *history, f fault) {
	resume := h.apis[accountNames()[f.target.index]].suspendWatches()
	time.Sleep(f.duration)
	resume()
}
