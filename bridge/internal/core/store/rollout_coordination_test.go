package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRolloutJournal_Queries(t *testing.T) {
	server := storetest.Start(t)
	for name, test := range map[string]func(*testing.T, *storetest.DB){
		"create is idempotent": testCreateRolloutIsIdempotent,
		"concurrent rollouts":  testConcurrentRollouts,
		"object and pipeline":  testRolloutsByObjectAndPipeline,
		"stop requests":        testStopRequests,
		"task polls":           testTaskPolls,
		"retention":            testRolloutRetention,
	} {
		t.Run(name, func(t *testing.T) { test(t, server.NewMigratedDatabase(t)) })
	}
}

func newRollout(id, group, state string, age time.Duration) store.Rollout {
	return store.Rollout{
		ID: id, Group: group, State: state, Age: age, Owner: "owner", Plan: "{}", PipelineExecutionID: "pipeline-" + id,
		TaskID: "task-" + id, EncryptedCommand: []byte("command"), EncryptedDetail: []byte("detail"),
	}
}

// rolloutIDs returns a function that extracts the IDs from the result of a query.
func rolloutIDs(t *testing.T) func([]store.Rollout, error) []string {
	return func(list []store.Rollout, err error) (ids []string) {
		t.Helper()
		must.NoError(t, err)
		for _, c := range list {
			ids = append(ids, c.ID)
		}
		return ids
	}
}

func testCreateRolloutIsIdempotent(t *testing.T, d *storetest.DB) {
	s, ctx, c := d.Open(t), t.Context(), newRollout("1", "shops", "running", time.Hour)
	var objects []string
	for i := range 1200 { // More than one statement.
		objects = append(objects, fmt.Sprint(strings.Repeat("x", 500), i))
	}
	must.NoError(t, s.CreateRollout(ctx, c, objects...))
	other := c
	other.Owner = "other"
	must.NoError(t, s.CreateRollout(ctx, other, objects...))
	for _, c.EncryptedOutput = range [][]byte{[]byte("output"), nil} {
		if owned, err := s.SaveRollout(ctx, c); !owned || err != nil {
			t.Fatalf("the first owner cannot save: %v", err)
		}
	}
	list, err := s.FindRollout(ctx, "1")
	if err != nil || len(list) != 1 || string(list[0].EncryptedOutput) != "output" || list[0].Age < time.Hour {
		t.Errorf("got %+v, %v; want the first output and the original age", list, err)
	}
	if n := d.CountRows(t, "fairlead_group_target", "TRUE"); n != len(objects) {
		t.Errorf("got %d targets, want %d", n, len(objects))
	}
}

func testConcurrentRollouts(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	for id, state := range map[string]string{
		"running": "running", "stopping": "running", "interrupted": "interrupted", "superseded": "interrupted",
		"complete": "complete", "partial": "partial", "stopped": "stopped", "refused": "refused", "old": "complete",
	} {
		must.NoError(t, s.CreateRollout(ctx, newRollout(id, "group-"+id, state, 0), "a", "b"))
	}
	must.NoError(t, s.CreateRollout(ctx, newRollout("unrelated", "shops", "running", 0), "c"))
	must.NoError(t, s.StopRollout(ctx, "stopping", reasoncode.Aborted, "aborted"))
	must.NoError(t, s.StopRollout(ctx, "superseded", reasoncode.Aborted, "superseded"))
	d.Exec(t, `UPDATE fairlead_group_change SET seen = 1 WHERE id IN ('old', 'running', 'interrupted')`)
	list, err := s.ConcurrentRollouts(ctx, []string{"a", "b", "d"}, time.Hour)
	got := slices.Sorted(slices.Values(rolloutIDs(t)(list, err)))
	if want := strings.Fields("complete interrupted partial running stopped stopping"); !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	if string(list[0].EncryptedDetail) != "detail" || list[0].EncryptedCommand != nil {
		t.Errorf("got %+v, want the detail and no command", list[0])
	}
	var paged []string
	for afterID := ""; len(paged) <= len(list); {
		page := rolloutIDs(t)(s.ConcurrentRolloutsPage(ctx, []string{"a", "b", "d"}, time.Hour, afterID, 1))
		if len(page) != 1 {
			break
		}
		paged, afterID = append(paged, page[0]), page[0]
	}
	if want := slices.Sorted(slices.Values(rolloutIDs(t)(list, nil))); !slices.Equal(paged, want) {
		t.Errorf("the pages have %v, want %v", paged, want)
	}
	if got := rolloutIDs(t)(s.ConcurrentRollouts(ctx, nil, time.Hour)); len(got) > 0 {
		t.Errorf("got %v for no objects", got)
	}
}

