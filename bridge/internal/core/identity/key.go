package identity

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/textfile"
)

// KeyBytes is the length of a key in a key file.
const KeyBytes = 32

// keyIDBytes is the length of a key ID, which only has to distinguish the few keys of an installation.
const keyIDBytes = 4

// Keyring encrypts and decrypts the secrets in the database. It encrypts with the newest key that every bridge has, and
// decrypts with any of its keys. If a secret uses an unknown key, the Keyring reloads the key file, because another
// bridge may have received the updated file first.
type Keyring struct {
	file string

	mu   sync.Mutex
	keys []encryptionKey
	// retiredKeys holds the keys that were removed from the file. They remain usable for decryption until the process
	// exits, so that replacing the file by mistake does not lose data immediately.
	retiredKeys []encryptionKey
	// newestCommonKeyID is the ID of the newest key that every bridge is known to have.
	newestCommonKeyID [keyIDBytes]byte
}

// encryptionKey is one key from a key file.
type encryptionKey struct {
	id   [keyIDBytes]byte
	aead cipher.AEAD
}

// ReadKeyring reads a key file, which has one base64-encoded 32-byte key per line.
func ReadKeyring(file string) (*Keyring, error) {
	if file == "" {
		return nil, errors.New(
			`keyFile: required setting is missing; create an encryption key with "fairlead-bridge key create FILE" and set keyFile to that file on every bridge`)
	}
	keys, err := readKeys(file)
	if err != nil {
		return nil, fmt.Errorf("keyFile: %w", err)
	}
	// Encrypt with the oldest key until SelectNewestCommonKey is called, because other bridges may not have the newer
	// keys yet. All running bridges can decrypt with the oldest key, because they keep a key in memory after it is
	// removed from their key file.
	return &Keyring{file: file, keys: keys, newestCommonKeyID: keys[0].id}, nil
}

func readKeys(file string) ([]encryptionKey, error) {
	text, err := textfile.ReadSecret(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf(
			`%s does not exist; create it with "fairlead-bridge key create %s", or copy it from another bridge in this installation`, file, shell.Quote(file))
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf(
			"%s is not readable by user %d; change the file's owner, or in Kubernetes set the pod's securityContext.fsGroup", file, os.Getuid())
	}
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(file)
	if err != nil {
		return nil, err
	}
	if info.Mode().Perm()&0o007 != 0 && !isInSecretVolume(file) {
		return nil, fmt.Errorf(
			"%s is world-readable (mode %04o); restrict it with chmod 0600, or in Kubernetes set defaultMode: 0440 on the Secret volume", file, info.Mode().Perm())
	}
	var keys []encryptionKey
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		key, err := parseKey(line)
		if err != nil {
			return nil, fmt.Errorf(
				`%s is not a valid key file: each line must be %d base64-encoded bytes, as written by "fairlead-bridge key create"`, file,
				KeyBytes)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf(`%s is not a valid key file: expected %d base64-encoded bytes, as written by "fairlead-bridge key create"`,
			file, KeyBytes)
	}
	return keys, nil
}

// isInSecretVolume reports whether a file is in a Kubernetes Secret volume. It detects the "..data" symlink that the
// kubelet creates in such volumes.
//
// Such a file may be world-readable, because only containers that mount the volume can access it. Users also cannot
// always choose the mode: Halyard's volumes use the Kubernetes default, 0644.
func isInSecretVolume(file string) bool {
	for path := file; path != filepath.Dir(path); path = filepath.Dir(path) {
		if link, err := os.Readlink(path); err == nil && strings.HasPrefix(link, "..data/") {
			return true
		}
	}
	return false
}

func parseKey(line string) (encryptionKey, error) {
	key, err := base64.StdEncoding.DecodeString(line)
	if err != nil || len(key) != KeyBytes {
		return encryptionKey{}, errors.New("invalid key")
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return encryptionKey{}, err
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return encryptionKey{}, err
	}
	out := encryptionKey{aead: aead}
	sum := sha256.Sum256(append([]byte("fairlead key id"), key...))
	copy(out.id[:], sum[:])
	return out, nil
}

