// Package readiness decides whether a stage or a rollout keeps waiting for a resource, and explains why. It combines
// the health checks of package health, the rules for custom resources, and the causes that an agent reported.
//
// The package reads no clock, and reads other objects only through the caller's Cluster. Each cause carries its own
// age, so every bridge gives the same result.
//
// These invariants hold:
//
//   - A workload that has a cause is not healthy, even if its own status is. A completed Job is always healthy.
//   - A resource whose health is unknown is Progressing.
//   - A status from before a change proves neither success nor failure, also if the change arrives through another
//     object.
//   - A setting fails only a workload with a definite cause. A workload that is only waiting fails at its own deadline,
//     or at the limit in its own annotation.
//   - Without settings and annotations, an assessment can make a stage wait, but never fails it.
//   - A rollout waits for every resource that a stage can wait for, with any settings of Clouddriver (clouddriver.go).
//   - A reason is one line of bounded length, and never contains container log lines.
//
// An assessment includes the time until a fail-after limit expires, so that the plugin can extend a hold if Orca would
// sleep through that time. No other package uses CEL.
//
// # Outdated statuses
//
// A Deployment keeps the condition ProgressDeadlineExceeded after its controller has observed a fix, and a hold sees
// every version of the object. The agent therefore reports the condition as a cause. Like every cause, it is no older
// than the stage's change, and it counts only when it is as old as the deadline. Until then, the bridge removes the
// condition from the object that Clouddriver reads (progress_deadline.go).
//
// If a custom resource runs the pod template of another object, an assessment reads the other side of the reference
// (template_source.go). It does so in both directions, because a stage can contain either object. The check needs no
// record of the deploy, and is therefore the same for single accounts, rollouts and rollbacks.
package readiness
