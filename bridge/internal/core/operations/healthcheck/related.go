package healthcheck

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/related"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file completes the readings whose health depends on other objects.

// maxConcurrentCompletions limits the accounts whose related objects one read holds in memory.
const maxConcurrentCompletions = 16

// Complete assesses each result of Assess again whose health depends on other objects, and reads those objects.
func (c *Checker) Complete(ctx context.Context, readings []Reading) {
	var running errgroup.Group
	running.SetLimit(maxConcurrentCompletions)
	for i := range readings {
		if !readings[i].needsCluster {
			continue
		}
		running.Go(func() error {
			r := &readings[i]
			*r = c.assessIn(c.relatedReader(ctx, r.Account), r.Account, r.Outcome, r.Output)
			return nil
		})
	}
	_ = running.Wait() // No call returns an error.
}

// relatedReader reads as the caller of ctx. The history omits its reads, which the caller has not requested.
func (c *Checker) relatedReader(ctx context.Context, account string) related.Reader {
	caller := call.CallerOf(ctx)
	return func(op *linkv1.Operation) (*linkv1.Outcome, []byte, error) {
		op.Caller = &linkv1.Caller{User: caller.User, Execution: caller.Execution}
		var output objectBuffer
		outcome, err := c.opts.Runner.Run(ctx, account, op, call.Options{IsRepeatedRead: true}, &output)
		return outcome, output.buf.Bytes(), err
	}
}
