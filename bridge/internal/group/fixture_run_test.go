package group

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file runs commands and stages on the fixture's group.

// run runs an operation on the group, and returns its standard output and its error message.
func (w *fixture) run(t *testing.T, op *linkv1.Operation, mutation bool) (output, problem string) {
	t.Helper()
	return runOn(t.Context(), w.groups(), op, mutation)
}

func runOn(ctx context.Context, g *Groups, op *linkv1.Operation, mutation bool) (output, problem string) {
	return runWithOptions(ctx, g, op, call.Options{IsMutation: mutation})
}

// fromOldPlugin has the options of a change from a plugin that sends single commands.
var fromOldPlugin = resumable(call.Resumption{SendToken: func(string) {}})

func resumable(r call.Resumption) call.Options { return call.Options{IsMutation: true, Resumption: r} }

func runWithOptions(ctx context.Context, g *Groups, op *linkv1.Operation, opts call.Options) (output, problem string) {
	defer time.Sleep(time.Millisecond) // The journal orders rollouts by the millisecond.
	var out bytes.Buffer
	outcome, err := g.Run(ctx, "shops", op, opts, &out)
	return out.String(), (&member.Result{Outcome: outcome, Err: err}).ErrorMessage(op)
}

// rollOut runs a stage and returns its error message.
func (w *fixture) rollOut(t *testing.T, s *stage) string {
	defer time.Sleep(time.Millisecond) // The journal orders rollouts by the millisecond.
	result, err := s.call(t.Context(), w.groups())
	if err != nil {
		return "the call failed: " + err.Error()
	}
	return result.GetError()
}

// mustRollOut runs a stage and fails the test unless the stage succeeds.
func (w *fixture) mustRollOut(t *testing.T, s *stage) {
	t.Helper()
	if problem := w.rollOut(t, s); problem != "" {
		t.Fatalf("the stage failed: %s", problem)
	}
}

// start runs a stage in the background for ten seconds. The channel receives its error message.
func (w *fixture) start(t *testing.T, s *stage) <-chan string {
	ended := make(chan string, 1)
	go func() { ended <- w.rollOut(t, s) }()
	time.Sleep(10 * time.Second)
	return ended
}

var applyOp = &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{
	Manifests: []byte(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}`)}}}
