package replay

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/replay/recording"
	"github.com/fairlead/fairlead/internal/backoff"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

const (
	user = "tester@example.test"
	// Orca and the plugin wait longer than this, which would only slow down the suite.
	pollInterval, retryInterval = 500 * time.Millisecond, 100 * time.Millisecond
)

// player sends the requests of one pipeline as the plugin does. It fails if a response differs from the recording.
type player struct {
	client clouddriverv1connect.ClouddriverServiceClient
	// execution is the ID of the pipeline execution.
	execution string
	pods      recording.Pods
	// canceled ends when Orca stops polling.
	canceled context.Context
}

// play plays a pipeline and returns the result of its first rollout, if it has one.
func (p *player) play(ctx context.Context, pipeline recording.Pipeline,
) (first *clouddriverv1.RolloutResponse_Result, err error) {
	for _, op := range pipeline.Operations {
		if err := p.plan(ctx, op, ""); err != nil {
			return nil, err
		}
		if len(op.Rollouts) > 0 {
			result, err := p.rollOut(ctx, op)
			if err != nil {
				return nil, err
			}
			if failed := result.GetError() != ""; failed != op.Failed {
				return nil, fmt.Errorf("%s: want failed=%t, got error %q", op.Name, op.Failed, result.GetError())
			}
			first = cmp.Or(first, result)
		}
		for _, command := range op.Commands {
			if err := p.execute(ctx, command, command.Account, nil); err != nil {
				return nil, err
			}
		}
	}
	return first, nil
}

// header returns the value of Orca's header for the execution.
func (p *player) header() string { return p.execution + ":stage:task" }

// plan sends the planning reads for members.
func (p *player) plan(ctx context.Context, op recording.Operation, members ...string) error {
	for _, read := range op.PlanningReads {
		if !slices.Contains(members, read.Member) {
			continue
		}
		planning := &clouddriverv1.Planning{Operation: op.Name, Member: read.Member}
		if err := p.execute(ctx, read, op.Group, planning); err != nil {
			return err
		}
	}
	return nil
}

func (p *player) execute(ctx context.Context, e recording.Execute, account string,
	planning *clouddriverv1.Planning) error {
	request := &clouddriverv1.ExecuteRequest{
		Account: account, Arguments: p.arguments(e.Command), Stdin: []byte(e.Stdin), User: user, Execution: p.header(),
		Planning: planning,
	}
	frames, err := receiveAll(p.client.Execute(ctx, connect.NewRequest(request)))
	if err != nil {
		return fmt.Errorf("%q: %w", e.Arguments, err)
	}
	got, err := recording.Summarize(request, frames, p.pods)
	if err == nil && !reflect.DeepEqual(got, e.Response) {
		var stderr []byte
		for _, frame := range frames {
			stderr = append(stderr, frame.GetStderr()...)
		}
		err = fmt.Errorf("%q on %s %s: got %+v, recorded %+v: %s",
			e.Arguments, account, e.Member, got, e.Response, stderr)
	}
	return err
}

// arguments returns the arguments of a command with the names of the live pods.
func (p *player) arguments(command recording.Command) []string {
	arguments := slices.Clone(command.Arguments)
	for i := range arguments {
		for placeholder, name := range p.pods {
			arguments[i] = strings.ReplaceAll(arguments[i], placeholder, name)
		}
	}
	return arguments
}

// rollOut calls Rollout until the rollout ends. It answers a plan request with the recorded plans for that wave, and
// resumes a broken stream.
func (p *player) rollOut(ctx context.Context, op recording.Operation) (*clouddriverv1.RolloutResponse_Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	started := time.Now()
	request := &clouddriverv1.RolloutRequest{
		Id: rand.Text(), Account: op.Group, Operation: op.Name, User: user, Execution: p.header(), Task: rand.Text(),
	}
	if op.Polled {
		if err := p.startPolling(ctx, request.GetTask()); err != nil {
			return nil, err
		}
	}
	err := p.setPlans(request, op, 0)
	for err == nil {
		request.AgeMs = uint64(time.Since(started).Milliseconds())
		frames, broken := receiveAll(p.client.Rollout(ctx, connect.NewRequest(request)))
		var last *clouddriverv1.RolloutResponse
		for _, last = range frames {
			request.Recorded = request.GetRecorded() || last.GetRecorded()
		}
		switch plan := last.GetPlan(); {
		case last.GetResult() != nil:
			return last.GetResult(), nil
		case plan != nil:
			if err = p.plan(ctx, op, plan.GetMembers()...); err == nil {
				err = p.setPlans(request, op, plan.GetWave())
			}
		case !request.GetRecorded() || backoff.Sleep(ctx, retryInterval) != nil:
			err = errors.Join(errors.New("the rollout has no result"), broken)
		default:
			request.PlannedWave = 0
		}
	}
	return nil, fmt.Errorf("%s: %w", op.Name, err)
}

func (p *player) setPlans(request *clouddriverv1.RolloutRequest, op recording.Operation, wave uint32) error {
	i := slices.IndexFunc(op.Rollouts, func(r recording.Rollout) bool { return r.PlannedWave == wave })
	if i < 0 {
		return fmt.Errorf("the bridge requested plans for wave %d, which the recording does not have", wave)
	}
	request.PlannedWave, request.Commands, request.Plans = wave, nil, nil
	for _, command := range op.Rollouts[i].Commands {
		request.Commands = append(request.Commands,
			&clouddriverv1.RolloutRequest_Command{Arguments: p.arguments(command), Stdin: []byte(command.Stdin)})
	}
	for _, plan := range op.Rollouts[i].Plans {
		request.Plans = append(request.Plans,
			&clouddriverv1.RolloutRequest_Plan{Member: plan.Member, Commands: plan.Commands, Error: plan.Error})
	}
	return nil
}

// startPolling reports one poll of a task, and then more until ctx ends or the pipeline is canceled.
func (p *player) startPolling(ctx context.Context, task string) error {
	poll := func() error {
		_, err := p.client.ReportTaskPolls(ctx,
			connect.NewRequest(&clouddriverv1.ReportTaskPollsRequest{Tasks: []string{task}}))
		return err
	}
	go func() {
		for backoff.Sleep(ctx, pollInterval) == nil && p.canceled.Err() == nil {
			_ = poll() // The bridge may be restarting.
		}
	}()
	return poll()
}

// receiveAll returns the messages of a stream, including those before an error.
func receiveAll[Message any](stream *connect.ServerStreamForClient[Message], err error) ([]*Message, error) {
	if err != nil {
		return nil, err
	}
	var messages []*Message
	for stream.Receive() {
		messages = append(messages, stream.Msg())
	}
	return messages, errors.Join(stream.Err(), stream.Close())
}
