package plugin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/kubectl"
	"github.com/fairlead/fairlead/internal/limits"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// frameBytes is the largest frame of output, as the contract says.
	frameBytes = 64 << 10
	// defaultTimeout is Clouddriver's default of jobs.local.timeout-minutes.
	defaultTimeout = 10 * time.Minute
	maximumTimeout = limits.OperationTime
	// startPatience is how long a command waits for a bridge that has just started to know its account.
	startPatience = 5 * time.Second
)

// Execute implements the service.
func (s *Server) Execute(ctx context.Context, request *connect.Request[clouddriverv1.ExecuteRequest],
	stream *connect.ServerStream[clouddriverv1.ExecuteResponse]) error {
	select {
	case s.running <- struct{}{}:
		defer func() { <-s.running }()
	default:
		return connect.NewError(connect.CodeResourceExhausted,
			fmt.Errorf("the command was not started because %d commands are already running", maximumOperations))
	}
	m, out := request.Msg, &frames{stream: stream}
	if m.GetAccount() == "" {
		return connect.NewError(connect.CodeInvalidArgument, errors.New("account is required"))
	}
	started := time.Now()
	return s.end(m, out, started, s.answer(ctx, m, out))
}

// answer runs the command; out is the caller's alone again when it returns.
func (s *Server) answer(ctx context.Context, m *clouddriverv1.ExecuteRequest, out *frames) result {
	defer out.alive()()
	op, mutation, err := kubectl.Parse(m.GetArguments(), m.GetStdin())
	if err != nil {
		return result{op: op, err: err}
	}
	limit, patience := timeLimit(m, mutation), startPatience
	switch {
	case namespaces(op):
		patience = 0 // Clouddriver asks for them one account after the other when it starts
	case m.GetResume() != "":
		patience = limit // a new process of the bridge that broke off
	}
	account, known, complete := s.find(ctx, m.GetAccount(), min(limit, patience))
	if !known {
		return result{op: op, err: unknown(m.GetAccount(), complete)}
	}
	if namespaces(op) {
		return answerNamespaces(account, op, out)
	}
	op.Caller = &linkv1.Caller{User: m.GetUser(), Execution: m.GetExecution()}
	ctx, cancel := context.WithTimeout(call.WithCaller(ctx, call.Caller{User: m.GetUser(),
		Execution: m.GetExecution()}), limit)
	defer cancel()
	if m.GetPlanning() != nil {
		return s.planningRead(ctx, m, op, mutation, out)
	}
	ctx = call.WithResumption(ctx, call.Resumption{Resume: m.GetResume(), Resumable: func(resume string) {
		_ = out.put(&clouddriverv1.ExecuteResponse{Resume: resume})
	}})
	outcome, err := s.run(ctx, m.GetAccount(), op, mutation, out)
	if errors.Is(err, context.DeadlineExceeded) {
		err = &overdue{account: m.GetAccount(), after: limit, mutation: mutation, err: err}
	}
	return result{op: op, mutation: mutation, outcome: outcome, err: err}
}

