package cache

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
)

// maxReadLag is the age of the oldest queued write beyond which ReadRows returns no rows.
const maxReadLag = 5 * time.Second

// ReadRows calls found with the body of one resource's row in each of the accounts that has such a row. The body is
// valid only during the call. ReadRows finds nothing while this bridge's writes are far behind the clusters.
func (w *Writer) ReadRows(ctx context.Context, accounts []string, key cats.Key,
	found func(account string, body []byte)) error {
	if w.OldestWriteAge() > maxReadLag {
		return nil
	}
	var rows []store.Row
	accountByID := map[string]string{}
	for _, account := range accounts {
		if id, err := w.dialect.ID(key, account); err == nil { // A resource whose ID is too long has no row.
			rows, accountByID[id] = append(rows, store.Row{ID: id, CachingAgent: w.agentName(account, key.Type)}),
				account
		}
	}
	return w.opts.Store.ReadRowBodies(ctx, w.rowTable(key.Type), rows, func(id string, body []byte) {
		found(accountByID[id], body)
	})
}
