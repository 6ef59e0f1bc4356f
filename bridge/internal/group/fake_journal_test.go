package group

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
)

// noopEncrypter is an Encrypter that stores plaintext.
type noopEncrypter struct{}

func (noopEncrypter) Encrypt(_ string, secret []byte) ([]byte, error) { return secret, nil }

func (noopEncrypter) Decrypt(_ string, ciphertext []byte) ([]byte, error) { return ciphertext, nil }

var errDatabase = errors.New("the database is down")

// fault is what happens to one query.
type fault int

const (
	noFault fault = iota
	// rejectQuery fails without an effect, and ambiguousCommit fails after the commit.
	rejectQuery
	ambiguousCommit
	// hangQuery blocks until the query is canceled.
	hangQuery
)

// fakeDatabase holds the tables of the journal and the desired state. The fixture's mutex guards it.
// TestRolloutJournal_FakeMatchesStore compares its queries with the real queries.
type fakeDatabase struct {
	journal map[string]*journalRow
	polls   map[string]time.Time
	// desired is indexed by group and object.
	desired map[[2]string]store.GroupObject
	// deliveries is indexed by group.
	deliveries map[string][]byte
	audit      []store.AuditEntry
	// restoredAt is when a restore was last detected, in Unix milliseconds.
	restoredAt int64
	// previous is indexed by secret name.
	previous map[string]store.PreviousState
	// fault may be nil. It receives the first word of a method name, such as "Save", and runs with the fixture's mutex
	// held.
	fault func(query string) fault
}

type journalRow struct {
	store.Rollout

	updatedAt time.Time
	objects   []string
}

func (r *journalRow) isUnfinished() bool {
	return r.State == "running" || r.State == journal.StateInterrupted
}

// query runs a query on behalf of a bridge.
func (b *fakeBridge) query(ctx context.Context, name string, run func()) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := cmp.Or(b.crashErr(), ctx.Err()); err != nil {
		return err
	}
	f := noFault
	if b.fault != nil {
		f = b.fault(name)
	}
	if f == hangQuery {
		b.mu.Unlock()
		defer b.mu.Lock()
		<-ctx.Done()
		return ctx.Err()
	}
	if f != rejectQuery {
		run()
	}
	if b.countCall(); f != noFault {
		return errDatabase
	}
	return b.crashErr()
}

// fitColumns truncates text to the width of its column.
func fitColumns(r store.Rollout) store.Rollout {
	r.Verb, r.Target = truncate.Text(r.Verb, 32), truncate.Text(r.Target, 512)
	r.User, r.Bridge = truncate.Text(r.User, 255), truncate.Text(r.Bridge, 190)
	r.PipelineExecutionID, r.TaskID = truncate.Text(r.PipelineExecutionID, 64), truncate.Text(r.TaskID, 64)
	r.ExecutionHeader = store.TruncateExecutionHeader(r.ExecutionHeader)
	return r
}

func (b *fakeBridge) CreateRollout(ctx context.Context, c store.Rollout, objects ...string) error {
	return b.query(ctx, "Begin", func() {
		if b.journal[c.ID] == nil {
			c.StartedAt, c.EncryptedOutput = time.Now().Add(-c.Age).UnixMilli(), nil
			c.SaveSequence, c.StopReason = 0, ""
			b.journal[c.ID] = &journalRow{Rollout: fitColumns(c), updatedAt: time.Now()}
		}
		b.journal[c.ID].objects = append(b.journal[c.ID].objects, objects...)
	})
}

// update changes a row of an owner. Like the store, it reports false with every error.
func (b *fakeBridge) update(ctx context.Context, name, id, owner string, change func(*journalRow) bool) (bool, error) {
	owned := false
	err := b.query(ctx, name, func() {
		if r := b.journal[id]; r != nil && r.Owner == owner && change(r) {
			owned, r.updatedAt = true, time.Now()
		}
	})
	return owned && err == nil, err
}

func (b *fakeBridge) SaveRollout(ctx context.Context, c store.Rollout) (bool, error) {
	return b.update(ctx, "Save", c.ID, c.Owner, func(r *journalRow) bool {
		if c.SaveSequence < r.SaveSequence {
			return false
		}
		r.SaveSequence = c.SaveSequence
		if r.State, r.StartedWaveCount, r.Plan, r.EncryptedDetail = c.State, c.StartedWaveCount, c.Plan,
			c.EncryptedDetail; c.EncryptedOutput != nil {
			r.EncryptedOutput = c.EncryptedOutput
		}
		return true
	})
}

