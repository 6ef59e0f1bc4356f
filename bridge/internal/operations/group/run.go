package group

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Run implements call.Runner.
func (g *Groups) Run(ctx context.Context, account string, op *linkv1.Operation, mutation bool,
	output io.Writer) (*linkv1.Outcome, error) {
	r, members, err := g.resolve(account)
	switch {
	case err != nil:
		return nil, err
	case r == nil:
		return g.Runner.Run(ctx, account, op, mutation, output)
	case mutation:
		return g.runCommand(ctx, r, members, op, output)
	}
	return g.read(ctx, r, members, op, output), nil
}

// resolve returns the group that Clouddriver knows by a name, and its members. The rule is nil if there is no such
// group.
func (g *Groups) resolve(name string) (r *groupspec.Spec, members []string, err error) {
	if r = g.rule(name); r == nil {
		return nil, nil, nil
	}
	all, complete := g.Accounts.List()
	if !complete {
		// Some of the members would be mistaken for all of them.
		return nil, nil, &notStartedError{
			fmt.Errorf("group %q: the bridge has not loaded all accounts yet; nothing was changed", name)}
	}
	if _, problem := groupAccount(r, all); problem != "" {
		return nil, nil, nil
	}
	return r, names(membersOf(r, all)), nil
}

// notStartedError tells Clouddriver that it may retry the command, usually because nothing was changed.
type notStartedError struct{ error }

func (*notStartedError) NotStarted() bool { return true }

// failure returns the outcome of a command that failed with a message of the bridge.
func failure(message string) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
		Cause: linkv1.Failure_CAUSE_CLIENT, Message: message}}}
}

// callerOf returns the caller as it travels in an operation, where the agent needs it for impersonation.
func callerOf(ctx context.Context) *linkv1.Caller {
	caller := call.CallerOf(ctx)
	return &linkv1.Caller{User: caller.User, Execution: caller.Execution}
}

// without returns the names that are not keys of excluded.
func without(names []string, excluded map[string]string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := excluded[name]
		return found
	})
}
