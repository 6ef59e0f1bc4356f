// Package discovery finds a bridge in a Kubernetes cluster and connects to its admin API through the API server.
package discovery
