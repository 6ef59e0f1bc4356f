package viewsapi

import (
	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/inventory"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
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
		case !account.IsConnected():
			return inventory.Staleness{Reason: "the account is disconnected"}
		case registry.PauseReason(name) != "":
			return inventory.Staleness{Reason: "the account is paused"}
		case hasClusterProblem(account.Facts):
			return inventory.Staleness{Reason: "the account is degraded"}
		}
		return inventory.Staleness{ListFailures: account.Facts.GetListFailures()}
	}
}

// hasClusterProblem reports whether an account has a problem other than its list failures, such as rejected
// credentials.
func hasClusterProblem(facts *linkv1.Facts) bool {
	return facts.GetProblem() != "" &&
		(len(facts.GetListFailures()) == 0 || !reasoncode.Code(facts.GetProblemCode()).IsListFailure())
}
