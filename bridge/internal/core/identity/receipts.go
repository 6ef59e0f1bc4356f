package identity

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
)

const receiptKeySecretName = "receipts" // name of the signing key's row in the secrets table

// LoadOrCreateReceiptKey loads the key that signs receipts, and creates it if none exists. All bridges of an
// installation share the key.
func LoadOrCreateReceiptKey(ctx context.Context, secrets SecretStore, key *Keyring) (ed25519.PrivateKey, error) {
	ciphertext, found, err := secrets.EncryptedSecret(ctx, receiptKeySecretName)
	if err != nil {
		return nil, err
	}
	if !found {
		seed := make([]byte, ed25519.SeedSize)
		_, _ = rand.Read(seed) // crypto/rand.Read never fails.
		if ciphertext, err = key.Encrypt(receiptKeySecretName, seed); err != nil {
			return nil, err
		}
		if ciphertext, err = secrets.GetOrCreateSecret(ctx, receiptKeySecretName, ciphertext); err != nil {
			return nil, err
		}
	}
	seed, err := key.Decrypt(receiptKeySecretName, ciphertext)
	if err != nil {
		return nil, fmt.Errorf("receipt signing key: %w", err)
	}
	if len(seed) != ed25519.SeedSize {
		return nil, errors.New("the receipt signing key is not an Ed25519 key")
	}
	return ed25519.NewKeyFromSeed(seed), nil
}