// CreateKeyFile creates a key file that only its owner can read. It never overwrites a file, because the secrets
// encrypted with the old key would be lost.
func CreateKeyFile(file string) error {
	line, err := newKeyLine()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists and was not overwritten, because a new key could not decrypt existing secrets; "+
			`to add a key, run "fairlead-bridge key add %s"`, file, shell.Quote(file))
	}
	if err != nil {
		return err
	}
	_, err = f.WriteString(line)
	return errors.Join(err, f.Sync(), f.Close())
}

// AddKey appends a new key to a key file and returns its ID. The key is used for encryption once every bridge has it.
func AddKey(file string) (id string, err error) {
	keys, err := readKeys(file)
	if err != nil {
		return "", err
	}
	text, err := textfile.ReadSecret(file)
	if err != nil {
		return "", err
	}
	line, err := newKeyLine()
	if err != nil {
		return "", err
	}
	added, err := parseKey(strings.TrimSpace(line))
	if err != nil {
		return "", err
	}
	if len(keys) >= 8 {
		return "", fmt.Errorf(
			`%s already contains %d keys; re-encrypt all secrets with "fairlead key rotate", then remove the older keys with "fairlead-bridge key drop"`, file, len(keys))
	}
	return hex.EncodeToString(added.id[:]), writeKeyFile(file, strings.TrimRight(text, "\n")+"\n"+line)
}

// DropOldKeys removes all but the newest key from a key file and returns the IDs of the removed keys. All secrets must
// have been re-encrypted with the newest key first, or they are lost.
func DropOldKeys(file string) (dropped []string, err error) {
	keys, err := readKeys(file)
	if err != nil {
		return nil, err
	}
	text, err := textfile.ReadSecret(file)
	if err != nil {
		return nil, err
	}
	for _, k := range keys[:len(keys)-1] {
		dropped = append(dropped, hex.EncodeToString(k.id[:]))
	}
	lines := strings.Fields(text)
	return dropped, writeKeyFile(file, lines[len(lines)-1]+"\n")
}

func newKeyLine() (string, error) {
	key := make([]byte, KeyBytes)
	if _, err := rand.Read(key); err != nil {
		return "", err
	}
	return base64.StdEncoding.EncodeToString(key) + "\n", nil
}

// writeKeyFile replaces a key file atomically by renaming a temporary file.
func writeKeyFile(file, text string) error {
	f, err := os.CreateTemp(filepath.Dir(file), ".fairlead-key-*") // CreateTemp uses mode 0600.
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // After a successful rename, the file no longer exists.
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}

// KeyIDs reloads the key file and returns the IDs of its keys, newest last.
func (k *Keyring) KeyIDs() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reload()
	ids := make([]string, 0, len(k.keys))
	for _, key := range k.keys {
		ids = append(ids, hex.EncodeToString(key.id[:]))
	}
	return ids
}

// reload rereads the key file, and keeps the current keys if the file is invalid. The caller holds k.mu.
func (k *Keyring) reload() {
	keys, err := readKeys(k.file)
	if err != nil {
		return
	}
	for _, loaded := range k.keys {
		if !slices.ContainsFunc(slices.Concat(keys, k.retiredKeys), func(other encryptionKey) bool {
			return other.id == loaded.id
		}) {
			k.retiredKeys = append(k.retiredKeys, loaded)
		}
	}
	k.keys = keys
}

// A ciphertext consists of a format byte, the key ID (only in format 2), a 12-byte nonce and the encrypted data. Both
// formats use AES-256-GCM.
const (
	formatWithoutKeyID = 1
	formatWithKeyID    = 2
)

// ErrWrongKey means that a secret was encrypted with a different key, or was modified.
var ErrWrongKey = errors.New("encrypted with a different key")

// SelectNewestCommonKey makes Encrypt use the newest key that all bridges have, so that every bridge can decrypt the
// result. keyIDsByBridge is the result of RotationStore.EncryptionKeyIDs.
func (k *Keyring) SelectNewestCommonKey(keyIDsByBridge map[string]string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, key := range slices.Backward(k.keys) {
		if len(bridgesWithoutKey(keyIDsByBridge, hex.EncodeToString(key.id[:]))) == 0 {
			k.newestCommonKeyID = key.id
			return
		}
	}
}

