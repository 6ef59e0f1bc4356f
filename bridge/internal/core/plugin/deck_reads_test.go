package plugin

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// disconnectedRunner is a Runner and a HealthChecker without an agent.
type disconnectedRunner struct{}

func (disconnectedRunner) Run(_ context.Context, account string, _ *linkv1.Operation, _ call.Options,
	_ io.Writer) (*linkv1.Outcome, error) {
	return nil, &operations.DisconnectedError{Account: account, Agent: "edge"}
}

func (r disconnectedRunner) CheckHealth(ctx context.Context, account string, op *linkv1.Operation, _ time.Duration,
	output io.Writer) (*linkv1.Outcome, *clouddriverv1.Health, error) {
	outcome, err := r.Run(ctx, account, op, call.Options{}, output)
	return outcome, nil, err
}

func TestExecute_ReplacesDisconnectedResultOnlyForDeck(t *testing.T) {
	e := startInMemoryServer(t, newFakeRegistry(newAccount("prod")), disconnectedRunner{})
	const get = "-n shop -o json get deployment web"
	for _, c := range []struct {
		args, execution, stdout     string
		fromDeck, checked, succeeds bool
	}{
		{args: get, fromDeck: true, checked: true, succeeds: true, stdout: `Agent \"edge\" of account \"prod\"`},
		{args: get, fromDeck: true, checked: true, succeeds: true, stdout: placeholderAPIVersion},
		{args: get, fromDeck: true, checked: true, succeeds: true, stdout: `"replicas":-1`},
		{args: "-o json get event", fromDeck: true, succeeds: true, stdout: `"items":[]`},
		{args: "top pod web", fromDeck: true, succeeds: true},
		{args: get, checked: true},
		{args: get, fromDeck: true},
		{args: get, fromDeck: true, checked: true, execution: "execution"},
		{args: "-o json get event"},
		{args: "-o json get customResourceDefinition", fromDeck: true},
		{args: "logs web", fromDeck: true},
		{args: "delete deployment/web", fromDeck: true},
	} {
		request := executeRequest("prod", strings.Fields(c.args)...)
		request["fromDeck"], request["execution"] = c.fromDeck, c.execution
		if c.checked {
			request["healthCheck"] = map[string]any{}
		}
		got := e.execute(request)
		if strings.Contains(got.stderr, "is not connected") == c.succeeds || !strings.Contains(got.stdout, c.stdout) ||
			!c.succeeds && got.stdout != "" {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestExecute_ShowsDeckEveryOtherFailure(t *testing.T) {
	e := startInMemoryServer(t, newFakeRegistry(newAccount("prod")),
		runnerFunc(func(context.Context, string, *linkv1.Operation, call.Options, io.Writer) (*linkv1.Outcome, error) {
			return doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Forbidden"}), nil
		}))
	request := executeRequest("prod", "-o", "json", "get", "event")
	request["fromDeck"] = true
	if got := e.execute(request); got.stdout != "" || !strings.Contains(got.stderr, "Forbidden") {
		t.Errorf("got %+v, want the cluster's error", got)
	}
}
