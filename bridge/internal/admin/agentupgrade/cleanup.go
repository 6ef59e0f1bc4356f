package agentupgrade

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// cleanupInterval exceeds requestTimeout, so the last patch of a crashed bridge has ended before the first cleanup.
const cleanupInterval = 20 * time.Second

// Store records which Deployments may need a cleanup. It is implemented by store.Store.
type Store interface {
	AddAgentUpgrade(ctx context.Context, u store.AgentUpgrade) error
	AgentUpgrades(ctx context.Context) ([]store.AgentUpgrade, error)
	DeleteAgentUpgrade(ctx context.Context, id string) error
}

// Run ends the upgrades that no bridge is working on, until ctx is done. A remaining gate would block every later
// rollout of its Deployment. Run never promotes a pod.
func (u *Upgrader) Run(ctx context.Context) error {
	for backoff.Sleep(ctx, cleanupInterval) == nil {
		queryCtx, cancel := context.WithTimeout(ctx, requestTimeout)
		rows, err := u.Store.AgentUpgrades(queryCtx)
		cancel()
		if err != nil {
			u.Log.Debug("cannot check for interrupted agent upgrades", "error", err)
		}
		for i, err := range mapConcurrently(rows, func(row store.AgentUpgrade) error { return u.cleanUp(ctx, row) }) {
			if err != nil && ctx.Err() == nil {
				u.Log.Warn("cannot clean up after an agent upgrade; retrying", "account", rows[i].Account, "error", err)
			}
		}
	}
	return nil
}

func (u *Upgrader) cleanUp(ctx context.Context, row store.AgentUpgrade) error {
	ctx, cancel := context.WithTimeout(call.WithCaller(ctx, call.Caller{User: row.User}), 2*requestTimeout)
	defer cancel()
	rec := &record{ID: row.ID, Bridge: row.Bridge, Expires: time.UnixMilli(row.ExpiresAt)}
	switch accounts, complete := u.Accounts(); {
	case !complete || u.isRunning(rec):
		return nil
	case !slices.ContainsFunc(accounts, func(a *linkv1.Account) bool { return a.GetName() == row.Account }):
		return u.Store.DeleteAgentUpgrade(ctx, row.ID)
	case len(u.sessions(row.Account)) == 0:
		return nil
	}
	c := &client{upgrader: u, account: row.Account, namespace: row.Namespace, name: row.Deployment, isPolling: true}
	s, err := c.read(ctx)
	if err != nil {
		c.switchSession()
		s, err = c.read(ctx)
	}
	if err == nil && s.isOwnedBy(rec) {
		u.Log.Info("ending an interrupted agent upgrade", "account", row.Account)
		err = c.repair(ctx, s)
	}
	if err != nil && reasoncode.FromError(err) != reasoncode.ResourceNotFound {
		return err
	}
	return u.Store.DeleteAgentUpgrade(ctx, row.ID)
}

// track records an upgrade before its first patch. Run deletes the record.
func (c *client) track(ctx context.Context, r *record) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return reasoncode.DatabaseUnavailable.Wrap(c.upgrader.Store.AddAgentUpgrade(ctx, store.AgentUpgrade{ID: r.ID,
		Account: c.account, Namespace: c.namespace, Deployment: c.name, Bridge: r.Bridge, User: call.CallerOf(ctx).User,
		ExpiresAt: r.Expires.UnixMilli()}))
}
