package accounthealth

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Observation is what a bridge knows about one account name at one time. The name is registered, returning, returned,
// dynamic, waiting or rejected, or several of these.
type Observation struct {
	Name string
	Now  time.Time

	// Registered is nil unless an agent has declared the account.
	Registered *accounts.Account
	// Dynamic is nil unless the account is a dynamic account.
	Dynamic *store.DynamicAccount
	// Rejection is nil unless a bridge rejects a declaration of the account, or an agent cannot load it.
	Rejection *rejected.Account
	// WaitingAgent is nil unless an agent waits for the account's handover.
	WaitingAgent *rejected.Account
	// PausedAt is zero unless caching is paused. IsWaitingForArmory is true if that is because the Armory Scale Agent
	// serves the account.
	PausedAt           time.Time
	IsWaitingForArmory bool
	// ReturningSince is zero unless the account is returning to Clouddriver's built-in provider.
	ReturningSince time.Time
	// HasFailedPoll is true if Clouddriver's polls of a returning account have failed so far.
	HasFailedPoll bool
	// ReturnedAt is zero unless the account was returned to Clouddriver's built-in provider.
	ReturnedAt time.Time
	// HasBuiltIn is true if Clouddriver has a built-in account with the name. It matters only without an agent.
	HasBuiltIn bool

	Details
}

// Details is the part of an Observation that an Observer leaves empty, because it is too expensive for a scrape of
// the metrics. The metrics therefore raise no Alert for a problem that only these fields reveal.
type Details struct {
	// Lockout is the revoked or expired token that explains a disconnect, or nil.
	Lockout error
	// RepairPendingSince is zero unless the account's cached rows are being repaired.
	RepairPendingSince time.Time
	Poll               polls.AccountProblem
	Freeze             *adminv1.Freeze
	// KindsLive and KindsPending come from the session that caches the account. Both are empty if it was not asked.
	KindsLive, KindsPending []string
	// Retention is how long the account may be disconnected before it is removed, or zero.
	Retention time.Duration
	Bridge    Bridge
}

// Bridge is the state of the observing bridge.
type Bridge struct {
	Name string
	// AgentsAddress is the address that agents connect to, or "" if it is not configured.
	AgentsAddress string
	// CannotPublishSessions is true if the bridge cannot write its sessions to the database.
	CannotPublishSessions bool
	// IsRotatingCA is true if a new CA has been activated and the previous CA is not retired yet.
	IsRotatingCA bool
}

// unservedAgent returns the rejected or else the waiting declaration, or nil.
func (o *Observation) unservedAgent() *rejected.Account { return cmp.Or(o.Rejection, o.WaitingAgent) }

// IsConnected reports whether an agent serves the account on any bridge.
func (o *Observation) IsConnected() bool { return o.Registered != nil && o.Registered.IsConnected() }

// facts returns the agent's last report, or nil.
func (o *Observation) facts() *linkv1.Facts {
	if o.Registered == nil {
		return nil
	}
	return o.Registered.Facts
}
