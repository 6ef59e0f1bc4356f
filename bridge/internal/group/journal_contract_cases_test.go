//go:build !race

package group

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/truncate"
)

func withRollbackVerb(r *store.Rollout) { r.Verb = store.RollbackVerb }

func withOtherGroup(r *store.Rollout) { r.Group = "other" }

func (c contract) testCreate(ctx context.Context) {
	r := c.create(ctx, "a", "running", func(r *store.Rollout) {
		r.Age, r.SaveSequence, r.StopReason, r.EncryptedOutput = time.Hour, 7, "ignored", []byte("ignored")
	})
	c.advanceHour()
	c.create(ctx, "a", "complete")
	r.Age, r.HeartbeatAge, r.SaveSequence, r.StopReason, r.EncryptedOutput = 2*time.Hour, time.Hour, 0, "", nil
	c.expectStored(ctx, r)
	c.expect("")(c.ids(c.FindRollout(ctx, "unknown")))
}

func (c contract) testLongText(ctx context.Context) {
	long := strings.Repeat("x", 2000)
	r := c.create(ctx, "a", "running", func(r *store.Rollout) {
		r.Verb, r.Target, r.User, r.Bridge = long, long, long, long
		r.ExecutionHeader, r.PipelineExecutionID, r.TaskID = long, long, long
	})
	must.NoError(c.t, c.StopRollout(ctx, "a", reasoncode.Aborted, long))
	for field, limit := range map[*string]int{
		&r.Verb: 32, &r.Target: 512, &r.User: 255, &r.Bridge: 190, &r.PipelineExecutionID: 64, &r.TaskID: 64,
		&r.StopReason: 512,
	} {
		*field = truncate.Text(long, limit)
	}
	r.ExecutionHeader, r.StopCode = store.TruncateExecutionHeader(long), reasoncode.Aborted
	c.expectStored(ctx, r)
	c.expect("a")(c.ids(c.PipelineRollouts(ctx, "shops", long)))
}

func (c contract) testSupersede(ctx context.Context) {
	superseded := c.create(ctx, "superseded", "running")
	must.NoError(c.t, c.SupersedeRollout(ctx, superseded.ID, "first", "first reason"))
	must.NoError(c.t, c.SupersedeRollout(ctx, superseded.ID, "second", "second reason"))
	superseded.StopCode = reasoncode.Superseded
	superseded.StopReason = "first reason"
	superseded.SupersededBy = "first"
	c.expectStored(ctx, superseded)

	aborted := c.create(ctx, "aborted", "running")
	must.NoError(c.t, c.StopRollout(ctx, aborted.ID, reasoncode.Aborted, "abort"))
	must.NoError(c.t, c.SupersedeRollout(ctx, aborted.ID, "first", "first reason"))
	aborted.StopCode = reasoncode.Aborted
	aborted.StopReason = "abort"
	c.expectStored(ctx, aborted)
}

func (c contract) testSave(ctx context.Context) {
	r := c.create(ctx, "a", "running")
	c.advanceHour()
	r.State, r.StartedWaveCount, r.Plan, r.SaveSequence, r.Age = "complete", 2, "[]", 2, time.Hour
	r.EncryptedOutput, r.EncryptedDetail = []byte("output"), []byte("new detail")
	c.expect(true)(c.SaveRollout(ctx, r))
	retry := r
	retry.EncryptedOutput, retry.User = nil, "ignored"
	c.expect(true)(c.SaveRollout(ctx, retry))
	c.expect(false)(c.SaveRollout(ctx, store.Rollout{ID: "a", Owner: "owner", SaveSequence: 1}))
	c.expect(false)(c.SaveRollout(ctx, store.Rollout{ID: "a", Owner: "other", SaveSequence: 3}))
	c.expect(false)(c.SaveRollout(ctx, store.Rollout{ID: "unknown", Owner: "owner"}))
	c.expectStored(ctx, r)
}

