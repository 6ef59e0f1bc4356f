package accounts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file implements Policy.ReplaceAfter. The agents of such accounts share a token, and an agent can report any
// cluster. Only its key proves which agent it is, so the account is bound to that key. Another key gets the account
// only after a long disconnection, which is how a rebuilt cluster returns.

// maxReconnectDelay is how long an agent can take to reconnect after an outage. It exceeds the agent's default backoff.
const maxReconnectDelay = 3 * time.Minute

// agentBindingJSONKey is an extra JSON key in a stored declaration. Older bridges ignore it.
const agentBindingJSONKey = "@agent"

// agentBinding names the only agent that may declare an account. The zero value means that there is none yet.
type agentBinding struct {
	// Key is identity.AgentKey.ID.
	Key string `json:"key"`
	// SinceMillis is when the key was bound. It protects the account until every bridge has seen the agent's session.
	SinceMillis int64 `json:"since"`
}

// decodeAgentBinding returns the binding in a stored declaration.
func decodeAgentBinding(declaration string) (agentBinding, error) {
	var row struct {
		Binding agentBinding `json:"@agent"`
	}
	err := json.Unmarshal([]byte(declaration), &row)
	return row.Binding, err
}

// keyedDeclaration is a declaration with the key of the agent that sent it.
type keyedDeclaration struct {
	declaration *linkv1.Account
	key         identity.AgentKey
	// hasDefinition is the result of Registry.hasDefinition.
	hasDefinition bool
}

func (c keyedDeclaration) name() string    { return c.declaration.GetName() }
func (c keyedDeclaration) isDynamic() bool { return c.declaration.GetDynamic() != 0 }

// hasDefinition reports whether a declaration of a name under replaceAfter competes with a dynamic account. That
// account is in the registry only after an agent has served it.
func (r *Registry) hasDefinition(dynamicAccounts DynamicAccounts, c keyedDeclaration) (bool, error) {
	if c.isDynamic() || r.policyFor(c.name()).ReplaceAfter == 0 {
		return false, nil
	}
	info, err := describeDynamic(dynamicAccounts, c.name())
	return info.Exists, err
}

// checkAgentKey returns the reason to reject an agent that cannot be distinguished from others, or "".
func (r *Registry) checkAgentKey(c keyedDeclaration) string {
	if c.key.ID != "" || c.isDynamic() || r.policyFor(c.name()).ReplaceAfter == 0 {
		return ""
	}
	return fmt.Sprintf("name: the policy of account %q has replaceAfter, which requires an agent certificate, but this agent "+
		"presented only its token; set clouddriver.tls.pin and clouddriver.auth.certificateSecret", c.name())
}

// matchesAgent reports whether the agent binding of an existing account admits a declaration.
func (r *Registry) matchesAgent(existing *accountEntry, c keyedDeclaration) bool {
	if r.policyFor(c.name()).ReplaceAfter == 0 {
		return true
	}
	bound := existing.Declaration
	isOtherCluster := !clusterid.IsSame(bound.GetCluster(), c.declaration.GetCluster())
	if isOtherCluster && isMoveApproved(bound, c.declaration) {
		return true
	}
	if bound.GetDynamic() != 0 {
		return c.isDynamic() // The bridges choose the agents of a dynamic account.
	}
	return existing.agent.Key == "" || existing.agent.Key == c.key.ID
}

// agentBindingAfter returns the binding to store with an accepted declaration. existing is nil for a new account.
func (r *Registry) agentBindingAfter(existing *accountEntry, c keyedDeclaration) agentBinding {
	if c.isDynamic() {
		return agentBinding{}
	}
	if existing != nil && existing.agent.Key == c.key.ID {
		return existing.agent // Bridges load a new policy at different times, so one without it keeps the binding.
	}
	if r.policyFor(c.name()).ReplaceAfter == 0 {
		return agentBinding{}
	}
	return agentBinding{Key: c.key.ID, SinceMillis: time.Now().UnixMilli()}
}

// isReplaceable reports whether a declaration may replace an existing account's agent and cluster. The caller must hold
// r.mu.
func (r *Registry) isReplaceable(existing *accountEntry, c keyedDeclaration, now time.Time) bool {
	replaceAfter := r.policyFor(c.name()).ReplaceAfter
	if replaceAfter == 0 || c.isDynamic() || r.opts.Directory.IsServed(c.name()) {
		return false
	}
	if c.hasDefinition {
		return false // The name is reserved until a user removes the dynamic account.
	}
	if len(c.declaration.GetCluster()) == 0 || c.declaration.GetClusterUnverified() {
		return false // Groups could not tell the new cluster from the previous one.
	}

	// The new agent's session shows that agents can reach the bridges, so the previous agent could have reconnected.
	reachableSince := latest(c.key.VerifiedAt, r.opts.Directory.PollingSince())
	if now.Sub(reachableSince) < min(replaceAfter, maxReconnectDelay) {
		return false
	}
	disconnectedAt := r.disconnectedSince(existing)
	if disconnectedAt.IsZero() {
		disconnectedAt = reachableSince
	}
	return now.Sub(disconnectedAt) >= replaceAfter
}

