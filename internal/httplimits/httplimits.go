// Package httplimits prevents clients from holding the connections of an HTTP server indefinitely.
//
//   - A client that stalls during a request, or does not read the response, is disconnected.
//   - The number of connections is limited. A new connection evicts the longest-idle one, so that probes succeed while
//     other clients keep connections open.
//   - A stopping server responds to the requests that reach it, and accepts no new connections.
//
// Handler time is not limited, so streams and long operations are unaffected.
package httplimits

import (
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/fairlead/fairlead/internal/limits"
)

const (
	// bodyDrainTimeout limits the time to receive a body that no handler reads. net/http drains such a body before it
	// responds.
	bodyDrainTimeout = limits.BodyDrainTimeout
	// clientIdleTimeout is how long a client may neither send nor read before it is disconnected.
	clientIdleTimeout = limits.ClientIdleTimeout
	// requestReadTimeout limits the total time to receive a request, even if data arrives steadily.
	requestReadTimeout = limits.RequestReadTimeout
	// writeChunkBytes is how many bytes of a response a client must read within clientIdleTimeout to stay connected.
	writeChunkBytes = 64 << 10
)

// applyLimits installs the timeouts and the connection limit. Call it before the server starts.
func applyLimits(server *http.Server, maxConns int) *connTracker {
	tracker := &connTracker{maxConns: maxConns, idleSince: map[net.Conn]time.Time{}}
	server.Handler = tracker.withDeadlines(server.Handler)
	server.ConnState = tracker.onStateChange
	return tracker
}

func (c *connTracker) withDeadlines(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		controller := http.NewResponseController(w)
		writer := &deadlineWriter{ResponseWriter: w, controller: controller}
		if r.Body != http.NoBody {
			original := r.Body
			// Copy the request before replacing its body, because net/http inspects the original request's body when
			// the request ends.
			r = r.WithContext(r.Context())
			limited := &deadlineBody{
				ReadCloser:      original,
				controller:      controller,
				deadline:        time.Now().Add(requestReadTimeout),
				drainedByServer: r.ProtoMajor == 1,
			}
			if limited.drainedByServer {
				_ = controller.SetReadDeadline(time.Now().Add(bodyDrainTimeout))
			}
			r.Body = limited
			writer.body = limited
		}
		// Set a final write deadline, because net/http writes the last buffered data after the handler returns.
		defer func() { _ = controller.SetWriteDeadline(time.Now().Add(clientIdleTimeout)) }()
		if c.draining.Load() && r.ProtoMajor == 1 {
			w.Header().Set("Connection", "close") // Make the client reconnect, which takes it to another server.
		}
		next.ServeHTTP(writer, r)
	})
}

// deadlineWriter times out writes that the client does not read. It clears the deadline between writes, because HTTP/2
// would otherwise reset an idle stream.
type deadlineWriter struct {
	http.ResponseWriter

	controller *http.ResponseController
	// body is nil if the request has no body.
	body *deadlineBody
}

// SetReadDeadline lets a handler shorten the time to receive the body, through http.ResponseController. It must not be
// called during a read.
func (a *deadlineWriter) SetReadDeadline(deadline time.Time) error {
	if a.body == nil || deadline.IsZero() {
		return nil
	}
	if deadline.Before(a.body.deadline) {
		a.body.deadline = deadline
	}
	return nil
}

// Write implements http.ResponseWriter. It writes a large response in chunks, each with its own deadline, to allow for
// slow clients.
func (a *deadlineWriter) Write(b []byte) (written int, err error) {
	defer func() { _ = a.controller.SetWriteDeadline(time.Time{}) }()
	for {
		_ = a.controller.SetWriteDeadline(time.Now().Add(clientIdleTimeout))
		n, err := a.ResponseWriter.Write(b[:min(len(b), writeChunkBytes)])
		written += n
		if b = b[n:]; err != nil || len(b) == 0 {
			return written, err
		}
	}
}

// Flush implements http.Flusher.
func (a *deadlineWriter) Flush() {
	_ = a.controller.SetWriteDeadline(time.Now().Add(clientIdleTimeout))
	_ = a.controller.Flush() // Flush cannot return an error. The next write reports it.
	_ = a.controller.SetWriteDeadline(time.Time{})
}

// Unwrap lets http.ResponseController find the connection.
func (a *deadlineWriter) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// deadlineBody times out reads of a stalled request body.
type deadlineBody struct {
	io.ReadCloser

	controller *http.ResponseController
	deadline   time.Time
	// drainedByServer is true for HTTP/1, where net/http reads and discards the part of the body that the handler
	// leaves unread. The read deadline must stay set for those reads.
	drainedByServer bool
}

// Read implements io.Reader.
func (b *deadlineBody) Read(p []byte) (int, error) {
	deadline := time.Now().Add(clientIdleTimeout)
	if deadline.After(b.deadline) {
		deadline = b.deadline
	}
	_ = b.controller.SetReadDeadline(deadline)
	n, err := b.ReadCloser.Read(p)
	// Clear the deadline when it is no longer needed. After the body ends, net/http keeps reading to detect a
	// disconnect, and would mistake an expired deadline for one.
	if errors.Is(err, io.EOF) || !b.drainedByServer {
		_ = b.controller.SetReadDeadline(time.Time{})
	}
	return n, err
}
