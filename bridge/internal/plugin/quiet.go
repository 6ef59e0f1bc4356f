package plugin

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Callers counts the calls under way. A Clouddriver that lives has always one: its stream of accounts.
type Callers struct {
	mu       sync.Mutex
	inFlight int
	// none is closed while count is 0; since is when that began.
	idle      chan struct{}
	idleSince time.Time
	// called tells whether anybody ever has, version is what the last one said it is.
	everCalled bool
	version    string
	// first is the certificate that expires first among those that remote plugins present.
	earliestExpiry atomic.Pointer[certificateExpiry]
}

// pluginAgent is how the plugin begins its User-Agent; its version follows.
const userAgentPrefix = "fairlead-plugin/"

// Calling is what a Server has seen of the plugin.
type Activity struct {
	// Now: a call is under way. Ever: there has been one.
	Active, EverActive bool
	// Since is when Now became what it is, or the server began to listen.
	Since time.Time
	// Version of the plugin; "": it did not say.
	Version string
}

// Calling tells what was seen of the plugin.
func (c *Callers) Activity() Activity {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Activity{Active: c.inFlight > 0, EverActive: c.everCalled, Since: c.idleSince, Version: c.version}
}

// NewCallers returns a record without calls. It is separate from Server because components that the server depends on
// read it.
func NewCallers() *Callers {
	c := &Callers{idle: make(chan struct{}), idleSince: time.Now()}
	close(c.idle)
	return c
}

func (c *Callers) track(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.beginCall(r.UserAgent())
		defer c.endCall()
		next.ServeHTTP(w, r)
	})
}

func (c *Callers) beginCall(userAgent string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.everCalled = true
	if version, ok := strings.CutPrefix(userAgent, userAgentPrefix); ok {
		c.version = version
	}
	if c.inFlight++; c.inFlight == 1 {
		c.idle = make(chan struct{})
	}
}

func (c *Callers) endCall() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inFlight--; c.inFlight == 0 {
		c.idleSince = time.Now()
		close(c.idle)
	}
}

func (c *Callers) idleState() (idle <-chan struct{}, since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.idle, c.idleSince
}

// AwaitQuiet returns when nobody has called for d, or ctx ends. Between two commands of one task Clouddriver calls
// nobody for a moment, so that d must be a few seconds at least.
func (s *Server) WaitForIdle(ctx context.Context, d time.Duration) {
	for {
		idle, _ := s.callers.idleState()
		select {
		case <-idle:
		case <-ctx.Done():
			return
		}
		current, since := s.callers.idleState()
		if current != idle {
			continue // somebody has called since
		}
		remaining := d - time.Since(since)
		if remaining <= 0 {
			return
		}
		timer := time.NewTimer(remaining)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return
		}
	}
}

// Connected reports whether a plugin has a call in progress.
func (c *Callers) Connected() bool { return c.Activity().Active }
