package session

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// Stacks are the largest part of an idle session, so a stream has only one permanent goroutine: its gRPC handler, which
// waits for the header of the next frame. That fits in a stack of 4 KiB, whereas waiting in Recv needs 8 KiB. Setup,
// decoding, sending and cleanup start goroutines on demand.

// closeTimeout is how long the agent may take to read the session's final frames.
const closeTimeout = 2 * time.Second

var errSessionEnded = status.Error(codes.Unavailable, "the session has ended")

// streamLoop serves a stream until it ends, and returns the stream's status.
type streamLoop func() error

// runStream calls open on another stack, and then runs the loop that open returns.
func runStream(open func() (streamLoop, error)) error {
	var loop streamLoop
	var err error
	runOnNewStack(func() { loop, err = open() })
	if err != nil {
		return err
	}
	return loop()
}

// framePointer is a pointer to the protobuf message F.
type framePointer[F any] interface {
	*F
	proto.Message
}

// newReceiveLoop returns a loop that passes a stream's frames to handle until the stream or the session ends; either
// ends the other. finish then runs, possibly while handle does, and returns the stream's status.
func newReceiveLoop[F any, P framePointer[F]](sess *session, stream grpc.ServerStream, handle func(P),
	finish func() error) streamLoop {
	raw, ok := grpc.ServerTransportStreamFromContext(stream.Context()).(rawStream)
	if !ok {
		sess.cancel()
		_ = finish() // The incompatibility is the more useful status.
		return func() error { return errIncompatibleStream }
	}

	finished := make(chan error, 1)
	context.AfterFunc(sess.ctx, func() {
		err := finish()
		_ = raw.WriteStatus(status.Convert(err)) // An error means that the stream has already ended.
		finished <- err
	})

	var header messageHeader
	hasFailed := false
	receive := func() {
		frame := P(new(F))
		if err := readFrame(raw, header, link.MaxFrameBytes, frame); err != nil {
			_ = raw.WriteStatus(status.Convert(err)) // An error means that the stream has already ended.
			sess.closeIfInvalidFrame(err)
			hasFailed = true
			return
		}
		handle(frame)
	}
	return func() error {
		for !hasFailed && raw.ReadMessageHeader(header[:]) == nil {
			runOnNewStack(receive)
		}
		sess.cancel()
		return <-finished
	}
}

// closeIfInvalidFrame ends the session with a reason if the bridge has rejected a frame. The status of an inventory or
// operations stream alone would reach neither the session stream nor the bridge's log.
func (sess *session) closeIfInvalidFrame(err error) {
	invalid, isInvalid := errors.AsType[invalidFrameError](err)
	if !isInvalid {
		return // The connection has failed.
	}
	sess.updateStateMachine(func(now time.Time) {
		sess.stateMachine.Close(now, linkv1.Close_CODE_PROTOCOL, invalid.status.Message(), 0)
	})
}

// runOnNewStack calls f in another goroutine and waits for it. A waiting handler uses too much of its stack for Go to
// shrink it, so a single deep call would double the stack for the rest of the session.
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
