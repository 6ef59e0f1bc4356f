package session

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/internal/wake"
)

// Stacks are the largest part of an idle session, so a stream has only one permanent goroutine: its gRPC handler, which
// receives. Sending and cleanup start goroutines on demand.

// closeTimeout is how long the agent may take to read the session's final frames.
const closeTimeout = 2 * time.Second

var (
	errSessionEnded       = status.Error(codes.Unavailable, "the session has ended")
	errIncompatibleStream = status.Error(codes.Internal,
		"this bridge cannot serve the stream because of an incompatible gRPC library version")
)

// statusWriter ends a stream while its handler is blocked in Recv. gRPC's streams implement this method, but its public
// interface does not include it.
type statusWriter interface {
	WriteStatus(st *status.Status) error
}

// receiveFrames passes a stream's frames to handle until the stream or the session ends; either ends the other. finish
// then runs, possibly while handle does, and returns the stream's status.
func receiveFrames[Up, Down any](sess *session, stream grpc.BidiStreamingServer[Up, Down], handle func(*Up),
	finish func() error) error {
	transport, ok := grpc.ServerTransportStreamFromContext(stream.Context()).(statusWriter)
	if !ok {
		sess.cancel()
		_ = finish() // The incompatibility is the more useful status.
		return errIncompatibleStream
	}

	finished := make(chan error, 1)
	context.AfterFunc(sess.ctx, func() {
		err := finish()
		_ = transport.WriteStatus(status.Convert(err)) // An error means that the stream has already ended.
		finished <- err
	})

	for {
		frame, err := stream.Recv()
		if err != nil {
			sess.cancel()
			return <-finished
		}
		runOnNewStack(func() { handle(frame) })
	}
}

// runOnNewStack calls f in another goroutine and waits for it. A handler that waits in Recv uses too much of its stack
// for Go to shrink it, so a single deep call would double the stack for the rest of the session.
func runOnNewStack(f func()) {
	var wg sync.WaitGroup
	wg.Go(f)
	wg.Wait()
}

// newFrameWriter returns a worker that sends the frames that next returns. A failed send ends the session.
func newFrameWriter[F any](sess *session, next func() *F, send func(*F) error) *wake.Worker {
	send = timedSend(sess.service.metrics.loopBusyTime.writer, send)
	hasFailed := false
	return &wake.Worker{ProcessPending: func() {
		for !hasFailed {
			frame := next()
			if frame == nil {
				return
			}
			hasFailed = send(frame) != nil
		}
		sess.cancel()
	}}
}

// stopWriter waits up to closeTimeout for a writer, and reports whether the writer has finished. If the agent does not
// read, the end of the stream unblocks the writer.
func (sess *session) stopWriter(writer *wake.Worker) bool {
	stopped := make(chan struct{})
	sess.service.streamWG.Go(func() {
		writer.Stop()
		close(stopped)
	})
	select {
	case <-stopped:
		return true
	case <-time.After(closeTimeout):
		return false
	}
}
