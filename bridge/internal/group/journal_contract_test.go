// This file imports client-go through storetest, which takes minutes to compile again with the race detector. The step
// "journal" of the test runner runs it instead.

//go:build !race

package group

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// contractStore lists the queries that the fake database reimplements. The fake never prunes.
type contractStore interface {
	CreateRollout(ctx context.Context, r store.Rollout, objects ...string) error
	SaveRollout(ctx context.Context, r store.Rollout) (bool, error)
	HeartbeatRollout(ctx context.Context, id, owner string) (bool, error)
	TakeOverRollout(ctx context.Context, id, previousOwner, owner, bridge, state string) (bool, error)
	StopRollout(ctx context.Context, id string, code reasoncode.Code, reason string) error
	SupersedeRollout(ctx context.Context, id, newerID, reason string) error
	RolloutSignals(ctx context.Context, id string) (store.RolloutSignals, error)
	RecordTaskPolls(ctx context.Context, tasks []string) error
	RecordPipelinePause(ctx context.Context, id string) error
	UnpolledRollouts(ctx context.Context, silence time.Duration, limit int) ([]store.Rollout, error)
	FindRollout(ctx context.Context, id string) ([]store.Rollout, error)
	RolloutsByID(ctx context.Context, ids []string) ([]store.Rollout, error)
	RecentRollouts(ctx context.Context, group string, limit int) ([]store.Rollout, error)
	RunningRollouts(ctx context.Context, group string) ([]store.Rollout, error)
	PipelineRollouts(ctx context.Context, group, pipeline string) ([]store.Rollout, error)
	RolloutsOfObject(ctx context.Context, group, object string, limit int) ([]store.Rollout, error)
	RolloutsOfObjects(ctx context.Context, group string, objects []string, after store.Rollout,
		limit int) ([]store.Rollout, error)
	ConcurrentRollouts(ctx context.Context, objects []string, window time.Duration) ([]store.Rollout, error)
	ConcurrentRolloutsPage(ctx context.Context, objects []string, window time.Duration, afterID string,
		limit int) ([]store.Rollout, error)
	AbandonedRollouts(ctx context.Context, timeout time.Duration) ([]store.Rollout, error)

	PutPreviousStates(ctx context.Context, states []store.PreviousState) error
	PreviousStates(ctx context.Context, id, account string) ([]store.PreviousState, error)
	PendingRollbacks(ctx context.Context, successDelay time.Duration) ([]store.Rollout, error)
	ClearPendingRollback(ctx context.Context, id string) error
	AbandonedRollbacks(ctx context.Context, timeout time.Duration) ([]store.Rollout, error)
	UnresolvedRollbacks(ctx context.Context) ([]store.Rollout, error)
	ReviseRollback(ctx context.Context, r store.Rollout, previousOwner string) (owned bool, err error)
	ReopenRollback(ctx context.Context, r store.Rollout, previousOwner string) (bool, error)

	UpdateGroupState(ctx context.Context, group string, keys []string, update func(*store.GroupDelivery) error) error
	GroupObjects(ctx context.Context, group string, limit int) ([]store.GroupObject, error)
	FindGroupObjects(ctx context.Context, group string, keys []string) ([]store.GroupObject, error)
}

// contract is one implementation under test. Times are compared in whole hours, so the speed of a query has no effect.
type contract struct {
	contractStore

	t *testing.T
	// advanceHour makes all rows one hour older.
	advanceHour func()
}

// The other tests of this package use the fake database, so it must behave like the store.
func TestRolloutJournal_FakeMatchesStore(t *testing.T) {
	cases := map[string]func(contract, context.Context){
		"create": contract.testCreate, "long text": contract.testLongText, "save": contract.testSave,
		"ownership": contract.testOwnership, "signals": contract.testSignals, "lists": contract.testLists,
		"supersede":      contract.testSupersede,
		"listed columns": contract.testListedColumns, "concurrent rollouts": contract.testConcurrentRollouts,
		"abandoned rollouts": contract.testAbandoned, "previous states": contract.testPreviousStates,
		"pending rollbacks": contract.testPendingRollbacks, "reopen": contract.testReopen,
		"desired object": contract.testDesiredObject, "desired lists": contract.testDesiredLists,
		"unpolled rollouts":    contract.testUnpolled,
		"unresolved rollbacks": contract.testUnresolvedRollbacks,
	}
	t.Run("fake", func(t *testing.T) {
		for name, run := range cases {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					run(contract{&fakeBridge{fixture: newFixture(0)}, t, func() { time.Sleep(time.Hour) }}, t.Context())
				})
			})
		}
	})
	t.Run("store", func(t *testing.T) {
		server := storetest.Start(t)
		for name, run := range cases {
			t.Run(name, func(t *testing.T) {
				d := server.NewMigratedDatabase(t)
				run(contract{d.Open(t), t, func() {
					d.Exec(t, `UPDATE fairlead_group_change SET began = began - 3600000, seen = seen - 3600000;
 UPDATE fairlead_task_poll SET polled = polled - 3600000; UPDATE fairlead_group_object SET told = told - 3600000`)
				}}, t.Context())
			})
		}
	})
}

// create stores a rollout of the object "web", in which every column has a value, and returns the rollout.
func (c contract) create(ctx context.Context, id, state string, changes ...func(*store.Rollout)) store.Rollout {
	c.t.Helper()
	r := store.Rollout{
		ID: id, Group: "shops", Verb: "apply", Target: "deployment web", User: "user", ExecutionHeader: "header",
		PipelineExecutionID: "pipeline", TaskID: "task", Bridge: "bridge", Owner: "owner", State: state,
		StartedWaveCount: 1, Plan: "{}", EncryptedCommand: []byte("command"), EncryptedDetail: []byte("detail"),
	}
	for _, change := range changes {
		change(&r)
	}
	must.NoError(c.t, c.CreateRollout(ctx, r, "web"))
	return r
}

// createInEachState stores rollouts whose ID is their state, one hour apart. The last rollout is one hour old.
func (c contract) createInEachState(ctx context.Context) []string {
	c.t.Helper()
	states := []string{"running", "interrupted", "complete", "partial", "refused", "stopped"}
	for _, state := range states {
		c.create(ctx, state, state)
		c.advanceHour()
	}
	return states
}

// expect returns a function that checks the results of a query.
func (c contract) expect(want any) func(any, error) {
	return func(got any, err error) {
		c.t.Helper()
		must.NoError(c.t, err)
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty(), cmpopts.IgnoreFields(store.Rollout{}, "StartedAt"),
			cmpopts.IgnoreFields(store.GroupObject{}, "AppliedAt"),
			cmp.Comparer(func(a, b time.Duration) bool { return a.Round(time.Hour) == b.Round(time.Hour) }),
		); diff != "" {
			c.t.Errorf("unexpected result (-want +got):\n%s", diff)
		}
	}
}

func (c contract) expectStored(ctx context.Context, want store.Rollout) {
	c.t.Helper()
	c.expect([]store.Rollout{want})(c.FindRollout(ctx, want.ID))
}

// ids converts the results of a query to its IDs, separated by spaces.
func (contract) ids(list []store.Rollout, err error) (string, error) {
	var ids []string
	for _, r := range list {
		ids = append(ids, r.ID)
	}
	return strings.Join(ids, " "), err
}

// sortedIDs is like ids, for a query that has no order.
func (c contract) sortedIDs(list []store.Rollout, err error) (string, error) {
	slices.SortFunc(list, func(a, b store.Rollout) int { return strings.Compare(a.ID, b.ID) })
	return c.ids(list, err)
}
