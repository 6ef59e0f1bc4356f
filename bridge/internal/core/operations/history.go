package operations

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxQueuedRows limits the history rows that wait to be written to the database.
	maxQueuedRows = 4096
	maxBatchRows  = 200
	// batchDelay is how long rows accumulate before they are written, so that a busy bridge sends few SQL statements.
	batchDelay = 500 * time.Millisecond
	// mutationBatchDelay replaces batchDelay once a batch has a mutation, whose row is lost if the bridge crashes.
	mutationBatchDelay = 20 * time.Millisecond
	// pruneInterval is how often expired rows are deleted, and maxPruneRows limits each delete statement.
	pruneInterval = 10 * time.Minute
	maxPruneRows  = 5000
	// maxWriteRetryDelay caps the backoff while the database is unavailable. flushTimeout limits how long
	// writes continue after a shutdown begins.
	maxWriteRetryDelay = time.Minute
	flushTimeout       = 2 * time.Second
)

// HistoryStore persists history rows. It is implemented by store.Store.
type HistoryStore interface {
	PutOperations(ctx context.Context, list []store.Operation) error
	PruneOperations(ctx context.Context, age time.Duration, limit int) (int, error)
}

// outcomeRunning is the outcome of an unfinished mutation. The row keeps this outcome if the bridge crashes.
const outcomeRunning = "running"

// History records each operation in the database. A row has the operation's user, verb, target, timings and outcome,
// but no payloads or secrets.
//
// A mutation is written soon after it is received, so that it is on record even if the bridge crashes. A read is
// written when it finishes.
//
// While the database is unavailable, rows wait in a bounded queue. If the queue is full, reads are dropped before
// mutations. Dropped rows are counted and logged.
type History struct {
	// OnOutcome receives the outcome of each operation, and must not block. It may be nil. Set it before the first use.
	OnOutcome func(account, target string, isMutation bool, outcome *linkv1.Outcome)

	store           HistoryStore
	bridgeName      string
	retention       time.Duration
	log             *slog.Logger
	queue           *historyQueue
	droppedRows     atomic.Uint64
	loggedDropCount uint64 // how many dropped rows were logged; used only by Run
}

type queuedRow struct {
	row        store.Operation
	receivedAt time.Time
}

// NewHistory returns a History that keeps rows for the given retention period.
func NewHistory(s HistoryStore, bridge string, retention time.Duration, log *slog.Logger) *History {
	return &History{store: s, bridgeName: bridge, retention: retention, log: log, queue: newHistoryQueue()}
}

// QueueLen returns the number of rows waiting to be written, which is at most 4,096.
func (h *History) QueueLen() int { return h.queue.len() }

// DroppedRowCount returns the number of rows that were dropped because the queue was full.
func (h *History) DroppedRowCount() uint64 { return h.droppedRows.Load() }

// recordStart queues the row of a mutation that was just received.
func (h *History) recordStart(e operationRecord) {
	row := h.newRow(e)
	row.Outcome, row.Waited, row.Begun, row.Ended, row.Duration = outcomeRunning, -1, -1, -1, -1
	h.enqueue(queuedRow{row: row, receivedAt: e.receivedAt})
}

// recordEnd queues the row of a finished operation.
func (h *History) recordEnd(e operationRecord) {
	if h.OnOutcome != nil {
		h.OnOutcome(e.account, e.target, e.mutation, e.outcome)
	}
	row := h.newRow(e)
	row.Outcome, row.Reason = classifyOutcome(e)
	if e.deletion != nil {
		row.ObjectKeys = ObjectKeys(e.deletion, e.outcome)
	}
	if row.Reason != "" { // Parse the manifests only if there is a reason to redact.
		row.SecretFree = e.mayTouchSecret != nil && !e.mayTouchSecret()
	}
	switch {
	case row.SecretFree:
		row.Reason = e.reasonWithoutValues(row.Outcome, row.Reason)
	case row.Outcome == "failed":
		row.Reason = redact.FailureMessage(e.outcome.GetFailures()[0])
	default:
		row.Reason = redact.HistoryReason(row.Outcome, row.Reason)
	}
	row.Server = time.Duration(e.outcome.GetDurationMs()) * time.Millisecond
	row.Waited, row.Begun, row.Ended = e.timeline()
	row.Duration = e.respondedAt.Sub(e.receivedAt)
	h.enqueue(queuedRow{row: row, receivedAt: e.receivedAt})
}

