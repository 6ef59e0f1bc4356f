// Package controllers makes an API server that has no controllers or nodes behave like a cluster.
//
// It simulates what users and Spinnaker see of kube-controller-manager, the scheduler and kubelets: Deployments roll
// out through ReplicaSets, pods get a node and an IP address and quickly become ready, Jobs complete, and Services get
// endpoints. No container actually runs. Image tags determine how a pod behaves, so that tests can simulate a failed
// deployment: "missing" cannot be pulled, "crash" exits with an error, and "unready" never becomes ready. All other
// tags run normally.
//
// Each kind has one pure function that takes objects and the current time and returns a plan: what to write and when to
// requeue. All kinds share the code around these functions:
//   - A store for each kind holds the state from the watch plus later writes, so that a plan never starts from an older
//     state than the previous plan.
//   - A controller for each kind dequeues the keys of objects that may have changed, computes a plan and applies it. If
//     that fails, for example with a conflict, the plan is computed again from the newer state.
//
// The API server is expected to collect garbage and to finalize namespaces.
package controllers
