package identity

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	typedv1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"
)

// Store persists a key and its certificate in PEM format. String describes the location for error messages.
type Store interface {
	fmt.Stringer
	// Load returns the stored data, or nil if there is none.
	Load(ctx context.Context) ([]byte, error)
	// SaveIfAbsent stores data unless the store already has a value, and returns the stored value.
	SaveIfAbsent(ctx context.Context, data []byte) ([]byte, error)
	// Save replaces the stored data.
	Save(ctx context.Context, data []byte) error
	// UpdateReplicas atomically replaces the record of the replicas with the result of mutate, unless that is equal.
	// The record is separate from the key, so that writing either cannot damage the other. mutate can run repeatedly.
	UpdateReplicas(ctx context.Context, mutate func(current []byte) []byte) error
}

// FileStore is a Store backed by a file that only its owner can read.
type FileStore string

// String implements Store.
func (f FileStore) String() string { return "clouddriver.auth.certificateFile " + string(f) }

// Load implements Store.
func (f FileStore) Load(context.Context) ([]byte, error) {
	info, err := os.Stat(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if info.Mode().Perm()&0o007 != 0 {
		return nil, fmt.Errorf("the file is readable by all users (mode %04o); restrict access with chmod 0600", info.Mode().Perm())
	}
	return os.ReadFile(string(f))
}

// SaveIfAbsent implements Store.
func (f FileStore) SaveIfAbsent(ctx context.Context, data []byte) ([]byte, error) {
	temporary, err := f.writeTemp(data)
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(temporary) }()
	// Linking is atomic: only one of several processes succeeds, and no process reads a partial file.
	if err := os.Link(temporary, string(f)); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return f.Load(ctx)
}

// Save implements Store.
func (f FileStore) Save(_ context.Context, data []byte) error {
	temporary, err := f.writeTemp(data)
	if err != nil {
		return err
	}
	return os.Rename(temporary, string(f))
}

// UpdateReplicas implements Store. The record is in a second file, which replicas lock.
func (f FileStore) UpdateReplicas(_ context.Context, mutate func(current []byte) []byte) error {
	file, err := os.OpenFile(string(f)+".replicas", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // Closing releases the lock.
	if err := lockFile(file); err != nil {
		return err
	}

	current, err := io.ReadAll(file)
	if err != nil {
		return err
	}
	next := mutate(current)
	if bytes.Equal(current, next) {
		return nil
	}
	if _, err := file.WriteAt(next, 0); err != nil {
		return err
	}
	return errors.Join(file.Truncate(int64(len(next))), file.Sync())
}

// lockFile acquires an exclusive lock. It gives up after a few seconds, because the holder may be frozen.
func lockFile(file *os.File) error {
	isBusy := func(err error) bool { return errors.Is(err, syscall.EWOULDBLOCK) }
	return retry.OnError(wait.Backoff{Steps: 100, Duration: 10 * time.Millisecond, Jitter: 2}, isBusy, func() error {
		return syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	})
}

func (f FileStore) writeTemp(data []byte) (string, error) {
	// os.CreateTemp uses mode 0600, so only the owner can read the key.
	temporary, err := os.CreateTemp(filepath.Dir(string(f)), ".fairlead-certificate-*")
	if err != nil {
		return "", err
	}
	_, err = temporary.Write(data)
	if err := errors.Join(err, temporary.Sync(), temporary.Close()); err != nil {
		return "", errors.Join(err, os.Remove(temporary.Name()))
	}
	return temporary.Name(), nil
}

// secretDataKey is the key of the PEM data in the Secret.
const secretDataKey = "certificate.pem"

// replicasAnnotation holds the record of the replicas. Every new process changes the record, and some tools restart a
// pod whenever the data of its Secret changes.
const replicasAnnotation = "fairlead.io/replicas"

// SecretStore is a Store backed by a Secret, which the agent's service account must be allowed to get and update. If
// the Secret does not exist, the agent also needs permission to create Secrets.
type SecretStore struct {
	secrets         typedv1.SecretInterface
	namespace, name string
	// lastSeen is the Secret as it was last read, or nil. It must not be modified.
	lastSeen atomic.Pointer[corev1.Secret]
}

// NewSecretStore returns a Store backed by the named Secret.
func NewSecretStore(config *rest.Config, namespace, name string) (*SecretStore, error) {
	client, err := typedv1.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return &SecretStore{secrets: client.Secrets(namespace), namespace: namespace, name: name}, nil
}

// String implements Store.
func (s *SecretStore) String() string {
	return "clouddriver.auth.certificateSecret " + s.namespace + "/" + s.name
}

// Load implements Store.
func (s *SecretStore) Load(ctx context.Context) ([]byte, error) {
	secret, err := s.get(ctx)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, s.explainError(err)
	}
	return secret.Data[secretDataKey], nil
}

// SaveIfAbsent implements Store.
func (s *SecretStore) SaveIfAbsent(ctx context.Context, data []byte) ([]byte, error) {
	stored := data
	err := s.update(ctx, func(current []byte) []byte {
		if stored = data; len(current) > 0 {
			stored = current
		}
		return stored
	})
	return stored, err
}

// Save implements Store.
func (s *SecretStore) Save(ctx context.Context, data []byte) error {
	return s.update(ctx, func([]byte) []byte { return data })
}

// UpdateReplicas implements Store. It leaves the creation of a deleted Secret to Credential.RepairStore.
func (s *SecretStore) UpdateReplicas(ctx context.Context, mutate func(current []byte) []byte) error {
	return s.explainError(retry.RetryOnConflict(retry.DefaultRetry, func() error {
		secret, err := s.get(ctx)
		if err != nil {
			return err
		}
		current := secret.Annotations[replicasAnnotation]
		next := string(mutate([]byte(current)))
		if next == current {
			return nil
		}
		metav1.SetMetaDataAnnotation(&secret.ObjectMeta, replicasAnnotation, next)
		_, err = s.secrets.Update(ctx, secret, metav1.UpdateOptions{})
		return err
	}))
}

// update replaces the Secret's data with the result of mutate, and retries on conflicts.
func (s *SecretStore) update(ctx context.Context, mutate func(current []byte) []byte) error {
	isRetryable := func(err error) bool {
		return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
	}
	return s.explainError(retry.OnError(retry.DefaultBackoff, isRetryable, func() error {
		secret, err := s.get(ctx)
		if apierrors.IsNotFound(err) {
			_, err = s.secrets.Create(ctx, s.newSecret(mutate(nil)), metav1.CreateOptions{})
			return err
		}
		if err != nil {
			return err
		}
		if secret.Data == nil {
			secret.Data = map[string][]byte{}
		}
		secret.Data[secretDataKey] = mutate(secret.Data[secretDataKey])
		_, err = s.secrets.Update(ctx, secret, metav1.UpdateOptions{})
		return err
	}))
}

// get reads the Secret, and records it in lastSeen.
func (s *SecretStore) get(ctx context.Context) (*corev1.Secret, error) {
	secret, err := s.secrets.Get(ctx, s.name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	s.lastSeen.Store(secret.DeepCopy())
	return secret, nil
}

func (s *SecretStore) newSecret(data []byte) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: s.name, Namespace: s.namespace},
		Data: map[string][]byte{secretDataKey: data}}
}

func (s *SecretStore) explainError(err error) error {
	if apierrors.IsForbidden(err) {
		return fmt.Errorf("%w; the agent's service account needs a Role with permission to create Secrets and to get and update this Secret; "+
			`if "fairlead agent join" installed the agent, run that command again to restore the Secret and its Role`, err)
	}
	return err
}