// disconnectedSince returns when an account without a session last had an agent, or zero if that is unknown.
func (r *Registry) disconnectedSince(a *accountEntry) time.Time {
	if a.agent.SinceMillis == 0 {
		return r.lastSeen(a)
	}
	return latest(r.lastSeen(a), time.UnixMilli(a.agent.SinceMillis))
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// refreshForReplacement calls refreshLiveness if a declaration would replace an account according to the state in
// memory. Otherwise it returns the zero time, at which no account is replaceable.
func (r *Registry) refreshForReplacement(ctx context.Context, c keyedDeclaration) (time.Time, error) {
	r.mu.Lock()
	existing := r.accounts[c.name()]
	isDue := !r.matchesBinding(existing, c) && r.isReplaceable(existing, c, time.Now())
	r.mu.Unlock()
	if !isDue {
		return time.Time{}, nil
	}
	return r.refreshLiveness(ctx)
}

// refreshLiveness reloads the sessions and accounts, and returns the time to compare their last-seen times with. Those
// come from both the local clock and the database clock, so it returns whichever is behind.
func (r *Registry) refreshLiveness(ctx context.Context) (time.Time, error) {
	if err := errors.Join(r.opts.Directory.Refresh(ctx), r.poll(ctx)); err != nil {
		return time.Time{}, err
	}
	clock, err := r.opts.Store.NowMillis(ctx)
	if err != nil {
		return time.Time{}, err
	}
	now := time.Now()
	if database := time.UnixMilli(clock); database.Before(now) {
		return database, nil
	}
	return now, nil
}

// describeAgentConflict returns the reason to reject a declaration of an account whose policy has replaceAfter. The
// text is stored, so it has no countdown and survives a routine reconnect. The caller must hold r.mu.
func (r *Registry) describeAgentConflict(existing *accountEntry, c keyedDeclaration) string {
	if c.hasDefinition || existing.Declaration.GetDynamic() != 0 {
		return fmt.Sprintf(`name: %q is the name of a dynamic account. Rename this agent's account, or run `+
			`"fairlead account remove %s --yes" to delete the dynamic account`, c.name(), shell.Quote(c.name()))
	}

	replaceAfter := r.policyFor(c.name()).ReplaceAfter
	owner := fmt.Sprintf("name: account %q belongs to agent %s", c.name(), existing.DeclaringAgent)
	conditions := fmt.Sprintf("the account has been disconnected for %s (accounts.policies[].replaceAfter) and this "+
		"agent has waited for %s", replaceAfter, min(replaceAfter, maxReconnectDelay))
	if clusterid.IsSame(existing.Declaration.GetCluster(), c.declaration.GetCluster()) {
		return fmt.Sprintf("%s. This agent is in the same cluster, but has a different key. It takes over after the "+
			"other agent has stopped, %s", owner, conditions)
	}
	if existing.agent.Key != c.key.ID && !r.accountWithSessions(existing).IsDisconnected() {
		return owner + ", which is connected for another cluster. Two agents use one account name; " +
			"rename the account of one agent, or remove one agent"
	}
	return fmt.Sprintf(`%s in another cluster. If the cluster was rebuilt, waiting is enough: this agent takes `+
		`over after %s. To skip the wait, run "%s"`, owner, conditions,
		clusterid.ApprovalCommand(c.name(), c.declaration.GetCluster()))
}

// IsRejectionOutdated reports whether an agent's declaration of a name under replaceAfter would now be rejected for
// another reason, or no longer competes with a dynamic account.
func (r *Registry) IsRejectionOutdated(dynamicAccounts DynamicAccounts, name, instance string) bool {
	r.mu.Lock()
	conflict := r.clusterConflicts[clusterConflictKey{name, instance}]
	r.mu.Unlock()
	if conflict == nil {
		return false
	}
	hasDefinition, err := r.hasDefinition(dynamicAccounts, conflict.rejected)
	if err != nil {
		return false
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.removalsInProgress[name] {
		return false
	}
	if hasDefinition != conflict.rejected.hasDefinition {
		return true
	}
	existing := r.accounts[name]
	if existing == nil || conflict.rejected.isDynamic() || r.policyFor(name).ReplaceAfter == 0 {
		return false
	}
	return r.describeAgentConflict(existing, conflict.rejected) != conflict.reason
}

// CheckAgentRemoval returns the reason why an agent must not remove an account that belongs to another agent, or "".
func (r *Registry) CheckAgentRemoval(ctx context.Context, name string, key identity.AgentKey) (string, error) {
	if r.policyFor(name).ReplaceAfter == 0 {
		return "", nil
	}
	if err := r.pollAfter(ctx, time.Now()); err != nil { // Another bridge may have just replaced the agent.
		return "", err
	}
	existing := r.findEntry(name)
	c := keyedDeclaration{declaration: &linkv1.Account{Name: name}, key: key}
	if existing == nil || r.matchesAgent(existing, c) {
		return "", nil
	}
	return "the account belongs to another agent: " + existing.DeclaringAgent, nil
}
