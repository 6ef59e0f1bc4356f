package console

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maximumOperations is the API's.
const maximumOperations = 1000

// outcomes are those that an operation may have.
var outcomes = []string{"running", "succeeded", "failed", "not_started", "cancelled", "result_lost", "unknown",
	"absent", "refused", "caller gone"}

// verbs are those of the operations that people look for most.
var verbs = []string{"apply", "create", "replace", "delete", "patch", "scale", "rollout undo", "rollout restart", "get",
	"list", "logs"}

// operationsPage is the history.
type operationsPage struct {
	table

	Rows            []*adminv1.Operation
	Outcomes, Verbs []string
}

func (c *Console) operations(v *visit) error {
	p := operationsPage{table: v.table(), Outcomes: outcomes, Verbs: verbs}
	show, err := strconv.ParseUint(p.Get("show"), 10, 32)
	if err != nil {
		show = rowsAtFirst
	}
	show = min(max(show, 1), maximumOperations-1)
	r, err := c.api.ListOperations(v.Context(), connect.NewRequest(&adminv1.ListOperationsRequest{
		Account:     p.Get("account"),
		Application: p.Get("application"),
		Verb:        p.Get("verb"),
		Outcome:     p.Get("outcome"),
		User:        p.Get("user"),
		Execution:   p.Get("execution"),
		Mutations:   p.Get("changes") != "",
		Limit:       uint32(show) + 1, // whether there are more
	}))
	if err != nil {
		return err
	}
	rows := r.Msg.GetOperations()
	p.Rows = rows[:min(len(rows), int(show))]
	p.Shown, p.Matching = len(p.Rows), len(rows)
	if p.Shown == maximumOperations-1 {
		p.Matching = p.Shown // no page has more
	}
	return c.show(v, http.StatusOK, "operations", page{Title: "Operations", Nav: "operations", Body: p})
}

// operationPage is one operation with its way.
type operationPage struct {
	*adminv1.Operation

	Hops []hop
}

// hop is a part of an operation's way.
type hop struct {
	Name, Took, After string
	// In units of a picture that is 1,000 wide.
	X, Width string
	// Waits: nothing was done meanwhile.
	Waits bool
}

func (c *Console) operation(v *visit) error {
	r, err := c.api.ListOperations(v.Context(),
		connect.NewRequest(&adminv1.ListOperationsRequest{Id: v.PathValue("id"), Limit: 1}))
	if err != nil {
		return err
	}
	if len(r.Msg.GetOperations()) == 0 {
		return connect.NewError(connect.CodeNotFound, errors.New("operation not found in the history"))
	}
	o := r.Msg.GetOperations()[0]
	return c.show(v, http.StatusOK, "operation",
		page{Title: verbLabel(o.GetVerb()) + " " + o.GetTarget(), Nav: "operations",
			Body: operationPage{o, hopsOf(o)}})
}

// hopsOf are the parts of an operation's way, as far as they are known.
func hopsOf(o *adminv1.Operation) (hops []hop) {
	began := o.GetReceived().AsTime()
	whole := time.Duration(1)
	for _, t := range []*timestamppb.Timestamp{o.GetSent(), o.GetStarted(), o.GetFinished(), o.GetAnswered()} {
		if t != nil {
			whole = max(whole, t.AsTime().Sub(began))
		}
	}
	part := func(name string, from, to *timestamppb.Timestamp, waits bool) {
		if from == nil || to == nil {
			return
		}
		after, lasted := from.AsTime().Sub(began), to.AsTime().Sub(from.AsTime())
		hops = append(hops, hop{
			Name: name, Took: short(lasted), After: short(after), Waits: waits,
			X:     unit(1000 * float64(after) / float64(whole)),
			Width: unit(max(1000*float64(lasted)/float64(whole), 3)),
		})
	}
	part("Waiting for an agent", o.GetReceived(), o.GetSent(), true)
	part("Sending to the agent", o.GetSent(), o.GetStarted(), true)
	part("Running on the agent", o.GetStarted(), o.GetFinished(), false)
	part("Returning the result", o.GetFinished(), o.GetAnswered(), true)
	return hops
}

// short is a duration with as many digits as are of use.
func short(d time.Duration) string { return milliseconds(uint64(max(d, 0).Milliseconds())) }

// took is how long an operation took, as its caller saw it.
func took(o *adminv1.Operation) string {
	if o.GetAnswered() == nil {
		return ""
	}
	return short(o.GetAnswered().AsTime().Sub(o.GetReceived().AsTime()))
}

// outcome tells apart what succeeded with a warning.
func outcome(o *adminv1.Operation) string {
	if o.GetOutcome() == "succeeded" && o.GetReason() != "" {
		return "warned"
	}
	return o.GetOutcome()
}
