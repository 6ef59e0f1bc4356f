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
	parting = 250 * time.Millisecond
	// look is how often a server that stops looks whether everybody has left.
	look = 10 * time.Millisecond
)

// Serve limits the callers of a server, connections at a time, and serves them until ctx ends. It closes the listener.
//
// When ctx ends nobody else is let in, and whoever has asked is answered, for patience at most. Then late is called, if
// there is one: it should end what handlers still do.
func Serve(ctx context.Context, server *http.Server, listener net.Listener, connections int, patience time.Duration,
	late func()) error {
	return serveWithGrace(ctx, server, listener, connections, patience, parting, late)
}

// serveWithGrace implements Serve. After ctx ends, idle connections have gracePeriod to send another request.
func serveWithGrace(ctx context.Context, server *http.Server, listener net.Listener, connections int,
	patience, gracePeriod time.Duration, late func()) error {
	callers := limit(server, connections)
	var failed error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		failed = server.Serve(listener)
	}()
	select {
	case <-ended:
		return failed
	case <-ctx.Done():
	}
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	// In this order: whoever is told to connect anew while the listener is open can be lost in its queue.
	err := listener.Close()
	callers.leaving.Store(true)
	callers.await(limited, gracePeriod)
	if server.Shutdown(limited) != nil {
		if late != nil {
			late()
		}
		err = errors.Join(err, server.Close())
	}
	<-ended // it fails because its listener is closed
	return err
}

// await returns when no connection has had a request for a while, or ctx ends.
func (c *crowd) await(ctx context.Context, gracePeriod time.Duration) {
	began := time.Now()
	tick := time.NewTicker(look)
	defer tick.Stop()
	for !c.quiet(began, gracePeriod) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// quiet tells whether each connection has had no request for a while since began.
func (c *crowd) quiet(began time.Time, gracePeriod time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, since := range c.idle {
		if since.Before(began) && !since.IsZero() {
			since = began
		}
		if since.IsZero() || time.Since(since) < gracePeriod {
			return false
		}
	}
	return true
}
