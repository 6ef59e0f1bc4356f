package replay

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/replay/recording"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/testenv"
)

// execution is a recorded pipeline that is being played.
type execution struct {
	id, name string
	// cancel stops the polls, which is all that the bridge sees of a canceled pipeline.
	cancel context.CancelFunc

	// done is closed when result and err are set.
	done   chan struct{}
	result *clouddriverv1.RolloutResponse_Result
	err    error
}

// start starts to play a pipeline of the scenario.
func (c *testCase) start(name string) *execution {
	c.t.Helper()
	i := slices.IndexFunc(c.scenario.Pipelines, func(p recording.Pipeline) bool { return p.Name == name })
	if i < 0 {
		c.t.Fatalf("the recording has no pipeline %q", name)
	}
	canceled, cancel := context.WithCancel(c.ctx)
	e := &execution{id: rand.Text(), name: name, cancel: cancel, done: make(chan struct{})}
	p := &player{client: c.plugin, execution: e.id, pods: recording.Pods{}, canceled: canceled}
	go func() {
		defer close(e.done)
		defer cancel()
		e.result, e.err = p.play(c.ctx, c.scenario.Pipelines[i])
	}()
	return e
}

// awaitSuccess waits for an execution that must succeed, and returns the output of each command of its plan.
func (c *testCase) awaitSuccess(e *execution) []*clouddriverv1.RolloutResponse_Output {
	c.t.Helper()
	if <-e.done; e.err != nil || e.result.GetError() != "" {
		c.t.Fatalf("pipeline %q: want success, got %q, %v", e.name, e.result.GetError(), e.err)
	}
	return e.result.GetOutputs()
}

// awaitFailure waits for an execution whose error must match all case-insensitive regular expressions.
func (c *testCase) awaitFailure(e *execution, patterns ...string) {
	c.t.Helper()
	if <-e.done; e.err != nil {
		c.t.Fatalf("pipeline %q: %v", e.name, e.err)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?i)" + pattern).MatchString(e.result.GetError()) {
			c.t.Errorf("pipeline %q: want an error that matches %q, got %q", e.name, pattern, e.result.GetError())
		}
	}
}

// run plays pipelines that must succeed, one after the other.
func (c *testCase) run(names ...string) {
	c.t.Helper()
	for _, name := range names {
		c.awaitSuccess(c.start(name))
	}
}

// memberPattern returns a pattern that matches the account of cluster n.
func (c *testCase) memberPattern(n int) string { return `\b` + c.account(n) + `([^-\w]|$)` }

// awaitRollout waits until the reason of an execution's rollout matches a pattern and its members have the states. It
// returns the ID of the rollout.
func (c *testCase) awaitRollout(e *execution, reason string, states ...string) (id string) {
	c.t.Helper()
	must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
		list, err := c.admin.ListRollouts(ctx,
			connect.NewRequest(&adminv1.ListRolloutsRequest{Group: group, Limit: 100}))
		if err != nil {
			return err
		}
		rollouts := list.Msg.GetRollouts()
		i := slices.IndexFunc(rollouts, func(r *adminv1.Rollout) bool { return r.GetExecution() == e.id })
		if i < 0 {
			return fmt.Errorf("pipeline %q has no rollout", e.name)
		}
		var got []string
		for _, wave := range rollouts[i].GetWaves() {
			for _, member := range wave.GetMembers() {
				got = append(got, member.GetState())
			}
		}
		if !regexp.MustCompile(reason).MatchString(rollouts[i].GetReason()) || !slices.Equal(got, states) {
			return fmt.Errorf("want reason %q and members %q, got %v", reason, states, rollouts[i])
		}
		id = rollouts[i].GetId()
		return nil
	}))
	return id
}