// reasonWithoutValues removes manifest values from a result of classifyOutcome that quotes the cluster.
func (e *operationRecord) reasonWithoutValues(outcome, reason string) string {
	if e.removeValues == nil {
		return reason
	}
	switch outcome {
	case "succeeded":
		return e.removeValues(reason)
	case "failed":
		status, message, _ := strings.Cut(reason, " ")
		return status + " " + e.removeValues(message)
	}
	return reason
}

func (h *History) newRow(e operationRecord) store.Operation {
	caller := call.CallerOf(e.ctx)
	return store.Operation{
		ID:          e.id,
		Account:     e.account,
		Verb:        e.verb,
		Target:      e.target,
		Mutation:    e.mutation,
		User:        caller.Actor(),
		Execution:   caller.Execution,
		Application: caller.Application,
		Group:       e.group,
		Bridge:      h.bridgeName,
		Agent:       e.agentInstance,
		AgentName:   e.agentName,
		Digest:      e.digest,
		ObjectKeys:  e.objectKeys,
	}
}

func (h *History) enqueue(e queuedRow) {
	if h.queue.push(e) {
		h.droppedRows.Add(1)
	}
}

// timeline returns when the operation was sent, started and finished, relative to when the bridge received it. A
// negative value means that the time is unknown.
//
// The agent's clock may differ from the bridge's clock, so the agent reports only how long the operation waited and
// ran. The remainder of the round trip is network delay, which is assumed to be equal in both directions.
func (e *operationRecord) timeline() (sent, started, done time.Duration) {
	sent, started, done = -1, -1, -1
	if e.sentAt.IsZero() {
		return sent, started, done
	}
	sent = max(e.sentAt.Sub(e.receivedAt), 0)
	waited := time.Duration(e.outcome.GetWaitedMs()) * time.Millisecond
	ran := time.Duration(e.outcome.GetRanMs()) * time.Millisecond
	if e.resultAt.IsZero() || e.outcome.GetState() == linkv1.Outcome_STATE_NOT_STARTED {
		return sent, started, done
	}
	networkDelay := max(e.resultAt.Sub(e.sentAt)-waited-ran, 0) / 2
	started = sent + networkDelay + waited
	return sent, started, started + ran
}

// Run writes queued rows until ctx is done, and then flushes the queue.
func (h *History) Run(ctx context.Context) error {
	// Give the write in progress time to finish at shutdown. The database could complete a canceled write after the
	// flush, and so reset the outcome of a finished mutation to "running".
	writeCtx, cancelWrites := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelWrites()
	startFlushTimer := func() { time.AfterFunc(flushTimeout, cancelWrites) }
	unregister := context.AfterFunc(ctx, startFlushTimer)
	defer unregister()

	pruneTicker := time.NewTicker(pruneInterval)
	defer pruneTicker.Stop()
	for {
		select {
		case <-ctx.Done():
			h.flush(writeCtx, nil)
			return nil
		case <-h.queue.rowsAvailable:
			if batch := h.collectBatch(ctx); len(batch) > 0 && !h.writeWithRetry(ctx, writeCtx, batch) {
				h.flush(writeCtx, batch)
				return nil
			}
		case <-pruneTicker.C:
			h.prune(ctx)
		}
	}
}

// flush writes the remaining rows at shutdown, until ctx is done.
func (h *History) flush(ctx context.Context, batch []queuedRow) {
	for {
		if batch = h.queue.fillBatch(batch); len(batch) == 0 {
			return
		}
		if !h.writeWithRetry(ctx, ctx, batch) {
			h.log.Warn("the most recent operations were not saved to the history before the bridge stopped",
				"operations", len(batch)+h.queue.len())
			return
		}
		batch = nil
	}
}

// prune deletes rows that are older than the retention period.
func (h *History) prune(ctx context.Context) {
	for {
		n, err := h.store.PruneOperations(ctx, h.retention, maxPruneRows)
		if err != nil && ctx.Err() == nil {
			h.log.Warn("failed to delete old operations from the history", "error", err.Error())
		}
		if err != nil || n < maxPruneRows {
			return
		}
	}
}

// collectBatch returns the next batch, after waiting briefly for it to fill.
func (h *History) collectBatch(ctx context.Context) []queuedRow {
	timer := time.NewTimer(batchDelay)
	defer timer.Stop()
	batch, hasMutation := h.queue.fillBatch(nil), false
	for len(batch) > 0 && len(batch) < maxBatchRows {
		if !hasMutation && slices.ContainsFunc(batch, func(e queuedRow) bool { return e.row.Mutation }) {
			hasMutation = true
			timer.Reset(mutationBatchDelay)
		}
		select {
		case <-h.queue.rowsAvailable:
			batch = h.queue.fillBatch(batch)
		case <-timer.C:
			return batch
		case <-ctx.Done():
			return batch
		}
	}
	return batch
}

