package viewsapi

import (
	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
)

// Registry provides the state of the accounts that agents have declared, on all bridges.
type Registry interface {
	IsComplete() bool
	Get(name string) (accounts.Account, bool)
	PauseReason(name string) string
}

// StalenessFromRegistry returns a function for ApplicationsHandler.Staleness.
func StalenessFromRegistry(registry Registry) func(account string) inventory.Staleness {
	return func(name string) inventory.Staleness {
		account, isDeclared := registry.Get(name)
		switch {
		case !isDeclared && !registry.IsComplete():
			return inventory.Staleness{Reason: "the bridge has not loaded its accounts yet"}
		case !isDeclared: // Clouddriver polls the account itself.
			return inventory.Staleness{}
		case account.IsDisconnected():
			return inventory.Staleness{Reason: "the account is disconnected"}
		case registry.PauseReason(name) != "":
			return inventory.Staleness{Reason: "the account is paused"}
		case account.HasClusterProblem():
			return inventory.Staleness{Reason: "the account is degraded"}
		}
		return inventory.Staleness{ListFailures: account.Facts.GetListFailures()}
	}
}
