package plugin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/limits"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func doneOutcome(failures ...*linkv1.Failure) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: failures}
}

func TestExecute_RunsCommandAndRespondsLikeKubectl(t *testing.T) {
	var seen string
	start := time.Now()
	e := startServer(t, newFakeRegistry(newAccount("prod")),
		runnerFunc(func(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
			output io.Writer) (*linkv1.Outcome, error) {
			deadline, _ := ctx.Deadline()
			seen = fmt.Sprint(account, " ", op.GetApply().GetServerSide(), " ", string(op.GetApply().GetManifests()),
				" ", opts.IsMutation, " ", call.CallerOf(ctx), " ", deadline.Sub(start) > 50*time.Second)
			_, _ = output.Write([]byte(`{"kind":"ConfigMap"}`))
			o := doneOutcome()
			o.Warnings = []string{"careful"}
			return o, nil
		}))
	x := e.execute(map[string]any{"account": "prod", "arguments": []string{"apply", "--server-side=true", "-o", "json",
		"-f", "-"},
		"stdin": []byte("kind: ConfigMap"), "timeoutMs": "60000", "user": "ann", "execution": "01X",
		"application": "shop", "access": map[string]any{"admin": true}})
	if x != (commandOutput{stdout: `{"kind":"ConfigMap"}`, stderr: "Warning: careful\n", exit: "code=<nil> killed=<nil>"}) {
		t.Errorf("%+v", x)
	}
	if want := "prod true kind: ConfigMap true {ann 01X shop  admin:true false false} true"; seen != want {
		t.Errorf("the runner saw %q, want %q", seen, want)
	}
}

func TestExecute_ReportsFailuresAsExitCodes(t *testing.T) {
	outcomes := map[string]struct {
		outcome *linkv1.Outcome
		err     error
	}{
		"notfound": {doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "NotFound",
			Message: `pods "x" not found`}), nil},
		"absent": {nil, &notStartedError{
			errors.New(`agent for account "a" is not connected (last seen 4m12s ago at bridge b); waited 15s`)}},
		"broken":  {nil, errors.New("the stream broke")},
		"overdue": {nil, fmt.Errorf("wait: %w", context.DeadlineExceeded)},
		"stopped": {&linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED, Reason: "deadline"}, nil},
	}
	e := startServer(t, newFakeRegistry(newAccount("a")),
		runnerFunc(func(_ context.Context, _ string, op *linkv1.Operation, _ call.Options,
			_ io.Writer) (*linkv1.Outcome, error) {
			o := outcomes[op.GetGet().GetName()+op.GetDelete().GetName()]
			return o.outcome, o.err
		}))
	for _, test := range []struct{ line, stderr, exit string }{
		{"-o json get pod notfound", "Error from server (NotFound): pods \"x\" not found\n", "code=1 killed=<nil>"},
		{"-o json get pod absent",
			"error: agent for account \"a\" is not connected (last seen 4m12s ago at bridge b); waited 15s\n",
			"code=1 killed=true"},
		{"delete pod absent",
			"error: agent for account \"a\" is not connected (last seen 4m12s ago at bridge b); waited 15s\n",
			"code=1 killed=true"},
		{"delete pod broken", "error: the stream broke\n", "code=1 killed=<nil>"},
		{"-o json get pod overdue", "error: no result from account \"a\" within 1m0s\n", "code=1 killed=true"},
		{"--request-timeout=5 -o json get pod overdue", "error: no result from account \"a\" within 5s\n",
			"code=1 killed=true"},
		{"--request-timeout=5 delete pod overdue",
			"error: no result from account \"a\" within 1m0s (outcome unknown); the cluster may have been changed, so check the resource before you retry\n", "code=1 killed=<nil>"},
		{"delete pod stopped",
			"error: the operation was canceled before it finished: deadline; the cluster may have been changed, so check the resource before you retry\n", "code=1 killed=<nil>"},
		{"exec web", "error: exec is not supported on this account; supported commands: apply, create, delete, get, logs, patch, replace, rollout, scale, top\n", "code=1 killed=<nil>"},
	} {
		if x := e.execute(executeRequest("a", strings.Fields(test.line)...)); x != (commandOutput{stderr: test.stderr,
			exit: test.exit}) {
			t.Errorf("%s: %+v", test.line, x)
		}
	}
	resumed := executeRequest("a", "delete", "pod", "absent")
	resumed["resume"] = "token"
	if x := e.execute(resumed); x.exit != "code=1 killed=<nil>" {
		t.Errorf("Clouddriver would repeat a command that an earlier attempt has started: %+v", x)
	}
}

