// Package httplimits keeps callers of an HTTP server from holding its connections for ever.
//
//   - A caller that stops in the middle of a request, or does not read its answer, loses the connection.
//   - The number of connections is bounded. A new one takes the place of the one that has waited longest for a request,
//     so that probes get through while others keep connections open.
//   - A server that stops answers the requests that reach it, and lets nobody else in.
//
// How long the server itself takes for an answer is not limited: streams and long operations go on.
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
	// unreadBody is how long a body may take that no handler reads: net/http reads it to its end before it answers.
	bodyDrainTimeout = limits.UnreadBodyTime
	// silence is how long a caller may send or read nothing before it counts as gone.
	clientIdleTimeout = limits.CallerSilence
	// wholeBody is how long a request may take to arrive, however steadily it comes.
	requestReadTimeout = limits.RequestTime
	// writeBytes is how much a caller has to read within silence.
	writeChunkBytes = 64 << 10
)

// limit limits the callers of a server that does not serve yet. connections is how many there may be at a time.
func applyLimits(server *http.Server, maxConns int) *connTracker {
	tracker := &connTracker{maxConns: maxConns, idleSince: map[net.Conn]time.Time{}}
	server.Handler = tracker.withDeadlines(server.Handler)
	server.ConnState = tracker.onStateChange
	return tracker
}

func (c *connTracker) withDeadlines(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		controller := http.NewResponseController(w)
		if r.Body != http.NoBody {
			original := r.Body
			r = r.WithContext(r.Context()) // net/http looks at the body of its own copy when it ends the request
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
		}
		// What the handler has written last leaves after it has returned.
		defer func() { _ = controller.SetWriteDeadline(time.Now().Add(clientIdleTimeout)) }()
		if c.draining.Load() && r.ProtoMajor == 1 {
			w.Header().Set("Connection", "close") // so that the caller's next request goes elsewhere
		}
		next.ServeHTTP(&deadlineWriter{ResponseWriter: w, controller: controller}, r)
	})
}

// answer ends writes that the caller does not take. Between them there is no deadline: HTTP/2 would end a quiet stream.
type deadlineWriter struct {
	http.ResponseWriter

	controller *http.ResponseController
}

// Write implements http.ResponseWriter. A large answer is written in parts, so that a slow caller has time for each.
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
	_ = a.controller.Flush() // the next write says what is wrong
	_ = a.controller.SetWriteDeadline(time.Time{})
}

// Unwrap lets http.ResponseController find the connection.
func (a *deadlineWriter) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// body ends the reading of a request that does not come.
type deadlineBody struct {
	io.ReadCloser

	controller *http.ResponseController
	deadline   time.Time
	// whole: net/http reads what the handler leaves, as HTTP/1 needs it, and the deadline has to hold then too.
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
	// After the request net/http reads on to see whether the caller leaves, and a deadline would look as if it had.
	if errors.Is(err, io.EOF) || !b.drainedByServer {
		_ = b.controller.SetReadDeadline(time.Time{})
	}
	return n, err
}
