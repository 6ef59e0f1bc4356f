package decision

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file binds a name to its cluster. A disconnected agent does not free the name. Otherwise an agent that was
// misconfigured with the name would take over the account, its pipelines and its rows whenever the correct agent
// restarts.
//
// Under Policy.ReplaceAfter, agents share a token, and an agent can report any cluster. Only its key proves which agent
// it is, so the name is also bound to that key. Another key gets the account only after a long disconnection, which is
// how a rebuilt cluster returns.
//
// A copy of a cluster has the same identifiers and the same key. The account's agent finds a copy, and declares its
// mark. The binding keeps that mark, so the copy remains a different cluster while the agent is disconnected.

// MaxReconnectDelay is how long an agent can take to reconnect after an outage. It exceeds the agent's default backoff.
const MaxReconnectDelay = 3 * time.Minute

// needsAgentKey reports whether the declaration is bound to its agent's key. The bridges choose the agents of a dynamic
// account.
func (d *decider) needsAgentKey() bool { return d.name.Policy.ReplaceAfter > 0 && !d.declaresDynamic() }

// competesWithDefinition reports whether a dynamic account reserves the name. That account is in the registry only
// after an agent has served it.
func (d *decider) competesWithDefinition() bool { return d.needsAgentKey() && d.name.Dynamic.Exists }

// checkAgentKey rejects an agent that cannot be distinguished from others.
func checkAgentKey(d *decider) *Verdict {
	if !d.needsAgentKey() || d.identity.Key.ID != "" {
		return nil
	}
	return reject(RuleAgentKey, "name: the policy of account %q has replaceAfter, which requires an agent certificate, but this agent "+
		"presented only its token; set clouddriver.tls.pin and clouddriver.auth.certificateSecret", d.declaration.Name)
}

// checkBinding rejects a declaration whose name is bound to another cluster or agent, unless it may replace them.
func checkBinding(d *decider) *Verdict {
	if d.needsAgentKey() && d.name.IsDynamicUnknown {
		return undecided(NeedsDynamicAccount)
	}
	if d.matchesBinding() {
		return nil
	}
	if !d.isReplaceable() {
		return rejectFor(RuleBinding, d.describeConflict())
	}
	if !d.name.Liveness.IsCurrent {
		return undecided(NeedsLiveness) // The account's agent may have just connected to another bridge.
	}
	d.accepted.IsReplacement = true
	return nil
}

func (d *decider) matchesBinding() bool {
	if d.name.Account == nil {
		return !d.competesWithDefinition()
	}
	if d.competesWithDefinition() && isDynamic(d.stored()) {
		return false
	}
	return d.matchesAgent() && d.matchesCluster()
}

func (d *decider) matchesAgent() bool {
	if d.name.Policy.ReplaceAfter == 0 {
		return true
	}
	bound, declared := d.stored(), d.declaration.Account
	if !IsSameCluster(bound, declared) && IsMoveApproved(bound, declared) {
		return true
	}
	if d.declaresDynamic() && isDynamic(bound) {
		return true
	}
	return d.name.Account.BelongsTo(d.identity.Key)
}

// BelongsTo reports whether an agent may have the account in its configuration under Policy.ReplaceAfter.
func (a *Account) BelongsTo(key identity.AgentKey) bool {
	if isDynamic(a.Declaration) {
		return false
	}
	return a.Agent.Key == "" || a.Agent.Key == key.ID
}

// matchesCluster reports whether the declaration is for the bound cluster, or for one that the name may move to.
func (d *decider) matchesCluster() bool {
	bound, declared := d.stored(), d.declaration.Account
	if IsSameCluster(bound, declared) || IsMoveApproved(bound, declared) {
		return true
	}
	if IsCopy(bound, declared) || !hasNewCredentials(bound, declared) {
		return false
	}
	// This may be the bound cluster with a new CA. The agent checks that before it uses the cluster.
	return declared.GetClusterUnverified()
}

// IsSameCluster reports whether a declaration may be for the cluster of a stored account.
func IsSameCluster(bound, declared *linkv1.Account) bool {
	return clusterid.IsSame(bound.GetCluster(), declared.GetCluster()) && !IsCopy(bound, declared)
}

// IsCopy reports whether a declaration comes from a known copy of the cluster of a stored account.
func IsCopy(bound, declared *linkv1.Account) bool {
	return slices.Contains(bound.GetCopyMarks(), declared.GetClusterMark())
}

// hasNewCredentials reports whether a user has changed the credentials of the agent that served the bound cluster, or
// has redefined a dynamic account.
func hasNewCredentials(bound, declared *linkv1.Account) bool {
	if isDynamic(bound) && isDynamic(declared) {
		return true
	}
	return len(declared.GetFormerCluster()) > 0 && clusterid.IsSame(bound.GetCluster(), declared.GetFormerCluster())
}

// IsMoveApproved reports whether an operator allows a stored account to move to the cluster of a declaration.
func IsMoveApproved(bound, declared *linkv1.Account) bool {
	return bound.GetApprovedCluster() != "" && HasClusterID(declared, bound.GetApprovedCluster())
}

// HasClusterID reports whether an identifier that an operator has given names the cluster of an account.
func HasClusterID(a *linkv1.Account, id string) bool {
	return slices.Contains(a.GetCluster(), id) || id == clusterid.CopyID(a.GetClusterMark())
}

