package journal

import (
	"bytes"
	"encoding/json"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
)

// Encrypter encrypts and decrypts stored data. It is implemented by the bridge's encryption key.
type Encrypter interface {
	Encrypt(name string, secret []byte) ([]byte, error)
	Decrypt(name string, ciphertext []byte) ([]byte, error)
}

func rolloutEncryptionContext(id string) string { return store.RolloutSecretPrefix + id }

// EncryptJSON encodes and encrypts a value of the rollout with the given ID.
func (j *Journal) EncryptJSON(id string, value any) ([]byte, error) {
	content, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	return j.encrypter.Encrypt(rolloutEncryptionContext(id), content)
}

// EncryptDetail is like EncryptJSON, but compresses the detail, because a rollout writes it with each save and its
// members have mostly the same fingerprints.
func (j *Journal) EncryptDetail(id string, detail Detail) ([]byte, error) {
	content, err := j.Previous.Codec.Encode(detail)
	if err != nil { // The detail exceeds the limits of the codec.
		return j.EncryptJSON(id, detail)
	}
	return j.encrypter.Encrypt(rolloutEncryptionContext(id), content)
}

// decryptJSON is the inverse of EncryptJSON and EncryptDetail.
func (j *Journal) decryptJSON(id string, ciphertext []byte, value any) error {
	content, err := j.encrypter.Decrypt(rolloutEncryptionContext(id), ciphertext)
	if err != nil {
		return err
	}
	if rollback.IsCompressed(content) {
		return j.Previous.Codec.Decode(content, value)
	}
	return json.Unmarshal(content, value)
}

// EncryptCommand encrypts the value that identifies the command of a rollout.
func (j *Journal) EncryptCommand(id string, commandID []byte) ([]byte, error) {
	return j.encrypter.Encrypt(rolloutEncryptionContext(id), commandID)
}

// HasCommand reports whether a rollout was started by the given command.
func (j *Journal) HasCommand(row store.Rollout, commandID []byte) bool {
	stored, err := j.encrypter.Decrypt(rolloutEncryptionContext(row.ID), row.EncryptedCommand)
	return err == nil && bytes.Equal(stored, commandID)
}
