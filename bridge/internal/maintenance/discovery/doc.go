// Package discovery finds a bridge in a Kubernetes cluster and connects to its admin API through the API server.
//
// Invariants:
//   - No local port is opened. Each HTTP connection is one port-forward session.
//   - The admin token stays in memory, is sent only to the pod that it was read from, and appears in no error.
//   - A request is resent only if no bridge can have acted on it: it was never sent, or its token was rejected.
//   - After a Client has found a bridge, it searches only that bridge's namespace, so it never changes installations.
package discovery
