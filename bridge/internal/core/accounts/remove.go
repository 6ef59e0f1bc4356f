package accounts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/shell"
)

// Remove removes an account. If a built-in account takes the name, Remove waits for the return and deletes no rows; see
// ReturnOutcome. Otherwise, an agent that still declares the account adds it again in its next session.
//
// Remove returns the number of deleted rows and whether the account, or an approval to replace a built-in account with
// it, existed.
func (r *Registry) Remove(ctx context.Context, name string) (deleted int, found bool, err error) {
	needsReturn, err := r.needsReturn(ctx, name)
	if err != nil {
		return 0, false, err
	}
	if needsReturn {
		return 0, true, r.returnUntilPolled(ctx, name, store.CauseRemoval)
	}
	if deleted, found, err = r.removeImmediately(ctx, name); err != nil {
		return deleted, found, err
	}
	return deleted, found, r.AwaitFirstPoll(ctx, name) // An earlier call may have started a return.
}

// CheckRemoval returns the reason why a user must not remove or return an account now, or "". Removing an account that
// is bound to an agent's key would give the name, and its deploys, to any other agent that is waiting for it.
func (r *Registry) CheckRemoval(ctx context.Context, name string) (reason string, err error) {
	if r.policyFor(name).ReplaceAfter == 0 {
		return "", nil
	}
	if _, err := r.refreshLiveness(ctx); err != nil { // The agent may have just connected to another bridge.
		return "", err
	}
	return r.RemovalRejection(name), nil
}

// RemovalRejection is like CheckRemoval, but reads nothing from the database, so that a preview can cover a fleet.
func (r *Registry) RemovalRejection(name string) string {
	if r.policyFor(name).ReplaceAfter == 0 {
		return ""
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	existing := r.accounts[name]
	if existing == nil || existing.agent.Key == "" || r.accountWithSessions(existing).IsDisconnected() {
		return ""
	}
	return fmt.Sprintf(`cannot remove or release account %q: its agent %s is connected, and another agent `+
		`could take the name, which a replaceAfter policy protects. Stop that agent and retry after %s, or remove `+
		`the policy from the bridge configuration. To give the name to another cluster instead, run `+
		`"fairlead account allow-replacement %s --cluster ID"`,
		name, existing.DeclaringAgent, ReconnectTimeout, shell.Quote(name))
}

// RemoveDynamic is like Remove for a dynamic account. Connected agents finish Clouddriver's running tasks even if no
// built-in account takes the name. An account that has since been added to an agent configuration is not removed.
// RemoveDynamic does not wait for the first poll, so that a user can activate an account that Clouddriver never polls.
func (r *Registry) RemoveDynamic(ctx context.Context, name string) error {
	needsReturn, err := r.needsReturn(ctx, name)
	if err != nil || r.isInAgentConfiguration(name) {
		return err
	}
	if account, _ := r.Get(name); !needsReturn && !account.IsConnected() {
		_, _, err = r.removeImmediately(ctx, name)
		return err
	}

	err = r.returnAccount(ctx, name, store.CauseDynamicRemoval)
	if errors.Is(err, ErrReturnCanceled) && r.isInAgentConfiguration(name) {
		return nil
	}
	return err
}

func (r *Registry) isInAgentConfiguration(name string) bool {
	declaration := r.Declaration(name)
	return declaration != nil && declaration.GetDynamic() == 0
}

// removeImmediately drops an account from the list, and then deletes its rows from Clouddriver's tables.
func (r *Registry) removeImmediately(ctx context.Context, name string) (deleted int, found bool, err error) {
	if ret := r.returnOf(name); ret.Phase != "" {
		if !r.Has(name) { // The account has just returned, so its rows belong to the built-in account.
			_, err = r.builtIn.DeleteReservation(ctx, name)
			return 0, true, err
		}
		if _, err := r.opts.Store.DeleteReturn(ctx, ret); err != nil {
			return 0, true, err
		}
		if err := r.pollAfter(ctx, time.Now()); err != nil {
			return 0, true, err
		}
	}

	if found, err = r.opts.Store.MarkAccountRemoving(ctx, name); err != nil {
		return 0, found, err
	}
	if !found {
		found, err = r.builtIn.DeleteReservation(ctx, name)
		return 0, found, err
	}
	r.notifyRemovalListener(name)
	r.mu.Lock()
	r.deleteEntry(name)
	r.removalsInProgress[name] = true
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		delete(r.removalsInProgress, name)
		r.removals++
		r.changedNames.Add(name)
		r.mu.Unlock()
	}()
	if _, err := r.builtIn.DeleteReservation(ctx, name); err != nil {
		return 0, true, err
	}
	if deleted, err = r.opts.Cache.RemoveAccount(ctx, name); err != nil {
		return deleted, true, err
	}
	r.opts.Log.Info("account removed", "account", name, "rows", deleted)
	r.mu.Lock()
	onlyBridge := len(r.opts.Directory.OtherBridges()) == 0
	if !onlyBridge {
		r.tombstones[name] = time.Now()
	}
	r.mu.Unlock()
	if !onlyBridge {
		return deleted, true, nil
	}
	return deleted, true, r.opts.Store.DeleteAccount(ctx, name)
}

// purgeTombstones deletes the database rows that mark accounts as removed, once every bridge has had time to see them.
// The delay is needed because a bridge treats a missing row as a sign that the database was restored. That bridge would
// make its agents declare the account again.
func (r *Registry) purgeTombstones(ctx context.Context) error {
	var due []string
	r.mu.Lock()
	for name, since := range r.tombstones {
		if time.Since(since) > tombstoneTTL {
			due = append(due, name)
		}
	}
	r.mu.Unlock()
	for _, name := range due {
		if err := r.opts.Store.DeleteAccount(ctx, name); err != nil {
			return err
		}
		r.mu.Lock()
		delete(r.tombstones, name)
		r.mu.Unlock()
	}
	return nil
}

// CheckAgentRemoval returns the reason why an agent must not remove an account that belongs to another agent, or "".
func (r *Registry) CheckAgentRemoval(ctx context.Context, name string, key identity.AgentKey) (string, error) {
	if r.policyFor(name).ReplaceAfter == 0 {
		return "", nil
	}
	if err := r.pollAfter(ctx, time.Now()); err != nil { // Another bridge may have just replaced the agent.
		return "", err
	}
	stored := r.findEntry(name).toStored()
	if stored == nil || stored.BelongsTo(key) {
		return "", nil
	}
	return "the account belongs to another agent: " + stored.DeclaringAgent, nil
}
