// Package controllers makes an API server that has no controllers or nodes behave like a cluster.
//
// It simulates what users and Spinnaker see of kube-controller-manager, the scheduler and kubelets: Deployments roll
// out through ReplicaSets, pods get a node and an IP address and quickly become ready, Jobs complete, and Services get
// endpoints. No container actually runs.
//
// # Failures
//
// These manifests fail with the statuses and events that Kubernetes reports for them. Other image tags run normally.
//
//	Manifest                                         Result
//	image tag "missing"                              ErrImagePull and ImagePullBackOff, alternating
//	image tag "crash"                                CrashLoopBackOff with exit code 1; restarts after 10s, 20s, ...
//	image tag "oom"                                  the same, with OOMKilled and exit code 137
//	image tag "flaky"                                one exit with code 1; ready after the restart and the
//	                                                 readiness probe's initialDelaySeconds
//	image tag "unready"                              never ready; Unhealthy events for the readiness probe
//	the same with a livenessProbe or startupProbe    Unhealthy and Killing events, exit code 143, then a crash loop
//	env or envFrom: no such ConfigMap, Secret or key CreateContainerConfigError
//	volume: no such ConfigMap, Secret or key         ContainerCreating and a FailedMount event
//	a nodeSelector that matches no node              Unschedulable
//	the same with the value "autoscaled"             Unschedulable and a TriggeredScaleUp event; to add the node,
//	                                                 label an existing one
//	requests of more than 32 CPUs or 128Gi           Unschedulable with "Insufficient cpu" or "Insufficient memory"
//	a claim whose storageClassName does not exist    a pending claim with a ProvisioningFailed event; Unschedulable
//	a volume whose claim does not exist              Unschedulable
//	a pod that the API server forbids                FailedCreate events; ReplicaFailure on ReplicaSet and Deployment
//
// As on a real node, a server without a readiness or startup probe is ready until it exits or its liveness probe kills
// it. With "crash", "oom" and "flaky", each failing run then lasts up to two seconds. TestSimulator_MatchesNode in
// integration/node compares these failures with a real node.
//
// The embedded API server forbids a pod that exceeds the limit "pods" of a ResourceQuota, and a privileged container in
// a namespace with the label pod-security.kubernetes.io/enforce=baseline. A pod recovers when its cause is removed.
//
// # Design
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
