package plugin

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

// CallTracker tracks the plugin's calls that are in progress. A running Clouddriver always has at least one such call:
// its WatchAccounts stream.
type CallTracker struct {
	mu       sync.Mutex
	inFlight int
	// idle is closed while inFlight is 0, and idleSince is when inFlight last became 0.
	idle      chan struct{}
	idleSince time.Time
	// everCalled is true after the first call. pluginVersion is the version from the most recent User-Agent header of
	// the plugin.
	everCalled    bool
	pluginVersion string
	lastRequestAt time.Time
	// rejection is why a plugin's call was last rejected. Calls have been rejected from rejectedSince to rejectedAt.
	rejection                 error
	rejectedSince, rejectedAt time.Time
	// earliestExpiry describes the client certificate of a remote plugin that expires first.
	earliestExpiry atomic.Pointer[certificateExpiry]
}

// userAgentPrefix precedes the version in the plugin's User-Agent header.
const userAgentPrefix = "fairlead-plugin/"

// Activity summarizes the plugin's calls to a Server.
type Activity struct {
	// CallInProgress is true while a call is in progress. EverCalled is true after the first call.
	CallInProgress, EverCalled bool
	// IdleSince is when the last call in progress ended, or when the tracker was created if no call has ended yet.
	IdleSince time.Time
	// PluginVersion is the plugin's version, or "" if the plugin did not report it.
	PluginVersion string
	// LastRequestAt is when a plugin that reports its version last started a call, or zero.
	LastRequestAt time.Time
	// Rejection is why the calls of a plugin keep being rejected, or nil.
	Rejection error
}

// Activity returns a summary of the plugin's calls.
func (c *CallTracker) Activity() Activity {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := Activity{CallInProgress: c.inFlight > 0, EverCalled: c.everCalled, IdleSince: c.idleSince,
		PluginVersion: c.pluginVersion, LastRequestAt: c.lastRequestAt}
	if time.Since(c.rejectedAt) < rejectionTTL && c.rejectedAt.Sub(c.rejectedSince) >= minRejectionPeriod {
		a.Rejection = c.rejection
	}
	return a
}

// A rejected plugin retries within rejectionTTL. Rejections that end within minRejectionPeriod are part of replacing
// the secret.
const rejectionTTL, minRejectionPeriod = 10 * time.Second, 3 * time.Second

// recordRejection records that a call failed authentication or the version check. It ignores other programs,
// such as port scanners.
func (c *CallTracker) recordRejection(userAgent string, err error) {
	if !strings.HasPrefix(userAgent, userAgentPrefix) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.rejectedAt) >= rejectionTTL {
		c.rejectedSince = time.Now()
	}
	c.rejection, c.rejectedAt = err, time.Now()
}

// NewCallTracker returns a tracker with no calls. The tracker is separate from Server, because components that are
// created before the Server need to check whether a plugin is connected.
func NewCallTracker() *CallTracker {
	c := &CallTracker{idle: make(chan struct{}), idleSince: time.Now()}
	close(c.idle)
	return c
}

func (c *CallTracker) track(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.beginCall(r.UserAgent())
		defer c.endCall()
		next.ServeHTTP(w, r)
	})
}

func (c *CallTracker) beginCall(userAgent string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.everCalled = true
	if version, ok := strings.CutPrefix(userAgent, userAgentPrefix); ok {
		c.pluginVersion, c.lastRequestAt = version, time.Now()
	}
	if c.inFlight++; c.inFlight == 1 {
		c.idle = make(chan struct{})
	}
}

func (c *CallTracker) endCall() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inFlight--; c.inFlight == 0 {
		c.idleSince = time.Now()
		close(c.idle)
	}
}

func (c *CallTracker) idleState() (idle <-chan struct{}, since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.idle, c.idleSince
}

// WaitForIdle blocks until no call has been in progress for d, or until ctx is done. Clouddriver pauses briefly between
// the commands of a task, so d must be at least a few seconds.
func (s *Server) WaitForIdle(ctx context.Context, d time.Duration) {
	for {
		idle, _ := s.callTracker.idleState()
		select {
		case <-idle:
		case <-ctx.Done():
			return
		}
		current, since := s.callTracker.idleState()
		if current != idle {
			continue // A new call started in the meantime.
		}
		remaining := d - time.Since(since)
		if remaining <= 0 || backoff.Sleep(ctx, remaining) != nil {
			return
		}
	}
}

// IsPluginConnected reports whether a plugin has a call in progress.
func (c *CallTracker) IsPluginConnected() bool { return c.Activity().CallInProgress }