// bridgesWithoutKey returns the sorted names of the bridges that have not reported the key.
func bridgesWithoutKey(keyIDsByBridge map[string]string, id string) (bridges []string) {
	for bridge, keyIDs := range keyIDsByBridge {
		if !slices.Contains(strings.Split(keyIDs, ","), id) {
			bridges = append(bridges, bridge)
		}
	}
	slices.Sort(bridges)
	return bridges
}

// activeKey returns the key to encrypt with. The caller holds k.mu.
func (k *Keyring) activeKey() encryptionKey {
	for _, key := range k.keys {
		if key.id == k.newestCommonKeyID {
			return key
		}
	}
	// The common key was removed from the file. Use the newest key, because keys are removed only after all bridges
	// have a newer one.
	return k.keys[len(k.keys)-1]
}

// Encrypt encrypts a secret. name is authenticated as additional data, so Decrypt must be called with the same name.
func (k *Keyring) Encrypt(name string, secret []byte) ([]byte, error) {
	k.mu.Lock()
	key := k.activeKey()
	k.mu.Unlock()
	start := 1 + keyIDBytes
	nonce := start + key.aead.NonceSize()
	out := make([]byte, nonce, nonce+len(secret)+key.aead.Overhead())
	out[0] = formatWithKeyID
	copy(out[1:], key.id[:])
	if _, err := rand.Read(out[start:]); err != nil {
		return nil, err
	}
	return key.aead.Seal(out, out[start:], secret, []byte(name)), nil
}

// Decrypt reverses Encrypt. It returns ErrWrongKey if no key matches.
func (k *Keyring) Decrypt(name string, ciphertext []byte) ([]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	secret, err := k.decryptLocked(name, ciphertext)
	if errors.Is(err, ErrWrongKey) {
		k.reload()
		secret, err = k.decryptLocked(name, ciphertext)
	}
	return secret, err
}

// decryptLocked decrypts ciphertext with the keys in memory, without reloading the key file. The caller must hold k.mu.
func (k *Keyring) decryptLocked(name string, ciphertext []byte) ([]byte, error) {
	allKeys, keyID := slices.Concat(k.keys, k.retiredKeys), ""
	keys := allKeys
	var rest []byte
	switch {
	case len(ciphertext) > 12 && ciphertext[0] == formatWithoutKeyID:
		rest = ciphertext[1:]
	case len(ciphertext) > 1+keyIDBytes && ciphertext[0] == formatWithKeyID:
		rest, keyID = ciphertext[1+keyIDBytes:], hex.EncodeToString(ciphertext[1:1+keyIDBytes])
		keys = nil
		for _, key := range allKeys {
			if string(key.id[:]) == string(ciphertext[1:1+keyIDBytes]) {
				keys = append(keys, key)
			}
		}
	default:
		return nil, fmt.Errorf("%s uses an encryption format that this version does not support", name)
	}
	for _, key := range keys {
		n := key.aead.NonceSize()
		if len(rest) < n {
			break
		}
		if secret, err := key.aead.Open(nil, rest[:n], rest[n:], []byte(name)); err == nil {
			return secret, nil
		}
	}
	if keyID != "" && len(keys) == 0 {
		return nil, fmt.Errorf("%s: %w (ID %s) that is not in the key file", name, ErrWrongKey, keyID)
	}
	return nil, fmt.Errorf("%s: %w", name, ErrWrongKey)
}

// isEncryptedWithNewestKey reports whether ciphertext was encrypted with the newest key.
func (k *Keyring) isEncryptedWithNewestKey(ciphertext []byte) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	newest := k.keys[len(k.keys)-1].id
	return len(ciphertext) > 1+keyIDBytes && ciphertext[0] == formatWithKeyID &&
		string(ciphertext[1:1+keyIDBytes]) == string(newest[:])
}
