package status

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/bridge/internal/plugin"
)

// Problems says what is wrong, in sentences for a person.
func (m *Monitor) Problems() []string { return append(m.BridgeProblems(), m.AccountProblems()...) }

// BridgeProblems are those of the bridge and of what it depends on.
func (m *Monitor) BridgeProblems() (list []string) {
	if o := m.database.Load(); o != nil {
		list = append(list, fmt.Sprintf("the database %s has been unavailable for %s: %v", m.o.Store.Address(),
			time.Since(o.since).Round(time.Second), o.err))
	} else if m.o.Trust.HasAuthority() && !m.templates.Load() &&
		time.Since(m.o.Started) > templatesPatience {
		list = append(list, "nothing can be cached because Clouddriver has not created its cats_v1 template tables; "+
			"check that Clouddriver has started with sql.cache.enabled")
	}
	if err := m.o.MetricsErr(); err != nil {
		list = append(list, fmt.Sprintf(
			"cannot serve metrics on metrics.address: %v; free the port, or set another address and restart the bridge", err))
	}
	if m.o.ConfigInvalid() {
		// Not the error itself: it quotes the file, and Clouddriver's /health shows problems to everybody.
		list = append(list, fmt.Sprintf("the configuration file is invalid; the bridge is using its previous settings and would fail to restart. "+
			`For details, run "fairlead config check --bridge-config %s"`, m.o.Config.File))
	}
	if fault := m.o.Trust.KeyFileProblem(); fault != nil {
		list = append(list, fault.Text+". To fix this, "+fault.Fix)
	}
	list = append(list, m.o.Trust.Problems()...)
	if problem := m.o.PluginCallers.ExpiryWarning(); problem != "" {
		list = append(list, problem)
	}
	if age := m.o.Cache.OldestWriteAge(); age > doctor.MaxBacklog {
		list = append(list, fmt.Sprintf("cache updates have been waiting for the database for %s", age.Round(time.Second)))
	}
	return list
}

// AccountProblems say in one sentence that accounts do not work.
func (m *Monitor) AccountProblems() (list []string) {
	broken, example := 0, ""
	all, _, _ := m.o.Registry.List()
	for _, a := range all {
		if problem := a.Facts.GetProblem(); problem != "" && a.Connected() {
			if broken++; example == "" {
				example = fmt.Sprintf("%s: %s", a.Declared.GetName(), problem)
			}
		}
	}
	switch {
	case broken == 1:
		list = append(list, "account "+example)
	case broken > 1:
		list = append(list, fmt.Sprintf("%d accounts are degraded, including %s", broken, example))
	}
	return list
}

// PluginStatus returns the status that the plugin shows in Clouddriver's /health.
func (m *Monitor) PluginStatus() plugin.Status {
	all, connected := m.count()
	return plugin.Status{
		Version:           m.o.Version,
		Agents:            len(m.o.Sessions.Sessions()),
		Accounts:          all,
		AccountsConnected: connected,
		Problems:          append(m.Problems(), m.o.Groups.Problems()...),
	}
}

func (m *Monitor) count() (all, connected int) {
	list, _, _ := m.o.Registry.List()
	for _, a := range list {
		if a.Connected() {
			connected++
		}
	}
	return len(list), connected
}
