package operations

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testHistoryRows(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, 0)
	a := w.connect("s", "i", "a")
	ctx := call.WithCaller(t.Context(),
		call.Caller{User: "ada", Execution: "01EXECUTION", Application: "shop"})
	manifest := []byte("kind: ConfigMap\nmetadata: {name: s, namespace: web}\ndata: {password: hunter2}\n")
	apply := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifest}}}
	for _, outcome := range []*linkv1.Outcome{
		{State: linkv1.Outcome_STATE_DONE, Warnings: []string{"secrets/s is applied server-side",
			"the next deploy tries again"}},
		{State: linkv1.Outcome_STATE_DONE,
			Failures: []*linkv1.Failure{{Reason: "BadRequest",
				Message: `cannot be handled as a Secret: error found in #10 byte of ...|"hunter2"|..., bigger context`,
				Context: "error when applying patch:\n{\"stringData\":{\"password\":\"hunter2\"}}"}}},
		{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{Reason: "InternalError",
			Message: "error when applying patch:\n{\"data\":{\"password\":\"hunter2\"}}\nto:\nResource: \"/v1, Resource=secrets\", Name: \"s\"\nfor: \"STDIN\": failed calling webhook"}}},
		{State: linkv1.Outcome_STATE_CANCELLED, Reason: "its time was over"},
	} {
		ended := w.runAsync(ctx, "a", apply, call.Options{IsMutation: true, Group: "prod"}, io.Discard)
		id, _ := a.expectStart("the operation")
		if outcome.GetState() == linkv1.Outcome_STATE_CANCELLED { // This is the last case.
			must.Eventually(t, waitTimeout, "the running row is stored", func() bool {
				return d.CountRows(t, "fairlead_operation", "outcome = 'running'") == 1
			})
			clear(manifest) // Parsing the manifest again would now find no name.
		}
		a.sendOutcome(id, outcome)
		must.Receive(t, waitTimeout, "the operation", ended)
	}
	if r := must.Receive(t, waitTimeout, "the operation without an agent",
		w.runAsync(t.Context(), "b", newGet("x"), call.Options{Group: "prod"}, io.Discard)); r.err == nil {
		t.Error("got no error, although no agent serves b")
	}
	must.Eventually(t, waitTimeout, "all are stored", func() bool {
		return d.CountRows(t, "fairlead_operation", "TRUE") == 5
	})
	list, err := w.store.Operations(t.Context(), store.OperationFilter{Account: "a", Limit: 10})
	if err != nil {
		t.Fatal(err)
	}
	outcomes := map[string]string{}
	for _, o := range list {
		if strings.HasPrefix(o.Reason, "InternalError") {
			if want := `InternalError error when applying a patch (omitted) to "STDIN": failed calling webhook`; o.Reason != want {
				t.Errorf("%q, want %q", o.Reason, want)
			}
			continue
		}
		outcomes[o.Outcome] = o.Reason
		if o.User != "ada" || o.Execution != "01EXECUTION" || o.Verb != "apply" || o.Target != "web/ConfigMap s" ||
			o.Application != "shop" || o.Group != "prod" ||
			!o.Mutation || o.Bridge != "bridge" || o.Agent != "i" || o.AgentName != "agent" ||
			time.Since(time.UnixMilli(o.Started)).Abs() > time.Minute {
			t.Errorf("%+v", o)
		}
		if strings.Contains(fmt.Sprintf("%+v", o), "hunter2") {
			t.Errorf("a piece of the manifest is in the history: %+v", o)
		}
	}
	if want := "secrets/s is applied server-side; the next deploy tries again"; outcomes["succeeded"] != want {
		t.Errorf("warnings of the successful operation: %q, want %q", outcomes["succeeded"], want)
	}
	if len(outcomes) != 3 || outcomes["cancelled"] != "its time was over" ||
		!strings.HasPrefix(outcomes["failed"], "BadRequest cannot be handled") {
		t.Errorf("outcomes %v", outcomes)
	}
	if n := d.CountRows(t, "fairlead_operation",
		"account = 'b' AND outcome = 'absent' AND verb = 'get' AND target = 'n/pod x' AND user = '' AND NOT mutation AND agent_name = ''"); n != 1 {
		t.Errorf("%d rows for the operation without an agent, want 1", n)
	}
}

