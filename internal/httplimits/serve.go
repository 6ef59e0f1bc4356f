package httplimits

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"
)

const (
	// parting is how long a server that stops waits for the requests that are on their way to it. Without it, whoever
	// uses a kept connection at that moment is not told whether the request was taken.
	shutdownGracePeriod = 250 * time.Millisecond
	// look is how often a server that stops looks whether everybody has left.
	idlePollInterval = 10 * time.Millisecond
)

// Serve limits the callers of a server, connections at a time, and serves them until ctx ends. It closes the listener.
//
// When ctx ends nobody else is let in, and whoever has asked is answered, for patience at most. Then late is called, if
// there is one: it should end what handlers still do.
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
	// In this order: whoever is told to connect anew while the listener is open can be lost in its queue.
	err := listener.Close()
	tracker.draining.Store(true)
	tracker.waitForIdle(shutdownCtx, gracePeriod)
	if server.Shutdown(shutdownCtx) != nil {
		if onTimeout != nil {
			onTimeout()
		}
		err = errors.Join(err, server.Close())
	}
	<-done // it fails because its listener is closed
	return err
}

// await returns when no connection has had a request for a while, or ctx ends.
func (c *connTracker) waitForIdle(ctx context.Context, gracePeriod time.Duration) {
	start := time.Now()
	tick := time.NewTicker(idlePollInterval)
	defer tick.Stop()
	for !c.isIdle(start, gracePeriod) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// quiet tells whether each connection has had no request for a while since began.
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
