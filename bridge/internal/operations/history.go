package operations

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// historyQueue is how many ended operations may wait for the database. Beyond it the oldest would tell nothing new
	// about an outage.
	maxQueuedRows = 4096
	maxBatchRows  = 200
	// historyPause lets operations gather, so that a busy bridge writes few statements.
	batchDelay = 500 * time.Millisecond
	// forgetEvery and forgetLimit bound what retention deletes at once.
	pruneInterval = 10 * time.Minute
	maxPruneRows  = 5000
	// maximumHistoryWait is the longest pause while the database is away, farewellWrite what a bridge that stops gives
	// the last rows.
	maxWriteRetryDelay = time.Minute
	flushTimeout       = 2 * time.Second
)

// HistoryStore keeps the rows (store.Store).
type HistoryStore interface {
	PutOperations(ctx context.Context, list []store.Operation) error
	ForgetOperations(ctx context.Context, age time.Duration, limit int) (int, error)
}

// underWay is the outcome of a change that has not ended; where its bridge has died, it stays.
const outcomeRunning = "running"

// History writes a row for each operation: who, what, target, timings, outcome; no bodies and no secrets. A change has
// its row soon after it was received, so that it is known even if its bridge dies, a read when it has ended. While the
// database is unavailable, rows wait in a bounded queue. Dropped rows are counted and logged, and reads are dropped
// before changes.
type History struct {
	store         HistoryStore
	bridge        string
	retention     time.Duration
	log           *slog.Logger
	queue         *rowQueue
	dropped       atomic.Uint64
	droppedLogged uint64 // of dropped; Run's
}

type queuedRow struct {
	row        store.Operation
	receivedAt time.Time
}

// NewHistory makes a history that keeps rows for the retention.
func NewHistory(s HistoryStore, bridge string, retention time.Duration, log *slog.Logger) *History {
	return &History{store: s, bridge: bridge, retention: retention, log: log, queue: newRowQueue()}
}

// Waiting is how many rows wait for the database; at most 4,096.
func (h *History) QueueLen() int { return h.queue.len() }

// Dropped is how many operations found no room.
func (h *History) Dropped() uint64 { return h.dropped.Load() }

// begin queues a change that has been received.
func (h *History) recordStart(e operationRecord) {
	row := h.newRow(e)
	row.Outcome, row.Waited, row.Begun, row.Ended, row.Duration = outcomeRunning, -1, -1, -1, -1
	h.enqueue(queuedRow{row: row, receivedAt: e.receivedAt})
}

// add queues an ended operation.
func (h *History) recordEnd(e operationRecord) {
	row := h.newRow(e)
	row.Outcome, row.Reason = classifyOutcome(e)
	if row.Reason != "" { // most operations have none, and their manifests are not parsed for it
		row.SecretFree = e.mayTouchSecret != nil && !e.mayTouchSecret()
	}
	switch {
	case row.SecretFree:
	case row.Outcome == "failed":
		row.Reason = redact.Failure(e.outcome.GetFailures()[0])
	default:
		row.Reason = redact.StoredReason(row.Outcome, row.Reason)
	}
	row.Server = time.Duration(e.outcome.GetDurationMs()) * time.Millisecond
	row.Waited, row.Begun, row.Ended = e.timeline()
	row.Duration = e.respondedAt.Sub(e.receivedAt)
	h.enqueue(queuedRow{row: row, receivedAt: e.receivedAt})
}

func (h *History) newRow(e operationRecord) store.Operation {
	caller := call.CallerOf(e.ctx)
	return store.Operation{
		ID:        e.id,
		Account:   e.account,
		Verb:      e.verb,
		Target:    e.target,
		Mutation:  e.mutation,
		User:      caller.User,
		Execution: caller.Execution,
		Bridge:    h.bridge,
		Agent:     e.instance,
		AgentName: e.agentName,
		Digest:    e.digest,
	}
}

func (h *History) enqueue(e queuedRow) {
	if h.queue.push(e) {
		h.dropped.Add(1)
	}
}

// hops tells when, after it was received, an operation was sent, begun and ended; negative: not known. The agent says
// how long it had it, not when: clocks differ. What is left of the time between, the way there and the way back share.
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

// Run writes until ctx ends; what waits then is given a moment more.
func (h *History) Run(ctx context.Context) error {
	pruneTicker := time.NewTicker(pruneInterval)
	defer pruneTicker.Stop()
	for {
		select {
		case <-ctx.Done():
			h.flush(ctx, nil)
			return nil
		case <-h.queue.ready:
			if batch := h.collectBatch(ctx); len(batch) > 0 && !h.writeWithRetry(ctx, batch) {
				h.flush(ctx, batch)
				return nil
			}
		case <-pruneTicker.C:
			h.prune(ctx)
		}
	}
}

