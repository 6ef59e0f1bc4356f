package cache

import (
	"context"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/limits"
)

// maximumTables bounds how many tables agents can make this bridge make: one for each kind, of all accounts together.
const maxTables = limits.Tables

// tableNames knows which tables are there, so that the database is asked once for each.
type knownTables struct {
	mu    sync.Mutex
	known map[string]bool
}

// ensure makes the tables of the changes that are missing, each type's two together, as Clouddriver does. For what is
// only deleted none is made: the types that have no table are returned, by the name of that of their rows.
func (k *knownTables) ensure(ctx context.Context, s *store.Store, changes []store.TableChange) (missing map[string]bool,
	err error) {
	missing = map[string]bool{}
	for _, c := range changes {
		if known, _ := k.lookup(c.RowTable); known {
			continue
		}
		if len(c.Put)+len(c.PutLinks) == 0 {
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

// has tells whether a table is known to be there, and whether there is room for another one.
func (k *knownTables) lookup(name string) (known, canAdd bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.known[name], len(k.known) < maxTables
}

func (k *knownTables) add(name string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.known == nil {
		k.known = map[string]bool{}
	}
	k.known[name] = true
}

// forget is for when a table went away under us.
func (k *knownTables) reset() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.known = nil
}
