package bridge

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/accounts/scan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group"
	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/proto/cats"
)

// newDirectory makes what knows who is connected.
func (b *Bridge) newDirectory() *directory.Directory {
	return directory.New(directory.Options{
		Store:         b.store,
		Bridge:        b.cfg.Name,
		Version:       b.version,
		AgentsAddress: b.cfg.Agents.Own,
		Metrics:       b.metrics,
		Log:           b.log,
	})
}

// newRegistry makes the registry of accounts.
func (b *Bridge) newRegistry() *accounts.Registry {
	return accounts.New(accounts.Options{
		Store:       b.store,
		Directory:   b.directory,
		Cache:       b.cache,
		Log:         b.log,
		RemoveAfter: b.cfg.Accounts.RemoveAfter,
		Limits: accounts.Limits{
			MaxAccounts: b.cfg.Accounts.Maximum, MaxAccountsPerIdentity: b.cfg.Accounts.MaximumOfIdentity,
			MaxBytes: b.cfg.Accounts.MaximumBytes, MaxBytesPerIdentity: b.cfg.Accounts.MaximumBytesOfIdentity,
		},
		ApplicationsTable: cats.TableName(b.cfg.Cache.TableNamespace, cats.Applications, false),
		IsPluginActive:    b.pluginCallers.Connected,
		FindGroup:         group.NameIndex{Store: b.store, Configured: b.policies.Groups}.Named,
		Policy:            b.policies.Account,
		Metrics:           b.metrics,
	})
}

// newDynamic makes what gives accounts to agents at run time.
func (b *Bridge) newDynamic() *dynamic.Service {
	return dynamic.New(dynamic.Options{
		Store:     b.store,
		Registry:  b.registry,
		Directory: b.directory,
		Key:       b.keyring,
		Bridge:    b.cfg.Name,
		Servers:   b.cfg.Accounts.Dynamic.Servers,
		Log:       b.log,
	})
}

// scanOptions are how accounts that Clouddriver has are looked for.
func (b *Bridge) scanOptions() scan.Options {
	d := b.cfg.Accounts.Dynamic
	opts := scan.Options{
		Store:     b.store,
		Dynamic:   b.dynamic,
		Released:  b.registry.Released,
		Bridge:    b.cfg.Name,
		Intercept: !d.Scan.WithoutInterception,
		Servers:   d.Servers,
		Interval:  d.Scan.Interval,
		BatchSize: d.Scan.Batch,
		Log:       b.log,
	}
	if !d.Disabled {
		opts.Rules = scan.Rules{Stored: d.Scan.Stored, Configured: d.Scan.Configured, Except: d.Scan.Except}
	}
	return opts
}

// refusals are the accounts that agents declare and do not get, but for those that a person handed back to Clouddriver.
func (b *Bridge) rejectedAccounts() []rejected.Account {
	released := b.registry.Released()
	return slices.DeleteFunc(b.rejected.List(), func(r rejected.Account) bool {
		_, isReleased := released[r.Name]
		return isReleased
	})
}
