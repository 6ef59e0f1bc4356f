// Package identity manages the credentials that an agent authenticates with: the certificate that it obtains for its
// enrollment token and renews, and the bearer token for a proxy in front of the bridge.
//
// The private key of an enrolled certificate is generated here and never leaves the agent. It is kept in memory, or in
// a file or Secret (Store) so that a restart does not consume another use of a limited-use token.
//
// The store also shows whether another process with the same key is a replica, or runs in a copy of the cluster. Each
// process adds its ID to the store before it connects. A replica's ID is therefore there when the bridge names it, and
// a copy's ID is only in the copy (Credential.SyncReplicas).
//
// SecretCache resolves the tokens and key passwords that the configuration contains or refers to.
package identity
