package group

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// noopEncrypter is an Encrypter that stores plaintext.
type noopEncrypter struct{}

func (noopEncrypter) Encrypt(_ string, secret []byte) ([]byte, error)     { return secret, nil }
func (noopEncrypter) Decrypt(_ string, ciphertext []byte) ([]byte, error) { return ciphertext, nil }

var errDatabase = errors.New("the database is down")

// fault is what happens to one query.
type fault int

const (
	noFault fault = iota
	// rejectQuery fails without an effect, and ambiguousCommit fails after the commit.
	rejectQuery
	ambiguousCommit
)

// fakeDatabase holds the tables of the journal and the desired state. The fixture's mutex guards it. The real queries
// are tested in package store.
type fakeDatabase struct {
	journal map[string]*journalRow
	parts   map[string][]store.LegacyMemberResult
	polls   map[string]time.Time
	// desired is indexed by group and object.
	desired map[[2]string]store.GroupObject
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

func (r *journalRow) isUnfinished() bool { return r.State == "running" || r.State == stateInterrupted }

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
	if f != rejectQuery {
		run()
	}
	if b.countCall(); f != noFault {
		return errDatabase
	}
	return b.crashErr()
}

func (b *fakeBridge) CreateRollout(ctx context.Context, c store.Rollout, objects ...string) error {
	return b.query(ctx, "Begin", func() {
		if b.journal[c.ID] == nil {
			c.StartedAt, c.EncryptedOutput = time.Now().Add(-c.Age).UnixMilli(), nil
			c.ExecutionHeader = store.TruncateExecutionHeader(c.ExecutionHeader)
			b.journal[c.ID] = &journalRow{Rollout: c, updatedAt: time.Now()}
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

func (b *fakeBridge) StopRollout(ctx context.Context, id, reason string) error {
	return b.query(ctx, "Stop", func() {
		if r := b.journal[id]; r != nil && r.isUnfinished() {
			r.StopReason = cmp.Or(r.StopReason, reason)
		}
	})
}

func (b *fakeBridge) RolloutSignals(ctx context.Context, id string) (s store.RolloutSignals, err error) {
	err = b.query(ctx, "Signals", func() {
		s.StopReason = b.journal[id].StopReason
		if at, polled := b.polls[b.journal[id].TaskID]; polled {
			s.TaskWasPolled, s.TimeSinceLastPoll = true, time.Since(at)
		}
	})
	return s, err
}

func (b *fakeBridge) RecordTaskPolls(ctx context.Context, tasks []string) error {
	return b.query(ctx, "Polls", func() {
		for _, task := range tasks {
			b.polls[task] = time.Now()
		}
	})
}

// rows returns the matching rollouts, newest first.
func (b *fakeBridge) rows(ctx context.Context, name string, matches func(*journalRow) bool) ([]store.Rollout, error) {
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
	return b.rows(ctx, "Find", func(r *journalRow) bool { return r.ID == id })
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
		return r.Group == group && r.PipelineExecutionID == pipeline
	})
}

func (b *fakeBridge) RolloutsOfObject(ctx context.Context, group, object string, _ int) ([]store.Rollout, error) {
	return b.rows(ctx, "Object", func(r *journalRow) bool {
		return (group == "" || r.Group == group) && slices.Contains(r.objects, object)
	})
}

func (b *fakeBridge) ConcurrentRollouts(ctx context.Context, objects []string,
	timeoutCtx time.Duration) ([]store.Rollout, error) {
	return b.rows(ctx, "Concurrent", func(r *journalRow) bool {
		concurrent := r.State == "running" || r.State == stateInterrupted && r.StopReason == "" ||
			!r.isUnfinished() && r.State != "refused" && time.Since(r.updatedAt) <= timeoutCtx
		return concurrent && slices.ContainsFunc(objects, func(o string) bool { return slices.Contains(r.objects, o) })
	})
}

func (b *fakeBridge) AbandonedRollouts(ctx context.Context, silence time.Duration) ([]store.Rollout, error) {
	return b.rows(ctx, "Silent", func(r *journalRow) bool {
		return r.State == "running" && time.Since(r.updatedAt) > silence
	})
}

func (b *fakeBridge) LegacyMemberResults(ctx context.Context, id string) (parts []store.LegacyMemberResult, err error) {
	err = b.query(ctx, "Parts", func() { parts = b.parts[id] })
	return parts, err
}

func (*fakeBridge) PruneRollouts(context.Context, time.Duration, int) error { return nil }

func (b *fakeBridge) PutGroupObject(ctx context.Context, o store.GroupObject) error {
	o.AppliedAt = time.Now().UnixMilli()
	return b.query(ctx, "Put", func() { b.desired[[2]string{o.Group, o.Object}] = o })
}

func (b *fakeBridge) AddOutdatedGroupObject(ctx context.Context, o store.GroupObject) error {
	return b.query(ctx, "Outdate", func() {
		key := [2]string{o.Group, o.Object}
		o.UntrackedChangeCount = 1
		if existing, found := b.desired[key]; found {
			o = existing
		}
		o.AppliedAt = time.Now().UnixMilli()
		b.desired[key] = o
	})
}

func (b *fakeBridge) updateObject(ctx context.Context, name, group, object string,
	change func(*store.GroupObject)) error {
	return b.query(ctx, name, func() {
		if o, found := b.desired[[2]string{group, object}]; found {
			change(&o)
			b.desired[[2]string{group, object}] = o
		}
	})
}

func (b *fakeBridge) ScaleGroupObject(ctx context.Context, group, object string, replicas int32) error {
	return b.updateObject(ctx, "Scale", group, object, func(o *store.GroupObject) {
		o.Replicas, o.UntrackedChangeCount = &replicas, max(0, o.UntrackedChangeCount-1)
	})
}

func (b *fakeBridge) MarkGroupObjectStale(ctx context.Context, group, object string) error {
	return b.updateObject(ctx, "Outdate", group, object, func(o *store.GroupObject) { o.UntrackedChangeCount++ })
}

func (b *fakeBridge) IsGroupObjectCurrent(ctx context.Context, group, object string) (current bool, err error) {
	err = b.updateObject(ctx, "IsCurrent", group, object, func(o *store.GroupObject) {
		current = o.UntrackedChangeCount == 0
	})
	return current, err
}

func (b *fakeBridge) DeleteGroupObject(ctx context.Context, group, object string) error {
	return b.query(ctx, "Delete", func() { delete(b.desired, [2]string{group, object}) })
}

func (b *fakeBridge) GroupObjects(ctx context.Context, group string, _ int) (list []store.GroupObject, err error) {
	err = b.query(ctx, "Objects", func() {
		list = slices.SortedFunc(maps.Values(b.desired), func(a, b store.GroupObject) int {
			return cmp.Or(cmp.Compare(a.AppliedAt, b.AppliedAt), cmp.Compare(a.Object, b.Object))
		})
	})
	return slices.DeleteFunc(list, func(o store.GroupObject) bool { return o.Group != group }), err
}

func (*fakeBridge) PruneGroupObjects(context.Context, time.Duration, int, ...string) error {
	return nil
}
