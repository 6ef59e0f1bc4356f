package httplimits

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// shutdownGracePeriod is how long a stopping server waits for requests that are in transit. Without it, a client
	// that reuses a keep-alive connection at that moment cannot tell whether its request was processed.
	shutdownGracePeriod = 250 * time.Millisecond
	// idlePollInterval is how often a stopping server checks whether all connections are idle.
	idlePollInterval = 10 * time.Millisecond
)

// Serve runs server with timeouts and at most maxConns connections until ctx ends. It closes the listener.
//
// When ctx ends, Serve stops accepting connections and waits up to shutdownTimeout for running requests. If that
// timeout expires, Serve calls onTimeout, which should cancel the remaining handlers. onTimeout may be nil.
func Serve(ctx context.Context, server *http.Server, listener net.Listener, maxConns int, shutdownTimeout time.Duration,
	onTimeout func()) error {
	return serveWithGrace(ctx, server, listener, maxConns, shutdownTimeout, shutdownGracePeriod, onTimeout)
}

// serveWithGrace implements Serve. After ctx ends, idle connections have gracePeriod to send another request.
func serveWithGrace(ctx context.Context, server *http.Server, listener net.Listener, maxConns int,
	shutdownTimeout, gracePeriod time.Duration, onTimeout func()) error {
	tracker := applyLimits(server, maxConns)
	var serveErr error
	done := make(chan struct{})
	go func() {
		defer close(done)
		serveErr = server.Serve(listener)
	}()
	select {
	case <-done:
		return serveErr
	case <-ctx.Done():
	}
	shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	// Close the listener before asking clients to reconnect ("Connection: close"). Otherwise a client could reconnect
	// to this server, and its connection would be dropped from the accept queue.
	err := listener.Close()
	tracker.draining.Store(true)
	tracker.waitForIdle(shutdownCtx, gracePeriod)
	if server.Shutdown(shutdownCtx) != nil {
		if onTimeout != nil {
			onTimeout()
		}
		err = errors.Join(err, server.Close())
	}
	<-done // server.Serve returns because the listener is closed.
	return err
}

// waitForIdle waits until every connection has been idle for gracePeriod, or until ctx ends.
func (c *connTracker) waitForIdle(ctx context.Context, gracePeriod time.Duration) {
	start := time.Now()
	for range wake.NowAndEvery(ctx, idlePollInterval) {
		if c.isIdle(start, gracePeriod) {
			return
		}
	}
}

// isIdle reports whether every connection has been idle for gracePeriod. Idle time before start does not count.
func (c *connTracker) isIdle(start time.Time, gracePeriod time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, since := range c.idleSince {
		if since.Before(start) && !since.IsZero() {
			since = start
		}
		if since.IsZero() || time.Since(since) < gracePeriod {
			return false
		}
	}
	return true
}