func testRolloutsByObjectAndPipeline(t *testing.T, d *storetest.DB) {
	s, ctx, ids := d.Open(t), t.Context(), rolloutIDs(t)
	for i, group := range []string{"shops", "shops", "banks", "shops"} {
		c := newRollout(fmt.Sprint(i), group, "complete", time.Duration(9-i)*time.Hour)
		if i > 0 {
			c.PipelineExecutionID = "release"
		}
		must.NoError(t, s.CreateRollout(ctx, c, "a", fmt.Sprint("own-", i)))
	}
	for want, got := range map[string][]string{
		"3 1 0": ids(s.RolloutsOfObject(ctx, "shops", "a", 10)),
		"3":     ids(s.RolloutsOfObject(ctx, "shops", "a", 1)),
		"0":     ids(s.RolloutsOfObject(ctx, "", "own-0", 10)),
		"1":     ids(s.RolloutsOfObject(ctx, "shops", "own-1", 10)),
		"3 1":   ids(s.PipelineRollouts(ctx, "shops", "release")),
		"":      ids(s.RunningRollouts(ctx, "shops")),
	} {
		if strings.Join(got, " ") != want {
			t.Errorf("got %v, want [%s]", got, want)
		}
	}
}

func testStopRequests(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	for state, want := range map[string]string{"running": "first", "interrupted": "first", "complete": ""} {
		c := newRollout(state, "shops", state, 0)
		must.NoError(t, s.CreateRollout(ctx, c))
		must.NoError(t, s.StopRollout(ctx, c.ID, reasoncode.Aborted, "first"))
		must.NoError(t, s.StopRollout(ctx, c.ID, reasoncode.Aborted, "second"))
		_, err := s.SaveRollout(ctx, c) // The owner's writes must not clear the request.
		must.NoError(t, err)
		if signals, err := s.RolloutSignals(ctx, c.ID); err != nil || signals.StopReason != want {
			t.Errorf("%s: got %+v, %v; want the reason %q", state, signals, err, want)
		}
	}
	if _, err := s.RolloutSignals(ctx, "unknown"); err == nil {
		t.Error("an unknown rollout has signals")
	}
}

func testTaskPolls(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	check := func(polled, recent bool) {
		t.Helper()
		signals, err := s.RolloutSignals(ctx, "1")
		if err != nil || signals.TaskWasPolled != polled || polled &&
			(signals.TimeSinceLastPoll < time.Hour) != recent {
			t.Errorf("got %+v, %v; want polled %t and recent %t", signals, err, polled, recent)
		}
	}
	must.NoError(t, s.CreateRollout(ctx, newRollout("1", "shops", "running", 0)))
	must.NoError(t, s.RecordTaskPolls(ctx, nil))
	must.NoError(t, s.RecordTaskPolls(ctx, []string{"task-2"}))
	check(false, false)
	must.NoError(t, s.RecordTaskPolls(ctx, []string{"task-1", "task-2", "task-1"}))
	check(true, true)
	d.Exec(t, `UPDATE fairlead_task_poll SET polled = 1`)
	check(true, false)
	must.NoError(t, s.RecordTaskPolls(ctx, []string{"task-1"}))
	check(true, true)
}

func testRolloutRetention(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	must.NoError(t, s.CreateRollout(ctx, newRollout("old", "shops", "complete", 2*time.Hour), "a"))
	must.NoError(t, s.CreateRollout(ctx, newRollout("new", "shops", "complete", 0), "a"))
	must.NoError(t, s.RecordTaskPolls(ctx, []string{"old", "new"}))
	d.Exec(t, `UPDATE fairlead_group_target SET began = 1 WHERE id = 'old'`)
	d.Exec(t, `UPDATE fairlead_task_poll SET polled = 1 WHERE task = 'old'`)
	must.NoError(t, s.PruneRollouts(ctx, time.Hour, 10))
	for _, query := range []string{
		"id FROM fairlead_group_change", "id FROM fairlead_group_target", "task FROM fairlead_task_poll",
	} {
		if got := d.QueryStrings(t, "SELECT "+query); !slices.Equal(got, []string{"new"}) {
			t.Errorf("%s: got %v, want [new]", query, got)
		}
	}
}
