// Package discovery finds a bridge in a Kubernetes cluster and connects to its admin API through the API server.
//
// Invariants:
//   - No local port is opened. Each HTTP connection is one port-forward session.
//   - The admin token stays in memory and appears in no error. It is sent only to the pod that it was read from.
//   - A request is resent only if it was never sent or if its token was rejected. In both cases, no bridge has acted on
//     it.
//   - After a Client has found a bridge, it searches only that bridge's namespace, so it never switches to another
//     installation.
package discovery
