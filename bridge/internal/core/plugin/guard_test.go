package plugin

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/httplimits/httplimitstest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestGuard_RequiresSecretAndLoopbackHost(t *testing.T) {
	e := startServer(t, newFakeRegistry(), nil)
	for _, test := range []struct {
		name   string
		change func(*http.Request)
		status int
		text   string
	}{
		{"valid", func(*http.Request) {}, 200, `"version":"v1"`},
		{"localhost", func(r *http.Request) { r.Host = "localhost:9092" }, 200, `"agents":2`},
		{"IPv6 loopback", func(r *http.Request) { r.Host = "[::1]:9092" }, 200, `database is away`},
		{"no secret", func(r *http.Request) { r.Header.Del("Authorization") }, 401, "unauthenticated"},
		{"wrong secret", func(r *http.Request) { r.Header.Set("Authorization", "Bearer nonsense") }, 401,
			"unauthenticated"},
		{"secret without Bearer", func(r *http.Request) {
			r.Header.Set("Authorization", strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		}, 401, "unauthenticated"},
		{"another host", func(r *http.Request) { r.Host = "evil.example" }, 403, "not a loopback name"},
		{"a host that begins like loopback", func(r *http.Request) {
			r.Host = "127.0.0.1.evil.example:9092"
		}, 403, "not a loopback name"},
		{"unsupported plugin", func(r *http.Request) { r.Header.Set("User-Agent", userAgentPrefix+"0.6.0") }, 400,
			"the Clouddriver plugin has version 0.6.0; upgrade it to 0.7.0 first"},
		{"GET", func(r *http.Request) { r.Method = "GET" }, 405, "only POST"},
		{"form", func(r *http.Request) { r.Header.Set("Content-Type", "application/x-www-form-urlencoded") }, 415,
			"Content-Type must be"},
		{"text", func(r *http.Request) { r.Header.Set("Content-Type", "text/plain") }, 415, "Content-Type must be"},
		{"protobuf", func(r *http.Request) { r.Header.Set("Content-Type", "application/proto") }, 415,
			"Content-Type must be"},
		{"unknown call", func(r *http.Request) {
			r.URL.Path = "/fairlead.clouddriver.v1.ClouddriverService/Frobnicate"
		}, 404, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := e.newRequest(t.Context(), "POST", "GetStatus", "application/json", []byte("{}"))
			test.change(r)
			response := e.send(r)
			body, _ := io.ReadAll(response.Body)
			if response.StatusCode != test.status || !strings.Contains(string(body), test.text) {
				t.Errorf("%d %s", response.StatusCode, body)
			}
		})
	}
}

func TestGuard_RejectsStreamWithWrongSecret(t *testing.T) {
	e := startServer(t, newFakeRegistry(), nil)
	r := e.newRequest(t.Context(), "POST", "Execute", "application/connect+json", []byte{0, 0, 0, 0, 2, '{', '}'})
	r.Header.Set("Authorization", "Bearer nonsense")
	f := readFrame(t, e.send(r).Body)
	if !f.end || f.Error == nil || f.Error.Code != "unauthenticated" {
		t.Errorf("%+v", f)
	}
}

func TestSecret_ReplacementTakesEffectImmediately(t *testing.T) {
	e := startServer(t, newFakeRegistry(), nil)
	old := e.newRequest(t.Context(), "POST", "GetStatus", "application/json", []byte("{}"))
	if err := os.WriteFile(e.secretFile, []byte("another-secret-of-a-person\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := e.send(old).StatusCode; got != 401 {
		t.Errorf("old secret: %d", got)
	}
	if got := e.send(e.newRequest(t.Context(), "POST", "GetStatus", "application/json",
		[]byte("{}"))).StatusCode; got != 200 {
		t.Errorf("new secret: %d", got)
	}
	must.NoError(t, os.Chmod(e.secretFile, 0o644))
	if got := e.send(e.newRequest(t.Context(), "POST", "GetStatus", "application/json",
		[]byte("{}"))).StatusCode; got != http.StatusServiceUnavailable {
		t.Errorf("secret that every user can read: %d", got)
	}
}

func TestUnavailableHandler_AuthenticatesBeforeItExplains(t *testing.T) {
	e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
	handler, err := NewUnavailableHandler("127.0.0.1:0", e.secretFile, io.EOF, slog.New(slog.DiscardHandler))
	must.NoError(t, err)
	for suffix, want := range map[string]int{"": http.StatusServiceUnavailable, "x": http.StatusUnauthorized} {
		r, response := e.newRequest(t.Context(), "POST", "GetStatus", "application/json", nil), httptest.NewRecorder()
		r.Header.Set("Authorization", r.Header.Get("Authorization")+suffix)
		handler.ServeHTTP(response, r)
		if response.Code != want {
			t.Errorf("secret with the suffix %q: got status %d, want %d", suffix, response.Code, want)
		}
	}
}

func TestServer_RejectsInvalidAndFailedCalls(t *testing.T) {
	const invalid, unavailable = http.StatusBadRequest, http.StatusServiceUnavailable
	e := startInMemoryServer(t, newFakeRegistry(), nil)
	for _, c := range []struct {
		procedure, body string
		status          int
	}{
		{"ReportRoleSync", `{}`, invalid},
		{"ReportBuiltInAccounts", `{}`, invalid},
		{"ReportBuiltInAccounts", `{"replica":"` + strings.Repeat("x", maxReplicaBytes+1) + `"}`, invalid},
		{"ReportBuiltInAccounts", `{"replica":"r"}`, unavailable},
	} {
		response := e.send(e.newRequest(t.Context(), "POST", c.procedure, "application/json", []byte(c.body)))
		if response.StatusCode != c.status {
			t.Errorf("%s %s: got status %d, want %d", c.procedure, c.body, response.StatusCode, c.status)
		}
	}
	if _, err := ResponseOrUnavailable(new(int), io.EOF); connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("a store error became %v", err)
	}
}

