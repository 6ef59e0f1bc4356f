package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// BridgeProblems returns the problems of this bridge and its dependencies. It reads only memory.
func (m *Monitor) BridgeProblems() []problem.Finding { return doctor.Problems(m.Target()) }

// PeerReport returns what other bridges learn from this one: its problems, its table namespace, and a passed check if
// it has a plugin. It omits that the bridge is starting, which is part of every rolling update.
func (m *Monitor) PeerReport() []problem.Finding {
	list := slices.DeleteFunc(m.BridgeProblems(), func(f problem.Finding) bool {
		if f.Check == capacity.CheckName {
			return true // Every bridge checks the capacity of all bridges.
		}
		return f.Code == reasoncode.NotReady && time.Since(m.opts.StartedAt) < startupGracePeriod
	})
	for _, f := range *m.fleetProblems.Load() {
		// These checks need a plugin's report, which only some standalone bridges have.
		if m.opts.Config.Plugin.MutualTLS && (f.Check == "accounts-permissions" || f.Check == "groups-orca") {
			list = append(list, f)
		}
	}
	if m.opts.Config.Plugin.MutualTLS {
		list = slices.Insert(list, 0, reportingFinding(m.opts.Plugin().ReportingClouddrivers()))
	}
	if !m.opts.Config.Cache.IsPolling() {
		list = append(list, m.tableNamespaceFinding())
	}
	if m.opts.PluginCallers.IsPluginConnected() {
		list = slices.Insert(list, 0, pluginIsConnected())
	}
	return list
}

// startupGracePeriod is how long a bridge may take to start before other bridges list that as a problem.
const startupGracePeriod = 45 * time.Second

// WithRemoteProblems appends the problems of other bridges to this bridge's problems. It omits those that are already
// listed, such as a problem with the shared database.
func (m *Monitor) WithRemoteProblems(local []problem.Finding) []problem.Finding {
	return mergeReports(local, m.opts.Peers.RemoteProblems())
}

// WithRemoteTeamProblems is like WithRemoteProblems, but appends only what a team may see.
func (m *Monitor) WithRemoteTeamProblems(local []problem.Finding, isVisible func(string) bool) []problem.Finding {
	reports := m.opts.Peers.RemoteProblems()
	for bridge, findings := range reports {
		reports[bridge] = problem.ForTeam(findings, isVisible)
	}
	return mergeReports(local, reports)
}

func mergeReports(local []problem.Finding, reports map[string][]problem.Finding) []problem.Finding {
	list := slices.Clone(local)
	for _, bridge := range slices.Sorted(maps.Keys(reports)) {
		for _, f := range reports[bridge] {
			if !f.IsProblem() || slices.ContainsFunc(list, func(l problem.Finding) bool { return covers(l, f) }) {
				continue
			}
			if f.Check != "peers" { // That check names both bridges.
				f.Text = "bridge " + bridge + ": " + f.Text
			}
			list = append(list, f)
		}
	}
	doctor.SortBySeverity(list)
	return list
}

// covers reports whether a listed finding makes another bridge's finding redundant. Bridges share the database, but get
// different errors from it.
func covers(listed, other problem.Finding) bool {
	if !listed.IsProblem() || listed.Check != other.Check || listed.Fix != other.Fix {
		return false
	}
	if listed.Level == problem.Warning && other.Level == problem.Fault {
		return false
	}
	return strings.HasSuffix(listed.Text, other.Text) || strings.HasPrefix(other.Check, "database-")
}

// SetFleetProblems stores the problems of all accounts, groups and tokens for callers that cannot query the database.
func (m *Monitor) SetFleetProblems(list []problem.Finding) { m.fleetProblems.Store(&list) }

// RecentProblems returns BridgeProblems and the last stored problems of the fleet.
func (m *Monitor) RecentProblems() []problem.Finding {
	return append(m.BridgeProblems(), *m.fleetProblems.Load()...)
}

// healthProblems returns the problems that make the bridge degraded: faults, and warnings about the bridge itself.
func (m *Monitor) healthProblems() []problem.Finding {
	return slices.DeleteFunc(m.RecentProblems(), func(f problem.Finding) bool {
		return f.Level != problem.Fault && f.Check != doctor.CheckCertificate && f.Check != doctor.CheckMetrics
	})
}

// Problems returns the sentences that the probes show to an authenticated caller.
func (m *Monitor) Problems() (list []string) {
	for _, f := range m.healthProblems() {
		list = append(list, f.String())
	}
	return list
}

// PluginProblems returns the sentences that the plugin shows in Clouddriver's /health. That page needs no
// authentication, so it gets only the check and the reason code of each problem.
func (m *Monitor) PluginProblems() (list []string) {
	for _, f := range m.healthProblems() {
		list = append(list, fmt.Sprintf(`the check %s reports %s; for details, run "fairlead status"`, f.Check, f.Code))
	}
	return append(slices.Compact(list), m.opts.Groups.Directory.Problems()...)
}
