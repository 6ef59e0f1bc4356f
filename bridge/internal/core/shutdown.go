package core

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
func (c *Core) SidecarContext(ctx context.Context) context.Context {
	if c.Config.Plugin.ShutdownTimeout <= 0 {
		return ctx
	}
	runCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		defer stop()
		c.Log.Info("shutdown requested; waiting for Clouddriver to finish its tasks", "within", c.Config.Plugin.ShutdownTimeout)
		waitCtx, cancel := context.WithTimeout(runCtx, c.Config.Plugin.ShutdownTimeout)
		defer cancel()
		c.Plugin.WaitForIdle(waitCtx, clouddriverIdleTimeout)
	})
	return runCtx
}

// endpointRemovalDelay is how long a standalone bridge keeps serving after a shutdown request. Kubernetes removes a pod
// from its Services while it signals the pod, so new connections still arrive for a moment. A preStop hook cannot
// provide the delay: the image has no shell, and the sleep action needs Kubernetes 1.30.
const endpointRemovalDelay = 5 * time.Second

// awaitShutdown returns when the bridge must drain after ctx has ended, or as soon as runCtx ends.
func (c *Core) awaitShutdown(ctx, runCtx context.Context) {
	select {
	case <-runCtx.Done():
		return
	case <-ctx.Done():
	}
	if !c.Config.Plugin.MutualTLS || !c.IsReady() {
		return
	}
	c.Plugin.DisableKeepAlives()
	c.Log.Info("shutdown requested; serving until Services stop routing to this bridge", "within", endpointRemovalDelay)
	select {
	case <-runCtx.Done():
	case <-time.After(endpointRemovalDelay):
	}
}
