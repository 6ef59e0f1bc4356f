// Package health reports whether a Kubernetes workload is healthy, progressing, or failed. It does no I/O and reads no
// clock, so the result depends only on the object.
//
// The rules follow Clouddriver's status handlers, because a rollout must wait for what the stage waits for. An object
// is never Healthy while Clouddriver reports it as unstable or failed. That includes two final states that Clouddriver
// waits on until the stage times out: an update of a StatefulSet whose partition holds back every pod, and a Job that
// its success policy completed with fewer successes than spec.completions.
//
// The rules deliberately differ from Clouddriver's in these cases:
//
//   - A workload that is being deleted is Progressing. Clouddriver ignores the deletion.
//   - A StatefulSet with the OnDelete strategy is Progressing until its controller has observed the latest generation.
//     Clouddriver does not read its status.
//   - A StatefulSet with minReadySeconds is Progressing until its pods are available. Clouddriver ignores that field.
//   - A Job is Healthy only with the Complete condition, and always Failed with the Failed condition. Clouddriver
//     stops waiting when enough pods have succeeded, although other pods may still run and fail the Job.
//   - A running Pod is Progressing until it is ready with its latest spec. For Clouddriver, a crash loop is stable.
//   - A Pod in the Failed phase is Failed. Clouddriver waits until the stage times out.
//
// The package uses neither kstatus nor kubectl's rollout status, because their results differ from Clouddriver's.
// kstatus reports a running Job and a failed Pod as current, and reads the clock. kubectl has no rules for ReplicaSets,
// Jobs, Pods, or the OnDelete strategy, and would link client-go into the bridge.
package health
