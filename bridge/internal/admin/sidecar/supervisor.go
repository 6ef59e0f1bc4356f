package sidecar

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// ProbeInterval is the time between two liveness probes of a bridge.
	ProbeInterval = 20 * time.Second
	probeTimeout  = 5 * time.Second
	// maxFailedProbes is the number of consecutive failures at which a bridge is killed. It is generous, because an
	// overloaded bridge responds slowly, and a restart would add to its load.
	maxFailedProbes = 6

	// The restart delay doubles with each failure, and is reset after a bridge has run for stablePeriod.
	minRestartDelay = time.Second
	maxRestartDelay = 30 * time.Second
	stablePeriod    = 5 * time.Minute

	// maxReasonBytes keeps an error response below the 4 KiB that the plugin reads.
	maxReasonBytes = 2 << 10
)

// Supervisor runs a bridge as a child process. All fields are required.
type Supervisor struct {
	// Command starts the bridge. The bridge must write nothing to standard output but the error that it exits with.
	Command []string
	// LoadConfig returns the current settings, as far as they can be read.
	LoadConfig    func() *config.Config
	ProbeInterval time.Duration
	Version       string
	// Stderr receives the bridge's log.
	Stderr io.Writer
	Log    *slog.Logger
}

// Run keeps the bridge running until ctx is done. It then stops the bridge, and returns the error of its shutdown.
func (s Supervisor) Run(ctx context.Context) error {
	delays := backoff.Backoff{BaseDelay: minRestartDelay, MaxDelay: maxRestartDelay}
	for ctx.Err() == nil {
		cfg := s.LoadConfig()
		startedAt := time.Now()
		err := s.runBridge(ctx, cfg.Admin.Address)
		if ctx.Err() != nil {
			return err
		}
		if err == nil {
			err = errors.New("its process was stopped")
		}

		if time.Since(startedAt) >= stablePeriod {
			delays.Reset()
		}
		delay := delays.Next()
		s.Log.Error("the bridge is not running", "error", err, "restartDelay", delay.Round(time.Millisecond))
		waitCtx, cancel := context.WithTimeout(ctx, delay)
		s.reportFailure(waitCtx, cfg, fmt.Errorf("the bridge is not running, and restarts automatically: %w", err))
		cancel()
	}
	return nil
}

// runBridge runs one bridge process, and returns why it has exited. When ctx is done, it asks the bridge to stop.
func (s Supervisor) runBridge(ctx context.Context, adminAddress string) error {
	var output strings.Builder
	bridge := exec.CommandContext(context.WithoutCancel(ctx), s.Command[0], s.Command[1:]...)
	bridge.Stdout = &output
	bridge.Stderr = s.Stderr
	if err := bridge.Start(); err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() { exited <- bridge.Wait() }()

	// Sending a signal fails only if the process has exited, which the loop then notices.
	defer context.AfterFunc(ctx, func() { _ = bridge.Process.Signal(syscall.SIGTERM) })()
	signals := make(chan os.Signal, 1)
	notifyForwardedSignals(signals)
	defer signal.Stop(signals)
	probes := time.NewTicker(s.ProbeInterval)
	defer probes.Stop()

	for failedProbes := 0; failedProbes < maxFailedProbes; {
		select {
		case err := <-exited:
			return explainExit(err, output.String())
		case received := <-signals:
			_ = bridge.Process.Signal(received)
		case <-probes.C:
			failedProbes++
			if isAlive(context.WithoutCancel(ctx), adminAddress) {
				failedProbes = 0
			}
		}
	}
	_ = bridge.Process.Kill()
	<-exited //nolint:errcheck // The error only reports the signal.
	return fmt.Errorf("it was killed because it did not respond for %s", maxFailedProbes*s.ProbeInterval)
}

// explainExit returns the error that a bridge wrote before it exited, or else describes its crash.
func explainExit(waitErr error, output string) error {
	if waitErr == nil {
		return nil
	}
	if output == "" {
		return fmt.Errorf("it crashed (%w); check its log and its memory limit", waitErr)
	}
	if len(output) > maxReasonBytes {
		output = output[:maxReasonBytes] + "…"
	}
	return errors.New(strings.ToValidUTF8(output, ""))
}

// isAlive reports whether the bridge responds on its admin address.
func isAlive(ctx context.Context, adminAddress string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/livez", nil)
	if err != nil {
		return false
	}
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, adminAddress)
		},
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
