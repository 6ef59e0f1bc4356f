package accounthealth

import (
	"slices"

	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NoAccountsAdvice is what to do if there are no accounts. An account exists only after its agent has connected.
const NoAccountsAdvice = `if you just installed an agent, wait for the agent to connect ` +
	`("fairlead account list --watch"), or check its pod's logs. ` +
	`Otherwise, run "fairlead agent join --account NAME --enroll-within 1h"`

// Health is the health of an account. It is the value of the API's health field.
type Health string

// These are the values of Health. If several apply to an account, the order of precedence is Returning, Waiting,
// Disconnected, Degraded, Reconnecting, Paused, Frozen and Syncing.
const (
	// Healthy means that an agent serves the account and reports no problem, and that no kind is pending.
	Healthy Health = "healthy"
	// Degraded means that the account has a problem other than a missing agent, such as rejected credentials.
	Degraded Health = "degraded"
	// Disconnected means that an agent should serve the account and none does.
	Disconnected Health = "disconnected"
	// Reconnecting means that the account's last session ended seconds ago, without a known problem. Every agent
	// reconnects periodically, and operations wait meanwhile. Only a bridge can report this value.
	Reconnecting Health = "reconnecting"
	// Paused means that the account is intentionally not cached: it was paused, returned or deactivated.
	Paused Health = "paused"
	// Frozen means that the account works, but a freeze rejects changes.
	Frozen Health = "frozen"
	// Syncing means that operations work, but that the cache is not known to be complete. Every agent starts like this.
	Syncing Health = "syncing"
	// Waiting and Returning are the health of the states with those names.
	Waiting   = Health(StateWaiting)
	Returning = Health(StateReturning)
)

// All returns every value, the most severe first.
func All() []Health {
	return []Health{Disconnected, Degraded, Paused, Frozen, Returning, Waiting, Reconnecting, Syncing, Healthy}
}

// String returns the name to display, such as "Healthy".
func (h Health) String() string { return capitalize(string(h)) }

// NeedsAttention reports whether the account has an unintended problem. A pause or a freeze is intentional.
func (h Health) NeedsAttention() bool { return h == Degraded || h == Disconnected }

// ForAccount returns the health that the bridge reported for an account. An unknown value is never healthy.
func ForAccount(a *adminv1.Account) Health {
	if reported := Health(a.GetHealth()); slices.Contains(All(), reported) {
		return reported
	}
	return Degraded
}

// IsReconnecting reports whether a stale account is probably only between two sessions.
func IsReconnecting(a *adminv1.Account) bool { return a.GetHealth() == string(Reconnecting) }

// IsNotLoaded reports whether no agent serves the account because a connected agent cannot load it. Such an account
// lists that agent's bridge.
func IsNotLoaded(a *adminv1.Account) bool {
	code := reasoncode.Code(a.GetProblemCode())
	state := StateOf(a)
	hasNoAgent := state == StateRejected || state == StateStale
	return hasNoAgent && len(a.GetBridges()) > 0 && code != "" && code != reasoncode.DeclarationRejected
}

// ConnectionStatus returns the display text for an account's connection state, such as "Connected" or "Not assigned".
func ConnectionStatus(a *adminv1.Account) string {
	if IsNotLoaded(a) {
		return "Not loaded"
	}
	if IsReconnecting(a) {
		return "Connecting"
	}
	switch state := StateOf(a); state {
	case StateConnected, StatePaused:
		return StateConnected.Label()
	case StateReturned, StateRejected, StateWaiting, StateReturning:
		return state.Label()
	case "to_migrate", "activating":
		return "Connecting"
	case "inactive", "failed":
		return "Not assigned"
	case "to_deactivate", "deactivating", "deleting", "delete_failed":
		return "Removing"
	}
	return StateStale.Label()
}
