package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// matchingIDs returns the sorted IDs of the mutations that match f. It checks that the newest-first list and the
// oldest-first pages agree.
func matchingIDs(t *testing.T, s *store.Store, f store.OperationFilter) string {
	t.Helper()
	f.Limit = 100
	list, err := s.Operations(t.Context(), f)
	must.NoError(t, err)
	var listed, paged []string
	for _, o := range slices.Backward(list) {
		listed = append(listed, o.ID)
	}
	f.Limit = 1
	for after := (store.OperationCursor{}); ; {
		page, err := s.MutatingOperations(t.Context(), f, after)
		must.NoError(t, err)
		if len(page) == 0 {
			break
		}
		paged, after = append(paged, page[0].ID), store.OperationCursor{StartedAt: page[0].Started, ID: page[0].ID}
	}
	if !slices.Equal(listed, paged) {
		t.Errorf("%+v: the list has %v, but the pages have %v", f, listed, paged)
	}
	slices.Sort(listed)
	return strings.Join(listed, " ")
}

func testOperationFilters(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	longExecution := "45efb32d-1445-4332-a8d3-305c1aef1038:01JD4Y8Q2M7V5T0B3N6K9W1XZC:12"
	list := []store.Operation{
		{ID: "a", Execution: "01X:deploy:1", Application: "shop", Group: "prod", Target: "n/Service front"},
		{ID: "b", Execution: "01X:deploy:12", Application: "platform", Target: "n/Deployment shop-web"},
		{ID: "c", Execution: "01X"},
		{ID: "d", Execution: "01XY:deploy:1", Application: "shopping", Group: "prod-eu"},
		{ID: "e", Execution: `0_%\:deploy:1`},
		{ID: "f", Execution: longExecution},
	}
	for i := range list {
		list[i].Mutation = true
	}
	must.NoError(t, s.PutOperations(t.Context(), list))

	for execution, want := range map[string]string{
		"01X": "a b c", "01X:deploy": "a b", "01X:deploy:1": "a", "01": "", "deploy": "",
		"%": "", "01_": "", "01X:%": "", `0_%\`: "e", longExecution: "f", longExecution[:36]: "f",
	} {
		if got := matchingIDs(t, s, store.OperationFilter{Execution: execution}); got != want {
			t.Errorf("execution %q matches %q, want %q", execution, got, want)
		}
	}
	for filter, want := range map[store.OperationFilter]string{
		{Application: "shop"}:     "a b",
		{Application: "platform"}: "b",
		{Application: "sho_"}:     "",
		{Group: "prod"}:           "a",
		{Group: "prod%"}:          "",
		{Execution: "01X", Application: "shop", Group: "prod"}: "a",
		{Execution: "01X", ID: "b"}:                            "b",
		{Execution: "01X", MaxAge: time.Hour}:                  "a b c",
	} {
		if got := matchingIDs(t, s, filter); got != want {
			t.Errorf("%+v matches %q, want %q", filter, got, want)
		}
	}
}

func testExecutionFilterUsesIndex(t *testing.T, d *storetest.DB) {
	d.RequireMySQL(t, "an index hint; testPostgresQueryPlans checks the plan there")
	const executions, tasks = 500, 4
	s := d.Open(t)
	var list []store.Operation
	for i := range executions * tasks {
		list = append(list, store.Operation{ID: fmt.Sprint(i), Mutation: true, Age: time.Duration(i) * time.Minute,
			Execution: fmt.Sprintf("01X%d:deploy:%d", i/tasks, i%tasks)})
	}
	must.NoError(t, s.PutOperations(t.Context(), list))
	d.Exec(t, "ANALYZE TABLE fairlead_operation")
	before, err := s.RowsScanned(t.Context())
	must.NoError(t, err)
	if got, want := matchingIDs(t, s, store.OperationFilter{Execution: "01X250"}), "1000 1001 1002 1003"; got != want {
		t.Errorf("got operations %q, want %q", got, want)
	}
	after, err := s.RowsScanned(t.Context())
	must.NoError(t, err)
	if scanned := after - before; scanned > len(list)/10 {
		t.Errorf("the queries read %d of %d rows", scanned, len(list))
	}
}
