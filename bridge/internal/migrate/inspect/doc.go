// Package inspect reads the cluster of a built-in account as Clouddriver sees it. The plugin runs each kubectl command
// with the account's own executable and credentials, even while an agent replaces the account.
//
// Invariants:
//   - No command changes a cluster.
//   - Commands print identifiers, and never credentials or deployed manifests. Errors never quote standard output.
//   - An incomplete result is an error.
//   - The commands work with kubectl 1.20 and later. None has --request-timeout, with which kubectl ignores the service
//     account of its pod.
//
// The plugin runs up to four commands at a time, and limits each to 3 minutes and 8 MiB of output. The read-only and
// caching services of a split Clouddriver run none. The inspections use these commands:
//   - "config view" and "get namespace kube-system" identify the cluster.
//   - "create --dry-run=client" finds the default namespace. From Spinnaker 2026.4 on, Clouddriver's own "default"
//     takes precedence.
//   - "api-resources", and then "get" for each kind that the account may list, find the deployed resources. A resource
//     counts if its artifact.spinnaker.io annotations describe the resource itself.
//   - "create" with SelfSubjectAccessReviews, which the cluster does not store, finds the account's access.
package inspect
