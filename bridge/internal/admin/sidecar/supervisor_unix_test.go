//go:build unix

package sidecar

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// fakeBridge is a supervised shell script, with a test server in place of its admin port.
type fakeBridge struct {
	log logbuffer.Buffer
	// stop asks the supervisor to stop, and returns its result.
	stop func() error
}

func superviseScript(t *testing.T, script string, livez http.HandlerFunc) *fakeBridge {
	server := httptest.NewServer(livez)
	t.Cleanup(server.Close)
	b := &fakeBridge{}
	supervisor := Supervisor{
		Command: []string{"/bin/sh", "-c", script},
		LoadConfig: func() *config.Config {
			return &config.Config{Admin: config.Admin{Address: server.Listener.Addr().String()}}
		},
		ProbeInterval: 20 * time.Millisecond,
		Stderr:        &b.log,
		Log:           slog.New(slog.NewTextHandler(&b.log, nil)),
	}
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() { result <- supervisor.Run(ctx) }()
	b.stop = func() error {
		cancel()
		return must.Receive(t, time.Minute, "the supervisor's result", result)
	}
	return b
}

func (b *fakeBridge) awaitLog(t *testing.T, text string, count int) {
	t.Helper()
	must.Eventually(t, time.Minute, text, func() bool { return strings.Count(b.log.String(), text) >= count })
}

func respondOK(http.ResponseWriter, *http.Request) {}

func TestSupervisor_RestartsAfterEveryExit(t *testing.T) {
	for script, want := range map[string]string{
		"printf 'wrong key'; exit 1": `error="wrong key"`,
		"exit 2":                     "it crashed (exit status 2)",
		"kill -KILL $$":              "it crashed (signal: killed)",
		"exit 0":                     "its process was stopped",
	} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			b := superviseScript(t, script, respondOK)
			b.awaitLog(t, want, 2)
			_ = b.stop() // The result depends on whether the script is running.
		})
	}
}

func TestSupervisor_KillsSuspendedBridge(t *testing.T) {
	b := superviseScript(t, "kill -STOP $$", http.NotFound)
	b.awaitLog(t, "it was killed because it did not respond", 2)
	_ = b.stop() // The result depends on whether the script is running.
}

func TestSupervisor_ToleratesFailedProbesAndForwardsSignals(t *testing.T) {
	var probes atomic.Int32
	const script = `trap 'echo toggled >&2' USR1; trap 'printf "drain failed"; exit 1' TERM
echo started >&2; while :; do sleep 0.05; done`
	b := superviseScript(t, script, func(w http.ResponseWriter, r *http.Request) {
		if probes.Add(1)%maxFailedProbes != 0 {
			http.NotFound(w, r)
		}
	})
	b.awaitLog(t, "started", 1)
	must.Eventually(t, time.Minute, "many probes", func() bool { return probes.Load() > 3*maxFailedProbes })

	must.NoError(t, syscall.Kill(syscall.Getpid(), syscall.SIGUSR1))
	b.awaitLog(t, "toggled", 1)
	if err := b.stop(); err == nil || err.Error() != "drain failed" {
		t.Errorf("got %v, want the result of the bridge's shutdown", err)
	}
	if starts := strings.Count(b.log.String(), "started"); starts != 1 {
		t.Errorf("the bridge started %d times, want once", starts)
	}
}
