package convergence

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// reconnectInterval is how often a held stage calls the bridge while another stage runs.
const reconnectInterval = 500 * time.Millisecond

type command = clouddriverv1.RolloutRequest_Command

// stage makes the calls that the plugin makes for one pipeline stage on a group.
type stage struct {
	scope

	request *clouddriverv1.RolloutRequest
	// nextWave is the wave for which the bridge has requested plans.
	nextWave uint32
	// result is nil until the rollout has ended.
	result *clouddriverv1.RolloutResponse_Result
}

func newStage(sc scope, group string, c change) *stage {
	id, plan := rand.Text(), &clouddriverv1.RolloutRequest_Plan{}
	for i := range c.commands {
		plan.Commands = append(plan.Commands, uint32(i))
	}
	return &stage{scope: sc, request: &clouddriverv1.RolloutRequest{
		Id: id, Task: id, Execution: id, Account: group, User: "pipeline", Application: "shop",
		Operation: "Kubernetes" + string(c.verb) + "ManifestOperation", Commands: c.commands,
		Plans: []*clouddriverv1.RolloutRequest_Plan{plan},
	}}
}

func newPluginRequest[T any](env *environment, message *T) *connect.Request[T] {
	request := connect.NewRequest(message)
	request.Header().Set("Authorization", "Bearer "+env.pluginSecret)
	return request
}

// call runs the rollout until it ends or needs plans.
func (s *stage) call(plannedWave uint32) error {
	s.request.PlannedWave, s.nextWave, s.result = plannedWave, 0, nil
	stream, err := s.env.plugin.Rollout(s.ctx, newPluginRequest(s.env, s.request))
	if err != nil {
		return err
	}
	defer stream.Close()
	for stream.Receive() {
		frame := stream.Msg()
		s.request.Recorded = s.request.GetRecorded() || frame.GetRecorded()
		if frame.GetEnd() != nil { // A keep-alive frame can follow the result.
			s.nextWave, s.result = frame.GetPlan().GetWave(), frame.GetResult()
		}
	}
	if s.nextWave == 0 && s.result == nil {
		return cmp.Or(stream.Err(), io.ErrUnexpectedEOF)
	}
	return nil
}

// runCanary runs the first wave and holds the rollout. With a plan for each member, the bridge requests new plans
// before each wave, so holding needs no soak time.
func (s *stage) runCanary() {
	commands := s.request.GetPlans()[0].GetCommands()
	s.request.Plans = nil
	for _, account := range s.lane.accounts {
		s.request.Plans = append(s.request.Plans,
			&clouddriverv1.RolloutRequest_Plan{Member: account, Commands: commands})
	}
	for s.result == nil && s.nextWave <= 1 {
		must.NoError(s.t, s.call(1))
	}
}

// holdDuring runs another stage until it ends or isWaiting, if set, returns true. The held stage keeps reconnecting
// without new plans, so that it can be stopped. The returned function waits for the end of the other stage.
func (s *stage) holdDuring(other *stage, isWaiting func() bool) (wait func()) {
	done := make(chan error, 1)
	go func() { done <- other.call(0) }()
	for isWaiting == nil || !isWaiting() {
		select {
		case err := <-done:
			must.NoError(s.t, err)
			return func() {}
		case <-time.After(reconnectInterval):
			if s.result == nil {
				must.NoError(s.t, s.call(0))
			}
		}
	}
	return func() { must.NoError(s.t, <-done) }
}

// startUntil runs the remaining waves in the background until the proxy holds a request. The returned function waits
// until the rollout has ended or has lost its bridge, after which the caller must call finish.
func (s *stage) startUntil(h *hold) (wait func()) {
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		for s.result == nil && err == nil {
			err = s.call(s.nextWave)
		}
	}()
	select {
	case <-h.reached:
	case <-done:
		s.t.Fatalf("%s violated: the rollout ended without the expected write: %v, %v", changeReachesMembers,
			s.result, err)
	}
	return func() { <-done }
}

// finish runs the remaining waves, and returns the error with which the stage fails.
func (s *stage) finish() error {
	for s.result == nil {
		must.NoError(s.t, s.call(s.nextWave))
	}
	if s.result.GetError() != "" {
		return errors.New(s.result.GetError())
	}
	for _, output := range s.result.GetOutputs() {
		if output.GetCode() != 0 {
			return errors.New(string(output.GetStderr()))
		}
	}
	return nil
}

// executeOnAccount runs the commands of a stage on the account of cluster n.
func executeOnAccount(sc scope, n int, c change) error {
	for _, next := range c.commands {
		_, err := execute(sc, &clouddriverv1.ExecuteRequest{
			Account: sc.lane.accounts[n], User: "pipeline", Arguments: next.GetArguments(), Stdin: next.GetStdin(),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// execute returns the standard output of a command, or its standard error if it fails.
func execute(sc scope, request *clouddriverv1.ExecuteRequest) (stdout []byte, _ error) {
	stream, err := sc.env.plugin.Execute(sc.ctx, newPluginRequest(sc.env, request))
	must.NoError(sc.t, err)
	var stderr []byte
	var exit *clouddriverv1.Exit
	for stream.Receive() {
		stdout = append(stdout, stream.Msg().GetStdout()...)
		stderr = append(stderr, stream.Msg().GetStderr()...)
		exit = cmp.Or(stream.Msg().GetExit(), exit)
	}
	must.NoError(sc.t, errors.Join(stream.Err(), stream.Close()))
	if exit == nil || exit.GetCode() != 0 {
		return nil, errors.New(string(stderr))
	}
	return stdout, nil
}
