// Package secrets reads secrets from Vault, Kubernetes Secrets, AWS Secrets Manager, S3 and GCS.
//
// A Reference identifies a secret, in the syntax of Spinnaker's secret engines:
//
//	encrypted:vault!e:secret!p:spinnaker/prod!k:kubeconfig
//	encryptedFile:k8s!n:prod-kubeconfig!k:config
//
// Invariants:
//   - A secret appears only in the result of Read. Errors name its location, never its content.
//   - Every request honors its context and has its own timeout.
//   - Login tokens are kept in memory, renewed by Run, and replaced when they are rejected.
package secrets
