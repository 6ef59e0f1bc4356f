package operations

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// recordingStore keeps the last row of each operation.
type recordingStore struct {
	HistoryStore

	rows map[string]store.Operation
}

func (s *recordingStore) PutOperations(_ context.Context, rows []store.Operation) error {
	for _, row := range rows {
		s.rows[row.ID] = row
	}
	return nil
}

func TestHistory_DropsReadsBeforeChanges(t *testing.T) {
	database := &recordingStore{rows: map[string]store.Operation{}}
	h := NewHistory(database, "bridge", time.Hour, slog.New(slog.DiscardHandler))
	addReads := func(prefix string) {
		for i := range maxQueuedRows {
			h.recordEnd(operationRecord{id: fmt.Sprint(prefix, i), verb: "get", outcome: doneOutcome(),
				ctx: t.Context()})
		}
	}
	const changes = maxQueuedRows / 2 // Each change is queued when it begins and when it ends.
	addReads("before")
	for i := range changes {
		change := operationRecord{id: fmt.Sprint("change", i), verb: "apply", mutation: true, outcome: doneOutcome(),
			ctx: t.Context()}
		h.recordStart(change)
		h.recordEnd(change)
	}
	addReads("after")
	h.recordEnd(operationRecord{id: "excess", verb: "apply", mutation: true, outcome: doneOutcome(), ctx: t.Context()})
	if h.QueueLen() != maxQueuedRows || h.DroppedRowCount() != 2*maxQueuedRows+1 {
		t.Errorf("%d rows wait and %d were dropped", h.QueueLen(), h.DroppedRowCount())
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	must.NoError(t, h.Run(ctx))
	for i := range changes {
		if row := database.rows[fmt.Sprint("change", i)]; row.Outcome != "succeeded" {
			t.Fatalf("change %d has outcome %q, want succeeded", i, row.Outcome)
		}
	}
}