func (c contract) testOwnership(ctx context.Context) {
	for _, id := range c.createInEachState(ctx) {
		isUnfinished := id == "running" || id == "interrupted"
		c.expect(false)(c.TakeOverRollout(ctx, id, "other", "next", "b", "running"))
		c.expect(isUnfinished)(c.TakeOverRollout(ctx, id, "owner", "next", "b", "running"))
		c.expect(isUnfinished)(c.HeartbeatRollout(ctx, id, "next"))
		c.expect(!isUnfinished)(c.HeartbeatRollout(ctx, id, "owner"))
	}
	r := c.create(ctx, "a", "running")
	r.SaveSequence = 5
	c.expect(true)(c.SaveRollout(ctx, r))
	c.advanceHour()
	r.Owner, r.Bridge, r.State, r.Age = "next", "b", "interrupted", time.Hour
	c.expect(true)(c.TakeOverRollout(ctx, "a", "owner", r.Owner, r.Bridge, r.State))
	c.expectStored(ctx, r)
}

func (c contract) testSignals(ctx context.Context) {
	reasons := map[string]string{"running": "first", "interrupted": "first"}
	for _, id := range c.createInEachState(ctx) {
		must.NoError(c.t, errors.Join(c.StopRollout(ctx, id, reasoncode.Aborted, "first"), c.StopRollout(ctx, id, reasoncode.Superseded, "second")))
		want := store.RolloutSignals{StopReason: reasons[id]}
		if want.StopReason != "" {
			want.StopCode = reasoncode.Aborted
		}
		c.expect(want)(c.RolloutSignals(ctx, id))
	}
	for range 2 {
		must.NoError(c.t, c.RecordTaskPolls(ctx, []string{"task", "other", "task"}))
		c.advanceHour()
		want := store.RolloutSignals{TaskWasPolled: true, TimeSinceLastPoll: time.Hour}
		c.expect(want)(c.RolloutSignals(ctx, "complete"))
	}
	must.NoError(c.t, c.StopRollout(ctx, "unknown", reasoncode.Aborted, "first"))
	if _, err := c.RolloutSignals(ctx, "unknown"); !errors.Is(err, sql.ErrNoRows) {
		c.t.Errorf("the signals of an unknown rollout: got error %v, want %v", err, sql.ErrNoRows)
	}
}

func (c contract) testUnpolled(ctx context.Context) {
	c.create(ctx, "command", "running", func(r *store.Rollout) { r.TaskID = "" })
	c.create(ctx, "direct", "running", func(r *store.Rollout) { r.ExecutionHeader = "" })
	c.create(ctx, "rollback", "running", func(r *store.Rollout) { r.Verb = store.RollbackVerb })
	c.createInEachState(ctx)
	c.expect("")(c.ids(c.UnpolledRollouts(ctx, 24*time.Hour, 10)))
	for _, isPaused := range []bool{true, false} {
		c.expect([]store.Rollout{{ID: "running", User: "user", ExecutionHeader: "header"}})(
			c.UnpolledRollouts(ctx, time.Minute, 10))
		want := store.RolloutSignals{TaskWasPolled: true, TimeSinceLastPoll: time.Hour}
		if isPaused {
			want = store.RolloutSignals{PipelineIsPaused: true, TimeSincePauseReport: time.Hour}
			must.NoError(c.t, c.RecordPipelinePause(ctx, "running"))
		} else {
			must.NoError(c.t, c.RecordTaskPolls(ctx, []string{"task"}))
		}
		c.expect("")(c.ids(c.UnpolledRollouts(ctx, time.Minute, 10)))
		c.advanceHour()
		c.expect(want)(c.RolloutSignals(ctx, "running"))
	}
}