// writeWithRetry retries until the batch is stored or ctx is done. Only writeCtx cancels a write that has begun. It
// reports whether the batch was stored.
func (h *History) writeWithRetry(ctx, writeCtx context.Context, batch []queuedRow) bool {
	for wait := time.Second; ; wait = min(2*wait, maxWriteRetryDelay) {
		err := h.writeBatch(writeCtx, batch)
		switch {
		case err == nil:
			if n := h.DroppedRowCount() - h.loggedDropCount; n > 0 {
				h.loggedDropCount += n
				h.log.Warn("operations were dropped from the history because the queue overflowed while the database was unavailable", "operations", n)
			}
			return true
		case ctx.Err() != nil:
			return false
		}
		h.log.Warn("failed to write the operation history; retrying", "operations", len(batch)+h.queue.len(),
			"next_try", wait.String(), "error", err.Error())
		if backoff.Sleep(ctx, wait) != nil {
			return false
		}
	}
}

// writeBatch stores a batch. If the database rejects the data, it stores the rows one by one and skips the invalid
// rows.
func (h *History) writeBatch(ctx context.Context, batch []queuedRow) error {
	rows := make([]store.Operation, 0, len(batch))
	indexByID := make(map[string]int, len(batch))
	for _, e := range batch {
		e.row.Age = time.Since(e.receivedAt)
		if i, ok := indexByID[e.row.ID]; ok {
			rows[i] = e.row // Replace the start row, because the operation also finished within this batch.
			continue
		}
		indexByID[e.row.ID] = len(rows)
		rows = append(rows, e.row)
	}
	err := h.store.PutOperations(ctx, rows)
	if !store.IsInvalidData(err) {
		return err
	}
	for _, row := range rows {
		err := h.store.PutOperations(ctx, []store.Operation{row})
		switch {
		case store.IsInvalidData(err):
			h.log.Error("failed to store an operation in the history", "operation", row.ID, "account", row.Account,
				"error", err.Error())
		case err != nil:
			return err
		}
	}
	return nil
}

// classifyOutcome returns the outcome and the reason to record for a finished operation.
func classifyOutcome(e operationRecord) (outcome, reason string) {
	var disconnected *DisconnectedError
	var frozen *FrozenError
	switch {
	case errors.As(e.err, &disconnected):
		return "absent", ""
	case errors.As(e.err, &frozen):
		return outcomeRejected, frozen.Error()
	case e.err != nil:
		return outcomeCallerGone, e.err.Error()
	case e.outcome.GetState() != linkv1.Outcome_STATE_DONE:
		return outcomeStateName(e.outcome.GetState()), e.outcome.GetReason()
	case len(e.outcome.GetFailures()) > 0:
		f := e.outcome.GetFailures()[0]
		return "failed", f.GetReason() + " " + stripManifestExcerpt(f.GetMessage())
	default:
		return "succeeded", joinWarnings(e.outcome)
	}
}

// joinWarnings returns the warnings of a successful operation as one string. They are stored in the history because
// Clouddriver shows warnings only for failed operations.
func joinWarnings(o *linkv1.Outcome) string {
	list := make([]string, 0, len(o.GetWarnings()))
	for _, w := range o.GetWarnings() {
		list = append(list, stripManifestExcerpt(w))
	}
	return strings.Join(list, "; ")
}

// outcomeRejected is the outcome of an operation that was rejected because its account was frozen.
const outcomeRejected = "refused"

// outcomeCallerGone means that the caller did not wait for the operation to finish.
const outcomeCallerGone = "caller gone"

func outcomeStateName(state linkv1.Outcome_State) string {
	return strings.ToLower(strings.TrimPrefix(state.String(), "STATE_"))
}

// stripManifestExcerpt removes quoted payloads from an error message. There are two main cases:
//   - API servers before Kubernetes 1.23 quote part of a manifest that they cannot decode: "… error found in #10 byte
//     of ...|…|..., bigger context ...|…|...". The quoted part is removed.
//   - kubectl's message for a failed patch starts with the patch. Only the end of that message is kept.
func stripManifestExcerpt(message string) string {
	if end := strings.LastIndex(message, "\nfor: "); end >= 0 &&
		strings.Contains(message[:end], "error when applying patch:") {
		message = "error when applying a patch (omitted) to " + message[end+len("\nfor: "):]
	}
	if strings.HasPrefix(message, "unable to parse ") {
		return "the patch cannot be parsed"
	}
	if before, _, quoted := strings.Cut(message, " of ...|"); quoted {
		return before + " (manifest excerpt omitted)"
	}
	return message
}
