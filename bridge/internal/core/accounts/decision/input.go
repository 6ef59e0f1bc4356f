package decision

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/permission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Name is the state of an account name. All of it but Lookup is in every bridge's memory.
type Name struct {
	// Account is nil if the registry has no such account.
	Account *Account
	// IsAccountUnknown is true if a nil Account may be outdated, because the database could not be read.
	IsAccountUnknown bool
	// IsRemoving is true while this bridge deletes the account's row.
	IsRemoving bool
	// IsReturned is true if a user has returned the name to the built-in provider, and has not resumed it.
	IsReturned bool
	// IsReserved is true if the name has a reservation.
	IsReserved bool

	Dynamic DynamicAccount
	// IsDynamicUnknown is true until the dynamic accounts are loaded.
	IsDynamicUnknown bool
	// UnservableReason is the reason why the agent must not serve the dynamic account, or "".
	UnservableReason string

	Policy   Policy
	Liveness Liveness
	Quota    Quota

	// Lookup is nil until a verdict has asked for it.
	Lookup *Lookup
}

// Account is what the registry stores for a name.
type Account struct {
	Declaration *linkv1.Account
	// DeclaringAgent is the agent that last declared the account.
	DeclaringAgent string
	Owner          Owner
	Agent          AgentBinding
}

// AgentBinding names the only agent that may declare an account. The zero value means that there is none yet.
type AgentBinding struct {
	// Key is identity.AgentKey.ID.
	Key string `json:"key"`
	// SinceMillis is when the key was bound. It protects the account until every bridge has seen the agent's session.
	SinceMillis int64 `json:"since"`
}

// DynamicAccount describes the dynamic account of a name. It is the zero value if there is none.
type DynamicAccount struct {
	Exists bool
	// IsTeamOwned is true if a team supplied the account's kubeconfig.
	IsTeamOwned bool
	Labels      map[string]string
	// Definition has the stored settings as JSON, in the format of the agent configuration.
	Definition string
}

// Liveness describes the sessions of a stored account.
type Liveness struct {
	Now time.Time
	// IsCurrent is true if the sessions were just read from the database.
	IsCurrent bool
	// IsServed is true if the account has a session. IsDisconnected is true if none is expected within seconds either.
	IsServed, IsDisconnected bool
	// DisconnectedSince is zero if it is unknown.
	DisconnectedSince time.Time
	// PollingSince is since when the bridge has seen the sessions of all bridges without interruption.
	PollingSince time.Time
}

// Lookup is the part of a name's state that takes database queries.
type Lookup struct {
	// Group is the group whose name conflicts with the name, or "".
	Group string
	// CachedName is another account in Clouddriver's tables that differs from the name only by case, or "".
	CachedName string
	// Groups has the definitions of all groups. Only a manager's declarations need them.
	Groups []groupspec.Spec

	BuiltIn builtin.Conflict
	// Settings holds the settings of the built-in account. It is nil if they are unknown.
	Settings         *linkv1.Account
	IsServedByArmory bool
	// Definition is the stored dynamic account, or nil.
	Definition *StoredDefinition
}

// StoredDefinition is the row of a dynamic account.
type StoredDefinition struct {
	// IsMigrated is true if the account was adopted, imported, copied or migrated.
	IsMigrated  bool
	Permissions permission.Set
}

// Source is the entrance of a declaration.
type Source int

const (
	// FromAgent is an account that a connected agent declares. It can be a dynamic account that the agent was assigned.
	FromAgent Source = iota
	// FromUser is a user's own definition of a dynamic account.
	FromUser
	// FromBuiltIn is a new dynamic account that has the built-in account's own definition.
	FromBuiltIn
	// FromArmory is a new dynamic account that is migrated from the Armory Scale Agent.
	FromArmory
	// FromApproval is an operator's approval to replace a built-in account.
	FromApproval
	// FromJoin is the account that "agent join" is about to configure.
	FromJoin
	// FromRegistry is the stored account, which may have been accepted before a built-in account was reported.
	FromRegistry
)

// Declaration is a request to use a name.
type Declaration struct {
	Source Source
	Name   string

	// Account, Agent and Zone are set for FromAgent.
	Account     *linkv1.Account
	Agent, Zone string
	// Duplicate is an earlier account of the same agent whose name differs at most by case, or "".
	Duplicate string

	// Permissions is set for definitions and FromJoin.
	Permissions permission.Set
	// Replaces is the definition that FromUser changes. It is nil for a new account.
	Replaces *StoredDefinition
	// Approval is set for FromApproval.
	Approval builtin.Approval
}

// Identity is the identity of an agent. Other sources use the zero value.
type Identity struct {
	Subject string
	Key     identity.AgentKey
	// DenialReason is the reason why the identity does not allow the name. It is empty if it does.
	DenialReason string
	// Team has the account patterns of the team that issued the agent's token. Manager has those of a manager of either
	// role.
	Team, Manager []string
}
