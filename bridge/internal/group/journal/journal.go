package journal

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/utils/lru"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// QueryTimeout limits one query of the journal, or a short sequence of queries.
const QueryTimeout = 10 * time.Second

// TTL is how long rollouts stay in the journal. After that, an undo depends on the members' revisions.
const TTL = 7 * 24 * time.Hour

// StateInterrupted is the journal's state for a rollout whose owner has stopped writing heartbeats. Such a rollout can
// still be resumed.
const StateInterrupted = string(history.Interrupted)

// InterruptedReason explains why such a rollout did not succeed.
const InterruptedReason = "its bridge, Clouddriver or Fiat stopped, and nothing resumed the rollout"

// AutoSyncActor is the user of an automatic sync in the journal, the operation history and the audit log.
const AutoSyncActor = "syncOnConnect"

// Store stores the progress of rollouts, so that any bridge can resume or stop a rollout and detect conflicts.
// It is implemented by store.Store.
type Store interface {
	RollbackStore

	CreateRollout(ctx context.Context, c store.Rollout, objects ...string) error
	SaveRollout(ctx context.Context, c store.Rollout) (owned bool, err error)
	HeartbeatRollout(ctx context.Context, id, owner string) (owned bool, err error)
	TakeOverRollout(ctx context.Context, id, before, owner, bridge, state string) (owned bool, err error)
	StopRollout(ctx context.Context, id string, code reasoncode.Code, reason string) error
	SupersedeRollout(ctx context.Context, id, newerID, reason string) error
	RolloutSignals(ctx context.Context, id string) (store.RolloutSignals, error)
	RecordTaskPolls(ctx context.Context, tasks []string) error
	RecordPipelinePause(ctx context.Context, id string) error
	UnpolledRollouts(ctx context.Context, silence time.Duration, limit int) ([]store.Rollout, error)

	FindRollout(ctx context.Context, id string) ([]store.Rollout, error)
	RecentRollouts(ctx context.Context, group string, limit int) ([]store.Rollout, error)
	RunningRollouts(ctx context.Context, group string) ([]store.Rollout, error)
	PipelineRollouts(ctx context.Context, group, pipeline string) ([]store.Rollout, error)
	RolloutsOfObject(ctx context.Context, group, object string, limit int) ([]store.Rollout, error)
	RolloutsOfObjects(ctx context.Context, group string, objects []string, after store.Rollout,
		limit int) ([]store.Rollout, error)
	MutatingOperations(ctx context.Context, f store.OperationFilter,
		after store.OperationCursor) ([]store.Operation, error)
	ConcurrentRollouts(ctx context.Context, objects []string, window time.Duration) ([]store.Rollout, error)
	AbandonedRollouts(ctx context.Context, silence time.Duration) ([]store.Rollout, error)
	PruneRollouts(ctx context.Context, age time.Duration, limit int) error
}

// Journal reads and writes the records of rollouts and rollbacks.
type Journal struct {
	Store

	// Previous holds the objects as they were before and after each change.
	Previous *PreviousStates

	encrypter                 Encrypter
	bridgeName                string
	saveSlots, heartbeatSlots chan struct{}
	sharedDetails             *lru.Cache
}

// ErrNotRecorded means that a rollout that has started cannot be found.
var ErrNotRecorded = errors.New("the rollout is not in the journal; check which clusters have the change")

// ErrNoRollout means that a group has no rollout that matches a request.
var ErrNoRollout = errors.New("no rollout")

// New returns the journal of the named bridge.
func New(s Store, encrypter Encrypter, bridgeName string, metrics prometheus.Registerer) *Journal {
	return &Journal{Store: s, Previous: newPreviousStates(s, encrypter, metrics), encrypter: encrypter,
		bridgeName: bridgeName, saveSlots: make(chan struct{}, MaxConcurrentSaves),
		heartbeatSlots: make(chan struct{}, maxConcurrentHeartbeats), sharedDetails: lru.New(maxSharedDetails)}
}

// FindRecord returns the rollout with the given ID, or nil if there is none.
func (j *Journal) FindRecord(ctx context.Context, id string) (*Record, error) {
	return j.findRecord(ctx, id, j.DecodeRecord)
}

func (j *Journal) findRecord(ctx context.Context, id string,
	decode func(context.Context, store.Rollout) (*Record, error)) (*Record, error) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	rows, err := j.FindRollout(ctx, id)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return decode(ctx, rows[0])
}

// DecodeRecord decodes a row of the journal.
func (j *Journal) DecodeRecord(ctx context.Context, row store.Rollout) (*Record, error) {
	return j.decodeRecord(ctx, row, func(d *Detail) error { return j.decryptJSON(row.ID, row.EncryptedDetail, d) })
}

// maxSharedDetails limits the decoded details that a journal keeps.
const maxSharedDetails = 4

// DecodeSharedRecord is like DecodeRecord, but the caller must not modify the record's Detail. After a rollout, Orca
// reads each of its objects, and each read needs the same detail, which describes all objects of all members.
func (j *Journal) DecodeSharedRecord(ctx context.Context, row store.Rollout) (*Record, error) {
	key := struct {
		id     string
		digest [sha256.Size]byte
	}{row.ID, sha256.Sum256(row.EncryptedDetail)}
	return j.decodeRecord(ctx, row, func(detail *Detail) error {
		if shared, found := j.sharedDetails.Get(key); found {
			*detail = shared.(Detail)
			return nil
		}
		err := j.decryptJSON(row.ID, row.EncryptedDetail, detail)
		if err == nil {
			j.sharedDetails.Add(key, *detail)
		}
		return err
	})
}

// FindSharedRecord is like FindRecord, with the restriction of DecodeSharedRecord.
func (j *Journal) FindSharedRecord(ctx context.Context, id string) (*Record, error) {
	return j.findRecord(ctx, id, j.DecodeSharedRecord)
}

func (j *Journal) decodeRecord(ctx context.Context, row store.Rollout,
	decodeDetail func(*Detail) error) (*Record, error) {
	r := &Record{Row: row}
	err := json.Unmarshal([]byte(row.Plan), &r.Summary)
	if err == nil && r.Summary.State != nil && len(row.EncryptedDetail) > 0 {
		err = decodeDetail(&r.Detail)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read rollout %s of group %s: %w", row.ID, row.Group, err)
	}
	r.State = rollout.State{StartedWaveCount: row.StartedWaveCount, Outcome: rollout.Outcome(row.State)}
	if r.Summary.State != nil { // The row of a rollback has no state.
		r.State = *r.Summary.State
	}
	return r, nil
}

// SaveRecord stores a modified state of a rollout that no execution runs.
func (j *Journal) SaveRecord(ctx context.Context, r *Record) error {
	r.Summary.State, r.Summary.OutcomeCode = &r.State, r.State.OutcomeCode()
	r.Summary.Error, r.Summary.Warnings = ResultMessages(r.Row.Group, r.State, false)
	content, err := json.Marshal(r.Summary)
	if err != nil {
		return err
	}
	r.Row.State, r.Row.Plan, r.Row.EncryptedOutput = string(r.State.Outcome), string(content), nil
	lease := Lease{Row: r.Row, journal: j}
	err = lease.Save(ctx)
	r.Row = lease.Row
	return err
}

// MarkTasksPolled records in the journal that Orca has polled the tasks.
func (j *Journal) MarkTasksPolled(ctx context.Context, tasks []string) error {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	return j.RecordTaskPolls(ctx, tasks)
}
