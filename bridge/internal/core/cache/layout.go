package cache

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
)

// tableLayout is a cached list of Clouddriver's cache tables. A link table is listed once for each type that its links
// point to.
type tableLayout struct {
	probes   []store.TableProbe
	loadedAt time.Time
}

// tableLayoutTTL is how long the table layout is cached.
const tableLayoutTTL = 10 * time.Second

func (w *Writer) loadTableLayout(ctx context.Context) ([]store.TableProbe, error) {
	w.layoutMu.Lock()
	defer w.layoutMu.Unlock()
	if w.layoutOutdated.Swap(false) {
		w.layout = tableLayout{}
	}
	if time.Since(w.layout.loadedAt) < tableLayoutTTL {
		return w.layout.probes, nil
	}
	rows, links, err := w.opts.Store.CacheTables(ctx)
	if err != nil {
		return nil, err
	}
	var probes []store.TableProbe
	for _, table := range rows {
		probes = append(probes, store.TableProbe{Table: table})
	}
	for _, table := range links {
		types, err := w.opts.Store.LinkTargetTypes(ctx, table)
		if err != nil {
			return nil, err
		}
		for _, t := range types {
			probes = append(probes, store.TableProbe{Table: table, RelType: t})
		}
	}
	w.layout = tableLayout{probes: probes, loadedAt: time.Now()}
	return probes, nil
}

func (w *Writer) invalidateLayout() {
	w.layoutMu.Lock()
	defer w.layoutMu.Unlock()
	w.layout = tableLayout{}
}

// rowGroupKey identifies a row group: the rows of typ or, if relType is set, the links from typ to relType.
type rowGroupKey struct {
	typ     cats.Type
	relType string
}

// recordWrittenRowGroups records the row groups that a committed task wrote to. The first write to a row group
// invalidates the cached table layout. Otherwise the row group would appear empty to an agent that restarts within
// tableLayoutTTL, and its stale rows would not be deleted.
//
// It sets layoutOutdated instead of taking layoutMu, because that mutex is held during database queries.
func (w *Writer) recordWrittenRowGroups(t *writeTask) {
	var previous rowGroupKey
	for i := range t.items {
		group := rowGroupKey{t.items[i].typ, t.items[i].relType}
		if !t.items[i].isPut || group == previous {
			continue
		}
		previous = group
		if _, known := w.writtenRowGroups.LoadOrStore(group, true); !known {
			w.layoutOutdated.Store(true)
		}
	}
}
