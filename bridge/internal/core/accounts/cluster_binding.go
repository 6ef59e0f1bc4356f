package accounts

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/clusterid"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file binds an account name to its cluster. The binding is stored with the declaration and lasts until the
// account is removed, by a user or after accounts.removeAfter. A disconnected agent does not free the name. Otherwise
// an agent that was misconfigured with the name would take over the account, its pipelines and its rows whenever the
// correct agent restarts. See cluster_move.go and agent_binding.go for how a name moves to another cluster.

// clusterConflictKey identifies an agent instance and the account that it declared.
type clusterConflictKey struct{ account, instance string }

// clusterConflict is a rejected declaration. It is never modified.
type clusterConflict struct {
	rejected keyedDeclaration
	reason   string
}

// maxClusterConflicts limits the number of recorded conflicts. At the limit, all records are cleared, and the affected
// agents stay rejected until they declare their accounts again.
const maxClusterConflicts = 10_000

// checkBinding returns the reason to reject a declaration whose name is bound to another cluster or agent, and records
// the conflict. It returns "" if there is no conflict, or if the declaration replaces the account at the time now.
// existing is nil for a new account.
func (r *Registry) checkBinding(agent *linkv1.Agent, existing *accountEntry, c keyedDeclaration,
	now time.Time) (reason string, isReplacement bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := clusterConflictKey{c.name(), agent.GetInstance()}
	matches := r.matchesBinding(existing, c)
	if matches || r.isReplaceable(existing, c, now) {
		delete(r.clusterConflicts, key)
		return "", !matches
	}

	if len(r.clusterConflicts) >= maxClusterConflicts {
		clear(r.clusterConflicts)
	}
	reason = r.describeConflict(existing, c)
	r.clusterConflicts[key] = &clusterConflict{rejected: c, reason: reason}
	return reason, false
}

// describeConflict returns the reason to reject a declaration that matchesBinding rejects. The caller must hold r.mu.
func (r *Registry) describeConflict(existing *accountEntry, c keyedDeclaration) string {
	isUnderPolicy := r.policyFor(c.name()).ReplaceAfter > 0 && !c.isDynamic()
	if isUnderPolicy || c.hasDefinition {
		return r.describeAgentConflict(existing, c)
	}
	return fmt.Sprintf("name: %s. The existing cluster was declared by agent %s",
		clusterid.DescribeConflict(c.name(), existing.Declaration.GetCluster(), c.declaration.GetCluster()),
		existing.DeclaringAgent)
}

// HasClusterConflict reports whether an agent's declaration was rejected because the name is bound to another cluster.
func (r *Registry) HasClusterConflict(name, instance string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.clusterConflicts[clusterConflictKey{name, instance}] != nil
}

// IsConflictResolved reports whether an agent's declaration was rejected for a cluster conflict that no longer exists.
func (r *Registry) IsConflictResolved(name, instance string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	conflict := r.clusterConflicts[clusterConflictKey{name, instance}]
	if conflict == nil || r.removalsInProgress[name] {
		return false
	}
	existing := r.accounts[name]
	return r.matchesBinding(existing, conflict.rejected) || r.isReplaceable(existing, conflict.rejected, time.Now())
}

// MatchesBinding reports whether an agent and the cluster of its declaration may use the account's name now.
func (r *Registry) MatchesBinding(d *linkv1.Account, key identity.AgentKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.matchesBinding(r.accounts[d.GetName()], keyedDeclaration{declaration: d, key: key})
}

// matchesBinding reports whether a declaration satisfies both the agent binding and the cluster binding.
func (r *Registry) matchesBinding(existing *accountEntry, c keyedDeclaration) bool {
	if existing == nil {
		return !c.hasDefinition
	}
	if c.hasDefinition && existing.Declaration.GetDynamic() != 0 {
		return false
	}
	return r.matchesAgent(existing, c) && r.matchesCluster(existing.Declaration, c.declaration)
}

// matchesCluster reports whether d is for the cluster that the name is bound to, or for one that it may move to.
func (r *Registry) matchesCluster(bound, d *linkv1.Account) bool {
	if clusterid.IsSame(bound.GetCluster(), d.GetCluster()) || isMoveApproved(bound, d) {
		return true
	}
	if !hasNewCredentials(bound, d) {
		return false
	}
	if d.GetClusterUnverified() {
		return true // This may be the bound cluster with a new CA. The agent checks that before it uses the cluster.
	}
	return !r.opts.RequireMoveApproval
}

