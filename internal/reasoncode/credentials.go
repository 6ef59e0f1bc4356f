package reasoncode

// These codes describe the credentials of an account or an agent.
const (
	// VaultSealed means that Vault is sealed.
	VaultSealed Code = "VaultSealed"
	// VaultLoginFailed means that the agent cannot log in to Vault.
	VaultLoginFailed Code = "VaultLoginFailed"
	// SecretStoreUnavailable means that a secret store cannot be reached or responds with a server error.
	SecretStoreUnavailable Code = "SecretStoreUnavailable"
	// SecretUnreadable means that a secret is missing or malformed, or that access to it is denied.
	SecretUnreadable Code = "SecretUnreadable"
	// Revoked means that a token was revoked.
	Revoked Code = "Revoked"
)

// IsSecretStoreFailure reports whether the problem affects every secret in a store.
func (c Code) IsSecretStoreFailure() bool {
	return c == VaultSealed || c == VaultLoginFailed || c == SecretStoreUnavailable
}
