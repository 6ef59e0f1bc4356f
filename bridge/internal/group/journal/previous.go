package journal

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
)

// This file writes and reads the previous states of members.

const (
	// MaxPreviousStateBytes limits the previous states of all groups together. Above it, the oldest states are deleted
	// before TTL, but not before MinPreviousStateTTL, which outlasts a rollout and its automatic rollback.
	MaxPreviousStateBytes = 1 << 30
	MinPreviousStateTTL   = 2 * time.Hour
	// maxBatchRows and maxBatchBytes limit the states that one statement stores. A larger state has its own statement.
	maxBatchRows, maxBatchBytes = 200, 1 << 20
)

// ErrStateUnreadable means that a stored state cannot be decrypted or decoded. Unlike a database error, it is
// permanent.
var ErrStateUnreadable = errors.New("the previous state cannot be decrypted; its encryption key may have been retired")

// RollbackStore stores previous states and rollbacks. It is implemented by store.Store.
type RollbackStore interface {
	PutPreviousStates(ctx context.Context, states []store.PreviousState) error
	PreviousStates(ctx context.Context, id, account string) ([]store.PreviousState, error)
	PrunePreviousStates(ctx context.Context, minAge, maxAge time.Duration, maxBytes int64) error

	PendingRollbacks(ctx context.Context, successDelay time.Duration) ([]store.Rollout, error)
	ClearPendingRollback(ctx context.Context, id string) error
	AbandonedRollbacks(ctx context.Context, timeout time.Duration) ([]store.Rollout, error)
	RolloutsByID(ctx context.Context, ids []string) ([]store.Rollout, error)
	ConcurrentRolloutsPage(ctx context.Context, objects []string, window time.Duration, afterID string,
		limit int) ([]store.Rollout, error)
	UnresolvedRollbacks(ctx context.Context) ([]store.Rollout, error)
	ReviseRollback(ctx context.Context, r store.Rollout, previousOwner string) (owned bool, err error)
	ReopenRollback(ctx context.Context, r store.Rollout, previousOwner string) (owned bool, err error)
}

// PreviousStates encodes previous states, and combines the concurrent writes of all rollouts into batches.
type PreviousStates struct {
	store     RollbackStore
	encrypter Encrypter
	Codec     *rollback.Codec
	// batchSlot is held while a batch is being stored. The next batch fills up in the meantime.
	batchSlot *semaphore.Weighted

	// NotStored counts the members whose state could not be stored.
	NotStored prometheus.Counter

	mu   sync.Mutex
	open *stateBatch
}

// stateBatch holds the rows of one statement. err is set before done is closed.
type stateBatch struct {
	rows  []store.PreviousState
	bytes int
	done  chan struct{}
	err   error
}

func newPreviousStates(s RollbackStore, encrypter Encrypter, metrics prometheus.Registerer) *PreviousStates {
	p := &PreviousStates{
		store: s, encrypter: encrypter, Codec: rollback.NewCodec(), batchSlot: semaphore.NewWeighted(1),
		NotStored: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "fairlead", Subsystem: "bridge", Name: "group_previous_state_failures_total",
			Help: "Times that the previous state of a cluster could not be read or stored before a rollout changed it.",
		}),
	}
	metrics.MustRegister(p.NotStored)
	return p
}

// Store stores a value in a row, and returns once the row is committed.
func (p *PreviousStates) Store(ctx context.Context, row store.PreviousState, value any) error {
	content, err := p.Codec.Encode(value)
	if err != nil {
		return err
	}
	if row.Encrypted, err = p.encrypter.Encrypt(row.SecretName(), content); err != nil {
		return err
	}
	batch, isFirst := p.addToBatch(row)
	if isFirst {
		p.storeBatch(ctx, batch)
	}
	<-batch.done
	return batch.err
}

// addToBatch adds a row to the open batch. If the row is the first of its batch, the caller must store the batch.
func (p *PreviousStates) addToBatch(row store.PreviousState) (batch *stateBatch, isFirst bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil || len(p.open.rows) == maxBatchRows || p.open.bytes+len(row.Encrypted) > maxBatchBytes {
		p.open, isFirst = &stateBatch{done: make(chan struct{})}, true
	}
	p.open.rows, p.open.bytes = append(p.open.rows, row), p.open.bytes+len(row.Encrypted)
	return p.open, isFirst
}

func (p *PreviousStates) storeBatch(ctx context.Context, batch *stateBatch) {
	defer close(batch.done)
	// Ignore the cancellation of ctx, because the batch also has the rows of other rollouts.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), QueryTimeout)
	defer cancel()
	if p.batchSlot.Acquire(ctx, 1) == nil {
		defer p.batchSlot.Release(1)
	}
	p.mu.Lock()
	if p.open == batch {
		p.open = nil
	}
	p.mu.Unlock()
	batch.err = p.store.PutPreviousStates(ctx, batch.rows)
}

// Load decodes the rows of one account into values, which are indexed by store.StatePart. It reports whether the
// state before the change is stored.
func (p *PreviousStates) Load(ctx context.Context, id, account string, values ...any) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	rows, err := p.store.PreviousStates(ctx, id, account)
	if err != nil {
		return false, err
	}
	for _, row := range rows[:min(len(rows), len(values))] {
		content, err := p.encrypter.Decrypt(row.SecretName(), row.Encrypted)
		if err != nil || p.Codec.Decode(content, values[row.Part]) != nil {
			return false, ErrStateUnreadable
		}
		found = found || row.Part == store.BeforeChange
	}
	return found, nil
}

// ObjectChange is a live object before and after a rollout. Each is nil if it does not exist or is not available.
type ObjectChange struct{ Before, After kube.Object }

// LoadChanges returns the objects that a rollout has recorded in one member, by the keys of their steps.
func (p *PreviousStates) LoadChanges(ctx context.Context, id, account string) (map[string]ObjectChange, error) {
	var entries []rollback.Entry
	var outcomes []rollback.Outcome
	if _, err := p.Load(ctx, id, account, &entries, &outcomes); err != nil && !errors.Is(err, ErrStateUnreadable) {
		return nil, err
	}

	changes := map[string]ObjectChange{}
	for _, entry := range entries {
		if !entry.IsUncertain {
			before, _ := kube.Decode(entry.Before) // An empty value yields nil.
			changes[entry.Ref.Key()] = ObjectChange{Before: before}
		}
	}
	for _, outcome := range outcomes {
		c := changes[outcome.Ref.Key()]
		c.After, _ = kube.Decode(outcome.After)
		if outcome.IsUnchanged {
			c.After = c.Before
		}
		changes[outcome.Ref.Key()] = c
	}
	return changes, nil
}

// LoadSingleChange returns the object before and after a rollout that has one step. Each is nil if it is not available.
func (p *PreviousStates) LoadSingleChange(ctx context.Context, id, account string) (before, after kube.Object,
	err error) {
	var entries []rollback.Entry
	var outcomes []rollback.Outcome
	if _, err := p.Load(ctx, id, account, &entries, &outcomes); err != nil && !errors.Is(err, ErrStateUnreadable) {
		return nil, nil, err
	}
	if len(entries) != 1 || len(outcomes) != 1 || entries[0].IsUncertain {
		return nil, nil, nil
	}
	before, _ = kube.Decode(entries[0].Before) // An empty value yields nil.
	if after, _ = kube.Decode(outcomes[0].After); outcomes[0].IsUnchanged {
		after = before
	}
	return before, after, nil
}
