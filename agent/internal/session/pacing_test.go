package session

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestPaceBatches_PausesOnlyAfterSmallBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var frame *linkv1.InventoryUp
		next := paceBatches(t.Context(), func() *linkv1.InventoryUp { return frame })
		for _, c := range []struct {
			batches, changes, bytes int
			want                    time.Duration
		}{
			{2, 3, 0, 6 * changeDelay}, {1000, 1, 0, maxBatchDelay}, {0, 0, 0, 0},
			{1000, maxSmallBatchChanges + 1, 0, 0}, {1000, 1, maxSmallBatchBytes, 0},
		} {
			start := time.Now()
			frame = &linkv1.InventoryUp{Account: strings.Repeat("a", c.bytes), Step: &linkv1.InventoryUp_Batch{
				Batch: &linkv1.Batch{Changes: make([]*linkv1.Change, c.changes)}}}
			for range c.batches {
				if next() != frame || time.Since(start) > 0 {
					t.Fatalf("%+v: a ready batch was not returned immediately", c)
				}
			}
			frame = nil
			if next(); time.Since(start) != c.want {
				t.Errorf("%+v: paused for %s", c, time.Since(start))
			}
		}
	})
}