func TestExecute_ReportsUnknownAccount(t *testing.T) {
	r := newFakeRegistry()
	e := startServer(t, r, nil)
	if x := e.execute(executeRequest("ghost", "-o", "json", "get", "pod")); x.exit != "code=1 killed=<nil>" ||
		!strings.Contains(x.stderr, `error: account "ghost" is not known to this bridge`) {
		t.Errorf("%+v", x)
	}
	r.set(false)
	if x := e.execute(executeRequest("ghost", "--request-timeout=1ms", "-o", "json", "get",
		"pod")); x.exit != "code=1 killed=true" || !strings.Contains(x.stderr, `account "ghost" is not known yet`) {
		t.Errorf("while the list is not complete: %+v", x)
	}
	if x := e.execute(executeRequest("")); !strings.HasPrefix(x.callError, "invalid_argument") {
		t.Errorf("no account: %+v", x)
	}
}

func TestExecute_WaitsForAccountsToLoad(t *testing.T) {
	r := newFakeRegistry()
	r.set(false)
	lookedUp := make(chan struct{})
	r.onFirstFind = func() { close(lookedUp) }
	e := startServer(t, r, runnerFunc(func(context.Context, string, *linkv1.Operation, call.Options,
		io.Writer) (*linkv1.Outcome, error) {
		return doneOutcome(), nil
	}))
	go func() {
		<-lookedUp
		r.set(true, newAccount("late"))
	}()
	if x := e.execute(executeRequest("late", "delete", "pod", "x")); x.exit != "code=<nil> killed=<nil>" {
		t.Errorf("%+v", x)
	}
}

// Without its token, a resumed command would run a second time.
func TestExecute_ExchangesResumeTokens(t *testing.T) {
	request := executeRequest("a", "delete", "pod", "a")
	request["resume"] = "first"
	body := recordResponse(t.Context(), t, newFakeRegistry(newAccount("a")),
		runnerFunc(func(_ context.Context, _ string, _ *linkv1.Operation, opts call.Options,
			_ io.Writer) (*linkv1.Outcome, error) {
			opts.Resumption.SendToken("after " + opts.Resumption.Token)
			return doneOutcome(), nil
		}), "Execute", request)
	readFrame(t, body) // Skip the first keep-alive frame.
	if f := readFrame(t, body); f.Resume != "after first" {
		t.Errorf("got %+v, want the next token", f)
	}
}

func TestExecute_ListsNamespacesWithoutAgent(t *testing.T) {
	unreachable := newAccount("unreachable")
	unreachable.ClusterInfo = &linkv1.Facts{Problem: "dial tcp 10.0.0.1:443: i/o timeout"}
	e := startServer(t, newFakeRegistry(newAccount("seen", "default", "demo"), newAccount("new"), unreachable),
		runnerFunc(func(context.Context, string, *linkv1.Operation, call.Options, io.Writer) (*linkv1.Outcome, error) {
			t.Error("the operation was sent to the agent")
			return doneOutcome(), nil
		}))
	x := e.execute(executeRequest("seen", "-o", "json", "get", "namespace"))
	var list struct {
		Kind  string
		Items []struct {
			Kind     string
			Metadata struct{ Name string }
		}
	}
	if err := json.Unmarshal([]byte(x.stdout), &list); err != nil || x.exit != "code=<nil> killed=<nil>" {
		t.Fatalf("%v %+v", err, x)
	}
	if got := fmt.Sprintf("%+v",
		list); got != "{Kind:List Items:[{Kind:Namespace Metadata:{Name:default}} {Kind:Namespace Metadata:{Name:demo}}]}" {
		t.Error(got)
	}
	// If the command were marked as killed, Clouddriver's retries would delay its startup for each such account.
	if x := e.execute(executeRequest("new", "-o", "json", "get", "namespace")); x.exit != "code=1 killed=<nil>" ||
		!strings.Contains(x.stderr, "has not reported") {
		t.Errorf("%+v", x)
	}
	if x := e.execute(executeRequest("unreachable", "-o", "json", "get", "namespace")); !strings.Contains(x.stderr,
		"i/o timeout") {
		t.Errorf("%+v", x)
	}
}