func TestServer_RejectsOversizedRequest(t *testing.T) {
	e := startServer(t, newFakeRegistry(newAccount("a")), nil)
	x := e.execute(map[string]any{"account": "a", "arguments": []string{"apply"},
		"stdin": make([]byte, maxRequestBytes)})
	if !strings.HasPrefix(x.callError, "resource_exhausted") || x.exit != "" {
		t.Errorf("%+v", x)
	}
}

func TestSecret_IsCreatedReadableByGroup(t *testing.T) {
	e := startServer(t, newFakeRegistry(), nil)
	info, err := os.Stat(e.secretFile)
	if err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("%v %v", info.Mode(), err)
	}
	if leftovers, _ := filepath.Glob(filepath.Join(filepath.Dir(e.secretFile), ".fairlead-*")); len(leftovers) > 0 {
		t.Errorf("left behind: %v", leftovers)
	}
}

func TestNew_RejectsInvalidOptions(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string, mode os.FileMode) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(file, mode); err != nil {
			t.Fatal(err)
		}
		return file
	}
	unused := filepath.Join(dir, "unused")
	for _, test := range []struct{ address, file, want string }{
		{"0.0.0.0:9092", unused, "set plugin.mutualTLS"},
		{":9092", unused, "set plugin.mutualTLS"},
		{"9092", unused, `plugin.address "9092": address 9092: missing port`},
		{"127.0.0.1:0", "", "plugin.secretFile is required"},
		{"127.0.0.1:0", filepath.Join(dir, "missing", "secret"), "no such file or directory"},
		{"127.0.0.1:0", write("short", "short\n", 0o600), "the secret is too short"},
		{"127.0.0.1:0", write("open", "long-enough-for-a-secret", 0o604), "chmod 0640"},
	} {
		_, err := New(Options{Address: test.address, SecretFile: test.file, Log: slog.New(slog.DiscardHandler)})
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s %s: %v, want %q", test.address, test.file, err, test.want)
		}
	}
}

func TestServer_FailsIfItCannotServe(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.NoError(t, err)
	s := newTestServer(t, filepath.Join(t.TempDir(), "secret"), newFakeRegistry(), nil)
	s.opts.Address = listener.Addr().String()
	if err := s.Run(t.Context()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("address in use: got %v", err)
	}
	must.NoError(t, listener.Close())
	if err := s.Serve(t.Context(), listener); !errors.Is(err, net.ErrClosed) {
		t.Errorf("closed listener: got %v", err)
	}
	if _, err := NewUnavailableHandler("127.0.0.1:0", "", io.EOF, s.opts.Log); err == nil {
		t.Error("got an endpoint without a secret")
	}
}

// The plugin reports an unknown outcome for a command that it sends on a closing connection.
func TestServer_KeepsOnlyLastingConnectionsAlive(t *testing.T) {
	e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
	s := newTestServer(t, e.secretFile, newFakeRegistry(), nil)
	closes := func(procedure string) bool {
		response := httptest.NewRecorder()
		s.Handler().ServeHTTP(response, e.newRequest(t.Context(), "POST", procedure, "application/json", nil))
		return response.Header().Get("Connection") == "close"
	}
	if closes("Execute") || !closes("WatchAccounts") {
		t.Error("want only the connection of an account stream to close")
	}
	s.DisableKeepAlives()
	if !closes("Execute") {
		t.Error("a bridge that is about to stop keeps its connections")
	}
}

func TestServer_RejectsAndClosesIncompleteRequest(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	httplimitstest.CheckPartialRequest(t, "415", func(ctx context.Context, listener net.Listener) error {
		return newTestServer(t, secret, newFakeRegistry(), nil).Serve(ctx, listener)
	})
}

func TestServer_StartsNothingWithoutOperationSlot(t *testing.T) {
	e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
	s := newTestServer(t, e.secretFile, newFakeRegistry(), nil)
	s.operationSlots = nil
	response := httptest.NewRecorder()
	s.Handler().ServeHTTP(response, e.newStreamRequest(t.Context(), "Execute", map[string]any{"account": "a"}))
	if f := readFrame(t, response.Body); f.Error == nil || f.Error.Code != "resource_exhausted" {
		t.Errorf("got %+v, want the code resource_exhausted before any frame", f)
	}
}

func TestServer_RunsChangeWithoutReadSlot(t *testing.T) {
	e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
	s := newTestServer(t, e.secretFile, newFakeRegistry(), nil)
	s.readSlots = nil
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	e.url, e.client = server.URL, server.Client()

	read := e.execute(map[string]any{"account": "a", "arguments": []string{"-o", "json", "get", "pod", "web"}})
	if !strings.Contains(read.stderr, "reads are already running") || read.exit != "code=1 killed=true" {
		t.Errorf("a read: got %+v, want a rejection that Clouddriver retries", read)
	}
	change := e.execute(map[string]any{"account": "a", "arguments": []string{"delete", "pod/web"}})
	if !strings.Contains(change.stderr, `account "a" is not known`) {
		t.Errorf("a change: got %+v, want it to reach the lookup of its account", change)
	}
}
