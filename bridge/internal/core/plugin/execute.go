package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/internal/limits"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxFrameBytes is the protocol's limit for one frame of output.
	maxFrameBytes = 64 << 10
	// defaultOperationTimeout is Clouddriver's default for jobs.local.timeout-minutes.
	defaultOperationTimeout = 10 * time.Minute
	maxOperationTimeout     = limits.OperationTimeout
	// accountLoadTimeout is how long a command waits for its account while a newly started bridge is still loading
	// accounts.
	accountLoadTimeout = 5 * time.Second
)

// Execute runs one kubectl command for the plugin, and streams its output and exit status.
func (s *Server) Execute(ctx context.Context, request *connect.Request[clouddriverv1.ExecuteRequest],
	stream *connect.ServerStream[clouddriverv1.ExecuteResponse]) error {
	release, err := s.ReserveOperation()
	if err != nil {
		return connect.NewError(connect.CodeResourceExhausted,
			fmt.Errorf("the command was not started because %w", err))
	}
	defer release()

	m := request.Msg
	out := &frameWriter{stream: stream}
	if m.GetAccount() == "" {
		return connect.NewError(connect.CodeInvalidArgument, errors.New("account is required"))
	}
	started := time.Now()
	return s.sendResult(m, out, started, s.runCommand(ctx, m, out))
}

// runCommand parses and runs a command. It stops writing to out before it returns, so that the caller can send the
// final frames.
func (s *Server) runCommand(ctx context.Context, m *clouddriverv1.ExecuteRequest, out *frameWriter) commandResult {
	defer out.startKeepAlive()()
	op, mutation, err := kubectl.Parse(m.GetArguments(), m.GetStdin())
	if err != nil {
		return commandResult{op: op, err: err}
	}
	if !mutation {
		select {
		case s.readSlots <- struct{}{}:
			defer func() { <-s.readSlots }()
		default:
			return commandResult{op: op, err: &notStartedError{fmt.Errorf(
				"the command was not started because %d reads are already running", cap(s.readSlots))}}
		}
	}
	timeout, loadTimeout := operationTimeout(m, mutation), accountLoadTimeout
	switch {
	case isNamespaceList(op):
		loadTimeout = 0 // Do not wait: at startup, Clouddriver lists the namespaces of one account after another.
	case m.GetResume() != "":
		// Wait for the full timeout: the command is resumed, so the bridge may have just restarted.
		loadTimeout = timeout
	}
	account, found, complete := s.waitForAccount(ctx, m.GetAccount(), min(timeout, loadTimeout))
	if !found && complete && s.isBuiltIn(m.GetAccount()) {
		return commandResult{op: op, err: returnedAccountError(m.GetAccount())}
	}
	if !found {
		return commandResult{op: op, err: unknownAccountError(m.GetAccount(), complete)}
	}
	// A poll caches the namespaces, so it needs more than their names.
	if isNamespaceList(op) && !m.GetPoll() {
		return serveNamespaces(account, op, out)
	}
	op.Caller = &linkv1.Caller{User: m.GetUser(), Execution: m.GetExecution()}
	isDeck := isDeckRead(m, op, mutation)
	ctx, cancel := context.WithTimeout(call.WithCaller(ctx, call.Caller{User: m.GetUser(),
		Execution: m.GetExecution(), Application: m.GetApplication(), Access: m.GetAccess(), IsDeck: isDeck}), timeout)
	defer cancel()
	if m.GetPlanning() != nil {
		return s.planningRead(ctx, m, op, mutation, out)
	}
	outcome, health, err := s.runWithRecover(ctx, m, op, mutation, out)
	if errors.Is(err, context.DeadlineExceeded) {
		err = &timeoutError{account: m.GetAccount(), timeout: timeout, isMutation: mutation, err: err}
	}
	result := commandResult{op: op, isMutation: mutation, outcome: outcome, health: health, err: err}
	if isDeck {
		return replaceDisconnectedResult(m, result, out)
	}
	return result
}

// waitForAccount looks up an account, and waits up to timeout while the bridge is still loading accounts. complete
// reports whether all accounts were loaded at the time of the lookup.
func (s *Server) waitForAccount(
	ctx context.Context, name string, timeout time.Duration,
) (account call.Account, found, complete bool) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for {
		// Get the change channel and the loading state before the lookup, so that no change is missed.
		changed := s.opts.Accounts.Changed()
		complete = s.opts.Accounts.IsComplete()
		account, found = s.opts.Accounts.Find(ctx, name)
		if found || complete {
			return account, found, complete
		}
		select {
		case <-changed:
		case <-timer.C:
			return account, false, false
		case <-ctx.Done():
			return account, false, false
		}
	}
}

