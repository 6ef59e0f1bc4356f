package operations

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// CountingRunner counts the operations that callers send to Router. Operations that other bridges relay are not
// counted.
type CountingRunner struct {
	Router *Router
	count  atomic.Uint64
}

// Count returns the number of operations requested so far.
func (c *CountingRunner) Count() uint64 { return c.count.Load() }

// Run counts an operation and runs it.
func (c *CountingRunner) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	c.count.Add(1)
	return c.Router.Run(ctx, account, op, opts, output)
}
