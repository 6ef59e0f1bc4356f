package cache

import (
	"context"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/limits"
)

// maxTables limits the tables that agents can cause this bridge to create. There is one table for each kind, shared by
// all accounts.
const maxTables = limits.Tables

// knownTables caches the names of the tables that exist, so that the database is queried only once per table.
type knownTables struct {
	mu    sync.Mutex
	names map[string]bool
}

// createMissing creates the tables that changes need. Like Clouddriver, it creates a row table and its link table
// together. If a type has no tables and only deletions, it creates nothing and adds the row table's name to missing.
func (k *knownTables) createMissing(ctx context.Context, s *store.Store, changes []store.TableChange) (
	missing map[string]bool, err error) {
	missing = map[string]bool{}
	for _, c := range changes {
		if known, _ := k.lookup(c.RowTable); known {
			continue
		}
		if len(c.RowsToPut)+len(c.LinksToPut) == 0 {
			exists, err := s.HasTable(ctx, c.RowTable, c.LinkTable)
			if err != nil {
				return nil, err
			}
			if !exists {
				missing[c.RowTable] = true
				continue
			}
		}
		if err := s.EnsureTables(ctx, c.RowTable, c.LinkTable); err != nil {
			return nil, err
		}
		k.add(c.RowTable)
	}
	return missing, nil
}

// lookup reports whether a table is known to exist, and whether the limit allows another table.
func (k *knownTables) lookup(name string) (known, canAdd bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.names[name], len(k.names) < maxTables
}

func (k *knownTables) add(name string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.names == nil {
		k.names = map[string]bool{}
	}
	k.names[name] = true
}

// reset clears the cache. Call it when a table was dropped unexpectedly.
func (k *knownTables) reset() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.names = nil
}
