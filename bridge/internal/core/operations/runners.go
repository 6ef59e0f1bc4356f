package operations

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// FreezeGuard is a call.Runner that keeps the mutations of a frozen account or group from starting. It sends such a
// mutation directly to Router, which rejects the mutation and records the rejection. It sends all other operations to
// GroupRunner.
type FreezeGuard struct {
	GroupRunner, Router call.Runner
	Freezes             *Freezes
}

// Run implements call.Runner.
func (g FreezeGuard) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	if opts.IsMutation && g.Freezes.Check(account) != nil {
		return g.Router.Run(ctx, account, op, opts, output)
	}
	return g.GroupRunner.Run(ctx, account, op, opts, output)
}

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
