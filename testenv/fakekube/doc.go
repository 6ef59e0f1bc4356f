// Package fakekube simulates the API servers of many clusters in one process. Use it for fleets that are too large to
// run, and for faults that a real API server cannot produce on demand. Test everything else against a real API server
// (testenv.Kube).
//
// A Fleet has one listener, and each Cluster has its own URL path and kubeconfig. A Cluster serves what the agent needs
// to fill the cache: discovery, the version, gets, paginated lists, watches with bookmarks and initial events,
// selectors, partial metadata, and simple writes. differential_test.go runs one script against the fake and a real API
// server and compares the responses. Only the behavior in that script is guaranteed.
//
// Objects are stored as JSON, or as the few values from which a Template renders them, so that half a million fit in
// memory. Watches have no buffers. Each watch reads the kind's history from its own position, and gets a 410 error if
// that part has been compacted.
//
// There is no admission, defaulting or controller, and only names are validated. The fleet's token has full
// permissions.
package fakekube
