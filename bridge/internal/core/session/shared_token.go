package session

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

// This file keeps the credentials of dynamic accounts away from agents that serve only their own accounts.

// dynamicAccountsMetadataKey has the value "false" if the agent's configuration disables dynamic accounts. It is
// metadata, so that the limit is known before the session exists.
const dynamicAccountsMetadataKey = "fairlead-dynamic-accounts"

// restrictIdentity completes the identity of a new session. isShared reports whether the agents of different clusters
// share the identity.
func (s *Service) restrictIdentity(ctx context.Context, id identity.Identity) (_ identity.Identity, isShared bool) {
	isShared = s.cfg.Accounts.CoversReplaceableAccounts(id.Patterns)
	id.AuthenticatedAt = time.Now()
	id.OwnAccountsOnly = isShared || metadataValue(ctx, dynamicAccountsMetadataKey) == "false"
	return id, isShared
}

// reconnectIfPolicyChanged drains a session for which restrictIdentity would now have another result.
func (sess *session) reconnectIfPolicyChanged() {
	if sess.isIdentityShared == sess.service.cfg.Accounts.CoversReplaceableAccounts(sess.identity.Patterns) {
		return
	}
	sess.updateStateMachine(func(now time.Time) {
		sess.stateMachine.Drain(now, nil, "accounts.policies[].replaceAfter has changed for the agent's accounts")
	})
}

// processOwner returns who may continue the sessions and operations of the agent process.
func (sess *session) processOwner() string {
	if sess.isIdentityShared {
		return sess.identity.Subject() + " " + sess.identity.AgentKey().ID
	}
	return sess.identity.Subject()
}

// servableDynamicAccounts returns what decides which dynamic accounts the agent may declare.
func (sess *session) servableDynamicAccounts() accounts.DynamicAccounts {
	all := sess.service.cfg.DynamicAccounts
	if all == nil || sess.identity.AcceptsDynamicAccounts() {
		return all
	}
	return unservableDynamicAccounts{all}
}

// unservableDynamicAccounts rejects the declaration of any dynamic account.
type unservableDynamicAccounts struct{ accounts.DynamicAccounts }

func (unservableDynamicAccounts) CheckServable(context.Context, string) (string, error) {
	return "the agent " + identity.OwnAccountsOnlyReason, nil
}