func testInvalidRow(t *testing.T, d *storetest.DB) {
	log := &logbuffer.Buffer{}
	h := NewHistory(d.Open(t), "bridge", time.Hour, log.Logger())
	for i := range 5 {
		id := fmt.Sprint("op", i)
		if i == 2 {
			id += strings.Repeat("x", 300) // Too long for its column.
		}
		h.recordEnd(operationRecord{id: id, account: "a", verb: "get", outcome: doneOutcome(), receivedAt: time.Now(),
			ctx: t.Context()})
	}
	runInBackground(t, h.Run)
	must.Eventually(t, waitTimeout, "the others are stored", func() bool {
		return d.CountRows(t, "fairlead_operation", "TRUE") == 4
	})
	must.Eventually(t, waitTimeout, "the invalid row is logged", func() bool {
		return strings.Contains(log.String(), "failed to store an operation in the history") &&
			strings.Contains(log.String(), "operation=op2")
	})
}

// fakeHistoryStore is a HistoryStore that rejects writes until available is set.
type fakeHistoryStore struct {
	mu        sync.Mutex
	available bool
	stored    int
	// nextErr, if set, fails the next write.
	nextErr error
	expired []int // the number of expired rows left to prune
	pruned  int
}

var errUnavailable = errors.New("no connection")

func (a *fakeHistoryStore) PutOperations(_ context.Context, list []store.Operation) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.nextErr; err != nil {
		a.nextErr = nil
		return err
	}
	if !a.available {
		return errUnavailable
	}
	a.stored += len(list)
	return nil
}

func (a *fakeHistoryStore) PruneOperations(_ context.Context, _ time.Duration, limit int) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := min(a.expired[0], limit)
	a.expired[0] -= n
	a.pruned += n
	return n, nil
}

func (a *fakeHistoryStore) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stored
}

func TestHistory_BoundsQueueAndLogsDroppedRows(t *testing.T) {
	log, database := &logbuffer.Buffer{}, &fakeHistoryStore{}
	h := NewHistory(database, "bridge", time.Hour, log.Logger())
	runInBackground(t, h.Run)
	const total = maxQueuedRows + maxBatchRows + 1000
	for i := range total {
		h.recordEnd(operationRecord{id: fmt.Sprint(i), account: "a", verb: "get", outcome: doneOutcome(),
			ctx: t.Context()})
	}
	must.Eventually(t, waitTimeout, "the write failure is logged", func() bool {
		return strings.Contains(log.String(), "failed to write the operation history")
	})
	if h.DroppedRowCount() < 1000 {
		t.Errorf("%d of %d were dropped, but at most %d can be queued", h.DroppedRowCount(), total, maxQueuedRows+maxBatchRows)
	}
	database.mu.Lock()
	database.available = true
	database.mu.Unlock()
	must.Eventually(t, waitTimeout, "all queued rows are stored", func() bool {
		return database.count()+int(h.DroppedRowCount()) == total
	})
	if want := fmt.Sprintf("operations=%d", h.DroppedRowCount()); !strings.Contains(log.String(), "dropped from the history") ||
		!strings.Contains(log.String(), want) {
		t.Errorf("the log does not report the dropped rows (%s)", want)
	}
}

func TestHistory_KeepsValidRowsIfOutageFollowsRejectedBatch(t *testing.T) {
	database := &fakeHistoryStore{nextErr: mysql.ErrPktTooLarge}
	h := NewHistory(database, "bridge", time.Hour, (&logbuffer.Buffer{}).Logger())
	if err := h.writeBatch(t.Context(), []queuedRow{{}}); !errors.Is(err, errUnavailable) {
		t.Errorf("got %v, so the batch would not be retried", err)
	}
}

func TestHistory_RecordsSuccessOnlyForACleanResult(t *testing.T) {
	failed := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{}}}
	for want, record := range map[string]operationRecord{
		"succeeded":       {outcome: doneOutcome()},
		"failed":          {outcome: failed},
		"unknown":         {outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN}},
		"unspecified":     {},
		"absent":          {err: &DisconnectedError{}},
		outcomeRejected:   {err: &FrozenError{}},
		outcomeCallerGone: {outcome: doneOutcome(), err: errConnectionReset},
	} {
		h := NewHistory(nil, "bridge", time.Hour, nil)
		isReported := false
		h.OnOutcome = func(_, _ string, _ bool, outcome *linkv1.Outcome) { isReported = outcome == record.outcome }
		record.ctx = t.Context()
		h.recordEnd(record)
		if got := h.queue.fillBatch(nil)[0].row.Outcome; got != want || !isReported {
			t.Errorf("got %q, want %q; OnOutcome got the outcome: %t", got, want, isReported)
		}
	}
}

