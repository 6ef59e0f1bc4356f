package plugin

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/fairlead/fairlead/internal/textfile"
)

// minSecretLength is the minimum length of a secret. Generated secrets have 43 characters.
const minSecretLength = 16

// secretFileMode makes the file readable by its group, so that Clouddriver can run as a different user. Files on a
// pod's volumes belong to the pod's fsGroup.
const secretFileMode fs.FileMode = 0o640

// sharedSecret is the secret that callers must present. The file is read for each call, so that it can be replaced
// while the bridge is running.
type sharedSecret struct{ file string }

// newSharedSecret creates the secret file if it does not exist. The plugin waits for the file to appear.
func newSharedSecret(file string) (sharedSecret, error) {
	s := sharedSecret{file: file}
	_, err := s.read()
	if !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	if err := createSecretFile(file); err != nil {
		return s, fmt.Errorf("plugin.secretFile %s: %w", file, err)
	}
	_, err = s.read()
	return s, err
}

// createSecretFile writes a random secret to a temporary file and hard-links it into place. A reader therefore never
// sees a partial secret. If two bridges start concurrently, both use the secret that was linked first.
func createSecretFile(file string) error {
	random := make([]byte, 32)
	_, _ = rand.Read(random) // crypto/rand.Read never fails.
	temporary, err := os.CreateTemp(filepath.Dir(file), ".fairlead-secret-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temporary.Name()) }()
	_, err = temporary.WriteString(base64.RawURLEncoding.EncodeToString(random) + "\n")
	if err := errors.Join(err, temporary.Chmod(secretFileMode), temporary.Close()); err != nil {
		return err
	}
	if err := os.Link(temporary.Name(), file); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

func (s sharedSecret) read() (string, error) {
	info, err := os.Stat(s.file)
	if err != nil {
		return "", fmt.Errorf("plugin.secretFile: %w", err)
	}
	if info.Mode().Perm()&0o007 != 0 {
		return "", fmt.Errorf("plugin.secretFile %s is accessible to all users (mode %04o); run chmod 0640 on the file", s.file,
			info.Mode().Perm())
	}
	content, err := textfile.ReadSecret(s.file)
	if err != nil {
		return "", fmt.Errorf("plugin.secretFile: %w", err)
	}
	value := strings.TrimSpace(content)
	if len(value) < minSecretLength {
		return "", fmt.Errorf(
			"plugin.secretFile %s: the secret is too short (%d characters, minimum %d); "+
				"delete the file and restart the bridge to generate a new secret", s.file, len(value), minSecretLength)
	}
	return value, nil
}

// matches reports whether token equals the secret. It compares hashes in constant time, so that timing does not reveal
// even the length.
func (s sharedSecret) matches(token string) (bool, error) {
	want, err := s.read()
	if err != nil {
		return false, err
	}
	a, b := sha256.Sum256([]byte(want)), sha256.Sum256([]byte(token))
	return subtle.ConstantTimeCompare(a[:], b[:]) == 1, nil
}