// isReplaceable reports whether the declaration may replace the account's agent and cluster.
func (d *decider) isReplaceable() bool {
	liveness, declared := d.name.Liveness, d.declaration.Account
	if !d.needsAgentKey() || liveness.IsServed {
		return false
	}
	if d.competesWithDefinition() {
		return false // The name is reserved until a user removes the dynamic account.
	}
	if len(declared.GetCluster()) == 0 || declared.GetClusterUnverified() {
		return false // Groups could not tell the new cluster from the previous one.
	}

	// The new agent's session shows that agents can reach the bridges, so the previous agent could have reconnected.
	reachableSince := d.identity.Key.VerifiedAt
	if liveness.PollingSince.After(reachableSince) {
		reachableSince = liveness.PollingSince
	}
	if liveness.Now.Sub(reachableSince) < d.minAgentWait() {
		return false
	}
	disconnectedSince := liveness.DisconnectedSince
	if disconnectedSince.IsZero() {
		disconnectedSince = reachableSince
	}
	return liveness.Now.Sub(disconnectedSince) >= d.name.Policy.ReplaceAfter
}

// minAgentWait returns how long a new agent must be connected before it replaces another.
func (d *decider) minAgentWait() time.Duration {
	return min(d.name.Policy.ReplaceAfter, MaxReconnectDelay)
}

// describeConflict returns the reason to reject a declaration that does not match the binding. The text is stored, so
// it has no countdown and survives a routine reconnect.
func (d *decider) describeConflict() string {
	name, stored, declared := d.declaration.Name, d.name.Account, d.declaration.Account
	if IsCopy(d.stored(), declared) {
		return "name: " + clusterid.DescribeCopy(name, declared.GetClusterMark())
	}
	isSameCluster := IsSameCluster(d.stored(), declared)
	if d.declaresDynamic() && isSameCluster {
		return fmt.Sprintf(`name: account %q belongs to the configuration of agent %s, so it cannot be dynamic`, name,
			stored.DeclaringAgent)
	}
	if !d.needsAgentKey() {
		return fmt.Sprintf("name: %s. The existing cluster was declared by agent %s",
			clusterid.DescribeConflict(name, stored.Declaration.GetCluster(), declared.GetCluster()),
			stored.DeclaringAgent)
	}
	if d.competesWithDefinition() || isDynamic(d.stored()) {
		return fmt.Sprintf(`name: %q is the name of a dynamic account. Rename this agent's account, or run `+
			`"fairlead account remove %s --yes" to delete the dynamic account`, name, shell.Quote(name))
	}

	owner := fmt.Sprintf("name: account %q belongs to agent %s", name, stored.DeclaringAgent)
	conditions := fmt.Sprintf("the account has been disconnected for %s (accounts.policies[].replaceAfter) and this "+
		"agent has waited for %s", d.name.Policy.ReplaceAfter, d.minAgentWait())
	if isSameCluster {
		return fmt.Sprintf("%s. This agent is in the same cluster, but has a different key. It takes over after the "+
			"other agent has stopped, %s", owner, conditions)
	}
	if stored.Agent.Key != d.identity.Key.ID && !d.name.Liveness.IsDisconnected {
		return owner + ", which is connected for another cluster. Two agents use one account name; " +
			"rename the account of one agent, or remove one agent"
	}
	return fmt.Sprintf(`%s in another cluster. If the cluster was rebuilt, waiting is enough: this agent takes `+
		`over after %s. To skip the wait, run "%s"`, owner, conditions,
		clusterid.ApprovalCommand(name, declared.GetCluster()))
}

// nextAgentBinding returns the binding to store with an accepted declaration.
func (d *decider) nextAgentBinding() AgentBinding {
	if d.declaresDynamic() {
		return AgentBinding{}
	}
	if stored := d.name.Account; stored != nil && stored.Agent.Key == d.identity.Key.ID {
		return stored.Agent // Bridges load a new policy at different times, so one without it keeps the binding.
	}
	if !d.needsAgentKey() {
		return AgentBinding{}
	}
	return AgentBinding{Key: d.identity.Key.ID, SinceMillis: d.name.Liveness.Now.UnixMilli()}
}

// withClusterBinding returns a copy of an accepted declaration with the binding to store. bound is nil if the name has
// no binding.
func withClusterBinding(bound, declared *linkv1.Account) *linkv1.Account {
	next := proto.CloneOf(declared)
	next.Cluster = clusterToBind(bound.GetCluster(), declared)
	next.FormerCluster = nil
	next.ClusterUnverified = false
	next.ApprovedCluster = bound.GetApprovedCluster()
	next.MovedFrom = bound.GetMovedFrom()
	if !IsSameCluster(bound, next) {
		next.ApprovedCluster = ""
		next.MovedFrom = nil
	}
	return next
}

// marksToBind returns the marks to store with an accepted declaration. If the account moves to a copy, the previous
// cluster becomes a copy. Otherwise its agent would take the account back by reporting the new cluster.
func marksToBind(bound, declared *linkv1.Account) (clusterMark string, copyMarks []string) {
	copyMarks = clusterid.AddCopyMarks(bound.GetCopyMarks(), declared.GetCopyMarks()...)
	if IsCopy(bound, declared) {
		copyMarks = clusterid.AddCopyMarks(copyMarks, bound.GetClusterMark())
	}
	clusterMark = cmp.Or(declared.GetClusterMark(), bound.GetClusterMark())
	return clusterMark, slices.DeleteFunc(copyMarks, func(mark string) bool { return mark == clusterMark })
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