func TestHistory_WritesChangesBeforeTheBatchIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := &fakeHistoryStore{available: true}
		h := NewHistory(database, "bridge", time.Hour, (&logbuffer.Buffer{}).Logger())
		defer runInBackground(t, h.Run)()
		expectStoredAfter50ms := func(want int) {
			t.Helper()
			time.Sleep(50 * time.Millisecond)
			if got := database.count(); got != want {
				t.Errorf("%d rows are stored, want %d", got, want)
			}
		}
		h.recordEnd(operationRecord{id: "read", verb: "get", outcome: doneOutcome(), ctx: t.Context()})
		expectStoredAfter50ms(0)
		change := operationRecord{id: "change", verb: "apply", mutation: true, outcome: doneOutcome(), ctx: t.Context()}
		h.recordStart(change)
		expectStoredAfter50ms(2)
		h.recordEnd(change)
		expectStoredAfter50ms(3)
	})
}

func TestHistory_LogsUnsavedRowsAtShutdown(t *testing.T) {
	log := &logbuffer.Buffer{}
	h := NewHistory(&fakeHistoryStore{}, "bridge", time.Hour, log.Logger())
	stop := runInBackground(t, h.Run)
	for i := range 3 {
		h.recordEnd(operationRecord{id: fmt.Sprint(i), account: "a", verb: "get", outcome: doneOutcome(),
			ctx: t.Context()})
	}
	stop()
	if text := log.String(); !strings.Contains(text, "the most recent operations were not saved to the history") ||
		!strings.Contains(text, "operations=3") {
		t.Error(text)
	}
}

func TestHistory_FlushesAtShutdown(t *testing.T) {
	database := &fakeHistoryStore{available: true}
	h := NewHistory(database, "bridge", time.Hour, (&logbuffer.Buffer{}).Logger())
	for i := range 2*maxBatchRows + 1 {
		h.recordEnd(operationRecord{id: fmt.Sprint(i), account: "a", verb: "get", outcome: doneOutcome(),
			ctx: t.Context()})
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := h.Run(ctx); err != nil {
		t.Error(err)
	}
	if database.count() != 2*maxBatchRows+1 {
		t.Errorf("%d stored", database.count())
	}
}

func TestHistory_FlushesFailedBatchAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := &fakeHistoryStore{available: true, nextErr: errUnavailable}
		h := NewHistory(database, "bridge", time.Hour, (&logbuffer.Buffer{}).Logger())
		// PostgreSQL rejects a batch that has two rows with the same ID.
		change := operationRecord{id: "change", mutation: true, outcome: doneOutcome(), ctx: t.Context()}
		h.recordStart(change)
		h.recordEnd(change)

		start := time.Now()
		must.NoError(t, h.Run(must.Context(t, 2*mutationBatchDelay))) // The shutdown interrupts the retry delay.
		if got, took := database.count(), time.Since(start); got != 1 || took != 2*mutationBatchDelay {
			t.Errorf("got %d rows after %s, want one row without a delay", got, took)
		}
	})
}

func TestHistory_PrunesAllExpiredRows(t *testing.T) {
	database := &fakeHistoryStore{expired: []int{3*maxPruneRows + 7}}
	NewHistory(database, "bridge", time.Hour, (&logbuffer.Buffer{}).Logger()).prune(t.Context())
	if database.pruned != 3*maxPruneRows+7 {
		t.Errorf("%d rows were pruned", database.pruned)
	}
}

func TestTimeline_OmitsStepsThatDidNotHappen(t *testing.T) {
	const unknown = -1
	receivedAt := time.Now()
	sentAt, resultAt := receivedAt.Add(time.Second), receivedAt.Add(8*time.Second)
	for name, c := range map[string]struct {
		sentAt, resultAt time.Time
		outcome          *linkv1.Outcome
		want             [3]time.Duration
	}{
		"not sent":  {want: [3]time.Duration{unknown, unknown, unknown}},
		"no result": {sentAt: sentAt, want: [3]time.Duration{time.Second, unknown, unknown}},
		"not started": {sentAt, resultAt, &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED},
			[3]time.Duration{time.Second, unknown, unknown}},
		"finished": {sentAt, resultAt, &linkv1.Outcome{WaitedMs: 2000, RanMs: 3000},
			[3]time.Duration{time.Second, 4 * time.Second, 7 * time.Second}},
	} {
		record := &operationRecord{receivedAt: receivedAt, sentAt: c.sentAt, resultAt: c.resultAt, outcome: c.outcome}
		sent, started, done := record.timeline()
		if got := [3]time.Duration{sent, started, done}; got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