func (c contract) testLists(ctx context.Context) {
	c.create(ctx, "a", "running")
	c.advanceHour()
	c.create(ctx, "b", "interrupted", func(r *store.Rollout) { r.PipelineExecutionID = "other" })
	c.advanceHour()
	c.create(ctx, "c", "running", withRollbackVerb)
	c.advanceHour()
	c.create(ctx, "d", "running", withOtherGroup)
	c.expect("b a")(c.ids(c.RecentRollouts(ctx, "shops", 9)))
	c.expect("b")(c.ids(c.RecentRollouts(ctx, "shops", 1)))
	c.expect("c a")(c.ids(c.RunningRollouts(ctx, "shops")))
	c.expect("c a")(c.ids(c.PipelineRollouts(ctx, "shops", "pipeline")))
	c.expect("c b a")(c.ids(c.RolloutsOfObject(ctx, "shops", "web", 9)))
	c.expect("d c")(c.ids(c.RolloutsOfObject(ctx, "", "web", 2)))
	objects := []string{"unknown", "web"}
	page, err := c.RolloutsOfObjects(ctx, "", objects, store.Rollout{}, 2)
	c.expect("d b")(c.ids(page, err))
	c.expect("a")(c.ids(c.RolloutsOfObjects(ctx, "", objects, page[1], 9)))
	c.expect("b a")(c.ids(c.RolloutsOfObjects(ctx, "shops", objects, store.Rollout{}, 9)))
	c.expect("")(c.ids(c.RolloutsOfObject(ctx, "", "unknown", 9)))
	c.expect("a d")(c.sortedIDs(c.RolloutsByID(ctx, []string{"d", "unknown", "a"})))
	c.expect("")(c.ids(c.RolloutsByID(ctx, nil)))
}

func (c contract) testListedColumns(ctx context.Context) {
	r := c.create(ctx, "a", "running")
	r.EncryptedOutput = []byte("output")
	c.expect(true)(c.SaveRollout(ctx, r))
	c.advanceHour()
	r.Age, r.HeartbeatAge, r.EncryptedCommand, r.EncryptedOutput = time.Hour, time.Hour, nil, nil
	expectDetail := c.expect([]store.Rollout{r})
	expectDetail(c.RolloutsOfObject(ctx, "", "web", 1))
	expectDetail(c.ConcurrentRollouts(ctx, []string{"web"}, 0))
	expectDetail(c.ConcurrentRolloutsPage(ctx, []string{"web"}, 0, "", 1))
	r.EncryptedDetail = nil
	expectNoBlobs := c.expect([]store.Rollout{r})
	expectNoBlobs(c.RecentRollouts(ctx, "shops", 1))
	expectNoBlobs(c.RunningRollouts(ctx, "shops"))
	expectNoBlobs(c.PipelineRollouts(ctx, "shops", "pipeline"))
	expectNoBlobs(c.RolloutsByID(ctx, []string{"a"}))
	expectNoBlobs(c.AbandonedRollouts(ctx, 0))
}

func (c contract) testConcurrentRollouts(ctx context.Context) {
	const day = 24 * time.Hour
	objects := []string{"unknown", "web"}
	c.createInEachState(ctx)
	c.create(ctx, "rollback", "running", withRollbackVerb, withOtherGroup)
	c.expect("complete interrupted partial rollback running stopped")(
		c.sortedIDs(c.ConcurrentRollouts(ctx, objects, day)))
	c.expect("complete interrupted partial")(c.ids(c.ConcurrentRolloutsPage(ctx, objects, day, "", 3)))
	c.expect("running stopped")(c.ids(c.ConcurrentRolloutsPage(ctx, objects, day, "partial", 3)))
	c.expect("interrupted rollback running stopped")(c.sortedIDs(c.ConcurrentRollouts(ctx, objects, 2*time.Hour)))
	must.NoError(c.t, errors.Join(c.StopRollout(ctx, "interrupted", reasoncode.Aborted, "stop"),
		c.StopRollout(ctx, "running", reasoncode.Aborted, "stop")))
	c.expect("rollback running")(c.sortedIDs(c.ConcurrentRollouts(ctx, objects, 0)))
	c.expect("")(c.ids(c.ConcurrentRollouts(ctx, []string{"unknown"}, day)))
	c.expect("")(c.ids(c.ConcurrentRollouts(ctx, nil, day)))
}

