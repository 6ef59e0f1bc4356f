// Package handover decides whether an account can change its owner without a change that a pipeline can see. Every
// command that moves an account uses it, in both directions.
//
// A comparison has four steps: the cluster, the settings, access reviews, and a dry run of the deployed resources. Each
// owner answers with its own credentials, so no manifest leaves the cluster.
//
// Invariants:
//   - A comparison changes nothing.
//   - Whatever could not be compared is a difference. What an owner never stores (see Records) is a warning.
//   - A difference blocks the handover, unless an operator has approved its subject.
//   - Missing access is a difference only if the current owner has that access.
//   - Access that only the agent has is a difference, unless no operation can use it to see or change more.
//   - The RBAC values of a plan or a join grant nothing that the current owner lacks, except proven escalation.
//   - A waiting account is not in the registry, so its agent cannot affect the account.
//
// # Design
//
// The agent declares which settings it leaves unset, and the bridge completes them from the built-in account, so one
// template fits a fleet. The comparison, the admission and the agent apply the same pure function, inheritance.Apply.
//
// Inherited values are fixed at the move. The bridge stores them with the declaration, and returns them in each
// verdict. The agent restarts the account with them before its first operation, and repeats them in its declarations,
// so that a database restore does not leave the account without limits.
//
// Waiting is a verdict of package decision. A waiting agent cannot bind the name to a wrong cluster or write rows, and
// its checks (HandoverCheck) use the session stream instead of the router. Package inspect answers for the built-in
// account, because only Clouddriver can run that account's exec plugins and reach its network.
//
// The switch is one row. The name reservation records which identities and cluster have matched, so any bridge can
// admit the agent after a crash.
//
// # The comparison
//
// The UIDs of kube-system decide whether the clusters are the same. If either side cannot read that UID, the UIDs of
// the deployed resources decide. Without such resources, the API servers must have a common CA or address.
//
// Of Clouddriver's kubernetes.cache settings, the plan compares cacheKinds, cacheOmitKinds, cacheAll and
// checkApplicationInFront50. With a Redis cache, these settings keep applying. If the plugin has not reported them,
// that is a warning.
//
// The settings kinds and omitKinds limit only caching, so the agent needs all of this access that the built-in account
// has:
//   - It needs get, list, watch, create, update, patch, delete and scaling for each kind that Spinnaker has deployed,
//     in the namespaces where it has, including the default namespace.
//   - It needs the same, without scaling, for the kinds in customResources.
//   - It needs get, list and watch for the cached kinds in Spinnaker's views.
//   - It needs to list Events, get pod logs and create Jobs.
//   - It should be able to create Roles, RoleBindings, ClusterRoles, Namespaces and CRDs. If none is deployed, a
//     difference is only a warning.
//
// Gained access matters because Clouddriver checks an account's namespaces for neither reads nor Run Job stages, so
// only RBAC limits an account. The plan reviews the cluster's kinds across all namespaces, in the account's namespaces
// and in its default namespace. It ignores watch and the events of events.k8s.io, which show what list and core events
// show. The agent denies pipelines the rules for its own key.
//
// For the dry run, Clouddriver lists the names of the deployed resources with the built-in account's own kubectl. The
// agent reads their manifests and dry-runs them.
package handover
