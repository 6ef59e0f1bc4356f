package plugin

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/grpc/test/bufconn"

	"github.com/fairlead/fairlead/bridge/internal/core/dispatch"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeRegistry is a call.Accounts whose accounts the test sets.
type fakeRegistry struct {
	mu       sync.Mutex
	all      []call.Account
	complete bool
	changed  chan struct{}
	// holdEnded receives the cause that ended a BlockNewAccounts call. If holdErr is set, BlockNewAccounts fails with
	// it.
	holdEnded chan error
	holdErr   error
	deleting  []call.Account
	// onFirstFind is called by the first call to Find.
	onFirstFind func()
}

func newFakeRegistry(all ...call.Account) *fakeRegistry {
	return &fakeRegistry{all: all, complete: true, changed: make(chan struct{}), holdEnded: make(chan error, 1)}
}

func (r *fakeRegistry) List() ([]call.Account, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.all, r.complete
}

func (r *fakeRegistry) ListChanges(uint64) call.AccountChanges {
	all, complete := r.List()
	return call.AccountChanges{IsFull: true, IsComplete: complete, Accounts: all}
}

func (r *fakeRegistry) IsComplete() bool {
	_, complete := r.List()
	return complete
}

func (r *fakeRegistry) Find(_ context.Context, name string) (call.Account, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.onFirstFind != nil {
		r.onFirstFind()
		r.onFirstFind = nil
	}
	for _, a := range r.all {
		if a.Declaration.GetName() == name {
			return a, true
		}
	}
	return call.Account{}, false
}

func (r *fakeRegistry) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

func (r *fakeRegistry) BlockNewAccounts(ctx context.Context, held func([]call.Account) error) error {
	if r.holdErr != nil {
		return r.holdErr
	}
	if err := held(r.deleting); err != nil {
		return err
	}
	<-ctx.Done()
	r.holdEnded <- context.Cause(ctx)
	return nil
}

func (r *fakeRegistry) set(complete bool, all ...call.Account) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all, r.complete = all, complete
	close(r.changed)
	r.changed = make(chan struct{})
}

type runnerFunc func(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error)

func (r runnerFunc) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	return r(ctx, account, op, opts, output)
}

func newAccount(name string, namespaces ...string) call.Account {
	a := call.Account{Declaration: &linkv1.Account{Name: name}}
	if namespaces != nil {
		a.ClusterInfo = &linkv1.Facts{Account: name, Namespaces: namespaces}
	}
	return a
}

// testEndpoint is a client that calls a running server as the plugin does.
type testEndpoint struct {
	t          *testing.T
	url        string
	secretFile string
	client     *http.Client
	stop       func()
}

func newTestServer(t *testing.T, file string, accounts call.Accounts, r call.Runner) *Server {
	t.Helper()
	health, _ := r.(dispatch.HealthChecker)
	planner, _ := r.(Planner)
	s, err := New(Options{
		Address: "127.0.0.1:0", SecretFile: file, Accounts: accounts, Runner: r,
		HealthChecker: health, Planner: planner,
		Status: func() Status {
			return Status{Version: "v1", AgentCount: 2, AccountCount: 3, ConnectedAccountCount: 1,
				Problems: []string{"database is away"}}
		},
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// recordResponse calls a server without a network, so that it works with synctest, and returns the whole response body.
func recordResponse(ctx context.Context, t *testing.T, accounts call.Accounts, r call.Runner, procedure string,
	message any) io.Reader {
	t.Helper()
	e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
	s, recorder := newTestServer(t, e.secretFile, accounts, r), httptest.NewRecorder()
	s.Handler().ServeHTTP(recorder, e.newStreamRequest(ctx, procedure, message))
	return recorder.Body
}

func startServer(t *testing.T, accounts call.Accounts, r call.Runner) *testEndpoint {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return startServerOn(t, listener, "http://"+listener.Addr().String(), &http.Transport{}, accounts, r)
}

// startInMemoryServer is like startServer, but uses no sockets, so that it works with synctest.
func startInMemoryServer(t *testing.T, accounts call.Accounts, r call.Runner) *testEndpoint {
	t.Helper()
	listener := bufconn.Listen(64 << 10)
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return listener.DialContext(ctx) }
	return startServerOn(t, listener, "http://127.0.0.1", &http.Transport{DialContext: dial}, accounts, r)
}

func startServerOn(t *testing.T, listener net.Listener, url string, transport *http.Transport, accounts call.Accounts,
	r call.Runner) *testEndpoint {
	t.Helper()
	file := filepath.Join(t.TempDir(), "secret")
	s := newTestServer(t, file, accounts, r)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(ctx, listener) }()
	e := &testEndpoint{t: t, url: url, secretFile: file, client: &http.Client{Transport: transport}}
	e.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("serve: %v", err)
		}
		e.client.CloseIdleConnections()
	})
	t.Cleanup(e.stop)
	return e
}