// runWithRecover runs an operation. It reports a panic as an operation with an unknown outcome, because an RPC error
// would wrongly indicate that nothing started.
func (s *Server) runWithRecover(ctx context.Context, m *clouddriverv1.ExecuteRequest, op *linkv1.Operation,
	mutation bool, out *frameWriter) (outcome *linkv1.Outcome, health *clouddriverv1.Health, err error) {
	defer func() {
		if p := recover(); p != nil {
			s.opts.Log.Error("panic in an operation", "account", m.GetAccount(), "operation", operationName(op),
				"panic", p, "stack", string(debug.Stack()))
			outcome, err = &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN,
				Reason: "internal error in the bridge (see the bridge log)"}, nil
		}
	}()
	return s.runOperation(ctx, m, op, mutation, out)
}

// runOperation runs a parsed command. It also checks the resource's health if the plugin asked for that and the command
// gets one resource.
func (s *Server) runOperation(ctx context.Context, m *clouddriverv1.ExecuteRequest, op *linkv1.Operation, mutation bool,
	output *frameWriter) (*linkv1.Outcome, *clouddriverv1.Health, error) {
	if check := m.GetHealthCheck(); check != nil && op.GetGet() != nil {
		holdTimeout := time.Duration(check.GetHoldMs()) * time.Millisecond
		return s.opts.HealthChecker.CheckHealth(ctx, m.GetAccount(), op, holdTimeout, output)
	}
	if m.GetPoll() && op.GetList() != nil && s.opts.Polling != nil {
		outcome, err := s.runPoll(ctx, m.GetAccount(), op, output)
		return outcome, nil, err
	}
	task := s.opts.Prefetcher.DeployTask(ctx, m.GetAccount(), m.GetDeployHint())
	if result := task.Read(ctx, op, nil); result != nil {
		_, err := output.Write(result.Output)
		return result.Outcome, nil, err
	}
	opts := call.Options{IsMutation: mutation, Resumption: call.Resumption{Token: m.GetResume(),
		SendToken: func(resume string) { _ = output.sendFrame(&clouddriverv1.ExecuteResponse{Resume: resume}) }}}
	outcome, err := s.opts.Runner.Run(ctx, m.GetAccount(), op, opts, output)
	return outcome, nil, err
}

// operationTimeout returns how long the operation may take. kubectl's --request-timeout flag shortens the timeout only
// for reads. The flag applies to a single request, whereas a mutation may need several requests and must not be
// interrupted between them.
func operationTimeout(m *clouddriverv1.ExecuteRequest, mutation bool) time.Duration {
	timeout := maxOperationTimeout
	if ms := m.GetTimeoutMs(); ms < uint64(maxOperationTimeout.Milliseconds()) {
		timeout = time.Duration(ms) * time.Millisecond
	}
	timeout = cmp.Or(timeout, defaultOperationTimeout)
	if request := kubectl.RequestTimeout(m.GetArguments()); request > 0 && !mutation {
		timeout = min(timeout, request)
	}
	return timeout
}

// commandResult is the outcome of a command.
type commandResult struct {
	op         *linkv1.Operation
	isMutation bool
	outcome    *linkv1.Outcome
	err        error
	// health is set only for a read with a health check.
	health *clouddriverv1.Health
	// readScope is set only for a read that Clouddriver makes while the plugin plans a rollout.
	readScope call.ReadScope
}

// mayWaitForAgent reports whether a stage should send the command again, because its agent is expected back.
func (r commandResult) mayWaitForAgent() bool {
	// Clouddriver lists an account's custom kinds under a lock, so a wait would also block its request threads.
	if slices.Equal(r.op.GetList().GetKinds(), []string{"customResourceDefinition"}) {
		return false
	}
	return operations.IsAgentExpected(r.err) || r.outcome.GetLeaving()
}

// sendResult sends the output that kubectl would have printed, followed by the Exit frame.
func (s *Server) sendResult(m *clouddriverv1.ExecuteRequest, out *frameWriter, started time.Time,
	r commandResult) error {
	stdout, stderr, code := kubectl.Render(r.op, r.outcome, r.err)
	// Set Killed if Clouddriver may retry the command. Never set it for a resumed command, because an earlier attempt
	// has already started that command.
	exit := &clouddriverv1.Exit{Code: int32(code), Killed: code != 0 && !isNamespaceList(r.op) && m.GetResume() == "" &&
		kubectl.IsRetryable(r.isMutation, r.outcome, isNotStarted(r.err))}
	exit.AgentExpected = exit.GetKilled() && r.mayWaitForAgent()
	exit.Shared, exit.NeedsMember = r.readScope == call.ReadScopeMerged, r.readScope == call.ReadScopeMemberRequired
	exit.Health, exit.Denied = r.health, m.GetPoll() && r.err == nil && isOnlyDenied(r.outcome)
	s.opts.Log.Debug("command finished", "account", m.GetAccount(), "operation", operationName(r.op), "exit", code,
		"killed", exit.Killed,
		"duration", time.Since(started), "user", m.GetUser(), "execution", m.GetExecution())
	if err := out.writeOutput(stdout, stderr); err != nil {
		return err
	}
	return out.sendFrame(&clouddriverv1.ExecuteResponse{Frame: &clouddriverv1.ExecuteResponse_Exit{Exit: exit}})
}

