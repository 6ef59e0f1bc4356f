package operationsapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	maxFrameBytes         = 64 << 10
	defaultExecuteTimeout = 10 * time.Minute
	maxExecuteTimeout     = limits.OperationTimeout
)

// Execute runs a kubectl command line on an account or a group, and streams the output and exit code that Clouddriver
// would get.
func (o *OperationsHandler) Execute(ctx context.Context, r *connect.Request[adminv1.ExecuteRequest],
	stream *connect.ServerStream[adminv1.ExecuteResponse]) error {
	m, out := r.Msg, &frameWriter{stream: stream}
	c, err := o.Audit.AuthorizeRequest(ctx, r.Spec().Procedure, m)
	if err != nil {
		return err
	}
	if m.GetAccount() == "" {
		return connect.NewError(connect.CodeInvalidArgument, errors.New("account is required"))
	}
	runner, err := o.selectRunner(ctx, m.GetAccount())
	if err != nil {
		o.Audit.Record(ctx, c, err)
		return err
	}
	op, mutation, err := kubectl.Parse(m.GetArguments(), m.GetStdin())
	if err != nil {
		stdout, stderr, exit := kubectl.Render(op, nil, err)
		c.Detail = "unsupported command line"
		o.Audit.Record(ctx, c, exitError(exit))
		return out.finish(stdout, stderr, exit)
	}
	switch read := op.GetOperation().(type) {
	case *linkv1.Operation_Get:
		read.Get.Table = m.GetTable()
	case *linkv1.Operation_List:
		read.List.Table = m.GetTable()
	}
	// Store the caller in both the operation and the context. The agent reads the operation, for impersonation. The
	// operation history reads the context.
	caller := admin.CallerFromContext(ctx)
	op.Caller = &linkv1.Caller{User: caller.Name}
	ctx = call.WithCaller(ctx, call.Caller{User: caller.Name, DisplayName: caller.DisplayName,
		IsTeam: caller.ActsForTeam()})
	ctx, verb, target := operations.VerbAndTarget(ctx, op)
	c.Detail = strings.TrimSpace(verb + " " + target)
	timeout := time.Duration(min(m.GetTimeoutMs(), uint64(maxExecuteTimeout.Milliseconds()))) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(timeout, defaultExecuteTimeout))
	defer cancel()
	start := time.Now()
	opts := call.Options{IsMutation: mutation}
	if m.GetSendRolloutId() {
		opts.OnRolloutStarted = out.sendRolloutID
	}
	outcome, err := runner.Run(ctx, m.GetAccount(), op, opts, out)
	canceled := err != nil || outcome.GetState() == linkv1.Outcome_STATE_CANCELLED
	if tokenErr := (admin.TokenInvalidatedError{}); canceled && errors.As(context.Cause(ctx), &tokenErr) {
		err = tokenErr
	}
	stdout, stderr, exit := kubectl.Render(op, outcome, err)
	result := exitError(exit)
	if errors.Is(err, namespaces.ErrDenied) { // The reason is omitted, because it can quote the input.
		result = connect.NewError(connect.CodePermissionDenied,
			errors.New("not run: the command is not limited to the account's namespaces"))
	}
	o.Audit.Record(ctx, c, result)
	if out.err != nil {
		return out.err // Sending the output failed, so the client has disconnected.
	}
	o.Log.Info("operator command finished", "account", m.GetAccount(), "mutation", mutation, "exit", exit,
		"duration", time.Since(start))
	return out.finish(stdout, stderr, exit)
}

// selectRunner returns the runner for an account or a group. An account takes precedence over a group with the same
// name. For a group, selectRunner first checks that the caller has permission on the group's members, because
// permission on the name alone is not enough.
func (o *OperationsHandler) selectRunner(ctx context.Context, name string) (Runner, error) {
	complete := o.Accounts.IsComplete()
	if _, exists := o.Accounts.Get(name); exists {
		return o.Runner, nil
	}
	switch isGroup, err := o.Groups.AuthorizeCommand(ctx, name); {
	case err != nil:
		return nil, err
	case isGroup:
		return o.GroupRunner, nil
	case complete:
		return nil, apierror.NotFound(reasoncode.AccountNotFound,
			fmt.Errorf("account %q not found; run \"fairlead account list\" to see all accounts", name))
	}
	return o.Runner, nil
}

// exitError returns the audit log outcome for an exit code. It omits kubectl's message, which can quote the input.
func exitError(exit int) error {
	if exit == 0 {
		return nil
	}
	return fmt.Errorf("exit code %d", exit)
}

// frameWriter sends output as stream frames. It is not safe for concurrent use.
type frameWriter struct {
	stream *connect.ServerStream[adminv1.ExecuteResponse]
	err    error
}

// Write sends p as standard output.
func (f *frameWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && f.err == nil; {
		n := min(len(rest), maxFrameBytes)
		f.err = f.stream.Send(&adminv1.ExecuteResponse{Frame: &adminv1.ExecuteResponse_Stdout{Stdout: rest[:n]}})
		rest = rest[n:]
	}
	return len(p), f.err
}

// sendRolloutID is called before a rollout has any output.
func (f *frameWriter) sendRolloutID(id string) {
	f.err = f.stream.Send(&adminv1.ExecuteResponse{Frame: &adminv1.ExecuteResponse_RolloutId{RolloutId: id}})
}

func (f *frameWriter) finish(stdout, stderr string, exit int) error {
	if _, err := f.Write([]byte(stdout)); err != nil {
		return err
	}
	if stderr != "" {
		if err := f.stream.Send(&adminv1.ExecuteResponse{
			Frame: &adminv1.ExecuteResponse_Stderr{Stderr: []byte(stderr)}}); err != nil {
			return err
		}
	}
	return f.stream.Send(&adminv1.ExecuteResponse{Frame: &adminv1.ExecuteResponse_ExitCode{ExitCode: int32(exit)}})
}