func (c contract) testAbandoned(ctx context.Context) {
	const timeout = 30 * time.Minute
	for _, state := range c.createInEachState(ctx) {
		c.create(ctx, "undo-"+state, state, withRollbackVerb)
	}
	c.expect("")(c.ids(c.AbandonedRollbacks(ctx, timeout)))
	c.advanceHour()
	must.NoError(c.t, c.StopRollout(ctx, "running", reasoncode.Aborted, "A stop request is not a heartbeat."))
	c.expect("running undo-running")(c.sortedIDs(c.AbandonedRollouts(ctx, timeout)))
	c.expect("undo-interrupted undo-running")(c.sortedIDs(c.AbandonedRollbacks(ctx, timeout)))
	c.expect(true)(c.HeartbeatRollout(ctx, "undo-running", "owner"))
	c.expect("running")(c.ids(c.AbandonedRollouts(ctx, timeout)))
	c.expect("undo-interrupted")(c.ids(c.AbandonedRollbacks(ctx, timeout)))
}

func (c contract) testPreviousStates(ctx context.Context) {
	state := func(part store.StatePart, writer, content string) store.PreviousState {
		return store.PreviousState{RolloutID: "a", Group: "shops", Account: "eu", Part: part, Writer: writer,
			Encrypted: []byte(content)}
	}
	for _, states := range [][]store.PreviousState{
		{state(store.AfterChange, "first", "old"), state(store.BeforeChange, "first", "old")},
		{state(store.AfterChange, "first", "new"), state(store.BeforeChange, "second", "new")},
	} {
		must.NoError(c.t, c.PutPreviousStates(ctx, states))
	}
	want := []store.PreviousState{state(store.BeforeChange, "", "old"), state(store.AfterChange, "", "new")}
	c.expect(want)(c.PreviousStates(ctx, "a", "eu"))
	c.expect(want[:0])(c.PreviousStates(ctx, "a", "us"))
	c.expect(want[:0])(c.PreviousStates(ctx, "b", "eu"))
}

func (c contract) testPendingRollbacks(ctx context.Context) {
	const day = 24 * time.Hour
	put := func(id string, isPending bool) {
		must.NoError(c.t, c.PutPreviousStates(ctx, []store.PreviousState{
			{RolloutID: id, Group: "shops", Writer: "owner", RollbackPending: isPending, Encrypted: []byte("state")},
		}))
	}
	c.create(ctx, "no-state", "stopped")
	c.create(ctx, "manual", "stopped")
	put("manual", false)
	put("no-rollout", true)
	for _, id := range c.createInEachState(ctx) {
		put(id, true)
	}
	c.expect("stopped interrupted")(c.ids(c.PendingRollbacks(ctx, day)))
	c.expect("stopped refused partial complete interrupted")(c.ids(c.PendingRollbacks(ctx, time.Hour)))
	// The delay begins with the last write, not with the start of the rollout.
	c.expect(true)(c.HeartbeatRollout(ctx, "complete", "owner"))
	c.expect("stopped refused partial interrupted")(c.ids(c.PendingRollbacks(ctx, time.Hour)))
	must.NoError(c.t, errors.Join(c.ClearPendingRollback(ctx, "stopped"), c.ClearPendingRollback(ctx, "unknown")))
	// Only the first write sets the flag.
	put("stopped", true)
	put("interrupted", false)
	c.expect([]store.Rollout{{ID: "interrupted", Group: "shops", State: "interrupted"}})(c.PendingRollbacks(ctx, day))
}

func (c contract) testUnresolvedRollbacks(ctx context.Context) {
	var r store.Rollout
	c.create(ctx, "older-release", "stopped", withRollbackVerb)
	for _, state := range []string{"complete", "running", "stopped"} {
		r = c.create(ctx, state, state, withRollbackVerb)
		r.Plan = `{"rollback":{"unresolved":true}}`
		c.expect(true)(c.SaveRollout(ctx, r))
	}
	c.advanceHour()
	c.expect("running stopped")(c.sortedIDs(c.UnresolvedRollbacks(ctx)))
	r.Owner, r.Plan, r.Age, r.HeartbeatAge = "next", `{"said":"\"unresolved\":true"}`, time.Hour, time.Hour
	c.expect(false)(c.ReviseRollback(ctx, store.Rollout{ID: "running"}, "owner"))
	c.expect(true)(c.ReviseRollback(ctx, r, "owner"))
	c.expect(false)(c.ReviseRollback(ctx, r, "owner"))
	c.expect(false)(c.ReopenRollback(ctx, r, "owner"))
	c.expect("running")(c.ids(c.UnresolvedRollbacks(ctx)))
	c.expectStored(ctx, r)
}

