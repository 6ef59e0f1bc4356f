// Package agentupgrade changes the image tag of an agent's Deployment through the agent's own connection. It uses only
// ordinary operations.
//
// Invariants:
//   - A Deployment is changed only if it owns a pod that is connected as an agent of the account.
//   - Kubernetes cannot remove an old pod until the bridge has verified a new one, even if the bridge crashes.
//   - The state is in an annotation of the Deployment. The database lists those Deployments, so that any bridge can
//     end an interrupted upgrade.
//   - Every patch is conditional on the resourceVersion, so only one upgrade owns a Deployment.
//
// The CLI runs the waves, so nothing continues unattended. Each Deployment is patched three times. The first patch sets
// the image and a gate: maxUnavailable: 0, and a minReadySeconds of years. The second lifts that gate after requests
// through the new pod's session have succeeded, or restores the image. The third restores the strategy from the
// annotation.
//
// A readiness probe cannot serve as the gate, because it proves only a connection. A freeze does not block the end of
// an interrupted upgrade, because a remaining gate would block every later rollout.
package agentupgrade
