package recording

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

// envelopeHeaderBytes is the size of the flags and the length that precede each message of a Connect stream.
const envelopeHeaderBytes = 5

// extractor builds the operations of one execution from its calls.
type extractor struct {
	execution  string
	operations []Operation
	pods       Pods
	// tasks maps the IDs of Clouddriver's tasks to indexes of operations.
	tasks map[string]int
}

// Operations returns what the plugin sent for a pipeline execution whose tasks have ended.
func (p *Proxy) Operations(execution string) ([]Operation, error) {
	x := &extractor{execution: execution, pods: Pods{}, tasks: map[string]int{}}
	for _, c := range p.snapshot() {
		var err error
		switch c.procedure {
		case clouddriverv1connect.ClouddriverServiceExecuteProcedure:
			err = x.addExecute(c)
		case clouddriverv1connect.ClouddriverServiceRolloutProcedure:
			err = x.addRollout(c)
		default:
			err = x.addPolls(c)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.procedure, err)
		}
	}
	if len(x.operations) == 0 {
		return nil, errors.New("the plugin sent no request for execution " + execution)
	}
	for _, op := range x.operations {
		// The plugin plans the members concurrently.
		slices.SortStableFunc(op.PlanningReads, func(a, b Execute) int { return cmp.Compare(a.Member, b.Member) })
	}
	return x.operations, nil
}

// includes reports whether Orca's header, which has the form "execution:stage:task", is from the execution.
func (x *extractor) includes(header string) bool {
	return strings.HasPrefix(header+":", x.execution+":")
}

// operation returns the current operation, after starting a new one if the name is different.
func (x *extractor) operation(name, group string) *Operation {
	if n := len(x.operations); n == 0 || name != "" && name != x.operations[n-1].Name {
		x.operations = append(x.operations, Operation{Name: name, Group: group})
	}
	return &x.operations[len(x.operations)-1]
}

func (x *extractor) addExecute(c call) error {
	request, frames, err := decode[clouddriverv1.ExecuteRequest, clouddriverv1.ExecuteResponse](c)
	if err != nil || !x.includes(request.GetExecution()) {
		return err
	}
	e := Execute{Command: x.command(request.GetArguments(), request.GetStdin())}
	if e.Response, err = Summarize(request, frames, x.pods); err != nil {
		return err
	}
	same := func(other Execute) bool {
		return other.Account == e.Account && other.Member == e.Member && other.Stdin == e.Stdin &&
			slices.Equal(other.Arguments, e.Arguments)
	}
	if planning := request.GetPlanning(); planning != nil {
		e.Member = planning.GetMember()
		op := x.operation(planning.GetOperation(), request.GetAccount())
		if !slices.ContainsFunc(op.PlanningReads, same) {
			op.PlanningReads = append(op.PlanningReads, e)
		}
		return nil
	}
	e.Account = request.GetAccount()
	if op := x.operation("", ""); !slices.ContainsFunc(op.Commands, same) {
		op.Commands = append(op.Commands, e)
	}
	return nil
}

func (x *extractor) addRollout(c call) error {
	request, frames, err := decode[clouddriverv1.RolloutRequest, clouddriverv1.RolloutResponse](c)
	if err != nil || !x.includes(request.GetExecution()) {
		return err
	}
	op := x.operation(request.GetOperation(), request.GetAccount())
	x.tasks[request.GetTask()] = len(x.operations) - 1
	op.Failed = len(frames) > 0 && frames[len(frames)-1].GetResult().GetError() != ""
	r := Rollout{PlannedWave: request.GetPlannedWave()}
	if slices.ContainsFunc(op.Rollouts, func(other Rollout) bool { return other.PlannedWave == r.PlannedWave }) {
		return nil
	}
	for _, command := range request.GetCommands() {
		r.Commands = append(r.Commands, x.command(command.GetArguments(), command.GetStdin()))
	}
	for _, plan := range request.GetPlans() {
		r.Plans = append(r.Plans, Plan{Member: plan.GetMember(), Commands: plan.GetCommands(), Error: plan.GetError()})
	}
	op.Rollouts = append(op.Rollouts, r)
	return nil
}

func (x *extractor) addPolls(c call) error {
	request := &clouddriverv1.ReportTaskPollsRequest{}
	if err := protojson.Unmarshal(c.request, request); err != nil {
		return err
	}
	for _, task := range request.GetTasks() {
		if i, found := x.tasks[task]; found {
			x.operations[i].Polled = true
		}
	}
	return nil
}

// command returns a command with placeholders for the names of pods.
func (x *extractor) command(arguments []string, stdin []byte) Command {
	c := Command{Arguments: slices.Clone(arguments), Stdin: string(stdin)}
	for i := range c.Arguments {
		for placeholder, name := range x.pods {
			c.Arguments[i] = strings.ReplaceAll(c.Arguments[i], name, placeholder)
		}
	}
	return c
}

// decode returns the request of a streaming call and the responses so far.
func decode[Request, Response any](c call) (*Request, []*Response, error) {
	requests, err := decodeStream[Request](c.request)
	if err != nil || len(requests) != 1 {
		return nil, nil, cmp.Or(err, fmt.Errorf("want one request, got %d", len(requests)))
	}
	responses, err := decodeStream[Response](c.response)
	return requests[0], responses, err
}

// decodeStream returns the complete messages before the end of a stream, which has flags.
func decodeStream[Message any](stream []byte) (messages []*Message, err error) {
	for len(stream) >= envelopeHeaderBytes && stream[0] == 0 {
		end := envelopeHeaderBytes + int(binary.BigEndian.Uint32(stream[1:]))
		if end > len(stream) {
			break
		}
		message := new(Message)
		if err := protojson.Unmarshal(stream[envelopeHeaderBytes:end], any(message).(proto.Message)); err != nil {
			return nil, err
		}
		messages, stream = append(messages, message), stream[end:]
	}
	return messages, nil
}
