package bridge

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/bridge/internal/operations/peer"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// buildOperations makes what gives operations to sessions, here and at other bridges.
func (b *Bridge) buildOperations() error {
	b.history = operations.NewHistory(b.store, b.cfg.Name, b.cfg.Operations.Retention, b.log)
	b.modes = operations.NewModes(b.store, b.cfg.Operations.Mode, b.log)
	b.freezes = operations.NewFreezes(b.store, b.log)
	router, err := operations.New(operations.Config{
		AbsentWait: b.cfg.Operations.AbsentWait,
		Accounts:   b.registry,
		History:    b.history,
		Spread:     b.modes.Spread,
		Refusal:    b.freezes.Refusal,
		Metrics:    b.metrics,
		Log:        b.log,
	})
	if err != nil {
		return err
	}
	b.runner = &counted{router: router}
	b.peers = peer.NewClient(peer.Options{
		Router:    router,
		Directory: b.directory,
		TLS:       b.trust.PeerClientTLS,
		Log:       b.log,
	})
	return nil
}

// counted is the router, as the endpoints call it.
type counted struct {
	router *operations.Router
	count  atomic.Uint64
}

// Run counts an operation and runs it.
func (c *counted) Run(ctx context.Context, account string, op *linkv1.Operation, mutation bool,
	output io.Writer) (*linkv1.Outcome, error) {
	c.count.Add(1)
	return c.router.Run(ctx, account, op, mutation, output)
}
