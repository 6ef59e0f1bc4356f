package accounts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/shell"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file binds an account's name to its cluster. The binding is part of the declaration that the database keeps, and
// ends with the account: when a person removes it, or after accounts.removeAfter. That no agent is there frees no name:
// an agent that was given a wrong one would get the account, its pipelines and its rows whenever the right one
// restarts.

// contestant is an agent that wants an account.
type conflictKey struct{ account, instance string }

// maximumContested bounds what is remembered of refusals. Beyond, all is forgotten: those agents are refused until they
// declare again.
const maxConflicts = 10_000

// contest says why an agent may not declare the account: its name is bound to another cluster.
func (r *Registry) checkClusterBinding(agent *linkv1.Agent, d *linkv1.Account) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := conflictKey{d.GetName(), agent.GetInstance()}
	existing := r.accounts[key.account]
	if existing == nil || matchesBinding(existing.Declared, d) {
		delete(r.conflicts, key)
		return ""
	}
	if len(r.conflicts) >= maxConflicts {
		clear(r.conflicts)
	}
	r.conflicts[key] = d
	return fmt.Sprintf("name: account %q already belongs to a different cluster, declared by agent %s (existing cluster %s, this cluster %s); choose another name. "+
		`To reassign the name to this cluster, stop the agents that use it for the other cluster and run "fairlead account remove %s --yes"`,
		key.account, existing.Agent, formatCluster(existing.Declared.GetCluster()), formatCluster(d.GetCluster()),
		shell.Word(key.account))
}

// Contests tells whether an account was refused to an agent because its name is bound to another cluster.
func (r *Registry) HasClusterConflict(name, instance string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.conflicts[conflictKey{name, instance}] != nil
}

// Vacated tells that an account was refused to an agent because its name was bound to another cluster, and that it is
// so no more.
func (r *Registry) IsConflictResolved(name, instance string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := r.conflicts[conflictKey{name, instance}]
	if d == nil || r.removing[name] {
		return false
	}
	a := r.accounts[name]
	return a == nil || matchesBinding(a.Declared, d)
}

// fits tells whether a declaration is for the cluster that its name is bound to, or for one that somebody moved the
// account to: by other credentials for an agent that was serving it, or by another definition of a dynamic account.
func matchesBinding(bound, d *linkv1.Account) bool {
	return sameCluster(bound.GetCluster(), d.GetCluster()) ||
		len(d.GetFormerCluster()) > 0 && sameCluster(bound.GetCluster(), d.GetFormerCluster()) ||
		bound.GetDynamic() != 0 && d.GetDynamic() != 0
}

// bind returns a declaration as it is stored: an agent that does not know its cluster's UID yet, or tells nothing, does
// not loosen what is known.
func (r *Registry) bindCluster(d *linkv1.Account) *linkv1.Account {
	r.mu.Lock()
	var bound []string
	if a := r.accounts[d.GetName()]; a != nil {
		bound = a.Declared.GetCluster()
	}
	r.mu.Unlock()
	cluster := d.GetCluster()
	switch id := clusterUID(bound); {
	case len(cluster) == 0:
		cluster = bound
	case id != "" && clusterUID(cluster) == "" && sameCluster(bound, cluster):
		cluster = append(slices.Clone(cluster), id)
	}
	if len(cluster) == len(d.GetCluster()) && len(d.GetFormerCluster()) == 0 {
		return d
	}
	d = proto.CloneOf(d)
	d.Cluster, d.FormerCluster = cluster, nil
	return d
}

// learn reads accounts that this bridge has not heard of: what another one has accepted a moment ago binds its name as
// well. It returns those that the database could not be asked about.
func (r *Registry) loadUnknown(ctx context.Context, declared []*linkv1.Account) (unverified map[string]bool,
	err error) {
	var unknown []string
	r.mu.Lock()
	for _, d := range declared {
		if r.accounts[d.GetName()] == nil && !r.removing[d.GetName()] && CheckName(d.GetName()) == "" {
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
		if row.Removing || r.accounts[row.Name] != nil || r.removing[row.Name] {
			continue
		}
		a, err := decodeRow(row)
		if err != nil {
			continue // poll says so
		}
		r.localWrites++ // a look that is under way may not have seen it
		a.lastWrite = r.localWrites
		r.put(row.Name, a)
	}
	return unverified, nil
}

// sameCluster compares what two agents say of their cluster. Its UID decides where both know it: addresses and
// authorities change, and many clusters may share one authority. Without it one authority or address in common is
// enough, because authorities are replaced one by one.
func sameCluster(a, b []string) bool {
	if len(a) == 0 || len(b) == 0 {
		return true // an agent that does not tell
	}
	if uidA, uidB := clusterUID(a), clusterUID(b); uidA != "" && uidB != "" {
		return uidA == uidB
	}
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}

// uid is the entry that holds the cluster's UID; "": there is none.
func clusterUID(cluster []string) string {
	if i := slices.IndexFunc(cluster, func(s string) bool { return strings.HasPrefix(s, "uid:") }); i >= 0 {
		return cluster[i]
	}
	return ""
}

// brief names a cluster for people.
func formatCluster(cluster []string) string {
	first, id := cluster[0], clusterUID(cluster)
	if authority, ok := strings.CutPrefix(first, "ca:"); ok && len(authority) > 12 {
		first = "ca:" + authority[:12] + "…"
	}
	if id != "" && id != first {
		return first + " " + id
	}
	return first
}
