package endtoend

import (
	"errors"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// testTaskOrder moves the first entry of a task's history to the end of the table. PostgreSQL stores rows in that
// order by itself when two connections write to different pages.
func testTaskOrder(t *testing.T, env *testenv.Env, s *scenario.Application) {
	ctx := must.Context(t, time.Minute)
	bad := s.Manifests(1, "one")[1]
	bad["metadata"].(map[string]any)["name"] = "Not_A_Name"
	_, err := s.Deploy(ctx, bad)
	failure, ok := errors.AsType[*scenario.TaskError](err)
	if !ok {
		t.Fatalf("got the error %v, want a failed task", err)
	}
	before := failure.Task

	db := openDB(t, env)
	result, err := db.ExecContext(ctx, `WITH moved AS (
 DELETE FROM task_states WHERE task_id = ? AND status = ? RETURNING *) INSERT INTO task_states SELECT * FROM moved`,
		before.ID, before.History[0].Status)
	must.NoError(t, err)
	if n, err := result.RowsAffected(); err != nil || n != 1 {
		t.Fatalf("moved %d rows (%v), want 1", n, err)
	}
	// With statistics, PostgreSQL reads a small table without its index.
	_, err = db.ExecContext(ctx, "ANALYZE task_states")
	must.NoError(t, err)

	after, err := env.REST().Task(ctx, before.ID)
	must.NoError(t, err)
	if after.Status != before.Status || after.History[0] != before.History[0] {
		t.Errorf("the task has the status %+v and the history %+v, want the status %+v", after.Status, after.History,
			before.Status)
	}
}
