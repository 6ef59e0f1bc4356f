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
type contestant struct{ account, instance string }

// maximumContested bounds what is remembered of refusals. Beyond, all is forgotten: those agents are refused until they
// declare again.
const maximumContested = 10_000

// contest says why an agent may not declare the account: its name is bound to another cluster.
func (r *Registry) contest(agent *linkv1.Agent, d *linkv1.Account) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	me := contestant{d.GetName(), agent.GetInstance()}
	known := r.accounts[me.account]
	if known == nil || fits(known.Declared, d) {
		delete(r.contested, me)
		return ""
	}
	if len(r.contested) >= maximumContested {
		clear(r.contested)
	}
	r.contested[me] = d
	return fmt.Sprintf("name: account %q already belongs to a different cluster, declared by agent %s (existing cluster %s, this cluster %s); choose another name. "+
		`To reassign the name to this cluster, stop the agents that use it for the other cluster and run "fairlead account remove %s --yes"`,
		me.account, known.Agent, brief(known.Declared.GetCluster()), brief(d.GetCluster()), shell.Word(me.account))
}

// Contests tells whether an account was refused to an agent because its name is bound to another cluster.
func (r *Registry) Contests(name, instance string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.contested[contestant{name, instance}] != nil
}

// Vacated tells that an account was refused to an agent because its name was bound to another cluster, and that it is
// so no more.
func (r *Registry) Vacated(name, instance string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := r.contested[contestant{name, instance}]
	if d == nil || r.removing[name] {
		return false
	}
	a := r.accounts[name]
	return a == nil || fits(a.Declared, d)
}

// fits tells whether a declaration is for the cluster that its name is bound to, or for one that somebody moved the
// account to: by other credentials for an agent that was serving it, or by another definition of a dynamic account.
func fits(bound, d *linkv1.Account) bool {
	return sameCluster(bound.GetCluster(), d.GetCluster()) ||
		len(d.GetFormerCluster()) > 0 && sameCluster(bound.GetCluster(), d.GetFormerCluster()) ||
		bound.GetDynamic() != 0 && d.GetDynamic() != 0
}

// bind returns a declaration as it is stored: an agent that does not know its cluster's UID yet, or tells nothing, does
// not loosen what is known.
func (r *Registry) bind(d *linkv1.Account) *linkv1.Account {
	r.mu.Lock()
	var known []string
	if a := r.accounts[d.GetName()]; a != nil {
		known = a.Declared.GetCluster()
	}
	r.mu.Unlock()
	cluster := d.GetCluster()
	switch id := uid(known); {
	case len(cluster) == 0:
		cluster = known
	case id != "" && uid(cluster) == "" && sameCluster(known, cluster):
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
func (r *Registry) learn(ctx context.Context, declared []*linkv1.Account) (undecided map[string]bool, err error) {
	var unknown []string
	r.mu.Lock()
	for _, d := range declared {
		if r.accounts[d.GetName()] == nil && !r.removing[d.GetName()] && CheckName(d.GetName()) == "" {
			unknown = append(unknown, d.GetName())
		}
	}
	r.mu.Unlock()
	rows, err := r.o.Store.Accounts(ctx, unknown)
	if err != nil {
		undecided = make(map[string]bool, len(unknown))
		for _, name := range unknown {
			undecided[name] = true
		}
		return undecided, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, row := range rows {
		if row.Removing || r.accounts[row.Name] != nil || r.removing[row.Name] {
			continue
		}
		a, err := fromRow(row)
		if err != nil {
			continue // poll says so
		}
		r.stored++ // a look that is under way may not have seen it
		a.stored = r.stored
		r.put(row.Name, a)
	}
	return undecided, nil
}

// sameCluster compares what two agents say of their cluster. Its UID decides where both know it: addresses and
// authorities change, and many clusters may share one authority. Without it one authority or address in common is
// enough, because authorities are replaced one by one.
func sameCluster(a, b []string) bool {
	if len(a) == 0 || len(b) == 0 {
		return true // an agent that does not tell
	}
	if one, other := uid(a), uid(b); one != "" && other != "" {
		return one == other
	}
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}

// uid is the entry that holds the cluster's UID; "": there is none.
func uid(cluster []string) string {
	if i := slices.IndexFunc(cluster, func(s string) bool { return strings.HasPrefix(s, "uid:") }); i >= 0 {
		return cluster[i]
	}
	return ""
}

// brief names a cluster for people.
func brief(cluster []string) string {
	first, id := cluster[0], uid(cluster)
	if authority, is := strings.CutPrefix(first, "ca:"); is && len(authority) > 12 {
		first = "ca:" + authority[:12] + "…"
	}
	if id != "" && id != first {
		return first + " " + id
	}
	return first
}
