// Package catalog presents the account registry as Spinnaker sees it. It keeps no state: every call reads the registry.
package catalog

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Catalog implements call.Accounts on top of the registry. The endpoint that Clouddriver's plugin calls uses it to look
// up accounts.
type Catalog struct {
	registry  *accounts.Registry
	policyFor func(account string) *linkv1.CachePolicy
	// dynamicLabels returns the labels of a dynamic account. The account's declaration has no labels, because the
	// bridge does not send them to agents.
	dynamicLabels func(account string) map[string]string
}

// New returns the catalog of the accounts in registry.
func New(registry *accounts.Registry, policy func(account string) *linkv1.CachePolicy,
	dynamics *dynamic.Service) Catalog {
	return Catalog{registry: registry, policyFor: policy, dynamicLabels: dynamics.Labels}
}

// List implements call.Accounts.
func (c Catalog) List() (all []call.Account, complete bool) {
	changes := c.ListChanges(0)
	return changes.Accounts, changes.IsComplete
}

// ListChanges implements call.Accounts.
func (c Catalog) ListChanges(revision uint64) call.AccountChanges {
	listing := c.registry.ListChanges(revision)
	views := make([]call.Account, len(listing.Accounts))
	for i, a := range listing.Accounts {
		views[i] = c.toCallAccount(accounts.Account{Declaration: a.Declaration, Facts: a.Facts})
	}
	return call.AccountChanges{Revision: listing.Revision, IsFull: listing.IsFull, IsComplete: listing.IsComplete,
		Accounts: views, Removed: listing.Removed}
}

// IsComplete implements call.Accounts.
func (c Catalog) IsComplete() bool { return c.registry.IsComplete() }

// departingAccounts returns the accounts that List omits because they are leaving their agents.
func (c Catalog) departingAccounts() (departing []accounts.Account) {
	for _, name := range slices.Sorted(maps.Keys(c.registry.ReturnedOrUnlistedAccounts())) {
		if a, found := c.registry.Get(name); found {
			departing = append(departing, a)
		}
	}
	return departing
}

func (c Catalog) toCallAccounts(list []accounts.Account) []call.Account {
	views := make([]call.Account, len(list))
	for i, a := range list {
		views[i] = c.toCallAccount(a)
	}
	return views
}

// Find implements call.Accounts.
func (c Catalog) Find(ctx context.Context, name string) (call.Account, bool) {
	a, found := c.registry.Find(ctx, name)
	if !found {
		return call.Account{}, false
	}
	return c.toCallAccount(a), true
}

func (c Catalog) toCallAccount(a accounts.Account) call.Account {
	view := call.Account{Declaration: a.Declaration, ClusterInfo: a.Facts, Labels: a.Declaration.GetLabels()}
	if a.Declaration.GetDynamic() != 0 {
		view.Labels = c.dynamicLabels(a.Declaration.GetName())
	}
	policy := c.policyFor(a.Declaration.GetName())
	if !policy.GetAll() && len(policy.GetKinds()) == 0 {
		return view
	}
	for _, kind := range policy.GetKinds() {
		view.ExtraTableTypes = append(view.ExtraTableTypes, cats.ParseType(kind))
	}
	if policy.GetAll() {
		view.ExtraTableTypes = append(view.ExtraTableTypes, cats.NativeTypes()...)
	}
	// The policy may name a kind without its API group, so also add the matching custom resources under the qualified
	// names that the cluster reports.
	for _, r := range a.Facts.GetCustomResources() {
		if policy.GetAll() || matchesKind(policy.GetKinds(), r.GetKubernetesKind()) {
			view.ExtraTableTypes = append(view.ExtraTableTypes, cats.ParseType(r.GetKubernetesKind()))
		}
	}
	return view
}

// matchesKind reports whether kinds contains the qualified kind, with or without its API group.
func matchesKind(kinds []string, qualified string) bool {
	kind, _, _ := strings.Cut(qualified, ".")
	return slices.ContainsFunc(kinds, func(k string) bool {
		return strings.EqualFold(k, qualified) || strings.EqualFold(k, kind)
	})
}

// BlockNewAccounts implements call.Accounts.
func (c Catalog) BlockNewAccounts(ctx context.Context, onHeld func(leaving []call.Account) error) error {
	return c.registry.BlockNewAccounts(ctx, func(leaving []accounts.Account) error {
		// Accounts that are being removed still have cached rows, so include them.
		protected := c.toCallAccounts(append(leaving, c.departingAccounts()...))

		agentsByAccount, err := c.registry.HandoverCachingAgents(ctx)
		if err != nil {
			return err
		}
		for name, agents := range agentsByAccount {
			account := call.Account{Declaration: &linkv1.Account{Name: name}, ExtraCachingAgents: agents}
			protected = append(protected, account)
		}
		return onHeld(protected)
	})
}

// Changed implements call.Accounts.
func (c Catalog) Changed() <-chan struct{} { return c.registry.Changed() }
