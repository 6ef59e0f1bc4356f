// Package uninstall removes Fairlead's data from the bridges' database, and reports what is left. It connects directly
// to the database, and is meant to run after all bridges have stopped.
//
// Clouddriver's cache tables are never dropped, even if they are empty. Clouddriver also uses those tables, and a
// running Clouddriver does not recreate a dropped table. In polling mode, they are neither read nor written, because
// Clouddriver wrote all of their rows.
package uninstall

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// Database is the bridges' database, accessed with a bridge's settings.
type Database struct {
	store   *store.Store
	writer  *cache.Writer
	polling bool
}

// Open reads the database settings from a bridge configuration. It does not connect to the database.
func Open(file string, lookupEnv func(string) (string, bool), log *slog.Logger) (*Database, error) {
	cfg, err := config.LoadDatabase(file, lookupEnv)
	if err != nil {
		return nil, err
	}
	if mode := cfg.Cache.Mode; mode != config.CacheModeSQL && !cfg.Cache.IsPolling() {
		return nil, fmt.Errorf(`cache.mode: invalid value %q: must be the bridges' mode, "sql" or "polling"`, mode)
	}
	if _, err := cfg.Database.Password(); err != nil {
		return nil, err
	}
	s, err := store.Open(store.Options{
		DSN:            cfg.Database.DSN,
		Password:       cfg.Database.Password,
		MaxConnections: cfg.Database.MaxConnections,
		Log:            log,
	})
	if err != nil {
		return nil, err
	}
	return &Database{store: s, polling: cfg.Cache.IsPolling(), writer: cache.New(cache.Options{
		Store:          s,
		TableNamespace: cfg.Cache.TableNamespace,
		Log:            log,
	})}, nil
}

// Close closes the connections.
func (d *Database) Close() error { return d.store.Close() }

// CheckConnection returns an error if the database does not respond promptly.
func (d *Database) CheckConnection(ctx context.Context) error {
	return doctor.AddCertificateFix(d.store.CheckConnection(ctx))
}

// Address returns the database address for display.
func (d *Database) Address() string { return d.store.Address() }

// IsPolling reports whether the bridges ran in polling mode.
func (d *Database) IsPolling() bool { return d.polling }

// Leftovers lists what is left of Fairlead in a database.
type Leftovers struct {
	// RunningBridges are the names of the bridges that are still running.
	RunningBridges []string
	// CachedTypesByAccount maps each account that is still registered with Fairlead to the resource types that
	// Clouddriver's cache holds for the account.
	CachedTypesByAccount map[string][]string
	// AccountsWithKubeconfigRefs are the accounts in Clouddriver's storage that reference a kubeconfig in Fairlead's
	// tables.
	AccountsWithKubeconfigRefs []string
	// Tables are the names of Fairlead's tables.
	Tables []string
}

// IsEmpty reports whether nothing is left.
func (r Leftovers) IsEmpty() bool {
	return len(r.RunningBridges)+len(r.CachedTypesByAccount)+len(r.AccountsWithKubeconfigRefs)+len(r.Tables) == 0
}

// FindLeftovers returns the Fairlead data that remains in the database. It checks the cache for the accounts in
// Fairlead's tables and for extraAccounts. Cached data of extraAccounts is reported even if Clouddriver wrote it.
func (d *Database) FindLeftovers(ctx context.Context, extraAccounts ...string) (Leftovers, error) {
	leftovers := Leftovers{CachedTypesByAccount: map[string][]string{}}
	var err error
	if leftovers.Tables, err = d.store.FairleadTables(ctx); err != nil {
		return leftovers, err
	}
	if leftovers.RunningBridges, err = d.runningBridges(ctx); err != nil {
		return leftovers, err
	}
	if leftovers.AccountsWithKubeconfigRefs, err = d.accountsWithKubeconfigReferences(ctx); err != nil {
		return leftovers, err
	}
	declared, err := d.declaredAccounts(ctx)
	if err != nil {
		return leftovers, err
	}
	for _, account := range slices.Concat(declared, extraAccounts) {
		types, err := d.cachedTypes(ctx, account)
		if err != nil {
			return leftovers, err
		}
		if len(types) > 0 || slices.Contains(declared, account) {
			leftovers.CachedTypesByAccount[account] = types
		}
	}
	return leftovers, nil
}

// runningBridges returns the names of the bridges with a recent heartbeat.
func (d *Database) runningBridges(ctx context.Context) ([]string, error) {
	bridges, err := d.store.Bridges(ctx)
	if err != nil && !store.IsNoTable(err) {
		return nil, err
	}
	var names []string
	for _, b := range bridges {
		if b.IsAlive() {
			names = append(names, b.Name)
		}
	}
	return names, nil
}

