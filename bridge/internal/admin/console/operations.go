package console

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxOperations is the maximum number of operations that the API returns in one call.
const maxOperations = 1000

// operationOutcomes lists all outcomes of an operation.
var operationOutcomes = []string{"running", "succeeded", "failed", "not_started", "cancelled", "result_lost", "unknown",
	"absent", "refused", "caller gone"}

// commonVerbs lists the verbs that users filter by most often.
var commonVerbs = []string{"apply", "create", "replace", "delete", "patch", "scale", "rollout undo", "rollout restart",
	"get", "list", "logs"}

// operationsPage is the template data for the operation history.
type operationsPage struct {
	table

	Operations                  []*adminv1.Operation
	OutcomeOptions, VerbOptions []string
	// IsChangesOnly is true if reads and dry runs are hidden. IsReadFilterSet is true if a filter includes them.
	IsChangesOnly, IsReadFilterSet bool
	// Attention lists the unresolved rollouts that match the filters. Their operations can all have succeeded.
	Attention attention
	// Rollouts are the newest rollouts of the selected group. RolloutsError is why they could not be read.
	Rollouts      []*adminv1.Rollout
	RolloutsError string
}

func (c *Console) handleOperations(req *pageRequest) error {
	p := operationsPage{table: req.newTable(), OutcomeOptions: operationOutcomes, VerbOptions: commonVerbs}
	limit, err := strconv.ParseUint(p.QueryParam("show"), 10, 32)
	if err != nil {
		limit = defaultRowLimit
	}
	limit = min(max(limit, 1), maxOperations-1)
	p.IsReadFilterSet = p.QueryParam("verb")+p.QueryParam("outcome")+p.QueryParam("execution") != ""
	// Older links set "changes".
	p.IsChangesOnly = p.QueryParam("changes") != "" || p.QueryParam("reads") == "" && !p.IsReadFilterSet
	filter := &adminv1.ListOperationsRequest{
		Account:     p.QueryParam("account"),
		Application: p.QueryParam("application"),
		Group:       p.QueryParam("group"),
		Verb:        p.QueryParam("verb"),
		Outcome:     p.QueryParam("outcome"),
		User:        p.QueryParam("user"),
		Execution:   p.QueryParam("execution"),
		Mutations:   p.IsChangesOnly,
		Limit:       uint32(limit) + 1, // Request one extra row to detect whether more rows exist.
	}
	r, err := c.api.ListOperations(req.Context(), filter)
	if err == nil && len(r.GetOperations()) == 0 && filter.GetAccount() != "" && filter.GetGroup() == "" {
		// Spinnaker shows a group as an account, so users enter its name in that field.
		var isGroup bool
		if _, isGroup, err = c.recentGroupRollouts(req.Context(), filter.GetAccount()); isGroup {
			filter.Account, filter.Group = "", filter.GetAccount()
			r, err = c.api.ListOperations(req.Context(), filter)
		}
	}
	if err != nil {
		return err
	}
	rows := r.GetOperations()
	p.Operations = rows[:min(len(rows), int(limit))]
	p.DisplayedRowCount, p.MatchingRowCount = len(p.Operations), len(rows)
	if p.DisplayedRowCount == maxOperations-1 {
		p.MatchingRowCount = p.DisplayedRowCount // Hide the link to more rows, because the API cannot return more.
	}
	p.Attention = c.unresolvedRollouts(req.Context(), filter)
	if filter.GetGroup() != "" {
		p.Rollouts, _, err = c.recentGroupRollouts(req.Context(), filter.GetGroup())
		if err != nil {
			p.RolloutsError = errorMessage(err)
		}
	}
	return c.render(req, http.StatusOK, "operations", page{Title: "Operations", ActiveTab: "operations", Body: p})
}

// recentGroupRollouts returns the newest rollouts of a group, and reports whether the group exists.
func (c *Console) recentGroupRollouts(ctx context.Context, name string) (_ []*adminv1.Rollout, found bool, _ error) {
	r, err := c.api.ListRollouts(ctx, &adminv1.ListRolloutsRequest{Group: name, Limit: maxRecentRollouts})
	switch {
	case connect.CodeOf(err) == connect.CodeNotFound:
		return nil, false, nil
	case err != nil:
		return nil, false, err
	}
	return r.GetRollouts(), true, nil
}

