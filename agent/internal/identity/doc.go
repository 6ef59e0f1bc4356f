// Package identity manages the credentials that an agent authenticates with: the certificate that it obtains for its
// enrollment token and renews, and the bearer token for a proxy in front of the bridge.
//
// The private key of an enrolled certificate is generated here and never leaves the agent. It is kept in memory, or in
// a file or Secret (Store) so that a restart does not consume another use of a limited-use token.
//
// SecretCache resolves the tokens and key passwords that the configuration contains or refers to.
package identity
