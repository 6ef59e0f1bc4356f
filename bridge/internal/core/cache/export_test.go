package cache

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// WaitingCallers returns the number of calls that wait for a queued task.
func (w *Writer) WaitingCallers() int { return int(w.waitingCallers.Load()) }

// ForgetTables makes the writer check again which tables exist, as a new bridge does.
func (w *Writer) ForgetTables() {
	w.tables.reset()
	w.invalidateLayout()
}

// DeletePodsUntilEmpty runs the loop of bulk deletions on the pods that find returns.
func (w *Writer) DeletePodsUntilEmpty(ctx context.Context, fence store.Fence, find func() []store.Row) (int, error) {
	return w.deleteUntilEmpty(ctx, fence, func() ([]writeItem, error) { return rowItems("pod", find()), nil })
}