func (b *fakeBridge) HeartbeatRollout(ctx context.Context, id, owner string) (bool, error) {
	return b.update(ctx, "Keep", id, owner, func(*journalRow) bool { return true })
}

func (b *fakeBridge) TakeOverRollout(ctx context.Context, id, before, owner, name, state string) (bool, error) {
	return b.update(ctx, "Take", id, before, func(r *journalRow) bool {
		if !r.isUnfinished() {
			return false
		}
		r.Owner, r.Bridge, r.State = owner, name, state
		return true
	})
}

func (b *fakeBridge) StopRollout(ctx context.Context, id string, code reasoncode.Code, reason string) error {
	return b.requestStop(ctx, id, code, reason, "")
}

func (b *fakeBridge) SupersedeRollout(ctx context.Context, id, newerID, reason string) error {
	return b.requestStop(ctx, id, reasoncode.Superseded, reason, newerID)
}

func (b *fakeBridge) requestStop(ctx context.Context, id string, code reasoncode.Code, reason, newerID string) error {
	return b.query(ctx, "Stop", func() {
		r := b.journal[id]
		if r == nil || !r.isUnfinished() || r.StopReason != "" {
			return
		}
		r.StopCode = code
		r.StopReason = truncate.Text(reason, 512)
		r.SupersededBy = newerID
	})
}

func (b *fakeBridge) RolloutSignals(ctx context.Context, id string) (s store.RolloutSignals, err error) {
	var notFound error
	err = b.query(ctx, "Signals", func() {
		if b.journal[id] == nil {
			notFound = sql.ErrNoRows
			return
		}
		s.StopCode, s.StopReason = b.journal[id].StopCode, b.journal[id].StopReason
		if at, polled := b.polls[b.journal[id].TaskID]; polled {
			s.TaskWasPolled, s.TimeSinceLastPoll = true, time.Since(at)
		}
		if at := b.polls["paused:"+id]; at.After(b.polls[b.journal[id].TaskID]) {
			s.PipelineIsPaused, s.TimeSincePauseReport = true, time.Since(at)
		}
	})
	return s, cmp.Or(err, notFound)
}

func (b *fakeBridge) RecordTaskPolls(ctx context.Context, tasks []string) error {
	return b.query(ctx, "Polls", func() {
		for _, task := range tasks {
			b.polls[task] = time.Now()
		}
	})
}

func (b *fakeBridge) RecordPipelinePause(ctx context.Context, id string) error {
	return b.RecordTaskPolls(ctx, []string{"paused:" + id})
}

func (b *fakeBridge) UnpolledRollouts(ctx context.Context, silence time.Duration, limit int) ([]store.Rollout, error) {
	list, err := b.rows(ctx, "Unpolled", func(r *journalRow) bool {
		return r.State == "running" && r.Verb != store.RollbackVerb && r.TaskID != "" && r.ExecutionHeader != "" &&
			min(time.Since(time.UnixMilli(r.StartedAt)), time.Since(b.polls[r.TaskID]),
				time.Since(b.polls["paused:"+r.ID])) > silence
	})
	for i, r := range list {
		list[i] = store.Rollout{ID: r.ID, User: r.User, ExecutionHeader: r.ExecutionHeader}
	}
	return list[:min(limit, len(list))], err
}

// rows is like rowsWithDetail, but also omits the detail.
func (b *fakeBridge) rows(ctx context.Context, name string, matches func(*journalRow) bool) ([]store.Rollout, error) {
	list, err := b.rowsWithDetail(ctx, name, matches)
	for i := range list {
		list[i].EncryptedDetail = nil
	}
	return list, err
}

// rowsWithDetail is like wholeRows, but omits the command and the output.
func (b *fakeBridge) rowsWithDetail(ctx context.Context, name string,
	matches func(*journalRow) bool) ([]store.Rollout, error) {
	list, err := b.wholeRows(ctx, name, matches)
	for i := range list {
		list[i].EncryptedCommand, list[i].EncryptedOutput = nil, nil
	}
	return list, err
}

