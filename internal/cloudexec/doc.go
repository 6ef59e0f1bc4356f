// Package cloudexec parses the exec plugin commands (users[].user.exec) that fetch tokens for EKS, GKE and AKS
// clusters. It determines the token request, the identity that it uses, and the servers that may receive the token.
// Agents fetch the tokens themselves, and bridges validate the kubeconfigs of dynamic accounts.
//
// Invariants:
//   - Arguments and variables mean the same as in the real program. An unsupported one that would change the token is
//     rejected by name.
//   - Errors name arguments and variables, but never their values.
//   - The package starts no processes and makes no network calls.
package cloudexec
