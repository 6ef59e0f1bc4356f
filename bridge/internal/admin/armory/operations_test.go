package armory

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// fakeHistory records the last filter. The real implementation is tested with a database.
type fakeHistory struct {
	Database

	lastFilter store.OperationFilter
	list       []store.Operation
	err        error
}

func (h *fakeHistory) Operations(_ context.Context, f store.OperationFilter) ([]store.Operation, error) {
	h.lastFilter = f
	return h.list, h.err
}

// finishedOperation returns an operation that succeeded. abandonedOperation returns one whose bridge died.
func finishedOperation() store.Operation {
	return store.Operation{ID: "7f", Account: "prod", Verb: "apply", Target: "web/Deployment x", Mutation: true,
		User: "ada", Bridge: "bridge-0", Agent: "i", Started: 1_800_000_000_000,
		Waited: 2 * time.Millisecond, Begun: 5 * time.Millisecond, Ended: 45 * time.Millisecond,
		Duration: 50 * time.Millisecond, Server: 30 * time.Millisecond, Outcome: "succeeded"}
}

func abandonedOperation() store.Operation {
	return store.Operation{ID: "8a", Account: "prod", Verb: "scale", Bridge: "bridge-0", Started: 1_800_000_000_000,
		Waited: -1, Begun: -1, Ended: -1, Duration: -1, Outcome: "running"}
}

func serveGet(h *fakeHistory, path string) *httptest.ResponseRecorder {
	a := &API{Database: h}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /armory/agent/operations", a.listOperations)
	mux.HandleFunc("GET /armory/agent/operations/{id}", a.getOperation)
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w
}

func TestOperations_UseArmoryFormat(t *testing.T) {
	h := &fakeHistory{list: []store.Operation{finishedOperation(), abandonedOperation()}}
	w := serveGet(h, "/armory/agent/operations?items=20&page=3")
	const want = `[{"operationId":"7f","operationType":"apply","account":"prod","startTime":"2027-01-15T08:00:00Z","endTime":"2027-01-15T08:00:00.05Z","totalDurationMs":50,"finalOutcome":"succeeded",` +
		`"opReceivedByClouddriver":{"clouddriverId":"bridge-0","time":"2027-01-15T08:00:00Z"},"opProcessedByClouddriver":{"clouddriverId":"bridge-0","time":"2027-01-15T08:00:00Z"},` +
		`"opSentToAgent":{"agentId":"i","time":"2027-01-15T08:00:00.002Z"},` +
		`"resultReceivedFromAgent":{"clouddriverId":"bridge-0","agentId":"i","time":"2027-01-15T08:00:00.045Z","result":{"status":"succeeded","durationMs":40}},` +
		`"resultReceivedByClouddriver":{"clouddriverId":"bridge-0","time":"2027-01-15T08:00:00.05Z"}},` +
		`{"operationId":"8a","operationType":"scale","account":"prod","startTime":"2027-01-15T08:00:00Z","finalOutcome":"running",` +
		`"opReceivedByClouddriver":{"clouddriverId":"bridge-0","time":"2027-01-15T08:00:00Z"},"opProcessedByClouddriver":{"clouddriverId":"bridge-0","time":"2027-01-15T08:00:00Z"}}]`
	if diff := cmp.Diff(want, strings.TrimSpace(w.Body.String())); diff != "" || w.Code != http.StatusOK {
		t.Errorf("%d %s", w.Code, diff)
	}
	if h.lastFilter.Limit != 20 || h.lastFilter.Offset != 60 {
		t.Errorf("filter: %+v", h.lastFilter)
	}
	h.list = nil
	if w := serveGet(h, "/armory/agent/operations"); strings.TrimSpace(w.Body.String()) != "[]" ||
		h.lastFilter.Limit != defaultPageSize {
		t.Errorf("%s, filter: %+v", w.Body, h.lastFilter)
	}
	if w := serveGet(h, "/armory/agent/operations/none"); w.Code != http.StatusNotFound || h.lastFilter.ID != "none" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	for _, path := range []string{"?items=-1", "?items=1001", "?page=x", "?items=1000&page=101",
		"?items=0&page=99999999"} {
		if w := serveGet(h, "/armory/agent/operations"+path); w.Code != http.StatusBadRequest {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
	h.err = errors.New("no connection")
	if w := serveGet(h, "/armory/agent/operations"); w.Code != http.StatusServiceUnavailable {
		t.Errorf("%d", w.Code)
	}
}
