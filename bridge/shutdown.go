package bridge

import (
	"context"
	"time"
)

// clouddriverIdleTimeout is how long Clouddriver must be idle before it is considered stopped. It is longer than the
// pauses between the commands of a task.
const clouddriverIdleTimeout = 10 * time.Second

// SidecarContext returns the context for Run in a pod that is shared with Clouddriver. The kubelet signals all
// containers of
// a pod at the same time, so after ctx ends, the returned context stays active until Clouddriver has finished its tasks
// and stopped, or for at most plugin.outlive.
func (b *Bridge) SidecarContext(ctx context.Context) context.Context {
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