// hasNewCredentials reports whether a user has changed the credentials of the agent that served the bound cluster, or
// has redefined a dynamic account.
func hasNewCredentials(bound, d *linkv1.Account) bool {
	if bound.GetDynamic() != 0 && d.GetDynamic() != 0 {
		return true
	}
	return len(d.GetFormerCluster()) > 0 && clusterid.IsSame(bound.GetCluster(), d.GetFormerCluster())
}

// withClusterBinding returns the declaration to store, for a declaration that matchesBinding accepts.
func withClusterBinding(existing *accountEntry, d *linkv1.Account) *linkv1.Account {
	var bound *linkv1.Account
	if existing != nil {
		bound = existing.Declaration
	}
	next := proto.CloneOf(d)
	next.Cluster = clusterToBind(bound.GetCluster(), d)
	next.FormerCluster = nil
	next.ClusterUnverified = false
	next.ApprovedCluster = bound.GetApprovedCluster()
	next.MovedFrom = bound.GetMovedFrom()
	if !clusterid.IsSame(bound.GetCluster(), next.GetCluster()) {
		next.ApprovedCluster = ""
		next.MovedFrom = unapprovedOrigin(bound, next)
	}
	return next
}

// clusterToBind returns the identifiers to store. It preserves whatever the agent does not know.
func clusterToBind(bound []string, d *linkv1.Account) []string {
	declared := slices.Clone(d.GetCluster())
	if len(bound) == 0 {
		return declared
	}
	if len(declared) == 0 || d.GetClusterUnverified() {
		return bound
	}
	lacksUID := clusterid.UID(bound) != "" && clusterid.UID(declared) == ""
	if lacksUID && clusterid.IsSame(bound, declared) {
		return append(declared, clusterid.UID(bound))
	}
	return declared
}

// EnforcedBinding returns the only cluster that agents may use for an account, and the identifier of the cluster that
// it may move to. Both are empty if moves need no approval.
func (r *Registry) EnforcedBinding(name string) (bound []string, approved string) {
	if !r.opts.RequireMoveApproval {
		return nil, ""
	}
	d := r.Declaration(name)
	return d.GetCluster(), d.GetApprovedCluster()
}

// withBoundCluster adds the enforced binding to an account's settings. A rejection alone would come too late, because
// an agent uses new credentials before the bridge learns about them.
func (r *Registry) withBoundCluster(name string, settings *linkv1.AccountSettings) *linkv1.AccountSettings {
	bound, _ := r.EnforcedBinding(name)
	if len(bound) == 0 {
		return settings
	}
	result := &linkv1.AccountSettings{BoundCluster: bound}
	proto.Merge(result, settings)
	return result
}

// loadMissingAccounts queries the database for the declared accounts that are not in memory. Another bridge may have
// just bound one of their names to a cluster. If the query fails, loadMissingAccounts returns the names that it could
// not verify.
func (r *Registry) loadMissingAccounts(ctx context.Context, declared []*linkv1.Account) (unverified map[string]bool,
	err error) {
	var unknown []string
	r.mu.Lock()
	for _, d := range declared {
		if r.accounts[d.GetName()] == nil && !r.removalsInProgress[d.GetName()] && CheckName(d.GetName()) == "" {
			unknown = append(unknown, d.GetName())
		}
	}
	r.mu.Unlock()
	rows, err := r.opts.Store.Accounts(ctx, unknown)
	if err != nil {
		unverified = make(map[string]bool, len(unknown))
		for _, name := range unknown {
			unverified[name] = true
		}
		return unverified, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, row := range rows {
		if row.RemovalInProgress || r.accounts[row.Name] != nil || r.removalsInProgress[row.Name] {
			continue
		}
		a, err := decodeRow(row)
		if err != nil {
			continue // Skip the row. The next call to r.poll logs the error.
		}
		r.writeSeq++ // Count this as a write, so that a concurrent poll that missed the row does not drop it.
		a.lastWriteSeq = r.writeSeq
		r.putEntry(row.Name, a)
	}
	return unverified, nil
}
