package armory

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

const (
	defaultOperations = 100
	maximumOperations = 1000
	// maximumOffset bounds how far a page may be: the database reads all before it.
	maximumOffset = 100_000
)

// record is an operation as the Armory Scale Agent's GET /armory/agent/operations shows it. Times are RFC 3339; a step
// that was not reached is left out.
type record struct {
	OperationID                 string     `json:"operationId"`
	OperationType               string     `json:"operationType"`
	Account                     string     `json:"account"`
	StartTime                   *time.Time `json:"startTime"`
	EndTime                     *time.Time `json:"endTime,omitempty"`
	TotalDurationMs             *int64     `json:"totalDurationMs,omitempty"`
	FinalOutcome                string     `json:"finalOutcome"`
	OpReceivedByClouddriver     *step      `json:"opReceivedByClouddriver"`
	OpProcessedByClouddriver    *step      `json:"opProcessedByClouddriver"`
	OpSentToAgent               *step      `json:"opSentToAgent,omitempty"`
	ResultReceivedFromAgent     *step      `json:"resultReceivedFromAgent,omitempty"`
	ResultReceivedByClouddriver *step      `json:"resultReceivedByClouddriver,omitempty"`
}

// step is one hop of it.
type step struct {
	ClouddriverID string      `json:"clouddriverId,omitempty"`
	AgentID       string      `json:"agentId,omitempty"`
	Time          *time.Time  `json:"time,omitempty"`
	Result        *stepResult `json:"result,omitempty"`
}

type stepResult struct {
	Status     string `json:"status"`
	DurationMs int64  `json:"durationMs"`
}

func replacedShape(o *store.Operation) record {
	began := time.UnixMilli(o.Started).UTC()
	at := func(after time.Duration) *time.Time {
		if after < 0 {
			return nil
		}
		t := began.Add(after)
		return &t
	}
	here := &step{ClouddriverID: o.Bridge, Time: &began}
	r := record{
		OperationID:              o.ID,
		OperationType:            o.Verb,
		Account:                  o.Account,
		StartTime:                &began,
		FinalOutcome:             o.Outcome,
		OpReceivedByClouddriver:  here,
		OpProcessedByClouddriver: here,
	}
	if o.Waited >= 0 {
		r.OpSentToAgent = &step{AgentID: o.Agent, Time: at(o.Waited)}
	}
	if o.Ended >= 0 {
		r.ResultReceivedFromAgent = &step{
			AgentID:       o.Agent,
			ClouddriverID: o.Bridge,
			Time:          at(o.Ended),
			Result:        &stepResult{Status: o.Outcome, DurationMs: (o.Ended - o.Begun).Milliseconds()},
		}
	}
	if o.Duration >= 0 {
		ms := o.Duration.Milliseconds()
		r.EndTime, r.TotalDurationMs = at(o.Duration), &ms
		r.ResultReceivedByClouddriver = &step{ClouddriverID: o.Bridge, Time: r.EndTime}
	}
	return r
}

// listOperations answers GET /armory/agent/operations?items=&page=, pages from 0.
func (a *API) listOperations(w http.ResponseWriter, r *http.Request) {
	items, err := respond.Number(r, "items", defaultOperations, maximumOperations)
	page, err2 := respond.Number(r, "page", 0, maximumOffset/max(items, 1))
	if err := errors.Join(err, err2); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	list, err := a.Database.Operations(r.Context(), store.OperationFilter{Limit: items, Offset: items * page})
	if err != nil {
		http.Error(w, "the database is unavailable; try again later: "+err.Error(), http.StatusServiceUnavailable)
		return
	}
	shown := make([]record, 0, len(list))
	for i := range list {
		shown = append(shown, replacedShape(&list[i]))
	}
	respond.JSON(w, shown)
}

// getOperation answers GET /armory/agent/operations/{id}.
func (a *API) getOperation(w http.ResponseWriter, r *http.Request) {
	list, err := a.Database.Operations(r.Context(), store.OperationFilter{ID: r.PathValue("id"), Limit: 1})
	switch {
	case err != nil:
		http.Error(w, "the database is unavailable; try again later: "+err.Error(), http.StatusServiceUnavailable)
	case len(list) == 0:
		http.Error(w, fmt.Sprintf("operation %q not found in the history", r.PathValue("id")), http.StatusNotFound)
	default:
		respond.JSON(w, replacedShape(&list[0]))
	}
}
