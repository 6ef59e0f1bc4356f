// Package operations routes an operation to an agent that serves its account, and returns the output and the outcome to
// the caller.
//
// It wraps the link.Operations state machine, which decides which agent gets an operation, what is retried after a
// broken stream, and when an outcome is unknown. This package adds the concurrency: callers block in Run, and sessions
// pull frames from their Stream.
//
// Invariants:
//   - at most one window (link.OperationsConfig.Window) of output is buffered for each operation, so a slow caller
//     slows only its own operation;
//   - Run returns when the outcome is known, or shortly after its context is done;
//   - every finished operation is passed to History once, without payloads or secrets.
//
// Locking: package peer calls the router while it holds Client.mu. No other lock is acquired under Router.mu, and it is
// never held while sending, writing or logging.
package operations
