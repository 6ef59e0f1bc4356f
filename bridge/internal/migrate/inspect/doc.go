// Package inspect reads the cluster of a built-in account as Clouddriver sees it. The plugin runs each kubectl command
// with the account's own executable and credentials, even while an agent replaces the account.
//
// Invariants:
//   - No command changes a cluster.
//   - Commands print identifiers, and never credentials or deployed manifests. Errors never quote standard output.
//   - An incomplete result is an error.
//   - The commands work with kubectl 1.20 and later. None has --request-timeout, with which kubectl ignores the service
//     account of its pod.
package inspect
