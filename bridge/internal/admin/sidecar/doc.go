// Package sidecar keeps a failed bridge from making Clouddriver's pod unready.
//
// Kubernetes removes a pod from its Services while any of its containers is not running. The main process of a sidecar
// is therefore a supervisor, which runs the bridge as a child process and exits only when it is asked to stop. It
// restarts a bridge that has exited for any reason, and kills one that has stopped responding.
//
// Between two attempts, the supervisor reports the failure on the bridge's admin, plugin and metrics ports. It never
// opens the agents' port, so agents connect to another bridge. It uses no database and no encryption key.
//
// # Reasons
//
// A failed readiness probe also removes the pod from its Services, even for a native sidecar. A sidecar therefore has
// no probes, and the supervisor runs the liveness probe. Only a separate process survives a panic in any goroutine, a
// fatal runtime error or a hang. The supervisor needs nothing from the pod's spec, so it also works with Halyard. Each
// attempt reads all files again.
//
// The program recognizes a sidecar by KUBERNETES_SERVICE_HOST and plugin.secretFile, without plugin.mutualTLS. The
// manifests of every release provide that in variables, so an invalid file cannot hide it. Any other bridge exits on an
// error.
//
// The cost is that a pod's readiness says nothing about its bridge, so a broken bridge does not stop a rolling update.
// A probe cannot distinguish an update, which should stop, from the replacement of an evicted pod, which must not.
// Instead, "fairlead install" validates the configuration first, --apply asks each bridge afterward, and the CLI skips
// bridges that have not started.
//
// The init container does fail if it cannot copy the plugin. Without the plugin, Clouddriver would serve moved accounts
// from their old definitions, and evict the agents' rows.
package sidecar
