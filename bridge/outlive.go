package bridge

import (
	"context"
	"time"
)

// clouddriverGone is the silence after which Clouddriver counts as gone: longer than the pauses between the commands of
// one of its tasks.
const clouddriverIdleTimeout = 10 * time.Second

// Outliving returns the context to run with in a pod that Clouddriver shares: when ctx ends (the kubelet tells all
// containers of a pod to stop at once), it goes on until Clouddriver has ended its tasks and is gone, for
// plugin.outlive at most.
func (b *Bridge) Outliving(ctx context.Context) context.Context {
	if b.cfg.Plugin.Outlive <= 0 {
		return ctx
	}
	runCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		defer stop()
		b.log.Info("shutdown requested; waiting for Clouddriver to finish its tasks", "within", b.cfg.Plugin.Outlive)
		waitCtx, cancel := context.WithTimeout(runCtx, b.cfg.Plugin.Outlive)
		defer cancel()
		b.plugin.WaitForIdle(waitCtx, clouddriverIdleTimeout)
	})
	return runCtx
}
