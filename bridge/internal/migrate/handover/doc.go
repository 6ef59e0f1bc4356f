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
//   - A waiting agent is a rejected one. It is not in the registry, so it cannot affect the account.
package handover