// unknownAccountError returns the error for an account that was not found. While accounts are still loading, the
// account may yet exist, so the error lets Clouddriver retry.
func unknownAccountError(account string, complete bool) error {
	if !complete {
		return &notStartedError{fmt.Errorf("account %q is not known yet because the bridge has just started or "+
			"cannot reach its database; this command was not started", account)}
	}
	return fmt.Errorf("account %q is not known to this bridge because no agent declares it (see \"fairlead account list\")",
		account)
}

func (s *Server) isBuiltIn(account string) bool {
	return s.opts.BuiltIn != nil && s.opts.BuiltIn.IsReported(account)
}

// returnedAccountError returns the error for a task that has outlasted the return of its account.
func returnedAccountError(account string) error {
	return fmt.Errorf("account %q returned to the built-in provider after this task started, so the command was not run; "+
		"run the stage again", account)
}

// notStartedError is an error that guarantees that the command did not start.
type notStartedError struct{ error }

func (*notStartedError) NotStarted() bool { return true }

func isNotStarted(err error) bool {
	var n interface{ NotStarted() bool }
	return errors.As(err, &n) && n.NotStarted()
}

// timeoutError means that a command had no result by its deadline.
type timeoutError struct {
	account    string
	timeout    time.Duration
	isMutation bool
	err        error
}

func (o *timeoutError) Error() string {
	text := fmt.Sprintf("no result from account %q within %s", o.account, o.timeout)
	if o.isMutation {
		text += " (outcome unknown); the cluster may have been changed, so check the resource before you retry"
	}
	return text
}

func (o *timeoutError) Unwrap() error { return o.err }

// NotStarted reports whether the command can be treated as not started. That is always true for a read, which is safe
// to retry.
func (o *timeoutError) NotStarted() bool { return !o.isMutation || isNotStarted(o.err) }

func operationName(op *linkv1.Operation) string {
	if op == nil {
		return ""
	}
	m := op.ProtoReflect()
	if set := m.WhichOneof(m.Descriptor().Oneofs().ByName("operation")); set != nil {
		return string(set.Name())
	}
	return ""
}

// frameWriter writes a command's output to the response stream.
type frameWriter struct {
	stream *connect.ServerStream[clouddriverv1.ExecuteResponse]

	sendMu sync.Mutex // serializes sends on stream
	err    error      // the first send error, which means that the caller disconnected
}

// startKeepAlive sends an empty frame immediately and then every KeepAliveInterval until stop is called, so that the
// caller can detect a dead bridge.
func (f *frameWriter) startKeepAlive() (stop func()) {
	_ = f.sendFrame(&clouddriverv1.ExecuteResponse{})
	done, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		tick := time.NewTicker(KeepAliveInterval)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
				_ = f.sendFrame(&clouddriverv1.ExecuteResponse{})
			}
		}
	}()
	return func() { close(done); <-stopped }
}

// sendFrame sends one frame. After a send has failed, it sends nothing and returns that first error.
func (f *frameWriter) sendFrame(frame *clouddriverv1.ExecuteResponse) error {
	f.sendMu.Lock()
	defer f.sendMu.Unlock()
	if f.err == nil {
		f.err = f.stream.Send(frame)
	}
	return f.err
}

// Write sends standard output.
func (f *frameWriter) Write(p []byte) (int, error) {
	return len(p), f.sendChunked(p, func(b []byte) *clouddriverv1.ExecuteResponse {
		return &clouddriverv1.ExecuteResponse{Frame: &clouddriverv1.ExecuteResponse_Stdout{Stdout: b}}
	})
}

func (f *frameWriter) writeOutput(stdout, stderr string) error {
	_, err := f.Write([]byte(stdout))
	if err != nil {
		return err
	}
	return f.sendChunked([]byte(stderr), func(b []byte) *clouddriverv1.ExecuteResponse {
		return &clouddriverv1.ExecuteResponse{Frame: &clouddriverv1.ExecuteResponse_Stderr{Stderr: b}}
	})
}

func (f *frameWriter) sendChunked(p []byte, frame func([]byte) *clouddriverv1.ExecuteResponse) error {
	for len(p) > 0 {
		n := min(len(p), maxFrameBytes)
		if err := f.sendFrame(frame(p[:n])); err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}
