package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Target returns the state of this bridge for the doctor's checks. It reads only memory.
func (m *Monitor) Target() *doctor.Target {
	target := &doctor.Target{
		Config:             m.opts.Config,
		ConfigReloadFailed: m.opts.IsConfigInvalid(),
		DatabaseAddress:    m.opts.Store.Address(),
		CacheLag:           new(m.CacheLag()),
		BridgeVersion:      m.opts.Version,
		Plugin:             m.pluginStatus(),
		AccountsHeader:     m.accountsHeader(),
		Agents:             m.agents(),
		Certificates:       m.certificates(),
		Reports:            m.reports(),
		WriteFailures:      m.opts.Store.WriteFailures(),
		Now:                time.Now(),
	}
	if state := m.database.Load(); state != nil {
		target.Database, target.DatabaseLatency = state, state.latency()
	}
	return target
}

func (m *Monitor) pluginStatus() *doctor.PluginStatus {
	activity := m.opts.PluginCallers.Activity()
	p := &doctor.PluginStatus{
		Version:            activity.PluginVersion,
		Connected:          activity.CallInProgress,
		LastRequestAt:      activity.LastRequestAt,
		Rejection:          activity.Rejection,
		ListeningSince:     m.opts.StartedAt,
		IsRemote:           m.opts.Config.Plugin.MutualTLS,
		SelfCheck:          m.opts.Plugin().SelfCheck(),
		CacheReads:         m.opts.Plugin().CacheReads(),
		TaskRepositories:   m.opts.Plugin().TaskRepositories(),
		WebServers:         m.opts.Plugin().WebServers(),
		MarkerError:        m.opts.CacheProber.WriteError(),
		SilentClouddrivers: m.silentClouddrivers(),
	}
	if activity.EverCalled {
		p.LastCallAt = activity.IdleSince
	}
	for _, findings := range m.opts.Peers.RemoteProblems() {
		if slices.Contains(findings, pluginIsConnected()) {
			m.remotePluginSeenAt.Store(time.Now().UnixNano())
		}
	}
	p.IsConnectedElsewhere = time.Since(time.Unix(0, m.remotePluginSeenAt.Load())) < pluginMoveTimeout
	return p
}

// pluginMoveTimeout is how long it takes to learn that a plugin has moved from one bridge to another.
const pluginMoveTimeout = 20 * time.Second

// pluginIsConnected returns the finding with which a bridge reports its plugin to other bridges.
func pluginIsConnected() problem.Finding {
	return problem.Finding{Check: doctor.CheckPlugin, Level: problem.OK, Code: reasoncode.Succeeded}
}

// accountsHeader returns the plugin's measurement of the header that lists the allowed accounts, or nil.
func (m *Monitor) accountsHeader() *doctor.AccountsHeader {
	usage, ok := m.opts.Plugin().HeaderUsage()
	if !ok {
		return nil
	}
	return &doctor.AccountsHeader{AccountCount: usage.AccountCount, SizeBytes: usage.AccountNamesBytes,
		LimitBytes: usage.LimitBytes, IsRemoved: usage.IsRemoved}
}

// agents returns the agents that are rejected for their version. The result is never nil.
func (m *Monitor) agents() []doctor.AgentStatus {
	list := []doctor.AgentStatus{}
	for _, a := range m.opts.Sessions.UnsupportedAgents.List() {
		list = append(list, doctor.AgentStatus{Name: a.Agent.GetName(), Version: a.Agent.GetVersion(),
			OutdatedReason: a.Reason, Rejected: true})
	}
	return list
}

func (m *Monitor) certificates() (list []doctor.Certificate) {
	if c, err := m.opts.Trust.Certificate(); err == nil && c.Leaf != nil {
		description := "the bridge"
		if file := m.opts.Config.Agents.TLS.CertFile; file != "" {
			description = fmt.Sprintf("agents.tls.certFile (%s)", file)
		}
		list = append(list, doctor.Certificate{Description: description, Leaf: c.Leaf})
	}
	if file := m.opts.Config.Plugin.TLS.CertFile; file != "" {
		if c, err := m.opts.Trust.PluginCertificate(); err == nil && c.Leaf != nil {
			list = append(list, doctor.Certificate{Description: fmt.Sprintf("plugin.tls.certFile (%s)", file),
				Leaf: c.Leaf, Clients: "plugins"})
		}
	}
	return list
}

// reports returns the findings that components produce themselves. The result is never nil.
func (m *Monitor) reports() []problem.Finding {
	reports := append([]problem.Finding{},
		slices.Concat(m.opts.Peers.Problems(), m.opts.Plugin().Problems(), m.opts.Sessions.Problems.Findings(),
			m.opts.Sessions.CacheChecks.Findings(), m.opts.Sessions.Admission.Findings(),
			m.opts.Sessions.Settings.Findings(time.Now()), m.tableNamespaceConflicts())...)
	add := func(check string, level problem.Level, code reasoncode.Code, text, fix string) {
		reports = append(reports, problem.Finding{Check: check, Level: level, Code: code, Text: text, Fix: fix})
	}
	if ready, reason := m.Readiness(); !ready {
		add(doctor.CheckStarted, problem.Warning, reasoncode.NotReady, reason, "if this persists, check the bridge's log")
	}
	if err := m.opts.MetricsErr(); err != nil {
		add(doctor.CheckMetrics, problem.Warning, reasoncode.MetricsUnavailable,
			"cannot serve metrics on metrics.address: "+err.Error(),
			"free the port, or set another address and restart the bridge")
	}
	if p := m.opts.Trust.KeyFileProblem(); p != nil {
		add(doctor.CheckKeyFile, problem.Fault, reasoncode.InvalidConfiguration, p.Text, p.Fix)
	}
	for _, err := range m.opts.Trust.Problems() {
		add(doctor.CheckCertificate, problem.Warning, reasoncode.InvalidConfiguration, err.Error(),
			"replace the file, which the bridge reloads within a minute")
	}
	if text := m.opts.PluginCallers.ExpiryWarning(); text != "" {
		add(doctor.CheckCertificate, problem.Warning, reasoncode.Expiring, text,
			`run "fairlead plugin certificate" to issue a new one`)
	}
	return reports
}
