// Package bridgetest runs a complete bridge inside a test.
package bridgetest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/proto/logs"
	"github.com/fairlead/fairlead/testenv/ports"
)

// Bridge is a running bridge.
type Bridge struct {
	Config *config.Config
	// URL is the base URL of the admin endpoint.
	URL string
	// Instance is nil if the bridge runs as another process.
	Instance *bridge.Bridge

	t      testing.TB
	token  string
	stop   context.CancelFunc
	runErr chan error
	log    *logbuffer.Buffer
}

// NewConfig returns a configuration with free ports and temporary files.
func NewConfig(t testing.TB, dsn string) *config.Config {
	t.Helper()
	return parseConfig(t, newConfigYAML(t, dsn))
}

func newConfigYAML(t testing.TB, dsn string) []byte {
	t.Helper()
	dir := t.TempDir()
	key := filepath.Join(dir, "key")
	if err := identity.CreateKeyFile(key); err != nil {
		t.Fatal(err)
	}
	return fmt.Appendf(nil, `{name: test-bridge, keyFile: %q, database: {dsn: %q}, plugin: {secretFile: %q, address: %q}, admin: {tokenFile: %q, address: %q}, agents: {address: %q}, peers: {address: "127.0.0.1:0"}, metrics: {address: %q}}`,
		key, dsn, filepath.Join(dir, "secret"), freeAddress(t), filepath.Join(dir, "token"), freeAddress(t),
		freeAddress(t), freeAddress(t))
}

func parseConfig(t testing.TB, content []byte) *config.Config {
	t.Helper()
	c, err := config.Parse("", content, func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// freeAddress returns a loopback address that stays unused until the bridge listens on it.
func freeAddress(t testing.TB) string {
	t.Helper()
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(ports.ForTest(t)))
}

// Run starts a bridge, which stops when the test ends.
func Run(t testing.TB, c *config.Config) *Bridge {
	t.Helper()
	return RunVersion(t, c, "test")
}

// RunVersion is like Run, but sets the version that the bridge reports.
func RunVersion(t testing.TB, c *config.Config, version string) *Bridge {
	t.Helper()
	level := &slog.LevelVar{}
	level.Set(slog.LevelDebug)
	log := &logbuffer.Buffer{}
	instance, err := bridge.New(c, version, logs.New(io.MultiWriter(t.Output(), log), logs.Options{
		Text:   true,
		Level:  level,
		Always: []string{"audit"},
	}))
	if err != nil {
		t.Fatal(err)
	}
	b := start(t, c, log, instance.Run)
	b.Instance = instance
	return b
}

// start calls run in the background. The context of run ends when the test ends or calls Stop.
func start(t testing.TB, c *config.Config, log *logbuffer.Buffer, run func(context.Context) error) *Bridge {
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	b := &Bridge{Config: c, URL: "http://" + c.Admin.Address, t: t, stop: stop, runErr: make(chan error, 1), log: log}
	go func() { b.runErr <- run(ctx) }()
	t.Cleanup(func() {
		if err := b.Stop(); err != nil {
			t.Error(err)
		}
	})
	return b
}

// Stop stops the bridge and returns the result of its Run method. It may be called more than once.
func (b *Bridge) Stop() error {
	b.stop()
	select {
	case err := <-b.runErr:
		b.runErr <- err
		return err
	case <-time.After(40 * time.Second):
		return fmt.Errorf("the bridge has not stopped")
	}
}

// Log returns what the bridge has logged so far.
func (b *Bridge) Log() string { return b.log.String() }

// WithToken returns a copy of b that authenticates its requests with token.
func (b *Bridge) WithToken(token string) *Bridge {
	clone := *b
	clone.token = token
	return &clone
}

// Get sends an authenticated GET request to a path of the admin endpoint, or to a full URL.
func (b *Bridge) Get(path string) (code int, body string) {
	b.t.Helper()
	return b.doRequest(http.MethodGet, path, nil)
}

// Post calls an admin procedure with a JSON body.
func (b *Bridge) Post(path, content string) (code int, body string) {
	b.t.Helper()
	return b.doRequest(http.MethodPost, path, strings.NewReader(content))
}

// Do sends a request with any method and a body.
func (b *Bridge) Do(method, path, content string) (code int, body string) {
	b.t.Helper()
	return b.doRequest(method, path, strings.NewReader(content))
}

func (b *Bridge) doRequest(method, path string, content io.Reader) (code int, body string) {
	b.t.Helper()
	url := path
	if strings.HasPrefix(path, "/") {
		url = b.URL + path
	}
	request, err := http.NewRequestWithContext(b.t.Context(), method, url, content)
	if err != nil {
		b.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	if b.token != "" {
		request.Header.Set("Authorization", "Bearer "+b.token)
	} else if token, err := os.ReadFile(b.Config.Admin.TokenFile); err == nil {
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer func() { _ = response.Body.Close() }()
	responseBody, err := io.ReadAll(response.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	return response.StatusCode, string(responseBody)
}

// WaitFor polls f until it returns true, and fails the test after a minute. It polls less often during a long wait,
// because f usually renders a page or runs a command.
func (b *Bridge) WaitFor(what string, f func() bool) {
	b.t.Helper()
	const minInterval, maxInterval = 50 * time.Millisecond, 250 * time.Millisecond
	for start := time.Now(); !f(); {
		waited := time.Since(start)
		if waited > time.Minute {
			b.t.Fatalf("waited in vain until %s", what)
		}
		time.Sleep(min(minInterval+waited/10, maxInterval))
	}
}

// WaitForReady waits until the bridge has finished starting.
func (b *Bridge) WaitForReady() {
	b.t.Helper()
	b.WaitFor("the bridge is ready", func() bool { code, _ := b.Get("/readyz"); return code == http.StatusOK })
}