// find looks for an account, and waits while the bridge may not have read it yet. complete: the bridge knew all
// accounts when it looked.
func (s *Server) find(
	ctx context.Context, name string, patience time.Duration,
) (account call.Account, known, complete bool) {
	timer := time.NewTimer(patience)
	defer timer.Stop()
	for {
		// Both come before the account is looked for, so that no change falls between.
		changed := s.o.Accounts.Changed()
		complete = s.o.Accounts.Complete()
		account, known = s.o.Accounts.Find(ctx, name)
		if known || complete {
			return account, known, complete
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

// run is the Runner without its panics: an error of the call would say that nothing began.
func (s *Server) run(ctx context.Context, account string, op *linkv1.Operation, mutation bool,
	out *frames) (outcome *linkv1.Outcome, err error) {
	defer func() {
		if p := recover(); p != nil {
			s.o.Log.Error("panic in an operation", "account", account, "operation", operationName(op), "panic", p,
				"stack", string(debug.Stack()))
			outcome, err = &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN,
				Reason: "internal error in the bridge (see the bridge log)"}, nil
		}
	}()
	return s.o.Runner.Run(ctx, account, op, mutation, out)
}

// timeLimit is how long the operation may take. kubectl's --request-timeout bounds each of its requests; for a read
// that is the whole of it, a mutation may need several and must not be cut in between.
func timeLimit(m *clouddriverv1.ExecuteRequest, mutation bool) time.Duration {
	given := maximumTimeout
	if ms := m.GetTimeoutMs(); ms < uint64(maximumTimeout.Milliseconds()) {
		given = time.Duration(ms) * time.Millisecond
	}
	given = cmp.Or(given, defaultTimeout)
	if request := kubectl.RequestTimeout(m.GetArguments()); request > 0 && !mutation {
		given = min(given, request)
	}
	return given
}

// result is how a command went.
type result struct {
	op       *linkv1.Operation
	mutation bool
	outcome  *linkv1.Outcome
	err      error
	// scope is set for a planning read.
	scope call.ReadScope
}

// end sends what kubectl would have printed, and the exit.
func (s *Server) end(m *clouddriverv1.ExecuteRequest, out *frames, started time.Time, r result) error {
	stdout, stderr, code := kubectl.Render(r.op, r.outcome, r.err)
	// What goes on after a break has begun, whatever became of it now.
	exit := &clouddriverv1.Exit{Code: int32(code), Killed: code != 0 && !namespaces(r.op) && m.GetResume() == "" &&
		kubectl.Killed(r.mutation, r.outcome, notStarted(r.err))}
	exit.Shared, exit.NeedsMember = r.scope == call.SharedRead, r.scope == call.NeedsMember
	s.o.Log.Debug("command finished", "account", m.GetAccount(), "operation", operationName(r.op), "exit", code,
		"killed", exit.Killed,
		"duration", time.Since(started), "user", m.GetUser(), "execution", m.GetExecution())
	if err := out.text(stdout, stderr); err != nil {
		return err
	}
	return out.put(&clouddriverv1.ExecuteResponse{Frame: &clouddriverv1.ExecuteResponse_Exit{Exit: exit}})
}

// unknown words that no agent serves an account. While the bridge does not know all accounts, that proves nothing, and
// Clouddriver may try again.
func unknown(account string, complete bool) error {
	if !complete {
		return &unstarted{fmt.Errorf("account %q is not known yet because the bridge has just started or cannot reach its database; nothing was changed", account)}
	}
	return fmt.Errorf("account %q is not known to this bridge because no agent declares it (see \"fairlead account list\")",
		account)
}

// unstarted is an error that proves that nothing began.
type unstarted struct{ error }

func (*unstarted) NotStarted() bool { return true }

func notStarted(err error) bool {
	var n interface{ NotStarted() bool }
	return errors.As(err, &n) && n.NotStarted()
}

// overdue is a command without a result when its time was over.
type overdue struct {
	account  string
	after    time.Duration
	mutation bool
	err      error
}

func (o *overdue) Error() string {
	text := fmt.Sprintf("no result from account %q within %s", o.account, o.after)
	if o.mutation {
		text += " (outcome unknown); the cluster may have been changed, so check the resource before you retry"
	}
	return text
}

func (o *overdue) Unwrap() error { return o.err }

// NotStarted is true for reads: they may be repeated whether they began or not.
func (o *overdue) NotStarted() bool { return !o.mutation || notStarted(o.err) }

// namespaces tells whether op is the question that Clouddriver asks for each account at load and in its health check.
// It asks again after 30 s by itself: retries, with their pauses for one account after the other, would hold its start
// up.
func namespaces(op *linkv1.Operation) bool {
	l := op.GetList()
	return l != nil && len(l.GetKinds()) == 1 && l.GetLabelSelector() == "" && l.GetFieldSelector() == "" &&
		(l.GetKinds()[0] == "namespace" || l.GetKinds()[0] == "namespaces" || l.GetKinds()[0] == "ns")
}

// answerNamespaces answers from what an agent last reported, however long ago. An account of which nothing was ever
// seen fails at once: an empty list would make Clouddriver believe that it has no namespaces.
func answerNamespaces(a call.Account, op *linkv1.Operation, out *frames) result {
	r := result{op: op, outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}
	if len(a.Facts.GetNamespaces()) == 0 {
		reason := cmp.Or(a.Facts.GetProblem(), "the agent has not reported the cluster's namespaces yet")
		r.outcome, r.err = nil, &unstarted{fmt.Errorf("account %q: %s", a.Declared.GetName(), reason)}
		return r
	}
	type meta struct {
		Name string `json:"name"`
	}
	type namespace struct {
		APIVersion string `json:"apiVersion"`
		Kind       string `json:"kind"`
		Metadata   meta   `json:"metadata"`
	}
	items := make([]namespace, 0, len(a.Facts.GetNamespaces()))
	for _, name := range a.Facts.GetNamespaces() {
		items = append(items, namespace{APIVersion: "v1", Kind: "Namespace", Metadata: meta{Name: name}})
	}
	body, err := json.MarshalIndent(map[string]any{"apiVersion": "v1", "items": items, "kind": "List",
		"metadata": map[string]any{"resourceVersion": ""}}, "", "    ")
	if err == nil {
		_, err = out.Write(append(body, '\n'))
	}
	r.err = err
	return r
}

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

// frames writes output as frames.
type frames struct {
	stream *connect.ServerStream[clouddriverv1.ExecuteResponse]

	sending sync.Mutex // a stream takes one frame at a time
	err     error      // the first failure to send: the caller is gone
}

// alive sends an empty frame at once and every repeatEvery until stop: a caller that hears nothing knows that its
// bridge is gone.
func (f *frames) alive() (stop func()) {
	_ = f.put(&clouddriverv1.ExecuteResponse{})
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(repeatEvery)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
				_ = f.put(&clouddriverv1.ExecuteResponse{})
			}
		}
	}()
	return func() { close(done); <-ended }
}

// put sends one frame, or nothing once the caller is gone.
func (f *frames) put(frame *clouddriverv1.ExecuteResponse) error {
	f.sending.Lock()
	defer f.sending.Unlock()
	if f.err == nil {
		f.err = f.stream.Send(frame)
	}
	return f.err
}

// Write sends standard output.
func (f *frames) Write(p []byte) (int, error) {
	return len(p), f.send(p, func(b []byte) *clouddriverv1.ExecuteResponse {
		return &clouddriverv1.ExecuteResponse{Frame: &clouddriverv1.ExecuteResponse_Stdout{Stdout: b}}
	})
}

func (f *frames) text(stdout, stderr string) error {
	_, err := f.Write([]byte(stdout))
	if err != nil {
		return err
	}
	return f.send([]byte(stderr), func(b []byte) *clouddriverv1.ExecuteResponse {
		return &clouddriverv1.ExecuteResponse{Frame: &clouddriverv1.ExecuteResponse_Stderr{Stderr: b}}
	})
}

func (f *frames) send(p []byte, frame func([]byte) *clouddriverv1.ExecuteResponse) error {
	for len(p) > 0 {
		n := min(len(p), frameBytes)
		if err := f.put(frame(p[:n])); err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}