func (c contract) testReopen(ctx context.Context) {
	r := c.create(ctx, "a", "running", withRollbackVerb)
	must.NoError(c.t, c.StopRollout(ctx, "a", reasoncode.Aborted, "stop"))
	r.State, r.SaveSequence, r.EncryptedOutput = "stopped", 5, []byte("output")
	c.expect(true)(c.SaveRollout(ctx, r))
	c.advanceHour()
	next := store.Rollout{ID: "a", Owner: "next", Bridge: "b", User: "u", ExecutionHeader: "h", Plan: "[]",
		EncryptedDetail: []byte("new detail"), TaskID: "ignored"}
	c.expect(true)(c.ReopenRollback(ctx, next, "owner"))
	c.expect(false)(c.ReopenRollback(ctx, next, "owner"))
	r.Owner, r.Bridge, r.User, r.ExecutionHeader, r.Plan = "next", "b", "u", "h", "[]"
	r.State, r.SaveSequence, r.EncryptedDetail, r.Age = "running", 0, next.EncryptedDetail, time.Hour
	c.expectStored(ctx, r)
}

func (c contract) testDesiredObject(ctx context.Context) {
	o := store.GroupObject{Group: "shops", Object: "web", EncryptedManifest: []byte("manifest"), User: "user",
		Replicas: new(int32(3)), UntrackedChangeCount: 7}
	must.NoError(c.t, storetest.PutGroupObject(ctx, c, o))
	// Neither a failed update nor an update of an object that is not locked has an effect.
	for key, failure := range map[string]error{"web": errDatabase, "other": nil} {
		err := c.UpdateGroupState(ctx, "shops", []string{key}, func(d *store.GroupDelivery) error {
			c.expect(key == "web")(d.Objects["web"].EncryptedManifest != nil, nil)
			clear(d.Objects)
			return failure
		})
		c.expect(true)(errors.Is(err, failure), nil)
		c.expect([]store.GroupObject{o})(c.FindGroupObjects(ctx, "shops", []string{"web"}))
	}
	o = store.GroupObject{Group: "shops", Object: "web", EncryptedManifest: []byte("new manifest"), User: "other"}
	must.NoError(c.t, storetest.PutGroupObject(ctx, c, o))
	c.expect([]store.GroupObject{o})(c.FindGroupObjects(ctx, "shops", []string{"web"}))
	must.NoError(c.t, storetest.DeleteGroupObject(ctx, c, "shops", "web"))
	c.expect([]store.GroupObject{})(c.GroupObjects(ctx, "shops", 9))
}

func (c contract) testDesiredLists(ctx context.Context) {
	object := func(group, name string) store.GroupObject {
		return store.GroupObject{Group: group, Object: name, EncryptedManifest: []byte("manifest")}
	}
	x, y, z := object("shops", "x"), object("shops", "y"), object("shops", "z")
	for _, o := range []store.GroupObject{z, y, x, object("other", "x")} {
		must.NoError(c.t, storetest.PutGroupObject(ctx, c, o))
		c.advanceHour()
	}
	c.expect([]store.GroupObject{z, y, x})(c.GroupObjects(ctx, "shops", 9))
	c.expect([]store.GroupObject{x})(c.FindGroupObjects(ctx, "shops", []string{"x", "unknown"}))
	must.NoError(c.t, storetest.PutGroupObject(ctx, c, z))
	c.expect([]store.GroupObject{x, z})(c.GroupObjects(ctx, "shops", 2))
	// Restored objects keep their time, which is the same for both.
	x.AppliedAt, z.AppliedAt = 1, 1
	must.NoError(c.t, errors.Join(storetest.PutGroupObject(ctx, c, z), storetest.PutGroupObject(ctx, c, x)))
	c.expect([]store.GroupObject{x, z, y})(c.GroupObjects(ctx, "shops", 9))
	c.expect([]store.GroupObject{x, y})(c.GroupObjects(ctx, "shops", 2))
}
