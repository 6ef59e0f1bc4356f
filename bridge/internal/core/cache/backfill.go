package cache

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
)

const (
	backfillInterval = 30 * time.Second
	// maxBackfillRows limits the rows of one type that one Backfill call updates.
	maxBackfillRows = 20_000
)

// runBackfill calls Backfill periodically until ctx is done.
func (w *Writer) runBackfill(ctx context.Context) {
	_ = w.opts.Store.ShareRevisions(ctx) // Backfill retries it, and reports a failure.
	for backoff.Sleep(ctx, backfillInterval) == nil {
		if err := w.Backfill(ctx); err != nil && ctx.Err() == nil && !store.IsUnavailable(err) {
			w.opts.Log.Warn("cannot prepare the cache for fast reads; will retry", "error", err)
		}
	}
}

// Backfill prepares the cache for the plugin's fast reads. It indexes the rows that agent accounts have kept from
// before they moved or were upgraded. Reads are correct without it, but slower.
func (w *Writer) Backfill(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()
	err := w.opts.Store.ShareRevisions(ctx)
	for t := range keySlots {
		err = errors.Join(err, w.indexRows(ctx, t))
	}
	return err
}

// findUnindexedAccounts returns the fences of the tracked accounts that have rows to index. Usually, there are none.
func (w *Writer) findUnindexedAccounts(ctx context.Context, t cats.Type) (map[string]store.Fence, error) {
	accounts := map[string]bool{}
	err := w.opts.Store.ScanUnindexedRows(ctx, w.rowTable(t), func(row store.Row) bool {
		if account, _, err := cats.ParseID(row.ID); err == nil && indexValue(t, row.ID) != "" {
			accounts[account] = true
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	return w.opts.Store.TrackedFences(ctx, slices.Collect(maps.Keys(accounts)))
}

func (w *Writer) indexRows(ctx context.Context, t cats.Type) error {
	fences, err := w.findUnindexedAccounts(ctx, t)
	if err != nil || len(fences) == 0 {
		return err
	}

	byFence, count := map[store.Fence][]store.Row{}, 0
	err = w.opts.Store.ScanUnindexedRows(ctx, w.rowTable(t), func(row store.Row) bool {
		account, _, err := cats.ParseID(row.ID)
		row.IndexValue = indexValue(t, row.ID)
		if fence, isTracked := fences[account]; err == nil && isTracked && row.IndexValue != "" {
			byFence[fence] = append(byFence[fence], row)
			count++
		}
		return count < maxBackfillRows
	})
	if err != nil {
		return err
	}
	for fence, rows := range byFence {
		if err := w.opts.Store.IndexRows(ctx, fence, keySlots[t], w.rowTable(t), rows); err != nil {
			return err
		}
	}
	return nil
}