// unresolvedRollouts returns the rollouts that need attention and match the account, group and execution of filter.
func (c *Console) unresolvedRollouts(ctx context.Context, filter *adminv1.ListOperationsRequest) attention {
	var problems *adminv1.ListGroupProblemsResponse
	failed := loadSections(ctx, map[string]func(context.Context) error{
		"problems": loadInto(&problems, c.api.ListGroupProblems,
			&adminv1.ListGroupProblemsRequest{Account: filter.GetAccount()}),
	})
	if problems != nil {
		execution, _, _ := strings.Cut(filter.GetExecution(), ":")
		problems.Rollouts = slices.DeleteFunc(problems.GetRollouts(), func(r *adminv1.RolloutProblem) bool {
			return filter.GetGroup() != "" && r.GetGroup() != filter.GetGroup() ||
				execution != "" && r.GetExecution() != execution
		})
	}
	return attention{rolloutAttention(problems, failed["problems"])}
}

// operationPage is the template data for an operation and its timeline.
type operationPage struct {
	*adminv1.Operation

	Timeline []timelineStage
	// Attention lists the unresolved rollouts of the operation's group that affected its account.
	Attention attention
}

// timelineStage is one stage in an operation's timeline.
type timelineStage struct {
	Name, Duration, StartOffset string
	// X and Width position the stage in a graph that is 1,000 units wide.
	X, Width string
	// IsWaiting is true if the operation was waiting or in transit instead of running.
	IsWaiting bool
}

func (c *Console) handleOperation(req *pageRequest) error {
	r, err := c.api.ListOperations(req.Context(), &adminv1.ListOperationsRequest{Id: req.PathValue("id"), Limit: 1})
	if err != nil {
		return err
	}
	if len(r.GetOperations()) == 0 {
		return connect.NewError(connect.CodeNotFound, errors.New("operation not found in the history"))
	}
	o := r.GetOperations()[0]
	p := operationPage{Operation: o, Timeline: operationTimeline(o)}
	if o.GetGroup() != "" {
		p.Attention = c.unresolvedRollouts(req.Context(),
			&adminv1.ListOperationsRequest{Account: o.GetAccount(), Group: o.GetGroup(), Execution: o.GetExecution()})
	}
	return c.render(req, http.StatusOK, "operation",
		page{Title: verbLabel(o.GetVerb()) + " " + targetLabel(o.GetTarget()), ActiveTab: "operations", Body: p})
}

// operationTimeline returns the stages of an operation. It omits stages whose timestamps are missing.
func operationTimeline(o *adminv1.Operation) (stages []timelineStage) {
	start := o.GetReceived().AsTime()
	total := time.Duration(1)
	for _, t := range []*timestamppb.Timestamp{o.GetSent(), o.GetStarted(), o.GetFinished(), o.GetAnswered()} {
		if t != nil {
			total = max(total, t.AsTime().Sub(start))
		}
	}
	addStage := func(name string, from, to *timestamppb.Timestamp, isWait bool) {
		if from == nil || to == nil {
			return
		}
		offset, duration := from.AsTime().Sub(start), to.AsTime().Sub(from.AsTime())
		stages = append(stages, timelineStage{
			Name: name, Duration: formatDuration(duration), StartOffset: formatDuration(offset), IsWaiting: isWait,
			X:     formatCoord(1000 * float64(offset) / float64(total)),
			Width: formatCoord(max(1000*float64(duration)/float64(total), 3)),
		})
	}
	addStage("Waiting for an agent", o.GetReceived(), o.GetSent(), true)
	addStage("Sending to the agent", o.GetSent(), o.GetStarted(), true)
	addStage("Running on the agent", o.GetStarted(), o.GetFinished(), false)
	addStage("Returning the result", o.GetFinished(), o.GetAnswered(), true)
	return stages
}

// formatDuration formats a duration for display.
func formatDuration(d time.Duration) string { return formatMillis(uint64(max(d, 0).Milliseconds())) }

// operationDuration returns the duration of an operation as seen by its caller, or "" if there is no response yet.
func operationDuration(o *adminv1.Operation) string {
	if o.GetAnswered() == nil {
		return ""
	}
	return formatDuration(o.GetAnswered().AsTime().Sub(o.GetReceived().AsTime()))
}

// executionID returns the ID that Deck shows for an operation's pipeline execution. It omits the stage and the task.
func executionID(o *adminv1.Operation) string {
	id, _, _ := strings.Cut(o.GetExecution(), ":")
	return id
}

// displayOutcome returns the key of an operation's label. A successful change is only "accepted", because the history
// does not record whether its workload then started.
func displayOutcome(o *adminv1.Operation) string {
	hasWarning := o.GetReason() != ""
	switch {
	case o.GetOutcome() != "succeeded":
		return o.GetOutcome()
	case o.GetMutation() && hasWarning:
		return "accepted_with_warning"
	case o.GetMutation():
		return "accepted"
	case hasWarning:
		return "warned"
	}
	return "succeeded"
}