// wholeRows returns the matching rollouts, newest first.
func (b *fakeBridge) wholeRows(ctx context.Context, name string,
	matches func(*journalRow) bool) ([]store.Rollout, error) {
	var list []store.Rollout
	err := b.query(ctx, name, func() {
		for _, r := range b.journal {
			if c := r.Rollout; matches(r) {
				c.Age, c.HeartbeatAge = time.Since(time.UnixMilli(c.StartedAt)), time.Since(r.updatedAt)
				list = append(list, c)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(list, func(a, b store.Rollout) int {
		return cmp.Or(cmp.Compare(b.StartedAt, a.StartedAt), cmp.Compare(a.ID, b.ID))
	})
	return list, nil
}

func (b *fakeBridge) FindRollout(ctx context.Context, id string) ([]store.Rollout, error) {
	return b.wholeRows(ctx, "Find", func(r *journalRow) bool { return r.ID == id })
}

func (b *fakeBridge) RecentRollouts(ctx context.Context, group string, limit int) ([]store.Rollout, error) {
	list, err := b.rows(ctx, "Recent", func(r *journalRow) bool {
		return r.Group == group && r.Verb != store.RollbackVerb
	})
	return list[:min(limit, len(list))], err
}

func (b *fakeBridge) RunningRollouts(ctx context.Context, group string) ([]store.Rollout, error) {
	return b.rows(ctx, "Running", func(r *journalRow) bool { return r.Group == group && r.State == "running" })
}

func (b *fakeBridge) PipelineRollouts(ctx context.Context, group, pipeline string) ([]store.Rollout, error) {
	return b.rows(ctx, "Pipeline", func(r *journalRow) bool {
		return r.Group == group && r.PipelineExecutionID == truncate.Text(pipeline, 64)
	})
}

func (b *fakeBridge) RolloutsOfObject(ctx context.Context, group, object string, limit int) ([]store.Rollout, error) {
	list, err := b.rowsWithDetail(ctx, "Object", func(r *journalRow) bool {
		return (group == "" || r.Group == group) && slices.Contains(r.objects, object)
	})
	return list[:min(limit, len(list))], err
}

func (b *fakeBridge) RolloutsOfObjects(ctx context.Context, group string, objects []string, after store.Rollout,
	limit int) ([]store.Rollout, error) {
	list, err := b.rowsWithDetail(ctx, "Object", func(r *journalRow) bool {
		return (group == "" || r.Group == group) && r.Verb != store.RollbackVerb &&
			(after.ID == "" || r.StartedAt < after.StartedAt || r.StartedAt == after.StartedAt && r.ID > after.ID) &&
			slices.ContainsFunc(objects, func(o string) bool { return slices.Contains(r.objects, o) })
	})
	return list[:min(limit, len(list))], err
}

func (b *fakeBridge) ConcurrentRollouts(ctx context.Context, objects []string,
	window time.Duration) ([]store.Rollout, error) {
	return b.rowsWithDetail(ctx, "Concurrent", func(r *journalRow) bool {
		concurrent := r.State == "running" || r.State == journal.StateInterrupted && r.StopReason == "" ||
			!r.isUnfinished() && r.State != "refused" && time.Since(r.updatedAt) <= window
		return concurrent && slices.ContainsFunc(objects, func(o string) bool { return slices.Contains(r.objects, o) })
	})
}

func (b *fakeBridge) AbandonedRollouts(ctx context.Context, silence time.Duration) ([]store.Rollout, error) {
	return b.rows(ctx, "Silent", func(r *journalRow) bool {
		return r.State == "running" && time.Since(r.updatedAt) > silence
	})
}

func (*fakeBridge) PruneRollouts(context.Context, time.Duration, int) error { return nil }

func (b *fakeBridge) GroupObjects(ctx context.Context, group string, limit int) (list []store.GroupObject, err error) {
	err = b.query(ctx, "Objects", func() {
		list = slices.SortedFunc(maps.Values(b.desired), func(a, b store.GroupObject) int {
			return cmp.Or(cmp.Compare(b.AppliedAt, a.AppliedAt), cmp.Compare(a.Object, b.Object))
		})
	})
	list = slices.DeleteFunc(list, func(o store.GroupObject) bool { return o.Group != group })
	list = list[:min(limit, len(list))]
	slices.SortStableFunc(list, func(a, b store.GroupObject) int { return cmp.Compare(a.AppliedAt, b.AppliedAt) })
	return list, err
}

func (*fakeBridge) PruneGroupObjects(context.Context, time.Duration, int, ...string) error {
	return nil
}