func (e *testEndpoint) newRequest(ctx context.Context, method, procedure, contentType string,
	body []byte) *http.Request {
	r, err := http.NewRequestWithContext(ctx, method, e.url+"/fairlead.clouddriver.v1.ClouddriverService/"+procedure,
		bytes.NewReader(body))
	if err != nil {
		e.t.Fatal(err)
	}
	if e.secretFile != "" {
		secret, err := os.ReadFile(e.secretFile)
		if err != nil {
			e.t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	}
	r.Header.Set("Content-Type", contentType)
	r.Header.Set("Connect-Protocol-Version", "1")
	return r
}

// send sends a request. The response body is closed when the test ends.
func (e *testEndpoint) send(r *http.Request) *http.Response {
	e.t.Helper()
	response, err := e.client.Do(r)
	if err != nil {
		e.t.Fatal(err)
	}
	e.t.Cleanup(func() { _ = response.Body.Close() })
	return response
}

func (e *testEndpoint) stream(ctx context.Context, procedure string, message any) *http.Response {
	e.t.Helper()
	return e.send(e.newStreamRequest(ctx, procedure, message))
}

// newStreamRequest returns the request for a server-streaming call.
func (e *testEndpoint) newStreamRequest(ctx context.Context, procedure string, message any) *http.Request {
	e.t.Helper()
	content, err := json.Marshal(message)
	if err != nil {
		e.t.Fatal(err)
	}
	body := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(content)))
	return e.newRequest(ctx, "POST", procedure, "application/connect+json", append(body, content...))
}

// frame is one decoded message of a response stream.
type frame struct {
	end      bool
	Stdout   []byte
	Stderr   []byte
	Exit     *struct{ Code, Killed, Denied any }
	Error    *struct{ Code, Message string }
	Resume   string
	Revision string
	Complete bool
	// Unchanged, Delta, RemovedAccounts and CustomKindSets are set only by WatchAccounts.
	Unchanged, Delta bool
	RemovedAccounts  []string
	CustomKindSets   map[string]struct{ Namespaced map[string]bool }
	Accounts         []struct {
		Name, CustomKindSet  string
		Definition           map[string]any
		CachingAgents, Types []string
	}
}

func readFrame(t *testing.T, r io.Reader) frame {
	t.Helper()
	head := make([]byte, 5)
	if _, err := io.ReadFull(r, head); err != nil {
		t.Fatalf("envelope: %v", err)
	}
	content := make([]byte, binary.BigEndian.Uint32(head[1:]))
	if _, err := io.ReadFull(r, content); err != nil {
		t.Fatal(err)
	}
	f := frame{end: head[0]&2 != 0}
	if err := json.Unmarshal(content, &f); err != nil {
		t.Fatalf("%s: %v", content, err)
	}
	if len(f.Stdout) > maxFrameBytes || len(f.Stderr) > maxFrameBytes {
		t.Errorf("frame of %d bytes", len(content))
	}
	return f
}

// commandOutput is the complete result of a command, as the plugin receives it.
type commandOutput struct {
	stdout, stderr, exit, callError string
}

func (e *testEndpoint) execute(message map[string]any) commandOutput {
	e.t.Helper()
	response := e.stream(e.t.Context(), "Execute", message)
	x := commandOutput{}
	for {
		f := readFrame(e.t, response.Body)
		if f.end {
			if f.Error != nil {
				x.callError = f.Error.Code + ": " + f.Error.Message
			}
			return x
		}
		if x.exit != "" {
			e.t.Error("a frame after the exit")
		}
		x.stdout += string(f.Stdout)
		x.stderr += string(f.Stderr)
		if f.Exit != nil {
			x.exit = fmt.Sprintf("code=%v killed=%v", f.Exit.Code, f.Exit.Killed)
		}
	}
}

func executeRequest(account string, arguments ...string) map[string]any {
	return map[string]any{"account": account, "arguments": arguments, "timeoutMs": 60000}
}
