// Package cloud fetches credentials from cloud providers. It gets tokens for managed clusters (EKS, GKE and AKS), which
// would otherwise need exec plugins, and reads secrets from cloud storage.
//
// Identities come from each provider's standard sources: environment variables, web identity and instance metadata. The
// environment in a kubeconfig's exec section takes precedence. Endpoints can be overridden with the same variables as
// in the providers' own tools, which is how tests reach fake servers.
package cloud