func (d *Database) accountsWithKubeconfigReferences(ctx context.Context) ([]string, error) {
	names, err := d.store.FindClouddriverAccountsContaining(ctx, `"`+store.KubeconfigPlaceholder(""))
	// In polling mode, the user needs no access to Clouddriver's tables, and then cannot have sealed any account.
	if d.polling && store.IsAccessDenied(err) {
		return nil, nil
	}
	return names, err
}

// declaredAccounts returns the accounts that agents declared. It omits the accounts that were returned to Clouddriver's
// built-in provider.
func (d *Database) declaredAccounts(ctx context.Context) ([]string, error) {
	revisions, err := d.store.AccountRevisions(ctx)
	if err != nil && !store.IsNoTable(err) {
		return nil, err
	}
	returns, err := d.store.Returns(ctx)
	if err != nil && !store.IsNoTable(err) {
		return nil, err
	}
	for account, ret := range returns {
		isBuiltInAgain := revisions[account] == 0 && ret.Outcome != store.ReturnWithoutBuiltIn
		if isBuiltInAgain {
			delete(revisions, account)
		}
	}
	return slices.Sorted(maps.Keys(revisions)), nil
}

// cachedTypes returns the resource types for which Clouddriver's cache holds rows or links of an account.
func (d *Database) cachedTypes(ctx context.Context, account string) ([]string, error) {
	if d.polling {
		return nil, nil
	}
	groups, err := d.writer.StoredGroups(ctx, account)
	if err != nil {
		return nil, err
	}
	types := map[string]bool{}
	for _, g := range groups {
		types[g.GetType()] = true
	}
	return slices.Sorted(maps.Keys(types)), nil
}

// RemoveFairleadData deletes the cached rows and links of all accounts that are still registered with Fairlead, except
// in polling mode, and then drops Fairlead's tables. It calls progress after each step. It fails if a bridge is
// running, or if a Clouddriver account references a kubeconfig in those tables. It is safe to retry after a failure.
func (d *Database) RemoveFairleadData(ctx context.Context, progress func(step string)) error {
	bridges, err := d.runningBridges(ctx)
	if err != nil {
		return err
	}
	if len(bridges) > 0 {
		return fmt.Errorf("bridges are still using this database (%s); remove them from the Clouddriver pods, wait 30 seconds, and try again", strings.Join(bridges, ", "))
	}
	references, err := d.accountsWithKubeconfigReferences(ctx)
	if err != nil {
		return err
	}
	if len(references) > 0 {
		return fmt.Errorf("cannot drop the tables because they hold the only copy of the kubeconfigs for %s; start a bridge and run \"fairlead account unseal\", or delete these accounts in Clouddriver",
			strings.Join(references, ", "))
	}
	if !d.polling {
		if err := d.removeCachedRows(ctx, progress); err != nil {
			return err
		}
	}
	if err := d.store.DropFairleadTables(ctx); err != nil {
		return err
	}
	progress("dropped the fairlead_* tables")
	return nil
}

// removeCachedRows deletes the cached rows and links of all accounts that are still registered with Fairlead.
func (d *Database) removeCachedRows(ctx context.Context, progress func(step string)) (err error) {
	accounts, err := d.declaredAccounts(ctx)
	if err != nil {
		return err
	}
	returns, err := d.store.Returns(ctx)
	if err != nil && !store.IsNoTable(err) {
		return err
	}
	writerCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	writerErr := make(chan error, 1)
	go func() { writerErr <- d.writer.Run(writerCtx) }()
	defer func() {
		stop()
		err = errors.Join(err, <-writerErr)
	}()
	for _, account := range accounts {
		rows, err := d.writer.RemoveAccount(ctx, account)
		if err != nil {
			return err
		}
		progress(fmt.Sprintf("account %s: deleted %d cache rows and relationships", account, rows))
	}
	return d.finishSweeps(ctx, returns)
}

// finishSweeps deletes the agents' rows of accounts whose bridges stopped before Clouddriver had polled them.
func (d *Database) finishSweeps(ctx context.Context, returns map[string]store.AccountReturn) error {
	for account := range returns {
		fence, isVacant, err := d.store.VacantFence(ctx, account)
		if err != nil {
			return err
		}
		if !isVacant {
			continue
		}
		if err := d.writer.DeleteRetainedRows(ctx, fence); err != nil {
			return err
		}
	}
	return nil
}
