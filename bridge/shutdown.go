package bridge

import (
	"context"
	"time"
)

// clouddriverIdleTimeout is how long Clouddriver must be idle before it is considered stopped. It is longer than the
// pauses between the commands of a task.
const clouddriverIdleTimeout = 10 * time.Second

// SidecarContext returns the context to pass to Run when the bridge shares a pod with Clouddriver. The kubelet signals
// all containers of a pod at the same time, but Clouddriver still needs the bridge to finish its tasks. After ctx ends,
// the returned context therefore stays active until Clouddriver has stopped, for at most plugin.shutdownTimeout.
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
		b.pluginServer.WaitForIdle(waitCtx, clouddriverIdleTimeout)
	})
	return runCtx
}

// endpointRemovalDelay is how long a standalone bridge keeps serving after a shutdown request. Kubernetes removes a pod
// from its Services while it signals the pod, so new connections still arrive for a moment. A preStop hook cannot
// provide the delay: the image has no shell, and the sleep action needs Kubernetes 1.30.
const endpointRemovalDelay = 5 * time.Second

// awaitShutdown returns when the bridge must drain after ctx has ended, or as soon as runCtx ends.
func (b *Bridge) awaitShutdown(ctx, runCtx context.Context) {
	select {
	case <-runCtx.Done():
		return
	case <-ctx.Done():
	}
	if !b.cfg.Plugin.MutualTLS || !b.statusMonitor.IsReady() {
		return
	}
	b.pluginServer.DisableKeepAlives()
	b.log.Info("shutdown requested; serving until Services stop routing to this bridge", "within", endpointRemovalDelay)
	select {
	case <-runCtx.Done():
	case <-time.After(endpointRemovalDelay):
	}
}
