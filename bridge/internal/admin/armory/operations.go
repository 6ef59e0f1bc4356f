package armory

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

const (
	defaultPageSize = 100
	maxPageSize     = 1000
	// maxOffset limits the page offset, because the database reads all preceding rows.
	maxOffset = 100_000
)

// operationResponse is an operation in the format of the Armory Scale Agent's GET /armory/agent/operations. Times are
// in RFC 3339 format. Steps that were not reached are omitted.
type operationResponse struct {
	OperationID                 string         `json:"operationId"`
	OperationType               string         `json:"operationType"`
	Account                     string         `json:"account"`
	StartTime                   *time.Time     `json:"startTime"`
	EndTime                     *time.Time     `json:"endTime,omitempty"`
	TotalDurationMs             *int64         `json:"totalDurationMs,omitempty"`
	FinalOutcome                string         `json:"finalOutcome"`
	OpReceivedByClouddriver     *operationStep `json:"opReceivedByClouddriver"`
	OpProcessedByClouddriver    *operationStep `json:"opProcessedByClouddriver"`
	OpSentToAgent               *operationStep `json:"opSentToAgent,omitempty"`
	ResultReceivedFromAgent     *operationStep `json:"resultReceivedFromAgent,omitempty"`
	ResultReceivedByClouddriver *operationStep `json:"resultReceivedByClouddriver,omitempty"`
}

// operationStep is one hop of an operation.
type operationStep struct {
	ClouddriverID string      `json:"clouddriverId,omitempty"`
	AgentID       string      `json:"agentId,omitempty"`
	Time          *time.Time  `json:"time,omitempty"`
	Result        *stepResult `json:"result,omitempty"`
}

type stepResult struct {
	Status     string `json:"status"`
	DurationMs int64  `json:"durationMs"`
}

func toOperationResponse(o *store.Operation) operationResponse {
	startedAt := time.UnixMilli(o.Started).UTC()
	timeAfter := func(after time.Duration) *time.Time {
		if after < 0 {
			return nil
		}
		return new(startedAt.Add(after))
	}
	bridgeStep := &operationStep{ClouddriverID: o.Bridge, Time: &startedAt}
	r := operationResponse{
		OperationID:              o.ID,
		OperationType:            o.Verb,
		Account:                  o.Account,
		StartTime:                &startedAt,
		FinalOutcome:             o.Outcome,
		OpReceivedByClouddriver:  bridgeStep,
		OpProcessedByClouddriver: bridgeStep,
	}
	if o.Waited >= 0 {
		r.OpSentToAgent = &operationStep{AgentID: o.Agent, Time: timeAfter(o.Waited)}
	}
	if o.Ended >= 0 {
		r.ResultReceivedFromAgent = &operationStep{
			AgentID:       o.Agent,
			ClouddriverID: o.Bridge,
			Time:          timeAfter(o.Ended),
			Result:        &stepResult{Status: o.Outcome, DurationMs: (o.Ended - o.Begun).Milliseconds()},
		}
	}
	if o.Duration >= 0 {
		ms := o.Duration.Milliseconds()
		r.EndTime, r.TotalDurationMs = timeAfter(o.Duration), &ms
		r.ResultReceivedByClouddriver = &operationStep{ClouddriverID: o.Bridge, Time: r.EndTime}
	}
	return r
}

// listOperations handles GET /armory/agent/operations?items=&page=. Pages start at 0.
func (a *API) listOperations(w http.ResponseWriter, r *http.Request) {
	items, err := respond.QueryInt(r, "items", defaultPageSize, maxPageSize)
	page, err2 := respond.QueryInt(r, "page", 0, maxOffset/max(items, 1))
	if err := errors.Join(err, err2); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	list, err := a.Database.Operations(r.Context(), store.OperationFilter{Limit: items, Offset: items * page,
		Accounts: admin.VisibilityFromContext(r.Context()).AccountSet()})
	if err != nil {
		http.Error(w, "the database is unavailable; try again later: "+err.Error(), http.StatusServiceUnavailable)
		return
	}
	resp := make([]operationResponse, 0, len(list))
	for i := range list {
		resp = append(resp, toOperationResponse(&list[i]))
	}
	respond.JSON(w, resp)
}

// getOperation handles GET /armory/agent/operations/{id}.
func (a *API) getOperation(w http.ResponseWriter, r *http.Request) {
	list, err := a.Database.Operations(r.Context(), store.OperationFilter{ID: r.PathValue("id"), Limit: 1,
		Accounts: admin.VisibilityFromContext(r.Context()).AccountSet()})
	switch {
	case err != nil:
		http.Error(w, "the database is unavailable; try again later: "+err.Error(), http.StatusServiceUnavailable)
	case len(list) == 0:
		http.Error(w, fmt.Sprintf("operation %q not found in the history", r.PathValue("id")), http.StatusNotFound)
	default:
		respond.JSON(w, toOperationResponse(&list[0]))
	}
}
