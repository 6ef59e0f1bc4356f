package accounts

import (
	"time"

	"github.com/fairlead/fairlead/internal/cachefields"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Account describes one account: the declaration that its agent sent (Declaration), and the sessions that serve it.
type Account struct {
	Declaration *linkv1.Account
	// Facts is the latest cluster information from an agent, or nil if none was reported.
	Facts *linkv1.Facts
	// DeclaringAgent is the agent that last declared the account.
	DeclaringAgent string
	// ProblemSince is when this bridge first saw a problem with the account. It is zero if no problem is reported.
	ProblemSince time.Time
	// LastSeen is when the account's last session ended, by the database clock. It is zero if there was no session.
	LastSeen time.Time
	// ConnectedSince is when the oldest open session that serves the account started, or zero if there is none.
	ConnectedSince time.Time
	// LocalSessionIDs holds the sorted IDs of the sessions on this bridge that serve the account.
	LocalSessionIDs []string
	// OtherBridges holds the sorted names of the other bridges with a session that serves the account.
	OtherBridges []string
	// IsReconnecting is true if the account has no session, but had one within ReconnectTimeout.
	IsReconnecting bool
	// IsPolled is true if Clouddriver fills the cache itself, so that the agent watches no kinds.
	IsPolled bool
}

// CacheFields returns the setting of the agent that last reported the cluster. isKnown is false if no agent has.
func (a Account) CacheFields() (mode cachefields.Mode, isKnown bool) {
	if text := a.Facts.GetCacheFields(); text != "" {
		mode, _ = cachefields.ParseMode(text) // Any other value counts as unset.
	}
	return mode, mode != "" || a.Facts.GetServerVersion() != ""
}

// IsConnected reports whether an agent serves the account on any bridge.
func (a Account) IsConnected() bool { return len(a.LocalSessionIDs) > 0 || len(a.OtherBridges) > 0 }
