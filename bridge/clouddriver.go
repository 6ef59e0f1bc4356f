package bridge

import (
	"context"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/group"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/plugin"
	"github.com/fairlead/fairlead/proto/cats"
)

// newPlugin makes the endpoint that Clouddriver calls.
func (b *Bridge) newPlugin() (*plugin.Server, error) {
	b.brake = group.NewBrake(b.store, func() int { return b.policies.Load().groupBrake }, b.metrics, b.log)
	b.groupRules = group.NewRules(b.store, func() []groupspec.Spec { return b.policies.Load().groups },
		config.ParseGroup, b.registry.Shown, b.log)
	b.groups = b.newGroups()
	return plugin.New(plugin.Options{
		Address:    b.cfg.Plugin.Address,
		SecretFile: b.cfg.Plugin.SecretFile,
		Remote:     b.pluginRemote(),
		Accounts:   b.groups,
		Runner:     b.groupRunner(),
		Groups:     b.groups,
		Scan:       b.scan,
		Status:     b.pluginStatus,
		Metrics:    b.metrics,
		Log:        b.log,
	})
}

// pluginRemote returns the mutual TLS settings of the plugin endpoint, or nil if the plugin connects over loopback.
func (b *Bridge) pluginRemote() *plugin.Remote {
	if !b.cfg.Plugin.MutualTLS {
		return nil
	}
	return &plugin.Remote{TLS: identity.PluginTLS(b.trust.PluginCertificate), Identify: b.trust.Plugins().Identify}
}

// groupRunner returns the runner that supports both groups and accounts.
func (b *Bridge) groupRunner() call.Runner { return thawed{b.groups, b.runner, b.freezes.Refusal} }

// pluginAccounts is the registry as the plugin's endpoint sees it.
type pluginAccounts struct {
	registry *accounts.Registry
	policy   func(account string) accounts.Policy
	// leaves tells of dynamic accounts that Clouddriver has to give up, before their agents do.
	leaves func(account string) bool
	// labels are those of dynamic accounts, which their agents do not know.
	labels func(account string) map[string]string
}

func (p pluginAccounts) List() (all []call.Account, complete bool) {
	stay, _, complete := p.split()
	return p.views(stay), complete
}

func (p pluginAccounts) Complete() bool { return p.registry.Complete() }

// split parts the accounts that Clouddriver has from those that leave it.
func (p pluginAccounts) split() (stay, leave []accounts.Account, complete bool) {
	all, _, complete := p.registry.List()
	for _, a := range all {
		if a.Declared.GetDynamic() != 0 && p.leaves(a.Declared.GetName()) {
			leave = append(leave, a)
		} else {
			stay = append(stay, a)
		}
	}
	return stay, leave, complete
}

func (p pluginAccounts) views(list []accounts.Account) []call.Account {
	views := make([]call.Account, len(list))
	for i, a := range list {
		views[i] = p.view(a)
	}
	return views
}

func (p pluginAccounts) Find(ctx context.Context, name string) (call.Account, bool) {
	a, known := p.registry.Find(ctx, name)
	if !known {
		return call.Account{}, false
	}
	return p.view(a), true
}

func (p pluginAccounts) view(a accounts.Account) call.Account {
	view := call.Account{Declared: a.Declared, Facts: a.Facts, Labels: a.Declared.GetLabels()}
	if a.Declared.GetDynamic() != 0 {
		view.Labels = p.labels(a.Declared.GetName())
	}
	policy := p.policy(a.Declared.GetName()).Cache
	for _, kind := range policy.GetKinds() {
		view.Types = append(view.Types, cats.ParseType(kind))
	}
	if policy.GetAll() {
		view.Types = append(view.Types, cats.NativeTypes()...)
	}
	// A kind of configuration may lack its group; the cluster's own name has it.
	for _, r := range a.Facts.GetCustomResources() {
		if policy.GetAll() || names(policy.GetKinds(), r.GetKubernetesKind()) {
			view.Types = append(view.Types, cats.ParseType(r.GetKubernetesKind()))
		}
	}
	return view
}

// names tells whether one of the kinds may mean a qualified one.
func names(kinds []string, qualified string) bool {
	kind, _, _ := strings.Cut(qualified, ".")
	for _, k := range kinds {
		if strings.EqualFold(k, qualified) || strings.EqualFold(k, kind) {
			return true
		}
	}
	return false
}

func (p pluginAccounts) HoldNew(ctx context.Context, held func(leaving []call.Account) error) error {
	return p.registry.HoldNew(ctx, func(leaving []accounts.Account) error {
		_, leave, _ := p.split() // they have rows still
		return held(p.views(append(leaving, leave...)))
	})
}

func (p pluginAccounts) Changed() <-chan struct{} { return p.registry.Changed() }