func TestExecute_StreamsOutput(t *testing.T) {
	first, rest := bytes.Repeat([]byte("a"), 10), bytes.Repeat([]byte("b"), 5*maxFrameBytes/2)
	proceed := make(chan struct{})
	e := startServer(t, newFakeRegistry(newAccount("a")),
		runnerFunc(func(_ context.Context, _ string, _ *linkv1.Operation, _ call.Options,
			output io.Writer) (*linkv1.Outcome, error) {
			_, _ = output.Write(first)
			<-proceed
			_, _ = output.Write(rest)
			return doneOutcome(), nil
		}))
	response := e.stream(t.Context(), "Execute", executeRequest("a", "-o", "json", "get", "pod"))
	readFrame(t, response.Body) // Skip the first keep-alive frame.
	if f := readFrame(t, response.Body); !bytes.Equal(f.Stdout, first) {
		t.Errorf("first frame %q", f.Stdout)
	}
	close(proceed)
	var got []byte
	for {
		f := readFrame(t, response.Body)
		if f.Exit != nil {
			break
		}
		got = append(got, f.Stdout...)
	}
	if !bytes.Equal(got, rest) {
		t.Errorf("%d bytes of %d", len(got), len(rest))
	}
}

func TestExecute_SendsKeepAliveFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := recordResponse(t.Context(), t, newFakeRegistry(newAccount("a")),
			runnerFunc(func(_ context.Context, _ string, _ *linkv1.Operation, _ call.Options,
				output io.Writer) (*linkv1.Outcome, error) {
				time.Sleep(2*KeepAliveInterval + time.Second)
				_, _ = output.Write([]byte("late"))
				return doneOutcome(), nil
			}), "Execute", executeRequest("a", "-o", "json", "get", "pod"))
		for range 3 {
			if f := readFrame(t, body); f.end || f.Stdout != nil || f.Exit != nil {
				t.Errorf("%+v", f)
			}
		}
		if f := readFrame(t, body); string(f.Stdout) != "late" {
			t.Errorf("%+v", f)
		}
		if f := readFrame(t, body); f.Exit == nil {
			t.Errorf("%+v", f)
		}
		if f := readFrame(t, body); !f.end || f.Error != nil {
			t.Errorf("%+v", f)
		}
	})
}

func TestExecute_CancelsWhenCallerDisconnects(t *testing.T) {
	started, canceled := make(chan struct{}), make(chan struct{})
	e := startServer(t, newFakeRegistry(newAccount("a")),
		runnerFunc(func(ctx context.Context, _ string, _ *linkv1.Operation, _ call.Options,
			_ io.Writer) (*linkv1.Outcome, error) {
			close(started)
			<-ctx.Done()
			close(canceled)
			return nil, ctx.Err()
		}))
	ctx, disconnect := context.WithCancel(t.Context())
	go func() {
		<-started
		disconnect()
	}()
	message, _ := json.Marshal(executeRequest("a", "-o", "json", "get", "pod"))
	body := append([]byte{0, 0, 0, 0, byte(len(message))}, message...)
	if response, err := e.client.Do(e.newRequest(ctx, "POST", "Execute", "application/connect+json",
		body)); err == nil {
		_ = response.Body.Close()
	}
	select {
	case <-canceled:
	case <-time.After(time.Minute):
		t.Error("the operation was not canceled")
	}
}

// The router cancels an operation whose output cannot be written.
func TestFrameWriter_ReportsDisconnectedCaller(t *testing.T) {
	if _, err := (&frameWriter{err: io.EOF}).Write([]byte("output")); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the stream's error", err)
	}
}

func TestExecute_RecoversFromPanic(t *testing.T) {
	e := startServer(t, newFakeRegistry(newAccount("a")),
		runnerFunc(func(context.Context, string, *linkv1.Operation, call.Options, io.Writer) (*linkv1.Outcome, error) {
			panic("oh")
		}))
	if x := e.execute(executeRequest("a", "delete", "pod", "x")); x.exit != "code=1 killed=<nil>" ||
		!strings.Contains(x.stderr, "the cluster may have been changed") {
		t.Errorf("%+v", x)
	}
	if x := e.execute(executeRequest("a", "logs")); x.exit != "code=1 killed=<nil>" {
		t.Errorf("%+v", x)
	}
}

func TestOperationTimeout_IsCapped(t *testing.T) {
	for requested, want := range map[time.Duration]time.Duration{10 * limits.OperationTimeout: limits.OperationTimeout,
		time.Minute: time.Minute, 0: defaultOperationTimeout} {
		if got := operationTimeout(&clouddriverv1.ExecuteRequest{TimeoutMs: uint64(requested.Milliseconds())},
			true); got != want {
			t.Errorf("requested %s: got %s, want %s", requested, got, want)
		}
	}
}
