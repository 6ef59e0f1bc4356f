package bridge

import (
	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/agentupgrade"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/statusapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	"github.com/fairlead/fairlead/bridge/internal/admin/metrics"
	"github.com/fairlead/fairlead/bridge/internal/admin/status"
	"github.com/fairlead/fairlead/bridge/internal/core"
)

// adminPart holds the components through which people watch and change a bridge: the admin API, the console, the
// probes and the metrics.
type adminPart struct {
	*core.Core

	groups     groupPart
	migrations *migrationPart

	inventoryIndex  *inventory.Index
	agentUpgrader   *agentupgrade.Upgrader
	accountObserver *accounthealth.Observer
	statusMonitor   *status.Monitor
	statusAPI       *statusapi.StatusHandler
	metricsServer   *metrics.Server
}

// attachAdmin creates the admin and metrics endpoints, and attaches them to the core.
func attachAdmin(c *core.Core, groups groupPart, migrations *migrationPart) error {
	a := &adminPart{Core: c, groups: groups, migrations: migrations}
	a.inventoryIndex = a.newInventoryIndex()
	a.buildMonitoring()
	server, err := a.newServer()
	if err != nil {
		return err
	}
	a.registerMetrics()

	c.AttachMonitor(a.statusMonitor)
	c.AddTasks(core.BeforeDatabase, server.Run, a.metricsServer.Run, a.statusMonitor.WatchDatabase)
	c.AddTasks(core.UntilStopped, a.agentUpgrader.Run, a.statusMonitor.AwaitTemplateTables, a.statusAPI.Run,
		a.statusAPI.Manifests.Run)
	if !c.Config.Cache.IsPolling() {
		c.AddTasks(core.UntilStopped, a.inventoryIndex.Run)
	}
	return nil
}
