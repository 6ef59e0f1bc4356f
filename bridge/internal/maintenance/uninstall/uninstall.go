// Package uninstall takes out of Clouddriver's database what Fairlead put there, and tells what is left of it. It works
// on the database alone, when no bridge runs any more.
//
// Tables of Clouddriver's cache stay, empty: Clouddriver makes the same ones, and one that runs would never make again
// what it has seen.
package uninstall

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Database is Clouddriver's, as bridges reach it.
type Database struct {
	store  *store.Store
	writer *cache.Writer
}

// Open reads a bridge's configuration, of which only the database counts. It connects to nothing.
func Open(file string, log *slog.Logger) (*Database, error) {
	cfg, err := config.LoadDatabase(file, os.LookupEnv)
	if err != nil {
		return nil, err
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
	return &Database{store: s, writer: cache.New(cache.Options{
		Store:          s,
		TableNamespace: cfg.Cache.TableNamespace,
		Log:            log,
	})}, nil
}

// Close closes the connections.
func (d *Database) Close() error { return d.store.Close() }

// Reach returns an error if the database does not answer soon.
func (d *Database) CheckConnection(ctx context.Context) error { return d.store.CheckConnection(ctx) }

// Address is where the database is, for people.
func (d *Database) Address() string { return d.store.Address() }

// Remains is what is left of Fairlead in a database.
type Leftovers struct {
	// Bridges that run.
	Bridges []string
	// Accounts that were not handed back, with the types of which rows or links of theirs are there.
	Accounts map[string][]string
	// References are accounts that Clouddriver has stored with a reference to a kubeconfig that is in one of these
	// tables.
	References []string
	// Tables that are ours.
	Tables []string
}

// None tells that nothing is left.
func (r Leftovers) IsEmpty() bool {
	return len(r.Bridges)+len(r.Accounts)+len(r.References)+len(r.Tables) == 0
}

// Find tells what is left. Of accounts that are named it tells whatever the cache holds, whoever wrote it; of others,
// what our tables say of them.
func (d *Database) FindLeftovers(ctx context.Context, extraAccounts ...string) (Leftovers, error) {
	leftovers := Leftovers{Accounts: map[string][]string{}}
	var err error
	if leftovers.Tables, err = d.store.FairleadTables(ctx); err != nil {
		return leftovers, err
	}
	if leftovers.Bridges, err = d.runningBridges(ctx); err != nil {
		return leftovers, err
	}
	if leftovers.References, err = d.accountsWithReferences(ctx); err != nil {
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
			leftovers.Accounts[account] = types
		}
	}
	return leftovers, nil
}

// running are the bridges that have told of themselves a moment ago.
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

func (d *Database) accountsWithReferences(ctx context.Context) ([]string, error) {
	return d.store.FindClouddriverAccountsContaining(ctx, `"`+store.KubeconfigPlaceholder(""))
}

// declared are the accounts that agents declared and that nobody handed back.
func (d *Database) declaredAccounts(ctx context.Context) ([]string, error) {
	revisions, err := d.store.AccountRevisions(ctx)
	if err != nil && !store.IsNoTable(err) {
		return nil, err
	}
	return slices.Sorted(maps.Keys(revisions)), nil
}

// types are the types of which the cache has rows or links of an account.
func (d *Database) cachedTypes(ctx context.Context, account string) ([]string, error) {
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

// Remove deletes rows and links of all accounts that were not handed back, then our tables. told hears of each step. It
// refuses while a bridge runs, and while Clouddriver refers to what would be lost. It may be repeated.
func (d *Database) Remove(ctx context.Context, progress func(step string)) (err error) {
	bridges, err := d.runningBridges(ctx)
	if err != nil {
		return err
	}
	if len(bridges) > 0 {
		return fmt.Errorf("bridges are still using this database (%s); remove them from the Clouddriver pods, wait 30 seconds, and try again", strings.Join(bridges, ", "))
	}
	references, err := d.accountsWithReferences(ctx)
	if err != nil {
		return err
	}
	if len(references) > 0 {
		return fmt.Errorf("cannot drop the tables because they hold the only copy of the kubeconfigs for %s; start a bridge and run \"fairlead account unseal\", or delete these accounts in Clouddriver",
			strings.Join(references, ", "))
	}
	accounts, err := d.declaredAccounts(ctx)
	if err != nil {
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
		rows, err := d.writer.Remove(ctx, account)
		if err != nil {
			return err
		}
		progress(fmt.Sprintf("account %s: deleted %d cache rows and relationships", account, rows))
	}
	if err := d.store.DropFairleadTables(ctx); err != nil {
		return err
	}
	progress("dropped the fairlead_* tables")
	return nil
}
