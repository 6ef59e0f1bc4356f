// Package pluginapi implements the procedures that Clouddriver's plugin calls to report and inspect Clouddriver's own
// accounts. The core's package plugin authenticates the calls.
package pluginapi

import (
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
)

// Handler implements plugin.MigrationProcedures and plugin.AccountSelector.
type Handler struct {
	Scanner     AccountScanner
	Inspections *inspect.Dispatcher
	// Stopping is closed when the plugin endpoint starts to shut down.
	Stopping <-chan struct{}
}