// finish stores what waits when the bridge stops, as far as the database takes it soon.
func (h *History) flush(ctx context.Context, batch []queuedRow) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
	defer cancel()
	for {
		if batch = h.queue.fill(batch); len(batch) == 0 {
			return
		}
		if !h.writeWithRetry(ctx, batch) {
			h.log.Warn("the most recent operations were not saved to the history before the bridge stopped",
				"operations", len(batch)+h.queue.len())
			return
		}
		batch = nil
	}
}

// forget deletes rows beyond the retention.
func (h *History) prune(ctx context.Context) {
	for {
		n, err := h.store.ForgetOperations(ctx, h.retention, maxPruneRows)
		if err != nil && ctx.Err() == nil {
			h.log.Warn("failed to delete old operations from the history", "error", err.Error())
		}
		if err != nil || n < maxPruneRows {
			return
		}
	}
}

// gather waits a moment for more operations.
func (h *History) collectBatch(ctx context.Context) []queuedRow {
	timer := time.NewTimer(batchDelay)
	defer timer.Stop()
	batch := h.queue.fill(nil)
	for len(batch) > 0 && len(batch) < maxBatchRows {
		select {
		case <-h.queue.ready:
			batch = h.queue.fill(batch)
		case <-timer.C:
			return batch
		case <-ctx.Done():
			return batch
		}
	}
	return batch
}

// write stores a batch, again and again until it is stored or ctx ends.
func (h *History) writeWithRetry(ctx context.Context, batch []queuedRow) bool {
	for wait := time.Second; ; wait = min(2*wait, maxWriteRetryDelay) {
		err := h.writeBatch(ctx, batch)
		switch {
		case err == nil:
			if n := h.Dropped() - h.droppedLogged; n > 0 {
				h.droppedLogged += n
				h.log.Warn("operations were dropped from the history because the queue overflowed while the database was unavailable", "operations", n)
			}
			return true
		case ctx.Err() != nil:
			return false
		}
		h.log.Warn("failed to write the operation history; retrying", "operations", len(batch)+h.queue.len(),
			"next_try", wait.String(), "error", err.Error())
		select {
		case <-ctx.Done():
			return false
		case <-time.After(wait):
		}
	}
}

// put stores a batch. One that the database refuses for what it holds is stored row by row, without those that are at
// fault.
func (h *History) writeBatch(ctx context.Context, batch []queuedRow) error {
	rows := make([]store.Operation, 0, len(batch))
	indexByID := make(map[string]int, len(batch))
	for _, e := range batch {
		e.row.Age = time.Since(e.receivedAt)
		if i, ok := indexByID[e.row.ID]; ok {
			rows[i] = e.row // its end came soon after its beginning
			continue
		}
		indexByID[e.row.ID] = len(rows)
		rows = append(rows, e.row)
	}
	err := h.store.PutOperations(ctx, rows)
	if !store.IsData(err) {
		return err
	}
	for _, row := range rows {
		err := h.store.PutOperations(ctx, []store.Operation{row})
		switch {
		case store.IsData(err):
			h.log.Error("failed to store an operation in the history", "operation", row.ID, "account", row.Account,
				"error", err.Error())
		case err != nil:
			return err
		}
	}
	return nil
}

// conclude names how an operation ended.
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
		return stateName(e.outcome.GetState()), e.outcome.GetReason()
	case len(e.outcome.GetFailures()) > 0:
		f := e.outcome.GetFailures()[0]
		return "failed", f.GetReason() + " " + stripManifestExcerpt(f.GetMessage())
	default:
		return "succeeded", joinWarnings(e.outcome)
	}
}

// warned is what an operation that succeeded warned of. Clouddriver shows warnings of those that failed only, so that
// this is where they are found.
func joinWarnings(o *linkv1.Outcome) string {
	list := make([]string, 0, len(o.GetWarnings()))
	for _, w := range o.GetWarnings() {
		list = append(list, stripManifestExcerpt(w))
	}
	return strings.Join(list, "; ")
}

// refused: the account was frozen.
const outcomeRejected = "refused"

// callerGone: whoever asked for the operation did not wait for its end.
const outcomeCallerGone = "caller gone"

func stateName(state linkv1.Outcome_State) string {
	return strings.ToLower(strings.TrimPrefix(state.String(), "STATE_"))
}

// withoutExcerpt cuts an API server's message before the piece of the manifest that servers before Kubernetes 1.23
// quote when they cannot decode it: "… error found in #10 byte of ...|…|..., bigger context ...|…|...". And kubectl's
// message about a patch that failed, but for its end: it begins with the patch.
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
