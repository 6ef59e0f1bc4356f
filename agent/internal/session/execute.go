package session

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// execute runs one operation and passes its outcome to the state machine.
func (s *Session) execute(ctx context.Context, action link.StartOperation) {
	outcome := &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED, Reason: "this agent does not serve the account"}
	start := time.Now()
	if executor := s.awaitExecutor(ctx, action.Account); executor != nil {
		outcome = executor.Run(ctx, action.Operation, &outputWriter{session: s, ctx: ctx, id: action.ID})
	}
	s.metrics.operationBusyTime.Since(start)
	s.metrics.observeOperation(action.Operation, outcome, time.Since(start))
	s.feedStateMachine(func(now time.Time) {
		delete(s.runningOperations, action.ID)
		s.stateMachine.Finish(now, action.ID, outcome)
	})
}

// outputWriter streams an operation's output to the bridge. A write blocks until the bridge's flow control allows more
// output.
type outputWriter struct {
	session *Session
	ctx     context.Context
	id      string
}

// maxOutputChunkBytes is the maximum amount of output in one frame.
const maxOutputChunkBytes = 1 << 20

// Write implements io.Writer.
func (o *outputWriter) Write(p []byte) (int, error) {
	written := 0
	for written < len(p) {
		o.session.mu.Lock()
		available := min(o.session.stateMachine.OutputCapacity(o.id), maxOutputChunkBytes, len(p)-written)
		changed := o.session.nextChange()
		if available > 0 {
			o.session.stateMachine.Output(o.id, append([]byte(nil), p[written:written+available]...))
		}
		o.session.mu.Unlock()
		if available > 0 {
			written += available
			wake.Notify(o.session.wakeOperationWriter)
			continue
		}
		select {
		case <-changed:
		case <-o.ctx.Done():
			return written, o.ctx.Err()
		}
	}
	return written, nil
}

// catchUp waits until the account's inventory of one kind reflects the cluster as of action.Since, and then notifies
// the state machine.
func (s *Session) catchUp(action link.CatchUp) {
	s.mu.Lock()
	a := s.accounts[action.Account]
	var watchCtx context.Context
	if a != nil {
		watchCtx = a.watchCtx
	}
	s.mu.Unlock()
	if watchCtx != nil && a.Cluster.CatchUp(watchCtx, cats.Type(action.Type), action.Since) == nil {
		a.feedStateMachine(func(now time.Time) {
			s.stateMachine.CaughtUp(now, action.Account, action.Type, action.Since)
		})
	}
}

// fetch reads the objects that the bridge requested and queues their current state.
func (s *Session) fetch(ctx context.Context, action link.Fetch) {
	a := s.lookupAccount(action.Account)
	if a == nil {
		return
	}
	defer a.feedStateMachine(func(now time.Time) { s.stateMachine.FetchDone(now, action.Account, action.Type) })
	keys := make([]cats.Key, 0, len(action.Keys))
	for _, path := range action.Keys {
		k, err := cats.PathKey(cats.Type(action.Type), path)
		if err != nil {
			s.cfg.Log.Warn("bridge requested a resource with an invalid key", "account", action.Account,
				"type", action.Type, "error", err.Error())
			continue
		}
		s.mu.Lock()
		if written, live := a.Inventory.Written(cats.Type(action.Type), path); live {
			// Prefer the key from the inventory, which has the original name. In a path, the name's semicolons were
			// replaced with colons.
			k = written
		}
		s.mu.Unlock()
		keys = append(keys, k)
	}
	each := func(key cats.Key, obj map[string]any, readErr error) error {
		return a.requeueRow(ctx, key, obj, readErr)
	}
	if err := a.Cluster.Fetch(ctx, cats.Type(action.Type), keys, each); err != nil && ctx.Err() == nil {
		s.cfg.Log.Warn("cannot refetch resources", "account", action.Account, "type", action.Type, "objects", len(keys),
			"error", err.Error())
	}
}
